/* SPDX-License-Identifier: MIT
 *
 * Tests of lanes: peeking at waiting jobs, moving them, and watched jobs
 * (doc/internals/coordination.md).
 */
#include "contract/shared/coordination.h"

#include <jobqueue/inspect.h>
#include <stdio.h>
#include <string.h>

/* Two lanes of the group "g". */
#define X "g\002x"
#define Y "g\002y"

static void push_with_priority(const char *id, const char *group, uint8_t priority)
{
    jobq_push item = grouped_item(id, group, /* journaled */ false);

    item.priority = priority;
    assert_int_equal(push_item(&item), 0);
}

static jobq_push replacing_item(const char *id)
{
    jobq_push item = grouped_item(id, "g", /* journaled */ false);

    item.unique = TEXT("key");
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    return item;
}

/* Each character of `ids` is the id of one job. */
static void expect_peeked(jobq_peek_range range, const char *ids)
{
    char actual[32] = "";

    assert_true(range.count < sizeof(actual));
    for (size_t i = 0; i < range.count; i++)
        actual[i] = *(const char *)range.jobs[i].id.p;
    assert_string_equal(actual, ids);
}

/* Like expect_peeked, for a listing with pages of one job. `group` may be NULL. */
static void expect_listed(const char *group, const char *ids)
{
    jobq_batch batch = {0};
    jobq_list_params list = {.queue = TEXT("q"),
                             .group = jobq__slice_text(group),
                             .state = JOB_BLOCKED,
                             .limit = 1,
                             .out = &batch};
    char actual[32] = "", *end = actual;

    do {
        assert_ok(jobq__store_list(store, &list));
        assert_true(batch.count < sizeof(actual));
        list.after = list.next;
        assert_true(list.last.n <= JOBQ_LIST_CURSOR_MAX);
        for (size_t i = 0; i < list.last.n; i++)
            assert_in_range(((const char *)list.last.p)[i], '!', '~');
    } while (list.after.p);
    for (const jobq_record *job = batch.first; job; job = job->next)
        *end++ = *(const char *)job->id.p;
    assert_string_equal(actual, ids);
    jobq__batch_free(&batch);
}

static void move_all(jobq_peek_range range, const char *lane, uint8_t flags)
{
    static jobq_move moves[JOBQ_KV_MAX_ITEMS];

    for (size_t i = 0; i < range.count; i++)
        moves[i] = move_to(&range.jobs[i], lane, flags);
    commit_moves(moves, range.count);
}

/* ---- peek ------------------------------------------------------------------------------------ */

static void test_coordination_peek_describes_a_job(void **state)
{
    jobq_push item = grouped_item("a", "g", /* journaled */ false);
    const jobq_peeked_job *job;

    (void)state;
    expect_peeked(peek_lane("g", 1), "");
    expect_peeked(peek_admitted(9, 1), "");
    item.header = jobq__slice("h\0h", 3);
    item.priority = 7;
    assert_int_equal(push_item(&item), 0);
    job = peek_lane("g", 1).jobs;
    assert_string_equal(job->id.p, "a");
    assert_string_equal(job->name.p, "test");
    assert_string_equal(job->lane.p, "g");
    assert_true(jobq__slice_equal(job->header, item.header));
    assert_int_equal(job->priority, 7);
    assert_int_equal(job->admission, 0);
    assert_false(job->was_attempted || job->goes_first);
    assert_int_equal(job->enqueued_at_ms, find_job("a")->enqueued_at_ms);
    assert_int_equal(job->available_at_ms, find_job("a")->available_at_ms);
    expect_journal("g:1", "", "");
}

