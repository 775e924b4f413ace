/* SPDX-License-Identifier: MIT
 *
 * The code that the baseline programs share. A baseline is a minimal loop over a store's client
 * library that gives the driver's basic guarantees with the fewest commands: ids are unique, pushes
 * are confirmed, and one exchange acknowledges a batch of jobs and reserves the next.
 *
 *     baseline_STORE ADDRESS JOBS PHASE...
 *
 *     push       pushes jobs one at a time
 *     fresh      the same, with a new connection for each job
 *     push_many  pushes JOBS jobs in bulk
 *     drain      reserves and acknowledges the jobs from push_many
 *     latency    pushes a job every 20 ms while another process waits for them
 *
 * Each phase prints "name value" lines: jobs per second, milliseconds, or CPU seconds per 10,000
 * jobs.
 */
#ifndef TESTS_BENCH_BASELINE_H
#define TESTS_BENCH_BASELINE_H

#include <inttypes.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* BODY_SIZE and ID_SIZE are in bytes; the body matches the job that the jobqueue benchmarks push.
 * BATCH_SIZE is the number of jobs per exchange, and BULK_SIZE the number per bulk push. */
enum {
    BODY_SIZE = 64,
    ID_SIZE = 36,
    BATCH_SIZE = 100,
    BULK_SIZE = 500,
    LATENCY_JOBS = 200,
    LATENCY_INTERVAL_MS = 20
};

typedef struct {
    char id[ID_SIZE + 1];
    char body[BODY_SIZE]; /* starts with the time of the push, in nanoseconds */
} baseline_job;

typedef struct {
    const char *name;
    int single_push_count, reconnect_push_count; /* jobs in the phases `push` and `fresh` */
    void (*open)(const char *address);
    void (*reset)(void); /* empties the store */
    void (*push)(const baseline_job *job);
    void (*push_bulk)(const baseline_job *jobs, int n); /* atomic */
    /* Acknowledges the last batch and reserves up to BATCH_SIZE jobs. Returns their number. */
    int (*exchange)(baseline_job *out);
    void (*listen)(bool is_consumer); /* prepares the consumer or the producer for notifications */
    int (*await)(baseline_job *out);  /* waits for jobs and reserves them */
    void (*close)(void);
} baseline_store;

static const baseline_store *baseline;

static inline void fail(const char *operation, const char *reason)
{
    fprintf(stderr, "baseline_%s: %s: %s\n", baseline->name, operation, reason);
    exit(1);
}

static inline int64_t nanoseconds(clockid_t which)
{
    struct timespec ts;

    clock_gettime(which, &ts);
    return (int64_t)ts.tv_sec * 1000000000 + ts.tv_nsec;
}

static inline double seconds(clockid_t which)
{
    return (double)nanoseconds(which) / 1e9;
}

static inline void make_job(baseline_job *job)
{
    static uint64_t next;
    int64_t now = nanoseconds(CLOCK_MONOTONIC);

    if (next == 0)
        next = (uint64_t)getpid() << 28;
    snprintf(job->id, sizeof(job->id), "%08" PRIx64 "-0000-7000-8000-%012" PRIx64,
             (uint64_t)now >> 16 & 0xffffffff, next++ & 0xffffffffffff);
    memset(job->body, 'x', BODY_SIZE);
    memcpy(job->body, &now, sizeof(now));
}

static inline void push_singly(int n)
{
    for (int i = 0; i < n; i++) {
        baseline_job job;

        make_job(&job);
        baseline->push(&job);
    }
}

static inline void phase_push(const char *address, int jobs)
{
    double begin;

    (void)address;
    (void)jobs;
    baseline->reset();
    push_singly(1);
    begin = seconds(CLOCK_MONOTONIC);
    push_singly(baseline->single_push_count);
    printf("push %.1f\n", baseline->single_push_count / (seconds(CLOCK_MONOTONIC) - begin));
}

static inline void phase_push_many(const char *address, int jobs)
{
    static baseline_job chunk[BULK_SIZE];
    double begin;

    (void)address;
    baseline->reset();
    begin = seconds(CLOCK_MONOTONIC);
    for (int done = 0; done < jobs; done += BULK_SIZE) {
        for (int i = 0; i < BULK_SIZE; i++)
            make_job(&chunk[i]);
        baseline->push_bulk(chunk, BULK_SIZE);
    }
    printf("push_many %.1f\n", jobs / (seconds(CLOCK_MONOTONIC) - begin));
}

