/* SPDX-License-Identifier: MIT
 *
 * Tests actions on every store: their store calls, their continuation, and jobs that move
 * meanwhile (rules F4 and F7). The test plays the worker, from within the action's store calls.
 */
#include <jobqueue/filter.h>
#include <jobqueue/flow.h>
#include <jobqueue/jobqueue.h>

#include "../unit/core/store.h"
#include "core/queue.h"
#include "driver/store/store.h"
#include "harness/actions.h"
#include "harness/stores.h"
#include "util/os/fd.h"

enum { MANY = 1000, LEASE_MS = 600000 };

static jobq_queue *queue;
static const jobq_driver *real;
static jobq_driver observed;
static int calls, lists, summary_reads, all_queue_reads;
static void (*before_list)(const jobq_list_params *params);
static jobq_batch fetched;

#define COUNTED(name, parameters, ...)  \
    static int count_##name parameters  \
    {                                   \
        calls++;                        \
        return real->name(__VA_ARGS__); \
    }
COUNTED(cancel, (void *s, jobq_cancel_params *jobs, size_t n), s, jobs, n)
COUNTED(find, (void *s, jobq_find_params *params), s, params)
COUNTED(attachments, (void *s, jobq_attachments *a), s, a)
COUNTED(kv_read, (void *s, jobq_kv_read *read), s, read)
COUNTED(workers, (void *s, jobq_batch *out), s, out)
COUNTED(deferred_queues, (void *s, jobq_batch *out), s, out)

static int observe_list(void *store, jobq_list_params *params)
{
    calls++;
    lists++;
    if (before_list)
        before_list(params);
    return real->list(store, params);
}

static int observe_activity(void *store, jobq_activity_range *range)
{
    summary_reads++;
    all_queue_reads += !range->queue.p;
    return real->read_activity(store, range);
}

static int set_up(void **state)
{
    (void)state;
    assert_ok(jobq_queue_new(store_fresh(), NULL, &queue));
    assert_ok(jobq_queue_migrate(queue));
    observed = *(real = queue->store->driver);
    observed.cancel = count_cancel;
    observed.find = count_find;
    observed.attachments = count_attachments;
    observed.kv_read = count_kv_read;
    observed.workers = count_workers;
    observed.deferred_queues = real->deferred_queues ? count_deferred_queues : NULL;
    observed.list = observe_list;
    observed.read_activity = observe_activity;
    queue->store->driver = &observed;
    calls = lists = summary_reads = all_queue_reads = 0;
    before_list = NULL;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    queue->store->driver = real;
    jobq_queue_free(queue);
    jobq__batch_free(&fetched);
    return 0;
}

/* The ids count down to "1", so that their order is not that of the pushes. */
static void push_jobs(int count, const char *group, int64_t delay_ms)
{
    static char ids[MANY][16];
    static jobq_push jobs[MANY];

    for (int i = 0; i < count; i++) {
        snprintf(ids[i], sizeof(ids[i]), "%d", count - i);
        jobs[i] = (jobq_push){.id = jobq__slice_text(ids[i]),
                              .queue = jobq__slice_text("q"),
                              .name = jobq__slice_text(i % 2 ? "odd" : "even"),
                              .body = jobq__slice_text("7"),
                              .group = jobq__slice_text(group),
                              .version = 1,
                              .delay_ms = delay_ms * (count - i)};
    }
    assert_ok(jobq__store_push(queue->store, jobs, (size_t)count));
}

/* Continues the action to its end, and returns the number of affected jobs. */
static int64_t apply(jobq_filter filter, jobq_action action)
{
    int64_t affected = 0;

    filter.size = sizeof(filter);
    filter.queue = "q";
    do {
        assert_ok(jobq_queue_apply(queue, &filter, &action));
        affected += action.affected;
        action.after = action.scan.next;
    } while (*action.scan.next);
    return affected;
}

/* ---- the worker ------------------------------------------------------------------------------ */

static void register_worker(void)
{
    jobq_renewal renewal = {.worker = jobq__slice_text("w"), .lease_ms = LEASE_MS};

    assert_ok(jobq__store_renew(queue->store, &renewal));
}

