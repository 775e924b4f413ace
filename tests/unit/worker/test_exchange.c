/* SPDX-License-Identifier: MIT
 *
 * Tests how the engine handles store failures (rules K1, K2, C3, C5, D6): unknown outcomes,
 * partially applied batches, outages and lost leases. The tests run in one process with the memory
 * store, injected failures and a simulated clock.
 *
 * After a lost reply, the engine reconciles: it compares its own jobs with the reservations in
 * the store. To rescue is to take back the jobs of a worker whose lease has expired.
 *
 * scripted_fail(call, n, timing, code) makes the n-th store call of that kind from now fail with
 * `code`: either without executing (SCRIPTED_BEFORE) or after executing, as if the reply were lost
 * (SCRIPTED_AFTER). See harness/scripted.h.
 */
#include "harness/harness.h"

#include <jobqueue/jobqueue.h>
#include <stdio.h>
#include <string.h>

#include "harness/scripted.h"
#include "unit/core/limit_options.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "worker/engine/engine.h"
#include "worker/engine/exchange.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/jobs/write_ahead.h"
#include "worker/engine/outage.h"
#include "worker/engine/periodic/heartbeat.h"
#include "worker/engine/periodic/maintenance.h"
#include "worker/engine/settle/reconcile.h"
#include "worker/engine/settle/settlement.h"
#include "worker/prepare.h"

enum { DELIVERIES = 16, LEASE_MS = 30000 };

typedef struct {
    jobq_queue *queue;
    jobq_worker *worker;
    jobq__delivery *deliveries;
    jobq__engine *engine;
} fixture;

static fixture the_fixture;

static int set_up(void **state)
{
    const char *queues[] = {"default"};
    fixture *f = &the_fixture;

    memset(f, 0, sizeof(*f));
    assert_ok(jobq_queue_new("memory:", NULL, &f->queue));
    scripted_install(f->queue);
    assert_ok(jobq_worker_new(f->queue, NULL, &f->worker));
    assert_ok(jobq_worker_handle(f->worker, "a", 1, /* version */ 1, NULL));
    assert_ok(jobq__worker_prepare(f->worker, queues, 1, NULL, false));
    assert_ok(jobq__shared_new(&f->worker->shared, /* processes */ 0, /* concurrency */ 1,
                               /* max_body */ 0, /* max_result */ 0));
    strcpy(f->worker->shared.control_block->worker_id, jobq_worker_id(f->worker));
    f->deliveries = jobq__zalloc(DELIVERIES * sizeof(*f->deliveries));
    assert_ok(jobq__engine_new(f->worker, f->deliveries, DELIVERIES, &f->engine));
    assert_ok(jobq__heartbeat_send(f->engine, LEASE_MS, NULL));
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    fixture *f = *state;

    jobq__engine_free(f->engine);
    jobq__free(f->deliveries);
    jobq_worker_free(f->worker);
    jobq_queue_free(f->queue);
    return 0;
}

/* ---- helpers --------------------------------------------------------------------------------- */

static void push(fixture *f, int n)
{
    for (int i = 0; i < n; i++) {
        jobq_message *message = jobq_message_new();

        assert_ok(jobq_message_set_name(message, "a", 1));
        assert_ok(jobq_queue_push(f->queue, message));
        jobq_message_free(message);
    }
}

static int64_t get_stat(fixture *f, jobq_stat kind)
{
    int64_t values[JOBQ_STATS];

    assert_ok(jobq_queue_stats(f->queue, "default", 7, values));
    return values[kind];
}

static int64_t get_counter(const fixture *f, int kind)
{
    return atomic_load(&f->engine->control_block->counters[kind]);
}

/* Completes the first n prefetched jobs. */
static void finish_prefetched(fixture *f, int n)
{
    for (; n > 0; n--) {
        assert_non_null(f->engine->jobs->prefetched.first);
        jobq__jobs_count_run(f->engine, f->engine->jobs->prefetched.first);
        jobq__jobs_end(f->engine, f->engine->jobs->prefetched.first, JOBQ_OUTCOME_DONE);
    }
}

/* Advances the clock past the retry backoff and renews the lease. */
static void skip_backoff(fixture *f)
{
    jobq__clock_shift(40000, 40000);
    f->engine->now_ms = jobq__clock_mono_ms();
    f->engine->input.deadlines.renew_at_ms = f->engine->now_ms;
    assert_ok(jobq__heartbeat_send(f->engine, LEASE_MS, NULL));
}

/* Makes the store calls of one loop iteration. */
static void call_store(fixture *f, int64_t want)
{
    jobq__actions actions = {.exchange = true, .want = want};

    f->engine->now_ms = jobq__clock_mono_ms();
    jobq__engine_execute(f->engine, &actions, want);
}

static void push_and_fetch(fixture *f, int n)
{
    push(f, n);
    assert_ok(jobq__exchange_run(f->engine, n, /* want_rescued */ 0));
    assert_int_equal(f->engine->jobs->prefetched.count, n);
}