static inline void phase_drain(const char *address, int jobs)
{
    static baseline_job out[BATCH_SIZE];
    double begin = seconds(CLOCK_MONOTONIC), cpu = seconds(CLOCK_PROCESS_CPUTIME_ID);
    int n, total = 0;

    (void)address;
    while ((n = baseline->exchange(out)) > 0) {
        for (int i = 0; i < n; i++)
            if (out[i].body[BODY_SIZE - 1] != 'x')
                fail("drain", "a job's body was corrupted");
        total += n;
    }
    if (total != jobs)
        fail("drain", "jobs are missing");
    printf("drain %.1f\n", total / (seconds(CLOCK_MONOTONIC) - begin));
    printf("cost %.5f\n", (seconds(CLOCK_PROCESS_CPUTIME_ID) - cpu) * 10000 / total);
}

static inline void phase_fresh(const char *address, int jobs)
{
    double begin = seconds(CLOCK_MONOTONIC);

    (void)jobs;
    for (int i = 0; i < baseline->reconnect_push_count; i++) {
        baseline->close();
        baseline->open(address);
        push_singly(1);
    }
    printf("fresh %.1f\n", baseline->reconnect_push_count / (seconds(CLOCK_MONOTONIC) - begin));
}

static inline int compare_numbers(const void *a, const void *b)
{
    double x = *(const double *)a, y = *(const double *)b;

    return (x > y) - (x < y);
}

static inline void print_latency(double *latency, int n)
{
    qsort(latency, (size_t)n, sizeof(*latency), compare_numbers);
    printf("latency_p50 %.4f\n", latency[n / 2]);
    printf("latency_p99 %.4f\n", latency[n * 99 / 100 - 1]);
}

/* The consumer of the latency phase. */
static inline void consume_latency_jobs(const char *address)
{
    static baseline_job out[BATCH_SIZE];
    static double latency[LATENCY_JOBS];
    int count = 0;

    baseline->open(address);
    baseline->listen(true);
    while (count < LATENCY_JOBS)
        for (int n = baseline->await(out); n > 0; n = baseline->exchange(out)) {
            int64_t now = nanoseconds(CLOCK_MONOTONIC), at;

            for (int i = 0; i < n && count < LATENCY_JOBS; i++) {
                memcpy(&at, out[i].body, sizeof(at));
                latency[count++] = (double)(now - at) / 1e6;
            }
        }
    print_latency(latency, LATENCY_JOBS);
    fflush(stdout);
    baseline->close();
    _exit(0);
}

static inline void phase_latency(const char *address, int jobs)
{
    const struct timespec pause = {0, LATENCY_INTERVAL_MS * 1000000};
    int status;
    pid_t pid;

    (void)jobs;
    baseline->reset();
    baseline->close();
    fflush(stdout);
    pid = fork();
    if (pid == 0)
        consume_latency_jobs(address);
    baseline->open(address);
    baseline->listen(false);
    usleep(300000);
    for (int i = 0; i < LATENCY_JOBS; i++) {
        push_singly(1);
        nanosleep(&pause, NULL);
    }
    if (pid < 0 || waitpid(pid, &status, 0) != pid || status != 0)
        fail("latency", "the waiting process failed");
}

static inline int run_baseline(const baseline_store *store, int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*run)(const char *address, int jobs);
    } phases[] = {{"push", phase_push},
                  {"push_many", phase_push_many},
                  {"drain", phase_drain},
                  {"fresh", phase_fresh},
                  {"latency", phase_latency}};
    int jobs = argc > 3 ? atoi(argv[2]) : 0;

    baseline = store;
    if (jobs < BULK_SIZE || jobs % BULK_SIZE != 0) {
        fprintf(stderr, "usage: baseline_%s ADDRESS JOBS PHASE... (JOBS: a multiple of %d)\n",
                store->name, BULK_SIZE);
        return 2;
    }
    store->open(argv[1]);
    for (int i = 3; i < argc; i++)
        for (size_t k = 0; k < sizeof(phases) / sizeof(phases[0]); k++)
            if (strcmp(phases[k].name, argv[i]) == 0)
                phases[k].run(argv[1], jobs);
    store->close();
    return 0;
}

#endif
