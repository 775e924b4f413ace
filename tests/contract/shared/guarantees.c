/* SPDX-License-Identifier: MIT
 *
 * Tests that every driver must pass for capacity, replacement by unique key, retention, results,
 * metrics, application statements and the audit (rules B4 to B6, F4, N1, N7).
 *
 * The audit reports jobs in an inconsistent state as orphans. `store` is the store under test, and
 * `got` holds the jobs that were reserved last.
 */
#include "contract/shared/guarantees.h"

#include <stdio.h>
#include <string.h>

#include "audit/audit.h"

static jobq_batch output;

static int64_t set_capacity(const char *queue, int64_t value)
{
    jobq_capacity_params l = {.queue = TEXT(queue), .value = value};

    assert_ok(jobq__store_capacity(store, &l));
    return l.capacity;
}

static int push_to(const char *id, const char *queue)
{
    jobq_push item = job_item(id, queue);

    return push_item(&item);
}

/* ---- capacity -------------------------------------------------------------------------------- */

/* Rule B4: dead jobs count towards the capacity, and a full queue never evicts jobs. */
void test_full_queue_rejects_and_never_evicts(void **state)
{
    (void)state;
    assert_int_equal(set_capacity("q", 3), 3);
    assert_int_equal(count_jobs("q").capacity, 3);
    begin_worker("w", 30000);
    push_job("dead", "q");
    reserve_one("w", "q", "dead");
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DEAD), 0);
    push_job("reserved", "q");
    reserve_one("w", "q", "reserved");
    push_job("ready", "q");
    assert_int_equal(push_to("more", "q"), JOBQ_EFULL);
    assert_null(find_job("more"));
    assert_int_equal(push_to("other", "p"), 0);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    assert_int_equal(push_to("more", "q"), 0);
    assert_int_equal(push_to("even more", "q"), JOBQ_EFULL);
    /* A dead job can be retried in a full queue (rule F4). */
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "dead", /* dry_run */ false), 0);
    assert_int_equal(push_to("even more", "q"), JOBQ_EFULL);
    assert_int_equal(set_capacity("q", 0), 0);
    assert_int_equal(push_to("even more", "q"), 0);
}

/* Rule B4: a successor counts towards the capacity. A full queue rejects a new successor and keeps
 * its existing jobs. */
void test_successor_needs_capacity(void **state)
{
    jobq_push item = job_item("first", "q");

    (void)state;
    set_capacity("q", 2);
    begin_worker("w", 30000);
    push_job("gone", "q");
    reserve_one("w", "q", "gone");
    item.unique = TEXT("key");
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    assert_int_equal(push_item(&item), 0);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    reserve_one("w", "q", "first");
    item.id = TEXT("second");
    assert_int_equal(push_item(&item), ITEM_REPLACED);
    assert_string_equal(item.key_owner, "second");
    assert_int_equal(push_to("more", "q"), JOBQ_EFULL);
    assert_ok(jobq__store_push(store, &item, 1)); /* the same again: a duplicate id */
    assert_int_equal(item.result, JOBQ_EEXISTS);
    item.id = TEXT("third");
    assert_int_equal(push_item(&item), ITEM_REPLACED); /* a replacement needs no capacity */
    set_capacity("p", 2);
    push_job("other", "p");
    item = job_item("reserved", "p");
    item.unique = TEXT("key");
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    assert_int_equal(push_item(&item), 0);
    reserve_one("w", "p", "other");
    assert_int_equal(reserve_jobs("w", "p", 1), 1);
    item.id = TEXT("successor");
    assert_int_equal(push_item(&item), JOBQ_EFULL);
    assert_null(find_job("successor"));
    assert_non_null(find_job("other"));
    assert_non_null(find_job("reserved"));
}

/* Rule B4. */
void test_capacity_of_a_batch(void **state)
{
    jobq_push items[4];
    static const char *const ids[] = {"a", "b", "c", "d"};

    (void)state;
    set_capacity("q", 2);
    for (size_t i = 0; i < 4; i++)
        items[i] = job_item(ids[i], i == 1 ? "p" : "q");
    assert_ok(jobq__store_push(store, items, 4));
    assert_int_equal(items[0].result, 0);
    assert_int_equal(items[1].result, 0);
    assert_int_equal(items[2].result, 0);
    assert_int_equal(items[3].result, JOBQ_EFULL);
    assert_int_equal(count_jobs("q").ready, 2);
}

/* ---- unique keys ----------------------------------------------------------------------------- */

static int push_keyed(const char *id, const char *body, int64_t delay_ms, int64_t max_wait_ms)
{
    jobq_push item = job_item(id, "q");

    item.unique = TEXT("key");
    item.body = TEXT(body);
    item.delay_ms = delay_ms;
    item.max_wait_ms = max_wait_ms;
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    return push_item(&item);
}