/* `prefetched` (not started) and `ended` (outcome not yet stored) count jobs in the worker. `ready`
 * and `reserved` count jobs in the store. */
static void assert_job_counts(fixture *f, size_t prefetched, size_t ended, int64_t ready,
                              int64_t reserved)
{
    assert_int_equal(f->engine->jobs->prefetched.count, prefetched);
    assert_int_equal(f->engine->jobs->ended.count, ended);
    assert_int_equal(get_stat(f, JOBQ_STAT_READY), ready);
    assert_int_equal(get_stat(f, JOBQ_STAT_RESERVED), reserved);
}

/* ---- settling before a round ----------------------------------------------------------------- */

/* Leaves three of nine jobs ended under a limit of three. Only one is settled, which makes a round
 * due. */
static void end_limited_jobs(fixture *f)
{
    assert_ok(try_limit(f->queue, "default", /* group */ NULL, "concurrency=3"));
    push(f, 9);
    call_store(f, /* want */ 10); /* blocks and admits */
    call_store(f, /* want */ 10);
    finish_prefetched(f, 1);
    assert_ok(jobq__exchange_run(f->engine, /* want */ 10, /* want_rescued */ 0));
    finish_prefetched(f, 2);
}

static void run_round_and_fetch(fixture *f)
{
    const jobq__actions actions = {.coordinate = true, .exchange = true, .want = 10};

    jobq__engine_execute(f->engine, &actions, /* want_rescued */ 0);
}

/* Rule U3. */
static void test_round_refills_the_slots_of_ended_jobs(void **state)
{
    fixture *f = *state;

    end_limited_jobs(f);
    run_round_and_fetch(f);
    assert_job_counts(f, /* prefetched */ 3, /* ended */ 0, /* ready */ 0, /* reserved */ 3);
}

/* Rules U3, K2. */
static void test_lost_reply_before_a_round_frees_slots_once(void **state)
{
    fixture *f = *state;

    end_limited_jobs(f);
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_AFTER, JOBQ_EUNKNOWN);
    run_round_and_fetch(f);
    assert_job_counts(f, /* prefetched */ 0, /* ended */ 2, /* ready */ 0, /* reserved */ 0);
    skip_backoff(f);
    run_round_and_fetch(f);
    assert_job_counts(f, /* prefetched */ 3, /* ended */ 0, /* ready */ 0, /* reserved */ 3);
}

/* ---- unknown outcomes ------------------------------------------------------------------------ */

/* Rule K2: a fetch fails with an unknown outcome, and the store executes it only after the worker
 * has reconciled. The worker does not know about the jobs that this fetch reserved. It finds them
 * because it reconciles once more when it becomes idle. */
static void test_fetch_executed_after_reconciliation(void **state)
{
    fixture *f = *state;
    jobq_exchange late = {.worker = f->engine->id,
                          .lease_ms = 30000,
                          .queues = f->engine->queues,
                          .queue_count = 1,
                          .want = 2,
                          .out = &f->engine->scratch};

    push(f, 2);
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_BEFORE, JOBQ_EUNKNOWN);
    call_store(f, /* want */ 2);
    skip_backoff(f);
    call_store(f, /* want */ 0);
    assert_ok(jobq__store_exchange(f->queue->store, &late));
    call_store(f, /* want */ 2);
    assert_true(f->engine->input.fetch.may_have_jobs);
    call_store(f, /* want */ 2);
    assert_job_counts(f, 2, 0, 0, 2);
}

/* Rule K2: the exchange was applied but its reply was lost. The two results are reported as
 * unknown, not as lost leases. The two fetched jobs are requeued immediately. */
static void test_reconciles_after_lost_reply(void **state)
{
    fixture *f = *state;

    push_and_fetch(f, 2);
    push(f, 3);
    finish_prefetched(f, 2);
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_AFTER, JOBQ_EUNKNOWN);
    assert_int_equal(jobq__exchange_run(f->engine, /* want */ 2, /* want_rescued */ 0),
                     JOBQ_EUNKNOWN);
    assert_true(f->engine->reconcile->needed);
    assert_job_counts(f, 0, 2, 1, 2);
    call_store(f, /* want */ 0); /* still backing off */
    assert_int_equal(scripted_count(SCRIPTED_LIST_RESERVED), 0);
    skip_backoff(f);
    call_store(f, /* want */ 0);
    assert_int_equal(scripted_count(SCRIPTED_LIST_RESERVED), 1);
    assert_job_counts(f, 0, 0, 3, 0);
    assert_false(f->engine->reconcile->needed);
    assert_int_equal(get_counter(f, JOBQ__COUNT_DONE), 0);
    assert_int_equal(get_counter(f, JOBQ__COUNT_LEASE_REJECTED), 0);
    assert_int_equal(get_counter(f, JOBQ__COUNT_RESULTS_LOST), 0);
    assert_int_equal(get_counter(f, JOBQ__COUNT_REQUEUED), 2);
    assert_int_equal(atomic_load(&f->engine->control_block->jobs_run), 2);
}

