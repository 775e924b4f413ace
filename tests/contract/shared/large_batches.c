/* SPDX-License-Identifier: MIT
 *
 * Tests that every driver must pass with large batches, for which drivers use separate code paths.
 * A rejected item must not affect the rest of its batch.
 *
 * A token identifies one delivery of a job. `store` is the store under test, and `got` holds the
 * jobs that were reserved last.
 */
#include "contract/shared/contract.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { BATCH_SIZE = 1500 };

typedef struct {
    char id[24], body[48], key[24];
} item_strings;

/* ---- push ------------------------------------------------------------------------------------ */

/* Indexes of the items that are rejected. */
enum {
    EXISTING_ID = 100,
    DUPLICATE_ID = 101,
    KEY_IN_USE = 300,
    DUPLICATE_KEY = 520,
    LAST = BATCH_SIZE - 1
};

static int expected_result(size_t i)
{
    switch (i) {
    case 0:
    case EXISTING_ID:
    case DUPLICATE_ID:
    case LAST:
        return JOBQ_EEXISTS;
    case KEY_IN_USE:
    case DUPLICATE_KEY:
        return ITEM_CONFLICT;
    default:
        return 0;
    }
}

static const char *expected_key_owner(size_t i)
{
    if (expected_result(i) != ITEM_CONFLICT)
        return "";
    return i == KEY_IN_USE ? "owner" : "job-0519";
}

/* Delays both isolated items and runs of items, using two different due times. */
static int64_t delay_of(size_t i)
{
    return i % 7 == 3 || i / 20 % 5 == 1 ? i / 10 % 2 ? 900000 : 600000 : 0;
}

static void fill_item(jobq_push *item, item_strings *strings, size_t i)
{
    snprintf(strings->id, sizeof(strings->id), "job-%04zu",
             i == DUPLICATE_ID ? 50
             : i == LAST       ? LAST - 1
                               : i);
    snprintf(strings->body, sizeof(strings->body), "%zu%.*s", i, (int)(i % 40),
             "\xff{}?'\"\\ä%s\n            ....");
    *item = job_item(strings->id, "q");
    item->body = TEXT(strings->body);
    item->version = 1 + (int32_t)i;
    item->delay_ms = delay_of(i);
    if (i % 3)
        item->header = jobq__slice("\1m", i % 3 == 1 ? 2 : 0); /* else absent */
    if (i % 5 && i != DUPLICATE_KEY - 1)
        return;
    snprintf(strings->key, sizeof(strings->key), "key-%zu",
             i == DUPLICATE_KEY - 1 ? DUPLICATE_KEY : i);
    item->unique = TEXT(strings->key);
}

static void expect_stored(const jobq_push *item, size_t i)
{
    const jobq_record *r = find_job(item->id.p);

    assert_non_null(r);
    assert_int_equal(r->state, delay_of(i) > 0 ? JOB_DELAYED : JOB_READY);
    assert_int_equal(r->version, item->version);
    assert_true(jobq__slice_equal(r->body, item->body));
    assert_true(jobq__slice_equal(r->header, item->header));
    assert_int_equal(r->header.p != NULL, item->header.p != NULL);
    assert_true(jobq__slice_equal(r->unique, item->unique));
}

static void push_conflicting_jobs(void)
{
    jobq_push owner = job_item("owner", "q");

    push_job("job-0000", "other");
    push_job("job-0100", "other");
    owner.unique = TEXT("key-300");
    assert_int_equal(push_item(&owner), 0);
}

/* rule B3: each item of a large batch gets its own result. Accepted items keep their fields and
 * their order (rule C1). */
void test_large_batch_with_rejected_items(void **state)
{
    jobq_push *items = calloc(BATCH_SIZE, sizeof(*items));
    item_strings *strings = calloc(BATCH_SIZE, sizeof(*strings));
    size_t ready = 1, delayed = 0, still_delayed = 0;

    (void)state;
    push_conflicting_jobs();
    for (size_t i = 0; i < BATCH_SIZE; i++)
        fill_item(&items[i], &strings[i], i);
    assert_ok(jobq__store_push(store, items, BATCH_SIZE));
    for (size_t i = 0; i < BATCH_SIZE; i++) {
        if (items[i].result != expected_result(i))
            fail_msg("item %zu: %d, expected %d", i, items[i].result, expected_result(i));
        assert_string_equal(items[i].key_owner, expected_key_owner(i));
        if (items[i].result)
            continue;
        expect_stored(&items[i], i);
        delayed += delay_of(i) > 0;
        still_delayed += delay_of(i) == 900000;
        ready += delay_of(i) == 0;
    }
    assert_int_equal(count_jobs("q").ready, ready);
    assert_int_equal(count_jobs("q").delayed, delayed);
    assert_int_equal(reserve_jobs("w", "q", 60), 60);
    for (const jobq_record *r = got.first; r && r->next; r = r->next)
        assert_true(r == got.first || memcmp(r->id.p, r->next->id.p, r->id.n) < 0);
    pass_time(700000, 0);
    maintain_all();
    assert_int_equal(count_jobs("q").delayed, still_delayed);
    free(items);
    free(strings);
}

