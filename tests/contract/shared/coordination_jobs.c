/* SPDX-License-Identifier: MIT
 *
 * Tests of blocked and journaled jobs, which every driver must pass. doc/internals/coordination.md
 * specifies them and explains the terms. In expect_journal, the admission flags are numbers:
 * ADMITTED is 1, ORDERED 2, RATE_LIMITED 4 and STARTED 8.
 */
#include "contract/shared/coordination.h"

#include "contract/shared/guarantees.h"
#include <stdio.h>
#include <string.h>

enum { HOUR_MS = 3600000 };

#define expect_job(id, job_state, job_group, job_admission)                               \
    do {                                                                                  \
        const jobq_record *expected_job = find_job(id);                                   \
                                                                                          \
        assert_non_null(expected_job);                                                    \
        assert_int_equal(expected_job->state, job_state);                                 \
        assert_true(jobq__slice_equal(expected_job->group, jobq__slice_text(job_group))); \
        assert_int_equal(expected_job->admission, job_admission);                         \
    } while (0)

/* Lists the blocked jobs into `got`. `group` may be NULL. */
static void list_blocked(const char *group, size_t page_size)
{
    jobq_list_params list = {.queue = TEXT("q"),
                             .group = jobq__slice_text(group),
                             .state = JOB_BLOCKED,
                             .limit = page_size,
                             .out = &got};

    jobq__batch_reset(&got);
    do {
        list.after = list.next;
        assert_ok(jobq__store_list(store, &list));
        assert_true(got.count < 100);
    } while (list.next.p);
}

/* Pushes a job of group "g", admits and reserves it, and empties the journal. */
static jobq_record *start_job(jobq_push item, uint8_t flags)
{
    assert_int_equal(push_item(&item), 0);
    if (item.group.p)
        admit("g", 1, flags);
    discard_journal();
    return reserve_one("w", "q", item.id.p);
}

static void retry_after(const jobq_record *job, int64_t delay_ms)
{
    jobq_settlement retry = settlement(job, JOBQ_OP_RETRY);

    retry.delay_ms = delay_ms;
    assert_int_equal(settle_with("w", &retry), 0);
}

static void make_due(int64_t ms)
{
    pass_time(ms, ms);
    maintain_without_rescue();
}

static size_t clear_queue(size_t limit)
{
    jobq_clear_params clear = {.queue = TEXT("q"), .limit = limit};

    assert_ok(jobq__store_clear(store, &clear));
    return clear.cleared;
}

static jobq_push replacing_item(const char *id, const char *group)
{
    jobq_push item = grouped_item(id, group, /* journaled */ false);

    item.unique = TEXT("key");
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    return item;
}

/* ---- becoming blocked, and admission --------------------------------------------------------- */

static void test_coordination_plain_jobs_write_nothing(void **state)
{
    const jobq_record *job;

    (void)state;
    push_job("a", "q");
    job = reserve_one("w", "q", "a");
    assert_true(!job->group.p && !job->admission && !job->journaled);
    assert_int_equal(settle_op("w", job, JOBQ_OP_STARTED), 0);
    expect_job("a", JOB_RESERVED, NULL, 0);
    retry_after(job, 0);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DEAD), 0);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "a", /* dry_run */ false), 0);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE), 0);
    push_job("b", "q");
    push_job("c", "q");
    assert_int_equal(cancel_job("b", 0), 0);
    assert_int_equal(clear_queue(10), 1);
    expect_journal("", "", "");
}

static void test_coordination_push_blocks(void **state)
{
    jobq_push item = grouped_item("a", "g", false), rival = job_item("b", "q");
    jobq_counts counts;

    (void)state;
    item.unique = rival.unique = TEXT("key");
    assert_int_equal(push_item(&item), 0);
    expect_job("a", JOB_BLOCKED, "g", 0);
    assert_int_equal(reserve_jobs("w", "q", 1), 0);
    counts = count_jobs("q");
    assert_true(counts.blocked == 1 && counts.ready == 0 && counts.delayed == 0);
    assert_int_equal(counts.oldest_ready_at_ms, 0);
    assert_int_equal(push_item(&item), JOBQ_EEXISTS);
    assert_int_equal(push_item(&rival), ITEM_CONFLICT);
    set_queue_capacity(1);
    item = grouped_item("c", "g", false);
    assert_int_equal(push_item(&item), JOBQ_EFULL);
    expect_journal("g:1", "", "");
    contract_check();
}

static void test_coordination_batch_has_one_arrival_per_group(void **state)
{
    static const char *const groups[] = {"g", "h", NULL};
    static char ids[300][16];
    static jobq_push items[300];

    (void)state;
    for (int i = 0; i < 300; i++) {
        snprintf(ids[i], sizeof(ids[i]), "job-%d", i);
        items[i] = grouped_item(ids[i], groups[i % 3], /* journaled */ i % 2);
        items[i].fresh_id = true;
        items[i].delay_ms = i < 3 ? 60000 : 0;
    }
    assert_ok(jobq__store_push(store, items, 300));
    assert_int_equal(take_claim().arrival_count, 2);
    expect_journal("g:99 h:99", "", "");
    assert_int_equal(count_jobs("q").blocked, 198);
    assert_int_equal(count_jobs("q").ready, 99);
    assert_true(find_job("job-5")->journaled && !find_job("job-8")->journaled);
    admit("h", 3, ADMITTED);
    list_blocked("h", 100);
    assert_true(got.count == 96 && jobq__slice_equal(got.first->id, TEXT("job-13")));
    make_due(61000);
    expect_journal("g:1 h:1", "", "");
    contract_check();
}

