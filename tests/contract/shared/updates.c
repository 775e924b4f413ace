/* SPDX-License-Identifier: MIT
 *
 * Tests that every driver must pass for deleting, retrying and hurrying jobs by id (rule F4), for
 * changing their queue (rule F11), for rescheduling them (rule F14), and for listings that continue
 * while their jobs are changed.
 */
#include "contract/shared/coordination.h"

#include <jobqueue/inspect.h>
#include <stdio.h>
#include <string.h>

enum { HOUR_MS = 3600000, DUE = JOBQ_STATES /* ready, but not yet moved by maintenance */ };

static const jobq_update_params deletion = {.action = JOBQ_UPDATE_DELETE, .states = JOBQ_ANY_STATE};
static const jobq_update_params run_now = {.action = JOBQ_UPDATE_RUN_NOW};
static const jobq_update_params manual_retry = {.action = JOBQ_UPDATE_RETRY};

static int update(jobq_update_params params, const char *id)
{
    const jobq_slice ids[] = {TEXT("unknown"), TEXT(id)};
    int results[2];

    params.ids = ids;
    params.count = 2;
    params.results = results;
    assert_ok(jobq__store_update_jobs(store, &params));
    assert_int_equal(results[0], JOBQ_ENOTFOUND);
    return results[1];
}

/* Queue "q" must have no ready job if the job has to run to reach its state. */
static void store_in_state(jobq_push item, int state)
{
    jobq_settlement end;

    item.delay_ms = state == JOB_DELAYED || state == DUE ? HOUR_MS : 0;
    if (state == JOB_BLOCKED)
        item.group = TEXT("g");
    assert_int_equal(push_item(&item), 0);
    if (state == DUE)
        pass_time(HOUR_MS + 1000, 0);
    if (state != JOB_RESERVED && state != JOB_DONE && state != JOB_DEAD)
        return;
    end = settlement(reserve_one("w", "q", item.id.p),
                     state == JOB_DONE ? JOBQ_OP_DONE : JOBQ_OP_DEAD);
    end.keep_ms = HOUR_MS;
    end.reason = state == JOB_DEAD;
    end.history = end.stored_result = TEXT("detail");
    if (state != JOB_RESERVED)
        assert_int_equal(settle_with("w", &end), 0);
}

static void retry_later(const jobq_record *job, const char *awaited)
{
    jobq_batch out = {0};
    jobq_attachments wait = {.queue = job->queue,
                             .id = job->id,
                             .worker = TEXT("w"),
                             .token = job->token,
                             .writes = &(jobq_kv){TEXT("k"), TEXT("v")},
                             .write_count = 1,
                             .awaited = jobq__slice_text(awaited),
                             .out = &out};
    jobq_settlement retry = settlement(job, JOBQ_OP_RETRY);

    assert_ok(jobq__store_attachments(store, &wait));
    jobq__batch_free(&out);
    retry.delay_ms = HOUR_MS;
    retry.awaits = awaited != NULL;
    retry.counters.failures = 2;
    assert_int_equal(settle_with("w", &retry), 0);
}

/* Stores the suspended job "owner" and its "successor". */
static void store_owner_and_successor(void)
{
    jobq_push item = job_item("owner", "q");

    item.unique = TEXT("key");
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    store_in_state(item, JOB_RESERVED);
    item.id = TEXT("successor");
    assert_int_equal(push_item(&item), ITEM_REPLACED);
    retry_later(got.first, "signal");
}

/* ---- deleting -------------------------------------------------------------------------------- */

/* Each push needs the id, the unique key and the capacity of the previous job. */
static void test_update_deletes_only_in_the_given_states(void **state)
{
    jobq_push item = job_item("a", "q");

    (void)state;
    item.unique = TEXT("key");
    set_queue_capacity(1);
    for (int s = 0; s <= DUE; s++) {
        jobq_update_params params = deletion;

        if (s == JOB_RESERVED)
            continue;
        store_in_state(item, s);
        params.states ^= JOBQ_STATE_BIT(s == DUE ? JOB_READY : s);
        assert_int_equal(update(params, "a"), JOBQ_ENOTFOUND);
        params.states ^= JOBQ_ANY_STATE;
        params.dry_run = true;
        assert_int_equal(update(params, "a"), 0);
        params.dry_run = false;
        assert_int_equal(update(params, "a"), 0);
        assert_null(find_job("a"));
        assert_int_equal(count_all_jobs("q"), 0);
        contract_check();
    }
    push_job("b", "q");
    assert_int_equal(push_item(&item), JOBQ_EFULL);
}

static void test_update_deletes_a_reserved_job_only_after_its_return(void **state)
{
    (void)state;
    for (int rescues = 0; rescues < 2; rescues++) {
        store_in_state(job_item("a", "q"), JOB_RESERVED);
        assert_int_equal(update(deletion, "a"), JOBQ_ENOTFOUND);
        if (rescues) {
            pass_time(HOUR_MS, HOUR_MS);
            maintain_all();
        } else {
            assert_int_equal(settle_op("w", got.first, JOBQ_OP_REQUEUE), 0);
        }
        assert_int_equal(update(deletion, "a"), 0);
        assert_int_equal(count_all_jobs("q"), 0);
        contract_check();
    }
}

