/* SPDX-License-Identifier: MIT
 *
 * Tests manual reservation (rules O3, G8): outcomes, tokens, leases and jobs that must not be
 * delivered.
 *
 * Manual reservation means taking jobs with jobq_queue_reserve() instead of running a worker. A
 * failure-hook job is an internal job that runs the `failed` callback of a dead job. Those of queue
 * "q" are kept in the hidden queue "\1q".
 *
 * jobq__clock_shift(wall_ms, monotonic_ms) moves the two clocks of this process.
 */
#include <jobqueue/jobqueue.h>
#include <sys/wait.h>
#include <unistd.h>

#include "core/job/job.h"
#include "core/queue.h"
#include "driver/store/store.h"
#include "harness/actions.h"
#include "store.h"
#include "util/clock.h"
#include "util/error.h"

static void completes_job(void **state)
{
    jobq_queue *queue = *state;
    char id[JOBQ_ID_SIZE];
    jobq_job *job;
    size_t n;

    assert_null(reserve(queue));
    push(queue, "mail", NULL, NULL, id);
    job = reserve(queue);
    assert_string_equal(jobq_job_id(job), id);
    assert_string_equal(jobq_job_name(job, &n), "mail");
    assert_int_equal(n, 4);
    assert_string_equal(jobq_job_queue(job, NULL), "q");
    assert_int_equal(jobq_job_get(job, JOBQ_JOB_ATTEMPT), 1);
    assert_int_equal(jobq_job_get(job, JOBQ_JOB_DELIVERIES), 1);
    assert_int_equal(jobq_job_get(job, JOBQ_JOB_TRIES), 3);
    assert_int_equal(jobq_job_get(job, JOBQ_JOB_REMAINING_MS), 60000);
    assert_true(jobq_job_get(job, JOBQ_JOB_AGE_MS) >= 0);
    assert_int_equal(stat(queue, JOBQ_STAT_RESERVED), 1);
    assert_null(reserve(queue)); /* already reserved */
    assert_ok(jobq_job_extend(job));
    assert_ok(jobq_job_done(job));
    assert_code(jobq_job_done(job), JOBQ_EINVAL); /* rule D3 */
    assert_error_contains("already settled (done)");
    assert_code(jobq_job_extend(job), JOBQ_ELEASE);
    assert_int_equal(stat(queue, JOBQ_STAT_BACKLOG), 0);
    jobq_job_free(job);
    jobq_job_free(NULL);
}

static void shortened_trace_keeps_the_frames_of_the_application(void **state)
{
    jobq_queue *queue = *state;
    char id[JOBQ_ID_SIZE], trace[8000];
    size_t n = 0;
    jobq_info *info;
    jobq_job *job;
    jobq_attempt attempt;

    for (int i = 0; i < 200; i++)
        n += (size_t)snprintf(trace + n, sizeof(trace) - n, "#%d /srv/%s/a.php(1): f()\n", i,
                              i == 100 ? "app" : "vendor");
    push(queue, "n", "backoff", "0", id);
    job = reserve(queue);
    jobq_job_set_error(job, "Oops", 4, "no", 2, "a.php:7", 7, trace, n);
    assert_ok(jobq_job_retry(job, /* delay_ms */ -1));
    jobq_job_free(job);
    assert_ok(jobq_queue_find(queue, id, strlen(id), &info));
    assert_true(jobq_info_attempt(info, 0, &attempt));
    assert_non_null(strstr(attempt.trace, "f()\n[...]\n#100 /srv/app/"));
    jobq_info_free(info);
}

