/* SPDX-License-Identifier: MIT
 *
 * Tests that every driver must pass for pausing queues, restart requests, cancellation, clearing
 * and failure hooks (rules L1 to L3, F6).
 *
 * The generation counts restart requests. The control version is a counter that changes with every
 * pause, resume, restart or cancel request. A failure hook is a job that is pushed when another job
 * is buried (marked dead); the hooks of queue "q" go to the internal queue "\x01q". `store` is the
 * store under test, and `got` holds the jobs that were reserved last.
 */
#include "contract/shared/control.h"

#include <string.h>

static jobq_batch output;

static jobq_control control(int action, const char *queue, int64_t ttl_ms)
{
    jobq_control c = {.action = action, .ttl_ms = ttl_ms, .out = &output};

    if (queue)
        c.queue = TEXT(queue);
    jobq__batch_reset(&output);
    assert_ok(jobq__store_control(store, &c));
    return c;
}

static size_t count_pauses(const jobq_control *c)
{
    size_t n = 0;

    for (const jobq_pause *pause = c->pauses; pause; pause = pause->next)
        n++;
    return n;
}

static const jobq_pause *find_pause(const jobq_control *c, const char *queue)
{
    for (const jobq_pause *pause = c->pauses; pause; pause = pause->next)
        if (queue ? pause->queue.p && jobq__slice_equal(pause->queue, TEXT(queue))
                  : !pause->queue.p)
            return pause;
    return NULL;
}

static int cancel_job(const char *id, bool hard)
{
    jobq_cancel_params c = {.id = TEXT(id),
                            .hard = hard,
                            .reason = REASON_CANCELLED,
                            .history = TEXT("entry"),
                            .result = 77 /* must be overwritten */};

    assert_ok(jobq__store_cancel(store, &c));
    return c.result;
}

/* Rule L1. */
void test_pause_and_resume(void **state)
{
    jobq_control c = control(JOBQ_CONTROL_READ, NULL, 0);
    int64_t before = c.control_version;

    (void)state;
    assert_int_equal(count_pauses(&c), 0);
    c = control(JOBQ_CONTROL_PAUSE, "mail", 0);
    assert_int_not_equal(c.control_version, before);
    c = control(JOBQ_CONTROL_PAUSE, "Mail", 60000);
    c = control(JOBQ_CONTROL_PAUSE, NULL, 0);
    assert_int_equal(count_pauses(&c), 3);
    assert_int_equal(find_pause(&c, "mail")->until_ms, 0);
    assert_int_equal(find_pause(&c, NULL)->until_ms, 0);
    assert_true(find_pause(&c, "Mail")->until_ms >= c.now_ms + 50000);
    /* Ending the global pause does not resume individually paused queues. */
    c = control(JOBQ_CONTROL_RESUME, NULL, 0);
    assert_null(find_pause(&c, NULL));
    assert_non_null(find_pause(&c, "mail"));
    c = control(JOBQ_CONTROL_RESUME, "mail", 0);
    c = control(JOBQ_CONTROL_RESUME, "never paused", 0);
    assert_int_equal(count_pauses(&c), 1);
    pass_time(61000, 61000);
    c = control(JOBQ_CONTROL_READ, NULL, 0);
    assert_int_equal(count_pauses(&c), 0);
}

/* Rule L1. */
void test_paused_queue_accepts_pushes(void **state)
{
    (void)state;
    control(JOBQ_CONTROL_PAUSE, "q", 0);
    push_job("a", "q");
    assert_int_equal(count_jobs("q").ready, 1);
    /* Workers enforce pauses; the store does not. */
    reserve_one("w", "q", "a");
}

/* Rule L2. */
void test_restart_increases_the_generation(void **state)
{
    jobq_control c = control(JOBQ_CONTROL_READ, NULL, 0);
    int64_t generation = c.generation, before = c.control_version;

    (void)state;
    c = control(JOBQ_CONTROL_RESTART, NULL, 0);
    assert_true(c.generation > generation);
    assert_int_not_equal(c.control_version, before);
    generation = c.generation;
    c = control(JOBQ_CONTROL_READ, NULL, 0);
    assert_int_equal(c.generation, generation);
}