static void assert_body(const char *id, const char *body)
{
    const jobq_record *job = find_job(id);

    assert_non_null(job);
    assert_int_equal(job->body.n, strlen(body));
    assert_memory_equal(job->body.p, body, job->body.n);
}

/* Rule B6, debounce: the job keeps the id of the first push and takes the body and due time of the
 * last. */
void test_replace_waiting_job(void **state)
{
    (void)state;
    assert_int_equal(push_keyed("first", "1", 60000, 0), 0);
    assert_int_equal(push_keyed("second", "2", 90000, 0), ITEM_REPLACED);
    assert_null(find_job("second"));
    assert_body("first", "2");
    assert_int_equal(count_jobs("q").delayed, 1);
    assert_true(find_job("first")->available_at_ms >= store_now() + 80000);
    assert_int_equal(push_keyed("third", "3", 0, 0), ITEM_REPLACED);
    assert_int_equal(count_jobs("q").ready, 1);
    assert_int_equal(count_jobs("q").delayed, 0);
    assert_body("first", "3");
    reserve_one("w", "q", "first");
    assert_memory_equal(got.first->body.p, "3", 1);
}

/* Replacing a rescued job resets its rescued flag and its counters (rules B6, C5). */
void test_replace_rescued_job(void **state)
{
    (void)state;
    begin_worker("w", 30000);
    assert_int_equal(push_keyed("first", "old", 0, 0), 0);
    reserve_one("w", "q", "first");
    pass_time(31000, 31000);
    maintain_all();
    assert_int_equal(push_keyed("second", "new", 0, 0), ITEM_REPLACED);
    begin_worker("w2", 30000);
    reserve_one("w2", "q", "first");
    assert_false(got.first->was_rescued);
    /* A stall is the rescue of a job that was not recorded as running. */
    assert_int_equal(got.first->counters.stalls, 0);
    assert_int_equal(got.first->counters.crashes, 0);
    assert_int_equal(settle_op("w2", got.first, JOBQ_OP_DONE), 0);
}

typedef enum { ALONE, IN_A_BATCH, BY_THE_COORDINATOR, BY_STATEMENT } push_method;

static void push_by(push_method method, jobq_push item)
{
    char other_id[JOBQ_ID_SIZE];
    jobq_push items[2];
    jobq_batch out = {0};
    jobq_kv_commit commit = {.queue = item.queue, .pushes = &item, .push_count = 1};
    jobq_tx_params params = {.push = &item, .out = &out};

    snprintf(other_id, sizeof(other_id), "other-%s", (const char *)item.id.p);
    items[0] = job_item(other_id, item.queue.p);
    items[0].delay_ms = 3600000;
    items[1] = item;
    if (method == ALONE) {
        assert_true(push_item(&item) >= 0);
    } else if (method == IN_A_BATCH) {
        assert_ok(jobq__store_push(store, items, 2));
        assert_false(find_job(other_id)->tracked);
        assert_int_equal(find_job(other_id)->dedup_ms, 0);
    } else if (method == BY_THE_COORDINATOR) {
        assert_ok(jobq__store_kv_commit(store, &commit));
    } else {
        assert_ok(jobq__store_tx_statement(store, &params));
        contract_run_in_transaction(&params.statement, NULL, /* commit */ true);
    }
    jobq__batch_free(&out);
}

/* In a transaction, a server leaves a push with a unique key to the coordinator. */
static bool can_push_by(push_method method, bool has_key)
{
    const jobq_driver *driver = jobq__store_driver(store);

    if (method == BY_STATEMENT)
        return contract_has(JOBQ_FEATURE_TX_STATEMENT) &&
               (!has_key || driver->tx_dialect->has_single_writer);
    return method != BY_THE_COORDINATOR || !has_key || driver->deferred_queues;
}

/* Returns a job with a new id. Its header begins like a valid one, and then has every byte value,
 * in an order that depends on the job. The last four items stay valid. */
static jobq_push retained_item(const char *key, bool tracked, int64_t dedup_ms)
{
    static const char start[] = "\1m\x82\xa1i\xd3";
    static struct {
        char id[32];
        unsigned char header[sizeof(start) + 256];
    } slots[4], *slot;
    static unsigned count;
    jobq_push item;

    slot = &slots[++count % 4];
    snprintf(slot->id, sizeof(slot->id), "job-%u", count);
    memcpy(slot->header, start, sizeof(start));
    for (unsigned i = 0; i < 256; i++)
        slot->header[sizeof(start) + i] = (unsigned char)(count + i);
    item = job_item(slot->id, "q");
    item.header = jobq__slice(slot->header, sizeof(slot->header));
    item.unique = jobq__slice_text(key);
    item.on_duplicate = key ? JOBQ_DUPLICATE_REPLACE : JOBQ_DUPLICATE_KEEP;
    item.tracked = tracked;
    item.dedup_ms = dedup_ms;
    return item;
}