/* Rule C4: a job whose fetch reply was lost keeps its attempts and its position in the queue. Rule
 * K2. */
static void test_lost_fetch_keeps_attempts_and_order(void **state)
{
    fixture *f = *state;

    push(f, 3);
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_AFTER, JOBQ_EUNKNOWN);
    assert_int_equal(jobq__exchange_run(f->engine, /* want */ 2, /* want_rescued */ 0),
                     JOBQ_EUNKNOWN);
    skip_backoff(f);
    call_store(f, /* want */ 3);
    assert_job_counts(f, 3, 0, 0, 3);
    for (const jobq__inflight *job = f->engine->jobs->prefetched.first; job; job = job->next) {
        /* A stall is a delivery whose lease expired before the job was recorded as running. */
        assert_int_equal(job->delivery->counters.failures + job->delivery->counters.crashes +
                             job->delivery->counters.stalls + job->delivery->counters.releases,
                         0);
        if (job->next)
            assert_true(strcmp(job->delivery->id, job->next->delivery->id) < 0); /* push order */
    }
}

/* If the request never reached the store, the next exchange settles the results. Rule K2. */
static void test_resends_unapplied_settlements(void **state)
{
    fixture *f = *state;

    for (int round = 0; round < 2; round++) {
        push_and_fetch(f, 2);
        finish_prefetched(f, 2);
        scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_BEFORE, round ? JOBQ_EIO : JOBQ_EUNKNOWN);
        assert_true(jobq__exchange_run(f->engine, /* want */ 0, /* want_rescued */ 0) < 0);
        assert_job_counts(f, 0, 2, 0, 2);
        skip_backoff(f);
        call_store(f, /* want */ 0);
        assert_job_counts(f, 0, 0, 0, 0);
        assert_int_equal(get_counter(f, JOBQ__COUNT_DONE), 2 * (round + 1));
    }
}

/* A store without transactions applies only one of four settlements. Rule K2. */
static void test_completes_partially_applied_batch(void **state)
{
    fixture *f = *state;

    push_and_fetch(f, 4);
    finish_prefetched(f, 4);
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_HALFWAY, JOBQ_EUNKNOWN);
    assert_int_equal(jobq__exchange_run(f->engine, /* want */ 0, /* want_rescued */ 0),
                     JOBQ_EUNKNOWN);
    assert_job_counts(f, 0, 4, 0, 3);
    skip_backoff(f);
    call_store(f, /* want */ 0);
    assert_job_counts(f, 0, 0, 0, 0);
    assert_int_equal(get_counter(f, JOBQ__COUNT_DONE), 3);
    assert_int_equal(get_counter(f, JOBQ__COUNT_LEASE_REJECTED), 0);
    assert_int_equal(atomic_load(&f->engine->control_block->jobs_run), 4);
}

/* The store executes an exchange only after the worker has given up on it and reconciled. The
 * worker sends the settlement again, and the store rejects it because the job is already done. This
 * rejection must not count as a lost lease. Rule K2. */
static void test_late_settlement_is_not_a_lost_lease(void **state)
{
    fixture *f = *state;
    jobq_settlement late;
    jobq_exchange exchange = {.worker = f->engine->id, .lease_ms = LEASE_MS, .settle = &late};

    push_and_fetch(f, 1);
    finish_prefetched(f, 1);
    jobq__settlement_prepare(f->engine, f->engine->jobs->ended.first, &late);
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_BEFORE, JOBQ_EUNKNOWN);
    assert_int_equal(jobq__exchange_run(f->engine, /* want */ 0, /* want_rescued */ 0),
                     JOBQ_EUNKNOWN);
    skip_backoff(f);
    jobq__reconcile_run(f->engine);
    assert_job_counts(f, 0, 1, 0, 1);
    exchange.settle_count = 1;
    assert_ok(jobq__store_exchange(f->queue->store, &exchange)); /* the delayed request arrives */
    call_store(f, /* want */ 0);
    assert_job_counts(f, 0, 0, 0, 0);
    assert_int_equal(get_counter(f, JOBQ__COUNT_LEASE_REJECTED), 0);
    assert_int_equal(get_counter(f, JOBQ__COUNT_DONE), 0);
}

/* A reservation that timed out may still have been applied. Rule K2. */
static void test_requeues_jobs_of_timed_out_fetch(void **state)
{
    fixture *f = *state;

    push(f, 2);
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_AFTER, JOBQ_ETIMEOUT);
    assert_int_equal(jobq__exchange_run(f->engine, /* want */ 2, /* want_rescued */ 0),
                     JOBQ_ETIMEOUT);
    assert_job_counts(f, 0, 0, 0, 2);
    skip_backoff(f);
    call_store(f, /* want */ 0);
    assert_job_counts(f, 0, 0, 2, 0);
}