static void test_update_reports_deletions_in_the_journal(void **state)
{
    (void)state;
    store_in_state(grouped_item("done", NULL, /* journaled */ true), JOB_DONE);
    store_in_state(grouped_item("a", "g", /* journaled */ true), JOB_BLOCKED);
    admit("g", 1, ADMITTED);
    discard_journal();
    assert_int_equal(update(deletion, "done"), 0);
    assert_int_equal(update(deletion, "a"), 0);
    expect_journal("", "g:1>0", "a:cleared");
}

static void test_update_passes_the_key_of_a_deleted_owner(void **state)
{
    (void)state;
    store_owner_and_successor();
    assert_int_equal(update(deletion, "owner"), 0);
    maintain_without_rescue();
    reserve_one("w", "q", "successor");
    contract_check();
}

static void test_update_deletes_an_owner_together_with_its_successor(void **state)
{
    const jobq_slice ids[] = {TEXT("owner"), TEXT("successor"), TEXT("owner")};
    jobq_update_params params = deletion;

    (void)state;
    params.count = 2;
    params.results = (int[2]){0};
    for (params.ids = ids; params.ids < ids + 2; params.ids++) {
        store_owner_and_successor();
        assert_ok(jobq__store_update_jobs(store, &params));
        assert_true(params.results[0] == 0 && params.results[1] == 0);
        assert_int_equal(count_all_jobs("q"), 0);
        contract_check();
    }
}

static void test_update_retries_the_first_of_the_jobs_that_share_a_key(void **state)
{
    const jobq_slice ids[] = {TEXT("first"), TEXT("second"), TEXT("elsewhere")};
    int results[3];
    jobq_update_params retry = {
        .action = JOBQ_UPDATE_RETRY, .ids = ids, .count = 3, .results = results};

    (void)state;
    for (int i = 0; i < 3; i++) {
        jobq_push item = job_item(ids[i].p, i < 2 ? "q" : "r");

        item.unique = TEXT("key");
        assert_int_equal(push_item(&item), 0);
        assert_int_equal(cancel_job(ids[i].p, HOUR_MS), 0);
    }
    assert_ok(jobq__store_update_jobs(store, &retry));
    assert_int_equal(results[0], 0);
    assert_int_equal(results[1], JOBQ_EEXISTS);
    assert_int_equal(results[2], 0);
    assert_int_equal(find_job("second")->state, JOB_DEAD);
}

static void test_update_can_be_limited_to_plain_jobs(void **state)
{
    jobq_update_params params = deletion;

    (void)state;
    params.only_plain = true;
    store_owner_and_successor();
    store_in_state(grouped_item("member", NULL, /* journaled */ true), JOB_READY);
    assert_int_equal(update(params, "owner"), JOBQ_EPENDING);
    assert_int_equal(update(params, "member"), JOBQ_EPENDING);
    assert_int_equal(update(params, "successor"), 0);
    assert_int_equal(count_all_jobs("q"), 2);
}

/* ---- running now ----------------------------------------------------------------------------- */

static void test_update_run_now_keeps_the_counters(void **state)
{
    jobq_push item = job_item("a", "q");

    (void)state;
    item.unique = TEXT("key");
    store_in_state(item, JOB_RESERVED);
    retry_later(got.first, /* awaited */ NULL);
    assert_int_equal(update((jobq_update_params){JOBQ_UPDATE_RUN_NOW, .dry_run = true}, "a"), 0);
    assert_int_equal(update(run_now, "a"), 0);
    assert_int_equal(update(run_now, "a"), JOBQ_ENOTFOUND);
    assert_int_equal(reserve_one("w", "q", "a")->counters.failures, 2);
}

static void test_update_run_now_blocks_a_job_with_a_group(void **state)
{
    (void)state;
    store_in_state(grouped_item("a", "g", /* journaled */ false), JOB_DELAYED);
    assert_int_equal(update(run_now, "a"), 0);
    assert_int_equal(find_job("a")->state, JOB_BLOCKED);
    expect_journal("g:1", "", "");
}

static void test_update_run_now_refuses_jobs_that_wait_for_more_than_time(void **state)
{
    (void)state;
    store_owner_and_successor();
    assert_int_equal(update(run_now, "owner"), JOBQ_EINVAL);
    assert_int_equal(update(run_now, "successor"), JOBQ_EEXISTS);
    assert_int_equal(count_jobs("q").delayed, 2);
}

static void run_a_now(int unused)
{
    (void)unused;
    assert_int_equal(update(run_now, "a"), 0);
}

static void test_update_run_now_wakes_a_waiting_worker(void **state)
{
    const jobq_slice queue = TEXT("q");

    (void)state;
    store_in_state(job_item("a", "q"), JOB_DELAYED);
    assert_int_equal(reserve_jobs("w", "q", 1), 0);
    expect_wake_up((jobq_wait){.queues = &queue, .queue_count = 1, .poll_ms = 20, .wake_fd = -1},
                   run_a_now, 0);
}

/* ---- paging ---------------------------------------------------------------------------------- */