static void expect_stored(const jobq_record *job, const jobq_push *expected)
{
    assert_non_null(job);
    assert_true(jobq__slice_equal(job->header, expected->header));
    assert_true(jobq__slice_equal(job->body, expected->body));
    assert_int_equal(job->tracked, expected->tracked);
    assert_int_equal(job->dedup_ms, expected->dedup_ms);
}

/* Checks the job while it is ready, reserved and dead. */
static void expect_until_dead(const char *id, const jobq_push *expected)
{
    expect_stored(find_job(id), expected);
    expect_stored(reserve_one("w", "q", id), expected);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DEAD), 0);
    expect_stored(find_job(id), expected);
}

#define YEAR_MS INT64_C(31536000000) /* needs more than 32 bits */

void test_header_and_retention_are_returned_unchanged(void **state)
{
    (void)state;
    begin_worker("w", 600000);
    for (push_method method = ALONE; method <= BY_STATEMENT; method++) {
        for (int i = 0; i < 8 && can_push_by(method, /* has_key */ false); i++) {
            jobq_push item = retained_item(NULL, i & 1, i & 2 ? YEAR_MS : 0);

            item.fresh_id = (i & 4) || method == BY_THE_COORDINATOR;
            push_by(method, item);
            expect_until_dead(item.id.p, &item);
        }
    }
}

/* Rule B6: a replaced job gets the new header byte for byte. It keeps its id and its deduplication
 * window, and is tracked if either push was. */
void test_replace_keeps_retention(void **state)
{
    (void)state;
    begin_worker("w", 600000);
    for (push_method method = ALONE; method <= BY_STATEMENT; method++) {
        for (int i = 0; i < 16 && can_push_by(method, /* has_key */ true); i++) {
            const jobq_push first = retained_item("key", i & 1, i & 2 ? YEAR_MS : 0);
            jobq_push second = retained_item("key", i & 4, i & 8 ? 20000 : 0);
            const jobq_record *found;

            push_by(method, first);
            pass_time(1000, 1000);
            push_by(method, second);
            assert_null(find_job(second.id.p));
            assert_int_equal(count_jobs("q").ready, 1);
            found = find_job(first.id.p);
            if (method != BY_STATEMENT) /* SQLite's own clock is not shifted */
                assert_true(found->deadline_base_ms >= found->enqueued_at_ms + 1000);
            second.tracked |= first.tracked;
            second.dedup_ms = first.dedup_ms;
            expect_until_dead(first.id.p, &second);
        }
    }
    assert_string_equal(audit_orphans("q"), "");
}

/* Rule B6: a successor inherits nothing from the running job, and is replaced like any other. */
void test_successor_has_its_own_retention(void **state)
{
    (void)state;
    begin_worker("w", 600000);
    for (push_method method = ALONE; method <= BY_STATEMENT; method++) {
        for (int i = 0; i < 4 && can_push_by(method, /* has_key */ true); i++) {
            const jobq_push owner = retained_item("key", /* tracked */ true, YEAR_MS);
            const jobq_push successor = retained_item("key", i & 1, 20000);
            jobq_push last = retained_item("key", i & 2, /* dedup_ms */ 0);

            push_by(method, owner);
            reserve_one("w", "q", owner.id.p);
            push_by(method, successor);
            push_by(method, last);
            assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
            pass_time(1000, 1000);
            maintain_without_rescue();
            last.tracked |= successor.tracked;
            last.dedup_ms = successor.dedup_ms;
            expect_until_dead(successor.id.p, &last);
        }
    }
}

static jobq_push keeping_item(void)
{
    jobq_push item = retained_item("key", /* tracked */ true, YEAR_MS);

    item.on_duplicate = JOBQ_DUPLICATE_KEEP;
    return item;
}

static void make_ending(jobq_slice id, bool by_attachment)
{
    jobq_batch out = {0};
    const jobq_kv write = {jobq__slice(&(char){JOBQ_ENDING_KEY}, 1), TEXT("value")};
    jobq_attachments attach = {
        .queue = TEXT("q"), .id = id, .writes = &write, .write_count = 1, .out = &out};
    jobq_cancel_params cancel = {.id = id, .only_reserved = true};

    assert_ok(by_attachment ? jobq__store_attachments(store, &attach)
                            : jobq__store_cancel(store, &cancel));
    jobq__batch_free(&out);
}