static void test_coordination_peek_reads_bodies_on_request(void **state)
{
    jobq_push item = grouped_item("a", "g", /* journaled */ false);
    jobq_peek_range range = {.lane = TEXT("g"), .limit = 1};
    jobq_batch batch = {0};
    jobq_peek peek = {
        .queue = TEXT("q"), .ranges = &range, .range_count = 1, .with_bodies = true, .out = &batch};

    (void)state;
    item.body = jobq__slice("b\0b", 3);
    assert_int_equal(push_item(&item), 0);
    assert_int_equal(peek_lane("g", 1).jobs->body.n, 0);
    assert_ok(jobq__store_peek(store, &peek));
    assert_true(jobq__slice_equal(range.jobs->body, item.body));
    jobq__batch_free(&batch);
}

static void test_coordination_peek_tells_whether_a_job_was_attempted(void **state)
{
    const jobq_counters counters[] = {{.stalls = 1, .snoozes = 1},
                                      {.failures = 1},
                                      {.crashes = 1},
                                      {.releases = 1},
                                      {.suspensions = 1}};

    (void)state;
    begin_worker("w", 60000);
    push_grouped("a", "g");
    for (size_t i = 0; i < 5; i++) {
        jobq_settlement retry;

        admit("g", 1, ADMITTED);
        retry = settlement(reserve_one("w", "q", "a"), JOBQ_OP_RETRY);
        retry.counters = counters[i];
        assert_int_equal(settle_with("w", &retry), 0);
        maintain_all();
        assert_int_equal(peek_lane("g", 1).jobs->was_attempted, i > 0);
    }
}

static void test_coordination_peek_has_the_order_of_admission(void **state)
{
    jobq_peek_range range;

    (void)state;
    begin_worker("w", 60000);
    push_grouped("a", "g");
    admit("g", 1, ADMITTED);
    push_grouped("c", "g");
    push_grouped("d", "g");
    push_with_priority("b", "g", 9);
    push_grouped("z", "gg");
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_BLOCK), 0);
    expect_peeked(peek_lane("g", 2), "ab");
    range = peek_lane("g", 10);
    expect_peeked(range, "abcd");
    assert_true(range.jobs[0].goes_first && !range.jobs[1].goes_first);
    assert_int_equal(range.jobs[0].priority, 0);
    assert_true(range.jobs[2].sequence < range.jobs[3].sequence);
}

static void test_coordination_peek_and_move_many_lanes(void **state)
{
    enum { LANES = JOBQ_KV_MAX_ITEMS, JOBS = 2 * (LANES - 1) }; /* the last lane is empty */
    static char names[JOBS][8];
    static jobq_push items[JOBS];
    static jobq_move moves[JOBS];
    static jobq_peek_range ranges[LANES];
    jobq_batch batch = {0};
    jobq_peek peek = {.queue = TEXT("q"), .ranges = ranges, .range_count = LANES, .out = &batch};
    jobq_peek_range merged;

    (void)state;
    for (int i = 0; i < JOBS; i++) {
        snprintf(names[i], sizeof(names[i]), "%d", i);
        items[i] = grouped_item(names[i], names[i / 2], /* journaled */ false);
    }
    assert_ok(jobq__store_push(store, items, JOBS));
    for (int i = 0; i < LANES; i++)
        ranges[i] = (jobq_peek_range){.lane = TEXT(names[i]), .limit = 3};
    assert_ok(jobq__store_peek(store, &peek));
    assert_int_equal(ranges[LANES - 1].count, 0);
    for (int i = 0; i < JOBS; i++) {
        assert_int_equal(ranges[i / 2].count, 2);
        moves[JOBS - 1 - i] = move_to(&ranges[i / 2].jobs[i % 2], X, 0);
    }
    discard_journal();
    commit_moves(moves, JOBS);
    expect_journal(X ":1998", "", "");
    merged = peek_lane(X, LANES);
    assert_int_equal(merged.count, LANES);
    for (int i = 0; i < LANES; i++)
        assert_string_equal(merged.jobs[i].id.p, names[i]);
    jobq__batch_free(&batch);
    contract_check();
}

