/* SPDX-License-Identifier: MIT
 *
 * Tests of attachments and the awaited key (doc/internals/driver-contract.md). They use the queue
 * "q" and the worker "w". JOBQUEUE_TEST_ONLY='test_attachments_*' selects them.
 */
#include "contract/shared/coordination.h"
#include "contract/shared/guarantees.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "util/os/fd.h"

enum { MINUTE_MS = 60000, HOUR_MS = 3600000, RACES = 40 };

#define KV(key, value) ((jobq_kv){jobq__slice_text(key), jobq__slice_text(value)})

static jobq_batch output;

static jobq_attachments unfenced(const char *id)
{
    return (jobq_attachments){.queue = TEXT("q"), .id = TEXT(id)};
}

static jobq_attachments fenced(const jobq_record *job)
{
    return (jobq_attachments){
        .queue = job->queue, .id = job->id, .worker = TEXT("w"), .token = job->token};
}

/* Returns a->result. The output is valid until the next call. */
static int run(jobq_attachments *a)
{
    jobq__batch_reset(&output);
    a->out = &output;
    assert_ok(jobq__store_attachments(store, a));
    return a->result;
}

/* A NULL value deletes the key. */
static int put(jobq_attachments a, const char *key, const char *value)
{
    const jobq_kv item = KV(key, value);

    a.writes = &item;
    a.write_count = 1;
    return run(&a);
}

/* Returns whether the key exists. */
static bool await_key(const jobq_record *job, const char *key)
{
    jobq_attachments a = fenced(job);

    a.awaited = TEXT(key);
    assert_int_equal(run(&a), 0);
    return a.awaited_value.p != NULL;
}

/* Returns "key=value " for each item. */
static const char *format_items(const jobq_attachments *a)
{
    static char text[500];
    size_t used = 0;

    text[0] = '\0';
    for (const jobq_kv *item = a->items; used < 400 && item != a->items + a->item_count; item++)
        used += (size_t)snprintf(text + used, sizeof(text) - used, "%.*s=%.*s ", (int)item->key.n,
                                 (const char *)item->key.p, (int)item->value.n,
                                 (const char *)item->value.p);
    return text;
}

static const char *stored(const char *id)
{
    jobq_attachments a = unfenced(id);

    a.read = true;
    if (run(&a) == JOBQ_ENOTFOUND)
        return "no job";
    assert_int_equal(a.result, 0);
    return a.item_count ? format_items(&a) : "";
}

static const jobq_record *start(const char *id)
{
    push_job(id, "q");
    return reserve_one("w", "q", id);
}

static void retry_in_an_hour(const jobq_record *job, bool awaits)
{
    jobq_settlement s = settlement(job, JOBQ_OP_RETRY);

    s.delay_ms = HOUR_MS;
    s.awaits = awaits;
    s.counters.suspensions += awaits;
    assert_int_equal(settle_with("w", &s), 0);
}

static void suspend(const jobq_record *job, const char *key)
{
    assert_false(await_key(job, key));
    retry_in_an_hour(job, /* awaits */ true);
}

static void finish(const jobq_record *job, int op, int64_t keep_ms)
{
    jobq_settlement s = settlement(job, op);

    s.keep_ms = keep_ms;
    s.reason = op == JOBQ_OP_DEAD;
    assert_int_equal(settle_with("w", &s), 0);
}

static int retry_dead(const char *id, bool fresh, bool dry_run)
{
    const jobq_slice ids[] = {TEXT(id)};
    int result = JOBQ_EBUG;
    jobq_update_params m = {.action = JOBQ_UPDATE_RETRY,
                            .fresh = fresh,
                            .dry_run = dry_run,
                            .ids = ids,
                            .count = 1,
                            .results = &result};

    assert_ok(jobq__store_update_jobs(store, &m));
    return result;
}

static jobq_push replacing(const char *id)
{
    jobq_push item = job_item(id, "q");

    item.unique = TEXT("key");
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    return item;
}

static void commit_statement(jobq_tx_params params, bool commit)
{
    jobq__batch_reset(&output);
    params.out = &output;
    params.worker = TEXT("w");
    assert_ok(jobq__store_tx_statement(store, &params));
    contract_run_in_transaction(&params.statement, NULL, commit);
}

static void expect_consistent(void)
{
    assert_string_equal(audit_orphans("q"), "");
    contract_check();
}

/* Job "a" is gone, and a new job with its id starts without attachments. */
static void expect_nothing_left(void)
{
    const jobq_record *job;

    assert_string_equal(stored("a"), "no job");
    expect_consistent();
    job = start("a");
    assert_string_equal(stored("a"), "");
    assert_int_equal(put(fenced(job), "new", "1"), 0);
    assert_string_equal(stored("a"), "new=1 ");
    finish(job, JOBQ_OP_DONE, 0);
    expect_consistent();
}

static const jobq_record *start_with_attachment(void)
{
    const jobq_record *job = start("a");

    assert_int_equal(put(fenced(job), "k", "v"), 0);
    return job;
}

/* ---- reading and writing --------------------------------------------------------------------- */