/* The capacity of the queue "full". */
enum { CAPACITY = 70 };

static const char *queue_of(size_t i)
{
    static const char *const queues[] = {"q", "full", "p"};

    return queues[i * i / 9 % 3];
}

static int priority_of(size_t i)
{
    return i / 50 % 2 ? 7 : 2;
}

/* Expects the queue's jobs in priority order, then in batch order. */
static void expect_queue_order(const char *queue, size_t max_jobs)
{
    const jobq_record *r = NULL;
    char id[24];

    for (int priority = 7; priority >= 2; priority -= 5)
        for (size_t i = 0, position = 0; i < BATCH_SIZE; i++) {
            if (strcmp(queue_of(i), queue) != 0 || position++ >= max_jobs ||
                priority_of(i) != priority)
                continue;
            if (!r && reserve_jobs("w", queue, BATCH_SIZE))
                r = got.first;
            snprintf(id, sizeof(id), "job-%04zu", i);
            assert_non_null(r);
            assert_memory_equal(r->id.p, id, strlen(id));
            r = r->next;
        }
    assert_null(r);
    assert_int_equal(reserve_jobs("w", queue, BATCH_SIZE), 0);
}

static void push_to_several_queues(int64_t delay_ms)
{
    jobq_capacity_params limit = {.queue = TEXT("full"), .value = CAPACITY};
    jobq_push *items = calloc(BATCH_SIZE, sizeof(*items));
    item_strings *strings = calloc(BATCH_SIZE, sizeof(*strings));
    size_t pushed_to_full = 0;

    assert_ok(jobq__store_capacity(store, &limit));
    for (size_t i = 0; i < BATCH_SIZE; i++) {
        snprintf(strings[i].id, sizeof(strings[i].id), "job-%04zu", i);
        items[i] = job_item(strings[i].id, queue_of(i));
        items[i].priority = (uint8_t)priority_of(i);
        items[i].delay_ms = delay_ms;
    }
    assert_ok(jobq__store_push(store, items, BATCH_SIZE));
    for (size_t i = 0; i < BATCH_SIZE; i++) {
        const bool full = strcmp(queue_of(i), "full") == 0 && pushed_to_full++ >= CAPACITY;

        assert_int_equal(items[i].result, full ? JOBQ_EFULL : 0);
    }
    free(items);
    free(strings);
}

static void expect_all_queue_orders(void)
{
    expect_queue_order("q", BATCH_SIZE);
    expect_queue_order("p", BATCH_SIZE);
    expect_queue_order("full", CAPACITY);
}

/* rules B4, C1: a large batch spans several queues and priorities, and one queue fills up partway.
 * Every accepted job is delivered once, in order. */
void test_large_batch_order(void **state)
{
    (void)state;
    push_to_several_queues(0);
    expect_all_queue_orders();
}

/* rules B4, C1: the same holds for delayed jobs. */
void test_large_delayed_batch_order(void **state)
{
    (void)state;
    push_to_several_queues(600000);
    assert_int_equal(reserve_jobs("w", "q", 1), 0);
    pass_time(700000, 0);
    maintain_all();
    maintain_all(); /* each call promotes at most 1000 jobs */
    expect_all_queue_orders();
}

/* rule B6: an item can replace an earlier job of the same batch. That job is delivered once, and
 * the others are unaffected. */