static void test_coordination_admission(void **state)
{
    static const char *const ids[] = {"late", "a", "b", "urgent"};
    const jobq_record *job;

    (void)state;
    for (int i = 0; i < 4; i++) {
        jobq_push item = grouped_item(ids[i], "g", /* journaled */ i == 3);

        item.delay_ms = i == 0 ? 60000 : 0;
        item.priority = i == 3 ? 5 : 0;
        push_item(&item);
    }
    push_grouped("other", "G");
    expect_job("late", JOB_DELAYED, "g", 0);
    expect_journal("G:1 g:3", "", "");
    make_due(61000);
    expect_journal("g:1", "", "");
    list_blocked("g", 10);
    expect_ids("urgent a b late");
    push_job("plain", "q");
    pass_time(10, 10);
    admit("g", 2, ADMITTED | RATE_LIMITED);
    expect_journal("", "", "");
    expect_job("a", JOB_READY, "g", ADMITTED | RATE_LIMITED);
    assert_in_range(find_job("a")->available_at_ms, store_now() - 50000, store_now());
    assert_true(count_jobs("q").ready == 3 && count_jobs("q").blocked == 3);
    assert_int_equal(reserve_jobs("w", "q", 9), 3);
    expect_ids("urgent a plain");
    job = got.first;
    assert_true(jobq__slice_equal(job->group, TEXT("g")) && job->journaled);
    assert_int_equal(job->admission, ADMITTED | RATE_LIMITED);
    assert_true(!job->next->journaled && !job->next->next->group.p);
    expect_job("a", JOB_RESERVED, "g", ADMITTED | RATE_LIMITED);
    contract_check();
}

/* rule U2 */
static void test_coordination_admitted_job_goes_before_plain_jobs(void **state)
{
    static char ids[200][16];
    static jobq_push items[200];
    jobq_list_params list = {.queue = TEXT("q"), .state = JOB_READY, .limit = 1, .out = &got};
    jobq_push urgent = job_item("urgent", "q");
    int64_t pushed_at_ms, admitted_at_ms;

    (void)state;
    push_grouped("a", "g");
    push_grouped("b", "g");
    for (int i = 0; i < 200; i++) {
        snprintf(ids[i], sizeof(ids[i]), "%d", i);
        items[i] = job_item(ids[i], "q");
    }
    assert_ok(jobq__store_push(store, items, 200));
    pushed_at_ms = find_job("100")->available_at_ms;
    pass_time(5000, 5000);
    /* A large reservation of old jobs makes drivers save the position of their scan. */
    assert_int_equal(reserve_jobs("w", "q", 100), 100);
    admitted_at_ms = store_now();
    admit("g", 2, ADMITTED);
    assert_in_range(find_job("a")->available_at_ms, admitted_at_ms, store_now());
    assert_int_equal(count_jobs("q").oldest_ready_at_ms, pushed_at_ms);
    assert_int_equal(reserve_jobs("w", "q", 1), 1);
    expect_ids("a");
    assert_in_range(got.first->available_at_ms, admitted_at_ms, store_now());
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_REQUEUE), 0);
    urgent.priority = 1;
    push_item(&urgent);
    jobq__batch_reset(&got);
    for (int i = 0; i < 4; i++, list.after = list.next)
        assert_ok(jobq__store_list(store, &list));
    expect_ids("urgent a b 100");
    contract_check();
    assert_int_equal(reserve_jobs("w", "q", 4), 4);
    expect_ids("urgent a b 100");
}

/* rule U7 */
static void test_coordination_ready_age_counts_from_the_admission(void **state)
{
    int64_t admitted_at_ms;

    (void)state;
    push_grouped("a", "g");
    pass_time(5000, 5000);
    admit("g", 1, ADMITTED);
    admitted_at_ms = find_job("a")->available_at_ms;
    pass_time(10, 10);
    push_job("plain", "q");
    assert_int_equal(count_jobs("q").oldest_ready_at_ms, admitted_at_ms);
}

/* rules U2 and C12 */
static void test_coordination_group_keeps_its_order_when_the_clock_steps_back(void **state)
{
    jobq_push batch[] = {grouped_item("b", "g", false), grouped_item("c", "g", false)};
    jobq_push delayed = grouped_item("delayed", "g", false), keyed = replacing_item("d", "g");

    (void)state;
    pass_time(HOUR_MS, HOUR_MS);
    push_job("plain", "q");
    push_grouped("first", "g");
    push_grouped("a", "g");
    pass_time(-HOUR_MS, -HOUR_MS);
    assert_ok(jobq__store_push(store, batch, 2));
    push_item(&keyed);
    keyed.id = TEXT("replacement");
    push_item(&keyed);
    push_grouped("e", "g");
    delayed.delay_ms = 1000;
    push_item(&delayed);
    make_due(2000);
    list_blocked("g", 2);
    expect_ids("first a b c d e delayed");
    contract_check();
    admit("g", 1, ADMITTED | ORDERED);
    retry_after(reserve_one("w", "q", "first"), 0);
    /* Jobs that were ready before the step do not wait for the clock to catch up. */
    assert_int_equal(settle_op("w", reserve_one("w", "q", "plain"), JOBQ_OP_REQUEUE), 0);
    admit("g", 7, ADMITTED);
    assert_int_equal(reserve_jobs("w", "q", 9), 8);
    expect_ids("first a b c d e delayed plain");
}