static void test_attachments_are_written_and_then_read(void **state)
{
    const jobq_kv first[] = {KV("b", "2"), KV("a", "1"), KV("c", "")};
    const jobq_kv second[] = {KV("a", NULL), KV("b", "3"), KV("missing", NULL)};
    jobq_attachments a = unfenced("a");

    (void)state;
    push_job("a", "q");
    push_job("other", "q");
    assert_string_equal(stored("a"), "");
    a.writes = first;
    a.write_count = 3;
    assert_int_equal(run(&a), 0);
    assert_int_equal(a.item_count, 0);
    assert_in_range(a.now_ms, store_now() - MINUTE_MS, store_now());
    assert_string_equal(stored("a"), "a=1 b=2 c= ");
    a.writes = second;
    a.read = true;
    assert_int_equal(run(&a), 0);
    assert_string_equal(format_items(&a), "b=3 c= ");
    assert_string_equal(stored("other"), "");
    expect_consistent();
}

static void test_attachments_are_sorted_as_bytes(void **state)
{
    static char longest[JOBQ_ATTACHMENT_KEY_MAX];
    const jobq_slice keys[] = {{"\0", 1},   {"\0\0", 2}, {"10", 2},   {"9", 1},
                               {"A", 1},    {"a", 1},    {"a\0", 2},  {"a ", 2},
                               {"\x7f", 1}, {"\x80", 1}, {"\xff", 1}, {longest, sizeof(longest)}};
    enum { COUNT = sizeof(keys) / sizeof(keys[0]) };
    jobq_attachments a = unfenced("a");
    jobq_kv writes[COUNT];

    (void)state;
    memset(longest, 0xff, sizeof(longest));
    for (size_t i = 0; i < COUNT; i++)
        writes[i] = (jobq_kv){keys[i * 5 % COUNT], keys[i * 5 % COUNT]};
    push_job("a", "q");
    a.writes = writes;
    a.write_count = COUNT;
    a.read = true;
    assert_int_equal(run(&a), 0);
    assert_int_equal(a.item_count, COUNT);
    for (size_t i = 0; i < COUNT; i++) {
        assert_true(jobq__slice_equal(a.items[i].key, keys[i]));
        assert_true(jobq__slice_equal(a.items[i].value, keys[i]));
    }
}

static void test_attachments_can_be_many_and_large(void **state)
{
    enum { CALLS = 3, COUNT = JOBQ_ATTACHMENT_MAX_WRITES };
    static char keys[COUNT][8], large[1 << 20];
    static jobq_kv writes[COUNT];
    const jobq_record *job = start("a");
    jobq_attachments a = fenced(job);

    (void)state;
    for (size_t i = 0; i < sizeof(large); i++)
        large[i] = (char)(i % 251);
    a.writes = writes;
    a.write_count = COUNT;
    for (int call = 0; call < CALLS; call++) {
        for (int i = 0; i < COUNT; i++) {
            snprintf(keys[i], sizeof(keys[i]), "%05d", call * COUNT + i);
            writes[i] = (jobq_kv){TEXT(keys[i]), {large, i == 0 ? sizeof(large) : 10}};
        }
        a.read = call == CALLS - 1;
        assert_int_equal(run(&a), 0);
    }
    assert_int_equal(a.item_count, CALLS * COUNT);
    assert_true(jobq__slice_equal(a.items[COUNT].value, jobq__slice(large, sizeof(large))));
    finish(job, JOBQ_OP_DONE, 0);
    expect_nothing_left();
}

static void test_attachments_reject_invalid_calls(void **state)
{
    static char key[JOBQ_ATTACHMENT_KEY_MAX + 1];
    jobq_kv writes[] = {KV("k", "1"), KV("k", "2")};
    jobq_attachments a = unfenced("a");

    (void)state;
    push_job("a", "q");
    a.out = &output;
    a.awaited = TEXT("k");
    assert_code(jobq__store_attachments(store, &a), JOBQ_EINVAL);
    assert_error_contains("requires a lease");
    a.awaited = jobq__slice(NULL, 0);
    a.writes = writes;
    a.write_count = 2;
    assert_code(jobq__store_attachments(store, &a), JOBQ_EINVAL);
    assert_error_contains("twice");
    writes[1].key = TEXT("");
    assert_code(jobq__store_attachments(store, &a), JOBQ_EINVAL);
    writes[1].key = jobq__slice(key, sizeof(key));
    assert_code(jobq__store_attachments(store, &a), JOBQ_EINVAL);
    assert_error_contains("256 bytes (allowed: 1 to 255)");
    a.write_count = JOBQ_ATTACHMENT_MAX_WRITES + 1;
    assert_code(jobq__store_attachments(store, &a), JOBQ_ELIMIT);
    assert_string_equal(stored("a"), "");
}

static void test_attachments_only_new_writes_all_or_nothing(void **state)
{
    const jobq_kv writes[] = {KV("a", "new"), KV("k", "new")};
    const jobq_record *job = start_with_attachment();
    jobq_attachments a = fenced(job);

    (void)state;
    assert_false(await_key(job, "signal"));
    a.writes = writes;
    a.write_count = 2;
    a.only_new = a.read = true;
    assert_int_equal(run(&a), JOBQ_EEXISTS);
    assert_int_equal(a.item_count, 0);
    retry_in_an_hour(job, /* awaits */ true); /* the awaited key is unchanged too */
    assert_int_equal(find_job("a")->state, JOB_DELAYED);
    assert_string_equal(stored("a"), "k=v ");
    a = unfenced("a");
    a.only_new = true;
    assert_int_equal(put(a, "a", "1"), 0);
    assert_int_equal(put(a, "a", "2"), JOBQ_EEXISTS);
    assert_string_equal(stored("a"), "a=1 k=v ");
}

