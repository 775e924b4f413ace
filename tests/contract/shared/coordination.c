/* SPDX-License-Identifier: MIT
 *
 * Tests of the keys, the claim, commits and the queue's status, which every driver must pass.
 * doc/internals/coordination.md specifies them and explains the terms.
 */
#include "contract/shared/coordination.h"

#include <stdio.h>
#include <string.h>

#define BYTES(literal) ((jobq_slice){literal, sizeof(literal) - 1})
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

enum { TWO_DAYS_MS = 48 * 3600 * 1000 };

static void write_keys(const jobq_kv *writes, size_t count)
{
    jobq_kv_commit commit = {.claim = take_claim().claim, .writes = writes, .write_count = count};

    assert_int_equal(run_commit(&commit), 0);
}

static jobq_slice read_key(const char *queue, jobq_slice key)
{
    jobq_kv item = {key, TEXT("must be overwritten")};
    jobq_kv_read read = journal_read();

    read.queue = TEXT(queue);
    read.keys = &item;
    read.key_count = 1;
    assert_ok(jobq__store_kv_read(store, &read));
    return item.value;
}

static jobq_kv_range read_range(jobq_slice from, jobq_slice to, size_t limit, size_t max_bytes)
{
    jobq_kv_range range = {.from = from, .to = to, .limit = limit};
    jobq_kv_read read = journal_read();

    read.ranges = &range;
    read.range_count = 1;
    read.max_bytes = max_bytes;
    assert_ok(jobq__store_kv_read(store, &read));
    return range;
}

static void expect_bytes(jobq_slice actual, jobq_slice expected)
{
    assert_non_null(actual.p);
    assert_int_equal(actual.n, expected.n);
    assert_memory_equal(actual.p, expected.p, expected.n);
}

static jobq_kv_read try_claim(int64_t claim, int64_t claim_ms)
{
    jobq_kv_read read = journal_read();

    read.claim = claim;
    read.claim_ms = claim_ms;
    assert_ok(jobq__store_kv_read(store, &read));
    return read;
}

static bool is_listed(const char *queue)
{
    jobq__batch_reset(&got);
    assert_ok(jobq__store_queues(store, &got));
    for (const jobq_record *record = got.first; record; record = record->next)
        if (jobq__slice_equal(record->queue, TEXT(queue)))
            return true;
    return false;
}

/* ---- keys ------------------------------------------------------------------------------------ */

static void test_coordination_keys(void **state)
{
    const jobq_kv first[] = {
        {TEXT("a"), BYTES("1\0\xff'\\")}, {TEXT("empty"), TEXT("")}, {TEXT("gone"), TEXT("x")}};
    const jobq_kv second[] = {{TEXT("a"), TEXT("2")}, {TEXT("gone"), {0}}, {TEXT("never"), {0}}};
    jobq_kv items[] = {
        {.key = TEXT("gone")}, {.key = TEXT("empty")}, {.key = TEXT("never")}, {.key = TEXT("a")}};
    jobq_kv_read read;

    (void)state;
    assert_null(read_key("q", TEXT("a")).p);
    write_keys(first, COUNT(first));
    expect_bytes(read_key("q", TEXT("a")), first[0].value);
    assert_null(read_key("Q", TEXT("a")).p);
    write_keys(second, COUNT(second));
    read = journal_read();
    read.keys = items;
    read.key_count = COUNT(items);
    assert_ok(jobq__store_kv_read(store, &read));
    assert_null(items[0].value.p);
    expect_bytes(items[1].value, TEXT(""));
    assert_null(items[2].value.p);
    expect_bytes(items[3].value, TEXT("2"));
    assert_in_range(read.now_ms, store_now() - 60000, store_now());
}

