/* SPDX-License-Identifier: MIT
 *
 * Tests that every driver must pass for restoring jobs and journal entries (jobq_restore).
 */
#include "contract/shared/coordination.h"

#include <jobqueue/inspect.h>
#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <string.h>

enum { HOUR_MS = 3600000 };

static jobq_record record(const char *id, uint8_t state)
{
    const int64_t now = store_now();

    return (jobq_record){.id = TEXT(id),
                         .queue = TEXT("q"),
                         .name = TEXT("test"),
                         .version = 1,
                         .state = state,
                         .group = jobq__slice_text(state == JOB_BLOCKED ? "g" : NULL),
                         .enqueued_at_ms = 1000,
                         .deadline_base_ms = 2000,
                         .available_at_ms = state == JOB_DELAYED ? now + HOUR_MS : 3000,
                         .died_at_ms = state == JOB_DEAD ? 4000 : 0,
                         .reason = state == JOB_DEAD,
                         .keep_until_ms =
                             state == JOB_DEAD || state == JOB_DONE ? now + HOUR_MS : 0};
}

static void restore(const jobq_record *jobs, size_t count)
{
    assert_ok(jobq__store_restore(
        store, &(jobq_restore){.queue = TEXT("q"), .jobs = jobs, .job_count = count}));
}

static const jobq_record *list_state(uint8_t state)
{
    jobq_list_params list = {.queue = TEXT("q"), .state = state, .limit = 10, .out = &got};

    jobq__batch_reset(&got);
    assert_ok(jobq__store_list(store, &list));
    return got.first;
}

#define SAME_NUMBER(field) assert_int_equal(a->field, b->field)
#define SAME_BYTES(field) \
    assert_true(!a->field.p == !b->field.p && jobq__slice_equal(a->field, b->field))

static void expect_same_job(const jobq_record *a, const jobq_record *b)
{
    assert_non_null(a);
    assert_memory_equal(&a->counters, &b->counters, sizeof(a->counters));
    SAME_BYTES(id);
    SAME_BYTES(name);
    SAME_BYTES(header);
    SAME_BYTES(body);
    SAME_BYTES(unique);
    SAME_BYTES(group);
    SAME_BYTES(error);
    SAME_BYTES(stored_result);
    SAME_BYTES(awaited);
    SAME_NUMBER(fence);
    SAME_NUMBER(enqueued_at_ms);
    SAME_NUMBER(deadline_base_ms);
    SAME_NUMBER(available_at_ms);
    SAME_NUMBER(died_at_ms);
    SAME_NUMBER(keep_until_ms);
    SAME_NUMBER(version);
    SAME_NUMBER(priority);
    SAME_NUMBER(state);
    SAME_NUMBER(reason);
    SAME_NUMBER(was_rescued);
    SAME_NUMBER(cancel);
    SAME_NUMBER(admission);
    SAME_NUMBER(journaled);
    SAME_NUMBER(tracked);
    SAME_NUMBER(dedup_ms);
    SAME_NUMBER(unique_role);
    SAME_NUMBER(goes_first);
    SAME_NUMBER(has_attachments);
    SAME_NUMBER(history_count);
    for (size_t i = 0; i < a->history_count; i++)
        SAME_BYTES(history[i]);
}

