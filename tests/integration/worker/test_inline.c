/* SPDX-License-Identifier: MIT
 *
 * Inline workers, which run handlers in the calling process without forking, on the memory store
 * (rules D3, D4, E, F3, G3, G8, I1).
 *
 * Each test acts as the handler: it takes a job with next_job() and reports the outcome (settles
 * the job). Most tests call jobq__clock_shift(wall_ms, monotonic_ms) instead of sleeping.
 */
#include "harness/actions.h"
#include "harness/harness.h"

#include <jobqueue/jobqueue.h>
#include <jobqueue/sys/worker.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "util/clock.h"

typedef struct {
    jobq_queue *queue;
    jobq_worker *worker;
    jobq_conf *conf;
    char id[64];
} fixture;

static int set_up(void **state)
{
    static fixture f;

    memset(&f, 0, sizeof(f));
    assert_ok(jobq_queue_new("memory:", NULL, &f.queue));
    f.conf = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE);
    assert_ok(jobq_conf_set(f.conf, "output", "quiet", 5));
    assert_ok(jobq_conf_set(f.conf, "memory", "0", 1));
    *state = &f;
    return 0;
}

static int tear_down(void **state)
{
    fixture *f = *state;

    jobq_worker_free(f->worker);
    jobq_conf_free(f->conf);
    jobq_queue_free(f->queue);
    return 0;
}

static void set_option(fixture *f, const char *name, const char *value)
{
    assert_ok(jobq_conf_set(f->conf, name, value, strlen(value)));
}

/* Pushes a job with options such as "tries=1 delay=5", and returns its id. */
static const char *push(fixture *f, const char *name, const char *options)
{
    jobq_message *m = jobq_message_new();
    char text[128], *rest = text;
    const char *key;

    snprintf(text, sizeof(text), "%s", options);
    assert_ok(jobq_message_set_name(m, name, strlen(name)));
    while ((key = strtok_r(rest, " ", &rest)) != NULL) {
        char *value = strchr(key, '=');

        *value++ = '\0';
        assert_ok(jobq_conf_set(jobq_message_options(m), key, value, strlen(value)));
    }
    assert_ok(jobq_queue_push(f->queue, m));
    snprintf(f->id, sizeof(f->id), "%s", jobq_message_id(m));
    jobq_message_free(m);
    return f->id;
}

static void make_worker(fixture *f, const char *handler)
{
    assert_ok(jobq_worker_new(f->queue, f->conf, &f->worker));
    assert_ok(jobq_worker_handle(f->worker, handler, strlen(handler), /* version */ 1, NULL));
}

static void start(fixture *f)
{
    int code = -1;

    assert_int_equal(assert_ok(jobq_worker_start(f->worker, NULL, 0, NULL, &code)),
                     JOBQ_ROLE_INLINE);
}

static jobq_job *next_job(fixture *f)
{
    jobq_job *job = NULL;
    jobq_event *event = NULL;

    assert_int_equal(assert_ok(jobq_worker_next(f->worker, &job, &event)), JOBQ_STEP_JOB);
    return job;
}

static int next_step(fixture *f)
{
    jobq_job *job = NULL;
    jobq_event *event = NULL;

    return (int)assert_ok(jobq_worker_next(f->worker, &job, &event));
}

/* Asserts that the worker's next step is to stop, and that it finishes with this exit code. */
#define assert_worker_stops(f, exit_code)                             \
    do {                                                              \
        assert_int_equal(next_step(f), JOBQ_STEP_STOP);               \
        assert_int_equal(jobq_worker_finish((f)->worker), exit_code); \
    } while (0)

static int64_t queue_stat(fixture *f, jobq_stat which)
{
    int64_t values[JOBQ_STATS];

    assert_ok(jobq_queue_stats(f->queue, "default", 7, values));
    return values[which];
}

static const char *job_reason(fixture *f, const char *id)
{
    static char reason[64];
    jobq_info *info = NULL;

    assert_ok(jobq_queue_find(f->queue, id, strlen(id), &info));
    snprintf(reason, sizeof(reason), "%s",
             jobq_info_text(info, JOBQ_INFO_REASON, NULL)
                 ? jobq_info_text(info, JOBQ_INFO_REASON, NULL)
                 : "");
    jobq_info_free(info);
    return reason;
}