/* Rule B6: the first such push waits for the key, and later ones are duplicates of it. */
void test_push_becomes_the_successor_of_an_ending_owner(void **state)
{
    (void)state;
    begin_worker("w", 600000);
    for (push_method method = ALONE; method <= BY_STATEMENT; method++) {
        const bool can_push = method != BY_STATEMENT || can_push_by(method, /* has_key */ true);

        for (int by_attachment = 0; by_attachment < 2 && can_push; by_attachment++) {
            const jobq_push owner = keeping_item(), successor = keeping_item();
            jobq_push later = keeping_item();

            push_by(ALONE, owner);
            reserve_one("w", "q", owner.id.p);
            make_ending(owner.id, by_attachment);
            push_by(method, successor);
            push_by(method, later);
            assert_int_equal(push_item(&later), ITEM_CONFLICT);
            assert_string_equal(later.key_owner, successor.id.p);
            assert_int_equal(settle_op("w", got.first, JOBQ_OP_DEAD), 0);
            maintain_without_rescue();
            expect_until_dead(successor.id.p, &successor);
        }
    }
}

/* An id can be reused in any queue as soon as its retention ends, even before maintenance runs.
 * Rule B5. */
void test_id_is_free_after_retention(void **state)
{
    jobq_push again[] = {job_item("done", "other"), job_item("dead", "other")};

    (void)state;
    begin_worker("w", 30000);
    for (int i = 0; i < 2; i++) {
        jobq_settlement s;

        push_job(again[i].id.p, "q");
        s = settlement(reserve_one("w", "q", NULL), i ? JOBQ_OP_DEAD : JOBQ_OP_DONE);
        s.reason = (uint8_t)i;
        s.keep_ms = 20000;
        assert_int_equal(settle_with("w", &s), 0);
        assert_int_equal(push_item(&again[i]), JOBQ_EEXISTS);
    }
    pass_time(21000, 21000);
    assert_int_equal(push_item(&again[0]), 0);
    assert_int_equal(push_item(&again[1]), 0);
    assert_int_equal(count_jobs("q").dead, 0);
    maintain_all();
    assert_string_equal(audit_orphans("q"), "");
    assert_int_equal(reserve_jobs("w", "other", 3), 2);
}

/* Repeated replacement postpones a job by at most max_wait after its first push. Rule B6. */
void test_replacement_postpones_by_at_most_max_wait(void **state)
{
    (void)state;
    push_keyed("first", "1", 10000, 25000);
    pass_time(9000, 9000);
    assert_int_equal(push_keyed("second", "2", 10000, 25000), ITEM_REPLACED);
    pass_time(9000, 9000);
    assert_int_equal(push_keyed("third", "3", 10000, 25000), ITEM_REPLACED);
    assert_true(find_job("first")->available_at_ms <= store_now() + 7500);
    pass_time(30000, 30000);
    maintain_all();
    /* max_wait has passed, so the job is ready at once. */
    assert_int_equal(push_keyed("fourth", "4", 10000, 25000), ITEM_REPLACED);
    assert_int_equal(count_jobs("q").ready, 1);
    assert_body("first", "4");
}

/* While the key's owner runs, all pushes are merged into one successor. Rule B6. */
void test_pushes_merge_into_one_successor(void **state)
{
    jobq_batch listed = {0};
    jobq_list_params list = {.queue = TEXT("q"), .state = JOB_DELAYED, .limit = 10, .out = &listed};

    (void)state;
    push_keyed("first", "1", 0, 0);
    begin_worker("w", 30000);
    reserve_one("w", "q", "first");
    assert_int_equal(push_keyed("second", "2", 0, 0), ITEM_REPLACED);
    assert_int_equal(push_keyed("third", "3", 0, 0), ITEM_REPLACED);
    assert_null(find_job("third"));
    assert_body("second", "3");
    assert_int_equal(count_jobs("q").delayed, 1);
    assert_int_equal(count_jobs("q").ready, 0);
    maintain_all();
    assert_int_equal(reserve_jobs("v", "q", 10), 0); /* blocked while the owner runs */
    assert_int_equal(find_job("second")->state, JOB_DELAYED);
    assert_ok(jobq__store_list(store, &list));
    assert_int_equal(listed.count, 1);
    list.state = JOB_READY;
    jobq__batch_reset(&listed);
    assert_ok(jobq__store_list(store, &list));
    assert_int_equal(listed.count, 0);
    jobq__batch_free(&listed);
}