static void test_coordination_shortfall(void **state)
{
    const jobq_admission admissions[] = {
        {.group = TEXT("g"), .count = 3, .mark = INT64_MAX - 1, .flags = ADMITTED | ORDERED},
        {.group = TEXT("h"), .count = 1, .flags = ADMITTED}};
    jobq_kv_commit commit = {.admissions = admissions, .admission_count = 2};
    jobq_kv_read read;

    (void)state;
    push_grouped("cancelled", "g");
    push_grouped("a", "g");
    push_grouped("b", "h");
    assert_int_equal(cancel_job("cancelled", 0), 0);
    expect_journal("g:2 h:1", "", "");
    commit.claim = take_claim().claim;
    assert_int_equal(run_commit(&commit), 0);
    assert_in_range(commit.status.due_at_ms, 1, commit.now_ms);
    read = take_claim();
    assert_int_equal(read.entry_count, 1);
    assert_int_equal(read.entries[0].mark, INT64_MAX - 1);
    assert_int_equal(read.entries[0].old_admission, ADMITTED | ORDERED);
    expect_job("a", JOB_READY, "g", ADMITTED | ORDERED);
    expect_job("b", JOB_READY, "h", ADMITTED);
    admit("unknown", 1, ADMITTED);
    expect_journal("", "g:-2 unknown:-1", "");
}

/* ---- settlements ----------------------------------------------------------------------------- */

static void test_coordination_admission_survives_redelivery(void **state)
{
    const jobq_record *job = start_job(replacing_item("a", "g"), ADMITTED | RATE_LIMITED);
    jobq_settlement progress = settlement(job, JOBQ_OP_PROGRESS);

    (void)state;
    progress.stored_result = TEXT("half");
    assert_int_equal(settle_with("w", &progress), 0);
    assert_int_equal(settle_op("w", job, JOBQ_OP_FREE_KEY), 0);
    assert_int_equal(settle_op("w", job, JOBQ_OP_REQUEUE), 0);
    expect_job("a", JOB_READY, "g", ADMITTED | RATE_LIMITED);
    expect_journal("", "", "");
    job = reserve_one("w", "q", "a");
    assert_int_equal(settle_op("w", job, JOBQ_OP_STARTED), 0);
    assert_int_equal(settle_op("w", job, JOBQ_OP_STARTED), 0);
    expect_job("a", JOB_RESERVED, "g", ADMITTED | RATE_LIMITED | STARTED);
    expect_journal("", "g:5>13", "");
    pass_time(100000, 100000);
    maintain_all();
    assert_int_equal(settle_op("w", job, JOBQ_OP_STARTED), JOBQ_ELEASE);
    assert_int_equal(settle_op("w", job, JOBQ_OP_BLOCK), JOBQ_ELEASE);
    assert_int_equal(settle_op("w", job, JOBQ_OP_DONE), JOBQ_ELEASE);
    expect_journal("", "", "");
    job = reserve_one("v", "q", "a");
    assert_true(job->was_rescued);
    assert_int_equal(job->admission, ADMITTED | RATE_LIMITED | STARTED);
    assert_int_equal(settle_op("v", job, JOBQ_OP_BLOCK), 0);
    expect_journal("g:1", "g:13>0", "");
    admit("g", 1, ADMITTED);
    job = reserve_one("v", "q", "a");
    assert_true(!job->was_rescued && job->counters.stalls == 1);
}

/* A worker may report the start and the end of a job in one exchange. */
static void test_coordination_changes_of_a_job_are_ordered(void **state)
{
    const jobq_record *job = start_job(grouped_item("a", "g", true), ADMITTED | RATE_LIMITED);
    jobq_settlement settle[] = {settlement(job, JOBQ_OP_STARTED), settlement(job, JOBQ_OP_DONE),
                                settlement(job, JOBQ_OP_DONE)};
    jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = settle, .settle_count = 3};

    (void)state;
    assert_ok(jobq__store_exchange(store, &x));
    assert_true(settle[0].result == 0 && settle[1].result == 0);
    assert_int_equal(settle[2].result, JOBQ_ELEASE);
    expect_journal("", "g:5>13 g:13>0", "a:done");
}

static void test_coordination_retry_frees_the_slot(void **state)
{
    const jobq_record *job = start_job(grouped_item("a", "g", false), ADMITTED);

    (void)state;
    push_grouped("b", "g");
    pass_time(10, 10);
    retry_after(job, 0);
    expect_job("a", JOB_BLOCKED, "g", 0);
    expect_journal("g:2", "g:1>0", "");
    admit("g", 1, ADMITTED);
    retry_after(reserve_one("w", "q", "b"), 60000);
    expect_job("b", JOB_DELAYED, "g", 0);
    expect_journal("", "g:1>0", "");
    make_due(61000);
    expect_journal("g:1", "", "");
    list_blocked("g", 10);
    expect_ids("a b");
    contract_check();
}

static void test_coordination_ordered_retry_keeps_its_turn(void **state)
{
    const jobq_record *job = start_job(grouped_item("a", "g", false), ADMITTED | ORDERED);
    jobq_push urgent = grouped_item("urgent", "g", false);
    jobq_kv_read read;

    (void)state;
    urgent.priority = 9;
    push_item(&urgent);
    retry_after(job, 60000);
    expect_job("a", JOB_DELAYED, "g", ORDERED);
    expect_journal("g:1", "g:3>2", "");
    make_due(61000);
    expect_job("a", JOB_BLOCKED, "g", 0);
    expect_journal("g:1", "g:2>0", "");
    list_blocked("g", 1);
    expect_ids("a urgent");
    assert_int_equal(got.first->priority, 0);
    admit("g", 1, ADMITTED | ORDERED);
    retry_after(reserve_one("w", "q", "a"), 0);
    read = take_claim(); /* a driver may report the two steps separately */
    expect_journal("g:1", read.entry_count == 1 ? "g:3>0" : "g:3>2 g:2>0", "");
    admit("g", 1, ADMITTED);
    /* Without ORDERED, the job is no longer at the front. */
    retry_after(reserve_one("w", "q", "a"), 0);
    list_blocked("g", 10);
    expect_ids("urgent a");
    contract_check();
}