/* Removes the last job of each page from the listing: with the action, or else by cancelling it. */
static void expect_every_job_listed(int state, const jobq_update_params *action)
{
    static const char *const ids[] = {"a", "b", "c", "d", "e", "f", "g"};
    enum { JOBS = 7 };
    jobq_batch listed = {0};
    jobq_list_params list = {.queue = TEXT("q"),
                             .state = (uint8_t)(state == DUE ? JOB_READY : state),
                             .limit = 2,
                             .out = &listed};

    for (int i = 0; i < JOBS; i++) {
        jobq_push item = job_item(ids[i], "q");

        item.priority = (uint8_t)(i % 2);
        store_in_state(item, state);
    }
    do {
        list.after = list.next;
        assert_ok(jobq__store_list(store, &list));
        assert_int_equal(
            action ? update(*action, listed.last->id.p) : cancel_job(listed.last->id.p, 0), 0);
    } while (list.next.p);
    assert_int_equal(listed.count, JOBS);
    for (const jobq_record *job = listed.first; job; job = job->next)
        update(deletion, job->id.p);
    for (int i = 0; i < JOBS; i++)
        assert_null(find_job(ids[i]));
    jobq__batch_free(&listed);
}

static void test_update_between_pages_skips_no_job(void **state)
{
    (void)state;
    expect_every_job_listed(JOB_DELAYED, &run_now);
    expect_every_job_listed(JOB_DEAD, &(jobq_update_params){.action = JOBQ_UPDATE_RETRY});
    for (int s = 0; s <= DUE; s++) {
        if (s != JOB_RESERVED)
            expect_every_job_listed(s, &deletion);
        if (s != JOB_RESERVED && s != JOB_DONE && s != JOB_DEAD)
            expect_every_job_listed(s, NULL);
    }
}

static void test_update_leaves_a_job_that_has_run_since_it_was_read(void **state)
{
    static const int ops[] = {JOBQ_OP_REQUEUE, JOBQ_OP_RETRY, JOBQ_OP_DEAD};
    jobq_update_params guarded = deletion;
    int64_t fences[2] = {0};

    (void)state;
    guarded.fences = fences;
    for (size_t i = 0; i < sizeof(ops) / sizeof(ops[0]); i++) {
        push_job("a", "q");
        fences[1] = find_job("a")->fence;
        assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), ops[i]), 0);
        assert_int_equal(update(guarded, "a"), JOBQ_ENOTFOUND);
        fences[1] = find_job("a")->fence;
        assert_int_equal(update(guarded, "a"), 0);
    }
}

/* ---- editing --------------------------------------------------------------------------------- */

static int edit(jobq_update_params params, const char *header)
{
    const jobq_slice id = TEXT("a");
    int result;

    params.edit = (jobq_payload_edit){jobq__slice_text(header), TEXT("new body"), TEXT("edited")};
    params.ids = &id;
    params.count = 1;
    params.results = &result;
    assert_ok(jobq__store_update_jobs(store, &params));
    return result;
}

static void test_update_edits_a_dead_or_delayed_job(void **state)
{
    (void)state;
    for (int is_dead = 0; is_dead <= 1; is_dead++) {
        const char *header = is_dead ? "new header" : NULL;
        const jobq_record *job;

        store_in_state(job_item("a", "q"), is_dead ? JOB_DEAD : JOB_DELAYED);
        assert_int_equal(edit(is_dead ? manual_retry : run_now, header), 0);
        job = find_job("a");
        assert_int_equal(job->history_count, 1 + is_dead);
        assert_true(jobq__slice_equal(job->history[is_dead], TEXT("edited")));
        job = reserve_one("w", "q", "a");
        assert_true(jobq__slice_equal(job->header, jobq__slice_text(header)));
        assert_true(jobq__slice_equal(job->body, TEXT("new body")));
        assert_int_equal(settle_op("w", job, JOBQ_OP_DONE), 0);
    }
}

static void test_update_edits_nothing_in_a_dry_run_or_a_refused_retry(void **state)
{
    jobq_update_params retry = {.action = JOBQ_UPDATE_RETRY, .dry_run = true};
    jobq_push item = job_item("a", "q");

    (void)state;
    item.unique = TEXT("key");
    store_in_state(item, JOB_DEAD);
    assert_int_equal(edit(retry, NULL), 0);
    item.id = TEXT("owner");
    store_in_state(item, JOB_READY);
    retry.dry_run = false;
    assert_int_equal(edit(retry, NULL), JOBQ_EEXISTS);
    assert_true(jobq__slice_equal(find_job("a")->body, item.body));
    assert_int_equal(find_job("a")->history_count, 1);
}

/* ---- retrying a cancelled job ---------------------------------------------------------------- */

/* Stores a job that is due in an hour, and cancels it. Returns its due time. */
static int64_t cancel_delayed_job(jobq_push item)
{
    int64_t due_at_ms;

    store_in_state(item, JOB_DELAYED);
    due_at_ms = find_job(item.id.p)->available_at_ms;
    assert_int_equal(cancel_job(item.id.p, /* hard */ false), 0);
    return due_at_ms;
}

static void expect_delayed_until(const char *id, int64_t due_at_ms)
{
    assert_int_equal(find_job(id)->state, JOB_DELAYED);
    assert_int_equal(find_job(id)->available_at_ms, due_at_ms);
}

