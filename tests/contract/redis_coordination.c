/* SPDX-License-Identifier: MIT
 *
 * Tests what only the Redis driver can get wrong about the coordinator's data
 * (doc/internals/coordination.md): the limits of Lua, and the store-wide keys that list the queues
 * and map job ids to them. `store` is the store under test, and `got` holds the jobs that were
 * reserved last.
 */
#include "contract/redis_coordination.h"

#include <stdio.h>
#include <string.h>

#include "driver/common/queue_tag.h"
#include "orchestration/coordinator/round.h"
#include "orchestration/coordinator/txn/outbox.h"

enum { BATCH = JOBQ_KV_MAX_ITEMS, ID_SIZE = 40 };

static jobq_batch output;
static char ids[BATCH][ID_SIZE];

/* The ids descend, so that ordering jobs by id instead of by push order is noticed. */
static jobq_push generated_item(char id[ID_SIZE])
{
    static unsigned serial = 0xffffffff;
    jobq_push item;

    snprintf(id, ID_SIZE, "0190e0a1-0000-7000-8000-0000%08x", serial--);
    jobq__queue_tag(TEXT("q"), id + JOBQ__QUEUE_TAG_OFFSET);
    item = job_item(id, "q");
    item.fresh_id = true;
    return item;
}

void redis_push_grouped(const char *group, size_t count)
{
    static jobq_push items[BATCH];

    for (size_t i = 0; i < count; i++) {
        items[i] = generated_item(ids[i]);
        items[i].group = TEXT(group);
    }
    assert_ok(jobq__store_push(store, items, count));
}

static jobq_kv_read take_claim(int64_t token)
{
    jobq_kv_read read = {.queue = TEXT("q"),
                         .claim = token,
                         .claim_ms = 60000,
                         .max_entries = BATCH,
                         .max_arrivals = BATCH,
                         .max_bytes = 1 << 20,
                         .out = &output};

    jobq__batch_reset(&output);
    assert_ok(jobq__store_kv_read(store, &read));
    assert_false(read.claim_refused);
    return read;
}

jobq_kv_read redis_run_round(jobq_kv_commit *commit)
{
    const jobq_kv_read read = take_claim(1);

    commit->queue = read.queue;
    commit->claim = read.claim;
    commit->entries = read.entries;
    commit->entry_count = read.entry_count;
    commit->arrivals = read.arrivals;
    commit->arrival_count = read.arrival_count;
    assert_ok(jobq__store_kv_commit(store, commit));
    assert_int_equal(commit->result, 0);
    return read;
}

jobq_kv_read redis_admit(const char *group, int64_t count)
{
    const jobq_admission admission = {
        .group = TEXT(group), .count = count, .flags = JOBQ_ADMISSION_ADMITTED};

    return redis_run_round(&(jobq_kv_commit){.admissions = &admission, .admission_count = 1});
}

void redis_add_outbox_message(jobq__txn *txn, void *user_data)
{
    jobq__outbox outbox;

    (void)user_data;
    jobq__outbox_init(&outbox, txn);
    assert_non_null(jobq__outbox_add(&outbox, TEXT("destination")));
    jobq__outbox_store(&outbox);
    assert_ok(jobq__txn_fetch(txn));
    jobq__outbox_free(&outbox);
}

bool redis_deliver_outbox(jobq__store *handle)
{
    jobq__round_params round = {.queue = TEXT("q")};

    assert_ok(jobq__coordinator_run_round(handle, &round));
    assert_true(round.committed);
    return !round.unfinished;
}

/* As Lua numbers, the two tokens would be equal and the mark would be rounded. */
void test_tokens_and_marks_keep_all_bits(void **state)
{
    const jobq_admission admission = {
        .group = TEXT("g"), .count = 1, .mark = INT64_MAX - 2, .flags = JOBQ_ADMISSION_ADMITTED};
    jobq_kv_commit commit = {
        .queue = TEXT("q"), .claim = INT64_MAX - 1, .admissions = &admission, .admission_count = 1};
    jobq_kv_read read;

    (void)state;
    take_claim(INT64_MAX);
    assert_ok(jobq__store_kv_commit(store, &commit));
    assert_int_equal(commit.result, JOBQ_COMMIT_CLAIM_LOST);
    commit.claim = INT64_MAX;
    assert_ok(jobq__store_kv_commit(store, &commit));
    assert_int_equal(commit.result, 0);
    read = take_claim(1);
    assert_int_equal(read.entry_count, 1);
    assert_true(read.entries[0].mark == admission.mark);
}