static jobq_settlement revised_retry(const jobq_record *job, const char *body, int64_t delay_ms)
{
    jobq_settlement retry = settlement(job, JOBQ_OP_RETRY);

    retry.header = TEXT("new header");
    retry.body = TEXT(body);
    retry.priority = 7;
    retry.delay_ms = delay_ms;
    retry.history = TEXT("attempt");
    return retry;
}

/* rule E4 */
static void test_coordination_retry_replaces_the_payload(void **state)
{
    jobq_push items[] = {job_item("a", "q"), job_item("b", "q"), job_item("c", "q")};
    jobq_push duplicate = job_item("duplicate", "q");
    jobq_settlement settle[3];
    jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = settle, .settle_count = 3};

    (void)state;
    items[1].unique = duplicate.unique = TEXT("key");
    items[1].dedup_ms = 1000;
    for (int i = 0; i < 3; i++)
        assert_int_equal(push_item(&items[i]), 0);
    begin_worker("w", 30000);
    assert_int_equal(reserve_jobs("w", "q", 3), 3);
    settle[0] = settlement(got.first, JOBQ_OP_RETRY);
    settle[0].history = TEXT("attempt");
    settle[1] = revised_retry(got.first->next, "new b", 0);
    settle[2] = revised_retry(got.first->next->next, "new c", 60000);
    settle[2].header = (jobq_slice){0};
    assert_ok(jobq__store_exchange(store, &x));
    settle[1].body = TEXT("too late");
    assert_int_equal(settle_with("w", &settle[1]), JOBQ_ELEASE);
    assert_int_equal(find_job("b")->history_count, 1);
    assert_int_equal(push_item(&duplicate), ITEM_CONFLICT);
    contract_check();
    make_due(61000);
    assert_int_equal(reserve_jobs("w", "q", 3), 3);
    expect_ids("b c a");
    assert_true(jobq__slice_equal(got.first->header, TEXT("new header")));
    assert_true(jobq__slice_equal(got.first->body, TEXT("new b")));
    assert_true(got.first->priority == 7 && got.first->dedup_ms == 1000 && got.first->fence == 2);
    assert_int_equal(got.first->next->header.n, 0);
    assert_true(jobq__slice_equal(got.first->next->body, TEXT("new c")));
    assert_true(jobq__slice_equal(got.first->next->next->body, items[0].body));
}

/* rule E4 */
static void test_coordination_revised_retry_keeps_its_turn_only_in_its_group(void **state)
{
    const jobq_record *job = start_job(grouped_item("a", "g", true), ADMITTED | ORDERED);
    jobq_settlement retry = revised_retry(job, "new", 60000);

    (void)state;
    assert_int_equal(settle_with("w", &retry), 0);
    expect_job("a", JOB_DELAYED, "g", ORDERED);
    make_due(61000);
    expect_journal("g:1", "g:3>2 g:2>0", "");
    admit("g", 1, ADMITTED | ORDERED);
    retry = revised_retry(reserve_one("w", "q", "a"), "newer", 0);
    retry.group = TEXT("h");
    assert_int_equal(settle_with("w", &retry), 0);
    expect_job("a", JOB_BLOCKED, "h", 0);
    expect_journal("h:1", "g:3>0", "");
    admit("h", 1, ADMITTED | ORDERED);
    retry = revised_retry(reserve_one("w", "q", "a"), "newest", 60000);
    retry.group = TEXT("g");
    assert_int_equal(settle_with("w", &retry), 0);
    expect_job("a", JOB_DELAYED, "g", 0);
    expect_journal("", "h:3>0", "");
    contract_check();
}

static void test_coordination_block(void **state)
{
    jobq_push urgent = grouped_item("urgent", "g", false);
    const jobq_record *job = start_job(job_item("a", "q"), 0);
    const int64_t available_at_ms = job->available_at_ms;
    jobq_settlement block = settlement(job, JOBQ_OP_BLOCK);

    (void)state;
    pass_time(10, 10);
    urgent.priority = 9;
    push_item(&urgent);
    push_grouped("b", "g");
    assert_int_equal(cancel_job("a", 0), JOBQ_STILL_RESERVED);
    block.group = TEXT("g");
    block.counters.failures = 7; /* BLOCK ignores the counters */
    assert_int_equal(settle_with("w", &block), 0);
    assert_int_equal(settle_with("w", &block), JOBQ_ELEASE);
    expect_job("a", JOB_BLOCKED, "g", 0);
    assert_int_equal(find_job("a")->available_at_ms, available_at_ms);
    expect_journal("g:3", "", "");
    list_blocked("g", 10);
    expect_ids("urgent a b");
    admit("g", 2, ADMITTED);
    assert_int_equal(reserve_jobs("w", "q", 2), 2);
    job = got.first->next;
    assert_true(job->cancel == JOBQ_CANCEL_SOFT && job->counters.failures == 0);
    assert_true(job->fence == 2 && job->counters.deliveries == 2);
    /* An admitted job goes to the front, and keeps its group. */
    block = settlement(job, JOBQ_OP_BLOCK);
    assert_int_equal(settle_with("w", &block), 0);
    expect_journal("g:1", "g:1>0", "");
    list_blocked("g", 10);
    expect_ids("a b");
    /* A job that changes its group frees its slot in the old one, and does not go to the front. */
    push_grouped("c", "other");
    pass_time(10, 10);
    admit("g", 1, ADMITTED);
    block = settlement(reserve_one("w", "q", "a"), JOBQ_OP_BLOCK);
    block.group = TEXT("other");
    assert_int_equal(settle_with("w", &block), 0);
    expect_journal("other:2", "g:1>0", "");
    list_blocked("other", 10);
    expect_ids("c a");
    contract_check();
}