static int64_t job_field(fixture *f, const char *id, jobq_info_number_field which)
{
    jobq_info *info = NULL;
    int64_t value;

    assert_ok(jobq_queue_find(f->queue, id, strlen(id), &info));
    value = jobq_info_number(info, which);
    jobq_info_free(info);
    return value;
}

/* Rule D1: a completed job is deleted. Rule G3: the worker exits when the queue is empty. */
static void test_completed_job_is_deleted(void **state)
{
    fixture *f = *state;

    push(f, "a", "");
    push(f, "a", "");
    set_option(f, "stop_when_empty", "1");
    make_worker(f, "a");
    start(f);
    assert_ok(jobq_job_done(next_job(f)));
    assert_ok(jobq_job_done(next_job(f)));
    assert_worker_stops(f, 0);
    assert_int_equal(queue_stat(f, JOBQ_STAT_BACKLOG), 0);
    assert_int_equal(jobq_worker_jobs_run(f->worker), 2);
    assert_string_equal(jobq_worker_stop_reason(f->worker), "the queues are empty");
}

static int64_t worker_counter(const fixture *f, const char *counter_name)
{
    const char *name = "";
    int64_t n = 0;

    for (size_t i = 0; name && strcmp(name, counter_name) != 0; i++)
        n = jobq_worker_counter(f->worker, i, &name);
    return n;
}

/* Rule N2: the worker reports the age of its last job, measured by the store's clock. */
static void test_last_job_age_is_reported(void **state)
{
    fixture *f = *state;
    jobq_job *job;

    push(f, "a", "");
    set_option(f, "once", "1");
    make_worker(f, "a");
    assert_int_equal(worker_counter(f, "last_job_age_ms"), 0);
    jobq__clock_shift(70000, 0);
    start(f);
    job = next_job(f);
    assert_in_range(worker_counter(f, "last_job_age_ms"), 70000, 99000);
    assert_ok(jobq_job_done(job));
    assert_worker_stops(f, 0);
}

/* Rules H1, N2: the job is interrupted when the shutdown timeout (the option `drain`) expires.
 * The timeout starts at the first stop signal. */
static void test_drain_timeout_interrupts_job(void **state)
{
    fixture *f = *state;
    jobq_job *job;

    push(f, "a", "");
    set_option(f, "drain", "0.5");
    make_worker(f, "a");
    start(f);
    job = next_job(f);
    raise(SIGTERM);
    assert_int_equal(jobq_job_interrupted(job), JOBQ_INTERRUPT_NONE);
    assert_int_equal(worker_counter(f, "drain_expired"), 0);
    jobq__clock_shift(600, 600);
    assert_int_equal(jobq_job_interrupted(job), JOBQ_INTERRUPT_STOP);
    assert_ok(jobq_job_settle(job, JOBQ_OUTCOME_STOPPED, /* delay_ms */ -1));
    assert_worker_stops(f, JOBQ_EXIT_INTERRUPTED);
    assert_int_equal(worker_counter(f, "drain_expired"), 1);
    assert_int_equal(queue_stat(f, JOBQ_STAT_READY), 1);
}

/* Rule H1: the drain timeout also applies when the handler stops the worker. */
static void test_drain_timeout_applies_to_stop_from_handler(void **state)
{
    fixture *f = *state;
    jobq_job *job;

    push(f, "a", "");
    set_option(f, "drain", "0.5");
    make_worker(f, "a");
    start(f);
    job = next_job(f);
    jobq_worker_stop(f->worker);
    assert_true(jobq_job_is_stopping(job));
    assert_int_equal(jobq_job_interrupted(job), JOBQ_INTERRUPT_NONE);
    jobq__clock_shift(600, 600);
    assert_int_equal(jobq_job_interrupted(job), JOBQ_INTERRUPT_STOP);
    assert_ok(jobq_job_settle(job, JOBQ_OUTCOME_STOPPED, /* delay_ms */ -1));
    assert_worker_stops(f, JOBQ_EXIT_INTERRUPTED);
    assert_int_equal(worker_counter(f, "drain_expired"), 1);
    assert_int_equal(queue_stat(f, JOBQ_STAT_READY), 1);
}