/* Lua's unpack() accepts fewer values than one call may have keys. */
void test_largest_commit(void **state)
{
    static char names[JOBQ_KV_MAX_KEYS][8];
    static jobq_kv keys[JOBQ_KV_MAX_KEYS];
    jobq_kv_range range = {.from = TEXT("0"), .to = TEXT("a"), .limit = BATCH};
    jobq_kv_read read = {.queue = TEXT("q"),
                         .keys = keys,
                         .key_count = JOBQ_KV_MAX_KEYS,
                         .ranges = &range,
                         .range_count = 1,
                         .max_bytes = 1 << 20,
                         .out = &output};

    (void)state;
    for (int is_deletion = 0; is_deletion < 2; is_deletion++) {
        for (int i = 0; i < JOBQ_KV_MAX_KEYS; i++) {
            snprintf(names[i], sizeof(names[i]), "%d", i);
            keys[i] = (jobq_kv){TEXT(names[i]), is_deletion ? (jobq_slice){0} : TEXT(names[i])};
        }
        redis_run_round(&(jobq_kv_commit){.writes = keys, .write_count = JOBQ_KV_MAX_KEYS});
        assert_ok(jobq__store_kv_read(store, &read));
        for (int i = 0; i < JOBQ_KV_MAX_KEYS; i++)
            assert_true(is_deletion ? !keys[i].value.p
                                    : jobq__slice_equal(keys[i].value, keys[i].key));
        assert_int_equal(range.count, is_deletion ? 0 : BATCH);
        assert_int_equal(range.more, !is_deletion);
    }
}

static void settle_all_reserved(int op)
{
    static jobq_settlement settlements[BATCH];
    jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = settlements};

    for (const jobq_record *record = got.first; record; record = record->next)
        settlements[x.settle_count++] = settlement(record, op);
    assert_ok(jobq__store_exchange(store, &x));
    for (size_t i = 0; i < x.settle_count; i++)
        assert_int_equal(settlements[i].result, 0);
}

/* Each step passes several values per job to one Redis command. */
void test_largest_round_of_grouped_jobs(void **state)
{
    (void)state;
    redis_push_grouped("g", 1); /* creates the stream, which the fast path of a push needs */
    assert_ok(jobq__store_clear(store, &(jobq_clear_params){.queue = TEXT("q"), .limit = 10}));
    redis_push_grouped("g", BATCH);
    for (int pass = 0; pass < 2; pass++) {
        size_t i = 0;

        assert_int_equal(count_jobs("q").blocked, BATCH);
        assert_int_equal(redis_admit("g", BATCH).arrival_count, 1);
        assert_int_equal(reserve_jobs("w", "q", BATCH), BATCH);
        for (const jobq_record *record = got.first; record; record = record->next)
            assert_string_equal(record->id.p, ids[i++]);
        settle_all_reserved(JOBQ_OP_STARTED);
        assert_int_equal(redis_run_round(&(jobq_kv_commit){0}).entry_count, BATCH);
        settle_all_reserved(pass == 0 ? JOBQ_OP_BLOCK : JOBQ_OP_DONE);
    }
    assert_int_equal(redis_run_round(&(jobq_kv_commit){0}).entry_count, BATCH);
    assert_int_equal(count_jobs("q").blocked + count_all_jobs("q"), 0);
}

/* The queue does not exist before the commit, and this handle never serves it. */
void test_jobs_of_a_commit_are_found(void **state)
{
    jobq_push items[] = {generated_item(ids[0]), job_item("untagged", "q")};

    (void)state;
    items[0].delay_ms = 1000;
    redis_run_round(&(jobq_kv_commit){.pushes = &items[0], .push_count = 1});
    assert_non_null(find_job(ids[0]));
    items[1].fresh_id = true;
    redis_run_round(&(jobq_kv_commit){.pushes = &items[1], .push_count = 1});
    assert_non_null(find_job("untagged"));
    pass_time(2000, 2000);
    assert_int_equal(maintain_all().handled, 1);
}

static size_t count_queues_after_cleanup(void)
{
    pass_time(3700000, 3700000);
    maintain_all();
    jobq__batch_reset(&output);
    assert_ok(jobq__store_queues(store, &output));
    return output.count;
}

/* A schedule that runs once a year must outlive the hourly deletion of unused queues. */
void test_queue_with_only_keys_is_kept(void **state)
{
    const jobq_slice message = TEXT("message");
    jobq_kv key = {TEXT("key"), TEXT("")};

    (void)state;
    redis_run_round(&(jobq_kv_commit){.writes = &key, .write_count = 1});
    assert_int_equal(count_queues_after_cleanup(), 1);
    key.value = jobq__slice(NULL, 0);
    redis_run_round(&(jobq_kv_commit){
        .writes = &key, .write_count = 1, .messages = &message, .message_count = 1});
    assert_int_equal(count_queues_after_cleanup(), 1);
    assert_int_equal(redis_run_round(&(jobq_kv_commit){0}).entry_count, 1);
    assert_int_equal(count_queues_after_cleanup(), 0);
    key.value = TEXT("again");
    redis_run_round(&(jobq_kv_commit){.writes = &key, .write_count = 1});
    assert_int_equal(count_queues_after_cleanup(), 1);
}