/* Reconciliation is repeated if listing or requeueing the reserved jobs fails. Rule K2. */
static void test_retries_failed_reconciliation(void **state)
{
    fixture *f = *state;

    push(f, 2);
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_AFTER, JOBQ_EUNKNOWN);
    assert_int_equal(jobq__exchange_run(f->engine, /* want */ 2, /* want_rescued */ 0),
                     JOBQ_EUNKNOWN);
    scripted_fail(SCRIPTED_LIST_RESERVED, 1, SCRIPTED_BEFORE, JOBQ_ECONNECT);
    skip_backoff(f);
    call_store(f, /* want */ 0);
    assert_job_counts(f, 0, 0, 0, 2);
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_AFTER, JOBQ_EUNKNOWN);
    skip_backoff(f);
    call_store(f, /* want */ 0); /* requeues the jobs, but the reply is lost */
    assert_true(f->engine->reconcile->needed);
    skip_backoff(f);
    call_store(f, /* want */ 0);
    assert_job_counts(f, 0, 0, 2, 0);
    assert_false(f->engine->reconcile->needed);
}

/* Reconciliation finds more jobs than one call can requeue. Rule K2. */
static void test_reconciles_in_batches(void **state)
{
    fixture *f = *state;

    push(f, 5);
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_AFTER, JOBQ_EUNKNOWN);
    assert_int_equal(jobq__exchange_run(f->engine, /* want */ 5, /* want_rescued */ 0),
                     JOBQ_EUNKNOWN);
    f->engine->settlements->max = 2;
    skip_backoff(f);
    for (int i = 0; i < 3; i++) {
        assert_true(f->engine->reconcile->needed);
        call_store(f, /* want */ 0);
    }
    assert_false(f->engine->reconcile->needed);
    assert_job_counts(f, 0, 0, 5, 0);
}

/* The worker keeps the jobs that it had fetched before the reply was lost. Rule K2. */
static void test_keeps_prefetched_jobs(void **state)
{
    fixture *f = *state;

    push_and_fetch(f, 3);
    push(f, 1);
    finish_prefetched(f, 1);
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_AFTER, JOBQ_EUNKNOWN);
    assert_int_equal(jobq__exchange_run(f->engine, /* want */ 1, /* want_rescued */ 0),
                     JOBQ_EUNKNOWN);
    skip_backoff(f);
    call_store(f, /* want */ 0);
    assert_job_counts(f, 2, 0, 1, 2);
}

/* ---- partial failures ------------------------------------------------------------------------ */

/* Rule D6: settlements committed before the fetch failed count as confirmed. */
static void test_confirms_settlements_before_failed_fetch(void **state)
{
    fixture *f = *state;

    push_and_fetch(f, 2);
    push(f, 1);
    finish_prefetched(f, 2);
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_SETTLED, JOBQ_ECONNECT);
    assert_int_equal(jobq__exchange_run(f->engine, /* want */ 1, /* want_rescued */ 0),
                     JOBQ_ECONNECT);
    assert_job_counts(f, 0, 0, 1, 0);
    assert_int_equal(get_counter(f, JOBQ__COUNT_DONE), 2);
    assert_false(f->engine->reconcile->needed);
}

/* Rule C3: the store rejects a batch, so its settlements are resent one by one. The store becomes
 * busy after two of them. These two must not be sent again, because the store would reject them and
 * the worker would report a lost lease. */
static void test_rejected_batch_then_busy_store(void **state)
{
    fixture *f = *state;

    push_and_fetch(f, 4);
    finish_prefetched(f, 4);
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_REJECTED, 0);
    scripted_fail_again(SCRIPTED_EXCHANGE, 3, SCRIPTED_BEFORE, JOBQ_EBUSY);
    assert_int_equal(jobq__exchange_run(f->engine, /* want */ 0, /* want_rescued */ 0), JOBQ_EBUSY);
    assert_job_counts(f, 0, 2, 0, 2);
    assert_int_equal(get_counter(f, JOBQ__COUNT_DONE), 2);
    skip_backoff(f);
    call_store(f, /* want */ 0);
    assert_job_counts(f, 0, 0, 0, 0);
    assert_int_equal(get_counter(f, JOBQ__COUNT_DONE), 4);
    assert_int_equal(get_counter(f, JOBQ__COUNT_LEASE_REJECTED), 0);
}

/* ---- leases ---------------------------------------------------------------------------------- */

/* Rule C5: after a store failure, a worker rescues no jobs for one lease period. */
static void test_failure_suspends_rescue(void **state)
{
    fixture *f = *state;

    jobq__maintenance_run(f->engine);
    assert_true(scripted_rescue_allowed());
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_BEFORE, JOBQ_ECONNECT);
    assert_int_equal(jobq__exchange_run(f->engine, /* want */ 1, /* want_rescued */ 0),
                     JOBQ_ECONNECT);
    jobq__clock_shift(LEASE_MS - 1000, LEASE_MS - 1000);
    f->engine->now_ms = jobq__clock_mono_ms();
    assert_ok(jobq__heartbeat_send(f->engine, LEASE_MS, NULL));
    jobq__maintenance_run(f->engine);
    assert_false(scripted_rescue_allowed());
    jobq__clock_shift(2000, 2000);
    f->engine->now_ms = jobq__clock_mono_ms();
    jobq__maintenance_run(f->engine);
    assert_true(scripted_rescue_allowed());
}