static void test_coordination_ranges(void **state)
{
    /* These keys are in ascending order, and differ under a collation that pads or folds case. */
    const jobq_slice keys[] = {BYTES("\0"),    BYTES("A"),  BYTES("a"),     BYTES("a\0"),
                               BYTES("a\0\0"), BYTES("a "), BYTES("a\x7f"), BYTES("a\x80"),
                               BYTES("a\xff"), BYTES("b"),  BYTES("\xff")};
    jobq_kv writes[COUNT(keys)];
    jobq_kv_range range;

    (void)state;
    range = read_range(keys[0], BYTES("\xff\xff"), 100, 10000);
    assert_true(range.count == 0 && !range.more);
    for (size_t i = 0; i < COUNT(keys); i++)
        writes[COUNT(keys) - 1 - i] = (jobq_kv){keys[i], keys[i]};
    write_keys(writes, COUNT(keys));
    range = read_range(keys[0], BYTES("\xff\xff"), 100, 10000);
    assert_int_equal(range.count, COUNT(keys));
    assert_false(range.more);
    for (size_t i = 0; i < COUNT(keys); i++) {
        expect_bytes(range.items[i].key, keys[i]);
        expect_bytes(range.items[i].value, keys[i]);
    }
    range = read_range(TEXT("a"), TEXT("b"), 100, 10000);
    assert_int_equal(range.count, 7);
    expect_bytes(range.items[0].key, TEXT("a"));
    range = read_range(BYTES("a\0"), TEXT("b"), 2, 10000);
    assert_true(range.count == 2 && range.more);
    expect_bytes(range.items[1].key, keys[4]);
    assert_int_equal(read_range(TEXT("a"), TEXT("a"), 100, 10000).count, 0);
    write_keys(&(jobq_kv){.key = TEXT("a")}, 1);
    assert_int_equal(read_range(TEXT("a"), TEXT("b"), 100, 10000).count, 6);
}

static void test_coordination_reads_stop_at_max_bytes(void **state)
{
    static char filler[10000];
    const jobq_slice value = {filler, sizeof(filler)};
    const jobq_slice messages[] = {value, value, value, value};
    const jobq_kv writes[] = {
        {TEXT("a"), value}, {TEXT("b"), value}, {TEXT("c"), value}, {TEXT("d"), value}};
    jobq_kv_commit commit = {
        .writes = writes, .write_count = 4, .messages = messages, .message_count = 4};

    (void)state;
    assert_int_equal(run_commit(&commit), 0);
    for (size_t count = 1; count <= 3; count++) {
        const size_t max_bytes = count * sizeof(filler) - sizeof(filler) / 2;
        const jobq_kv_range range = read_range(TEXT("a"), TEXT("z"), 100, max_bytes);
        jobq_kv_read read = journal_read();

        assert_int_equal(range.count, count);
        assert_true(range.more);
        read.max_bytes = max_bytes;
        assert_ok(jobq__store_kv_read(store, &read));
        assert_int_equal(read.entry_count, count);
    }
}

/* ---- the claim ------------------------------------------------------------------------------- */

static void test_coordination_claim(void **state)
{
    jobq_kv_commit commit = {.claim = 1};
    jobq_kv_read read;

    (void)state;
    assert_int_equal(run_commit(&commit), JOBQ_COMMIT_CLAIM_LOST);
    append_message("m");
    assert_false(try_claim(1, 60000).claim_refused);
    read = try_claim(2, 60000);
    assert_true(read.claim_refused && read.now_ms > 0 && read.entry_count == 0);
    /* Neither a read nor a commit without a claim is affected by the claim, or affects it. */
    read = try_claim(0, 0);
    assert_true(!read.claim_refused && read.entry_count == 1);
    append_message("n");
    assert_true(try_claim(2, 60000).claim_refused);
    read = journal_read();
    read.queue = TEXT("other");
    read.claim = read.claim_ms = 60000;
    assert_ok(jobq__store_kv_read(store, &read));
    assert_false(read.claim_refused);
    assert_int_equal(run_commit(&commit), 0);
    assert_int_equal(run_commit(&commit), JOBQ_COMMIT_CLAIM_LOST); /* a token is valid once */
    assert_false(try_claim(2, 60000).claim_refused);
}