static void fails_until_dead(void **state)
{
    jobq_queue *queue = *state;
    const char *class_name, *message, *where;
    jobq_attempt history[3];
    jobq_info *info;
    char id[JOBQ_ID_SIZE], trace[6000];
    const int trace_n = snprintf(trace, sizeof(trace), "first\nsecond\n%5000s\nlast", "long");

    push(queue, "n", "backoff", "0", id);
    for (int i = 1; i <= 3; i++) {
        jobq_job *job = reserve(queue);

        assert_non_null(job);
        assert_int_equal(jobq_job_get(job, JOBQ_JOB_ATTEMPT), i);
        jobq_job_set_error(job, "Oops", 4, "no\0good", 7, "a.php:7", 7, trace, (size_t)trace_n);
        assert_ok(jobq_job_retry(job, /* delay_ms */ -1));
        jobq_job_free(job);
    }
    assert_null(reserve(queue));
    assert_ok(jobq_queue_find(queue, id, strlen(id), &info));
    assert_int_equal(jobq_info_number(info, JOBQ_INFO_STATE), JOBQ_DEAD);
    assert_string_equal(jobq_info_text(info, JOBQ_INFO_REASON, NULL), "attempts_exhausted");
    assert_int_equal(jobq_info_number(info, JOBQ_INFO_FAILURES), 3);
    assert_int_equal(jobq_info_number(info, JOBQ_INFO_ATTEMPT), 3);
    assert_true(jobq_info_number(info, JOBQ_INFO_DIED_AT_MS) > 0);
    assert_true(jobq_info_error(info, &class_name, &message, &where, NULL));
    assert_string_equal(class_name, "Oops");
    assert_string_equal(message, "no\\x00good");
    assert_string_equal(where, "a.php:7");
    for (size_t i = 0; i < 3; i++) {
        jobq_attempt *a = &history[i];

        assert_true(jobq_info_attempt(info, i, a));
        assert_string_equal(a->outcome, "failed");
        assert_true(a->started_at_ms > 0 && a->ended_at_ms >= a->started_at_ms &&
                    strlen(a->worker) > 3);
    }
    assert_string_equal(history[1].trace, "first\nsecond\n[...]\nlast");
    assert_null(history[2].trace);
    assert_false(jobq_info_attempt(info, 3, history));
    jobq_info_free(info);
    assert_int_equal(stat(queue, JOBQ_STAT_DEAD), 1);
}

/* Covers rules C4 and D3: a release does not use an attempt, and a retry respects an explicit
 * delay. */
static void releases_and_delays(void **state)
{
    jobq_queue *queue = *state;
    jobq_info *info;
    jobq_job *job;
    char id[JOBQ_ID_SIZE];

    push(queue, "n", NULL, NULL, id);
    job = reserve(queue);
    assert_code(jobq_job_release(job, /* delay_ms */ -2), JOBQ_EINVAL);
    assert_code(jobq_job_settle(job, (jobq_outcome)99, /* delay_ms */ 0), JOBQ_EINVAL);
    assert_ok(jobq_job_release(job, /* delay_ms */ 0));
    jobq_job_free(job);
    job = reserve(queue);
    assert_int_equal(jobq_job_get(job, JOBQ_JOB_RELEASES), 1);
    assert_int_equal(jobq_job_get(job, JOBQ_JOB_ATTEMPT), 1);
    assert_ok(jobq_job_retry(job, /* delay_ms */ 3600000));
    jobq_job_free(job);
    assert_ok(jobq_queue_find(queue, id, strlen(id), &info));
    assert_int_equal(jobq_info_number(info, JOBQ_INFO_STATE), JOBQ_DELAYED);
    assert_int_equal(jobq_info_number(info, JOBQ_INFO_FAILURES), 1);
    jobq_info_free(info);
    assert_int_equal(stat(queue, JOBQ_STAT_DELAYED), 1);

    push(queue, "f", NULL, NULL, NULL);
    job = reserve(queue);
    assert_ok(jobq_job_fail(job));
    jobq_job_free(job);
    assert_int_equal(stat(queue, JOBQ_STAT_DEAD), 1);
}

/* Covers rule E3: an expired job is marked dead or dropped, and the same call delivers the next
 * job. */
static void skips_expired_jobs(void **state)
{
    jobq_queue *queue = *state;
    jobq_message *m = message("drop", "expires", "@1");
    jobq_job *job;
    char id[JOBQ_ID_SIZE], good[JOBQ_ID_SIZE];
    jobq_info *info;

    push(queue, "dead", "expires", "@1", id);
    assert_ok(jobq_conf_set(jobq_message_options(m), "on_expire", "drop", 4));
    assert_ok(jobq_queue_push(queue, m));
    push(queue, "good", NULL, NULL, good);
    job = reserve(queue);
    assert_string_equal(jobq_job_id(job), good);
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
    assert_ok(jobq_queue_find(queue, id, strlen(id), &info));
    assert_string_equal(jobq_info_text(info, JOBQ_INFO_REASON, NULL), "expired");
    jobq_info_free(info);
    assert_code(jobq_queue_find(queue, jobq_message_id(m), strlen(jobq_message_id(m)), &info),
                JOBQ_ENOTFOUND);
    jobq_message_free(m);
}