static void test_attachments_belong_to_a_job_in_any_state(void **state)
{
    static const char *const ids[] = {"dead", "a", "successor", "ready", "delayed", "blocked"};
    jobq_push item = replacing("a");
    jobq_attachments elsewhere = unfenced("ready");

    (void)state;
    finish(start("dead"), JOBQ_OP_DEAD, 0);
    push_item(&item);
    reserve_one("w", "q", "a");
    item = replacing("successor");
    push_item(&item);
    push_job("ready", "q");
    item = job_item("delayed", "q");
    item.delay_ms = HOUR_MS;
    push_item(&item);
    push_grouped("blocked", "g");
    for (size_t i = 0; i < sizeof(ids) / sizeof(ids[0]); i++) {
        const int before = find_job(ids[i])->state;

        assert_int_equal(put(unfenced(ids[i]), "k", "v"), 0);
        assert_string_equal(stored(ids[i]), "k=v ");
        assert_int_equal(find_job(ids[i])->state, before);
    }
    assert_int_equal(put(unfenced("missing"), "k", "v"), JOBQ_ENOTFOUND);
    elsewhere.queue = TEXT("other");
    assert_int_equal(put(elsewhere, "k", "w"), JOBQ_ENOTFOUND);
    expect_consistent();
}

static void test_attachments_need_the_current_lease(void **state)
{
    jobq_attachments stale = fenced(start_with_attachment()), other = stale;

    (void)state;
    other.worker = TEXT("v");
    begin_worker("v", MINUTE_MS);
    assert_int_equal(put(other, "k", "other"), JOBQ_ELEASE);
    stale.id = TEXT("a");
    stale.queue = TEXT("q");
    pass_time(HOUR_MS, HOUR_MS);
    assert_int_equal(put(stale, "late", "1"),
                     0); /* the lease has expired, but nobody took the job */
    maintain_all();
    assert_int_equal(put(stale, "k", "stale"), JOBQ_ELEASE);
    reserve_one("w", "q", "a");
    assert_int_equal(put(stale, "k", "stale"), JOBQ_ELEASE);
    stale.read = true;
    stale.awaited = TEXT("k");
    assert_int_equal(run(&stale), JOBQ_ELEASE);
    assert_true(stale.item_count == 0 && !stale.awaited_value.p);
    assert_string_equal(stored("a"), "k=v late=1 ");
    finish(got.first, JOBQ_OP_DONE, 0);
    assert_int_equal(put(stale, "k", "stale"), JOBQ_ELEASE);
    expect_nothing_left();
}

static void test_attachments_survive_until_the_job_is_deleted(void **state)
{
    (void)state;
    assert_int_equal(settle_op("w", start_with_attachment(), JOBQ_OP_REQUEUE), 0);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_RETRY), 0);
    maintain_all();
    finish(reserve_one("w", "q", "a"), JOBQ_OP_DEAD, 0);
    assert_int_equal(retry_dead("a", /* fresh */ true, /* dry_run */ true), 0);
    assert_int_equal(retry_dead("a", /* fresh */ false, /* dry_run */ false), 0);
    assert_int_equal(cancel_job("a", 0), 0);
    assert_int_equal(retry_dead("a", /* fresh */ false, /* dry_run */ false), 0);
    finish(reserve_one("w", "q", "a"), JOBQ_OP_DONE, HOUR_MS);
    assert_int_equal(put(unfenced("a"), "late", "1"), JOBQ_ENOTFOUND);
    assert_string_equal(stored("a"), "k=v ");
    expect_consistent();
}

enum { BY_REQUEUE, BY_RETRY, BY_DELAY, BY_RESCUE, BY_DEATH, BY_CANCELLATION, REDELIVERY_WAYS };

/* Ends the delivery of job "a", and reserves the job again. */
static const jobq_record *redeliver(const jobq_record *job, int way)
{
    if (way == BY_DELAY)
        retry_in_an_hour(job, /* awaits */ false);
    else if (way == BY_DEATH)
        finish(job, JOBQ_OP_DEAD, 0);
    else if (way != BY_RESCUE)
        finish(job, way == BY_RETRY ? JOBQ_OP_RETRY : JOBQ_OP_REQUEUE, 0);
    if (way == BY_CANCELLATION)
        assert_int_equal(cancel_job("a", 0), 0);
    if (way == BY_DEATH || way == BY_CANCELLATION)
        assert_int_equal(retry_dead("a", /* fresh */ false, /* dry_run */ false), 0);
    pass_time(2 * HOUR_MS, 2 * HOUR_MS);
    maintain_all();
    return reserve_one("w", "q", "a");
}

static void test_attachments_are_reported_with_a_redelivery(void **state)
{
    (void)state;
    for (int before = 0; before < REDELIVERY_WAYS; before++) {
        for (int after = 0; after < REDELIVERY_WAYS; after++) {
            const jobq_record *job = redeliver(start("a"), before);

            assert_false(job->has_attachments);
            assert_int_equal(put(fenced(job), "k", "v"), 0);
            assert_true(redeliver(job, after)->has_attachments);
            assert_true(redeliver(got.first, before)->has_attachments);
            finish(got.first, JOBQ_OP_DONE, 0);
        }
    }
    expect_nothing_left();
}