static void test_coordination_claim_expires(void **state)
{
    jobq_kv_commit commit = {.claim = 1};

    (void)state;
    assert_false(try_claim(1, 60000).claim_refused);
    pass_time(61000, 61000);
    assert_int_equal(run_commit(&commit), 0); /* the claim has expired, but was not replaced */
    assert_false(try_claim(1, 60000).claim_refused);
    pass_time(61000, 61000);
    assert_false(try_claim(2, 60000).claim_refused);
    assert_int_equal(run_commit(&commit), JOBQ_COMMIT_CLAIM_LOST);
    commit.claim = 2;
    assert_int_equal(run_commit(&commit), 0);
}

/* Executes a commit that makes every kind of change, and checks that it is refused as a whole. */
static void expect_refused_commit(int result)
{
    jobq_push pushes[] = {grouped_item("new-1", "g", false), grouped_item("new-2", NULL, false)};
    const jobq_admission admission = {.group = TEXT("g"), .count = 5, .flags = ADMITTED};
    const jobq_kv write = {TEXT("key"), TEXT("value")};
    const jobq_slice message = TEXT("new");
    jobq_kv_read read;
    jobq_kv_commit commit;

    push_grouped("a", "g");
    append_message("old");
    read = take_claim();
    commit = commit_for(&read);
    commit.writes = &write;
    commit.messages = &message;
    commit.admissions = &admission;
    commit.write_count = commit.message_count = commit.admission_count = 1;
    commit.pushes = pushes;
    commit.push_count = COUNT(pushes);
    commit.must_fit = true;
    commit.wake_at_ms = commit.flags = 1;
    if (result == JOBQ_COMMIT_CLAIM_LOST) { /* the two tokens differ only in their last bit */
        jobq_kv_read other = {.queue = read.queue,
                              .claim = read.claim ^ 1,
                              .claim_ms = 60000,
                              .force = true,
                              .out = read.out};

        assert_ok(jobq__store_kv_read(store, &other));
    }
    assert_int_equal(run_commit(&commit), result);
    assert_null(read_key("q", write.key).p);
    assert_int_equal(count_all_jobs("q"), 1);
    assert_int_equal(find_job("a")->state, JOB_BLOCKED);
    assert_null(find_job("new-1"));
    read = try_claim(0, 0);
    assert_true(read.flags == 0 && read.wake_at_ms == 0);
    expect_journal("g:1", "", "old:message");
}

static void test_coordination_lost_claim_changes_nothing(void **state)
{
    (void)state;
    expect_refused_commit(JOBQ_COMMIT_CLAIM_LOST);
}

static void test_coordination_full_queue_changes_nothing(void **state)
{
    (void)state;
    set_queue_capacity(2);
    expect_refused_commit(JOBQ_EFULL);
    push_job("fits", "q"); /* the refused commit used none of the capacity */
}

/* ---- commits --------------------------------------------------------------------------------- */

static void test_coordination_commit_pushes_jobs(void **state)
{
    jobq_push pushes[] = {grouped_item("ready", NULL, true),
                          grouped_item("blocked", "g", false),
                          job_item("conflict", "q"),
                          job_item("later", "q"),
                          job_item("full", "q"),
                          job_item("exempt", "q")};
    const int results[] = {0, 0, ITEM_CONFLICT, 0, JOBQ_EFULL, 0};
    jobq_kv_commit commit = {.pushes = pushes, .push_count = COUNT(pushes)};
    jobq_push owner = job_item("owner", "q");

    (void)state;
    owner.unique = pushes[2].unique = TEXT("key");
    push_item(&owner);
    set_queue_capacity(4);
    pushes[3].delay_ms = 60000;
    pushes[5].ignore_capacity = true;
    for (size_t i = 0; i < COUNT(pushes); i++)
        pushes[i].fresh_id = true;
    assert_int_equal(run_commit(&commit), 0);
    for (size_t i = 0; i < COUNT(pushes); i++)
        assert_int_equal(pushes[i].result, results[i]);
    assert_string_equal(pushes[2].key_owner, "owner");
    assert_in_range(commit.now_ms, store_now() - 60000, store_now());
    assert_int_equal(find_job("later")->state, JOB_DELAYED);
    assert_true(find_job("ready")->journaled);
    expect_journal("g:1", "", "");
    assert_int_equal(reserve_jobs("w", "q", 9), 3);
    expect_ids("owner ready exempt");
    /* The exempt job counts towards the capacity once it is stored. */
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    assert_int_equal(push_item(&pushes[4]), JOBQ_EFULL);
}