static void test_coordination_peek_finds_admitted_jobs_that_wait(void **state)
{
    (void)state;
    begin_worker("w", 60000);
    begin_worker("lost", 1000);
    push_with_priority("r", "g", 4);
    push_with_priority("s", "g", 3);
    push_with_priority("a", "g", 3);
    push_with_priority("b", "g", 1);
    push_with_priority("c", "g", 0);
    push_with_priority("p", NULL, 1);
    admit("g", 4, ADMITTED | RATE_LIMITED);
    reserve_one("lost", "q", "r");
    reserve_one("w", "q", "s");
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_REQUEUE), 0);
    pass_time(5000, 5000);
    maintain_all();
    assert_true(find_job("r")->was_rescued);
    expect_peeked(peek_admitted(0, 10), "");
    expect_peeked(peek_admitted(1, 10), "");
    expect_peeked(peek_admitted(3, 10), "b");
    expect_peeked(peek_admitted(9, 1), "b");
    expect_peeked(peek_admitted(9, 10), "ba");
    assert_int_equal(peek_admitted(3, 1).jobs->admission, ADMITTED | RATE_LIMITED);
    assert_string_equal(peek_admitted(3, 1).jobs->lane.p, "g");
}

/* ---- moves ----------------------------------------------------------------------------------- */

static void test_coordination_move_keeps_the_position(void **state)
{
    int64_t available_at_ms;

    (void)state;
    push_grouped("a", "g");
    push_grouped("b", "h");
    push_grouped("c", "g");
    available_at_ms = find_job("a")->available_at_ms;
    discard_journal();
    pass_time(1000, 1000);
    move_all(peek_lane("g", 2), "h", 0);
    expect_journal("h:2", "", "");
    expect_peeked(peek_lane("g", 9), "");
    expect_peeked(peek_lane("h", 9), "abc");
    assert_string_equal(find_job("a")->group.p, "h");
    assert_string_equal(find_job("a")->body.p, "body");
    assert_int_equal(find_job("a")->available_at_ms, available_at_ms);
    assert_int_equal(count_jobs("q").blocked, 3);
    contract_check();
}

static void test_coordination_move_sets_the_position(void **state)
{
    jobq_peek_range range;
    jobq_move moves[3];

    (void)state;
    push_grouped("a", "g");
    push_grouped("b", "g");
    push_grouped("c", "g");
    range = peek_lane("g", 3);
    for (size_t i = 0; i < 3; i++)
        moves[i] = move_to(&range.jobs[i], "g", 0);
    moves[0].available_at_ms += 3600000;
    moves[2].goes_first = true;
    commit_moves(moves, 3);
    range = peek_lane("g", 3);
    expect_peeked(range, "cba");
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(range.jobs[2 - i].available_at_ms, moves[i].available_at_ms);
        assert_int_equal(range.jobs[2 - i].goes_first, moves[i].goes_first);
    }
    contract_check();
}

static void test_coordination_admission_sees_the_moves_of_its_commit(void **state)
{
    const jobq_admission admissions[] = {{.group = TEXT("g"), .count = 1, .flags = ADMITTED},
                                         {.group = TEXT(X), .count = 1, .flags = ADMITTED}};
    jobq_move move;
    jobq_kv_commit commit = {
        .moves = &move, .move_count = 1, .admissions = admissions, .admission_count = 2};

    (void)state;
    push_grouped("a", "g");
    discard_journal();
    move = move_to(peek_lane("g", 1).jobs, X, WATCHED);
    commit.claim = take_claim().claim;
    take_claim();
    assert_int_equal(run_commit(&commit), JOBQ_COMMIT_CLAIM_LOST);
    assert_string_equal(find_job("a")->group.p, "g");
    commit.claim = take_claim().claim;
    assert_int_equal(run_commit(&commit), 0);
    expect_journal(X ":1", "g:-1", "");
    begin_worker("w", 60000);
    assert_int_equal(reserve_one("w", "q", "a")->admission, ADMITTED);
    assert_string_equal(got.first->group.p, X);
    contract_check();
}