/* The coordinator's claim is a lock on the whole queue, and its journal costs a round. */
static void test_attachments_do_not_involve_the_coordinator(void **state)
{
    jobq_kv_commit commit = {.claim = take_claim().claim};

    (void)state;
    suspend(start_with_attachment(), "signal");
    assert_int_equal(put(unfenced("a"), "signal", "1"), 0);
    assert_int_equal(run_commit(&commit), 0);
    expect_journal("", "", "");
}

/* ---- deletion -------------------------------------------------------------------------------- */

static void test_attachments_are_deleted_by_done(void **state)
{
    jobq_settlement batch[3];
    jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = batch, .settle_count = 3};
    jobq_push item = replacing("a");
    size_t count = 0;

    (void)state;
    finish(start_with_attachment(), JOBQ_OP_DONE, 0);
    expect_nothing_left();
    push_item(&item);
    assert_int_equal(put(fenced(reserve_one("w", "q", "a")), "k", "v"), 0);
    finish(got.first, JOBQ_OP_DONE, 0);
    expect_nothing_left();
    /* The worker does not know of an attachment that another client has written. */
    push_job("plain", "q");
    push_job("a", "q");
    push_job("also plain", "q");
    assert_int_equal(reserve_jobs("w", "q", 3), 3);
    assert_int_equal(put(unfenced("a"), "k", "v"), 0);
    for (const jobq_record *job = got.first; job; job = job->next)
        batch[count++] = settlement(job, JOBQ_OP_DONE);
    assert_ok(jobq__store_exchange(store, &x));
    expect_nothing_left();
}

static void test_attachments_are_deleted_from_a_tombstone(void **state)
{
    jobq_settlement s = settlement(start_with_attachment(), JOBQ_OP_DONE);

    (void)state;
    s.keep_ms = HOUR_MS;
    s.keep_tombstone = true;
    assert_int_equal(settle_with("w", &s), 0);
    assert_string_equal(stored("a"), "");
    expect_consistent();
}

static void test_attachments_are_deleted_by_the_done_statement(void **state)
{
    jobq_settlement done;

    (void)state;
    done = settlement(start_with_attachment(), JOBQ_OP_DONE);
    commit_statement((jobq_tx_params){.done = &done}, /* commit */ false);
    assert_string_equal(stored("a"), "k=v ");
    commit_statement((jobq_tx_params){.done = &done}, /* commit */ true);
    expect_nothing_left();
    for (int tombstone = 0; tombstone <= 1; tombstone++) {
        done = settlement(start_with_attachment(), JOBQ_OP_DONE);
        done.keep_ms = MINUTE_MS;
        done.keep_tombstone = tombstone;
        commit_statement((jobq_tx_params){.done = &done}, /* commit */ true);
        assert_string_equal(stored("a"), tombstone ? "" : "k=v ");
        pass_time(HOUR_MS, HOUR_MS);
        maintain_all();
        expect_nothing_left();
    }
}

static void test_attachments_are_deleted_by_clear_and_cancel(void **state)
{
    enum { READY, DELAYED, BLOCKED, STATES };

    (void)state;
    for (int i = 0; i < 2 * STATES; i++) {
        jobq_clear_params clear = {.queue = TEXT("q"), .limit = 10};
        jobq_cancel_params cancel = {.id = TEXT("a"), .reason = REASON_CANCELLED, .deletes = true};

        if (i % STATES == DELAYED)
            suspend(start("a"), "signal");
        else
            push_grouped("a", i % STATES == BLOCKED ? "g" : NULL);
        assert_int_equal(put(unfenced("a"), "k", "v"), 0);
        if (i < STATES)
            assert_ok(jobq__store_clear(store, &clear));
        else
            assert_ok(jobq__store_cancel(store, &cancel));
        expect_nothing_left();
    }
}

static void test_attachments_can_keep_a_job_from_being_cleared(void **state)
{
    jobq_clear_params clear = {.queue = TEXT("q"), .limit = 10, .keeps_attached = true};

    (void)state;
    push_job("plain", "q");
    assert_ok(jobq__store_clear(store, &clear));
    assert_int_equal(clear.cleared, 1);
    suspend(start_with_attachment(), "signal");
    push_job("ready", "q");
    push_grouped("blocked", "g");
    assert_int_equal(put(unfenced("ready"), "k", "v"), 0);
    assert_int_equal(put(unfenced("blocked"), "k", "v"), 0);
    assert_ok(jobq__store_clear(store, &clear));
    assert_true(clear.cleared == 0 && !clear.more);
    expect_consistent();
}

static void test_attachments_are_deleted_with_a_dead_job(void **state)
{
    (void)state;
    finish(start_with_attachment(), JOBQ_OP_DEAD, 0);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DELETE, "a", /* dry_run */ false), 0);
    expect_nothing_left();
}