/* Rule F4. */
static void test_retry_keeps_the_due_time_of_a_job_that_never_started(void **state)
{
    (void)state;
    for (int has_group = 0; has_group <= 1; has_group++) {
        const int64_t due_at_ms = cancel_delayed_job(grouped_item("a", has_group ? "g" : NULL, 0));

        pass_time(HOUR_MS / 2, 0);
        assert_int_equal(update(manual_retry, "a"), 0);
        contract_check();
        maintain_all();
        admit("g", 1, ADMITTED);
        assert_int_equal(reserve_jobs("w", "q", 1), 0);
        expect_delayed_until("a", due_at_ms);

        pass_time(HOUR_MS / 2 + 1000, 0);
        maintain_all();
        admit("g", 1, ADMITTED);
        assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE), 0);
    }
}

static void test_retry_keeps_the_due_time_of_each_job_in_a_batch(void **state)
{
    const jobq_slice ids[] = {TEXT("passed"), TEXT("sooner"), TEXT("unknown"), TEXT("later")};
    int results[4];
    jobq_update_params retry = {
        .action = JOBQ_UPDATE_RETRY, .ids = ids, .count = 4, .results = results};
    int64_t sooner_ms, later_ms;

    (void)state;
    cancel_delayed_job(job_item("passed", "q"));
    pass_time(HOUR_MS + 1000, 0);
    sooner_ms = cancel_delayed_job(job_item("sooner", "q"));
    pass_time(60000, 0);
    later_ms = cancel_delayed_job(job_item("later", "r"));
    assert_ok(jobq__store_update_jobs(store, &retry));
    for (int i = 0; i < 4; i++)
        assert_int_equal(results[i], i == 2 ? JOBQ_ENOTFOUND : 0);
    assert_true(reserve_one("w", "q", "passed")->available_at_ms >= later_ms - HOUR_MS);
    expect_delayed_until("sooner", sooner_ms);
    expect_delayed_until("later", later_ms);
}

static void test_retry_keeps_the_due_time_of_an_edited_job(void **state)
{
    const int64_t due_at_ms = cancel_delayed_job(job_item("a", "q"));

    (void)state;
    assert_int_equal(edit(manual_retry, /* header */ NULL), 0);
    expect_delayed_until("a", due_at_ms);
    assert_true(jobq__slice_equal(find_job("a")->body, TEXT("new body")));
}

static void test_retry_that_keeps_the_due_time_takes_the_unique_key(void **state)
{
    jobq_push first = job_item("first", "q"), second = job_item("second", "q");
    int64_t due_at_ms;

    (void)state;
    first.unique = second.unique = TEXT("key");
    due_at_ms = cancel_delayed_job(first);
    cancel_delayed_job(second);
    assert_int_equal(update(manual_retry, "first"), 0);
    assert_int_equal(update(manual_retry, "second"), JOBQ_EEXISTS);
    expect_delayed_until("first", due_at_ms);
    assert_int_equal(find_job("second")->state, JOB_DEAD);
}

static void test_retry_ends_the_backoff_of_a_cancelled_job(void **state)
{
    (void)state;
    store_in_state(job_item("a", "q"), JOB_RESERVED);
    retry_later(got.first, /* awaited */ NULL);
    assert_int_equal(cancel_job("a", /* hard */ false), 0);
    assert_int_equal(update(manual_retry, "a"), 0);
    reserve_one("w", "q", "a");
}

/* ---- changing the queue ---------------------------------------------------------------------- */

static int change_with(jobq_queue_change change, const char *id, int64_t fence)
{
    const jobq_slice ids[] = {TEXT("unknown"), TEXT(id)};
    const int64_t fences[] = {0, fence}, times[] = {0, 1000};
    int results[2], rc;

    change.count = 2;
    change.ids = ids;
    change.fences = fences;
    change.available_at_ms = times;
    change.results = results;
    rc = jobq__store_change_queue(store, &change);
    if (rc == JOBQ_EUNSUPPORTED && strstr(jobq_error_message(jobq_error_last()), "Redis Cluster"))
        skip_because("a Cluster cannot change the queue of a job");
    assert_ok(rc);
    assert_int_equal(results[0], JOBQ_ENOTFOUND);
    contract_check();
    return results[1];
}

static int change_queue(const char *id, const char *source, const char *target)
{
    return change_with((jobq_queue_change){TEXT(source), .target = TEXT(target)}, id, INT32_MAX);
}

/* Each push needs the unique key and the capacity of the previous job. */
static void test_change_queue_keeps_the_job(void **state)
{
    static const int states[] = {JOB_READY, JOB_DELAYED, JOB_BLOCKED, JOB_DEAD, DUE};

    (void)state;
    set_queue_capacity(1);
    for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++) {
        const char id[] = {(char)('a' + i), '\0'};
        jobq_queue_change change = {TEXT("q"), TEXT(id), .dead = states[i] != JOB_DEAD};
        jobq_push item = job_item(id, "q");
        const jobq_record *job;
        jobq_record old;

        item.unique = TEXT("key");
        store_in_state(item, states[i]);
        old = *find_job(id);
        assert_int_equal(change_with(change, id, 0), JOBQ_ENOTFOUND);
        change.dead = !change.dead;
        change.dry_run = true;
        assert_int_equal(change_with(change, id, 0), 0);
        change.dry_run = false;
        assert_int_equal(change_with(change, id, 0), 0);
        assert_int_equal(change_with(change, id, 0), JOBQ_ENOTFOUND);
        job = find_job(id);
        assert_string_equal(job->queue.p, id);
        assert_int_equal(job->state, old.state);
        assert_int_equal(job->available_at_ms,
                         old.state == JOB_BLOCKED ? 1000 : old.available_at_ms);
        assert_int_equal(job->enqueued_at_ms, old.enqueued_at_ms);
        assert_int_equal(job->keep_until_ms, old.keep_until_ms);
        assert_int_equal(job->history_count, old.history_count);
        assert_int_equal(job->unique_role, old.unique_role);
        assert_int_equal(count_all_jobs("q"), 0);
        assert_int_equal(count_all_jobs(id), 1);
    }
}