static void test_coordination_move_ends_an_admission(void **state)
{
    jobq_peek_range range;
    jobq_move moves[2];

    (void)state;
    begin_worker("w", 60000);
    push_grouped("a", "g");
    push_grouped("b", "g");
    admit("g", 2, ADMITTED | RATE_LIMITED);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_REQUEUE), 0);
    discard_journal();
    range = peek_admitted(1, 9);
    assert_int_equal(range.count, 2);
    for (size_t i = 0; i < 2; i++) {
        moves[i] = move_to(&range.jobs[i], X, WATCHED);
        moves[i].available_at_ms = range.jobs[i].enqueued_at_ms;
    }
    commit_moves(moves, 2);
    expect_journal(X ":2", "g:5>0 g:5>0", "");
    expect_peeked(peek_lane(X, 9), "ab");
    assert_int_equal(count_jobs("q").ready, 0);
    assert_int_equal(reserve_jobs("w", "q", 9), 0);
    contract_check();
    admit(X, 2, ADMITTED);
    assert_int_equal(reserve_one("w", "q", "a")->counters.deliveries, 2);
    assert_int_equal(got.first->fence, 2);
    assert_int_equal(reserve_one("w", "q", "b")->counters.deliveries, 1);
}

static void test_coordination_move_skips_a_blocked_job_that_has_changed(void **state)
{
    jobq_push first = replacing_item("d"), second = replacing_item("e");
    jobq_peek_range range;
    jobq_move move;

    (void)state;
    push_grouped("a", "g");
    push_grouped("b", "g");
    push_grouped("c", "g");
    assert_int_equal(push_item(&first), 0);
    push_grouped("f", "g");
    range = peek_lane("g", 9);
    admit("g", 1, ADMITTED);
    assert_int_equal(cancel_job("b", 0), 0);
    move = move_to(&range.jobs[2], Y, 0);
    commit_moves(&move, 1);
    pass_time(1000, 1000);
    assert_int_equal(push_item(&second), ITEM_REPLACED);
    discard_journal();
    move_all(range, X, 0);
    expect_journal(X ":1", "", "");
    expect_peeked(peek_lane(X, 9), "f");
    contract_check();
}

static void test_coordination_move_skips_a_ready_job_that_has_changed(void **state)
{
    jobq_peek_range range;

    (void)state;
    begin_worker("w", 60000);
    begin_worker("lost", 1000);
    push_grouped("a", "g");
    push_grouped("b", "g");
    push_grouped("c", "g");
    push_grouped("d", "g");
    admit("g", 4, ADMITTED);
    range = peek_admitted(1, 9);
    assert_int_equal(range.count, 4);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE), 0);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "b"), JOBQ_OP_BLOCK), 0);
    reserve_one("lost", "q", "c");
    reserve_one("w", "q", "d");
    pass_time(5000, 5000);
    maintain_all();
    discard_journal();
    move_all(range, X, 0);
    expect_journal("", "", "");
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    contract_check();
}

/* ---- watched jobs ---------------------------------------------------------------------------- */

static void push_watched(void)
{
    jobq_push item = replacing_item("a");

    assert_int_equal(push_item(&item), 0);
    move_first("g", X, WATCHED);
    expect_journal("g:1 " X ":1", "", "");
}

static void test_coordination_watched_job_is_blocked(void **state)
{
    (void)state;
    push_watched();
    assert_int_equal(find_job("a")->state, JOB_BLOCKED);
    assert_int_equal(find_job("a")->admission, WATCHED);
    assert_int_equal(count_jobs("q").blocked, 1);
    assert_int_equal(peek_lane(X, 1).jobs->admission, WATCHED);
    assert_false(peek_lane(X, 1).jobs->goes_first);
    expect_listed(NULL, "a");
    contract_check();
    move_first(X, X, 0);
    expect_journal(X ":1", "", "");
    assert_int_equal(find_job("a")->admission, 0);
}