static void test_restore_keeps_every_field_in_every_state(void **state)
{
    jobq_slice history[] = {TEXT("first"), {"\0\xff", 2}};
    const jobq_kv attachments[] = {{TEXT("a"), TEXT("")}, {{"\xff", 1}, {"\0", 1}}};

    (void)state;
    for (uint8_t s = 0; s < JOBQ_STATES; s++) {
        jobq_record job = record(jobq_state_name(s), s);
        jobq_attachments read = {.queue = job.queue, .id = job.id, .read = true, .out = &got};

        if (s == JOB_RESERVED)
            continue;
        job.counters = (jobq_counters){11, 2, 3, 4, 5, 6, 7, 8, 9, 10};
        job.fence = 12;
        job.dedup_ms = 13;
        job.version = 14;
        job.priority = 7;
        job.header = TEXT("header");
        job.body = jobq__slice("\xff\0", 2);
        job.unique = job.id;
        job.unique_role = job.keep_until_ms ? JOBQ_UNIQUE_NONE : JOBQ_UNIQUE_OWNER;
        job.error = jobq__slice_text(s == JOB_DONE ? NULL : "error");
        job.stored_result = TEXT("");
        job.awaited = jobq__slice_text(s == JOB_DELAYED ? "signal" : NULL);
        job.cancel = s == JOB_READY ? JOBQ_CANCEL_HARD : JOBQ_CANCEL_NONE;
        job.tracked = job.has_attachments = true;
        job.history = history;
        job.attachments = attachments;
        job.history_count = job.attachment_count = 2;
        restore(&job, 1);
        expect_same_job(list_state(s), &job);
        expect_same_job(find_job(job.id.p), &job);
        assert_ok(jobq__store_attachments(store, &read));
        assert_int_equal(read.item_count, 2);
        assert_true(jobq__slice_equal(read.items[1].value, attachments[1].value));
    }
    expect_journal("", "", "");
}

static void test_restore_leaves_due_and_expired_jobs_to_maintenance(void **state)
{
    const jobq_record jobs[] = {record("a", JOB_DELAYED), record("b", JOB_DONE),
                                record("c", JOB_DEAD)};

    (void)state;
    restore(jobs, JOBQ_ARRAY_LENGTH(jobs));
    maintain_all();
    assert_int_equal(reserve_jobs("w", "q", 1), 0);
    pass_time(HOUR_MS + 1000, 0);
    maintain_all();
    assert_null(find_job("b"));
    assert_null(find_job("c"));
    reserve_one("w", "q", "a");
}

static void test_restore_keeps_rescued_and_admitted_jobs_in_order(void **state)
{
    jobq_record jobs[] = {record("d", JOB_READY), record("c", JOB_READY), record("b", JOB_READY),
                          record("a", JOB_READY)};

    (void)state;
    jobs[1].was_rescued = true;
    jobs[1].counters.crashes = 2;
    jobs[3].group = TEXT("g");
    jobs[3].admission = ADMITTED | STARTED;
    jobs[3].journaled = true;
    restore(jobs, JOBQ_ARRAY_LENGTH(jobs));
    expect_same_job(list_state(JOB_READY), &jobs[3]);
    expect_same_job(got.first->next, &jobs[0]);
    expect_same_job(got.first->next->next, &jobs[1]);
    reserve_jobs("w", "q", 9);
    expect_ids("a d c b");
    assert_true(got.first->next->next->was_rescued);
    for (const jobq_record *job = got.first; job; job = job->next) {
        assert_int_equal(job->counters.deliveries, 1);
        assert_int_equal(settle_op("w", job, JOBQ_OP_DONE), 0);
    }
}

static void test_restore_keeps_the_order_of_a_group(void **state)
{
    jobq_record jobs[] = {record("c", JOB_BLOCKED), record("b", JOB_BLOCKED),
                          record("first", JOB_BLOCKED)};

    (void)state;
    jobs[2].goes_first = true;
    restore(jobs, JOBQ_ARRAY_LENGTH(jobs));
    expect_same_job(list_state(JOB_BLOCKED), &jobs[2]);
    expect_ids("first c b");
    admit("g", 1, ADMITTED);
    reserve_one("w", "q", "first");
}