static void test_coordination_commit_fits_exactly(void **state)
{
    jobq_push pushes[] = {grouped_item("a", "g", true), job_item("b", "q"), job_item("c", "q")};
    jobq_kv_commit commit = {.pushes = pushes, .push_count = 2, .must_fit = true};

    (void)state;
    set_queue_capacity(2);
    pushes[0].fresh_id = pushes[1].fresh_id = pushes[2].fresh_id = true;
    assert_int_equal(run_commit(&commit), 0);
    commit.pushes = &pushes[2];
    commit.push_count = 1;
    assert_int_equal(run_commit(&commit), JOBQ_EFULL);
    pushes[2].ignore_capacity = true;
    assert_int_equal(run_commit(&commit), 0);
    assert_int_equal(count_all_jobs("q"), 3);
}

static void test_coordination_deletes_only_given_entries(void **state)
{
    const jobq_slice messages[] = {TEXT("1"), TEXT("2"), TEXT("3"), TEXT("4")};
    jobq_kv_commit commit = {.messages = messages, .message_count = COUNT(messages)};
    jobq_kv_read read;

    (void)state;
    assert_int_equal(run_commit(&commit), 0);
    push_grouped("a", "g");
    push_grouped("b", "h");
    read = journal_read();
    read.claim = read.claim_ms = 60000;
    read.max_entries = 3;
    assert_ok(jobq__store_kv_read(store, &read));
    assert_true(read.entry_count == 3 && read.arrival_count == 2);
    push_grouped("c", "g"); /* this arrival must not be lost by merging it with the one read */
    push_grouped("d", "h");
    append_message("5");
    commit = commit_for(&read);
    commit.entries++;
    commit.entry_count = 2;
    commit.arrival_count = 1;
    assert_int_equal(run_commit(&commit), 0);
    expect_journal("g:1 h:2", "", "1:message 4:message 5:message");
    expect_journal("", "", "");
}

static void test_coordination_arrivals_are_paged_by_group(void **state)
{
    /* In ascending order. Each is a prefix of the next, or differs only under some collations. */
    static const char *const groups[] = {"\1", "A", "a", "a\1", "a ", "a:", "b", "\xc3\xa4"};
    jobq_kv_read read = {0};

    (void)state;
    for (size_t i = 2 * COUNT(groups); i-- > 0;) {
        char id[32];

        snprintf(id, sizeof(id), "job-%zu", i);
        push_grouped(id, groups[i % COUNT(groups)]);
    }
    append_message("m");
    for (size_t i = 0; i <= COUNT(groups); i++) {
        read = journal_read();
        read.max_arrivals = read.max_entries = 1;
        read.arrivals_after = jobq__slice_text(i > 0 ? groups[i - 1] : NULL);
        assert_ok(jobq__store_kv_read(store, &read));
        assert_int_equal(read.entry_count, 1);
        assert_int_equal(read.arrival_count, i < COUNT(groups));
        if (i < COUNT(groups))
            expect_bytes(read.arrivals[0].group, TEXT(groups[i]));
    }
    read = journal_read();
    read.max_arrivals = read.max_entries = 0;
    assert_ok(jobq__store_kv_read(store, &read));
    assert_int_equal(read.entry_count + read.arrival_count, 0);
}