void test_replacement_within_a_batch(void **state)
{
    jobq_push *items = calloc(BATCH_SIZE, sizeof(*items));
    item_strings *strings = calloc(BATCH_SIZE, sizeof(*strings));
    size_t n, delivered = 0;

    (void)state;
    for (size_t i = 0; i < BATCH_SIZE; i++) {
        snprintf(strings[i].id, sizeof(strings[i].id), "job-%04zu", i);
        snprintf(strings[i].body, sizeof(strings[i].body), "body of %zu", i);
        items[i] = job_item(strings[i].id, "q");
        items[i].body = TEXT(strings[i].body);
        /* In each hundred, item 60 replaces item 3, which is 57 positions earlier. */
        if (i % 100 == 3 || i % 100 == 60) {
            snprintf(strings[i].key, sizeof(strings[i].key), "key-%zu", i / 100);
            items[i].unique = TEXT(strings[i].key);
            items[i].on_duplicate = JOBQ_DUPLICATE_REPLACE;
        }
    }
    assert_ok(jobq__store_push(store, items, BATCH_SIZE));
    for (size_t i = 0; i < BATCH_SIZE; i++) {
        const bool replaces = i % 100 == 60;

        assert_int_equal(items[i].result, replaces ? ITEM_REPLACED : 0);
        assert_string_equal(items[i].key_owner, replaces ? strings[i - 57].id : "");
    }
    assert_int_equal(count_jobs("q").ready, BATCH_SIZE - BATCH_SIZE / 100);
    for (size_t i = 3; i < BATCH_SIZE; i += 100)
        assert_true(jobq__slice_equal(find_job(strings[i].id)->body, items[i + 57].body));
    while (delivered < BATCH_SIZE && (n = reserve_jobs("w", "q", BATCH_SIZE)) > 0)
        delivered += n;
    assert_int_equal(delivered, BATCH_SIZE - BATCH_SIZE / 100);
    free(items);
    free(strings);
}

/* rule B3: about half of the batch is rejected as duplicates, and all of it on the second push. */
void test_large_batch_of_duplicates(void **state)
{
    jobq_push *items = calloc(BATCH_SIZE, sizeof(*items));
    item_strings *strings = calloc(BATCH_SIZE, sizeof(*strings));
    size_t stored = 0;

    (void)state;
    for (size_t i = 0; i < BATCH_SIZE; i++) {
        snprintf(strings[i].id, sizeof(strings[i].id), "job-%zu", i % 97 ? i / 2 : i + BATCH_SIZE);
        items[i] = job_item(strings[i].id, "q");
    }
    for (int pass = 0; pass < 2; pass++) {
        assert_ok(jobq__store_push(store, items, BATCH_SIZE));
        for (size_t i = 0; i < BATCH_SIZE; i++)
            if (pass || items[i].result)
                assert_int_equal(items[i].result, JOBQ_EEXISTS);
            else
                stored++;
        assert_int_equal(count_jobs("q").ready, stored);
    }
    assert_in_range(stored, BATCH_SIZE / 2, BATCH_SIZE / 2 + BATCH_SIZE / 97 + 1);
    free(items);
    free(strings);
}

/* ---- settle ---------------------------------------------------------------------------------- */

enum { SETTLED_JOBS = 400, REQUEUED = 3 };

static void push_consecutive_jobs(void)
{
    jobq_push *items = calloc(SETTLED_JOBS, sizeof(*items));
    item_strings *strings = calloc(SETTLED_JOBS, sizeof(*strings));

    for (size_t i = 0; i < SETTLED_JOBS; i++) {
        snprintf(strings[i].id, sizeof(strings[i].id), "job-%04zu", i);
        items[i] = job_item(strings[i].id, "q");
    }
    assert_ok(jobq__store_push(store, items, SETTLED_JOBS));
    free(items);
    free(strings);
}

static void settle_many(const char *worker, jobq_settlement *s, size_t n)
{
    jobq_exchange x = {.worker = TEXT(worker), .lease_ms = 30000, .settle = s, .settle_count = n};

    assert_ok(jobq__store_exchange(store, &x));
    assert_true(x.settled);
}

/* Pushes and reserves SETTLED_JOBS jobs, and fills `s` with their completions. */
static void reserve_consecutive_jobs(jobq_batch *all, jobq_settlement *s)
{
    size_t n = 0;

    push_consecutive_jobs();
    while (reserve_jobs("w", "q", SETTLED_JOBS - n) > 0)
        for (const jobq_record *r = got.first; r; r = r->next, n++) {
            s[n] = settlement(r, JOBQ_OP_DONE);
            s[n].id = jobq_batch_copy(all, r->id.p, r->id.n);
            s[n].queue = TEXT("q");
        }
    assert_int_equal(n, SETTLED_JOBS);
}

/* Requeues three jobs and reserves them again, which makes their old tokens stale. */
static void redeliver(const jobq_settlement *s, const size_t *indexes, const char *worker)
{
    jobq_settlement requeues[REQUEUED];

    for (int i = 0; i < REQUEUED; i++) {
        requeues[i] = s[indexes[i]];
        requeues[i].op = JOBQ_OP_REQUEUE;
    }
    settle_many("w", requeues, REQUEUED);
    assert_int_equal(reserve_jobs(worker, "q", SETTLED_JOBS), REQUEUED);
}