/* Rule B6. */
void test_successor_acquires_the_key(void **state)
{
    static const int ops[] = {JOBQ_OP_DONE, JOBQ_OP_DEAD, JOBQ_OP_FREE_KEY};

    (void)state;
    begin_worker("w", 30000);
    for (size_t i = 0; i < 3; i++) {
        char first[16], second[16];

        snprintf(first, sizeof(first), "a%zu", i);
        snprintf(second, sizeof(second), "b%zu", i);
        assert_int_equal(push_keyed(first, "1", 0, 0), 0);
        reserve_one("w", "q", first);
        assert_int_equal(push_keyed(second, "2", 0, 0), ITEM_REPLACED);
        assert_int_equal(settle_op("w", got.first, ops[i]), 0);
        maintain_all();
        reserve_one("w", "q", second);
        assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    }
}

/* A retried job keeps its key. A successor can be cancelled and cleared like any other job. Rule
 * B6. */
void test_cancel_and_clear_successor(void **state)
{
    jobq_cancel_params c = {.id = TEXT("second"), .reason = REASON_CANCELLED};
    jobq_clear_params clearing = {.queue = TEXT("q"), .limit = 10};

    (void)state;
    begin_worker("w", 30000);
    push_keyed("first", "1", 0, 0);
    reserve_one("w", "q", "first");
    assert_int_equal(push_keyed("second", "2", 0, 0), ITEM_REPLACED);
    assert_ok(jobq__store_cancel(store, &c));
    assert_int_equal(c.result, 0);
    assert_int_equal(find_job("second")->state, JOB_DEAD);
    assert_int_equal(push_keyed("third", "3", 0, 0), ITEM_REPLACED);
    assert_ok(jobq__store_clear(store, &clearing));
    assert_int_equal(clearing.cleared, 1);
    assert_int_equal(push_keyed("fourth", "4", 0, 0), ITEM_REPLACED);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_RETRY), 0);
    reserve_one("w", "q", "first");
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    maintain_all();
    reserve_one("w", "q", "fourth");
}

/* With unique_scope until_started, only the job's worker can release the key, and a retry does not
 * reacquire it. Rule B6. */
void test_key_released_at_start(void **state)
{
    jobq_push item = job_item("next", "q");
    jobq_record *job;

    (void)state;
    item.unique = TEXT("key");
    begin_worker("w", 30000);
    push_keyed("first", "1", 0, 0);
    job = reserve_one("w", "q", "first");
    assert_int_equal(push_item(&item), ITEM_CONFLICT);
    assert_int_equal(settle_op("v", job, JOBQ_OP_FREE_KEY), JOBQ_ELEASE);
    assert_int_equal(settle_op("w", job, JOBQ_OP_FREE_KEY), 0);
    assert_int_equal(find_job("first")->state, JOB_RESERVED);
    assert_int_equal(push_item(&item), 0);
    assert_int_equal(settle_op("w", job, JOBQ_OP_RETRY), 0);
    item.id = TEXT("third");
    assert_int_equal(push_item(&item), ITEM_CONFLICT);
    assert_string_equal(item.key_owner, "next");
}

/* ---- retention and results ------------------------------------------------------------------- */

/* Rule F4. */
void test_finished_jobs_expire_after_retention(void **state)
{
    jobq_settlement s;

    (void)state;
    begin_worker("w", 3600000);
    for (int i = 0; i < 2; i++) {
        push_job(i ? "short" : "long", "q");
        s = settlement(reserve_one("w", "q", i ? "short" : "long"), JOBQ_OP_DEAD);
        s.keep_ms = i ? 10000 : 100000;
        assert_int_equal(settle_with("w", &s), 0);
    }
    assert_true(find_job("short")->keep_until_ms > store_now());
    pass_time(11000, 11000);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "short", /* dry_run */ false),
                     JOBQ_ELIMIT);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "long", /* dry_run */ true), 0);
    maintain_all();
    assert_null(find_job("short"));
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "long", /* dry_run */ false), 0);
    pass_time(100000, 100000);
    maintain_all();
    assert_non_null(find_job("long")); /* retrying cleared its expiry */
}

/* Rule N7: the store keeps a running job's progress and a finished job's result. */
void test_progress_and_result(void **state)
{
    jobq_settlement s;

    (void)state;
    push_job("a", "q");
    begin_worker("w", 30000);
    reserve_one("w", "q", "a");
    s = settlement(got.first, JOBQ_OP_PROGRESS);
    s.stored_result = TEXT("half");
    assert_int_equal(settle_with("w", &s), 0);
    assert_memory_equal(find_job("a")->stored_result.p, "half", 4);
    assert_int_equal(find_job("a")->state, JOB_RESERVED);
    assert_int_equal(settle_with("v", &s), JOBQ_ELEASE);
    s.op = JOBQ_OP_DONE;
    s.keep_ms = 10000;
    s.stored_result = TEXT("whole");
    assert_int_equal(settle_with("w", &s), 0);
    assert_int_equal(find_job("a")->state, JOB_DONE);
    assert_memory_equal(find_job("a")->stored_result.p, "whole", 5);
    pass_time(11000, 11000);
    maintain_all();
    assert_null(find_job("a"));
}

