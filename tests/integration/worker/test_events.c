/* SPDX-License-Identifier: MIT
 *
 * Events that are raised outside the child (the worker process) that ran the job (rule M1). Each is
 * delivered once to the next idle child, even if the job crashed its process.
 *
 * The "looping" event fires before each job. A listener can veto it to keep the child from starting
 * jobs.
 */
#include "harness/stores.h"

#include <fcntl.h>
#include <jobqueue/control.h>
#include <jobqueue/jobqueue.h>
#include <jobqueue/sys/worker.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

typedef struct {
    char dsn[256];
    char ledger[256];    /* file in which the children record events and jobs */
    char veto_file[300]; /* while this file exists, the listener vetoes the "looping" event */
    jobq_queue *queue;
    int fd;
    const char *const *events; /* NULL-terminated list of events to subscribe to */
} fixture;

static const char *const failure_events[] = {"job.retrying", "job.crashed", NULL};

static int set_up(void **state)
{
    static fixture f;
    static int n;

    snprintf(f.dsn, sizeof(f.dsn), "%s", store_fresh());
    snprintf(f.ledger, sizeof(f.ledger), "%s/events-%d.ledger", jobq_test_tmpdir(), ++n);
    snprintf(f.veto_file, sizeof(f.veto_file), "%s.closed", f.ledger);
    f.events = failure_events;
    f.fd = open(f.ledger, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    assert_true(f.fd >= 0);
    assert_ok(jobq_queue_new(f.dsn, NULL, &f.queue));
    *state = &f;
    return 0;
}

static int tear_down(void **state)
{
    fixture *f = *state;

    close(f->fd);
    jobq_queue_free(f->queue);
    return 0;
}

static void push(fixture *f, const char *name)
{
    jobq_message *m = jobq_message_new();

    assert_ok(jobq_message_set_name(m, name, strlen(name)));
    assert_ok(jobq_conf_set(jobq_message_options(m), "backoff", "0", 1));
    assert_ok(jobq_conf_set(jobq_message_options(m), "tries", "2", 1));
    assert_ok(jobq_queue_push(f->queue, m));
    jobq_message_free(m);
}

static const char *event_field(const jobq_event *event, const char *field)
{
    static char numbers[8][32]; /* one for each field, because a caller prints several at once */
    const jobq_event_field *f;

    for (size_t i = 0; (f = jobq_event_data(event, i)) != NULL; i++)
        if (strcmp(f->key, field) == 0) {
            snprintf(numbers[i], sizeof(numbers[i]), "%.15g", f->number);
            return f->text ? f->text : numbers[i];
        }
    return "-";
}

static void run_job(const fixture *f, jobq_job *job)
{
    if (strcmp(jobq_job_name(job, NULL), "sleep") == 0) {
        usleep(20000);
        dprintf(f->fd, "sleep\n");
        jobq_job_settle(job, JOBQ_OUTCOME_DONE, /* delay_ms */ -1);
        return;
    }
    if (strcmp(jobq_job_name(job, NULL), "crash") == 0)
        kill(getpid(), SIGKILL);
    jobq_job_set_error(job, "Boom", 4, "no route", 8, NULL, 0, NULL, 0);
    jobq_job_settle(job, JOBQ_OUTCOME_FAILED, /* delay_ms */ -1);
}

/* Records an event that has no job. Returns false for job events. */
static bool record_worker_event(const fixture *f, const jobq_event *event)
{
    const char *queue = jobq_event_queue(event, NULL);

    if (jobq_event_job((jobq_event *)(uintptr_t)event))
        return false;
    dprintf(f->fd, "%s %s%s %s\n", jobq_event_name(event), queue ? queue : "-",
            strcmp(event_field(event, "message"), "-") != 0 ? " with a message" : "",
            event_field(event, "failures"));
    return true;
}

static void record_job_event(const fixture *f, const jobq_event *event)
{
    char line[512];
    int n = snprintf(line, sizeof(line), "%s %s attempt %s: %s\n", jobq_event_name(event),
                     jobq_job_name(jobq_event_job((jobq_event *)(uintptr_t)event), NULL),
                     event_field(event, "attempt"), event_field(event, "message"));

    if (write(f->fd, line, (size_t)n) != n)
        abort();
}

static void handle_event(const fixture *f, jobq_worker *worker, const jobq_event *event)
{
    if (strcmp(jobq_event_name(event), "looping") == 0 && access(f->veto_file, F_OK) == 0)
        jobq_worker_veto(worker);
    if (!record_worker_event(f, event))
        record_job_event(f, event);
}

static int run_worker(fixture *f, const char *processes)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE);
    jobq_worker *worker;
    jobq_event *event;
    jobq_job *job;
    int code, step;

    jobq_conf_set(conf, "output", "quiet", 5);
    jobq_conf_set(conf, "memory", "0", 1);
    jobq_conf_set(conf, "processes", processes, 1);
    jobq_conf_set(conf, "lease", "2", 1);
    jobq_conf_set(conf, "sleep", "0.05", 4);
    jobq_conf_set(conf, "max_reserve_failures", "0", 1);
    jobq_worker_new(f->queue, conf, &worker);
    jobq_worker_handle(worker, "fail", 4, /* version */ 1, NULL);
    jobq_worker_handle(worker, "crash", 5, /* version */ 1, NULL);
    jobq_worker_handle(worker, "sleep", 5, /* version */ 1, NULL);
    for (const char *const *name = f->events; *name; name++)
        jobq_worker_listen(worker, *name);
    if (jobq_worker_start(worker, NULL, 0, NULL, &code) == JOBQ_ROLE_MASTER)
        return code;
    while ((step = jobq_worker_next(worker, &job, &event)) > 0) {
        if (step == JOBQ_STEP_JOB)
            run_job(f, job);
        else
            handle_event(f, worker, event);
    }
    return jobq_worker_finish(worker);
}