static void expect_stale_in_batch(const char *worker)
{
    static const size_t stale[REQUEUED] = {7, 150, SETTLED_JOBS - 1};
    jobq_settlement *s = calloc(SETTLED_JOBS, sizeof(*s));
    jobq_batch all = {0};

    reserve_consecutive_jobs(&all, s);
    redeliver(s, stale, worker);
    settle_many("w", s, SETTLED_JOBS);
    for (size_t i = 0; i < SETTLED_JOBS; i++) {
        const bool rejected = i == stale[0] || i == stale[1] || i == stale[2];

        if (s[i].result != (rejected ? JOBQ_ELEASE : 0))
            fail_msg("settlement %zu has result %d", i, s[i].result);
    }
    assert_int_equal(count_jobs("q").reserved, REQUEUED);
    for (const jobq_record *r = got.first; r; r = r->next)
        assert_int_equal(settle_op(worker, r, JOBQ_OP_DONE), 0);
    assert_int_equal(count_jobs("q").reserved, 0);
    jobq__batch_free(&all);
    free(s);
}

/* rule C3: a stale token within a large batch is rejected. Its job stays reserved, whether it was
 * redelivered to the same worker or another one. */
void test_stale_token_in_a_large_batch(void **state)
{
    (void)state;
    expect_stale_in_batch("other");
    expect_stale_in_batch("w");
}

/* rule C3: if a batch settles a delivery twice, the first settlement wins. Adjacent jobs that are
 * not in the batch stay reserved. */
void test_duplicate_settlement_in_a_batch(void **state)
{
    jobq_settlement *s = calloc(SETTLED_JOBS, sizeof(*s));
    jobq_batch all = {0};

    (void)state;
    reserve_consecutive_jobs(&all, s);
    s[200] = s[100]; /* leaves job 200 unsettled */
    s[SETTLED_JOBS - 1] = s[SETTLED_JOBS - 2];
    settle_many("w", s, SETTLED_JOBS);
    for (size_t i = 0; i < SETTLED_JOBS; i++)
        if (s[i].result != (i == 200 || i == SETTLED_JOBS - 1 ? JOBQ_ELEASE : 0))
            fail_msg("settlement %zu has result %d", i, s[i].result);
    assert_int_equal(count_jobs("q").reserved, 2);
    assert_int_equal(find_job("job-0200")->state, JOB_RESERVED);
    assert_int_equal(find_job("job-0399")->state, JOB_RESERVED);
    jobq__batch_free(&all);
    free(s);
}

/* Settles `finished` (may be NULL) and reports `next` as running. Returns whether the store saved
 * that report. */
static bool start_next(jobq_settlement *finished, const jobq_settlement *next)
{
    jobq_exchange x = {.worker = TEXT("w"),
                       .lease_ms = 1000,
                       .settle = finished,
                       .settle_count = finished != NULL,
                       .running = &next->token,
                       .running_count = 1};

    assert_ok(jobq__store_exchange(store, &x));
    return x.running_stored;
}

/* In an exchange, a worker can tell the store which of its reserved jobs are running. When the
 * lease expires, only those jobs count as crashed. Rule C5. */
void test_only_started_jobs_count_as_crashed(void **state)
{
    static const char *const ids[] = {"done", "kept", "running", "prefetched"};
    jobq_settlement jobs[4];
    size_t n = 0;

    (void)state;
    for (size_t i = 0; i < 4; i++)
        push_job(ids[i], "q");
    begin_worker("w", 1000);
    assert_int_equal(reserve_jobs("w", "q", 4), 4);
    for (const jobq_record *record = got.first; record; record = record->next)
        jobs[n++] = settlement(record, JOBQ_OP_DONE);
    jobs[1].keep_ms = 3600000;
    assert_true(start_next(NULL, &jobs[0]));
    assert_true(start_next(&jobs[0], &jobs[1]));
    assert_true(start_next(&jobs[1], &jobs[2]));
    pass_time(60000, 60000);
    assert_int_equal(maintain_all().handled, 2);
    assert_false(start_next(NULL, &jobs[3]));
    assert_null(find_job("done"));
    assert_int_equal(find_job("running")->counters.crashes, 1);
    assert_int_equal(find_job("prefetched")->counters.crashes, 0);
}
