/* SPDX-License-Identifier: MIT
 *
 * Test fixture that runs a worker in a separate process, with handlers that succeed or misbehave in
 * various ways. The handlers record what they do in the ledger, a text file outside the store.
 */
#ifndef JOBQ_TESTS_INTEGRATION_POOL_H
#define JOBQ_TESTS_INTEGRATION_POOL_H

#include "harness/harness.h"

#include <jobqueue/jobqueue.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>
#include <unistd.h>

typedef struct {
    char db[256], ledger[256], output[256]; /* db: the file of a fresh SQLite store */
    char dsn[512], worker_dsn[512];         /* an empty worker_dsn means: use dsn */
    jobq_queue *queue;                      /* the test's own handle */
    int64_t clock_wrong_ms;                 /* offset added to the worker's wall clock */
    const char *queues[4];                  /* queues to serve; "default" if empty */
    pid_t pid;                              /* the master; leads a process group of its own */
    pid_t known[64];                        /* every process of the pool seen so far */
    size_t known_count;
    /* Special worker behaviour, or NULL:
     *   "exit", "retire"  children exit, or ask to be replaced, at startup
     *   "fat", "slow"     children allocate 40 MB, or sleep 700 ms, at startup
     *   "dies"            children die when idle, as long as the file LEDGER.deadly exists
     *   "ignore-hup"      SIGHUP is ignored, as under nohup
     *   "listen"          job.crashed and job.retrying events are recorded in the ledger
     *   "hooks"           failure hooks are run (see pool_push)
     *   "descriptor"      the worker logs to the ledger
     *   "pid1"            the master is PID 1 of a namespace, and `pid` is its parent */
    const char *start_mode;
    const char *handler_options; /* for all handlers, such as "tries=5"; may be NULL */
    const char *plain;           /* a handler that is exempt from handler_options */
    /* Optional replacement for jobq_worker_run(). */
    int (*loop)(jobq_worker *worker);
    const char *without; /* a handler to leave unregistered, or NULL */
    /* The worker's stdout and stderr: 0 selects the file `output`, and -1 closes the stream. */
    int stdout_fd, stderr_fd;
} pool;

/* Creates a store of the kind under test. Outside stores_run_all(), that is SQLite. */
void pool_open(pool *p);
/* Opens an existing store, or a new one if dsn is NULL. The worker uses worker_dsn if given. */
void pool_open_at(pool *p, const char *dsn, const char *worker_dsn);
/* Kills the worker if it is still running, and closes the store. */
void pool_close(pool *p);
/* For cmocka: *state is a pool on a fresh store. */
int pool_set_up(void **state);
int pool_tear_down(void **state);

/* Pushes a job with options such as "timeout=0.5 tries=1". The returned id is valid until the next
 * push. The handlers and their arguments are:
 *   note            does nothing
 *   nap MS          sleeps, and ends as timed out or stopped when interrupted
 *   waits           like nap, until the ledger contains "said go"
 *   sleepy S        calls sleep(S) once; an interrupt wakes it
 *   deaf MS         sleeps without checking for interrupts
 *   stubborn MS     receives interrupts but ignores them
 *   exit N          calls exit(N)
 *   crash SIGNAL    raises the signal
 *   fail            fails immediately
 *   spoil MS        like nap, then fails
 *   lets_go N       releases the job N times, then succeeds
 *   later MS        fails with an explicit retry delay
 *   hopeless        fails with an error that is not retryable
 *   gives_up        calls jobq_job_fail()
 *   soils           reports a failed cleanup
 *   varies          fails, crashes, releases and succeeds in turn; records "attempt K ID PID"
 *   forks MS        forks three processes that return from the handler, reaps them, then sleeps
 *   closes          closes descriptors from 3 up and reuses their numbers
 *   program MS      runs /bin/sleep and waits for it
 *   grow MB         leaks memory
 *   body N          verifies its body of N bytes
 *   mutes MS        ignores and blocks SIGURG, then sleeps
 *   stops MS        asks the worker to stop, then sleeps
 *   prints N        prints N lines "<ID i ID>" in fragments, every third also to stderr
 *   says            prints "said ID" and an unterminated "tail ID" through stdio
 *   halts MS        prints "half a line of ID", records "halted", then acts like deaf
 *   floods KB       prints lines of 1000 bytes
 *   long N          prints one line of N binary bytes
 *   leaves MS       detaches a process that records "left" and prints after MS
 *   orphans N       creates N short-lived orphans, each of which records "orphan"
 *   told MS         sleeps, and records "told" when it notices a cancellation
 *   heeds MS        like told, but fails one second after the cancellation
 *   frees MS        like heeds, but releases the job
 *   shows MS        reports progress, may execute a fenced statement, and returns its id
 *   replaces        prints "still ours", redirects stdout and closes stderr
 * Each handler records "begin NAME ID PID" and, on success, "end NAME ID PID".
 *
 * In "hooks" mode, the failure hook records "hook REASON ID PID" and, on success, "hooked QUEUE ID
 * PID". Pass one of these constants as the job's argument to change its behaviour. */
enum {
    POOL_HOOK_FAILS = 101,
    POOL_HOOK_CRASHES,
    POOL_HOOK_HANGS,
    POOL_HOOK_IS_DEAF,
    POOL_HOOK_CLOSES,
    POOL_HOOK_NAPS,
    POOL_HOOK_RECOVERS /* fails on the first attempt and succeeds on the second */
};
const char *pool_push(pool *p, const char *name, int arg, const char *options);
void pool_push_many(pool *p, const char *name, int arg, const char *options, int n);
/* Like pool_push_many(), but returns the result of jobq_queue_push_many() without asserting. */
int pool_try_push_many(pool *p, const char *name, int arg, const char *options, int n);

/* Builds the message that pool_push() would push. */
jobq_message *pool_message(const char *name, int arg, const char *options);
/* Appends a line to the ledger in a single write. */
void pool_write(const pool *p, const char *line);

/* For use in `loop`: append a line to the ledger, and get the job's argument. */
void pool_note(const char *what, const char *name, const char *id);
int pool_argument(const jobq_job *job);

/* Starts the worker with these options ("processes=2 once=1") on queue "default". */
void pool_start(pool *p, const char *options);
/* Waits for the master and returns its exit code, or 1000 plus the signal that killed it. */
int pool_wait(pool *p, int seconds);
int pool_run(pool *p, const char *options); /* pool_start(), then pool_wait() */
void pool_signal(pool *p, int number);

int pool_ledger(const pool *p, const char *prefix); /* counts ledger lines with this prefix */
bool pool_output_contains(const pool *p, const char *text);    /* searches stdout and stderr */
char *pool_output(const pool *p);                   /* the caller frees the result */
void pool_show(const pool *p);                      /* prints the output and the ledger */
int64_t pool_stat(pool *p, jobq_stat which);        /* of queue "default" */
/* Returns "state failures crashes deliveries" in a static buffer, or "gone" if not found. */
const char *pool_job(pool *p, const char *id);

pid_t pool_dispatcher(pool *p); /* 0 if no dispatcher is running */
/* Sends SIGKILL and returns whether that succeeded. Rejects pid 0, which would kill the test. */
bool pool_kill(pid_t pid);
size_t pool_children(pool *p, pid_t *out, size_t max);
/* Returns the pid in the first ledger line with this prefix, or 0. */
pid_t pool_runner(const pool *p, const char *prefix);
int pool_runners(const pool *p, const char *prefix); /* counts distinct pids in such lines */
bool pool_is_all_gone(const pool *p);                /* every process ever seen has ended */

#endif