/* ---- the status ------------------------------------------------------------------------------ */

/* Returns the status of "q" as reported by an exchange that also asks about an unknown queue. */
static jobq_queue_status exchange_status(jobq_settlement *settle, size_t want)
{
    const jobq_slice queues[] = {TEXT("unknown"), TEXT("q")};
    jobq_queue_status status[2] = {{0}};
    jobq_batch out = {0};
    jobq_exchange x = {.worker = TEXT("w"),
                       .lease_ms = 30000,
                       .settle = settle,
                       .settle_count = settle != NULL,
                       .queues = queues,
                       .queue_count = 2,
                       .want = want,
                       .out = &out,
                       .status = status};

    assert_ok(jobq__store_exchange(store, &x));
    assert_true(out.count <= want);
    jobq__batch_free(&out);
    assert_true(status[0].reported && status[1].reported);
    assert_true(!status[0].flags && !status[0].due_at_ms && !status[0].claimed_until_ms);
    return status[1];
}

static void expect_due_now(jobq_queue_status status)
{
    assert_in_range(status.due_at_ms, store_now() - 60000, store_now());
}

static void test_coordination_status_is_stored(void **state)
{
    const int64_t wake_at_ms = store_now() + 3600000;
    jobq_queue_status status = store_status(JOBQ_QUEUE_LIMITED, wake_at_ms);
    jobq_kv_read read;

    (void)state;
    assert_true(status.reported && status.flags == JOBQ_QUEUE_LIMITED);
    assert_true(status.due_at_ms == wake_at_ms && status.claimed_until_ms == 0);
    for (size_t want = 0; want <= 2; want++) {
        push_job(want == 0 ? "a" : want == 1 ? "b" : "c", "q");
        status = exchange_status(NULL, want);
        assert_true(status.flags == JOBQ_QUEUE_LIMITED && status.due_at_ms == wake_at_ms);
    }
    assert_int_equal(exchange_status(NULL, 1).flags, JOBQ_QUEUE_LIMITED); /* the queue is empty */
    append_message("a commit without a claim does not store a status");
    expect_due_now(exchange_status(NULL, 0));
    read = take_claim();
    assert_true(read.flags == JOBQ_QUEUE_LIMITED && read.wake_at_ms == wake_at_ms);
    assert_in_range(exchange_status(NULL, 1).claimed_until_ms, read.now_ms + 59000,
                    read.now_ms + 61000);
    pass_time(61000, 61000);
    assert_int_equal(exchange_status(NULL, 1).claimed_until_ms, 0);
    expect_due_now(store_status(0, 0));
    assert_int_equal(store_status(0, /* long ago */ 5).due_at_ms, 5);
    discard_journal();
    status = exchange_status(NULL, 1);
    assert_true(status.flags == 0 && status.due_at_ms == 0 && status.claimed_until_ms == 0);
}

static void test_coordination_status_follows_the_journal(void **state)
{
    (void)state;
    assert_int_equal(exchange_status(NULL, 1).due_at_ms, 0);
    for (size_t want = 0; want <= 1; want++) {
        jobq_settlement done;

        push_grouped(want ? "b" : "a", "g");
        expect_due_now(exchange_status(NULL, want));
        admit("g", 1, ADMITTED);
        discard_journal();
        assert_int_equal(exchange_status(NULL, 0).due_at_ms, 0);
        done = settlement(reserve_one("w", "q", NULL), JOBQ_OP_DONE);
        expect_due_now(exchange_status(&done, want));
        expect_journal("", "g:1>0", "");
    }
}