/* The exchange (acknowledge and reserve), renew and wait operations all report a change of the
 * control version. */
void test_control_version_is_reported(void **state)
{
    jobq_slice q = TEXT("q");
    jobq_control c = control(JOBQ_CONTROL_RESTART, NULL, 0);
    jobq_exchange x = {.worker = TEXT("w"),
                       .lease_ms = 30000,
                       .queues = &q,
                       .queue_count = 1,
                       .want = 1,
                       .out = &got};
    jobq_renewal r = {.worker = TEXT("w"), .lease_ms = 30000};
    jobq_wait w = {.queues = &q,
                   .queue_count = 1,
                   .timeout_ms = 20,
                   .poll_ms = 10,
                   .wake_fd = -1,
                   .control_version = &c.control_version};

    (void)state;
    assert_ok(jobq__store_exchange(store, &x)); /* finds nothing */
    assert_int_equal(x.control_version, c.control_version);
    push_job("a", "q");
    assert_ok(jobq__store_exchange(store, &x));
    assert_int_equal(x.control_version, c.control_version);
    assert_ok(jobq__store_renew(store, &r));
    assert_int_equal(r.control_version, c.control_version);
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_TIMEOUT);
    control(JOBQ_CONTROL_PAUSE, "other", 0);
    c.control_version = x.control_version;
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_CONTROL);
}

/* L3: cancelling a ready, delayed or rescued job buries it immediately. */
void test_cancel_waiting_job(void **state)
{
    static const char *const ids[] = {"ready", "delayed", "rescued"};
    jobq_push delayed = job_item("delayed", "q");

    (void)state;
    push_job("rescued", "q");
    begin_worker("w", 10000);
    reserve_one("w", "q", "rescued");
    pass_time(11000, 11000);
    maintain_all();
    push_job("ready", "q");
    delayed.delay_ms = 60000;
    delayed.unique = TEXT("key");
    assert_int_equal(push_item(&delayed), 0);
    for (size_t i = 0; i < 3; i++) {
        const jobq_record *job;

        assert_int_equal(cancel_job(ids[i], /* hard */ false), 0);
        job = find_job(ids[i]);
        assert_int_equal(job->state, JOB_DEAD);
        assert_int_equal(job->reason, REASON_CANCELLED);
        assert_true(job->died_at_ms > 0);
        assert_memory_equal(job->history[job->history_count - 1].p, "entry", 5);
        assert_int_equal(cancel_job(ids[i], /* hard */ true), JOBQ_ENOTFOUND);
    }
    assert_int_equal(reserve_jobs("v", "q", 10), 0);
    assert_int_equal(count_jobs("q").dead, 3);
    assert_int_equal(count_jobs("q").delayed, 0);
    delayed.id = TEXT("again"); /* the key is free */
    assert_int_equal(push_item(&delayed), 0);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "ready", /* dry_run */ false), 0);
    assert_int_equal(reserve_one("v", "q", "ready")->cancel, JOBQ_CANCEL_NONE);
}