/* Rule H1. */
static void test_drain_timeout_does_not_apply_to_restart(void **state)
{
    fixture *f = *state;
    jobq_job *job;

    push(f, "a", "");
    set_option(f, "drain", "0.5");
    make_worker(f, "a");
    start(f);
    job = next_job(f);
    jobq_worker_restart(f->worker);
    jobq__clock_shift(600, 600);
    assert_int_equal(jobq_job_interrupted(job), JOBQ_INTERRUPT_NONE);
    assert_ok(jobq_job_done(job));
    assert_worker_stops(f, 0);
}

static volatile sig_atomic_t interrupts;

static void count_interrupt(void *user_data)
{
    (void)user_data;
    interrupts++;
}

static void count_interrupts(fixture *f)
{
    jobq_worker_hooks hooks = {.size = sizeof(hooks), .interrupt = count_interrupt};

    interrupts = 0;
    assert_ok(jobq_worker_set_hooks(f->worker, &hooks));
}

/* The drain timer interrupts the handler by signal, so the handler need not poll. */
static void test_stop_from_handler_starts_drain_timer(void **state)
{
    fixture *f = *state;
    jobq_job *job;

    push(f, "a", "");
    set_option(f, "drain", "0.05");
    make_worker(f, "a");
    count_interrupts(f);
    start(f);
    job = next_job(f);
    jobq_worker_stop(f->worker);
    wait_until(interrupts > 0);
    assert_int_equal(jobq_job_interrupted(job), JOBQ_INTERRUPT_STOP);
    assert_ok(jobq_job_settle(job, JOBQ_OUTCOME_STOPPED, /* delay_ms */ -1));
    assert_worker_stops(f, JOBQ_EXIT_INTERRUPTED);
}

/* Rules E1, F2: a failure delays the job, and the final failure buries it. */
static void test_final_failure_buries_job(void **state)
{
    fixture *f = *state;
    jobq_job *job;

    push(f, "a", "tries=2 backoff=10");
    set_option(f, "once", "1");
    set_option(f, "jitter", "0");
    make_worker(f, "a");
    start(f);
    job = next_job(f);
    assert_int_equal(jobq_job_get(job, JOBQ_JOB_ATTEMPT), 1);
    jobq_job_set_error(job, "Boom", 4, "no\0pe", 5, "x.php:1", 7, NULL, 0);
    assert_ok(jobq_job_settle(job, JOBQ_OUTCOME_FAILED, /* delay_ms */ -1));
    assert_code(jobq_job_done(job), JOBQ_EINVAL);
    assert_worker_stops(f, 0);
    assert_int_equal(queue_stat(f, JOBQ_STAT_DELAYED), 1);
    jobq__clock_shift(11000, 11000);
    start(f);
    job = next_job(f);
    assert_int_equal(jobq_job_get(job, JOBQ_JOB_ATTEMPT), 2);
    assert_ok(jobq_job_settle(job, JOBQ_OUTCOME_FAILED, /* delay_ms */ -1));
    assert_worker_stops(f, 0);
    assert_string_equal(job_reason(f, f->id), "attempts_exhausted");
}

/* Rule D3: a release does not use a try. */
static void test_release_uses_no_try(void **state)
{
    fixture *f = *state;

    push(f, "a", "tries=1");
    set_option(f, "max_jobs", "3");
    make_worker(f, "a");
    start(f);
    assert_ok(jobq_job_release(next_job(f), /* delay_ms */ 0));
    assert_ok(jobq_job_release(next_job(f), /* delay_ms */ 0));
    assert_ok(jobq_job_release(next_job(f), /* delay_ms */ 5000));
    assert_worker_stops(f, 0);
    assert_int_equal(queue_stat(f, JOBQ_STAT_DELAYED), 1);
    assert_int_equal(job_field(f, f->id, JOBQ_INFO_RELEASES), 3);
    assert_int_equal(job_field(f, f->id, JOBQ_INFO_FAILURES), 0);
    assert_string_equal(jobq_worker_stop_reason(f->worker), "ran 3 jobs");
}