/* Rule C7: after a run that found nothing, maintenance pauses even if a job becomes due. */
static void test_wait_does_not_spin_while_maintenance_pauses(void **state)
{
    fixture *f = *state;
    jobq_message *message = jobq_message_new();
    int64_t started_ms;

    assert_ok(jobq_message_set_name(message, "a", 1));
    assert_ok(jobq_conf_set(jobq_message_options(message), "delay", "0.01", 4));
    assert_ok(jobq_queue_push(f->queue, message));
    jobq_message_free(message);
    assert_int_equal(jobq__maintenance_run(f->engine), 0);
    jobq__clock_shift(20, 20);
    assert_ok(jobq__exchange_run(f->engine, /* want */ 1, /* want_rescued */ 0));
    assert_null(f->engine->jobs->prefetched.first);

    jobq__clock_freeze(false);
    started_ms = jobq__clock_mono_ms();
    jobq__engine_wait_store(f->engine, /* timeout_ms */ 1000, /* wake_fd */ -1);
    jobq__clock_freeze(true);
    assert_true(jobq__clock_mono_ms() - started_ms >= 5);
    assert_true(f->engine->input.fetch.may_have_jobs);
}

/* Rule K1: the time spent in the failed call is subtracted from the backoff, so a call that took
 * 5 s is retried almost at once. The backoff is also at most a third of the lease. */
static void test_failed_call_counts_towards_the_backoff(void **state)
{
    jobq__engine *engine = ((fixture *)*state)->engine;

    jobq__clock_shift(5000, 5000);
    jobq__outage_record_failure(engine, jobq__error_set(JOBQ_ETIMEOUT, "timed out"));
    assert_in_range(engine->input.outage.retry_at_ms - engine->now_ms, 1, 50);
    engine->input.lease_ms = 900;
    jobq__outage_record_failure(engine, jobq__error_set(JOBQ_ECONNECT, "refused"));
    assert_in_range(engine->input.outage.retry_at_ms - engine->now_ms, 1, 300);
}

/* Rule C5: a failure of any call suspends rescues. */
static void test_any_failed_call_suspends_rescue(void **state)
{
    fixture *f = *state;

    for (scripted_call kind = SCRIPTED_EXCHANGE; kind <= SCRIPTED_MAINTAIN; kind++) {
        scripted_fail(kind, 1, SCRIPTED_BEFORE, JOBQ_EIO);
        switch (kind) {
        case SCRIPTED_EXCHANGE:
            jobq__exchange_run(f->engine, /* want */ 1, /* want_rescued */ 0);
            break;
        case SCRIPTED_RENEW:
            jobq__heartbeat_send(f->engine, LEASE_MS, NULL);
            break;
        case SCRIPTED_LIST_RESERVED:
            jobq__reconcile_run(f->engine);
            break;
        case SCRIPTED_WAIT:
            jobq__engine_wait_store(f->engine, /* timeout_ms */ 0, /* wake_fd */ -1);
            break;
        default:
            jobq__maintenance_run(f->engine);
        }
        assert_int_equal(f->engine->input.outage.failures, 1);
        jobq__maintenance_run(f->engine);
        assert_false(scripted_rescue_allowed());
        assert_ok(jobq__exchange_run(f->engine, /* want */ 1, /* want_rescued */ 0));
        assert_int_equal(f->engine->input.outage.failures, 0);
        jobq__clock_shift(LEASE_MS + 1, LEASE_MS + 1);
        f->engine->now_ms = jobq__clock_mono_ms();
        assert_ok(jobq__heartbeat_send(f->engine, LEASE_MS, NULL));
        jobq__maintenance_run(f->engine);
        assert_true(scripted_rescue_allowed());
    }
}

/* A worker keeps its jobs after an outage longer than the lease if they were not rescued. Rule
 * C5. */
static void test_late_renewal_keeps_jobs(void **state)
{
    fixture *f = *state;

    push_and_fetch(f, 3);
    finish_prefetched(f, 1);
    scripted_outage(JOBQ_ECONNECT);
    assert_int_equal(jobq__exchange_run(f->engine, /* want */ 0, /* want_rescued */ 0),
                     JOBQ_ECONNECT);
    jobq__clock_shift(3 * LEASE_MS, 3 * LEASE_MS);
    f->engine->now_ms = jobq__clock_mono_ms();
    assert_int_equal(jobq__heartbeat_send(f->engine, LEASE_MS, NULL), JOBQ_ECONNECT);
    scripted_outage(0);
    skip_backoff(f);
    call_store(f, /* want */ 0);
    assert_job_counts(f, 2, 0, 0, 2);
    assert_int_equal(get_counter(f, JOBQ__COUNT_DONE), 1);
}

