/* SPDX-License-Identifier: MIT
 *
 * Tests how many jobs a worker prefetches (rule C13) and when it records their start in the store
 * (rules C5, B6). The tests use the memory store, a frozen clock and simulated child processes.
 *
 * For each worker, the store keeps a list of running jobs. If the worker dies, the listed jobs
 * count as crashed, and its other jobs are requeued without using an attempt. A final attempt must
 * therefore be listed before it starts (a write-ahead start), or the job could exceed its tries. It
 * is listed only once a child can run it, so that a waiting job is never counted as crashed.
 *
 * A jobq__slot is the shared memory of one child. In test names, a slot is the capacity to run one
 * job.
 */
#include "config/settings.h"
#include "harness/harness.h"

#include <jobqueue/jobqueue.h>
#include <stdlib.h>
#include <string.h>

#include "harness/scripted.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "worker/application/handlers.h"
#include "worker/dispatcher/results.h"
#include "worker/engine/children/assign.h"
#include "worker/engine/children/demand.h"
#include "worker/engine/engine.h"
#include "worker/engine/exchange.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/jobs/write_ahead.h"
#include "worker/engine/periodic/heartbeat.h"
#include "worker/prepare.h"

enum { LEASE_MS = 30000, CHILDREN = 2, LARGE_BODY = 200 * 1024 };

typedef struct {
    jobq_queue *queue;
    jobq_worker *worker;
    jobq__engine *engine;
} fixture;

static fixture the_fixture;

static void add_handler(fixture *f, const char *name, const char *option, const char *value)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_HANDLER, JOBQ_STYLE_SNAKE);

    assert_ok(jobq_conf_set(conf, option, value, strlen(value)));
    assert_ok(jobq_worker_handle(f->worker, name, strlen(name), /* version */ 1, conf));
    jobq_conf_free(conf);
}

/* Sets up the child states as the dispatcher (the process that talks to the store) does, with all
 * children alive and idle. */
static void create_children(fixture *f)
{
    jobq__engine *engine = f->engine;

    engine->child_count = f->worker->shared.control_block->slot_count;
    engine->children = jobq__zalloc(engine->child_count * sizeof(*engine->children));
    for (size_t i = 0; i < engine->child_count; i++)
        engine->children[i].slot = jobq__slot_at(&f->worker->shared, (uint32_t)i);
    for (size_t i = 0; i < CHILDREN; i++)
        atomic_store(&engine->children[i].slot->state, JOBQ__SLOT_LIVE);
}

/* `concurrency` is the option async_concurrency, which applies to the handler "async". */
static void open_engine(fixture *f, const char *concurrency)
{
    const char *queues[] = {"default"};

    memset(f, 0, sizeof(*f));
    jobq__clock_freeze(true);
    assert_ok(jobq_queue_new("memory:", NULL, &f->queue));
    scripted_install(f->queue);
    assert_ok(jobq_worker_new(f->queue, NULL, &f->worker));
    add_handler(f, "one_try", "tries", "1");
    add_handler(f, "plain", "tries", "5");
    add_handler(f, "async", "async_handler", "true");
    assert_ok(jobq__worker_prepare(f->worker, queues, 1, NULL, false));
    assert_ok(
        jobq_conf_set(f->worker->run_conf, "async_concurrency", concurrency, strlen(concurrency)));
    f->worker->run_conf->s.processes = CHILDREN; /* bypasses the memory store's check */
    assert_ok(jobq__shared_new(&f->worker->shared, CHILDREN,
                               jobq__worker_max_concurrency(f->worker), (size_t)1 << 20,
                               /* max_result */ 0));
    strcpy(f->worker->shared.control_block->worker_id, jobq_worker_id(f->worker));
    assert_ok(jobq__engine_new(f->worker, f->worker->shared.deliveries,
                               f->worker->shared.delivery_count, &f->engine));
    create_children(f);
    assert_ok(jobq__heartbeat_send(f->engine, LEASE_MS, NULL));
}

