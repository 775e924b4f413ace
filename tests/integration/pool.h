/* SPDX-License-Identifier: MIT
 *
 * Test fixture that runs a worker in a separate process, with handlers that succeed or misbehave in
 * various ways. The handlers record what they do in the ledger, a text file outside the store.
 *
 * A worker consists of a master (the supervisor process), a dispatcher (the process that talks to
 * the store) and children that run the handlers. Together they are called a pool.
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

/* Special behaviour of the worker and its children. */
typedef enum {
    POOL_NORMAL,
    POOL_EXIT_AT_START,     /* children exit with status 7 at startup */
    POOL_RETIRE_AT_START,   /* children request their replacement at startup */
    POOL_ALLOCATE_AT_START, /* children allocate 40 MB at startup */
    POOL_SLOW_START,        /* children sleep for 700 ms at startup, then record "started" */
    POOL_DIE_WHEN_IDLE,     /* idle children kill themselves while the file LEDGER.die exists */
    POOL_IGNORE_SIGHUP,     /* as under nohup */
    POOL_RECORD_EVENTS,     /* job.crashed and job.retrying events are recorded in the ledger */
    POOL_FAILURE_HOOKS,     /* a hook runs for each job that becomes dead (see pool_push) */
    POOL_LOG_TO_LEDGER,     /* the worker writes its log to the ledger */
    POOL_PID1               /* the master is PID 1 of a namespace, and `pid` is its parent */
} pool_mode;

typedef struct {
    char db[256];                   /* the database file, if the store is a new SQLite store */
    char ledger[256], output[256];  /* paths of the ledger and of the worker's output */
    char dsn[512], worker_dsn[512]; /* the worker uses dsn if worker_dsn is empty */
    jobq_queue *queue;              /* the test's own handle */
    int64_t clock_skew_ms;          /* offset added to the worker's wall clock */
    const char *queues[4];          /* queues to serve; "default" if empty */
    bool has_idle_queues;           /* serve 100 further queues (rule C15) */
    pid_t pid;                      /* the master, which leads its own process group */
    pid_t known[64];                /* every process of the pool seen so far */
    size_t known_count;
    pool_mode mode;
    const char *handler_options;       /* for all handlers, such as "tries=5"; may be NULL */
    const char *handler_with_defaults; /* a handler that is exempt from handler_options */
    const char *omitted_handler;       /* a handler to leave unregistered, or NULL */
    int (*loop)(jobq_worker *worker);  /* optional replacement for jobq_worker_run() */
    /* The worker's stdout and stderr: 0 selects the file `output`, and -1 closes the stream. */
    int stdout_fd, stderr_fd;
} pool;

/* Creates a store of the kind under test. Outside stores_run_on_all(), that is SQLite. */
void pool_open(pool *p);
/* Opens an existing store, or a new one if dsn is NULL. The worker uses worker_dsn if given. */
void pool_open_at(pool *p, const char *dsn, const char *worker_dsn);
/* Kills the worker if it is still running, and closes the store. */
void pool_close(pool *p);
/* For cmocka: *state is a pool on a fresh store. */
int pool_set_up(void **state);
int pool_tear_down(void **state);

/* Replace a duration in the handlers that sleep. */
enum {
    UNTIL_GATE = -1, /* until the test calls pool_open_gate(), and so possibly forever */
    PAST_STOP = -2   /* until shortly after the worker has begun to stop */
};

/* Pushes a job with options such as "timeout=0.5 tries=1". The returned id is valid until the next
 * push. The handlers and their arguments are:
 *   noop                 does nothing
 *   sleep MS             sleeps, and ends as timed out or stopped when interrupted
 *   wait_for_gate        like sleep, until the test calls pool_open_gate()
 *   posix_sleep S        calls sleep(S) once; an interrupt wakes it
 *   unresponsive MS      sleeps without checking for interrupts
 *   ignore_interrupt MS  sleeps, and only records "ignored-interrupt" when interrupted
 *   exit N               calls exit(N)
 *   crash SIGNAL         raises the signal
 *   fail                 fails immediately
 *   slow_fail MS         like sleep, then fails
 *   release N            releases the job N times, then succeeds
 *   retry_after MS       fails with an explicit retry delay
 *   not_retryable        fails with an error that is not retryable
 *   call_fail            calls jobq_job_fail()
 *   cleanup_error        reports that a cleanup callback failed after the handler
 *   mixed_outcomes       fails, crashes, releases, then succeeds; records "attempt K ID PID"
 *   fork MS              forks three processes that return from the handler, reaps them, sleeps
 *   subprocess MS        runs /bin/sleep, records "spawned" and waits for it
 *   leak_memory MB       allocates memory and never frees it
 *   check_body N         verifies its body of N bytes
 *   block_sigurg MS      ignores and blocks SIGURG (the signal for interrupts), then sleeps
 *   stop_worker MS       calls jobq_worker_stop(), then sleeps
 *   print_lines N        prints N lines "<ID i ID>" in fragments, every third also to stderr
 *   print_stdio MS       sleeps, then prints "line ID" and an unterminated "tail ID" through stdio
 *   print_partial MS     prints an unterminated line, records "printed", then is unresponsive
 *   print_binary N       prints one line of N binary bytes
 *   flood KB             prints lines of 1000 bytes
 *   redirect_output      prints "before redirect", redirects stdout and closes stderr
 *   daemonize MS         detaches a process that records "detached" and prints after MS
 *   make_orphans N       creates N short-lived orphans, each of which records "orphan"
 *   cancel_ignore MS     sleeps, and records "noticed-cancel" when the job is cancelled
 *   cancel_fail MS       like cancel_ignore, but fails if the job was cancelled
 *   cancel_release MS    like cancel_fail, but releases the job
 *   set_result MS        reports progress, may execute a statement in the store, and returns its id
 * Each handler records "begin NAME ID PID" and, on success, "end NAME ID PID".
 *
 * With POOL_FAILURE_HOOKS, the failure hook records "hook REASON ID PID" and, on success,
 * "hook-done QUEUE ID PID". Pass one of these constants as the job's argument to change its
 * behaviour. */