/* Rule E3: an expired job is buried or dropped without running. */
static void test_expired_job_never_starts(void **state)
{
    fixture *f = *state;
    char id[64];

    snprintf(id, sizeof(id), "%s", push(f, "a", "expires=5"));
    push(f, "a", "expires=5 on_expire=drop");
    jobq__clock_shift(6000, 6000);
    set_option(f, "stop_when_empty", "1");
    make_worker(f, "a");
    start(f);
    assert_worker_stops(f, 0);
    assert_string_equal(job_reason(f, id), "expired");
    assert_int_equal(queue_stat(f, JOBQ_STAT_DEAD), 1);
    assert_int_equal(queue_stat(f, JOBQ_STAT_BACKLOG), 0);
    assert_int_equal(jobq_worker_jobs_run(f->worker), 0);
}

/* Rule F3: an unknown job is postponed, and buried after unknown_handler_timeout. Other jobs
 * run. */
static void test_unknown_job_is_postponed(void **state)
{
    fixture *f = *state;
    char id[64];

    snprintf(id, sizeof(id), "%s", push(f, "App\\Jobs\\Gone", ""));
    push(f, "a", "");
    set_option(f, "stop_when_empty", "1");
    set_option(f, "unknown_handler_timeout", "60");
    make_worker(f, "a");
    start(f);
    assert_ok(jobq_job_done(next_job(f)));
    assert_worker_stops(f, 0);
    assert_int_equal(queue_stat(f, JOBQ_STAT_DELAYED), 1);
    assert_int_equal(job_field(f, id, JOBQ_INFO_FAILURES), 0);
    jobq__clock_shift(61000, 61000);
    start(f);
    assert_worker_stops(f, 0);
    assert_string_equal(job_reason(f, id), "unknown_name");
}

/* Rules D4, D5: a fatal error is recorded immediately, as a crash. */
static void test_fatal_error_is_recorded_as_crash(void **state)
{
    fixture *f = *state;

    push(f, "a", "tries=3");
    make_worker(f, "a");
    start(f);
    next_job(f);
    jobq_worker_fatal(f->worker, "Allowed memory size exhausted", 29);
    assert_int_equal(job_field(f, f->id, JOBQ_INFO_CRASHES), 1);
    assert_int_equal(jobq_worker_finish(f->worker), 0);
}

static void test_unsettled_job_fails_at_finish(void **state)
{
    fixture *f = *state;

    push(f, "a", "tries=1");
    make_worker(f, "a");
    start(f);
    next_job(f);
    assert_int_equal(jobq_worker_finish(f->worker), JOBQ_EXIT_INTERRUPTED);
    assert_string_equal(job_reason(f, f->id), "attempts_exhausted");
}

/* Rule I1 inline: a timeout interrupts the handler and is reported once. */
static void test_timeout_interrupts_handler(void **state)
{
    fixture *f = *state;
    jobq_job *job;

    push(f, "a", "timeout=0.05 tries=1");
    set_option(f, "once", "1");
    make_worker(f, "a");
    count_interrupts(f);
    start(f);
    job = next_job(f);
    wait_until(interrupts > 0);
    assert_int_equal(jobq_job_interrupted(job), JOBQ_INTERRUPT_TIMEOUT);
    assert_int_equal(jobq_job_interrupted(job), JOBQ_INTERRUPT_NONE);
    assert_ok(jobq_job_settle(job, JOBQ_OUTCOME_TIMED_OUT, /* delay_ms */ -1));
    assert_worker_stops(f, JOBQ_EXIT_INTERRUPTED);
    assert_string_equal(job_reason(f, f->id), "timed_out");
}

/* Rule H1: the first SIGTERM lets the job continue. The second requeues it without using a try. */
static void test_second_sigterm_interrupts_job(void **state)
{
    fixture *f = *state;
    jobq_job *job;

    push(f, "a", "");
    make_worker(f, "a");
    count_interrupts(f);
    start(f);
    job = next_job(f);
    assert_false(jobq_job_is_stopping(job));
    raise(SIGTERM);
    assert_int_equal(jobq_job_interrupted(job), JOBQ_INTERRUPT_NONE);
    assert_true(jobq_job_is_stopping(job));
    raise(SIGTERM);
    assert_int_equal(jobq_job_interrupted(job), JOBQ_INTERRUPT_STOP);
    assert_ok(jobq_job_settle(job, JOBQ_OUTCOME_STOPPED, /* delay_ms */ -1));
    assert_worker_stops(f, JOBQ_EXIT_INTERRUPTED);
    assert_int_equal(queue_stat(f, JOBQ_STAT_READY), 1);
    assert_int_equal(job_field(f, f->id, JOBQ_INFO_FAILURES), 0);
    assert_string_equal(jobq_worker_stop_reason(f->worker), "shutdown requested");
}