/* Reporting progress or releasing the key leaves the job reserved under the same token. Rule N7. */
void test_progress_keeps_the_token(void **state)
{
    jobq_batch reserved = {0};
    jobq_settlement s;

    (void)state;
    assert_int_equal(push_keyed("a", "1", 0, 0), 0);
    begin_worker("w", 30000);
    s = settlement(reserve_one("w", "q", "a"), JOBQ_OP_PROGRESS);
    s.stored_result = TEXT("half");
    for (int i = 0; i < 2; i++) {
        assert_int_equal(settle_with("w", &s), 0);
        assert_int_equal(settle_op("w", got.first, JOBQ_OP_FREE_KEY), 0);
    }
    assert_ok(jobq__store_list_reserved(store, TEXT("w"), &reserved));
    assert_int_equal(reserved.count, 1);
    assert_true(jobq__token_equal(reserved.first->token, got.first->token));
    assert_int_equal(settle_op("w", reserved.first, JOBQ_OP_DONE), 0);
    jobq__batch_free(&reserved);
    assert_null(find_job("a"));
}

/* A tombstone is a done job that is kept only so that its id stays in use. Rule B5. */
void test_tombstone_has_no_body(void **state)
{
    jobq_settlement s;

    (void)state;
    push_job("a", "q");
    begin_worker("w", 30000);
    s = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    s.keep_ms = 10000;
    s.keep_tombstone = true;
    assert_int_equal(settle_with("w", &s), 0);
    assert_int_equal(find_job("a")->body.n, 0);
    assert_int_equal(push_to("a", "q"), JOBQ_EEXISTS);
}

/* ---- the activity log ------------------------------------------------------------------------ */

static jobq_activity activity_entry(uint8_t kind, const char *queue, int64_t at_ms,
                                    const char *label, int64_t weight)
{
    return (jobq_activity){.kind = kind,
                           .queue = jobq__slice_text(queue),
                           .at_ms = at_ms,
                           .label = jobq__slice_text(label),
                           .weight = weight,
                           .data = TEXT("")};
}

/* Checks the labels that a read returns, concatenated. */
static void expect_activity(uint8_t kind, const char *queue, int64_t from_ms, int64_t weight,
                            const char *expected)
{
    jobq_batch out = {0};
    jobq_activity_range range = {kind, jobq__slice_text(queue), from_ms, weight, &out, NULL, 0};
    jobq__buf labels = {0};

    assert_ok(jobq__store_read_activity(store, &range));
    for (const jobq_activity *entry = range.entries; entry; entry = entry->next)
        jobq__buf_add(&labels, entry->label.p, entry->label.n);
    assert_string_equal(jobq__buf_text(&labels), expected);
    jobq__buf_free(&labels);
    jobq__batch_free(&out);
}

/* Rule N1. */
void test_metrics_keep_a_queue_listed(void **state)
{
    jobq_activity entry = activity_entry(JOBQ_ACTIVITY_METRICS, "q", store_now(), "", 1);

    (void)state;
    push_job("a", "q");
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE), 0);
    assert_ok(jobq__store_deregister(store, TEXT("w")));
    assert_ok(jobq__store_add_activity(store, &entry, 1));
    pass_time(2 * 3600000, 0);
    maintain_all();
    jobq__batch_reset(&output);
    assert_ok(jobq__store_queues(store, &output));
    assert_int_equal(output.count, 1);
}