/* If another worker rescued the jobs, prefetched jobs are dropped and the pending result is
 * rejected as a lost lease. Rule C5. */
static void test_drops_jobs_rescued_by_a_peer(void **state)
{
    fixture *f = *state;
    jobq_maintenance maintenance = {.limit = 100, .allow_rescue = true, .stalls_per_crash = 10};
    jobq__crash_entry entry = {0};

    push_and_fetch(f, 3);
    finish_prefetched(f, 1);
    jobq__clock_shift(2 * LEASE_MS, 2 * LEASE_MS);
    jobq__crash_entry_init(&entry, jobq__clock_wall_ms());
    maintenance.crash_entry_head = jobq__slice(entry.head, sizeof(entry.head));
    maintenance.crash_entry_tail = jobq__slice(entry.tail, entry.tail_n);
    assert_ok(jobq__store_maintain(f->queue->store, &maintenance));
    f->engine->now_ms = jobq__clock_mono_ms();
    assert_int_equal(jobq__heartbeat_send(f->engine, LEASE_MS, NULL), JOBQ_ELEASE);
    assert_job_counts(f, 0, 1, 3, 0);
    call_store(f, /* want */ 0);
    assert_job_counts(f, 0, 0, 3, 0);
    assert_int_equal(get_counter(f, JOBQ__COUNT_LEASE_REJECTED), 1);
    assert_int_equal(get_counter(f, JOBQ__COUNT_DONE), 0);
}

/* Losing the reply to a renewal does not affect the prefetched jobs. Rule K2. */
static void test_lost_renewal_reply_is_harmless(void **state)
{
    fixture *f = *state;

    push_and_fetch(f, 2);
    scripted_fail(SCRIPTED_RENEW, 1, SCRIPTED_AFTER, JOBQ_ETIMEOUT);
    assert_int_equal(jobq__heartbeat_send(f->engine, LEASE_MS, NULL), JOBQ_ETIMEOUT);
    skip_backoff(f);
    assert_int_equal(f->engine->input.outage.failures, 0);
    finish_prefetched(f, 2);
    call_store(f, /* want */ 0);
    assert_job_counts(f, 0, 0, 0, 0);
    assert_int_equal(get_counter(f, JOBQ__COUNT_DONE), 2);
}

/* The reply to a lease renewal says how many jobs the store has reserved for the worker. The worker
 * reconciles if that number differs from its own count twice in a row. Rule K2. */
static void test_count_mismatch_triggers_reconciliation(void **state)
{
    fixture *f = *state;
    jobq_batch lost = {0};
    jobq_exchange exchange = {.worker = f->engine->id,
                              .lease_ms = LEASE_MS,
                              .queues = f->engine->queues,
                              .queue_count = 1,
                              .want = 1,
                              .want_bytes = 1,
                              .out = &lost};

    push(f, 1);
    assert_ok(jobq__store_exchange(f->queue->store, &exchange)); /* bypasses the engine */
    jobq__batch_free(&lost);
    assert_job_counts(f, 0, 0, 0, 1);
    assert_ok(jobq__heartbeat_send(f->engine, LEASE_MS, NULL));
    call_store(f, /* want */ 0);
    assert_int_equal(scripted_count(SCRIPTED_LIST_RESERVED), 0);
    assert_ok(jobq__heartbeat_send(f->engine, LEASE_MS, NULL));
    call_store(f, /* want */ 0);
    assert_int_equal(scripted_count(SCRIPTED_LIST_RESERVED), 1);
    assert_job_counts(f, 0, 0, 1, 0);
}

/* ---- waiting, giving up ---------------------------------------------------------------------- */

/* Rule C9: a wait interrupted by a signal does not count as a failure. */
static void test_interrupted_wait_is_no_failure(void **state)
{
    fixture *f = *state;

    scripted_fail(SCRIPTED_WAIT, 1, SCRIPTED_BEFORE, JOBQ_EINTR);
    jobq__engine_wait_store(f->engine, /* timeout_ms */ 0, /* wake_fd */ -1);
    assert_int_equal(f->engine->input.outage.failures, 0);
    assert_int_equal(get_counter(f, JOBQ__COUNT_STORE_FAILURES), 0);
}

/* Rule K1: by default the worker keeps retrying, and counts every failure. */
static void test_retries_indefinitely_by_default(void **state)
{
    fixture *f = *state;
    jobq__actions actions;

    scripted_outage(JOBQ_ECONNECT);
    for (int i = 1; i <= 40; i++) {
        jobq__exchange_run(f->engine, /* want */ 1, /* want_rescued */ 0);
        assert_in_range(f->engine->input.outage.retry_at_ms - f->engine->now_ms, 500, 2000);
        assert_true(jobq__outage_is_backing_off(f->engine));
    }
    jobq__engine_update_input(f->engine);
    jobq__policy_decide_actions(&f->engine->input, &actions);
    assert_int_equal(actions.stop_reason, JOBQ__STOP_NONE);
    assert_int_equal(get_counter(f, JOBQ__COUNT_STORE_FAILURES), 40);
}