static int set_up(void **state)
{
    open_engine(&the_fixture, "1");
    *state = &the_fixture;
    return 0;
}

static int tear_down(void **state)
{
    fixture *f = *state;

    jobq__engine_free(f->engine);
    jobq_worker_free(f->worker);
    jobq_queue_free(f->queue);
    jobq__clock_freeze(false);
    return 0;
}

/* ---- helpers --------------------------------------------------------------------------------- */

static void push(fixture *f, const char *name, int n, size_t bytes, const char *unique)
{
    for (int i = 0; i < n; i++) {
        jobq_message *message = jobq_message_new();
        char *body = malloc(bytes + 2);

        memset(body, 'x', bytes + 2);
        body[0] = body[bytes + 1] = '"';
        assert_ok(jobq_message_set_name(message, name, strlen(name)));
        assert_ok(jobq_message_set_body(message, JOBQ_FORMAT_JSON, body, bytes + 2));
        if (unique) {
            assert_ok(
                jobq_conf_set(jobq_message_options(message), "unique", unique, strlen(unique)));
            assert_ok(
                jobq_conf_set(jobq_message_options(message), "unique_scope", "until_started", 13));
        }
        assert_ok(jobq_queue_push(f->queue, message));
        jobq_message_free(message);
        free(body);
    }
}

static void fetch_jobs(fixture *f, int n)
{
    const size_t before = f->engine->jobs->prefetched.count;

    assert_ok(jobq__exchange_run(f->engine, n, n));
    assert_int_equal(f->engine->jobs->prefetched.count, before + (size_t)n);
}

/* The assignment step of the dispatcher's loop. */
static void assign(fixture *f)
{
    jobq__engine *engine = f->engine;

    engine->now_ms = jobq__clock_mono_ms();
    jobq__demand_refresh(engine);
    jobq__write_ahead_clear_requests(engine);
    jobq__assign_jobs(engine);
    jobq__demand_refresh(engine);
    if (engine->jobs->running_list_is_stale)
        assert_ok(jobq__heartbeat_send(engine, LEASE_MS, NULL));
}

/* Records jobs that have just finished. A worker may prefetch as many jobs as it finished in the
 * last 30 ms (its allowance), so this lets it prefetch `count` more. */
static void record_short_jobs(fixture *f, int count)
{
    while (count-- > 0)
        jobq__prefetch_record_job(&f->engine->prefetch, jobq__clock_mono_ms(), 0);
}

static void advance_clock(int64_t ms)
{
    jobq__clock_shift(ms, ms);
}

static size_t assigned_count(const fixture *f, int child)
{
    return f->engine->children[child].assigned.count;
}

/* Simulates the child starting its first assigned job. */
static jobq__inflight *start_job(fixture *f, int child)
{
    jobq__child_state *child_state = &f->engine->children[child];
    jobq__inflight *inflight = child_state->assigned.first;

    assert_non_null(inflight);
    assert_true(jobq__slot_begin(child_state->slot, inflight->delivery->number));
    atomic_store(&child_state->slot->runs_used, 1);
    atomic_store(&child_state->slot->run.started_ms, jobq__clock_mono_ms());
    atomic_store(&child_state->slot->run.delivery_number, inflight->delivery->number);
    return inflight;
}

/* Simulates the child finishing the job. The result is not yet sent to the store. */
static void finish_job(fixture *f, jobq__inflight *inflight)
{
    jobq__slot *slot = f->engine->children[inflight->delivery->slot].slot;

    atomic_store(&slot->run.delivery_number, 0);
    jobq__slot_end(slot, inflight->delivery->number);
    jobq__jobs_count_run(f->engine, inflight);
    jobq__jobs_end(f->engine, inflight, JOBQ_OUTCOME_DONE);
}

static void settle(fixture *f)
{
    assert_ok(jobq__exchange_run(f->engine, /* want */ 0, /* want_rescued */ 0));
}