static void test_coordination_watched_job_reports_its_removal(void **state)
{
    jobq_cancel_params cancel = {.id = TEXT("a"), .deletes = true};
    jobq_clear_params clear = {.queue = TEXT("q"), .limit = 9};
    int result;
    jobq_update_params update = {.action = JOBQ_UPDATE_DELETE,
                                 .states = JOBQ_STATE_BIT(JOBQ_BLOCKED),
                                 .ids = &cancel.id,
                                 .count = 1,
                                 .results = &result};

    (void)state;
    push_watched();
    assert_ok(jobq__store_cancel(store, &cancel));
    expect_journal("", X ":16>0", "");
    push_watched();
    assert_ok(jobq__store_clear(store, &clear));
    expect_journal("", X ":16>0", "");
    push_watched();
    assert_ok(jobq__store_update_jobs(store, &update));
    expect_journal("", X ":16>0", "");
    push_watched();
    assert_int_equal(cancel_job("a", 0), 0);
    expect_journal("", X ":16>0", "");
    assert_int_equal(find_job("a")->admission, 0);
    contract_check();
}

static void test_coordination_watched_job_reports_its_replacement(void **state)
{
    jobq_push item = replacing_item("b");

    (void)state;
    push_watched();
    assert_int_equal(push_item(&item), ITEM_REPLACED);
    expect_journal("g:1", X ":16>0", "");
    assert_int_equal(peek_lane("g", 1).jobs->admission, 0);
    assert_false(peek_lane("g", 1).jobs->goes_first);
    contract_check();
}

static void test_coordination_watched_job_is_restored(void **state)
{
    jobq_batch batch = {0};
    jobq_list_params list = {.queue = TEXT("q"), .state = JOB_BLOCKED, .limit = 9, .out = &batch};

    (void)state;
    push_watched();
    assert_ok(jobq__store_list(store, &list));
    assert_ok(jobq__store_clear(store, &(jobq_clear_params){.queue = TEXT("q"), .limit = 9}));
    discard_journal();
    assert_ok(jobq__store_restore(
        store, &(jobq_restore){.queue = TEXT("q"), .jobs = batch.first, .job_count = 1}));
    expect_journal("", "", "");
    assert_int_equal(peek_lane(X, 1).jobs->admission, WATCHED);
    assert_false(peek_lane(X, 1).jobs->goes_first);
    jobq__batch_free(&batch);
    contract_check();
}

/* ---- the names of lanes ---------------------------------------------------------------------- */

static void test_coordination_listing_a_group_includes_its_lanes(void **state)
{
    (void)state;
    push_grouped("d", "g");
    push_grouped("e", "g");
    push_grouped("c", "g");
    push_grouped("b", "g");
    push_grouped("a", "f");
    push_grouped("f", "g h");
    move_all(peek_lane("g", 2), Y, 0);
    move_first("g", X, 0);
    expect_listed("g", "bcde");
    expect_listed(NULL, "abcdef");
    expect_peeked(peek_lane("g", 9), "b");
}

static void test_coordination_manual_retry_leaves_the_lane(void **state)
{
    (void)state;
    push_watched();
    assert_int_equal(cancel_job("a", 0), 0);
    discard_journal();
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "a", /* dry_run */ false), 0);
    expect_journal("g:1", "", "");
    expect_peeked(peek_lane("g", 9), "a");
    contract_check();
}

static void complete_job(const jobq_record *job, bool in_transaction)
{
    jobq_settlement done = settlement(job, JOBQ_OP_DONE);
    jobq_tx_params params = {.done = &done, .worker = TEXT("w"), .out = &got};

    if (in_transaction) {
        assert_ok(jobq__store_tx_statement(store, &params));
        contract_run_in_transaction(&params.statement, NULL, /* commit */ true);
    } else {
        assert_int_equal(settle_with("w", &done), 0);
    }
}