/* A jump of the server's clock sends no notification, so a driver sees it at its next poll. */
static void test_coordination_wait_sees_a_needed_round(void **state)
{
    (void)state;
    store_status(JOBQ_QUEUE_LIMITED, store_now() + 60000);
    expect_idle();
    pass_time(61000, 61000);
    assert_int_equal(wait_for_queue(HANG_MS), JOBQ_WAIT_JOBS);
    assert_int_equal(wait_for_queue(20), JOBQ_WAIT_JOBS); /* also without a pending notification */
    store_status(JOBQ_QUEUE_HAS_RUNNABLE, 0);
    assert_int_equal(wait_for_queue(20), JOBQ_WAIT_JOBS);
    assert_int_equal(wait_for_queue(20), JOBQ_WAIT_JOBS);
    store_status(0, 0);
    expect_idle();
    push_grouped("a", "g");
    take_claim();
    expect_idle();
    pass_time(61000, 61000);
    assert_int_equal(wait_for_queue(HANG_MS), JOBQ_WAIT_JOBS);
    discard_journal();
    expect_idle(); /* a blocked job alone is no reason to wake up */
}

/* ---- administration -------------------------------------------------------------------------- */

static void test_coordination_data_outlives_maintenance(void **state)
{
    const jobq_kv write = {TEXT("key"), TEXT("value")};
    jobq_kv_commit commit = {.queue = TEXT("keys"), .writes = &write, .write_count = 1};
    jobq_clear_params clear = {.queue = TEXT("keys"), .limit = 100};

    (void)state;
    assert_null(read_key("unknown", write.key).p);
    assert_false(is_listed("unknown"));
    assert_int_equal(run_commit(&commit), 0);
    append_message("m");
    assert_ok(jobq__store_clear(store, &clear));
    for (int i = 0; i < 3; i++) {
        assert_true(is_listed("keys") && is_listed("q"));
        pass_time(TWO_DAYS_MS, TWO_DAYS_MS);
        if (contract_has(JOBQ_FEATURE_SHARED)) /* a connection may limit how often it cleans up */
            jobq__store_disconnect(store);
        maintain_all();
    }
    assert_true(is_listed("keys") && is_listed("q"));
    expect_bytes(read_key("keys", write.key), write.value);
    expect_journal("", "", "m:message");
}

/* ---- the largest calls ----------------------------------------------------------------------- */

static void test_coordination_most_and_longest_keys(void **state)
{
    static char keys[JOBQ_KV_MAX_KEYS][JOBQ_KV_MAX_KEY];
    static jobq_kv items[JOBQ_KV_MAX_KEYS];
    jobq_kv_range ranges[JOBQ_KV_MAX_RANGES];
    jobq_kv_read read;

    (void)state;
    for (int i = 0; i < JOBQ_KV_MAX_KEYS; i++) { /* the keys differ only at their end */
        char *number = keys[i] + JOBQ_KV_MAX_KEY - 6;

        snprintf(number, 6, "%05u", (unsigned)i % 100000);
        items[i] = (jobq_kv){{keys[i], JOBQ_KV_MAX_KEY}, {number, 5}};
    }
    write_keys(items, JOBQ_KV_MAX_KEYS);
    for (size_t i = 0; i < JOBQ_KV_MAX_RANGES; i++)
        ranges[i] = (jobq_kv_range){
            .from = items[i * 1000].key, .to = TEXT("z"), .limit = JOBQ_KV_MAX_ITEMS};
    read = journal_read();
    read.keys = items;
    read.key_count = JOBQ_KV_MAX_KEYS;
    read.ranges = ranges;
    read.range_count = JOBQ_KV_MAX_RANGES;
    assert_ok(jobq__store_kv_read(store, &read));
    for (size_t i = 0; i < JOBQ_KV_MAX_RANGES; i++) {
        assert_true(ranges[i].count == JOBQ_KV_MAX_ITEMS && ranges[i].more);
        expect_bytes(ranges[i].items[999].key, items[i * 1000 + 999].key);
    }
    for (size_t i = 0; i < JOBQ_KV_MAX_KEYS; i++) {
        expect_bytes(items[i].value, TEXT(keys[i] + JOBQ_KV_MAX_KEY - 6));
        items[i].value = (jobq_slice){0};
    }
    write_keys(items, JOBQ_KV_MAX_KEYS);
    assert_int_equal(read_range(BYTES("\0"), TEXT("z"), 10, 10000).count, 0);
}