/* ---- crash accounting ------------------------------------------------------------------------ */

typedef struct {
    int crashed, others;
} rescue_counts;

/* Simulates a host failure: the lease expires and another worker rescues the jobs. */
static rescue_counts simulate_host_failure(fixture *f)
{
    jobq_maintenance maintenance = {.limit = 1000, .allow_rescue = true, .stalls_per_crash = 10};
    jobq_renewal renewal = {.worker = jobq__slice_text("next"), .lease_ms = LEASE_MS};
    jobq_exchange exchange = {.worker = jobq__slice_text("next"),
                              .lease_ms = LEASE_MS,
                              .queues = f->engine->queues,
                              .queue_count = 1,
                              .want = 1000,
                              .want_rescued = 1000};
    jobq__crash_entry entry = {0};
    jobq_batch fetched = {0};
    rescue_counts counts = {0};

    advance_clock(2 * LEASE_MS);
    jobq__crash_entry_init(&entry, jobq__clock_wall_ms());
    maintenance.crash_entry_head = jobq__slice(entry.head, sizeof(entry.head));
    maintenance.crash_entry_tail = jobq__slice(entry.tail, entry.tail_n);
    assert_ok(jobq__store_maintain(f->queue->store, &maintenance));
    assert_ok(jobq__store_renew(f->queue->store, &renewal));
    exchange.out = &fetched;
    assert_ok(jobq__store_exchange(f->queue->store, &exchange));
    for (const jobq_record *record = fetched.first; record; record = record->next)
        ++*(record->counters.crashes > 0 ? &counts.crashed : &counts.others);
    jobq__batch_free(&fetched);
    return counts;
}

/* Simulates a host failure, then checks how many jobs count as crashed and how many do not. */
static void assert_rescue_counts(fixture *f, int crashed, int others)
{
    const rescue_counts counts = simulate_host_failure(f);

    assert_int_equal(counts.crashed, crashed);
    assert_int_equal(counts.others, others);
}

/* ---- write-ahead starts ---------------------------------------------------------------------- */

/* Fetches jobs that have only one try, so that every attempt is a final one. The first assign()
 * only picks a job for each child. The exchange in settle() adds those jobs to the running list,
 * and the second assign() hands them to the children. */
static void start_final_attempts(fixture *f, int count)
{
    record_short_jobs(f, 100);
    push(f, "one_try", count, 0, NULL);
    fetch_jobs(f, count);
    assign(f);
    assert_int_equal(f->engine->jobs->assigned_count, 0);
    settle(f);
    assign(f);
}

/* Rule C5. */
static void test_lists_one_job_per_slot(void **state)
{
    fixture *f = *state;

    start_final_attempts(f, 20);
    assert_int_equal(f->engine->jobs->assigned_count, CHILDREN);
    assert_rescue_counts(f, CHILDREN, /* others */ 18);
}

/* Rule C5. */
static void test_one_exchange_settles_and_starts(void **state)
{
    fixture *f = *state;
    int exchanges, renewals;

    start_final_attempts(f, 20);
    exchanges = scripted_count(SCRIPTED_EXCHANGE);
    renewals = scripted_count(SCRIPTED_RENEW);
    finish_job(f, start_job(f, 0));
    finish_job(f, start_job(f, 1));
    assign(f);
    settle(f);
    assign(f);
    assert_int_equal(f->engine->jobs->assigned_count, CHILDREN);
    assert_int_equal(scripted_count(SCRIPTED_EXCHANGE), exchanges + 1);
    assert_int_equal(scripted_count(SCRIPTED_RENEW), renewals);
    assert_rescue_counts(f, CHILDREN, /* others */ 16);
}

/* A fetch of its own would double the commits per job. Rule C13. */
static void test_prefetch_waits_for_the_next_write_ahead(void **state)
{
    fixture *f = *state;

    start_final_attempts(f, 20);
    assert_int_equal(f->engine->input.fetch.demand, 0);
    finish_job(f, start_job(f, 0));
    record_short_jobs(f, 100);
    assign(f);
    assert_true(f->engine->input.fetch.demand > (int64_t)f->engine->jobs->prefetched.count);
}