static void test_attachments_are_deleted_after_the_retention(void **state)
{
    enum { PURGE, PUSH, PUSH_STATEMENT };
    const int last = contract_has(JOBQ_FEATURE_TX_STATEMENT) ? PUSH_STATEMENT : PUSH;
    const jobq_push item = job_item("a", "q");

    (void)state;
    if (contract_has(JOBQ_FEATURE_HOST_CLOCK)) /* a statement reads the real clock */
        pass_time(-24 * HOUR_MS, 0);
    for (int i = 0; i <= 2 * last + 1; i++) {
        finish(start_with_attachment(), i % 2 ? JOBQ_OP_DEAD : JOBQ_OP_DONE, MINUTE_MS);
        assert_string_equal(stored("a"), "k=v ");
        pass_time(HOUR_MS, HOUR_MS);
        if (i / 2 == PURGE) {
            maintain_all();
        } else {
            if (i / 2 == PUSH)
                push_job("a", "q");
            else
                commit_statement((jobq_tx_params){.push = &item}, /* commit */ true);
            assert_string_equal(stored("a"), "");
            expect_consistent();
            finish(reserve_one("w", "q", "a"), JOBQ_OP_DONE, 0);
        }
        expect_nothing_left();
    }
}

static void test_owner_with_attachments_is_not_replaced(void **state)
{
    (void)state;
    /* A server's statement never replaces a job. */
    for (int by_statement = 0; by_statement <= contract_has(JOBQ_FEATURE_FILE); by_statement++) {
        jobq_push item = replacing("a");

        push_item(&item);
        assert_int_equal(put(fenced(reserve_one("w", "q", "a")), "k", "v"), 0);
        suspend(got.first, "signal");
        item = replacing("b");
        item.delay_ms = MINUTE_MS;
        if (by_statement)
            commit_statement((jobq_tx_params){.push = &item}, /* commit */ true);
        else
            assert_int_equal(push_item(&item), ITEM_REPLACED);
        assert_string_equal(stored("a"), "k=v ");
        assert_int_equal(find_job("b")->state, JOB_DELAYED);
        assert_int_equal(put(unfenced("b"), "k", "v"), 0);
        item = replacing("c");
        assert_int_equal(push_item(&item), ITEM_REPLACED);
        assert_string_equal(item.key_owner, "b");
        assert_int_equal(put(unfenced("a"), "signal", "1"), 0);
        assert_int_equal(find_job("b")->state, JOB_DELAYED);
        finish(reserve_one("w", "q", "a"), JOBQ_OP_DONE, 0);
        assert_int_equal(find_job("b")->state, JOB_READY);
        item = replacing("d"); /* the new owner has no attachments any more */
        assert_int_equal(push_item(&item), ITEM_REPLACED);
        assert_string_equal(item.key_owner, "b");
        assert_ok(jobq__store_clear(store, &(jobq_clear_params){.queue = TEXT("q"), .limit = 9}));
        expect_nothing_left();
    }
}

static void test_attachments_of_a_running_key_owner_are_kept(void **state)
{
    jobq_push item = replacing("a");

    (void)state;
    push_item(&item);
    assert_int_equal(put(fenced(reserve_one("w", "q", "a")), "k", "v"), 0);
    item = replacing("successor");
    assert_int_equal(push_item(&item), ITEM_REPLACED);
    assert_int_equal(put(unfenced("successor"), "k", "v"), 0);
    item = replacing("replacement");
    assert_int_equal(push_item(&item), ITEM_REPLACED);
    assert_string_equal(stored("successor"), "");
    assert_string_equal(stored("a"), "k=v ");
    expect_consistent();
}

static void test_attachments_are_deleted_by_a_fresh_retry(void **state)
{
    jobq_push item = replacing("a");

    (void)state;
    push_item(&item);
    assert_int_equal(put(fenced(reserve_one("w", "q", "a")), "k", "v"), 0);
    finish(got.first, JOBQ_OP_DEAD, 0);
    item = replacing("owner");
    push_item(&item);
    assert_int_equal(retry_dead("a", /* fresh */ true, /* dry_run */ false), JOBQ_EEXISTS);
    assert_string_equal(stored("a"), "k=v ");
    finish(reserve_one("w", "q", "owner"), JOBQ_OP_DONE, 0);
    assert_int_equal(retry_dead("a", /* fresh */ true, /* dry_run */ false), 0);
    assert_string_equal(stored("a"), "");
    finish(reserve_one("w", "q", "a"), JOBQ_OP_DONE, 0);
    expect_nothing_left();
}

/* ---- the awaited key ------------------------------------------------------------------------- */

static void test_attachments_write_of_the_awaited_key_ends_the_delay(void **state)
{
    const jobq_record *job;

    (void)state;
    suspend(start("a"), "signal");
    assert_int_equal(put(unfenced("a"), "other", "1"), 0);
    job = find_job("a");
    assert_true(job->state == JOB_DELAYED && job->counters.suspensions == 1);
    assert_int_equal(put(unfenced("a"), "signal", "1"), 0);
    assert_true(find_job("a")->available_at_ms <= store_now());
    assert_true(count_jobs("q").ready == 1 && count_jobs("q").delayed == 0);
    expect_consistent();
    job = reserve_one("w", "q", "a"); /* without maintenance */
    assert_true(job->counters.suspensions == 1 && job->counters.failures == 0);
    suspend(job, "deleted");
    assert_int_equal(put(unfenced("a"), "deleted", NULL), 0);
    finish(reserve_one("w", "q", "a"), JOBQ_OP_DEAD, 0);
    assert_int_equal(find_job("a")->counters.suspensions, 2);
    assert_int_equal(retry_dead("a", /* fresh */ false, /* dry_run */ false), 0);
    assert_int_equal(find_job("a")->counters.suspensions, 0);
}