/* Rule L3: each job of a batch has its own result, retention and failure hook. */
void test_cancel_many_jobs(void **state)
{
    jobq_push owner = job_item("owner", "q"), successor = job_item("successor", "q");
    const jobq_push hooks[] = {job_item("unused", "\x01r"), job_item("hook", "\x01r")};
    jobq_cancel_params jobs[] = {{.id = TEXT("reserved"), .failure_hook = &hooks[0]},
                                 {.id = TEXT("owner"), .keep_ms = 60000},
                                 {.id = TEXT("unknown")},
                                 {.id = TEXT("ready"), .failure_hook = &hooks[1]},
                                 {.id = TEXT("successor")}};
    const int results[] = {JOBQ_STILL_RESERVED, 0, JOBQ_ENOTFOUND, 0, 0};

    (void)state;
    owner.unique = successor.unique = TEXT("key");
    successor.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    push_item(&owner);
    begin_worker("w", 60000);
    reserve_one("w", "q", "owner");
    push_item(&successor);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_REQUEUE), 0);
    push_job("reserved", "r");
    reserve_one("w", "r", "reserved");
    push_job("ready", "r");
    for (size_t i = 0; i < 5; i++) {
        jobs[i].reason = REASON_CANCELLED;
        jobs[i].only_waiting = true;
    }
    assert_ok(jobq__store_cancel_many(store, jobs, 5));
    for (size_t i = 0; i < 5; i++)
        assert_int_equal(jobs[i].result, results[i]);
    assert_int_equal(find_job("reserved")->cancel, JOBQ_CANCEL_NONE);
    assert_true(find_job("owner")->keep_until_ms > 0);
    assert_int_equal(find_job("successor")->keep_until_ms, 0);
    assert_non_null(find_job("hook"));
    assert_null(find_job("unused"));
    assert_int_equal(count_jobs("q").cancelled, 2);
    assert_int_equal(reserve_jobs("w", "q", 10), 0);
}

/* Rule F4: after its retention period, a cancelled job cannot be retried and is deleted. */
void test_retention_of_cancelled_job(void **state)
{
    jobq_cancel_params c = {.id = TEXT("waiting"), .reason = REASON_CANCELLED, .keep_ms = 5000};

    (void)state;
    push_job("waiting", "q");
    assert_ok(jobq__store_cancel(store, &c));
    assert_int_equal(c.result, 0);
    assert_int_equal(find_job("waiting")->keep_until_ms - find_job("waiting")->died_at_ms, 5000);
    push_job("other", "q");
    assert_int_equal(cancel_job("other", /* hard */ false), 0);
    assert_int_equal(find_job("other")->keep_until_ms, 0);
    pass_time(6000, 6000);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "waiting", /* dry_run */ false),
                     JOBQ_ELIMIT);
    maintain_all();
    assert_int_equal(count_jobs("q").dead, 1);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "other", /* dry_run */ false), 0);
}

/* L3: cancelling a running job records a request, which the worker sees in its list of reserved
 * jobs. */
void test_cancel_running_job(void **state)
{
    jobq_batch reserved = {0};
    jobq_record *job;

    (void)state;
    push_job("a", "q");
    begin_worker("w", 30000);
    job = reserve_one("w", "q", "a");
    assert_int_equal(job->cancel, JOBQ_CANCEL_NONE);
    assert_int_equal(cancel_job("a", /* hard */ true), JOBQ_STILL_RESERVED);
    assert_int_equal(cancel_job("a", /* hard */ false), JOBQ_STILL_RESERVED);
    assert_ok(jobq__store_list_reserved(store, TEXT("w"), &reserved));
    assert_int_equal(reserved.first->cancel, JOBQ_CANCEL_HARD);
    jobq__batch_free(&reserved);
    assert_int_equal(find_job("a")->state, JOB_RESERVED);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    assert_null(find_job("a"));
    assert_int_equal(cancel_job("a", /* hard */ false), JOBQ_ENOTFOUND);
}

/* A request to cancel a running job stays with the job when it is retried, requeued or rescued, so
 * the next worker sees it. A retry of such a job ignores its delay (here 60 s). Rule L3. */
void test_cancel_request_survives_redelivery(void **state)
{
    jobq_settlement s;

    (void)state;
    push_job("a", "q");
    begin_worker("w", 10000);
    reserve_one("w", "q", "a");
    assert_int_equal(cancel_job("a", /* hard */ false), JOBQ_STILL_RESERVED);
    s = settlement(got.first, JOBQ_OP_RETRY);
    s.delay_ms = 60000;
    assert_int_equal(settle_with("w", &s), 0);
    assert_int_equal(reserve_one("w", "q", "a")->cancel, JOBQ_CANCEL_SOFT);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_REQUEUE), 0);
    assert_int_equal(reserve_one("w", "q", "a")->cancel, JOBQ_CANCEL_SOFT);
    pass_time(11000, 11000);
    maintain_all();
    assert_int_equal(reserve_one("v", "q", "a")->cancel, JOBQ_CANCEL_SOFT);
    s = settlement(got.first, JOBQ_OP_DEAD);
    s.reason = REASON_CANCELLED;
    assert_int_equal(settle_with("v", &s), 0);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "a", /* dry_run */ false), 0);
    assert_int_equal(reserve_one("v", "q", "a")->cancel, JOBQ_CANCEL_NONE);
}