/* Rule C9: a signal ends the wait for jobs. */
static void test_signal_wakes_idle_worker(void **state)
{
    fixture *f = *state;

    set_option(f, "sleep", "3600");
    make_worker(f, "a");
    start(f);
    signal(SIGALRM, SIG_IGN);
    if (fork() == 0) {
        usleep(50000);
        kill(getppid(), SIGTERM);
        _exit(0);
    }
    assert_worker_stops(f, 0);
}

/* Rules C11, G8: the lease stays valid for the duration of the job's timeout. */
static void test_lease_covers_job_timeout(void **state)
{
    fixture *f = *state;
    jobq_job *job;

    push(f, "a", "timeout=100");
    set_option(f, "once", "1");
    set_option(f, "lease", "2");
    make_worker(f, "a");
    start(f);
    job = next_job(f);
    jobq__clock_shift(90000, 90000);
    assert_ok(jobq_job_extend(job));
    assert_false(jobq_job_is_cancelled(job));
    assert_ok(jobq_job_done(job));
    assert_worker_stops(f, 0);
    assert_int_equal(queue_stat(f, JOBQ_STAT_BACKLOG), 0);
}

/* Rule G2: jobq_worker_start_one() runs one job, or returns immediately if there is none. */
static void test_start_one_runs_at_most_one_job(void **state)
{
    fixture *f = *state;

    push(f, "a", "");
    make_worker(f, "a");
    assert_ok(jobq_worker_start_one(f->worker, NULL, 0));
    assert_ok(jobq_job_done(next_job(f)));
    assert_worker_stops(f, 0);
    assert_int_equal(jobq_worker_jobs_run(f->worker), 1);
    assert_ok(jobq_worker_start_one(f->worker, NULL, 0));
    assert_worker_stops(f, 0);
    assert_int_equal(jobq_worker_jobs_run(f->worker), 0);
}

/* Rule M1: the worker decides to retry a job after its handler has returned. The listener receives
 * that decision from the next call of jobq_worker_next(), as the event "job.retrying". */
static void test_listener_receives_retrying_event(void **state)
{
    fixture *f = *state;
    jobq_job *job = NULL;
    jobq_event *event = NULL;
    const jobq_event_field *field;

    push(f, "a", "tries=2 backoff=7");
    set_option(f, "jitter", "0");
    set_option(f, "max_jobs", "2");
    make_worker(f, "a");
    assert_ok(jobq_worker_listen(f->worker, "job.retrying"));
    assert_code(jobq_worker_listen(f->worker, "job.vanished"), JOBQ_EINVAL);
    start(f);
    assert_ok(jobq_job_settle(next_job(f), JOBQ_OUTCOME_FAILED, /* delay_ms */ -1));
    assert_int_equal(assert_ok(jobq_worker_next(f->worker, &job, &event)), JOBQ_STEP_EVENT);
    assert_string_equal(jobq_event_name(event), "job.retrying");
    assert_string_equal(jobq_job_id(jobq_event_job(event)), f->id);
    field = jobq_event_data(event, 0);
    assert_string_equal(field->key, "attempt");
    assert_true(!field->text && field->number == 1);
    field = jobq_event_data(event, 2);
    assert_string_equal(field->key, "delay");
    assert_true(!field->text && field->number == 7);
    jobq_worker_stop(f->worker);
    assert_worker_stops(f, 0);
}

/* Rule L3: in an inline worker, a handler learns of a cancellation only when it makes a call that
 * polls the store, such as jobq_job_is_cancelled() or jobq_job_extend(). A forced cancellation then
 * interrupts the handler, but never kills the process. */