static void fetch_job(void)
{
    const jobq_slice name = jobq__slice_text("q");
    jobq_exchange fetch = {.worker = jobq__slice_text("w"),
                           .lease_ms = LEASE_MS,
                           .queues = &name,
                           .queue_count = 1,
                           .want = 1,
                           .want_bytes = 1000,
                           .out = &fetched};

    register_worker();
    assert_ok(jobq__store_exchange(queue->store, &fetch));
}

static void return_job(uint8_t op)
{
    const jobq_record *job = fetched.last;
    jobq_settlement s = {.token = job->token, .id = job->id, .queue = job->queue, .op = op};
    jobq_exchange exchange = {
        .worker = jobq__slice_text("w"), .lease_ms = LEASE_MS, .settle = &s, .settle_count = 1};

    s.group = jobq__slice_text(op == JOBQ_OP_BLOCK ? "g" : NULL);
    assert_ok(jobq__store_exchange(queue->store, &exchange));
    assert_int_equal(s.result, 0);
}

/* ---- jobs that move -------------------------------------------------------------------------- */

static void block_in_third_pass(const jobq_list_params *params)
{
    if (params->state == JOBQ_RESERVED && lists > 10) {
        before_list = NULL;
        return_job(JOBQ_OP_BLOCK);
    }
}

static void hold_job(void)
{
    push(queue, "a", NULL, NULL, NULL);
    fetch_job();
    lists = 0;
    before_list = block_in_third_pass;
}

static void test_job_that_is_being_blocked_is_not_missed(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        hold_job();
        assert_int_equal(
            apply((jobq_filter){.state = i % 2 ? "any" : "waiting"},
                  (jobq_action){.kind = i < 2 ? JOBQ_ACTION_DELETE : JOBQ_ACTION_CANCEL,
                                .budget_ms = i % 2}),
            1);
        assert_int_equal(stat(queue, JOBQ_STAT_BACKLOG), 0);
    }
    hold_job();
    assert_int_equal(jobq_queue_clear(queue, "q", 1, NULL, NULL), 1);
}

static void escape_three_passes(const jobq_list_params *params)
{
    if (params->state == JOBQ_READY)
        fetch_job();
    if (params->state == JOBQ_RESERVED) {
        return_job(JOBQ_OP_REQUEUE);
        before_list = fetched.count < 3 ? before_list : NULL;
    }
}

static void test_job_that_escapes_several_passes_is_not_missed(void **state)
{
    (void)state;
    push_jobs(1, NULL, 0);
    before_list = escape_three_passes;
    assert_int_equal(apply((jobq_filter){0}, (jobq_action){.kind = JOBQ_ACTION_CANCEL}), 1);
}

static void test_reserved_job_that_is_not_listed_does_not_fail_the_action(void **state)
{
    (void)state;
    push_jobs(3, NULL, 0);
    fetch_job();
    assert_int_equal(apply((jobq_filter){0}, (jobq_action){.kind = JOBQ_ACTION_CANCEL}), 2);
}

/* Rule L3. */
static void test_filter_passes_on_hard_cancellation(void **state)
{
    const jobq_filter filter = {.state = "reserved"};
    jobq_info *job;

    (void)state;
    push_jobs(1, NULL, 0);
    fetch_job();
    for (int hard = 0; hard < 2; hard++) {
        assert_int_equal(apply(filter, (jobq_action){.kind = JOBQ_ACTION_CANCEL, .hard = hard}), 1);
        assert_ok(jobq_queue_find(queue, "1", 1, &job));
        assert_int_equal(jobq_info_number(job, JOBQ_INFO_CANCEL),
                         hard ? JOBQ_CANCEL_HARD : JOBQ_CANCEL_SOFT);
        jobq_info_free(job);
    }
}

/* ---- order ----------------------------------------------------------------------------------- */

static void use_up_budget(const jobq_list_params *params)
{
    (void)params;
    jobq__fd_wait(/* only sleep */ -1, 2);
}

/* A worker could start the first blocked job at any time, so this must hold after every batch. */
static int check_push_order(void *user_data, int64_t affected)
{
    jobq_list *jobs;

    (void)user_data;
    (void)affected;
    assert_ok(jobq_queue_jobs(queue, "q", 1, JOBQ_BLOCKED, MANY, NULL, &jobs));
    for (size_t i = 0; i < jobq_list_count(jobs); i++)
        assert_int_equal(
            strtol(jobq_info_text(jobq_list_get(jobs, i), JOBQ_INFO_ID, NULL), NULL, 10), MANY - i);
    jobq_list_free(jobs);
    return 0;
}