static int count_lines(const fixture *f, const char *prefix)
{
    FILE *file = fopen(f->ledger, "r");
    char line[512];
    int n = 0;

    while (file && fgets(line, sizeof(line), file))
        n += strncmp(line, prefix, strlen(prefix)) == 0;
    if (file)
        fclose(file);
    return n;
}

static pid_t start_worker(fixture *f, const char *processes)
{
    pid_t pid;

    jobq_queue_disconnect(f->queue);
    pid = fork();
    if (pid == 0) {
        signal(SIGSEGV, SIG_DFL); /* cmocka's handler would run the remaining tests */
        _exit(run_worker(f, processes));
    }
    return pid;
}

static int stop_worker(pid_t pid)
{
    int status;

    kill(pid, SIGTERM);
    waitpid(pid, &status, 0);
    return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static int run_worker_until(fixture *f, const char *processes, const char *line)
{
    const pid_t pid = start_worker(f, processes);

    wait_until(count_lines(f, line) > 0);
    return stop_worker(pid);
}

static size_t count_workers(fixture *f)
{
    jobq_workers *workers;
    size_t n;

    assert_ok(jobq_queue_workers(f->queue, &workers));
    n = jobq_workers_count(workers);
    jobq_workers_free(workers);
    return n;
}

static bool first_line_starts_with(const fixture *f, const char *prefix)
{
    FILE *file = fopen(f->ledger, "r");
    char line[512] = "";
    const bool found =
        file && fgets(line, sizeof(line), file) && strncmp(line, prefix, strlen(prefix)) == 0;

    if (file)
        fclose(file);
    return found;
}

static void test_retrying_event_is_delivered_once(void **state)
{
    fixture *f = *state;

    push(f, "fail");
    assert_int_equal(run_worker_until(f, "2", "job.retrying"), 0);
    assert_int_equal(count_lines(f, "job.retrying fail attempt 1: no route"), 1);
    assert_int_equal(count_lines(f, ""), 1);
}

static void test_crashed_event_is_delivered_per_attempt(void **state)
{
    fixture *f = *state;

    push(f, "crash");
    assert_int_equal(run_worker_until(f, "2", "job.crashed crash attempt 2"), 0);
    assert_int_equal(count_lines(f, "job.crashed crash attempt 1: killed by signal 9 (SIGKILL)"),
                     1);
    assert_int_equal(count_lines(f, "job.crashed crash attempt 2: killed by signal 9 (SIGKILL)"),
                     1);
    assert_int_equal(count_lines(f, "job.retrying crash attempt 1"), 1);
}

/* Opens the SQLite database of the store under test. */
static sqlite3 *open_sqlite(const fixture *f)
{
    const char *path = strchr(f->dsn, ':') + 1;
    char text[256];
    sqlite3 *db;

    while (strncmp(path, "//", 2) == 0)
        path++;
    snprintf(text, sizeof(text), "%.*s", (int)strcspn(path, "?"), path);
    assert_int_equal(sqlite3_open(text, &db), SQLITE_OK);
    sqlite3_busy_timeout(db, 5000);
    return db;
}

/* Each consecutive failure is reported in order, followed by the recovery (rule M1). */
static void test_outage_and_recovery_events(void **state)
{
    static const char *const events[] = {"store.error", "store.recovered", NULL};
    fixture *f = *state;
    sqlite3 *db;
    pid_t pid;

    jobq_queue_free(f->queue);
    assert_ok(jobq_queue_new(dsn_with_options(f->dsn, "read_timeout=0.5"), NULL, &f->queue));
    assert_ok(jobq_queue_migrate(f->queue));
    f->events = events;
    pid = start_worker(f, "1");
    wait_until(count_workers(f) > 0);
    db = open_sqlite(f);
    assert_int_equal(sqlite3_exec(db, "BEGIN IMMEDIATE", NULL, NULL, NULL), SQLITE_OK);
    wait_until(count_lines(f, "store.error - with a message 2") == 1);
    assert_int_equal(sqlite3_exec(db, "COMMIT", NULL, NULL, NULL), SQLITE_OK);
    sqlite3_close(db);
    wait_until(count_lines(f, "store.recovered") > 0);
    assert_int_equal(stop_worker(pid), 0);
    assert_int_equal(count_lines(f, "store.recovered"), 1);
    assert_int_equal(count_lines(f, "store.error - with a message 1"), 1);
    assert_true(first_line_starts_with(f, "store.error - with a message 1"));
}

/* Pause and resume are each reported once, and only for the worker's queues (rules L1, M1). */
static void test_pause_and_resume_events(void **state)
{
    static const char *const events[] = {"queue.paused", "queue.resumed", NULL};
    fixture *f = *state;
    pid_t pid;

    assert_ok(jobq_queue_migrate(f->queue));
    f->events = events;
    pid = start_worker(f, "2");
    wait_until(count_workers(f) > 0);
    assert_ok(jobq_queue_pause(f->queue, "other", 5, /* ttl_ms */ 0));
    assert_ok(jobq_queue_pause(f->queue, "default", 7, /* ttl_ms */ 0));
    wait_until(count_lines(f, "queue.paused default") == 1);
    assert_ok(jobq_queue_resume(f->queue, "default", 7));
    wait_until(count_lines(f, "queue.resumed default") == 1);
    assert_int_equal(stop_worker(pid), 0);
    assert_int_equal(count_lines(f, ""), 2);
    assert_true(first_line_starts_with(f, "queue.paused"));
}

static bool has_no_reserved_jobs(fixture *f, int64_t *values)
{
    assert_ok(jobq_queue_stats(f->queue, "default", 7, values));
    return values[JOBQ_STAT_RESERVED] == 0;
}

/* A veto requeues the child's unstarted jobs, and no job starts until the listener stops vetoing
 * (rules H2, M1). */
static void test_veto_stops_jobs_from_starting(void **state)
{
    static const char *const events[] = {"looping", "idle", NULL};
    fixture *f = *state;
    int64_t values[JOBQ_STATS];
    int ran;
    pid_t pid;

    f->events = events;
    for (int i = 0; i < 200; i++)
        push(f, "sleep");
    pid = start_worker(f, "1");
    wait_until(count_lines(f, "sleep") >= 3);
    close(open(f->veto_file, O_CREAT | O_WRONLY, 0600));
    wait_until(has_no_reserved_jobs(f, values));
    ran = count_lines(f, "sleep");
    assert_true(ran < 200);
    assert_int_equal(values[JOBQ_STAT_READY], 200 - ran);
    wait_until(count_lines(f, "looping") > ran + 5); /* the event keeps firing */
    assert_int_equal(count_lines(f, "sleep"), ran);
    unlink(f->veto_file);
    wait_until(count_lines(f, "sleep") == 200);
    wait_until(count_lines(f, "idle") > 0);
    assert_int_equal(stop_worker(pid), 0);
    assert_true(count_lines(f, "looping") >= 200);
}

enum { SERVERS = (1 << STORE_REDIS) | (1 << STORE_POSTGRES) | (1 << STORE_MARIADB) };

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_retrying_event_is_delivered_once),
        STORE_TEST(test_crashed_event_is_delivered_per_attempt),
        STORE_TEST(test_pause_and_resume_events),
        STORE_TEST(test_veto_stops_jobs_from_starting),
        STORE_TEST_EXCEPT(test_outage_and_recovery_events, SERVERS),
    };

    return stores_run_on_all("integration/events", tests, sizeof(tests) / sizeof(tests[0]), set_up,
                             tear_down);
}