/* Rule K1: the worker gives up on an unreachable store while it has three unconfirmed results. The
 * first was sent and may have been stored, so only the other two are counted as lost. */
static void test_worker_abandons_unconfirmed_results(void **state)
{
    fixture *f = *state;

    push_and_fetch(f, 3);
    finish_prefetched(f, 1);
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_AFTER, JOBQ_EUNKNOWN);
    assert_int_equal(jobq__exchange_run(f->engine, /* want */ 0, /* want_rescued */ 0),
                     JOBQ_EUNKNOWN);
    finish_prefetched(f, 2);
    scripted_outage(JOBQ_ECONNECT);
    jobq__settlement_abandon_all(f->engine);
    assert_int_equal(f->engine->jobs->ended.count, 0);
    assert_int_equal(get_counter(f, JOBQ__COUNT_RESULTS_LOST), 2);
}

/* ---- unique keys, transactional completion and metrics --------------------------------------- */

/* Lets the lease expire and rescues the jobs as another worker would. */
static void lose_lease(void)
{
    jobq_maintenance maintenance = {.limit = 100, .stalls_per_crash = 10, .allow_rescue = true};
    fixture *f = &the_fixture;

    jobq__clock_shift(40000, 40000);
    assert_ok(jobq__store_maintain(f->queue->store, &maintenance));
    f->engine->now_ms = jobq__clock_mono_ms();
}

static jobq__inflight *fetch_unique_job(fixture *f)
{
    jobq_message *message = jobq_message_new();
    jobq_conf *options = jobq_message_options(message);

    assert_ok(jobq_message_set_name(message, "a", 1));
    assert_ok(jobq_conf_set(options, "unique", "key", 3));
    assert_ok(jobq_conf_set(options, "unique_scope", "until_started", 13));
    assert_ok(jobq_queue_push(f->queue, message));
    jobq_message_free(message);
    assert_ok(jobq__exchange_run(f->engine, /* want */ 1, /* want_rescued */ 0));
    assert_non_null(f->engine->jobs->prefetched.first);
    return f->engine->jobs->prefetched.first;
}

/* Rule B6: a job with unique_scope=until_started may start only after the store has freed its
 * unique key. The worker repeats that request after an outage or a lost reply. */
static void test_retries_key_release_after_outage(void **state)
{
    fixture *f = *state;
    jobq__inflight *inflight = fetch_unique_job(f);

    for (int timing = SCRIPTED_BEFORE; timing <= SCRIPTED_AFTER; timing++) {
        scripted_fail(SCRIPTED_EXCHANGE, 1, (scripted_timing)timing, JOBQ_EUNKNOWN);
        assert_false(jobq__exchange_write_ahead(f->engine, inflight));
        assert_int_equal(inflight->phase, JOBQ__INFLIGHT_PREFETCHED);
        assert_false(inflight->maybe_settled); /* no outcome was sent */
        skip_backoff(f);
    }
    assert_true(jobq__exchange_write_ahead(f->engine, inflight));
    assert_int_equal(f->engine->write_ahead->waiting_jobs, 0);
    assert_true(jobq__exchange_write_ahead(f->engine, inflight)); /* no store call */
    assert_int_equal(scripted_count(SCRIPTED_EXCHANGE), 4);
    finish_prefetched(f, 1);
    call_store(f, /* want */ 0);
    assert_job_counts(f, 0, 0, 0, 0);
}

/* Rule B6: if the store rejects the key release, the lease is lost. The worker drops the job
 * without starting or settling it. */
static void test_rejected_key_release_drops_job(void **state)
{
    fixture *f = *state;
    jobq__inflight *inflight = fetch_unique_job(f);

    lose_lease();
    assert_false(jobq__exchange_write_ahead(f->engine, inflight));
    assert_job_counts(f, 0, 0, 1, 0);
    assert_int_equal(get_counter(f, JOBQ__COUNT_LEASE_REJECTED), 1);
    assert_int_equal(get_counter(f, JOBQ__COUNT_REQUEUED), 0);
}

/* Rule O1: a handler can complete its job by executing the "done statement" in its own transaction.
 * The store then rejects the worker's settlement, just as it does after a lost lease. The worker
 * counts the rejected job as done if the handler requested the statement (has_statement). If the
 * worker knows that it has lost the lease (lost), the handler must also have succeeded, because the
 * statement fails without a lease. */