static int cancel_reserved(const char *id, bool withdraws)
{
    jobq_cancel_params c = {.id = TEXT(id), .only_reserved = true, .withdraws = withdraws};

    assert_ok(jobq__store_cancel(store, &c));
    return c.result;
}

void test_cancel_only_reserved_leaves_waiting_jobs(void **state)
{
    jobq_push delayed = job_item("delayed", "q");

    (void)state;
    push_job("a", "q");
    delayed.delay_ms = 60000;
    push_item(&delayed);
    for (int withdraws = 1; withdraws >= 0; withdraws--) {
        assert_int_equal(cancel_reserved("a", withdraws), JOBQ_ENOTFOUND);
        assert_int_equal(cancel_reserved("delayed", withdraws), JOBQ_ENOTFOUND);
        assert_int_equal(cancel_reserved("unknown", withdraws), JOBQ_ENOTFOUND);
    }
    assert_int_equal(count_jobs("q").delayed, 1);
    assert_int_equal(reserve_one("w", "q", "a")->cancel, JOBQ_CANCEL_NONE);
    assert_int_equal(cancel_reserved("a", /* withdraws */ false), JOBQ_STILL_RESERVED);
    assert_int_equal(find_job("a")->cancel, JOBQ_CANCEL_SOFT);
}

void test_cancel_can_skip_jobs_with_attachments(void **state)
{
    const jobq_kv write = {TEXT("key"), TEXT("value")};
    jobq_attachments call = {
        .queue = TEXT("q"), .id = TEXT("a"), .writes = &write, .write_count = 1, .out = &got};
    jobq_cancel_params jobs[] = {{.id = TEXT("a"), .reason = 1, .skip_with_attachments = true},
                                 {.id = TEXT("b"), .reason = 1, .skip_with_attachments = true}};

    (void)state;
    push_job("a", "q");
    push_job("b", "q");
    assert_ok(jobq__store_attachments(store, &call));
    assert_ok(jobq__store_cancel_many(store, jobs, 2));
    assert_int_equal(jobs[0].result, JOBQ_ENOTFOUND);
    assert_int_equal(jobs[1].result, 0);
    assert_int_equal(reserve_one("w", "q", "a")->cancel, JOBQ_CANCEL_NONE);
}

/* Makes and withdraws a request for the reserved job "a". */
static void request_and_withdraw(bool in_next_delivery)
{
    jobq_batch reserved = {0};

    assert_int_equal(cancel_job("a", /* hard */ true), JOBQ_STILL_RESERVED);
    if (in_next_delivery) {
        assert_int_equal(settle_op("w", got.first, JOBQ_OP_RETRY), 0);
        assert_int_equal(reserve_one("w", "q", "a")->cancel, JOBQ_CANCEL_HARD);
    }
    assert_int_equal(cancel_reserved("a", /* withdraws */ true), JOBQ_STILL_RESERVED);
    assert_int_equal(find_job("a")->cancel, JOBQ_CANCEL_NONE);
    assert_ok(jobq__store_list_reserved(store, TEXT("w"), &reserved));
    assert_int_equal(reserved.first->cancel, JOBQ_CANCEL_NONE);
    jobq__batch_free(&reserved);
}