static void test_restore_passes_a_key_from_its_owner_to_its_successor(void **state)
{
    jobq_record jobs[] = {record("released", JOB_READY), record("owner", JOB_READY),
                          record("successor", JOB_DELAYED)};
    jobq_push duplicate = job_item("duplicate", "q");

    (void)state;
    jobs[0].unique = jobs[1].unique = jobs[2].unique = duplicate.unique = TEXT("key");
    jobs[1].unique_role = JOBQ_UNIQUE_OWNER;
    jobs[2].unique_role = JOBQ_UNIQUE_SUCCESSOR;
    jobs[2].available_at_ms = 3000;
    restore(jobs, 2);
    restore(jobs + 2, 1);
    expect_same_job(list_state(JOB_READY), &jobs[0]);
    settle_op("w", reserve_one("w", "q", "released"), JOBQ_OP_DONE);
    maintain_all();
    expect_same_job(list_state(JOB_DELAYED), &jobs[2]);
    assert_int_equal(push_item(&duplicate), ITEM_CONFLICT);
    assert_string_equal(duplicate.key_owner, "owner");
    settle_op("w", reserve_one("w", "q", "owner"), JOBQ_OP_DONE);
    maintain_all();
    reserve_one("w", "q", "successor");
}

static void test_restore_appends_every_kind_of_journal_entry(void **state)
{
    const jobq_journal_entry entries[] = {
        {.kind = JOBQ_JOURNAL_SHORTFALL,
         .group = TEXT("g"),
         .count = 4,
         .old_admission = ADMITTED,
         .mark = INT64_C(1) << 50},
        {.kind = JOBQ_JOURNAL_ARRIVAL, .group = TEXT("g"), .count = 2},
        {.kind = JOBQ_JOURNAL_ARRIVAL, .group = TEXT("g"), .count = 3},
        {.kind = JOBQ_JOURNAL_CHANGE, .group = TEXT("g"), .old_admission = 3, .new_admission = 2},
        {.kind = JOBQ_JOURNAL_CHANGE,
         .event = JOBQ_JOB_EVENT_DEAD,
         .reason = 2,
         .id = TEXT("a"),
         .header = TEXT("a")},
        {.kind = JOBQ_JOURNAL_MESSAGE, .data = TEXT("hello")},
    };
    const jobq_restore params = {
        .queue = TEXT("q"), .entries = entries, .entry_count = JOBQ_ARRAY_LENGTH(entries)};

    (void)state;
    assert_ok(jobq__store_restore(store, &params));
    assert_int_equal(take_claim().entries[0].mark, entries[0].mark);
    expect_journal("g:5", "g:-4 g:3>2", "a:dead=2 hello:message");
}

static void test_restore_source_returns_a_long_journal_in_one_read(void **state)
{
    enum { PAGES = 9, TOTAL = PAGES * JOBQ_KV_MAX_ITEMS };
    static jobq_journal_entry entries[JOBQ_KV_MAX_ITEMS];
    static char groups[JOBQ_KV_MAX_ITEMS][16];
    const jobq_restore params = {
        .queue = TEXT("q"), .entries = entries, .entry_count = JOBQ_ARRAY_LENGTH(entries)};
    jobq_kv_read read = journal_read();

    (void)state;
    for (int page = 0; page < PAGES; page++) {
        for (int i = 0; i < JOBQ_KV_MAX_ITEMS; i++) {
            snprintf(groups[i], sizeof(groups[i]), "%d-%d", page, i);
            entries[i] = (jobq_journal_entry){.group = TEXT(groups[i]), .count = 1};
        }
        assert_ok(jobq__store_restore(store, &params));
    }
    read.max_entries = read.max_arrivals = TOTAL + 1;
    assert_ok(jobq__store_kv_read(store, &read));
    assert_int_equal(read.arrival_count, TOTAL);
}

const struct CMUnitTest restore_tests[] = {
    cmocka_unit_test(test_restore_keeps_every_field_in_every_state),
    cmocka_unit_test(test_restore_leaves_due_and_expired_jobs_to_maintenance),
    cmocka_unit_test(test_restore_keeps_rescued_and_admitted_jobs_in_order),
    cmocka_unit_test(test_restore_keeps_the_order_of_a_group),
    cmocka_unit_test(test_restore_passes_a_key_from_its_owner_to_its_successor),
    cmocka_unit_test(test_restore_appends_every_kind_of_journal_entry),
    cmocka_unit_test(test_restore_source_returns_a_long_journal_in_one_read),
    {0},
};