static void test_attachments_write_readies_a_job_that_maintenance_has_not_seen(void **state)
{
    (void)state;
    suspend(start("a"), "signal");
    pass_time(2 * HOUR_MS, 2 * HOUR_MS);
    assert_int_equal(put(unfenced("a"), "signal", "late"), 0);
    assert_true(find_job("a")->available_at_ms < store_now() - HOUR_MS / 2); /* keeps its place */
    reserve_one("w", "q", "a");
    expect_consistent();
}

static void test_attachments_only_new_deletion_of_the_awaited_key_ends_the_wait(void **state)
{
    jobq_attachments a = unfenced("a");

    (void)state;
    a.only_new = true;
    suspend(start_with_attachment(), "signal");
    assert_int_equal(put(a, "signal", NULL), 0);
    assert_false(await_key(reserve_one("w", "q", "a"), "signal"));
    assert_int_equal(put(a, "signal", NULL), 0); /* before the suspension */
    retry_in_an_hour(got.first, /* awaits */ true);
    assert_int_equal(find_job("a")->state, JOB_READY);
    assert_string_equal(stored("a"), "k=v ");
    expect_consistent();
}

static void test_attachments_wait_ends_after_the_delay(void **state)
{
    (void)state;
    suspend(start("a"), "signal");
    pass_time(2 * HOUR_MS, 2 * HOUR_MS);
    maintain_all();
    assert_int_equal(put(unfenced("a"), "signal", "late"), 0);
    assert_int_equal(reserve_jobs("w", "q", 9), 1);
    expect_consistent();
}

static void test_attachments_existing_key_is_not_awaited(void **state)
{
    const jobq_kv item = KV("empty", "");
    const jobq_record *job = start_with_attachment();
    jobq_attachments a = fenced(job);

    (void)state;
    assert_false(await_key(job, "earlier"));
    a.awaited = TEXT("k");
    assert_int_equal(run(&a), 0);
    assert_true(jobq__slice_equal(a.awaited_value, TEXT("v")));
    a.writes = &item;
    a.write_count = 1;
    a.awaited = item.key;
    assert_int_equal(run(&a), 0);
    assert_true(a.awaited_value.p && a.awaited_value.n == 0);
    retry_in_an_hour(job, /* awaits */ true);
    assert_int_equal(find_job("a")->state, JOB_READY);
}

static void test_attachments_write_before_the_suspension_is_not_missed(void **state)
{
    const jobq_record *job = start("a");

    (void)state;
    assert_false(await_key(job, "signal"));
    assert_int_equal(put(unfenced("a"), "signal", "1"), 0);
    assert_int_equal(find_job("a")->state, JOB_RESERVED);
    retry_in_an_hour(job, /* awaits */ true);
    assert_int_equal(reserve_one("w", "q", "a")->counters.suspensions, 1);
    expect_consistent();
}

static void test_attachments_fenced_change_sets_the_awaited_key(void **state)
{
    const jobq_record *job = start("a");
    jobq_attachments a = fenced(job);

    (void)state;
    assert_false(await_key(job, "first"));
    assert_false(await_key(job, "second"));
    a.read = true;
    assert_int_equal(run(&a), 0); /* a read keeps the key */
    retry_in_an_hour(job, /* awaits */ true);
    assert_int_equal(put(unfenced("a"), "first", "1"), 0);
    assert_int_equal(find_job("a")->state, JOB_DELAYED);
    assert_int_equal(put(unfenced("a"), "second", "1"), 0);
    job = reserve_one("w", "q", "a");
    assert_false(await_key(job, "third"));
    assert_int_equal(put(fenced(job), "k", "v"), 0); /* a write without `awaited` resets it */
    retry_in_an_hour(job, /* awaits */ true);
    assert_int_equal(find_job("a")->state, JOB_READY);
}

static void test_attachments_write_never_shortens_a_backoff(void **state)
{
    const jobq_record *job = start("a");

    (void)state;
    assert_false(await_key(job, "signal"));
    retry_in_an_hour(job, /* awaits */ false);
    assert_int_equal(put(unfenced("a"), "signal", "1"), 0);
    assert_int_equal(find_job("a")->state, JOB_DELAYED);
}

static void test_attachments_write_does_not_revive_a_dead_job(void **state)
{
    (void)state;
    assert_false(await_key(start("died"), "signal"));
    finish(got.first, JOBQ_OP_DEAD, 0);
    suspend(start("cancelled"), "signal");
    assert_int_equal(cancel_job("cancelled", 0), 0);
    assert_int_equal(put(unfenced("died"), "signal", "1"), 0);
    assert_int_equal(put(unfenced("cancelled"), "signal", "1"), 0);
    assert_true(count_jobs("q").dead == 2 && count_all_jobs("q") == 2);
    expect_consistent();
}

static void test_attachments_cancel_request_overrides_the_wait(void **state)
{
    const jobq_record *job = start("a");

    (void)state;
    assert_int_equal(cancel_job("a", 0), JOBQ_STILL_RESERVED);
    suspend(job, "signal");
    assert_int_equal(reserve_one("w", "q", "a")->cancel, JOBQ_CANCEL_SOFT);
}