static void test_change_queue_takes_a_reserved_job_only_after_its_return(void **state)
{
    (void)state;
    for (int rescues = 0; rescues < 2; rescues++) {
        store_in_state(job_item("a", "q"), JOB_RESERVED);
        assert_int_equal(change_queue("a", "q", "r"), JOBQ_ENOTFOUND);
        assert_int_equal(cancel_job("a", 0), JOBQ_STILL_RESERVED);
        if (rescues) {
            pass_time(HOUR_MS, HOUR_MS);
            maintain_all();
        } else {
            assert_int_equal(settle_op("w", got.first, JOBQ_OP_REQUEUE), 0);
        }
        assert_int_equal(change_queue("a", "q", "r"), 0);
        assert_int_equal(reserve_one("w", "r", "a")->fence, 2);
        assert_int_equal(got.first->counters.stalls, rescues);
        assert_int_not_equal(got.first->cancel, 0);
        assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
        contract_check();
    }
}

static void test_change_queue_writes_both_journals(void **state)
{
    (void)state;
    push_grouped("a", "g");
    move_first("g", "g\2x", 0);
    admit("g\2x", 1, ADMITTED);
    discard_journal();
    assert_int_equal(change_queue("a", "q", "r"), 0);
    expect_journal("", "g\2x:1>0", "");
    assert_int_equal(find_job("a")->state, JOB_BLOCKED);
    assert_int_equal(find_job("a")->available_at_ms, 1000);
    assert_int_equal(change_queue("a", "r", "q"), 0);
    expect_journal("g:1", "", "");
}

static void test_change_queue_removes_the_default_group(void **state)
{
    (void)state;
    push_grouped("a", "g");
    move_first("g", "\1\2x", 0);
    assert_int_equal(change_queue("a", "q", "r"), 0);
    assert_null(reserve_one("w", "r", "a")->group.p);
}

static void test_change_queue_invalidates_a_peek(void **state)
{
    jobq_move move;

    (void)state;
    push_grouped("a", "g");
    /* Later changes leave its available_at_ms alone. */
    assert_int_equal(change_queue("a", "q", "r"), 0);
    assert_int_equal(change_queue("a", "r", "q"), 0);
    move = move_to(peek_lane("g", 1).jobs, "g\2x", 0);
    assert_int_equal(change_queue("a", "q", "r"), 0);
    commit_moves(&move, 1);
    assert_string_equal(find_job("a")->group.p, "g");
}

static void test_change_queue_keeps_the_attachments(void **state)
{
    jobq_batch out = {0};
    jobq_attachments signal = {.queue = TEXT("r"),
                               .id = TEXT("a"),
                               .writes = &(jobq_kv){TEXT("signal"), TEXT("v")},
                               .write_count = 1,
                               .read = true,
                               .out = &out};
    const jobq_queue_change change = {.source = TEXT("q"), .target = TEXT("r")};

    (void)state;
    store_in_state(job_item("a", "q"), JOB_RESERVED);
    retry_later(got.first, "signal");
    assert_int_equal(change_with(change, "a", /* fence */ 0), JOBQ_ENOTFOUND);
    assert_int_equal(change_with(change, "a", /* fence */ 1), 0);
    assert_ok(jobq__store_attachments(store, &signal));
    jobq__batch_free(&out);
    assert_int_equal(signal.item_count, 2);
    assert_true(reserve_one("w", "r", "a")->has_attachments);
    assert_int_equal(got.first->counters.failures, 2);
}

static void test_change_queue_respects_unique_keys(void **state)
{
    jobq_push item = job_item("other", "r");

    (void)state;
    store_owner_and_successor();
    assert_int_equal(change_queue("owner", "q", "r"), JOBQ_EPENDING);
    assert_int_equal(change_queue("successor", "q", "r"), JOBQ_EPENDING);
    assert_int_equal(update(deletion, "successor"), 0);
    item.unique = TEXT("key");
    assert_int_equal(push_item(&item), 0);
    assert_int_equal(change_queue("owner", "q", "r"), JOBQ_EEXISTS);
    assert_int_equal(update(deletion, "other"), 0);
    assert_int_equal(change_queue("owner", "q", "r"), 0);
    assert_int_equal(push_item(&item), ITEM_CONFLICT);
}

static void test_change_queue_uses_capacity_and_keeps_the_id_in_use(void **state)
{
    jobq_push same = job_item("b", "r"), another = job_item("c", "q");

    (void)state;
    set_queue_capacity(2);
    push_job("a", "q");
    push_job("b", "r");
    assert_int_equal(change_queue("b", "r", "q"), 0);
    assert_int_equal(push_item(&another), JOBQ_EFULL);
    assert_int_equal(push_item(&same), JOBQ_EEXISTS);
}

/* ---- rescheduling ---------------------------------------------------------------------------- */

enum { KEEP = -1, NOW = 1 /* a due time that has passed */ };