static void test_rejected_settlement_with_done_statement(void **state)
{
    static const struct {
        bool has_statement, lost;
        jobq_outcome outcome;
        int done, rejected;
    } cases[] = {
        {true, false, JOBQ_OUTCOME_DONE, 1, 0},    {true, false, JOBQ_OUTCOME_FAILED, 1, 0},
        {true, false, JOBQ_OUTCOME_CRASHED, 1, 0}, {true, true, JOBQ_OUTCOME_DONE, 1, 0},
        {true, true, JOBQ_OUTCOME_FAILED, 0, 1},   {false, false, JOBQ_OUTCOME_DONE, 0, 1},
        {false, false, JOBQ_OUTCOME_FAILED, 0, 1},
    };
    fixture *f = *state;
    int done = 0, rejected = 0;

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        jobq__inflight *inflight;

        assert_ok(jobq_queue_clear(f->queue, "default", 7, NULL, NULL));
        push_and_fetch(f, 1);
        inflight = f->engine->jobs->prefetched.first;
        inflight->has_done_statement = cases[i].has_statement;
        lose_lease(); /* makes the store reject the settlement */
        inflight->lost = cases[i].lost;
        jobq__jobs_end(f->engine, inflight, cases[i].outcome);
        call_store(f, /* want */ 0);
        assert_int_equal(f->engine->jobs->ended.count, 0);
        done += cases[i].done;
        rejected += cases[i].rejected;
        assert_int_equal(get_counter(f, JOBQ__COUNT_DONE), done);
        assert_int_equal(get_counter(f, JOBQ__COUNT_LEASE_REJECTED), rejected);
        f->engine->input.deadlines.renew_at_ms = f->engine->now_ms;
        jobq__heartbeat_send(f->engine, LEASE_MS, NULL);
    }
    assert_int_equal(get_counter(f, JOBQ__COUNT_FAILED) + get_counter(f, JOBQ__COUNT_CRASHED), 0);
}

/* Rule N1: metrics stay buffered during an outage. After a lost reply they are not resent, because
 * the store may already have added them and would then count them twice. */
static void test_metrics_are_stored_once(void **state)
{
    fixture *f = *state;
    jobq_metrics *list;
    size_t count;

    push_and_fetch(f, 3);
    finish_prefetched(f, 3);
    call_store(f, /* want */ 0);
    assert_true(jobq__metrics_next_flush(f->engine->metrics, f->engine->now_ms) > 0);
    scripted_fail(SCRIPTED_ADD_ACTIVITY, 1, SCRIPTED_BEFORE, JOBQ_ECONNECT);
    assert_int_equal(jobq__metrics_buffer_flush(f->engine->metrics, f->engine->store),
                     JOBQ_ECONNECT);
    scripted_fail(SCRIPTED_ADD_ACTIVITY, 1, SCRIPTED_AFTER, JOBQ_EUNKNOWN);
    assert_int_equal(jobq__metrics_buffer_flush(f->engine->metrics, f->engine->store),
                     JOBQ_EUNKNOWN);
    assert_ok(jobq__metrics_buffer_flush(f->engine->metrics, f->engine->store));
    assert_int_equal(scripted_count(SCRIPTED_ADD_ACTIVITY), 2);
    assert_int_equal(jobq__metrics_next_flush(f->engine->metrics, f->engine->now_ms), 0);
    assert_ok(jobq_queue_metrics(f->queue, "default", 7, 5, &list, &count));
    assert_int_equal(count, 1);
    assert_int_equal(list[0].counts[JOBQ_METRIC_PUSHED], 3);
    assert_int_equal(list[0].counts[JOBQ_METRIC_DONE], 3);
    jobq_metrics_free(list);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_reconciles_after_lost_reply),
        TEST(test_lost_fetch_keeps_attempts_and_order),
        TEST(test_resends_unapplied_settlements),
        TEST(test_completes_partially_applied_batch),
        TEST(test_late_settlement_is_not_a_lost_lease),
        TEST(test_round_refills_the_slots_of_ended_jobs),
        TEST(test_lost_reply_before_a_round_frees_slots_once),
        TEST(test_fetch_executed_after_reconciliation),
        TEST(test_requeues_jobs_of_timed_out_fetch),
        TEST(test_retries_failed_reconciliation),
        TEST(test_reconciles_in_batches),
        TEST(test_keeps_prefetched_jobs),
        TEST(test_confirms_settlements_before_failed_fetch),
        TEST(test_rejected_batch_then_busy_store),
        TEST(test_failure_suspends_rescue),
        TEST(test_wait_does_not_spin_while_maintenance_pauses),
        TEST(test_failed_call_counts_towards_the_backoff),
        TEST(test_any_failed_call_suspends_rescue),
        TEST(test_late_renewal_keeps_jobs),
        TEST(test_drops_jobs_rescued_by_a_peer),
        TEST(test_lost_renewal_reply_is_harmless),
        TEST(test_count_mismatch_triggers_reconciliation),
        TEST(test_interrupted_wait_is_no_failure),
        TEST(test_retries_indefinitely_by_default),
        TEST(test_worker_abandons_unconfirmed_results),
        TEST(test_retries_key_release_after_outage),
        TEST(test_rejected_key_release_drops_job),
        TEST(test_rejected_settlement_with_done_statement),
        TEST(test_metrics_are_stored_once),
    };

    jobq__clock_freeze(true);
    return cmocka_run_group_tests_name("worker/exchange", tests, NULL, NULL);
}