static void test_coordination_done(void **state)
{
    static const char *const ids[] = {"deleted", "kept", "tombstone"};
    char event[64];

    (void)state;
    for (int i = 0; i < 3; i++) {
        jobq_settlement done =
            settlement(start_job(grouped_item(ids[i], "g", true), ADMITTED), JOBQ_OP_DONE);

        done.keep_ms = i > 0 ? 60000 : 0;
        done.keep_tombstone = i == 2;
        done.stored_result = TEXT("42");
        assert_int_equal(settle_with("w", &done), 0);
        snprintf(event, sizeof(event), "%s:done=42", ids[i]);
        expect_journal("", "g:1>0", event);
    }
    assert_null(find_job("deleted"));
    expect_job("kept", JOB_DONE, "g", 0);
    make_due(61000);
    assert_null(find_job("kept"));
    expect_journal("", "", "");
    contract_check();
}

static void test_coordination_done_event_has_only_the_result(void **state)
{
    const jobq_record *job = start_job(grouped_item("a", NULL, /* journaled */ true), 0);
    jobq_settlement s = settlement(job, JOBQ_OP_PROGRESS);

    (void)state;
    s.stored_result = TEXT("progress");
    assert_int_equal(settle_with("w", &s), 0);
    assert_int_equal(settle_op("w", job, JOBQ_OP_STARTED), 0);
    retry_after(job, 0);
    expect_journal("", "", "");
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE), 0);
    assert_null(take_claim().entries[0].group.p);
    expect_journal("", "", "a:done");
    s = settlement(start_job(grouped_item("b", NULL, /* journaled */ true), 0), JOBQ_OP_DONE);
    s.stored_result = TEXT("");
    assert_int_equal(settle_with("w", &s), 0);
    expect_journal("", "", "b:done=");
}

static void test_coordination_dead_jobs(void **state)
{
    jobq_push hook = job_item("hook", "\1q");
    jobq_settlement dead =
        settlement(start_job(grouped_item("a", "g", true), ADMITTED | ORDERED), JOBQ_OP_DEAD);

    (void)state;
    dead.reason = 1;
    dead.failure_hook = &hook;
    assert_int_equal(settle_with("w", &dead), 0);
    expect_job("a", JOB_DEAD, "g", 0);
    expect_journal("", "g:3>0", "a:dead=1");
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "a", /* dry_run */ true), 0);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DELETE, "a", /* dry_run */ true), 0);
    expect_journal("", "", "");
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "a", /* dry_run */ false), 0);
    expect_job("a", JOB_BLOCKED, "g", 0);
    assert_int_equal(cancel_job("a", 0), 0);
    assert_int_equal(count_jobs("q").blocked, 0);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DELETE, "a", /* dry_run */ false), 0);
    expect_journal("g:1", "", "a:retried a:dead=11 a:deleted");
    contract_check();
}

static void test_coordination_keep_dead(void **state)
{
    jobq_push item = grouped_item("a", NULL, /* journaled */ true);

    (void)state;
    push_item(&item);
    assert_int_equal(cancel_job("a", 60000), 0);
    make_due(61000);
    expect_journal("", "", "a:dead=11 a:deleted");
    /* A push that reuses the id deletes the expired job without waiting for maintenance. */
    push_item(&item);
    assert_int_equal(cancel_job("a", 60000), 0);
    pass_time(61000, 61000);
    push_job("a", "q");
    assert_false(find_job("a")->journaled);
    expect_journal("", "", "a:dead=11 a:deleted");
}

/* ---- cancel, clear and replacement ----------------------------------------------------------- */

static void test_coordination_cancel_and_clear_free_slots(void **state)
{
    (void)state;
    for (int use_clear = 0; use_clear <= 1; use_clear++) {
        const char *id = use_clear ? "cleared" : "cancelled";
        const char *event = use_clear ? "cleared:cleared" : "cancelled:dead=11";

        for (int job_state = 0; job_state < 3; job_state++) {
            static const char *const changes[] = {"g:3>0", "g:2>0", ""};
            const jobq_record *job = start_job(grouped_item(id, "g", true), ADMITTED | ORDERED);

            if (job_state == 0)
                assert_int_equal(settle_op("w", job, JOBQ_OP_REQUEUE), 0);
            else
                retry_after(job, job_state == 1 ? 60000 : 0); /* delayed, or blocked */
            discard_journal();
            assert_true(use_clear ? clear_queue(10) == 1 : cancel_job(id, 0) == 0);
            expect_journal("", changes[job_state], event);
            if (!use_clear) {
                expect_job(id, JOB_DEAD, "g", 0);
                update_dead_job(store, JOBQ_UPDATE_DELETE, id, /* dry_run */ false);
            }
            assert_int_equal(count_all_jobs("q"), 0);
            contract_check();
        }
    }
}

static void test_coordination_cancel_can_delete_a_waiting_job(void **state)
{
    static const char *const changes[] = {"g:3>0", "g:2>0", ""};
    jobq_cancel_params cancel = {.id = TEXT("a"), .deletes = true, .skip_locked = true};

    (void)state;
    for (int job_state = 0; job_state < 3; job_state++) {
        const jobq_record *job = start_job(grouped_item("a", "g", true), ADMITTED | ORDERED);

        if (job_state == 0)
            assert_int_equal(settle_op("w", job, JOBQ_OP_REQUEUE), 0);
        else
            retry_after(job, job_state == 1 ? 60000 : 0); /* delayed, or blocked */
        discard_journal();
        assert_ok(jobq__store_cancel(store, &cancel));
        assert_int_equal(cancel.result, 0);
        expect_journal("", changes[job_state], "a:cleared");
        assert_int_equal(count_all_jobs("q"), 0);
        contract_check();
    }
    start_job(grouped_item("a", "g", true), ADMITTED);
    assert_ok(jobq__store_cancel(store, &cancel));
    assert_int_equal(cancel.result, JOBQ_STILL_RESERVED);
}