enum {
    POOL_HOOK_FAILS = 101,
    POOL_HOOK_CRASHES,
    POOL_HOOK_HANGS,
    POOL_HOOK_UNRESPONSIVE,
    POOL_HOOK_SLEEPS,
    POOL_HOOK_RECOVERS /* fails on the first attempt and succeeds on the second */
};
const char *pool_push(pool *p, const char *name, int arg, const char *options);
void pool_push_many(pool *p, const char *name, int arg, const char *options, int n);
/* Like pool_push_many(), but returns the result of jobq_queue_push_many() without asserting. */
int pool_try_push_many(pool *p, const char *name, int arg, const char *options, int n);

/* Builds the message that pool_push() would push. */
jobq_message *pool_message(const char *name, int arg, const char *options);
/* Appends a line to the ledger in a single write. */
void pool_ledger_write(const pool *p, const char *line);

/* The gate lets a test decide when handlers finish: they wait until it is open. */
void pool_open_gate(const pool *p);
bool pool_gate_is_open(const pool *p);

/* For handlers: appends the line "EVENT NAME ID PID" to the ledger. */
void pool_ledger_record(const char *event, const char *name, const char *id);
/* For handlers: returns the `arg` that the job was pushed with. */
int pool_argument(const jobq_job *job);
/* For handlers: whether a sleep of `duration` continues. *end_ms must be 0 in the first call. */
bool pool_keep_sleeping(jobq_job *job, int duration, int64_t *end_ms);

/* Starts the worker with these options ("processes=2 once=1") on queue "default". The default
 * timeout is an hour, so that it cannot end a job that a test expects to be interrupted. */
void pool_start(pool *p, const char *options);
/* Waits for the master and returns its exit code, or 1000 plus the signal that killed it. If the
 * worker returned an error, the exit code is 100 minus that (negative) error code. Fails if the
 * worker neither exits nor writes to the ledger for HANG_SECONDS, or after five minutes in
 * total. */
int pool_wait(pool *p);
/* Starts the worker and returns what pool_wait() would. */
int pool_run(pool *p, const char *options);
void pool_signal(pool *p, int signal_number);
/* Kills the master and the dispatcher, as if their machine had failed. Children die with them. */
void pool_kill_all(pool *p);
/* Sends SIGTERM and asserts that the worker exits with 0. */
void pool_stop(pool *p);

int pool_ledger_count(const pool *p, const char *prefix); /* counts ledger lines with this prefix */
bool pool_output_contains(const pool *p, const char *text); /* searches stdout and stderr */
char *pool_output(const pool *p);                           /* the caller frees the result */
void pool_print_logs(const pool *p);                        /* prints the output and the ledger */
int64_t pool_stat(pool *p, jobq_stat which);                /* for the queue "default" */
/* Returns "STATE failures=N crashes=N deliveries=N" in a static buffer, or "gone" if not found. */
const char *pool_job_summary(pool *p, const char *id);
/* Asserts that the job's summary starts with `prefix`. */
void pool_assert_job(pool *p, const char *id, const char *prefix);

pid_t pool_dispatcher(pool *p); /* 0 if no dispatcher is running */
/* Sends SIGKILL and returns whether that succeeded. Rejects pid 0, which would kill the test. */
bool pool_kill(pid_t pid);
size_t pool_children(pool *p, pid_t *out, size_t max);
/* Returns the pid in the first ledger line with this prefix, or 0. */
pid_t pool_ledger_pid(const pool *p, const char *prefix);
/* Counts the distinct pids in ledger lines with this prefix. */
int pool_ledger_pid_count(const pool *p, const char *prefix);
bool pool_all_exited(const pool *p); /* true if every process in `known` has exited */

#endif