/* Rule C5. */
static void test_finished_job_stays_listed_until_settled(void **state)
{
    fixture *f = *state;

    start_final_attempts(f, 20);
    finish_job(f, start_job(f, 0));
    assign(f);
    assert_ok(jobq__heartbeat_send(f->engine, LEASE_MS, NULL));
    assert_rescue_counts(f, CHILDREN, /* others */ 18);
}

/* Rule C5. */
static void test_revoked_job_leaves_running_list(void **state)
{
    fixture *f = *state;

    start_final_attempts(f, 2);
    start_job(f, 0);
    /* An event listener in child 1 refuses to start jobs, so the dispatcher takes its job back. */
    atomic_store(&f->engine->children[1].slot->vetoed, 1);
    assign(f);
    assert_rescue_counts(f, /* crashed */ 1, /* others */ 1);
}

/* Rule C5. */
static void test_no_start_after_a_lost_reply(void **state)
{
    fixture *f = *state;

    push(f, "one_try", 2, 0, NULL);
    fetch_jobs(f, 2);
    assign(f);
    scripted_fail(SCRIPTED_EXCHANGE, 1, SCRIPTED_AFTER, JOBQ_EUNKNOWN);
    assert_int_equal(jobq__exchange_run(f->engine, /* want */ 0, /* want_rescued */ 0),
                     JOBQ_EUNKNOWN);
    assign(f);
    assert_int_equal(f->engine->jobs->assigned_count, 0);
    assert_rescue_counts(f, /* crashed */ 0, /* others */ 2);
}

/* Rule C5. */
static void test_no_start_after_a_rescue(void **state)
{
    fixture *f = *state;

    push(f, "one_try", 2, 0, NULL);
    fetch_jobs(f, 2);
    assign(f);
    assert_rescue_counts(f, /* crashed */ 0, /* others */ 2);
    settle(f);
    assert_int_equal(f->engine->jobs->prefetched.count, 0);
    assert_int_equal(f->engine->jobs->assigned_count, 0);
}

/* Rule C5. */
static void test_record_starts_covers_every_attempt(void **state)
{
    fixture *f = *state;

    f->worker->run_conf->s.record_starts_from = 1;
    push(f, "plain", 5, 0, NULL);
    fetch_jobs(f, 5);
    assign(f);
    settle(f);
    assert_rescue_counts(f, CHILDREN, /* others */ 3);
}

/* Rule C5. */
static void test_lists_one_job_per_async_slot(void **state)
{
    fixture *f = *state;

    tear_down(state);
    open_engine(f, "4");
    f->worker->run_conf->s.record_starts_from = 1;
    record_short_jobs(f, 100);
    push(f, "async", 20, 0, NULL);
    fetch_jobs(f, 20);
    assign(f);
    settle(f);
    assign(f);
    assert_int_equal(f->engine->jobs->assigned_count, 8);
    assert_rescue_counts(f, /* crashed */ 8, /* others */ 12);
}

/* Rule B6. */
static void test_key_is_freed_only_for_a_free_slot(void **state)
{
    fixture *f = *state;

    record_short_jobs(f, 100);
    push(f, "plain", 2, 0, NULL);
    push(f, "plain", 1, 0, "k");
    fetch_jobs(f, 3);
    assign(f);
    assert_int_equal(f->engine->write_ahead->waiting_jobs, 0);
    finish_job(f, start_job(f, 0));
    assign(f);
    assert_int_equal(f->engine->write_ahead->waiting_jobs, 1);
    assert_int_equal(assigned_count(f, 0), 0);
    settle(f);
    assign(f);
    assert_int_equal(assigned_count(f, 0), 1);
    assert_rescue_counts(f, /* crashed */ 0, /* others */ 2);
}

/* ---- order ----------------------------------------------------------------------------------- */