/* Rules N1, N9. */
void test_added_activity_accumulates(void **state)
{
    const int64_t now = store_now(), large = INT64_C(1) << 40;
    jobq_activity entries[] = {activity_entry(1, "q {1}", now - 1, "", 1),
                               activity_entry(1, "q {1}", now, "", 7)};
    jobq_batch out = {0};
    jobq_activity_range range = {.kind = 1, .from_ms = now - 1, .weight = 100, .out = &out};
    const jobq_activity *found;

    (void)state;
    entries[1].label = jobq__slice("a\0 \xff\n", 5);
    entries[1].data = jobq__slice("1 \0\xfe\n", 5);
    entries[1].peak = 9;
    for (int i = 0; i < JOBQ_ACTIVITY_SUMS; i++)
        entries[1].sums[i] = large + i;
    assert_ok(jobq__store_add_activity(store, entries, 2));
    entries[1].peak = 8;
    assert_ok(jobq__store_add_activity(store, &entries[1], 1));
    assert_ok(jobq__store_read_activity(store, &range));
    found = range.entries;
    assert_true(found && found->next && !found->next->next);
    assert_true(jobq__slice_equal(found->queue, entries[1].queue));
    assert_true(jobq__slice_equal(found->label, entries[1].label));
    assert_true(jobq__slice_equal(found->data, entries[1].data));
    assert_int_equal(found->at_ms, now);
    assert_int_equal(found->weight, 7);
    assert_int_equal(found->peak, 9);
    for (int i = 0; i < JOBQ_ACTIVITY_SUMS; i++)
        assert_int_equal(found->sums[i], 2 * (large + i));
    assert_int_equal(found->next->label.n + found->next->data.n, 0);
    jobq__batch_free(&out);
}

/* Rule N9. */
void test_activity_is_paged_by_time_and_popped_oldest_first(void **state)
{
    const int64_t now = store_now();
    jobq_activity entries[] = {
        activity_entry(0, "p", now - 9, "a", 1), activity_entry(0, "q", now - 5, "b", 1),
        activity_entry(0, "q", now - 3, "c", 10), activity_entry(0, "q", now - 2, "d", 1),
        activity_entry(1, "q", now - 9, "z", 1)};
    jobq_batch out = {0};
    jobq_activity_range range = {.before_ms = now - 3, .weight = 2, .out = &out};

    (void)state;
    entries[1].sums[1] = 7;
    entries[1].data = jobq__slice_text("data");
    assert_ok(jobq__store_add_activity(store, entries, 5));
    assert_ok(jobq__store_read_activity(store, &range));
    assert_int_equal(range.entries->at_ms, now - 5);
    range.queue = entries[1].queue;
    assert_ok(jobq__store_read_activity(store, &range));
    assert_int_equal(range.entries->at_ms, now - 5);

    assert_ok(jobq__store_pop_activity(store, &range));
    assert_int_equal(range.entries->sums[1], 7);
    assert_int_equal(range.entries->data.n, 0);
    assert_int_equal(range.entries->next->at_ms, now - 3);
    assert_null(range.entries->next->next);
    expect_activity(0, NULL, 0, 100, "da");
    expect_activity(1, NULL, 0, 100, "z");
    jobq__batch_free(&out);
}

void test_activity_is_read_and_trimmed_by_weight_and_age(void **state)
{
    const int64_t now = store_now();
    const jobq_activity entries[] = {
        activity_entry(0, "p", now - 9, "a", 1),  activity_entry(0, "p", now - 4, "c", 1),
        activity_entry(0, "q", now - 5, "b", 1),  activity_entry(0, "q", now - 3, "d", 10),
        activity_entry(0, "q", now - 2, "e", 10), activity_entry(0, "q", now - 2, "f", 10),
        activity_entry(1, "q", now - 9, "z", 1)};

    (void)state;
    assert_ok(jobq__store_add_activity(store, entries, 7));
    expect_activity(0, "q", 0, 20, "fe");
    expect_activity(0, "q", 0, 21, "fed");
    expect_activity(0, "p", now - 4, 100, "c");
    expect_activity(0, "none", 0, 100, "");
    assert_ok(
        jobq__store_trim_activity(store, &(jobq_activity_range){.queue = TEXT("q"), .weight = 21}));
    expect_activity(0, "q", 0, 100, "fed");
    assert_ok(
        jobq__store_trim_activity(store, &(jobq_activity_range){.queue = TEXT("q"), .weight = 10}));
    expect_activity(0, NULL, 0, 100, "fca");
    expect_activity(0, NULL, 0, 11, "fc");
    assert_ok(jobq__store_trim_activity(store, &(jobq_activity_range){.from_ms = now - 4}));
    expect_activity(0, NULL, 0, 100, "fc");
    expect_activity(0, "p", 0, 100, "c");
    expect_activity(1, NULL, 0, 100, "z");
}

/* ---- audit and diagnostics ------------------------------------------------------------------- */

const char *audit_orphans(const char *queue)
{
    return audit_store(store, queue);
}

const char *diagnose_findings(int severity)
{
    static char findings[2000];
    jobq_diagnose_params e = {.out = &output};
    size_t n = 0;

    findings[0] = '\0';
    jobq__batch_reset(&output);
    jobq__store_diagnose(store, &e);
    for (const jobq_finding_record *r = e.findings; r; r = r->next)
        if (r->severity == severity && n < sizeof(findings))
            n +=
                (size_t)snprintf(findings + n, sizeof(findings) - n, "%s: %s; ", r->check, r->text);
    return findings;
}