static void test_coordination_clear_is_bounded(void **state)
{
    jobq_clear_params clear = {.queue = TEXT("q"), .limit = 2};
    jobq_push item = replacing_item("a", "g");

    (void)state;
    push_item(&item);
    push_grouped("b", "g");
    push_grouped("c", "h");
    assert_ok(jobq__store_clear(store, &clear));
    assert_true(clear.cleared == 2 && clear.more);
    assert_int_equal(clear_queue(2), 1);
    assert_int_equal(push_item(&item), 0); /* the id and the unique key are free */
    admit("h", 1, ADMITTED);
    expect_journal("g:3 h:1", "h:-1", "");
}

static void test_coordination_replace(void **state)
{
    jobq_push item = replacing_item("a", NULL);

    (void)state;
    push_item(&item);
    item = replacing_item("b", "g");
    assert_int_equal(push_item(&item), ITEM_REPLACED);
    expect_job("a", JOB_BLOCKED, "g", 0);
    assert_int_equal(reserve_jobs("w", "q", 1), 0);
    expect_journal("g:1", "", "");
    admit("g", 1, ADMITTED | ORDERED);
    push_grouped("other", "g");
    pass_time(10, 10);
    item = replacing_item("c", "g");
    assert_int_equal(push_item(&item), ITEM_REPLACED);
    expect_journal("g:2", "g:3>0", "");
    list_blocked(NULL, 10);
    expect_ids("other a");
    item = replacing_item("d", "g");
    item.priority = 1;
    assert_int_equal(push_item(&item), ITEM_REPLACED);
    list_blocked(NULL, 10);
    expect_ids("a other");
    discard_journal(); /* a job that stays blocked may be reported again */
    item = replacing_item("e", "g");
    item.delay_ms = 60000;
    assert_int_equal(push_item(&item), ITEM_REPLACED);
    expect_job("a", JOB_DELAYED, "g", 0);
    assert_int_equal(count_jobs("q").blocked, 1);
    expect_journal("", "", "");
    contract_check();
}

static void test_coordination_replace_ordered_retry(void **state)
{
    jobq_push item = replacing_item("b", "h");

    (void)state;
    retry_after(start_job(replacing_item("a", "g"), ADMITTED | ORDERED), 60000);
    item.delay_ms = 60000;
    assert_int_equal(push_item(&item), ITEM_REPLACED);
    expect_job("a", JOB_DELAYED, "h", 0);
    expect_journal("", "g:3>2 g:2>0", "");
}

/* Replaces a job of group "g" that is in the given state, and deletes it afterwards. */
static void check_group_is_replaced(uint8_t old_state, const char *group,
                                    void (*replace)(jobq_push))
{
    jobq_push item = replacing_item("a", "g");

    item.delay_ms = old_state == JOB_DELAYED ? HOUR_MS : 0;
    assert_int_equal(push_item(&item), 0);
    if (old_state == JOB_READY)
        admit("g", 1, ADMITTED | ORDERED);
    discard_journal();
    replace(replacing_item("b", group));
    expect_job("a", group ? JOB_BLOCKED : JOB_READY, group, 0);
    expect_journal(group ? "h:1" : "", old_state == JOB_READY ? "g:3>0" : "", "");
    list_blocked("g", 10);
    expect_ids("");
    contract_check();
    if (group)
        admit(group, 1, ADMITTED);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE), 0);
    expect_journal("", group ? "h:1>0" : "", "");
}

static void check_group_is_replaced_in_every_state(void (*replace)(jobq_push))
{
    static const uint8_t states[] = {JOB_DELAYED, JOB_BLOCKED, JOB_READY};

    for (size_t i = 0; i < sizeof(states); i++) {
        check_group_is_replaced(states[i], "h", replace);
        check_group_is_replaced(states[i], NULL, replace);
    }
}

static void replace_by_push(jobq_push item)
{
    assert_int_equal(push_item(&item), ITEM_REPLACED);
}

/* rule B6 */
static void test_coordination_replace_changes_the_group(void **state)
{
    (void)state;
    check_group_is_replaced_in_every_state(replace_by_push);
}

static void test_coordination_successor(void **state)
{
    const jobq_record *owner = start_job(replacing_item("a", "g"), ADMITTED);

    (void)state;
    replace_by_push(replacing_item("b", "first"));
    replace_by_push(replacing_item("c", NULL));
    expect_job("b", JOB_DELAYED, NULL, 0);
    replace_by_push(replacing_item("d", "h"));
    maintain_without_rescue();
    expect_job("b", JOB_DELAYED, "h", 0);
    expect_journal("", "", "");
    assert_int_equal(settle_op("w", owner, JOBQ_OP_DONE), 0);
    maintain_without_rescue();
    expect_job("b", JOB_BLOCKED, "h", 0);
    expect_journal("h:1", "g:1>0", "");
    contract_check();
}

/* Rules B6 and U5: this needs no maintenance. */
static void test_coordination_successor_precedes_later_pushes(void **state)
{
    const jobq_record *owner = start_job(replacing_item("a", "g"), ADMITTED);
    jobq_push later = grouped_item("c", "g", /* journaled */ false);

    (void)state;
    replace_by_push(replacing_item("b", "g"));
    push_item(&later);
    assert_int_equal(settle_op("w", owner, JOBQ_OP_DONE), 0);
    admit("g", 1, ADMITTED);
    expect_job("b", JOB_READY, "g", ADMITTED);
    expect_job("c", JOB_BLOCKED, "g", 0);
    contract_check();
}