static void test_attachments_woken_job_returns_to_its_group(void **state)
{
    (void)state;
    push_grouped("a", "g");
    admit("g", 1, ADMITTED);
    discard_journal();
    suspend(reserve_one("w", "q", "a"), "signal");
    expect_journal("", "g:1>0", "");
    assert_int_equal(put(unfenced("a"), "signal", "1"), 0);
    assert_int_equal(find_job("a")->state, JOB_BLOCKED);
    expect_journal("g:1", "", "");
    admit("g", 1, ADMITTED | ORDERED);
    suspend(reserve_one("w", "q", "a"), "again");
    push_grouped("b", "g");
    pass_time(MINUTE_MS, 0);
    assert_int_equal(put(unfenced("a"), "again", "1"), 0);
    admit("g", 1, ADMITTED | ORDERED);
    reserve_one("w", "q", "a"); /* it has kept its turn */
    expect_consistent();
}

static void test_attachments_waiting_job_keeps_its_unique_key(void **state)
{
    jobq_push item = replacing("a");

    (void)state;
    push_item(&item);
    reserve_one("w", "q", "a");
    item = replacing("successor");
    push_item(&item);
    suspend(got.first, "signal");
    assert_int_equal(put(unfenced("a"), "signal", "1"), 0);
    maintain_all();
    assert_int_equal(reserve_jobs("w", "q", 9), 1);
    expect_ids("a");
    expect_consistent();
}

/* ---- several processes ----------------------------------------------------------------------- */

static void signal_soon(int index)
{
    (void)index;
    jobq__fd_wait(/* only sleep */ -1, 100); /* lets the parent begin its wait */
    assert_int_equal(put(unfenced("a"), "signal", "1"), 0);
}

static void test_attachments_write_wakes_a_worker(void **state)
{
    int result;

    (void)state;
    begin_worker("w", HOUR_MS);
    suspend(start("a"), "signal");
    assert_int_equal(reserve_jobs("w", "q", 1), 0);
    expect_idle();
    start_child(signal_soon, 0);
    result = wait_for_queue(20000);
    join_children();
    assert_int_equal(result, JOBQ_WAIT_JOBS);
}

static struct {
    int go[2], done[2]; /* pipes */
    void (*rival)(const char *id);
} race;

static const char *race_id(int round)
{
    static char id[16];

    snprintf(id, sizeof(id), "job-%d", round);
    return id;
}

static void run_rival(int index)
{
    char byte;

    (void)index;
    store_now(); /* connects */
    for (int round = 0; round < RACES; round++) {
        assert_int_equal(write(race.done[1], "", 1), 1);
        assert_int_equal(read(race.go[0], &byte, 1), 1);
        race.rival(race_id(round));
    }
}

/* For each of RACES reserved jobs, runs `own` here while `rival` runs in another process. */
static void run_races(void (*own)(const jobq_record *job), void (*rival)(const char *id))
{
    const jobq_record *job;
    char byte;

    for (int round = 0; round < RACES; round++)
        push_job(race_id(round), "q");
    assert_int_equal(reserve_jobs("w", "q", RACES), RACES);
    assert_true(pipe(race.go) == 0 && pipe(race.done) == 0);
    race.rival = rival;
    start_child(run_rival, 0);
    close(race.done[1]);
    job = got.first;
    for (int round = 0; job; round++, job = job->next) {
        assert_false(await_key(job, "signal"));
        assert_int_equal(read(race.done[0], &byte, 1), 1);
        assert_int_equal(write(race.go[1], "", 1), 1);
        usleep((unsigned)(round % 8 * 100)); /* varies who is first */
        own(job);
    }
    join_children();
    close(race.done[0]);
    close(race.go[0]);
    close(race.go[1]);
    expect_consistent();
}

static void complete(const jobq_record *job)
{
    finish(job, JOBQ_OP_DONE, 0);
}

static void complete_by_statement(const jobq_record *job)
{
    const jobq_settlement done = settlement(job, JOBQ_OP_DONE);

    commit_statement((jobq_tx_params){.done = &done}, /* commit */ true);
}

static void write_until_gone(const char *id)
{
    int result = 0;

    for (char key[] = "a"; key[0] <= 'e' && result == 0; key[0]++)
        result = put(unfenced(id), key, "1");
    assert_true(result == 0 || result == JOBQ_ENOTFOUND);
}

static void expect_races_left_nothing(void)
{
    assert_int_equal(count_all_jobs("q"), 0);
    for (int round = 0; round < RACES; round++) {
        push_job(race_id(round), "q");
        assert_string_equal(stored(race_id(round)), "");
    }
}

static void test_attachments_write_races_with_done(void **state)
{
    (void)state;
    run_races(complete, write_until_gone);
    expect_races_left_nothing();
}

static void test_attachments_write_races_with_the_done_statement(void **state)
{
    (void)state;
    run_races(complete_by_statement, write_until_gone);
    expect_races_left_nothing();
}

static void settle_as_suspended(const jobq_record *job)
{
    retry_in_an_hour(job, /* awaits */ true);
}

static void send_signal(const char *id)
{
    assert_int_equal(put(unfenced(id), "signal", "1"), 0);
}