static void test_handler_polls_for_cancellation(void **state)
{
    fixture *f = *state;
    char cooperative[64], forced[64], delayed[64];
    jobq_job *job;

    strcpy(cooperative, push(f, "a", ""));
    strcpy(forced, push(f, "a", ""));
    strcpy(delayed, push(f, "a", "delay=60"));
    make_worker(f, "a");
    start(f);
    job = next_job(f);
    assert_false(jobq_job_is_cancelled(job));
    assert_in_range(jobq_test_cancel(f->queue, cooperative, /* hard */ false), JOBQ_JOB_CHANGED,
                    JOBQ_JOB_REQUESTED);
    jobq__clock_shift(1000, 1000);
    assert_true(jobq_job_is_cancelled(job));
    assert_int_equal(jobq_job_interrupted(job), JOBQ_INTERRUPT_NONE);
    assert_ok(jobq_job_settle(job, JOBQ_OUTCOME_FAILED, /* delay_ms */ -1));
    job = next_job(f);
    assert_string_equal(job_reason(f, cooperative), "cancelled");
    assert_in_range(jobq_test_cancel(f->queue, forced, /* hard */ true), JOBQ_JOB_CHANGED,
                    JOBQ_JOB_REQUESTED);
    assert_int_equal(jobq_job_interrupted(job), JOBQ_INTERRUPT_NONE); /* not polled yet */
    jobq__clock_shift(1000, 1000);
    assert_ok(jobq_job_extend(job));
    assert_int_equal(jobq_job_interrupted(job), JOBQ_INTERRUPT_STOP);
    assert_int_equal(jobq_job_interrupted(job), JOBQ_INTERRUPT_NONE); /* reported only once */
    assert_ok(jobq_job_settle(job, JOBQ_OUTCOME_STOPPED, /* delay_ms */ -1));
    assert_in_range(jobq_test_cancel(f->queue, delayed, /* hard */ false), JOBQ_JOB_CHANGED,
                    JOBQ_JOB_REQUESTED);
    jobq_worker_stop(f->worker);
    assert_worker_stops(f, JOBQ_EXIT_INTERRUPTED);
    assert_string_equal(job_reason(f, forced), "cancelled");
    assert_string_equal(job_reason(f, delayed), "cancelled");
}

/* Rule L2: each restart request increments a counter in the store, the generation. A worker stops
 * when the generation is higher than when the worker was created. jobq_worker_start_one() ignores
 * restarts. */
static void test_restart_stops_worker(void **state)
{
    fixture *f = *state;
    jobq_job *job;

    push(f, "a", "");
    push(f, "a", "");
    make_worker(f, "a");
    start(f);
    job = next_job(f);
    assert_ok(jobq_queue_restart_selected(f->queue, NULL, 0, NULL, 0));
    assert_ok(jobq_job_done(job));
    assert_worker_stops(f, 0);
    assert_string_equal(jobq_worker_stop_reason(f->worker), "restart requested");
    assert_int_equal(queue_stat(f, JOBQ_STAT_READY), 1);
    start(f); /* still the old generation */
    assert_worker_stops(f, 0);
    assert_string_equal(jobq_worker_stop_reason(f->worker), "restart requested");
    assert_ok(jobq_worker_start_one(f->worker, NULL, 0));
    assert_ok(jobq_job_done(next_job(f)));
    assert_worker_stops(f, 0);
    jobq_worker_free(f->worker);
    push(f, "a", "");
    make_worker(f, "a"); /* created after the restart */
    start(f);
    assert_ok(jobq_job_done(next_job(f)));
    jobq_worker_stop(f->worker);
    assert_worker_stops(f, 0);
    assert_string_equal(jobq_worker_stop_reason(f->worker), "shutdown requested");
    /* as if read before the restart request */
    jobq_worker_set_restart_mark(f->worker, (jobq_restart_mark){0, 0});
    start(f);
    assert_worker_stops(f, 0);
    assert_string_equal(jobq_worker_stop_reason(f->worker), "restart requested");
}

/* Rule L2: wiping the store resets the generation to 0, below the value that the worker remembers
 * (here 1000). The worker must still detect the next restart request. */
static void test_restart_is_detected_after_store_wipe(void **state)
{
    fixture *f = *state;

    push(f, "a", "");
    make_worker(f, "a");
    jobq_worker_set_restart_mark(f->worker, (jobq_restart_mark){1000, 1000});
    start(f);
    assert_ok(jobq_job_done(next_job(f)));
    assert_ok(jobq_queue_restart_selected(f->queue, NULL, 0, NULL, 0));
    assert_worker_stops(f, 0);
    assert_string_equal(jobq_worker_stop_reason(f->worker), "restart requested");
}