static int reschedule(const char *id, int priority, int64_t due_at_ms)
{
    const jobq_slice ids[] = {TEXT("unknown"), TEXT(id)};
    int results[2];
    jobq_reschedule_params params = {.ids = ids,
                                     .count = 2,
                                     .has_priority = priority != KEEP,
                                     .priority = (uint8_t)priority,
                                     .due_at_ms = due_at_ms == KEEP ? 0 : due_at_ms,
                                     .results = results};

    assert_ok(jobq__store_reschedule(store, &params));
    assert_int_equal(results[0], JOBQ_ENOTFOUND);
    return results[1];
}

/* Each push needs the unique key and the capacity of the previous job. */
static void test_reschedule_with_a_priority_keeps_the_rest_of_the_job(void **state)
{
    static const int states[] = {JOB_READY, JOB_DELAYED, JOB_BLOCKED, DUE};
    jobq_push item = job_item("a", "q"), duplicate = job_item("b", "q");

    (void)state;
    item.unique = duplicate.unique = TEXT("key");
    for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++) {
        const jobq_record *job;
        jobq_record old;

        store_in_state(item, states[i]);
        old = *find_job("a");
        pass_time(1000, 0);
        assert_int_equal(reschedule("a", 7, KEEP), 0);
        contract_check();
        job = find_job("a");
        assert_int_equal(job->priority, 7);
        assert_int_equal(job->state, old.state);
        assert_int_equal(job->available_at_ms, old.available_at_ms);
        assert_int_equal(job->enqueued_at_ms, old.enqueued_at_ms);
        assert_int_equal(job->deadline_base_ms, old.deadline_base_ms);
        assert_string_equal(job->body.p, "body");
        assert_int_equal(push_item(&duplicate), ITEM_CONFLICT);
        assert_int_equal(count_all_jobs("q"), 1);
        assert_int_equal(update(deletion, "a"), 0);
    }
}

/* A store may remember where its last fetch of each priority ended. */
static void test_reschedule_changes_the_order_of_ready_jobs(void **state)
{
    jobq_push urgent = job_item("urgent", "q");

    (void)state;
    urgent.priority = 9;
    push_job("a", "q");
    push_job("b", "q");
    push_job("c", "q");
    pass_time(HOUR_MS, 0);
    assert_int_equal(push_item(&urgent), 0);
    reserve_one("w", "q", "urgent");
    assert_int_equal(reschedule("c", 9, KEEP), 0);
    assert_int_equal(reschedule("b", 5, KEEP), 0);
    assert_int_equal(reserve_jobs("w", "q", 9), 3);
    expect_ids("c b a");
}

static void test_reschedule_changes_the_order_of_a_group(void **state)
{
    (void)state;
    push_grouped("a", "g");
    push_grouped("b", "g");
    discard_journal();
    assert_int_equal(reschedule("b", 1, KEEP), 0);
    expect_journal("g:1", "", "");
    admit("g", 1, ADMITTED);
    assert_int_equal(reserve_one("w", "q", "b")->priority, 1);
}

static void test_reschedule_postpones_a_job_in_any_waiting_state(void **state)
{
    static const int states[] = {JOB_READY, JOB_DELAYED, JOB_BLOCKED, DUE};

    (void)state;
    for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++) {
        jobq_push item = job_item("a", "q");
        int64_t due_at_ms;

        item.priority = 3;
        store_in_state(item, states[i]);
        due_at_ms = store_now() + 3 * (int64_t)HOUR_MS;
        assert_int_equal(reschedule("a", KEEP, due_at_ms), 0);
        contract_check();
        pass_time(2 * (int64_t)HOUR_MS, 0);
        maintain_all();
        assert_int_equal(find_job("a")->state, JOB_DELAYED);
        assert_int_equal(find_job("a")->available_at_ms, due_at_ms);

        pass_time(HOUR_MS + 1000, 0);
        maintain_all();
        admit("g", 1, ADMITTED);
        assert_int_equal(reserve_one("w", "q", "a")->priority, 3);
        assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    }
}

static void test_reschedule_to_a_past_time_means_now_unless_the_job_is_due(void **state)
{
    int64_t pushed_at_ms;

    (void)state;
    store_in_state(job_item("delayed", "q"), JOB_DELAYED);
    push_job("ready", "q");
    pushed_at_ms = find_job("ready")->available_at_ms;
    pass_time(60000, 0);
    assert_int_equal(reschedule("ready", KEEP, NOW), 0);
    assert_int_equal(reschedule("delayed", KEEP, NOW), 0);
    assert_int_equal(find_job("ready")->available_at_ms, pushed_at_ms);
    assert_in_range(find_job("delayed")->available_at_ms, pushed_at_ms + 60000, store_now());
    assert_int_equal(reserve_jobs("w", "q", 9), 2);
}

static void test_reschedule_keeps_the_counters_and_the_listing_of_retries(void **state)
{
    (void)state;
    store_in_state(job_item("a", "q"), JOB_RESERVED);
    retry_later(got.first, /* awaited */ NULL);
    assert_int_equal(reschedule("a", 2, store_now() + 60000), 0);
    assert_int_equal(reschedule("a", 4, NOW), 0);
    assert_int_equal(reschedule("a", 6, KEEP), 0);
    contract_check();
    assert_int_equal(count_jobs("q").retrying, 1);
    assert_int_equal(reserve_one("w", "q", "a")->counters.failures, 2);
    assert_int_equal(got.first->fence, 2);
    assert_true(got.first->has_attachments);
}