/* Rule C1. */
static void test_nothing_overtakes_a_final_attempt(void **state)
{
    fixture *f = *state;

    record_short_jobs(f, 100);
    push(f, "plain", 2, 0, NULL);
    push(f, "one_try", 1, 0, NULL);
    push(f, "plain", 5, 0, NULL);
    fetch_jobs(f, 8);
    assign(f);
    assert_int_equal(f->engine->jobs->assigned_count, 2);
    finish_job(f, start_job(f, 0));
    assign(f);
    settle(f);
    assign(f);
    assert_string_equal(start_job(f, 0)->delivery->name, "one_try");
}

/* A job that is not async needs a child to itself, so one child stops receiving async jobs. Rule
 * G1. */
static void test_one_child_drains_for_an_exclusive_job(void **state)
{
    fixture *f = *state;

    tear_down(state);
    open_engine(f, "4");
    push(f, "async", 2, 0, NULL);
    push(f, "plain", 1, 0, NULL);
    push(f, "async", 3, 0, NULL);
    fetch_jobs(f, 6);
    assign(f);
    assert_int_equal(assigned_count(f, 0), 1);
    assert_int_equal(assigned_count(f, 1), 4);
    finish_job(f, start_job(f, 0));
    assign(f);
    assert_string_equal(start_job(f, 0)->delivery->name, "plain");
}

/* ---- prefetch -------------------------------------------------------------------------------- */

/* Rule C13. */
static void test_allowance_follows_recent_jobs(void **state)
{
    fixture *f = *state;

    jobq__prefetch_record_job(&f->engine->prefetch, jobq__clock_mono_ms(), 200);
    assign(f);
    assert_int_equal(f->engine->input.fetch.demand, CHILDREN);
    record_short_jobs(f, 20);
    assign(f);
    assert_int_equal(f->engine->input.fetch.demand, CHILDREN + 20);
    advance_clock(100);
    assign(f);
    assert_int_equal(f->engine->input.fetch.demand, CHILDREN);
}

/* Once a prefetched job has waited for 120 ms, all unstarted jobs go back to the store. Rule
 * C13. */
static void test_timeout_returns_all_unstarted_jobs(void **state)
{
    fixture *f = *state;

    record_short_jobs(f, 20);
    push(f, "plain", 30, 0, NULL);
    fetch_jobs(f, 20);
    assign(f);
    start_job(f, 0);
    start_job(f, 1);
    advance_clock(119);
    fetch_jobs(f, 10);
    assign(f);
    assert_int_equal(f->engine->jobs->ended.count, 0);
    advance_clock(1);
    assign(f);
    assert_int_equal(f->engine->jobs->ended.count, 28);
    assert_int_equal(f->engine->input.fetch.demand, 0);
}

/* Rule C13. */
static void test_large_payloads_stop_prefetching(void **state)
{
    fixture *f = *state;

    record_short_jobs(f, 400);
    push(f, "plain", 60, LARGE_BODY, NULL);
    for (assign(f); f->engine->input.fetch.demand > (int64_t)f->engine->jobs->prefetched.count;
         assign(f)) {
        assert_ok(jobq__exchange_run(f->engine, f->engine->input.fetch.demand,
                                     /* want_rescued */ 0));
        assert_in_range(f->engine->jobs->prefetched.count * LARGE_BODY, 1,
                        2 * JOBQ__PREFETCH_BYTES + LARGE_BODY);
    }
}

/* Jobs that were fetched together share one block of memory (a fetch batch). A job that runs for
 * long moves to a batch of its own, so that it does not keep the other payloads in memory. Rule
 * C13. */
static void test_long_job_releases_its_fetch_batch(void **state)
{
    fixture *f = *state;
    const jobq__inflight *inflight;

    push(f, "plain", 10, LARGE_BODY, NULL);
    fetch_jobs(f, 10);
    assign(f);
    inflight = start_job(f, 0);
    advance_clock(1000);
    assign(f);
    assert_int_equal(inflight->fetch->batch.count, 1);
    assert_int_equal(inflight->record->body.n, LARGE_BODY + 2);
}