/* Rule U5. */
static void test_retry_keeps_push_order(void **state)
{
    jobq_action retry = {.kind = JOBQ_ACTION_RETRY, .progress = check_push_order};

    (void)state;
    push_jobs(MANY, "g", /* delay_ms */ 600000);
    assert_int_equal(apply((jobq_filter){.state = "delayed"}, retry), MANY);
    before_list = use_up_budget;
    for (; retry.budget_ms < 2; retry.budget_ms++) {
        apply((jobq_filter){.name = "odd"}, (jobq_action){.kind = JOBQ_ACTION_CANCEL});
        apply((jobq_filter){.name = "even"}, (jobq_action){.kind = JOBQ_ACTION_CANCEL});
        assert_int_equal(apply((jobq_filter){.reason = "cancelled"}, retry), MANY);
    }
}

/* ---- costs ----------------------------------------------------------------------------------- */

static void test_cancelling_takes_few_store_calls(void **state)
{
    (void)state;
    push_jobs(MANY, NULL, 0);
    register_worker();
    assert_int_equal(apply((jobq_filter){0}, (jobq_action){.kind = JOBQ_ACTION_CANCEL}), MANY);
    print_message("%d store calls\n", calls);
    assert_in_range(calls, 1, MANY / 10);
}

/* Rule N9. */
static void test_deleting_reads_summaries_of_its_queue_once(void **state)
{
    const jobq_action deletion = {.kind = JOBQ_ACTION_DELETE};
    char id[JOBQ_ID_SIZE];

    (void)state;
    push_jobs(MANY, NULL, 0);
    push(queue, "a", NULL, NULL, id);
    assert_in_range(jobq_test_cancel(queue, id, /* hard */ false), JOBQ_JOB_CHANGED,
                    JOBQ_JOB_REQUESTED);
    assert_int_equal(jobq_test_count_changed(queue, id, NULL, deletion), 1);
    assert_int_equal(summary_reads, 0);
    assert_int_equal(jobq_test_count_changed(queue, id, NULL, deletion), 0);
    assert_int_equal(summary_reads, 1);
    assert_int_equal(all_queue_reads, 1);
    assert_int_equal(
        apply((jobq_filter){.state = "any"}, (jobq_action){.kind = JOBQ_ACTION_DELETE}), MANY);
    assert_int_equal(summary_reads, 2);
    assert_int_equal(all_queue_reads, 1);
}

/* ---- the contract ---------------------------------------------------------------------------- */

static void test_unknown_id_is_skipped_by_every_action(void **state)
{
    (void)state;
    for (int kind = JOBQ_ACTION_CANCEL; kind <= JOBQ_ACTION_RESCHEDULE; kind++) {
        for (int dry_run = 0; dry_run < 2; dry_run++) {
            const jobq_action action = {.kind = (jobq_action_kind)kind,
                                        .to = "other",
                                        .has_delay = true,
                                        .dry_run = dry_run};

            assert_int_equal(jobq_test_apply(queue, "typo", action), JOBQ_SKIP_NOT_FOUND);
            assert_error_contains("job \"typo\": it does not exist");
        }
    }
}

static void test_member_that_is_not_enqueued_is_not_selected(void **state)
{
    jobq_message *members[] = {message("first", NULL, NULL), message("second", NULL, NULL)};
    jobq_flow *flow;

    (void)state;
    assert_ok(jobq_flow_new(queue, JOBQ_FLOW_CHAIN, NULL, &flow));
    for (size_t i = 0; i < 2; i++) {
        assert_ok(jobq_flow_add(flow, members[i], NULL, NULL, 0));
        jobq_message_free(members[i]);
    }
    assert_ok(jobq_flow_commit(flow));
    jobq_flow_free(flow);
    assert_int_equal(apply((jobq_filter){.name = "second", .state = "any"},
                           (jobq_action){.kind = JOBQ_ACTION_DELETE}),
                     0);
}