/* ---- administration -------------------------------------------------------------------------- */

static void test_coordination_list_and_audit(void **state)
{
    static const char *const groups[] = {"b:1.2", "a", "a b", "B"};

    (void)state;
    for (int i = 0; i < 8; i++) {
        const char id[] = {(char)('0' + i), '\0'};
        jobq_push item = grouped_item(id, groups[i % 4], /* journaled */ true);

        item.priority = i == 5;
        push_item(&item);
    }
    push_job("plain", "q");
    for (size_t page_size = 1; page_size <= 9; page_size += 2) {
        list_blocked(NULL, page_size);
        expect_ids("3 7 5 1 2 6 0 4");
        list_blocked("a", page_size);
        expect_ids("5 1");
    }
    assert_true(got.first->state == JOB_BLOCKED && got.first->priority == 1);
    assert_true(got.first->journaled && jobq__slice_equal(got.first->group, TEXT("a")));
    list_blocked("unknown", 10);
    expect_ids("");
    assert_string_equal(audit_orphans("q"), "");
}

/* ---- statements in the application's transaction --------------------------------------------- */

static void run_statement(jobq_tx_params params, void (*meanwhile)(void), bool commit)
{
    static jobq_batch out;

    jobq__batch_reset(&out);
    params.out = &out;
    params.worker = TEXT("w");
    assert_ok(jobq__store_tx_statement(store, &params));
    contract_run_in_transaction(&params.statement, meanwhile, commit);
}

static void push_by_statement(jobq_push item, bool commit)
{
    run_statement((jobq_tx_params){.push = &item}, NULL, commit);
}

static void test_coordination_push_statement(void **state)
{
    jobq_push item = grouped_item("later", "g", false);
    int64_t expired_at_ms;

    (void)state;
    push_by_statement(grouped_item("a", "g", true), /* commit */ false);
    expect_journal("", "", "");
    push_by_statement(grouped_item("a", "g", true), /* commit */ true);
    push_by_statement(grouped_item("a", "g", true), /* commit */ true); /* a duplicate */
    item.delay_ms = 60000;
    push_by_statement(item, /* commit */ true);
    expect_job("a", JOB_BLOCKED, "g", 0);
    assert_true(find_job("a")->journaled);
    expect_job("later", JOB_DELAYED, "g", 0);
    expect_journal("g:1", "", "");
    /* pass_time does not affect the clock of an application's SQLite connection. */
    assert_int_equal(cancel_job("a", /* keep_ms */ 1), 0);
    expired_at_ms = store_now() + 5;
    discard_journal();
    wait_until(store_now() > expired_at_ms);
    push_by_statement(job_item("a", "q"), /* commit */ true);
    expect_journal("", "", "a:deleted");
    contract_check();
}

/* rule U2 */
static void test_coordination_statements_keep_the_order_when_the_clock_steps_back(void **state)
{
    (void)state;
    pass_time(HOUR_MS, HOUR_MS);
    push_grouped("a", "g");
    pass_time(-HOUR_MS, -HOUR_MS);
    push_by_statement(grouped_item("b", "g", false), /* commit */ true);
    push_by_statement(grouped_item("c", "g", false), /* commit */ true);
    list_blocked("g", 10);
    expect_ids("a b c");
    expect_journal("g:3", "", "");
    contract_check();
}

/* A file applies a deferred push at once, and a server in the coordinator's commit. */
static void replace_by_deferred_push(jobq_push item)
{
    if (contract_has(JOBQ_FEATURE_FILE))
        push_by_statement(item, /* commit */ true);
    else
        assert_int_equal(run_commit(&(jobq_kv_commit){.pushes = &item, .push_count = 1}), 0);
}

/* rule B6 */
static void test_coordination_deferred_replace_changes_the_group(void **state)
{
    (void)state;
    check_group_is_replaced_in_every_state(replace_by_deferred_push);
}

static void test_coordination_done_statement(void **state)
{
    (void)state;
    for (int keep = 0; keep <= 1; keep++) {
        jobq_settlement done =
            settlement(start_job(grouped_item("a", "g", true), ADMITTED), JOBQ_OP_DONE);

        done.stored_result = TEXT("42");
        done.keep_ms = keep ? 60000 : 0;
        run_statement((jobq_tx_params){.done = &done}, NULL, /* commit */ false);
        expect_journal("", "", "");
        run_statement((jobq_tx_params){.done = &done}, NULL, /* commit */ true);
        expect_journal("", "g:1>0", "a:done=42");
    }
    expect_job("a", JOB_DONE, "g", 0);
    contract_check();
}

/* Pushes, admits and completes a job of the group that the open transaction has changed. */
static void use_the_same_group(void)
{
    jobq_push item = grouped_item("concurrent", "g", /* journaled */ true);

    push_item(&item);
    expect_journal("g:1", "", "");
    admit("g", 1, ADMITTED);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "concurrent"), JOBQ_OP_DONE), 0);
    expect_journal("", "g:1>0", "concurrent:done");
}

/* The transaction's entry is older than the ones that were deleted while it was open. */
static void test_coordination_open_transaction_blocks_nothing(void **state)
{
    jobq_push item = grouped_item("a", "g", /* journaled */ true);
    jobq_settlement done;

    (void)state;
    store_status(0, 0);
    run_statement((jobq_tx_params){.push = &item}, use_the_same_group, /* commit */ true);
    expect_journal("g:1", "", "");
    admit("g", 1, ADMITTED);
    done = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    run_statement((jobq_tx_params){.done = &done}, use_the_same_group, /* commit */ true);
    expect_journal("", "g:1>0", "a:done");
}