void test_cancel_request_can_be_withdrawn(void **state)
{
    jobq_settlement s;

    (void)state;
    push_job("a", "q");
    for (int in_next_delivery = 0; in_next_delivery <= 1; in_next_delivery++) {
        reserve_one("w", "q", "a");
        request_and_withdraw(in_next_delivery);
        assert_int_equal(settle_op("w", got.first, JOBQ_OP_REQUEUE), 0);
        assert_int_equal(reserve_one("w", "q", "a")->cancel, JOBQ_CANCEL_NONE);
        assert_int_equal(cancel_job("a", /* hard */ false), JOBQ_STILL_RESERVED);
        assert_int_equal(find_job("a")->cancel, JOBQ_CANCEL_SOFT);

        request_and_withdraw(in_next_delivery);
        s = settlement(got.first, JOBQ_OP_RETRY);
        s.delay_ms = 60000;
        assert_int_equal(settle_with("w", &s), 0);
        assert_int_equal(find_job("a")->state, JOB_DELAYED);
        pass_time(61000, 61000);
        maintain_all();
        assert_int_equal(reserve_one("w", "q", "a")->cancel, JOBQ_CANCEL_NONE);

        request_and_withdraw(in_next_delivery);
        s = settlement(got.first, JOBQ_OP_DEAD);
        s.reason = 1;
        assert_int_equal(settle_with("w", &s), 0);
        assert_int_equal(find_job("a")->reason, 1);
        assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "a", /* dry_run */ false), 0);
    }
}

void test_clear(void **state)
{
    jobq_clear_params c = {.queue = TEXT("q"), .limit = 2};
    jobq_push item = job_item("delayed", "q");

    (void)state;
    begin_worker("w", 30000);
    push_job("reserved", "q");
    reserve_one("w", "q", "reserved");
    push_job("other", "p");
    push_job("dead", "q");
    reserve_one("w", "q", "dead");
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DEAD), 0);
    push_job("a", "q");
    item.delay_ms = 60000;
    item.unique = TEXT("key");
    assert_int_equal(push_item(&item), 0);
    push_job("b", "q");
    assert_ok(jobq__store_clear(store, &c));
    assert_int_equal(c.cleared, 2);
    assert_true(c.more);
    assert_ok(jobq__store_clear(store, &c));
    assert_int_equal(c.cleared, 1);
    assert_ok(jobq__store_clear(store, &c));
    assert_int_equal(c.cleared, 0);
    assert_false(c.more);
    assert_non_null(find_job("reserved"));
    assert_non_null(find_job("dead"));
    assert_non_null(find_job("other"));
    assert_null(find_job("delayed"));
    item.id = TEXT("again");
    assert_int_equal(push_item(&item), 0);
    c.queue = TEXT("unknown");
    assert_ok(jobq__store_clear(store, &c));
    assert_int_equal(c.cleared, 0);
}

/* F6: the failure hook job is stored atomically with burying the job. */
void test_failure_hook_is_stored_atomically(void **state)
{
    jobq_push hook = job_item("hook", "\x01q");
    jobq_settlement s;

    (void)state;
    push_job("a", "q");
    begin_worker("w", 30000);
    reserve_one("w", "q", "a");
    s = settlement(got.first, JOBQ_OP_DEAD);
    s.failure_hook = &hook;
    memset(&s.token, 0, sizeof(s.token)); /* an invalid delivery token */
    assert_int_equal(settle_with("w", &s), JOBQ_ELEASE);
    assert_null(find_job("hook"));
    s.token = got.first->token;
    assert_int_equal(settle_with("w", &s), 0);
    assert_non_null(find_job("hook"));
    assert_int_equal(find_job("a")->state, JOB_DEAD);
    assert_int_equal(count_jobs("q").ready, 0);
    reserve_one("w", "\x01q", "hook");
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
}

/* The internal queue for failure hooks is not listed. Rule F6. */
void test_internal_queue_is_not_listed(void **state)
{
    jobq_batch queues = {0};

    (void)state;
    push_job("a", "q");
    push_job("hook", "\x01q");
    assert_ok(jobq__store_queues(store, &queues));
    assert_int_equal(queues.count, 1);
    assert_memory_equal(queues.first->queue.p, "q", 1);
    jobq__batch_free(&queues);
}