static void test_coordination_large_values(void **state)
{
    static char bytes[2 << 20];
    const jobq_slice value = {bytes, sizeof(bytes)};
    jobq_kv_commit commit = {.writes = &(jobq_kv){TEXT("key"), value},
                             .write_count = 1,
                             .messages = &value,
                             .message_count = 1};
    jobq_push item = grouped_item("a", NULL, /* journaled */ true);
    jobq_settlement done;
    jobq_kv_read read;

    (void)state;
    for (size_t i = 0; i < sizeof(bytes); i++)
        bytes[i] = (char)(i % 251);
    assert_int_equal(run_commit(&commit), 0);
    expect_bytes(read_key("q", TEXT("key")), value);
    item.header = jobq__slice(bytes + 1, 100000);
    push_item(&item);
    done = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    done.stored_result = value;
    assert_int_equal(settle_with("w", &done), 0);
    read = take_claim();
    assert_int_equal(read.entry_count, 2);
    expect_bytes(read.entries[0].data, value);
    expect_bytes(read.entries[1].data, value);
    expect_bytes(read.entries[1].header, item.header);
}

/* Reserves and completes all ready jobs, in batches. Returns their number. */
static size_t complete_all_jobs(void)
{
    static jobq_settlement done[JOBQ_KV_MAX_ITEMS];
    size_t total = 0;

    while (reserve_jobs("w", "q", JOBQ_KV_MAX_ITEMS) > 0) {
        jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = done};

        for (const jobq_record *job = got.first; job; job = job->next) {
            done[x.settle_count] = settlement(job, JOBQ_OP_DONE);
            done[x.settle_count++].stored_result = job->id;
        }
        assert_ok(jobq__store_exchange(store, &x));
        total += x.settle_count;
    }
    return total;
}

static void expect_one_completion_per_job(size_t job_count)
{
    size_t events = 0, freed_slots = 0;

    for (jobq_kv_read read = take_claim(); read.entry_count > 0; read = take_claim()) {
        jobq_kv_commit commit = commit_for(&read);

        for (const jobq_journal_entry *e = read.entries; e < read.entries + read.entry_count; e++) {
            assert_int_equal(e->kind, JOBQ_JOURNAL_CHANGE);
            freed_slots += e->old_admission == ADMITTED && e->new_admission == 0;
            events += e->event == JOBQ_JOB_EVENT_DONE && jobq__slice_equal(e->data, e->id) &&
                      jobq__slice_equal(e->header, e->id);
        }
        assert_int_equal(run_commit(&commit), 0);
    }
    assert_int_equal(events, job_count);
    assert_int_equal(freed_slots, job_count);
}

/* Pushes, admits and completes as many jobs as one commit allows. */
static void run_largest_round(size_t group_count)
{
    enum { MAX = JOBQ_KV_MAX_ITEMS };
    static char names[MAX][JOBQ_GROUP_MAX + 1];
    static jobq_push pushes[MAX];
    static jobq_slice messages[MAX];
    static jobq_admission admissions[MAX];
    jobq_kv_commit commit = {
        .pushes = pushes, .push_count = MAX, .messages = messages, .message_count = MAX};
    jobq_kv_read read;

    for (size_t i = 0; i < MAX; i++) {
        snprintf(names[i], sizeof(names[i]), "%0*zu", JOBQ_GROUP_MAX, i);
        pushes[i] = grouped_item(names[i], names[i % group_count], /* journaled */ true);
        pushes[i].fresh_id = true;
        messages[i] = pushes[i].id;
        admissions[i] = (jobq_admission){
            .group = pushes[i].group, .count = MAX / (int64_t)group_count, .flags = ADMITTED};
    }
    assert_int_equal(run_commit(&commit), 0);
    read = take_claim();
    assert_int_equal(read.entry_count, MAX);
    assert_int_equal(read.arrival_count, group_count);
    for (size_t i = 0; i < MAX; i++)
        expect_bytes(read.entries[i].data, messages[i]);
    commit = commit_for(&read);
    commit.admissions = admissions;
    commit.admission_count = group_count;
    assert_int_equal(run_commit(&commit), 0);
    assert_int_equal(commit.status.due_at_ms, 0);
    assert_int_equal(complete_all_jobs(), MAX);
    expect_one_completion_per_job(MAX);
    assert_int_equal(count_all_jobs("q"), 0);
}