static void store_raw(jobq_queue *queue, const char *id, const char *header, size_t header_n,
                      const char *body, size_t body_n)
{
    jobq_push item = {.id = jobq__slice_text(id),
                      .queue = jobq__slice_text("q"),
                      .name = jobq__slice_text("n"),
                      .header = jobq__slice(header, header_n),
                      .body = jobq__slice(body, body_n),
                      .version = 1};

    assert_ok(jobq__store_push(queue->store, &item, 1));
    assert_int_equal(item.result, 0);
}

/* Covers rules A7, A9, C6: an undecodable job is marked dead with its payload intact. A job with a
 * newer protocol version is delayed. Neither blocks the queue. */
static void skips_undecodable_jobs(void **state)
{
    jobq_queue *queue = *state;
    const char *message;
    jobq_info *info;
    jobq_job *job;
    size_t n;
    int format;

    /* A header starts with the protocol version and the body's format ('m' is MessagePack). 0xc1 is
     * never valid MessagePack. */
    store_raw(queue, "bad-header", "\x01m\xc1", 3, "\xc0", 1);
    store_raw(queue, "bad-body", "\x01m", 2, "\x92\x01", 2);
    store_raw(queue, "later", "\x63m\x80", 3, "\xc1\xc1", 2);
    push(queue, "good", NULL, NULL, NULL);
    job = reserve(queue);
    assert_string_equal(jobq_job_name(job, NULL), "good");
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
    for (int i = 0; i < 2; i++) {
        const char *id = i ? "bad-body" : "bad-header";

        assert_ok(jobq_queue_find(queue, id, strlen(id), &info));
        assert_string_equal(jobq_info_text(info, JOBQ_INFO_REASON, NULL), "undecodable");
        assert_true(jobq_info_error(info, NULL, &message, NULL, NULL));
        assert_true(strlen(message) > 0);
        assert_code(jobq_info_check(info), JOBQ_EPAYLOAD);
        jobq_info_free(info);
    }
    assert_ok(jobq_queue_find(queue, "later", 5, &info));
    assert_int_equal(jobq_info_number(info, JOBQ_INFO_STATE), JOBQ_DELAYED);
    assert_memory_equal(jobq_info_body(info, &n, &format), "\xc1\xc1", 2);
    assert_int_equal(n, 2);
    assert_code(jobq_info_check(info), JOBQ_EPAYLOAD);
    jobq_info_free(info);
}

/* Covers rules C3 and C11: after a job's lease has expired and the job was returned to the queue
 * (rescued), every operation on the old delivery fails and has no effect. */
static void rejects_operations_after_lease_loss(void **state)
{
    static const char *const names[] = {"q"};
    jobq_queue *queue = *state;
    jobq_job *job = NULL, *again = NULL;
    int64_t end;

    push(queue, "n", NULL, NULL, NULL);
    assert_ok(jobq_queue_reserve(queue, names, 1, 100, &job));
    jobq__clock_shift(200, 200);
    end = jobq_test_deadline();
    while (assert_ok(jobq_queue_reserve(queue, names, 1, 30000, &again)) == 0) {
        jobq__clock_shift(1000, 1000);
        jobq_test_pause(end, "the job is rescued", __FILE__, __LINE__);
    }
    assert_string_equal(jobq_job_id(again), jobq_job_id(job));
    /* Rule G8: a manually reserved job counts as running from the start, so the expiry of its lease
     * counts as a crash. */
    assert_int_equal(jobq_job_get(again, JOBQ_JOB_CRASHES), 1);
    /* The fence (fencing token) increases with each delivery. */
    assert_true(jobq_job_get(again, JOBQ_JOB_FENCE) > jobq_job_get(job, JOBQ_JOB_FENCE));
    assert_code(jobq_job_extend(job), JOBQ_ELEASE);
    assert_true(jobq_job_is_cancelled(job));
    assert_code(jobq_job_done(job), JOBQ_ELEASE);
    assert_code(jobq_job_extend(job), JOBQ_ELEASE); /* lease lost, not "already settled" */
    assert_error_contains("is lost");
    assert_code(jobq_job_fail(job), JOBQ_ELEASE);
    assert_error_contains("is lost");
    assert_int_equal(stat(queue, JOBQ_STAT_RESERVED), 1);
    assert_ok(jobq_job_done(again));
    jobq_job_free(job);
    jobq_job_free(again);
}