/* Rules L1, G3: a worker that exits when its queues are empty treats a paused queue as empty. */
static void test_paused_queue_counts_as_empty(void **state)
{
    fixture *f = *state;

    push(f, "a", "");
    set_option(f, "stop_when_empty", "1");
    assert_ok(jobq_queue_pause(f->queue, NULL, 0, /* ttl_ms */ 5000));
    make_worker(f, "a");
    start(f);
    assert_worker_stops(f, 0);
    assert_string_equal(jobq_worker_stop_reason(f->worker),
                        "the queues are empty (paused: default)");
    assert_ok(jobq_worker_start_one(f->worker, NULL, 0));
    assert_worker_stops(f, 0);
    jobq__clock_shift(5001, 5001);
    start(f);
    assert_ok(jobq_job_done(next_job(f)));
    assert_worker_stops(f, 0);
    assert_string_equal(jobq_worker_stop_reason(f->worker), "the queues are empty");
}

typedef struct {
    jobq_worker *worker;
    char text[512];
} captured_output;

static void capture_line(void *user_data, const char *text, size_t n)
{
    captured_output *captured = user_data;

    strncat(captured->text, text, n < 9 ? n : 9);
    strcat(captured->text, "\n");
    if (memmem(text, n, "Processed", 9))
        jobq_worker_stop(captured->worker);
}

/* Rule G4: an output callback receives every line unless the start options override `output`. The
 * callback may stop the worker. */
static void test_output_callback_receives_lines(void **state)
{
    fixture *f = *state;
    jobq_conf *overrides = jobq_conf_new(JOBQ_SCOPE_WORKER, JOBQ_STYLE_SNAKE);
    captured_output captured = {0};
    int code;

    make_worker(f, "a");
    captured.worker = f->worker;
    assert_ok(jobq_worker_set_output_line(f->worker, capture_line, &captured, NULL));
    push(f, "a", "");
    start(f);
    assert_memory_equal(captured.text, "Worker ", 7); /* the first line is delivered immediately */
    assert_code(jobq_worker_set_output_fd(f->worker, 1), JOBQ_EINVAL);
    assert_error_contains("while the worker runs");
    assert_ok(jobq_job_done(next_job(f)));
    assert_int_equal(next_step(f), JOBQ_STEP_STOP); /* the callback stopped the worker */
    assert_int_equal(jobq_worker_finish(f->worker), 0);
    assert_non_null(strstr(captured.text, "Stopping:\nRan 1 job\n"));

    captured.text[0] = '\0';
    assert_ok(jobq_conf_set(overrides, "output", "quiet", 5));
    assert_int_equal(assert_ok(jobq_worker_start(f->worker, NULL, 0, overrides, &code)),
                     JOBQ_ROLE_INLINE);
    jobq_worker_stop(f->worker);
    assert_worker_stops(f, 0);
    assert_string_equal(captured.text, "");
    jobq_conf_free(overrides);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_completed_job_is_deleted),
        TEST(test_last_job_age_is_reported),
        TEST(test_drain_timeout_interrupts_job),
        TEST(test_drain_timeout_applies_to_stop_from_handler),
        TEST(test_drain_timeout_does_not_apply_to_restart),
        TEST(test_stop_from_handler_starts_drain_timer),
        TEST(test_final_failure_buries_job),
        TEST(test_release_uses_no_try),
        TEST(test_expired_job_never_starts),
        TEST(test_unknown_job_is_postponed),
        TEST(test_fatal_error_is_recorded_as_crash),
        TEST(test_unsettled_job_fails_at_finish),
        TEST(test_timeout_interrupts_handler),
        TEST(test_second_sigterm_interrupts_job),
        TEST(test_signal_wakes_idle_worker),
        TEST(test_lease_covers_job_timeout),
        TEST(test_start_one_runs_at_most_one_job),
        TEST(test_handler_polls_for_cancellation),
        TEST(test_restart_stops_worker),
        TEST(test_restart_is_detected_after_store_wipe),
        TEST(test_paused_queue_counts_as_empty),
        TEST(test_listener_receives_retrying_event),
        TEST(test_output_callback_receives_lines),
    };

    return cmocka_run_group_tests_name("integration/inline", tests, NULL, NULL);
}