static void test_reschedule_leaves_jobs_that_are_not_waiting(void **state)
{
    static const int states[] = {JOB_RESERVED, JOB_DONE, JOB_DEAD};

    (void)state;
    for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++) {
        const char id[] = {(char)('a' + i), '\0'};

        store_in_state(job_item(id, "q"), states[i]);
        assert_int_equal(reschedule(id, 9, NOW), JOBQ_ENOTFOUND);
        assert_int_equal(find_job(id)->state, states[i]);
        assert_int_equal(find_job(id)->priority, 0);
    }
    contract_check();
}

static void test_reschedule_takes_a_job_that_its_worker_has_returned_or_lost(void **state)
{
    (void)state;
    for (int rescues = 0; rescues < 2; rescues++) {
        store_in_state(job_item("a", "q"), JOB_RESERVED);
        assert_int_equal(cancel_job("a", 0), JOBQ_STILL_RESERVED);
        if (rescues) {
            pass_time(HOUR_MS, HOUR_MS);
            maintain_all();
        } else {
            assert_int_equal(settle_op("w", got.first, JOBQ_OP_REQUEUE), 0);
        }
        assert_int_equal(reschedule("a", 9, KEEP), 0);
        assert_int_equal(reserve_one("w", "q", "a")->fence, 2);
        assert_int_equal(got.first->priority, 9);
        assert_int_equal(got.first->counters.stalls, rescues);
        assert_int_not_equal(got.first->cancel, 0);
        assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
        contract_check();
    }
}

static void test_reschedule_ends_an_admission_and_restores_the_due_time(void **state)
{
    int64_t due_at_ms;

    (void)state;
    push_grouped("a", "g");
    due_at_ms = find_job("a")->available_at_ms;
    move_first("g", "g\2x", 0);
    pass_time(60000, 0);
    admit("g\2x", 1, ADMITTED);
    discard_journal();
    assert_int_equal(reschedule("a", 5, KEEP), 0);
    expect_journal("g\2x:1", "g\2x:1>0", "");
    assert_int_equal(peek_lane("g\2x", 1).jobs->available_at_ms, due_at_ms);
    assert_false(peek_lane("g\2x", 1).jobs->goes_first);

    admit("g\2x", 1, ADMITTED);
    assert_int_equal(reschedule("a", KEEP, store_now() + HOUR_MS), 0);
    expect_journal("", "g\2x:1>0", "");
    assert_int_equal(find_job("a")->counters.due_since_ms, 0);
    contract_check();
}

static void test_reschedule_reports_that_a_watched_job_has_left(void **state)
{
    jobq_push item = grouped_item("a", "g", /* journaled */ true);

    (void)state;
    assert_int_equal(push_item(&item), 0);
    move_first("g", "g", WATCHED);
    discard_journal();
    assert_int_equal(reschedule("a", KEEP, store_now() + HOUR_MS), 0);
    expect_journal("", "g:16>0", "");
}

/* The job is admitted, then waits for its retry, and then is back at the front of its group. */
static void test_reschedule_refuses_a_job_that_holds_an_ordered_group(void **state)
{
    (void)state;
    push_grouped("a", "g");
    admit("g", 1, ADMITTED | ORDERED);
    assert_int_equal(reschedule("a", 9, KEEP), JOBQ_EPENDING);
    retry_later(reserve_one("w", "q", "a"), /* awaited */ NULL);
    assert_int_equal(reschedule("a", KEEP, NOW), JOBQ_EPENDING);
    pass_time(HOUR_MS + 1000, 0);
    maintain_all();
    discard_journal();
    assert_int_equal(reschedule("a", 9, KEEP), JOBQ_EPENDING);
    expect_journal("", "", "");
    assert_true(peek_lane("g", 1).jobs->goes_first);
    assert_int_equal(find_job("a")->priority, 0);
}

static void test_reschedule_gives_a_suspended_job_a_priority_but_no_time(void **state)
{
    jobq_batch out = {0};
    jobq_attachments signal = {.queue = TEXT("q"),
                               .id = TEXT("owner"),
                               .writes = &(jobq_kv){TEXT("signal"), TEXT("v")},
                               .write_count = 1,
                               .out = &out};

    (void)state;
    store_owner_and_successor();
    assert_int_equal(reschedule("successor", 9, KEEP), JOBQ_EEXISTS);
    assert_int_equal(reschedule("owner", 8, NOW), JOBQ_EINVAL);
    assert_int_equal(find_job("owner")->priority, 0);
    assert_int_equal(reschedule("owner", 9, KEEP), 0);
    assert_int_equal(find_job("owner")->state, JOB_DELAYED);
    assert_int_equal(count_jobs("q").retrying, 0);

    assert_ok(jobq__store_attachments(store, &signal));
    jobq__batch_free(&out);
    assert_int_equal(reserve_one("w", "q", "owner")->priority, 9);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    maintain_all();
    assert_int_equal(reserve_one("w", "q", "successor")->priority, 0);
}