static void complete(const char *name, const char *option, const char *value)
{
    jobq_job *job;

    push(queue, name, option, value, NULL);
    job = reserve(queue);
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
    jobq__queue_flush_metrics(queue);
}

static void test_filter_spares_other_done_job_with_the_same_id(void **state)
{
    const jobq_action deletion = {.kind = JOBQ_ACTION_DELETE};

    (void)state;
    for (int i = 0; i < 3; i++) {
        complete(i == 1 ? "spared" : "listed", "id", "nightly");
        jobq__fd_wait(/* only sleep */ -1, 2);
    }
    assert_int_equal(apply((jobq_filter){.state = "done", .name = "listed"}, deletion), 2);
    assert_int_equal(apply((jobq_filter){.state = "done"}, deletion), 1);
    assert_int_equal(apply((jobq_filter){.state = "done"}, deletion), 0);
}

/* ---- the deletion listener ------------------------------------------------------------------- */

static void count_by_state(void *counts, const jobq_info *const *jobs, size_t count, char *problem)
{
    (void)problem;
    for (size_t i = 0; i < count; i++)
        ((int *)counts)[jobq_info_number(jobs[i], JOBQ_INFO_STATE)]++;
}

static void test_listener_receives_each_deleted_job_once(void **state)
{
    int counts[JOBQ_STATES] = {0};

    (void)state;
    complete("summary", NULL, NULL);
    complete("stored", "track", "true");
    push_jobs(MANY, NULL, 0);
    jobq_queue_set_deletion_listener(queue, count_by_state, counts);
    assert_int_equal(jobq_test_cancel(queue, "1", /* hard */ false), JOBQ_JOB_CHANGED);
    apply((jobq_filter){.state = "any"},
          (jobq_action){.kind = JOBQ_ACTION_DELETE, .dry_run = true});
    assert_int_equal(jobq_queue_clear(queue, "q", 1, NULL, NULL), MANY - 1);
    assert_int_equal(jobq_test_delete_dead(queue, "1"), 1);
    for (int expected = 2; expected >= 0; expected -= 2)
        assert_int_equal(
            apply((jobq_filter){.state = "any"}, (jobq_action){.kind = JOBQ_ACTION_DELETE}),
            expected);
    assert_int_equal(counts[JOBQ_READY], MANY - 1);
    assert_int_equal(counts[JOBQ_DEAD], 1);
    assert_int_equal(counts[JOBQ_DONE], 2);
}

static void report_problem(void *user_data, const jobq_info *const *jobs, size_t count,
                           char *problem)
{
    (void)user_data;
    (void)jobs;
    snprintf(problem, JOBQ_SKIP_REASON_SIZE, "%zu results remain", count);
}

static void test_failing_listener_stops_the_deletion(void **state)
{
    (void)state;
    push_jobs(MANY, NULL, 0);
    jobq_queue_set_deletion_listener(queue, report_problem, NULL);
    assert_code(jobq_queue_clear(queue, "q", 1, NULL, NULL), JOBQ_ECALLBACK);
    assert_error_contains("stopped after deleting 400 jobs: 400 results remain");
    assert_int_equal(stat(queue, JOBQ_STAT_READY), MANY - 400);
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_job_that_is_being_blocked_is_not_missed),
        STORE_TEST(test_job_that_escapes_several_passes_is_not_missed),
        STORE_TEST(test_reserved_job_that_is_not_listed_does_not_fail_the_action),
        STORE_TEST(test_filter_passes_on_hard_cancellation),
        STORE_SMOKE_TEST(test_retry_keeps_push_order),
        STORE_TEST(test_cancelling_takes_few_store_calls),
        STORE_TEST(test_deleting_reads_summaries_of_its_queue_once),
        STORE_TEST(test_unknown_id_is_skipped_by_every_action),
        STORE_TEST(test_member_that_is_not_enqueued_is_not_selected),
        STORE_TEST(test_filter_spares_other_done_job_with_the_same_id),
        STORE_TEST(test_listener_receives_each_deleted_job_once),
        STORE_TEST(test_failing_listener_stops_the_deletion),
    };

    return stores_run_on_all("actions", tests, sizeof(tests) / sizeof(*tests), set_up, tear_down);
}