/* The store lists a handle that reserves jobs as a worker. The handle keeps this record and its
 * lease (`spare_worker`) between jobs and reuses them. Releasing that lease deletes the
 * record. */
static void reuses_one_worker_record(void **state)
{
    jobq_queue *queue = *state;
    jobq_batch batch = {0};

    for (int i = 0; i < 5; i++) {
        jobq_job *job;

        assert_null(reserve(queue));
        push(queue, "n", NULL, NULL, NULL);
        job = reserve(queue);
        assert_ok(jobq_job_done(job));
        jobq_job_free(job);
    }
    assert_ok(jobq__store_workers(queue->store, &batch));
    assert_int_equal(batch.count, 1);
    jobq__queue_release_spare_worker(queue);
    jobq__batch_reset(&batch);
    assert_ok(jobq__store_workers(queue->store, &batch));
    assert_int_equal(batch.count, 0);
    jobq__batch_free(&batch);
}

static int simulate_outage(void *store, jobq_exchange *x)
{
    (void)store;
    (void)x;
    return jobq__error_set_driver(JOBQ_EIO, JOBQ__RETRYABLE, "fake", 7, "the store is unavailable");
}

/* Covers rule D6: a failed settlement can be retried with the same token after an outage. */
static void settles_after_outage(void **state)
{
    jobq_queue *queue = *state;
    const jobq_driver *real = queue->store->driver;
    jobq_driver fake = *real;
    jobq_job *job, *none = NULL;

    push(queue, "n", NULL, NULL, NULL);
    jobq__clock_shift(5000, 0);
    job = reserve(queue);
    assert_in_range(jobq_queue_counter(queue, JOBQ__COUNT_LAST_AGE, NULL), 5000, 60000);
    fake.exchange = simulate_outage;
    queue->store->driver = &fake;
    assert_code(jobq_job_done(job), JOBQ_EIO);
    assert_true(jobq_error_is_retryable(jobq_error_last()));
    assert_code(jobq_queue_reserve(queue, NULL, 0, 1000, &none), JOBQ_EIO);
    assert_true(queue->rescue.suspended_until_ms > jobq__clock_mono_ms()); /* rule C5 */
    queue->store->driver = real;
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
    assert_int_equal(stat(queue, JOBQ_STAT_BACKLOG), 0);
    assert_int_equal(jobq_queue_counter(queue, JOBQ__COUNT_DONE, NULL), 1);
}

/* Rule L3: a reserved job can poll for its cancellation, and is marked dead unless it completes. A
 * cancelled job is not delivered again. */
static void cancels_reserved_jobs(void **state)
{
    jobq_queue *queue = *state;
    jobq_job *job;
    char id[64];

    push(queue, "n", NULL, NULL, NULL);
    job = reserve(queue);
    snprintf(id, sizeof(id), "%s", jobq_job_id(job));
    assert_false(jobq_job_is_cancelled(job));
    assert_int_equal(assert_ok(jobq_test_cancel(queue, id, /* hard */ false)), JOBQ_JOB_REQUESTED);
    jobq__clock_shift(900, 900); /* cancellation is polled about once a second */
    assert_true(jobq_job_is_cancelled(job));
    assert_false(jobq_job_is_lost(job));
    assert_ok(jobq_job_release(job, /* delay_ms */ 60000));
    jobq_job_free(job);
    assert_int_equal(stat(queue, JOBQ_STAT_CANCELLED), 1);
    assert_int_equal(stat(queue, JOBQ_STAT_BACKLOG), 0);

    push(queue, "n", NULL, NULL, NULL);
    job = reserve(queue);
    snprintf(id, sizeof(id), "%s", jobq_job_id(job));
    assert_in_range(jobq_test_cancel(queue, id, /* hard */ true), JOBQ_JOB_CHANGED,
                    JOBQ_JOB_REQUESTED);
    assert_ok(
        jobq_job_settle(job, JOBQ_OUTCOME_UNSTARTED, /* delay_ms */ -1)); /* without polling */
    jobq_job_free(job);
    assert_null(reserve(queue));
    assert_int_equal(stat(queue, JOBQ_STAT_CANCELLED), 2);
    assert_int_equal(stat(queue, JOBQ_STAT_BACKLOG), 0);
}