static void settle_as(const char *id, int op, int64_t keep_ms)
{
    jobq_settlement s;

    push_job(id, "q");
    s = settlement(reserve_one("w", "q", id), op);
    s.keep_ms = keep_ms;
    assert_int_equal(settle_with("w", &s), 0);
}

/* Every operation leaves a job in exactly one state. */
void test_each_job_is_in_one_state(void **state)
{
    jobq_push later = job_item("later", "q");
    jobq_cancel_params c = {.reason = REASON_CANCELLED};

    (void)state;
    begin_worker("w", 3600000);
    settle_as("dead", JOBQ_OP_DEAD, 0);
    settle_as("done", JOBQ_OP_DONE, 1000000);
    settle_as("gone", JOBQ_OP_DONE, 0);
    later.delay_ms = 1000000;
    push_item(&later);
    push_keyed("owner", "1", 0, 0);
    reserve_one("w", "q", "owner");
    assert_int_equal(push_keyed("successor", "2", 0, 0), ITEM_REPLACED);
    push_job("retried", "q");
    assert_int_equal(settle_op("w", reserve_one("w", "q", "retried"), JOBQ_OP_RETRY), 0);
    push_job("ready", "q");
    push_job("else", "p");
    assert_string_equal(audit_orphans("q"), "");
    c.id = TEXT("successor");
    assert_ok(jobq__store_cancel(store, &c)); /* dead, while another job holds its key */
    assert_string_equal(audit_orphans("q"), "");
}

void test_job_is_in_one_state_after_lease_expiry(void **state)
{
    (void)state;
    push_job("a", "q");
    begin_worker("w", 1000);
    reserve_one("w", "q", "a");
    pass_time(2000, 2000);
    assert_string_equal(audit_orphans("q"), "");
    maintain_all();
    assert_string_equal(audit_orphans("q"), "");
}

/* Rule N5: every finding has a check name and a description, and has advice unless it is OK. */
void test_findings_have_a_description_and_advice(void **state)
{
    jobq_diagnose_params e = {.out = &output};
    size_t n = 0;

    (void)state;
    push_job("a", "q");
    jobq__batch_reset(&output);
    assert_ok(jobq__store_diagnose(store, &e));
    for (const jobq_finding_record *r = e.findings; r; r = r->next, n++) {
        print_message("%d %s: %s%s%s\n", r->severity, r->check, r->text, r->advice ? " -> " : "",
                      r->advice ? r->advice : "");
        assert_true(r->check && *r->check && r->text && *r->text);
        assert_true(r->severity == JOBQ_DIAGNOSE_OK || r->advice);
    }
    assert_true(n > 0);
}

/* If a queue is given, only that queue is searched. */
void test_find_with_a_queue(void **state)
{
    jobq_batch out = {0};

    (void)state;
    push_job("a", "q");
    assert_ok(jobq__store_find(store, TEXT("q"), TEXT("a"), &out));
    assert_memory_equal(out.first->id.p, "a", 1);
    assert_code(jobq__store_find(store, TEXT("p"), TEXT("a"), &out), JOBQ_ENOTFOUND);
    assert_ok(jobq__store_find(store, jobq__slice(NULL, 0), TEXT("a"), &out));
    jobq__batch_free(&out);
}

void test_find_returns_each_existing_job_once(void **state)
{
    enum { IDS = 400 };
    static const char *const queues[] = {"p", "q", "r", NULL /* no job */};
    char names[IDS][8];
    jobq_slice ids[IDS];
    jobq_batch out = {0};

    (void)state;
    for (int i = 0; i < IDS; i++) {
        snprintf(names[i], sizeof(names[i]), "j%d", i);
        ids[i] = TEXT(names[i]);
        if (queues[i % 4])
            push_job(names[i], queues[i % 4]);
    }
    assert_ok(jobq__store_find_many(store, ids, 0, /* omits_large */ false, &out));
    assert_ok(jobq__store_find_many(store, &ids[3], 1, /* omits_large */ false, &out));
    assert_int_equal(out.count, 0);

    assert_ok(jobq__store_find_many(store, ids, IDS, /* omits_large */ true, &out));
    for (int i = 0; i < IDS; i++) {
        int found = 0;

        for (const jobq_record *job = out.first; job; job = job->next)
            found += jobq__slice_equal(job->id, ids[i]);
        assert_int_equal(found, queues[i % 4] ? 1 : 0);
    }
    assert_code(jobq__store_find(store, (jobq_slice){0}, ids[3], &out), JOBQ_ENOTFOUND);
    jobq__batch_free(&out);
}