static void test_reschedule_is_overridden_by_a_replacement(void **state)
{
    jobq_push item = job_item("a", "q");

    (void)state;
    item.unique = TEXT("key");
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    assert_int_equal(push_item(&item), 0);
    assert_int_equal(reschedule("a", 9, store_now() + HOUR_MS), 0);
    item.id = TEXT("b");
    assert_int_equal(push_item(&item), ITEM_REPLACED);
    assert_int_equal(reserve_one("w", "q", "a")->priority, 0);
}

static void test_reschedule_invalidates_the_peek_of_a_postponed_job(void **state)
{
    jobq_move move;

    (void)state;
    push_grouped("a", "g");
    move = move_to(peek_lane("g", 1).jobs, "g\2x", 0);
    assert_int_equal(reschedule("a", KEEP, store_now() + HOUR_MS), 0);
    commit_moves(&move, 1);
    assert_int_equal(find_job("a")->state, JOB_DELAYED);
    contract_check();
}

static void reschedule_in(int delay_ms)
{
    assert_int_equal(reschedule("a", KEEP, store_now() + delay_ms), 0);
}

static void test_reschedule_wakes_a_waiting_worker(void **state)
{
    const jobq_slice queue = TEXT("q");

    (void)state;
    store_in_state(job_item("a", "q"), JOB_DELAYED);
    assert_int_equal(reserve_jobs("w", "q", 1), 0);
    expect_wake_up((jobq_wait){.queues = &queue, .queue_count = 1, .poll_ms = 20, .wake_fd = -1},
                   reschedule_in, 0);
}

const struct CMUnitTest update_tests[] = {
    cmocka_unit_test(test_update_deletes_only_in_the_given_states),
    cmocka_unit_test(test_update_deletes_a_reserved_job_only_after_its_return),
    cmocka_unit_test(test_update_reports_deletions_in_the_journal),
    cmocka_unit_test(test_update_passes_the_key_of_a_deleted_owner),
    cmocka_unit_test(test_update_deletes_an_owner_together_with_its_successor),
    cmocka_unit_test(test_update_retries_the_first_of_the_jobs_that_share_a_key),
    cmocka_unit_test(test_update_can_be_limited_to_plain_jobs),
    cmocka_unit_test(test_update_run_now_keeps_the_counters),
    cmocka_unit_test(test_update_run_now_blocks_a_job_with_a_group),
    cmocka_unit_test(test_update_run_now_refuses_jobs_that_wait_for_more_than_time),
    TEST_ON_STORES(test_update_run_now_wakes_a_waiting_worker, .with = JOBQ_FEATURE_SHARED),
    cmocka_unit_test(test_update_between_pages_skips_no_job),
    cmocka_unit_test(test_update_leaves_a_job_that_has_run_since_it_was_read),
    cmocka_unit_test(test_update_edits_a_dead_or_delayed_job),
    cmocka_unit_test(test_update_edits_nothing_in_a_dry_run_or_a_refused_retry),
    cmocka_unit_test(test_retry_keeps_the_due_time_of_a_job_that_never_started),
    cmocka_unit_test(test_retry_keeps_the_due_time_of_each_job_in_a_batch),
    cmocka_unit_test(test_retry_keeps_the_due_time_of_an_edited_job),
    cmocka_unit_test(test_retry_that_keeps_the_due_time_takes_the_unique_key),
    cmocka_unit_test(test_retry_ends_the_backoff_of_a_cancelled_job),
    cmocka_unit_test(test_change_queue_keeps_the_job),
    cmocka_unit_test(test_change_queue_takes_a_reserved_job_only_after_its_return),
    cmocka_unit_test(test_change_queue_writes_both_journals),
    cmocka_unit_test(test_change_queue_removes_the_default_group),
    cmocka_unit_test(test_change_queue_invalidates_a_peek),
    cmocka_unit_test(test_change_queue_keeps_the_attachments),
    cmocka_unit_test(test_change_queue_respects_unique_keys),
    cmocka_unit_test(test_change_queue_uses_capacity_and_keeps_the_id_in_use),
    cmocka_unit_test(test_reschedule_with_a_priority_keeps_the_rest_of_the_job),
    cmocka_unit_test(test_reschedule_changes_the_order_of_ready_jobs),
    cmocka_unit_test(test_reschedule_changes_the_order_of_a_group),
    cmocka_unit_test(test_reschedule_postpones_a_job_in_any_waiting_state),
    cmocka_unit_test(test_reschedule_to_a_past_time_means_now_unless_the_job_is_due),
    cmocka_unit_test(test_reschedule_keeps_the_counters_and_the_listing_of_retries),
    cmocka_unit_test(test_reschedule_leaves_jobs_that_are_not_waiting),
    cmocka_unit_test(test_reschedule_takes_a_job_that_its_worker_has_returned_or_lost),
    cmocka_unit_test(test_reschedule_ends_an_admission_and_restores_the_due_time),
    cmocka_unit_test(test_reschedule_reports_that_a_watched_job_has_left),
    cmocka_unit_test(test_reschedule_refuses_a_job_that_holds_an_ordered_group),
    cmocka_unit_test(test_reschedule_gives_a_suspended_job_a_priority_but_no_time),
    cmocka_unit_test(test_reschedule_is_overridden_by_a_replacement),
    cmocka_unit_test(test_reschedule_invalidates_the_peek_of_a_postponed_job),
    TEST_ON_STORES(test_reschedule_wakes_a_waiting_worker, .with = JOBQ_FEATURE_SHARED),
    {0},
};