/* Rule F6: a pending failure hook is internal, so users cannot find or cancel it. */
static void failure_hooks_are_hidden(void **state)
{
    jobq_queue *queue = *state;
    jobq_batch hooks = {.count = 0};
    jobq_list_params l = {.queue = jobq__slice("\1q", 2), .limit = 10, .out = &hooks};
    jobq_info *info = NULL;
    jobq_slice hook;
    char id[JOBQ_ID_SIZE];

    push(queue, "n", NULL, NULL, id);
    assert_int_equal(assert_ok(jobq_test_cancel(queue, id, /* hard */ false)), JOBQ_JOB_CHANGED);
    assert_ok(jobq__store_list(queue->store, &l));
    assert_int_equal(hooks.count, 1);
    hook = hooks.first->id;
    assert_code(jobq_queue_find(queue, hook.p, hook.n, &info), JOBQ_ENOTFOUND);
    assert_int_equal(jobq_test_cancel(queue, hook.p, /* hard */ true), JOBQ_SKIP_NOT_FOUND);
    assert_error_contains("it does not exist");
    assert_int_equal(stat(queue, JOBQ_STAT_CANCELLED), 1);
    jobq__batch_free(&hooks);
}

/* Failure-hook jobs that no worker has run are deleted after a day. Each of the four failed jobs
 * creates one. The first two are 25 hours old at the end, so only two remain. */
static void expired_hooks_are_deleted(void **state)
{
    jobq_queue *queue = *state;
    jobq_counts hooks;
    char id[JOBQ_ID_SIZE];

    for (int i = 0; i < 4; i++) {
        jobq_job *job = NULL;

        if (i == 2)
            jobq__clock_shift(25 * 3600000, 0);
        push(queue, "n", NULL, NULL, id);
        assert_int_equal(jobq_queue_reserve(queue, &(const char *){"q"}, 1, 60000, &job), 1);
        assert_ok(jobq_job_fail(job));
        jobq_job_free(job);
    }
    assert_ok(jobq__store_counts(queue->store, jobq__slice("\1q", 2), &hooks));
    assert_int_equal(hooks.ready, 2);
    assert_int_equal(hooks.dead, 0);
}

/* Rule L1: manual reservation also respects paused queues. */
static void skips_paused_queues(void **state)
{
    static const char *const both[] = {"p", "q"};
    jobq_queue *queue = *state;
    jobq_job *job = NULL;

    push(queue, "n", NULL, NULL, NULL);
    assert_ok(jobq_queue_pause(queue, "q", 1, /* ttl_ms */ 0));
    assert_null(reserve(queue));
    assert_ok(jobq_queue_resume(queue, "q", 1));
    jobq__clock_shift(600, 600); /* polled about twice a second while all queues are paused */
    job = reserve(queue);
    assert_non_null(job);
    assert_ok(jobq_job_settle(job, JOBQ_OUTCOME_UNSTARTED, /* delay_ms */ -1));
    jobq_job_free(job);
    assert_int_equal(assert_ok(jobq_queue_reserve(queue, both, 1, 1000, &job)), 0);
    assert_ok(
        jobq_queue_pause(queue, NULL, 0, /* ttl_ms */ 5000)); /* detected in the next fetch reply */
    assert_null(reserve(queue));
    assert_int_equal(stat(queue, JOBQ_STAT_READY), 1);
    assert_int_equal(stat(queue, JOBQ_STAT_RESERVED), 0);
    assert_int_equal(assert_ok(jobq_queue_reserve(queue, both, 2, 1000, &job)), 0);
    jobq__clock_shift(5001, 5001);
    job = reserve(queue);
    assert_int_equal(jobq_job_get(job, JOBQ_JOB_ATTEMPT), 1);
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
}