static void test_attachments_write_races_with_the_suspension(void **state)
{
    (void)state;
    run_races(settle_as_suspended, send_signal);
    assert_int_equal(reserve_jobs("w", "q", RACES + 1), RACES);
}

static void suspend_unless_present(const jobq_record *job)
{
    await_key(job, "other"); /* returns the value, or else the write sees the awaited key */
    retry_in_an_hour(job, /* awaits */ true);
}

static void send_other_signal(const char *id)
{
    assert_int_equal(put(unfenced(id), "other", "1"), 0);
}

static void test_attachments_write_races_with_the_start_of_the_wait(void **state)
{
    (void)state;
    run_races(suspend_unless_present, send_other_signal);
    assert_int_equal(reserve_jobs("w", "q", RACES + 1), RACES);
}

/* Takes the key "1", or else "2". */
static void take_free_key(const char *id, const char *value)
{
    jobq_attachments a = unfenced(id);
    int result;

    a.only_new = true;
    result = put(a, "1", value);
    assert_int_equal(result == JOBQ_EEXISTS ? put(a, "2", value) : result, 0);
}

static void take_as_parent(const jobq_record *job)
{
    take_free_key(job->id.p, "parent");
}

static void take_as_child(const char *id)
{
    take_free_key(id, "child");
}

static void test_attachments_only_new_has_one_winner(void **state)
{
    (void)state;
    run_races(take_as_parent, take_as_child);
    for (int round = 0; round < RACES; round++) {
        const char *text = stored(race_id(round));

        if (strcmp(text, "1=parent 2=child ") != 0)
            assert_string_equal(text, "1=child 2=parent ");
    }
}

const struct CMUnitTest attachment_tests[] = {
    cmocka_unit_test(test_attachments_are_written_and_then_read),
    cmocka_unit_test(test_attachments_are_sorted_as_bytes),
    cmocka_unit_test(test_attachments_can_be_many_and_large),
    cmocka_unit_test(test_attachments_reject_invalid_calls),
    cmocka_unit_test(test_attachments_only_new_writes_all_or_nothing),
    cmocka_unit_test(test_attachments_belong_to_a_job_in_any_state),
    cmocka_unit_test(test_attachments_need_the_current_lease),
    cmocka_unit_test(test_attachments_survive_until_the_job_is_deleted),
    cmocka_unit_test(test_attachments_are_reported_with_a_redelivery),
    cmocka_unit_test(test_attachments_do_not_involve_the_coordinator),
    cmocka_unit_test(test_attachments_are_deleted_by_done),
    cmocka_unit_test(test_attachments_are_deleted_from_a_tombstone),
    TEST_ON_STORES(test_attachments_are_deleted_by_the_done_statement,
                   .with = JOBQ_FEATURE_TX_STATEMENT),
    cmocka_unit_test(test_attachments_are_deleted_by_clear_and_cancel),
    cmocka_unit_test(test_attachments_can_keep_a_job_from_being_cleared),
    cmocka_unit_test(test_attachments_are_deleted_with_a_dead_job),
    cmocka_unit_test(test_attachments_are_deleted_after_the_retention),
    cmocka_unit_test(test_owner_with_attachments_is_not_replaced),
    cmocka_unit_test(test_attachments_of_a_running_key_owner_are_kept),
    cmocka_unit_test(test_attachments_are_deleted_by_a_fresh_retry),
    cmocka_unit_test(test_attachments_write_of_the_awaited_key_ends_the_delay),
    cmocka_unit_test(test_attachments_write_readies_a_job_that_maintenance_has_not_seen),
    cmocka_unit_test(test_attachments_only_new_deletion_of_the_awaited_key_ends_the_wait),
    cmocka_unit_test(test_attachments_wait_ends_after_the_delay),
    cmocka_unit_test(test_attachments_existing_key_is_not_awaited),
    cmocka_unit_test(test_attachments_write_before_the_suspension_is_not_missed),
    cmocka_unit_test(test_attachments_fenced_change_sets_the_awaited_key),
    cmocka_unit_test(test_attachments_write_never_shortens_a_backoff),
    cmocka_unit_test(test_attachments_write_does_not_revive_a_dead_job),
    cmocka_unit_test(test_attachments_cancel_request_overrides_the_wait),
    cmocka_unit_test(test_attachments_woken_job_returns_to_its_group),
    cmocka_unit_test(test_attachments_waiting_job_keeps_its_unique_key),
    TEST_ON_STORES(test_attachments_write_wakes_a_worker, .with = JOBQ_FEATURE_SHARED),
    TEST_ON_STORES(test_attachments_write_races_with_done, .with = JOBQ_FEATURE_SHARED),
    TEST_ON_STORES(test_attachments_write_races_with_the_done_statement,
                   .with = JOBQ_FEATURE_TX_STATEMENT | JOBQ_FEATURE_SHARED),
    TEST_ON_STORES(test_attachments_write_races_with_the_suspension, .with = JOBQ_FEATURE_SHARED),
    TEST_ON_STORES(test_attachments_write_races_with_the_start_of_the_wait,
                   .with = JOBQ_FEATURE_SHARED),
    TEST_ON_STORES(test_attachments_only_new_has_one_winner, .with = JOBQ_FEATURE_SHARED),
    {0},
};