static void test_coordination_longest_lane(void **state)
{
    char lane[JOBQ_LANE_MAX + 1], expected[JOBQ_LANE_MAX + 16];
    jobq_settlement block;

    (void)state;
    snprintf(lane, sizeof(lane), "g\002%0*d", JOBQ_LANE_MAX - 2, 1);
    begin_worker("w", 60000);
    push_grouped("a", "g");
    pass_time(1000, 1000);
    push_job("b", "q");
    discard_journal();
    move_first("g", lane, 0);
    block = settlement(reserve_one("w", "q", "b"), JOBQ_OP_BLOCK);
    block.group = TEXT(lane);
    assert_int_equal(settle_with("w", &block), 0);
    snprintf(expected, sizeof(expected), "%s:2", lane);
    expect_journal(expected, "", "");
    expect_listed("g", "ab");
    contract_check();
    admit(lane, 2, ADMITTED);
    snprintf(expected, sizeof(expected), "%s:1>0", lane);
    for (int i = 0; i < 2; i++) {
        assert_string_equal(reserve_one("w", "q", NULL)->group.p, lane);
        complete_job(got.first, i == 1 && contract_has(JOBQ_FEATURE_TX_STATEMENT));
        expect_journal("", expected, "");
    }
}

static void test_coordination_queue_has_eight_flags(void **state)
{
    jobq_queue_status status = {0};
    const jobq_slice queue = TEXT("q");
    jobq_exchange exchange = {.worker = TEXT("w"),
                              .lease_ms = 60000,
                              .queues = &queue,
                              .queue_count = 1,
                              .want = 1,
                              .want_bytes = 1024,
                              .status = &status,
                              .out = &got};

    (void)state;
    begin_worker("w", 60000);
    assert_int_equal(store_status(UINT8_MAX, 0).flags, UINT8_MAX);
    assert_ok(jobq__store_exchange(store, &exchange));
    assert_int_equal(status.flags, UINT8_MAX);
    assert_int_equal(take_claim().flags, UINT8_MAX);
}

const struct CMUnitTest coordination_lane_tests[] = {
    cmocka_unit_test(test_coordination_peek_describes_a_job),
    cmocka_unit_test(test_coordination_peek_reads_bodies_on_request),
    cmocka_unit_test(test_coordination_peek_tells_whether_a_job_was_attempted),
    cmocka_unit_test(test_coordination_peek_has_the_order_of_admission),
    cmocka_unit_test(test_coordination_peek_and_move_many_lanes),
    cmocka_unit_test(test_coordination_peek_finds_admitted_jobs_that_wait),
    cmocka_unit_test(test_coordination_move_keeps_the_position),
    cmocka_unit_test(test_coordination_move_sets_the_position),
    cmocka_unit_test(test_coordination_admission_sees_the_moves_of_its_commit),
    cmocka_unit_test(test_coordination_move_ends_an_admission),
    cmocka_unit_test(test_coordination_move_skips_a_blocked_job_that_has_changed),
    cmocka_unit_test(test_coordination_move_skips_a_ready_job_that_has_changed),
    cmocka_unit_test(test_coordination_watched_job_is_blocked),
    cmocka_unit_test(test_coordination_watched_job_reports_its_removal),
    cmocka_unit_test(test_coordination_watched_job_reports_its_replacement),
    cmocka_unit_test(test_coordination_watched_job_is_restored),
    cmocka_unit_test(test_coordination_listing_a_group_includes_its_lanes),
    cmocka_unit_test(test_coordination_manual_retry_leaves_the_lane),
    cmocka_unit_test(test_coordination_longest_lane),
    cmocka_unit_test(test_coordination_queue_has_eight_flags),
    {0},
};