static void test_coordination_largest_round(void **state)
{
    (void)state;
    run_largest_round(/* group_count */ JOBQ_KV_MAX_ITEMS);
    run_largest_round(/* group_count */ 1);
    contract_check();
}

/* Writes `value` to the key "k" and another key, provided that "k" has the value `expected`. */
static int commit_expecting(const char *expected, const char *value)
{
    const jobq_kv writes[] = {{TEXT("k"), TEXT(value)}, {TEXT("other"), TEXT(value)}};
    jobq_push item = job_item(value, "q");
    jobq_kv_commit commit = {.claim = take_claim().claim,
                             .writes = writes,
                             .write_count = 2,
                             .pushes = &item,
                             .push_count = 1,
                             .expected = {TEXT("k"), TEXT(expected)}};

    return run_commit(&commit);
}

/* The claim does not keep an application's transaction from changing a key. */
static void test_coordination_commit_needs_the_expected_value(void **state)
{
    jobq_kv keys[] = {{.key = TEXT("k")}, {.key = TEXT("other")}};
    jobq_kv_read read;

    (void)state;
    assert_int_equal(commit_expecting("", "first"), 0);
    assert_int_equal(commit_expecting("first", "second"), 0);
    if (jobq__store_driver(store)->tx_dialect) {
        assert_int_equal(commit_expecting("", "third"), JOBQ_COMMIT_CLAIM_LOST);
        assert_int_equal(commit_expecting("first", "third"), JOBQ_COMMIT_CLAIM_LOST);
    }
    read = journal_read();
    read.keys = keys;
    read.key_count = 2;
    assert_ok(jobq__store_kv_read(store, &read));
    assert_true(jobq__slice_equal(keys[0].value, TEXT("second")));
    assert_true(jobq__slice_equal(keys[1].value, TEXT("second")));
    assert_int_equal(count_jobs("q").ready, 2);
}

const struct CMUnitTest coordination_tests[] = {
    cmocka_unit_test(test_coordination_commit_needs_the_expected_value),
    cmocka_unit_test(test_coordination_keys),
    cmocka_unit_test(test_coordination_ranges),
    cmocka_unit_test(test_coordination_reads_stop_at_max_bytes),
    cmocka_unit_test(test_coordination_claim),
    cmocka_unit_test(test_coordination_claim_expires),
    cmocka_unit_test(test_coordination_lost_claim_changes_nothing),
    cmocka_unit_test(test_coordination_full_queue_changes_nothing),
    cmocka_unit_test(test_coordination_commit_pushes_jobs),
    cmocka_unit_test(test_coordination_commit_fits_exactly),
    cmocka_unit_test(test_coordination_deletes_only_given_entries),
    cmocka_unit_test(test_coordination_arrivals_are_paged_by_group),
    cmocka_unit_test(test_coordination_status_is_stored),
    cmocka_unit_test(test_coordination_status_follows_the_journal),
    cmocka_unit_test(test_coordination_wait_sees_a_needed_round),
    cmocka_unit_test(test_coordination_data_outlives_maintenance),
    cmocka_unit_test(test_coordination_most_and_longest_keys),
    cmocka_unit_test(test_coordination_large_values),
    cmocka_unit_test(test_coordination_largest_round),
    {0},
};