/* Another worker may still return the jobs that it prefetched. A worker that exits when its queues
 * are empty therefore fetches once more, after twice the prefetch timeout of 120 ms. Rule G3. */
static void test_waits_once_for_jobs_prefetched_by_a_peer(void **state)
{
    fixture *f = *state;
    jobq_batch batch = {0};
    jobq_renewal peer = {.worker = jobq__slice_text("peer"),
                         .lease_ms = LEASE_MS,
                         .host = jobq__slice_text("host"),
                         .queues = jobq__slice_text("default\n")};
    jobq_exchange fetch = {.worker = peer.worker,
                           .lease_ms = LEASE_MS,
                           .queues = f->engine->queues,
                           .queue_count = 1,
                           .want = 5,
                           .out = &batch};

    push(f, "plain", 5, 0, NULL);
    assert_ok(jobq__store_renew(f->queue->store, &peer));
    assert_ok(jobq__store_exchange(f->queue->store, &fetch));
    jobq__batch_free(&batch);
    f->engine->input.limits.stop_when_empty = true;
    assert_ok(jobq__exchange_run(f->engine, /* want */ 1, /* want_rescued */ 1));
    assert_int_equal(f->engine->input.limits.confirm_empty_at_ms, f->engine->now_ms + 240);
    advance_clock(240);
    assign(f);
    jobq__engine_update_input(f->engine);
    assert_true(f->engine->input.fetch.may_have_jobs);
    assert_ok(jobq__exchange_run(f->engine, /* want */ 1, /* want_rescued */ 1));
    assert_int_equal(f->engine->input.limits.confirm_empty_at_ms, 0);
}

/* ---- failure hooks --------------------------------------------------------------------------- */

/* Lets the child's job die, and returns whether the hook queues are then polled at once. */
static bool death_causes_poll(fixture *f, int child)
{
    jobq__inflight *inflight = start_job(f, child);

    jobq__jobs_end(f->engine, inflight, JOBQ_OUTCOME_FAILED);
    settle(f);
    jobq__engine_update_input(f->engine);
    return f->engine->input.hooks.should_fetch;
}

static void poll_hooks(fixture *f)
{
    f->engine->input.hooks.is_fetching = true;
    assert_ok(jobq__exchange_run(f->engine, /* want */ 10, /* want_rescued */ 0));
    f->engine->input.hooks.is_fetching = false;
}

/* Rule F6. */
static void test_deaths_in_a_busy_worker_share_a_poll(void **state)
{
    fixture *f = *state;

    jobq_worker_set_failure_hooks(f->worker, /* runs_hooks */ true);
    start_final_attempts(f, 20);
    assert_true(death_causes_poll(f, 0));
    poll_hooks(f);
    assert_false(death_causes_poll(f, 1));
    assert_true(f->engine->input.hooks.pending);
    advance_clock(50);
    assign(f);
    jobq__engine_update_input(f->engine);
    assert_true(f->engine->input.hooks.should_fetch);
}

/* The hook takes the free child, and withdrawing the start would need a renewal. */
static void test_fetch_of_hooks_records_no_start(void **state)
{
    fixture *f = *state;
    int renewals;

    jobq_worker_set_failure_hooks(f->worker, /* runs_hooks */ true);
    start_final_attempts(f, 20);
    assert_true(death_causes_poll(f, 0));
    assign(f);
    renewals = scripted_count(SCRIPTED_RENEW);
    poll_hooks(f);
    assign(f);
    assert_true(f->engine->children[0].assigned.first->delivery->is_hook_job);
    assert_int_equal(scripted_count(SCRIPTED_RENEW), renewals);
}