/* Rule L1: a resumed queue is detected even when another queue in the list was never paused. */
static void detects_resume_among_several_queues(void **state)
{
    static const char *const both[] = {"p", "q"};
    jobq_queue *queue = *state;
    jobq_job *job = NULL;

    push(queue, "n", NULL, NULL, NULL);
    assert_ok(jobq_queue_pause(queue, "q", 1, /* ttl_ms */ 0));
    assert_int_equal(assert_ok(jobq_queue_reserve(queue, both, 2, 1000, &job)), 0);
    assert_ok(jobq_queue_resume(queue, "q", 1));
    assert_int_equal(assert_ok(jobq_queue_reserve(queue, both, 2, 1000, &job)), 1);
    assert_string_equal(jobq_job_queue(job, NULL), "q");
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
}

static void rejects_invalid_arguments(void **state)
{
    static const char *const names[] = {"q", "a,b"};
    jobq_queue *queue = *state;
    jobq_job *job = NULL;

    assert_code(jobq_queue_reserve(queue, names, 1, 99, &job), JOBQ_EINVAL);
    assert_error_contains("lease must be between 0.1 and 86400 seconds");
    assert_code(jobq_queue_reserve(queue, names, 1, 0, &job), JOBQ_EINVAL);
    assert_code(jobq_queue_reserve(queue, names, 2, 1000, &job), JOBQ_EINVAL);
    assert_code(jobq_queue_reserve(queue, names, 1, 1000, NULL), JOBQ_EINVAL);
    assert_null(job);
}

static void advancing_time_makes_jobs_due(void **state)
{
    jobq_queue *queue = *state;
    jobq_job *job;

    push(queue, "mail", "delay", "3600", NULL);
    assert_ok(jobq_queue_advance_time(queue, 3000000));
    assert_null(reserve(queue));
    assert_ok(jobq_queue_advance_time(queue, 600000));
    job = reserve(queue);
    assert_non_null(job);
    assert_ok(jobq_queue_advance_time(queue, 3600000));
    assert_ok(jobq_job_done(job)); /* the lease has not expired */
    jobq_job_free(job);
    assert_code(jobq_queue_advance_time(queue, -1), JOBQ_EINVAL);
}

static void only_memory_advances_time(void **state)
{
    assert_code(jobq_queue_advance_time(*state, 1000), JOBQ_EUNSUPPORTED);
    assert_error_contains("memory:");
}

static void memory_store_survives_a_fork(void **state)
{
    jobq_queue *queue = *state;
    int64_t values[JOBQ_STATS];
    int status;
    pid_t pid;

    push(queue, "mail", NULL, NULL, NULL);
    pid = fork();
    if (pid == 0) /* the child has an empty store of its own */
        _exit(jobq_queue_stats(queue, "q", 1, values) < 0 || values[JOBQ_STAT_BACKLOG] != 0);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
    assert_int_equal(stat(queue, JOBQ_STAT_BACKLOG), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        on_both(completes_job),
        on_both(fails_until_dead),
        on_both(shortened_trace_keeps_the_frames_of_the_application),
        on_both(releases_and_delays),
        on_both(skips_expired_jobs),
        on_both(skips_undecodable_jobs),
        on_both(rejects_operations_after_lease_loss),
        on_both(reuses_one_worker_record),
        on_both(settles_after_outage),
        on_both(cancels_reserved_jobs),
        on_both(failure_hooks_are_hidden),
        on_both(expired_hooks_are_deleted),
        on_both(skips_paused_queues),
        on_both(detects_resume_among_several_queues),
        on_both(rejects_invalid_arguments),
        on_memory(advancing_time_makes_jobs_due),
        on_sqlite(only_memory_advances_time),
        on_memory(memory_store_survives_a_fork),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