/* Commits a round that pushes the unique key of job "a", and another job. */
static void push_the_same_key(void)
{
    jobq_push items[] = {job_item("tick", "q"), job_item("other", "q")};
    jobq_kv_commit commit = {.claim = take_claim().claim, .pushes = items, .push_count = 2};

    items[0].unique = TEXT("key");
    assert_int_equal(run_commit(&commit), 0);
    assert_string_equal(items[0].key_owner, "a");
    assert_int_equal(items[1].result, 0);
}

/* A schedule with overlap=skip comes due while the handler of its previous job is between its
 * doneStatement and its COMMIT. If the round waited, so would every worker of the queue. */
static void test_coordination_round_does_not_wait_for_a_key_owner(void **state)
{
    jobq_push item = job_item("a", "q");
    jobq_settlement done;

    (void)state;
    item.unique = TEXT("key");
    assert_int_equal(push_item(&item), 0);
    done = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    run_statement((jobq_tx_params){.done = &done}, push_the_same_key, /* commit */ true);
    assert_int_equal(count_jobs("q").ready, 1);
}

/* rule B8: a commit applies deferred pushes like any others, but also to a full queue. */
static void test_coordination_commit_resolves_duplicates(void **state)
{
    jobq_push items[] = {replacing_item("b", NULL), replacing_item("c", NULL), job_item("a", "q")};
    jobq_capacity_params limit = {.queue = TEXT("q"), .value = 1};
    jobq_kv_commit commit = {.pushes = items, .push_count = 3, .must_fit = true};
    jobq_push owner = replacing_item("a", NULL);

    (void)state;
    assert_int_equal(push_item(&owner), 0);
    reserve_one("w", "q", "a");
    assert_ok(jobq__store_capacity(store, &limit));
    for (size_t i = 0; i < 3; i++)
        items[i].ignore_capacity = true;
    commit.claim = take_claim().claim;
    assert_int_equal(run_commit(&commit), 0);
    assert_string_equal(items[0].key_owner, "b");
    assert_string_equal(items[1].key_owner, "b");
    assert_int_equal(items[2].result, JOBQ_EEXISTS);
    contract_check();
}

const struct CMUnitTest coordination_job_tests[] = {
    cmocka_unit_test(test_coordination_plain_jobs_write_nothing),
    cmocka_unit_test(test_coordination_push_blocks),
    cmocka_unit_test(test_coordination_batch_has_one_arrival_per_group),
    cmocka_unit_test(test_coordination_admission),
    cmocka_unit_test(test_coordination_admitted_job_goes_before_plain_jobs),
    cmocka_unit_test(test_coordination_ready_age_counts_from_the_admission),
    cmocka_unit_test(test_coordination_group_keeps_its_order_when_the_clock_steps_back),
    cmocka_unit_test(test_coordination_shortfall),
    cmocka_unit_test(test_coordination_admission_survives_redelivery),
    cmocka_unit_test(test_coordination_changes_of_a_job_are_ordered),
    cmocka_unit_test(test_coordination_retry_frees_the_slot),
    cmocka_unit_test(test_coordination_ordered_retry_keeps_its_turn),
    cmocka_unit_test(test_coordination_retry_replaces_the_payload),
    cmocka_unit_test(test_coordination_revised_retry_keeps_its_turn_only_in_its_group),
    cmocka_unit_test(test_coordination_block),
    cmocka_unit_test(test_coordination_done),
    cmocka_unit_test(test_coordination_done_event_has_only_the_result),
    cmocka_unit_test(test_coordination_dead_jobs),
    cmocka_unit_test(test_coordination_keep_dead),
    cmocka_unit_test(test_coordination_cancel_and_clear_free_slots),
    cmocka_unit_test(test_coordination_cancel_can_delete_a_waiting_job),
    cmocka_unit_test(test_coordination_clear_is_bounded),
    cmocka_unit_test(test_coordination_replace),
    cmocka_unit_test(test_coordination_replace_ordered_retry),
    cmocka_unit_test(test_coordination_replace_changes_the_group),
    TEST_ON_STORES(test_coordination_deferred_replace_changes_the_group,
                   .with = JOBQ_FEATURE_TX_STATEMENT),
    cmocka_unit_test(test_coordination_successor),
    cmocka_unit_test(test_coordination_successor_precedes_later_pushes),
    cmocka_unit_test(test_coordination_list_and_audit),
    TEST_ON_STORES(test_coordination_push_statement, .with = JOBQ_FEATURE_TX_STATEMENT),
    TEST_ON_STORES(test_coordination_statements_keep_the_order_when_the_clock_steps_back,
                   .with = JOBQ_FEATURE_TX_STATEMENT),
    TEST_ON_STORES(test_coordination_done_statement, .with = JOBQ_FEATURE_TX_STATEMENT),
    /* These three need concurrent writers, and a database file has one at a time. */
    TEST_ON_STORES(test_coordination_open_transaction_blocks_nothing,
                   .with = JOBQ_FEATURE_TX_STATEMENT, .without = JOBQ_FEATURE_FILE),
    TEST_ON_STORES(test_coordination_round_does_not_wait_for_a_key_owner,
                   .with = JOBQ_FEATURE_TX_STATEMENT, .without = JOBQ_FEATURE_FILE),
    TEST_ON_STORES(test_coordination_commit_resolves_duplicates, .with = JOBQ_FEATURE_TX_STATEMENT,
                   .without = JOBQ_FEATURE_FILE),
    {0},
};