/* Otherwise a backlog of hooks would be fetched one at a time. Rule C13. */
static void test_short_hooks_raise_the_allowance(void **state)
{
    fixture *f = *state;
    jobq__slot *slot = f->engine->children[0].slot;
    jobq__result_message *result;

    jobq_worker_set_failure_hooks(f->worker, /* runs_hooks */ true);
    start_final_attempts(f, 1);
    assert_true(death_causes_poll(f, 0));
    poll_hooks(f);
    assign(f);
    jobq__prefetch_reset(&f->engine->prefetch);
    result = jobq__ring_reserve(&slot->results, jobq__slot_base(slot), sizeof(*result));
    *result = (jobq__result_message){.delivery_number = start_job(f, 0)->delivery->number,
                                     .outcome = JOBQ_OUTCOME_DONE};
    jobq__ring_publish(&slot->results, sizeof(*result));
    jobq__results_read(f->engine);
    assert_int_equal(jobq__prefetch_count(&f->engine->prefetch, f->engine->now_ms, CHILDREN), 1);
}

/* Lets `count` jobs die, one per millisecond, and then fetches their hooks. */
static void fetch_hooks(fixture *f, size_t count, size_t payload_bytes)
{
    jobq_worker_set_failure_hooks(f->worker, /* runs_hooks */ true);
    for (size_t i = 0; i < count; i++) {
        advance_clock(1);
        push(f, "one_try", 1, payload_bytes, NULL);
        fetch_jobs(f, 1);
        jobq__jobs_end(f->engine, f->engine->jobs->prefetched.first, JOBQ_OUTCOME_FAILED);
        settle(f);
    }
    while (f->engine->jobs->prefetched.count < count)
        poll_hooks(f);
}

static void test_hooks_start_in_the_order_of_the_deaths(void **state)
{
    fixture *f = *state;

    fetch_hooks(f, 15, /* payload_bytes */ 0);
    for (const jobq__inflight *hook = f->engine->jobs->prefetched.first; hook->next;
         hook = hook->next)
        assert_true(hook->record->enqueued_at_ms < hook->next->record->enqueued_at_ms);
}

/* The children read the other dead jobs themselves. Rule C13. */
static void test_large_dead_jobs_are_not_all_loaded_with_their_hooks(void **state)
{
    fixture *f = *state;
    size_t bytes = 0;

    fetch_hooks(f, 32, LARGE_BODY);
    for (const jobq__inflight *hook = f->engine->jobs->prefetched.first; hook; hook = hook->next)
        bytes += hook->dead_job.n;
    assert_in_range(bytes, LARGE_BODY, JOBQ__PREFETCH_BYTES + 2 * LARGE_BODY);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_lists_one_job_per_slot),
        TEST(test_one_exchange_settles_and_starts),
        TEST(test_prefetch_waits_for_the_next_write_ahead),
        TEST(test_finished_job_stays_listed_until_settled),
        TEST(test_revoked_job_leaves_running_list),
        TEST(test_no_start_after_a_lost_reply),
        TEST(test_no_start_after_a_rescue),
        TEST(test_record_starts_covers_every_attempt),
        TEST(test_lists_one_job_per_async_slot),
        TEST(test_key_is_freed_only_for_a_free_slot),
        TEST(test_nothing_overtakes_a_final_attempt),
        TEST(test_one_child_drains_for_an_exclusive_job),
        TEST(test_allowance_follows_recent_jobs),
        TEST(test_timeout_returns_all_unstarted_jobs),
        TEST(test_large_payloads_stop_prefetching),
        TEST(test_long_job_releases_its_fetch_batch),
        TEST(test_waits_once_for_jobs_prefetched_by_a_peer),
        TEST(test_deaths_in_a_busy_worker_share_a_poll),
        TEST(test_fetch_of_hooks_records_no_start),
        TEST(test_short_hooks_raise_the_allowance),
        TEST(test_hooks_start_in_the_order_of_the_deaths),
        TEST(test_large_dead_jobs_are_not_all_loaded_with_their_hooks),
    };

    return cmocka_run_group_tests_name("worker/scheduling", tests, NULL, NULL);
}
