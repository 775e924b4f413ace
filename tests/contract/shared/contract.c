/* SPDX-License-Identifier: MIT
 *
 * Tests that every driver must pass. Each test gets an empty store and simulates time by shifting
 * the clock.
 *
 * A token identifies one delivery of a job, and the fence is a delivery number that is never reset.
 * `store` is the store under test, and `got` holds the jobs that were reserved last.
 * pass_time(wall_ms, boot_ms) advances the clock for delays and the clock for leases.
 */
#include "contract/shared/contract.h"

#include "contract/shared/control.h"
#include "contract/shared/coordination.h"
#include "contract/shared/guarantees.h"
#include "contract/shared/random_workload.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "driver/common/queue_tag.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/os/fd.h"

static const contract_driver *driver;

const char *contract_fresh_dsn(void)
{
    return driver->fresh_dsn();
}

bool contract_has(uint64_t feature)
{
    return (jobq__store_driver(store)->features & feature) == feature;
}

bool contract_polls(void)
{
    return driver && driver->polls; /* NULL in the programs without contract_main() */
}

void contract_check(void)
{
    if (driver->check)
        driver->check();
}

void contract_run_in_transaction(const jobq_statement *statement, void (*meanwhile)(void),
                                 bool commit)
{
    if (driver->run_in_transaction)
        driver->run_in_transaction(statement, meanwhile, commit);
    else
        fail_msg("set contract_driver.run_in_transaction in the driver's test program");
}

void pass_time(int64_t wall_ms, int64_t boot_ms)
{
    if (contract_has(JOBQ_FEATURE_HOST_CLOCK))
        jobq__clock_shift(wall_ms, boot_ms);
    else if (driver->shift)
        driver->shift(wall_ms > boot_ms ? wall_ms : boot_ms);
    else
        skip_because("this store's clock cannot be shifted");
}

/* Undoes all clock shifts. */
static void reset_clocks(void)
{
    struct timespec wall, boot;

    clock_gettime(CLOCK_REALTIME, &wall);
    clock_gettime(CLOCK_BOOTTIME, &boot);
    jobq__clock_shift((int64_t)wall.tv_sec * 1000 + wall.tv_nsec / 1000000 - jobq__clock_wall_ms(),
                      (int64_t)boot.tv_sec * 1000 + boot.tv_nsec / 1000000 - jobq__clock_boot_ms());
}

static int set_up(void **state)
{
    (void)state;
    store = contract_open(driver->fresh_dsn());
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    jobq__store_free(store);
    store = NULL;
    reset_clocks();
    return 0;
}

/* ---- push ------------------------------------------------------------------------------------ */

static void test_push_keeps_every_field(void **state)
{
    jobq_push item = {.id = TEXT("id-1"),
                      .queue = TEXT("mail"),
                      .name = TEXT("invoice.send"),
                      .header = TEXT("\1m"),
                      .body = jobq__slice("a\0b\xff", 4),
                      .unique = TEXT("key"),
                      .version = 7,
                      .priority = 3};
    const jobq_record *r;

    (void)state;
    assert_int_equal(push_item(&item), 0);
    r = find_job("id-1");
    assert_non_null(r);
    assert_true(jobq__slice_equal(r->queue, item.queue));
    assert_true(jobq__slice_equal(r->name, item.name));
    assert_true(jobq__slice_equal(r->header, item.header));
    assert_true(jobq__slice_equal(r->body, item.body));
    assert_true(jobq__slice_equal(r->unique, item.unique));
    assert_int_equal(r->version, 7);
    assert_int_equal(r->priority, 3);
    assert_int_equal(r->state, JOB_READY);
    assert_int_equal(r->fence, 0);
    /* Relative deadlines count from deadline_base_ms: the push, or a later manual retry. */
    assert_int_equal(r->enqueued_at_ms, r->deadline_base_ms);
    assert_true(llabs(r->enqueued_at_ms - store_now()) < 60000);
}

/* The store distinguishes an absent field from an empty one. */
static void test_push_absent_is_not_empty(void **state)
{
    jobq_push absent = job_item("absent", "q"), empty = job_item("empty", "q");

    (void)state;
    empty.header = jobq__slice("", 0);
    empty.body = jobq__slice("", 0);
    assert_int_equal(push_item(&absent), 0);
    assert_int_equal(push_item(&empty), 0);
    assert_int_equal(reserve_jobs("w", "q", 2), 2);
    assert_null(got.first->header.p);
    assert_null(got.first->unique.p);
    assert_non_null(got.first->next->header.p);
    assert_int_equal(got.first->next->header.n, 0);
    assert_non_null(got.first->next->body.p);
    assert_int_equal(got.first->next->body.n, 0);
}

/* rule B5: an id that exists in any state is rejected. */
static void test_duplicate_id_in_any_state(void **state)
{
    static const char *const ids[] = {"ready", "delayed", "reserved", "dead", "done"};
    jobq_push item = job_item("delayed", "q");

    (void)state;
    item.delay_ms = 60000;
    push_item(&item);
    push_job("reserved", "r");
    reserve_one("w", "r", "reserved");
    push_job("dead", "d");
    settle_op("w", reserve_one("w", "d", "dead"), JOBQ_OP_DEAD);
    push_job("done", "f");
    reserve_one("w", "f", "done");
    {
        jobq_settlement s = settlement(got.first, JOBQ_OP_DONE);

        s.keep_ms = 60000;
        assert_int_equal(settle_with("w", &s), 0);
    }
    push_job("ready", "q");
    for (size_t i = 0; i < 5; i++) {
        jobq_push again = job_item(ids[i], "another");

        assert_int_equal(push_item(&again), JOBQ_EEXISTS);
    }
    assert_int_equal(count_jobs("another").ready, 0);
}

/* rule B6: while a job with the key is waiting or running, a second push stores nothing and returns
 * that job's id. */
static void test_second_push_with_same_key_is_dropped(void **state)
{
    jobq_push first = job_item("first", "q"), second = job_item("second", "q"),
              other = job_item("other", "q2");

    (void)state;
    first.unique = second.unique = other.unique = TEXT("x:y");
    assert_int_equal(push_item(&first), 0);
    assert_int_equal(push_item(&second), ITEM_CONFLICT);
    assert_string_equal(second.key_owner, "first");
    assert_int_equal(push_item(&other), 0); /* unique within its queue */
    reserve_one("w", "q", "first");
    assert_int_equal(push_item(&second), ITEM_CONFLICT);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_RETRY), 0);
    assert_int_equal(push_item(&second), ITEM_CONFLICT);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "first"), JOBQ_OP_DONE), 0);
    assert_int_equal(push_item(&second), 0);
}

/* rule B6: a dead job releases its key and cannot be retried while another job owns the key. */
static void test_unique_key_and_death(void **state)
{
    jobq_push first = job_item("first", "q"), second = job_item("second", "q"),
              third = job_item("third", "q");

    (void)state;
    first.unique = second.unique = third.unique = TEXT("k");
    push_item(&first);
    settle_op("w", reserve_one("w", "q", "first"), JOBQ_OP_DEAD);
    assert_int_equal(push_item(&second), 0);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "first", true), JOBQ_EEXISTS);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "first", false), JOBQ_EEXISTS);
    assert_int_equal(find_job("first")->state, JOB_DEAD);
    settle_op("w", reserve_one("w", "q", "second"), JOBQ_OP_DONE);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "first", false), 0);
    assert_int_equal(push_item(&third), ITEM_CONFLICT);
    settle_op("w", reserve_one("w", "q", "first"), JOBQ_OP_DEAD);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DELETE, "first", false), 0);
    assert_int_equal(push_item(&third), 0);
}

/* rule B3: each item of a batch gets its own result, and the accepted items are stored together. */
static void test_batch_has_per_item_results(void **state)
{
    jobq_push items[5] = {job_item("a", "q"), job_item("a", "q"), job_item("b", "q"),
                          job_item("c", "q"), job_item("d", "q")};

    (void)state;
    items[2].unique = items[3].unique = TEXT("u");
    assert_ok(jobq__store_push(store, items, 5));
    assert_int_equal(items[0].result, 0);
    assert_int_equal(items[1].result, JOBQ_EEXISTS);
    assert_int_equal(items[2].result, 0);
    assert_int_equal(items[3].result, ITEM_CONFLICT);
    assert_string_equal(items[3].key_owner, "b");
    assert_int_equal(items[4].result, 0);
    reserve_jobs("w", "q", 10);
    expect_ids("a b d");
}

static void test_push_larger_than_a_batch(void **state)
{
    size_t n = jobq__store_driver(store)->max_batch * 2 + 3;
    jobq_push *items = calloc(n, sizeof(*items));
    char(*ids)[32] = calloc(n, sizeof(*ids));

    (void)state;
    for (size_t i = 0; i < n; i++) {
        snprintf(ids[i], sizeof(ids[i]), "job-%zu", i);
        items[i] = job_item(ids[i], "q");
    }
    assert_ok(jobq__store_push(store, items, n));
    assert_int_equal(count_jobs("q").ready, n);
    free(items);
    free(ids);
}

static void test_push_rejects_invalid_arguments(void **state)
{
    char long_name[300];
    jobq_push item = job_item("", "q");

    (void)state;
    memset(long_name, 'x', sizeof(long_name));
    assert_code(jobq__store_push(store, &item, 1), JOBQ_EINVAL);
    assert_error_contains("id");
    item = job_item("a", "q");
    item.queue = jobq__slice(long_name, 129);
    assert_code(jobq__store_push(store, &item, 1), JOBQ_EINVAL);
    assert_error_contains("queue");
    item = job_item("a", "q");
    item.priority = 10;
    assert_code(jobq__store_push(store, &item, 1), JOBQ_EINVAL);
    assert_error_contains("0 to 9");
    item = job_item("a", "q");
    item.version = 0;
    assert_code(jobq__store_push(store, &item, 1), JOBQ_EINVAL);
    item = job_item("a", "q");
    item.body.n = jobq__store_driver(store)->max_body + 1;
    assert_code(jobq__store_push(store, &item, 1), JOBQ_ELIMIT);
}

/* Names may contain colons, braces and non-ASCII characters. */
static void test_names_do_not_collide(void **state)
{
    static const char *const queues[] = {
        "a",       "a:delayed", "a:reserved",  "billing:v2",
        "billing", "{x}",       "}x",          "p:a",
        "Mail",    "mail",      "m\xc3\xa4il", "\xe6\x97\xa5\xe6\x9c\xac \xe8\xaa\x9e",
        "100%"};
    char id[16];

    (void)state;
    for (size_t i = 0; i < sizeof(queues) / sizeof(queues[0]); i++) {
        jobq_push item;

        snprintf(id, sizeof(id), "id%zu", i);
        item = job_item(id, queues[i]);
        item.unique = TEXT("x:y");
        assert_int_equal(push_item(&item), 0);
    }
    for (size_t i = 0; i < sizeof(queues) / sizeof(queues[0]); i++) {
        char worker[64];

        snprintf(id, sizeof(id), "id%zu", i);
        snprintf(worker, sizeof(worker), "%s:worker", queues[i]);
        assert_int_equal(count_jobs(queues[i]).ready, 1);
        assert_int_equal(settle_op(worker, reserve_one(worker, queues[i], id), JOBQ_OP_DONE), 0);
        assert_int_equal(reserve_jobs("w", queues[i], 1), 0);
    }
}

/* Rule A5. */
static void test_large_and_binary_bodies(void **state)
{
    size_t n = 1 << 20;
    char *body = jobq__alloc(n);
    jobq_push item = job_item("big", "q");

    (void)state;
    for (size_t i = 0; i < n; i++)
        body[i] = (char)(i * 31 >> 3);
    item.body = jobq__slice(body, n);
    assert_int_equal(push_item(&item), 0);
    for (int round = 0; round < 3; round++) { /* byte-identical through release, death and retry */
        jobq_record *r = reserve_one("w", "q", "big");

        assert_true(jobq__slice_equal(r->body, item.body));
        assert_int_equal(settle_op("w", r, round == 1 ? JOBQ_OP_DEAD : JOBQ_OP_RETRY), 0);
        if (round == 1)
            assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, item.id.p, false), 0);
    }
    jobq__free(body);
}

/* ---- reserve: order -------------------------------------------------------------------------- */

/* rule C1: jobs are ordered by priority, then due time, then push order. */
static void test_order_is_priority_then_due_time_then_push(void **state)
{
    static const struct {
        const char *id;
        uint8_t priority;
    } rows[] = {{"a", 0}, {"b", 5}, {"c", 0}, {"d", 9}, {"e", 5}, {"f", 1}};

    (void)state;
    for (size_t i = 0; i < 6; i++) {
        jobq_push item = job_item(rows[i].id, "q");

        item.priority = rows[i].priority;
        push_item(&item);
    }
    assert_int_equal(reserve_jobs("w", "q", 4), 4);
    expect_ids("d b e f");
    assert_int_equal(got.first->priority, 9);
    assert_int_equal(reserve_jobs("w", "q", 4), 2);
    expect_ids("a c");
}

/* rule C1: this holds even if maintenance has not run since the retry came due. */
static void test_due_retry_goes_before_jobs_that_become_ready_later(void **state)
{
    enum { PUSH, BULK_PUSH, IMMEDIATE_RETRY, MANUAL_RETRY, WAYS };

    (void)state;
    for (int way = 0; way < WAYS; way++) {
        jobq_push items[] = {job_item("a", "q"), job_item("b", "q")};
        jobq_settlement retry;

        push_job("due", "q");
        retry = settlement(reserve_one("w", "q", "due"), JOBQ_OP_RETRY);
        retry.delay_ms = 5000;
        assert_int_equal(settle_with("w", &retry), 0);
        if (way == IMMEDIATE_RETRY || way == MANUAL_RETRY) {
            push_job("a", "q");
            reserve_one("w", "q", "a");
        }
        pass_time(6000, 0);
        if (way == PUSH || way == BULK_PUSH) {
            assert_ok(jobq__store_push(store, items, way == PUSH ? 1 : 2));
        } else if (way == IMMEDIATE_RETRY) {
            assert_int_equal(settle_op("w", got.first, JOBQ_OP_RETRY), 0);
        } else {
            assert_int_equal(settle_op("w", got.first, JOBQ_OP_DEAD), 0);
            assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "a", /* dry_run */ false),
                             0);
        }
        maintain_without_rescue();
        reserve_jobs("w", "q", 3);
        expect_ids(way == BULK_PUSH ? "due a b" : "due a");
        for (const jobq_record *job = got.first; job; job = job->next)
            assert_int_equal(settle_op("w", job, JOBQ_OP_DONE), 0);
    }
}

/* rule C1: drivers have a faster way to push a job with a generated id. */
static void test_due_job_goes_before_a_later_job_with_a_generated_id(void **state)
{
    char id[] = "00000000-0000-7000-8000-000000000000";
    jobq_push due = job_item("due", "q"), later = job_item(id, "q");

    (void)state;
    due.delay_ms = 5000;
    assert_int_equal(push_item(&due), 0);
    pass_time(6000, 0);
    jobq__queue_tag(later.queue, id + JOBQ__QUEUE_TAG_OFFSET);
    later.fresh_id = true;
    assert_int_equal(push_item(&later), 0);
    maintain_without_rescue();
    reserve_one("w", "q", "due");
}

/* rule C1: queues are read in the order given. */
static void test_queues_in_order(void **state)
{
    jobq_slice queues[] = {TEXT("high"), TEXT("none"), TEXT("low")};
    jobq_exchange x = {.worker = TEXT("w"),
                       .lease_ms = 30000,
                       .queues = queues,
                       .queue_count = 3,
                       .want = 3,
                       .out = &got};

    (void)state;
    push_job("l1", "low");
    push_job("h1", "high");
    push_job("l2", "low");
    push_job("h2", "high");
    jobq__batch_reset(&got);
    assert_ok(jobq__store_exchange(store, &x));
    expect_ids("h1 h2 l1");
    assert_true(jobq__slice_equal(got.first->queue, queues[0]));
    assert_true(jobq__slice_equal(got.last->queue, queues[2]));
}

/* rule C1: a requeued job keeps its position. A released job is ordered by its new due time. */
static void test_requeue_keeps_position(void **state)
{
    jobq_record *r;

    (void)state;
    push_job("a", "q");
    push_job("b", "q");
    r = reserve_one("w", "q", "a");
    assert_int_equal(r->counters.deliveries, 1);
    push_job("c", "q");
    assert_int_equal(settle_op("w", r, JOBQ_OP_REQUEUE), 0);
    pass_time(5, 0);
    r = reserve_one("w", "q", "a");
    assert_int_equal(r->counters.deliveries, 2);
    assert_int_equal(r->counters.failures, 0);
    assert_int_equal(r->fence, 2);
    assert_false(r->was_rescued);
    assert_int_equal(settle_op("w", r, JOBQ_OP_RETRY), 0);
    assert_int_equal(reserve_jobs("w", "q", 9), 3);
    expect_ids("b c a");
}

static void test_reserve_stops_at_bytes(void **state)
{
    jobq_slice q = TEXT("q");
    jobq_exchange x = {.worker = TEXT("w"),
                       .lease_ms = 30000,
                       .queues = &q,
                       .queue_count = 1,
                       .want = 10,
                       .want_bytes = 5,
                       .out = &got};

    (void)state;
    for (int i = 0; i < 5; i++) { /* bodies of four bytes */
        char id[2] = {(char)('a' + i), 0};

        push_job(id, "q");
    }
    jobq__batch_reset(&got);
    assert_ok(jobq__store_exchange(store, &x));
    expect_ids("a b");
    x.want_bytes = 1;
    jobq__batch_reset(&got);
    assert_ok(jobq__store_exchange(store, &x));
    expect_ids("c");
}

static void push_priorities(const char *queue, const char *priorities)
{
    for (size_t i = 0; priorities[i]; i++) {
        char id[64];
        jobq_push item;

        snprintf(id, sizeof(id), "%s-%zu", queue, i);
        item = job_item(id, queue);
        item.priority = (uint8_t)(priorities[i] - '0');
        assert_int_equal(push_item(&item), 0);
    }
}

/* Reserves the remaining jobs of queues "a" and "b" and returns their number. */
static size_t reserve_remaining(void)
{
    return reserve_jobs("rest", "a", 20) + reserve_jobs("rest", "b", 20);
}

/* A driver may set `exhausted` to report that the queues have no more ready jobs. It must not do so
 * while jobs remain, because the worker would go to sleep. */
static void test_exhausted_is_never_wrong(void **state)
{
    static const struct {
        const char *a, *b; /* a digit per job: its priority */
        size_t want, want_bytes, want_rescued;
        /* A job of "a" was rescued earlier, or is requeued in the same call. */
        bool rescued, requeue;
    } rows[] = {{"000", "", 2, 0, 1, false, false}, {"00", "", 2, 0, 1, false, false},
                {"0", "0", 1, 0, 1, false, false},  {"0", "0", 2, 0, 1, false, false},
                {"5", "0", 1, 0, 1, false, false},  {"05", "", 1, 0, 1, false, false},
                {"50", "", 1, 0, 1, false, false},  {"555", "00", 3, 0, 1, false, false},
                {"000", "", 9, 1, 1, false, false}, {"90", "", 9, 1, 1, false, false},
                {"00", "0", 5, 0, 0, true, false},  {"00", "0", 5, 0, 1, true, false},
                {"00", "0", 1, 0, 1, false, true},  {"09", "0", 1, 0, 1, false, true},
                {"0", "", 0, 0, 1, false, true},    {"", "", 3, 0, 1, false, false},
                {"", "0", 3, 0, 1, false, false}};
    jobq_slice queues[] = {TEXT("a"), TEXT("b")};

    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        jobq_batch out = {0};
        jobq_settlement s;
        jobq_exchange x = {.worker = TEXT("w"),
                           .lease_ms = 100000,
                           .queues = queues,
                           .queue_count = 2,
                           .want = rows[i].want,
                           .want_bytes = rows[i].want_bytes,
                           .want_rescued = rows[i].want_rescued,
                           .out = &out};

        push_priorities("a", rows[i].a);
        push_priorities("b", rows[i].b);
        if (rows[i].rescued) {
            begin_worker("gone", 1000);
            reserve_jobs("gone", "a", 1);
            pass_time(0, 3000);
            maintain_all();
        }
        if (rows[i].requeue) {
            reserve_jobs("w", "a", 1);
            s = settlement(got.first, JOBQ_OP_REQUEUE);
            x.settle = &s;
            x.settle_count = 1;
        }
        assert_ok(jobq__store_exchange(store, &x));
        if (x.exhausted && reserve_remaining() != 0)
            fail_msg("row %d: reported exhausted although jobs remain", (int)i);
        jobq__batch_free(&out);
        jobq__store_free(store);
        store = contract_open(driver->fresh_dsn());
    }
}

/* Reserving again and again without settling gives distinct jobs. */
static void test_reserves_distinct_jobs(void **state)
{
    char id[8];

    (void)state;
    for (int i = 10; i < 30; i++) {
        snprintf(id, sizeof(id), "j%d", i);
        push_job(id, "q");
    }
    assert_int_equal(reserve_jobs("w", "q", 10), 10);
    expect_ids("j10 j11 j12 j13 j14 j15 j16 j17 j18 j19");
    assert_int_equal(reserve_jobs("w", "q", 20), 10);
    expect_ids("j20 j21 j22 j23 j24 j25 j26 j27 j28 j29");
    assert_int_equal(reserve_jobs("w", "q", 10), 0);
}

/* ---- delay ----------------------------------------------------------------------------------- */

/* rule B9: `delay` and `at` use the store's clock. A time in the past means now. */
static void test_delay_uses_the_clock_of_the_store(void **state)
{
    jobq_push later = job_item("later", "q"), at = job_item("at", "q"),
              past = job_item("past", "q");
    jobq_maintenance m;

    (void)state;
    later.delay_ms = 60000;
    at.at_ms = store_now() + 30000;
    past.at_ms = 1;
    push_item(&later);
    push_item(&at);
    push_item(&past);
    assert_int_equal(find_job("later")->state, JOB_DELAYED);
    assert_int_equal(reserve_jobs("w", "q", 9), 1);
    expect_ids("past");
    assert_true(llabs(find_job("past")->available_at_ms - store_now()) < 30000);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    m = maintain_all();
    assert_int_equal(m.handled, 0);
    assert_true(m.next_due_ms > m.now_ms && m.next_due_ms <= at.at_ms);
    pass_time(40000, 0);
    /* rule N1: a due job counts as ready even before maintenance promotes it (moves it from the
     * delayed jobs to the ready jobs). */
    assert_int_equal(find_job("at")->state, JOB_READY);
    assert_int_equal(count_jobs("q").ready, 1);
    assert_int_equal(count_jobs("q").delayed, 1);
    assert_int_equal(maintain_all().handled, 1);
    assert_int_equal(reserve_jobs("w", "q", 9), 1);
    expect_ids("at");
}

/* rule C8: delayed jobs are promoted in bounded batches, ordered by due time. */
static void test_promotion_is_bounded(void **state)
{
    jobq_maintenance m = {.limit = 3, .stalls_per_crash = 10, .allow_rescue = true};
    char id[8];

    (void)state;
    for (int i = 0; i < 8; i++) {
        jobq_push item;

        snprintf(id, sizeof(id), "d%d", i);
        item = job_item(id, "q");
        item.delay_ms = 1000 * (8 - i);
        push_item(&item);
    }
    pass_time(20000, 0);
    assert_ok(jobq__store_maintain(store, &m));
    assert_int_equal(m.handled, 3);
    assert_true(m.more);
    assert_int_equal(reserve_jobs("w", "q", 9), 3);
    expect_ids("d7 d6 d5");
    m.limit = 100;
    assert_ok(jobq__store_maintain(store, &m));
    assert_int_equal(m.handled, 5);
    assert_false(m.more);
}

static void test_retry_with_delay(void **state)
{
    jobq_settlement s;

    (void)state;
    push_job("a", "q");
    s = settlement(reserve_one("w", "q", "a"), JOBQ_OP_RETRY);
    s.delay_ms = 5000;
    s.counters.failures = 1;
    s.counters.snoozed_since_ms = 12345;
    s.counters.snoozed_for_ms = 678;
    s.counters.due_since_ms = 901;
    assert_int_equal(settle_with("w", &s), 0);
    assert_int_equal(find_job("a")->state, JOB_DELAYED);
    assert_int_equal(reserve_jobs("w", "q", 1), 0);
    pass_time(6000, 0);
    maintain_all();
    reserve_one("w", "q", "a");
    assert_int_equal(got.first->counters.failures, 1);
    assert_int_equal(got.first->counters.snoozed_since_ms, 12345);
    assert_int_equal(got.first->counters.snoozed_for_ms, 678);
    assert_int_equal(got.first->counters.due_since_ms, 901);
    assert_int_equal(got.first->counters.deliveries, 2);
}

static void test_next_due_of_exchange(void **state)
{
    jobq_slice q = TEXT("q");
    jobq_exchange x = {.worker = TEXT("w"),
                       .lease_ms = 30000,
                       .queues = &q,
                       .queue_count = 1,
                       .want = 1,
                       .out = &got};
    jobq_push item = job_item("a", "other");

    (void)state;
    /* A driver may report the next due time of all queues or only of the requested ones. */
    item.delay_ms = 7000;
    push_item(&item);
    item = job_item("b", "q");
    item.delay_ms = 9000;
    push_item(&item);
    assert_ok(jobq__store_exchange(store, &x));
    assert_true(x.next_due_ms > x.now_ms && x.next_due_ms <= x.now_ms + 9000);
}

/* ---- settle ---------------------------------------------------------------------------------- */

/* rule C3: a token that is not current is rejected and changes nothing. */
static void test_stale_token_changes_nothing(void **state)
{
    jobq_settlement stale[4], s;
    jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = stale, .settle_count = 4};
    jobq_record old;

    (void)state;
    push_job("a", "q");
    old = *reserve_one("w", "q", "a");
    old.id = TEXT("a");
    old.queue = TEXT("q");
    s = settlement(&old, JOBQ_OP_REQUEUE);
    assert_int_equal(settle_with("w", &s), 0);
    for (int pass = 0; pass < 2; pass++) { /* first while ready, then after redelivery */
        for (int op = 0; op < 4; op++)     /* DONE, RETRY, REQUEUE and DEAD */
            stale[op] = settlement(&old, op);
        assert_ok(jobq__store_exchange(store, &x));
        for (int op = 0; op < 4; op++)
            assert_int_equal(stale[op].result, JOBQ_ELEASE);
        if (pass == 0)
            reserve_one("w", "q", "a");
    }
    assert_int_equal(find_job("a")->state, JOB_RESERVED);
    assert_int_equal(settle_op("other", got.first, JOBQ_OP_DONE), JOBQ_ELEASE); /* wrong worker */
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), JOBQ_ELEASE);
    assert_null(find_job("a"));
}

/* rule C3: an old token cannot settle a later job, even if the store reuses identifiers. */
static void test_deleted_job_token_rejected(void **state)
{
    jobq_record old;

    (void)state;
    push_job("a", "q");
    old = *reserve_one("w", "q", "a");
    old.id = TEXT("a");
    old.queue = TEXT("q");
    assert_int_equal(settle_op("w", &old, JOBQ_OP_DONE), 0);
    push_job("a", "q");
    reserve_one("w", "q", "a");
    assert_int_equal(settle_op("w", &old, JOBQ_OP_DONE), JOBQ_ELEASE);
    assert_int_equal(find_job("a")->state, JOB_RESERVED);
}

static void test_result_per_settlement(void **state)
{
    jobq_settlement s[3];
    jobq_slice q = TEXT("q");
    jobq_exchange x = {.worker = TEXT("w"),
                       .lease_ms = 30000,
                       .settle = s,
                       .settle_count = 3,
                       .queues = &q,
                       .queue_count = 1,
                       .want = 5,
                       .out = &got};

    (void)state;
    push_job("a", "q");
    push_job("b", "q");
    push_job("c", "q");
    assert_int_equal(reserve_jobs("w", "q", 2), 2);
    s[0] = settlement(got.first, JOBQ_OP_DONE);
    s[1] = settlement(got.first, JOBQ_OP_DONE);
    s[2] = settlement(got.first->next, JOBQ_OP_DONE);
    assert_ok(jobq__store_exchange(store, &x)); /* settles and reserves in one call */
    assert_int_equal(s[0].result, 0);
    assert_int_equal(s[1].result, JOBQ_ELEASE);
    assert_int_equal(s[2].result, 0);
    assert_true(x.settled);
    assert_int_equal(got.count, 3);
    assert_string_equal(got.last->id.p, "c");
}

/* An older attempt's late failure does not overwrite the final state. */
static void test_late_failure_keeps_the_final_state(void **state)
{
    jobq_record second, third;
    jobq_settlement s;

    (void)state;
    begin_worker("w2", 5000);
    push_job("a", "q");
    second = *reserve_one("w2", "q", "a");
    pass_time(10000, 10000);
    maintain_all();
    third = *reserve_one("w3", "q", "a");
    third.id = second.id = TEXT("a");
    third.queue = second.queue = TEXT("q");
    s = settlement(&third, JOBQ_OP_DEAD);
    s.reason = 1;
    assert_int_equal(settle_with("w3", &s), 0);
    s = settlement(&second, JOBQ_OP_RETRY);
    assert_int_equal(settle_with("w2", &s), JOBQ_ELEASE);
    assert_int_equal(find_job("a")->state, JOB_DEAD);
    assert_int_equal(reserve_jobs("w", "q", 1), 0);
}

/* rule F1, F5: a dead job keeps its body, counters, last error and recent history. */
static void test_dead_keeps_everything(void **state)
{
    const jobq_record *r;
    char entry[8];

    (void)state;
    push_job("a", "q");
    for (int i = 1; i <= 13; i++) {
        jobq_settlement s =
            settlement(reserve_one("w", "q", "a"), i < 13 ? JOBQ_OP_RETRY : JOBQ_OP_DEAD);

        snprintf(entry, sizeof(entry), "h%d", i);
        s.history = TEXT(entry);
        if (i != 5 && i != 13)
            s.error = TEXT(entry);
        s.counters.failures = i;
        s.reason = 9;
        assert_int_equal(settle_with("w", &s), 0);
    }
    r = find_job("a");
    assert_int_equal(r->state, JOB_DEAD);
    assert_int_equal(r->reason, 9);
    assert_int_equal(r->counters.failures, 13);
    assert_int_equal(r->counters.deliveries, 13);
    assert_int_equal(r->fence, 13);
    assert_true(r->died_at_ms >= r->enqueued_at_ms);
    assert_int_equal(r->history_count, 10);
    assert_true(jobq__slice_equal(r->history[0], TEXT("h4")));
    assert_true(jobq__slice_equal(r->history[9], TEXT("h13")));
    /* The last settlement had no error, so the previous one is kept. */
    assert_true(jobq__slice_equal(r->error, TEXT("h12")));
    assert_true(jobq__slice_equal(r->body, TEXT("body")));
    assert_int_equal(reserve_jobs("w", "q", 1), 0);
}

static void test_done_job_is_retained(void **state)
{
    jobq_settlement s;

    (void)state;
    push_job("a", "q");
    s = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DONE);
    s.keep_ms = 5000;
    assert_int_equal(settle_with("w", &s), 0);
    assert_int_equal(find_job("a")->state, JOB_DONE);
    assert_int_equal(count_jobs("q").ready + count_jobs("q").reserved, 0);
    pass_time(6000, 0);
    maintain_all();
    assert_null(find_job("a"));
}

/* Counters beyond 2^31. */
static void test_counters_exceed_31_bits(void **state)
{
    int64_t big = (int64_t)1 << 40;
    jobq_settlement s;

    (void)state;
    push_job("a", "q");
    push_job("second", "q");
    s = settlement(reserve_one("w", "q", "a"), JOBQ_OP_RETRY);
    s.counters = (jobq_counters){.failures = big,
                                 .crashes = big + 1,
                                 .releases = big + 2,
                                 .stalls = big + 3,
                                 .snoozes = big + 5,
                                 .snoozed_since_ms = big + 6,
                                 .snoozed_for_ms = big + 7,
                                 .due_since_ms = big + 8};
    pass_time(5, 0);
    assert_int_equal(settle_with("w", &s), 0);
    assert_int_equal(reserve_jobs("w", "q", 2), 2);
    expect_ids("second a");
    assert_memory_equal(&got.last->counters.failures, &s.counters.failures,
                        sizeof(s.counters) - sizeof(int64_t));
    assert_int_equal(got.last->counters.deliveries, 2);
}

/* ---- leases ---------------------------------------------------------------------------------- */

static int64_t renew(const char *worker, int64_t lease_ms, const jobq_lease_token *running,
                     size_t n, int64_t *reserved)
{
    jobq_renewal r = {
        .worker = TEXT(worker), .lease_ms = lease_ms, .running = running, .running_count = n};
    int rc = jobq__store_renew(store, &r);

    *reserved = r.reserved;
    return rc;
}

/* rule C5: when a lease expires, a job that was reported as running counts as a crash, and any
 * other as a stall (a delivery that was lost before the job started). All keep their position and
 * are marked as rescued. */
static void test_crash_and_stall(void **state)
{
    jobq_lease_token running;
    int64_t reserved;

    (void)state;
    begin_worker("w", 10000);
    push_job("a", "q");
    push_job("b", "q");
    reserve_jobs("w", "q", 2);
    push_job("c", "q");
    running = got.first->token;
    assert_ok(renew("w", 10000, &running, 1, &reserved));
    assert_int_equal(reserved, 2);
    assert_int_equal(maintain_all().handled, 0);
    pass_time(0, 9000);
    assert_int_equal(maintain_all().handled, 0);
    assert_int_equal(count_jobs("q").reserved, 2);
    pass_time(0, 2000);
    assert_int_equal(count_jobs("q").reserved, 0); /* rule N1: an expired lease counts as ready */
    assert_int_equal(count_jobs("q").ready, 3);
    assert_int_equal(maintain_all().handled, 2);
    assert_int_equal(count_jobs("q").retrying, 1);
    assert_int_equal(reserve_jobs("w2", "q", 3), 3);
    assert_int_equal(count_jobs("q").retrying, 0);
    expect_ids("a b c");
    assert_true(got.first->was_rescued);
    assert_int_equal(got.first->counters.crashes, 1);
    assert_int_equal(got.first->counters.stalls, 0);
    assert_int_equal(got.first->counters.deliveries, 2);
    assert_true(got.first->next->was_rescued);
    assert_int_equal(got.first->next->counters.crashes, 0);
    assert_int_equal(got.first->next->counters.stalls, 1);
    assert_false(got.last->was_rescued);
    assert_code(renew("w", 10000, NULL, 0, &reserved), JOBQ_ELEASE);
    assert_ok(renew("w", 10000, NULL, 0, &reserved));
    assert_int_equal(reserved, 0);
}

/* Rule F5: the job's history names the worker that lost the attempt. */
static void test_history_names_lost_worker(void **state)
{
    jobq_maintenance m = {.limit = 100,
                          .stalls_per_crash = 10,
                          .allow_rescue = true,
                          .crash_entry_head = TEXT("lost "),
                          .crash_entry_tail = TEXT(" at night")};
    jobq_lease_token running;
    int64_t reserved;

    (void)state;
    begin_worker("w", 10000);
    push_job("a", "q");
    push_job("b", "q");
    reserve_jobs("w", "q", 2);
    running = got.first->token;
    assert_ok(renew("w", 10000, &running, 1, &reserved));
    pass_time(0, 11000);
    assert_ok(jobq__store_maintain(store, &m));
    assert_int_equal(m.handled, 2);
    assert_int_equal(find_job("a")->history_count, 1);
    /* The entry is the head, the worker id preceded by its length (one byte), and the tail. */
    assert_true(jobq__slice_equal(find_job("a")->history[0], TEXT("lost \001w at night")));
    assert_int_equal(find_job("b")->history_count, 0);
    reserve_one("w2", "q", "a");
    assert_int_equal(settle_op("w2", got.first, JOBQ_OP_DONE), 0);
    assert_null(find_job("a"));
}

/* rule C12: wall-clock steps do not affect leases. */
static void test_wall_clock_steps(void **state)
{
    (void)state;
    begin_worker("w", 10000);
    push_job("a", "q");
    reserve_one("w", "q", "a");
    pass_time(86400000, 0);
    assert_int_equal(maintain_all().handled, 0);
    assert_int_equal(find_job("a")->state, JOB_RESERVED);
    assert_true(jobq__slice_equal(find_job("a")->reserved_by, TEXT("w")));
    pass_time(-86400000, 0);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
}

/* rule C10: each lease expires after the duration that its own worker requested. */
static void test_lease_duration_per_worker(void **state)
{
    (void)state;
    begin_worker("long", 100000);
    begin_worker("short", 1000);
    push_job("a", "q");
    push_job("b", "q");
    reserve_one("long", "q", "a");
    reserve_one("short", "q", "b");
    pass_time(0, 5000);
    assert_int_equal(maintain_all().handled, 1);
    assert_int_equal(find_job("a")->state, JOB_RESERVED);
    assert_int_equal(find_job("b")->state, JOB_READY);
}

/* A stall is the rescue of a job that its worker had not reported as running. `stalls_per_crash`
 * consecutive stalls count as one crash. */
static void test_consecutive_stalls_are_a_crash(void **state)
{
    jobq_maintenance m = {.limit = 100, .stalls_per_crash = 3, .allow_rescue = true};

    (void)state;
    push_job("a", "q");
    for (int i = 1; i <= 3; i++) {
        begin_worker("w", 1000);
        reserve_one("w", "q", "a");
        assert_int_equal(got.first->counters.stalls, i - 1);
        pass_time(0, 2000);
        assert_ok(jobq__store_maintain(store, &m));
        assert_int_equal(m.handled, 1);
        jobq__store_deregister(store, TEXT("w"));
    }
    reserve_one("w2", "q", "a");
    assert_int_equal(got.first->counters.stalls, 0);
    assert_int_equal(got.first->counters.crashes, 1);
}

/* A worker with an expired lease can still settle and renew until its jobs are rescued. */
static void test_expired_lease_usable_until_rescue(void **state)
{
    int64_t reserved;

    (void)state;
    begin_worker("w", 1000);
    push_job("a", "q");
    push_job("b", "q");
    reserve_jobs("w", "q", 2);
    pass_time(0, 5000);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    assert_ok(renew("w", 1000, NULL, 0, &reserved));
    assert_int_equal(reserved, 1);
    assert_int_equal(maintain_all().handled, 0);
    assert_int_equal(find_job("b")->state, JOB_RESERVED);
}

/* After an outage, a worker runs maintenance with allow_rescue = false for a while, so that other
 * workers have time to renew their leases. The store must then leave their jobs reserved. */
static void test_no_rescue_during_grace_period(void **state)
{
    jobq_maintenance m = {.limit = 100, .stalls_per_crash = 10, .allow_rescue = false};

    (void)state;
    begin_worker("w", 1000);
    push_job("a", "q");
    reserve_one("w", "q", "a");
    pass_time(0, 5000);
    assert_ok(jobq__store_maintain(store, &m));
    assert_int_equal(m.handled, 0);
    assert_int_equal(maintain_all().handled, 1);
}

/* `want_rescued` limits how many of the `want` reserved jobs may be rescued jobs. A job still
 * counts as rescued after it is requeued. */
static void test_rescued_jobs_fetch_limit(void **state)
{
    jobq_slice q = TEXT("q");
    jobq_exchange x = {.worker = TEXT("w2"),
                       .lease_ms = 30000,
                       .queues = &q,
                       .queue_count = 1,
                       .want = 3,
                       .want_rescued = 1,
                       .out = &got};

    (void)state;
    begin_worker("w", 1000);
    push_job("a", "q");
    push_job("b", "q");
    reserve_jobs("w", "q", 2);
    push_job("c", "q");
    push_job("d", "q");
    pass_time(0, 2000);
    maintain_all();
    jobq__batch_reset(&got);
    assert_ok(jobq__store_exchange(store, &x));
    expect_ids("a c d");
    assert_int_equal(settle_op("w2", got.first, JOBQ_OP_REQUEUE), 0);
    x.want_rescued = 0;
    jobq__batch_reset(&got);
    assert_ok(jobq__store_exchange(store, &x));
    assert_int_equal(got.count, 0);
    x.want_rescued = 9;
    assert_ok(jobq__store_exchange(store, &x));
    expect_ids("a b");
    assert_true(got.first->was_rescued);
}

static void test_list_reserved_and_deregister(void **state)
{
    jobq_batch reserved = {0};

    (void)state;
    begin_worker("w", 10000);
    push_job("a", "q");
    push_job("b", "q2");
    reserve_one("w", "q", "a");
    assert_ok(jobq__store_list_reserved(store, TEXT("w"), &reserved));
    assert_int_equal(reserved.count, 1);
    assert_true(jobq__slice_equal(reserved.first->id, TEXT("a")));
    assert_true(jobq__slice_equal(reserved.first->queue, TEXT("q")));
    assert_int_equal(settle_op("w", reserved.first, JOBQ_OP_REQUEUE),
                     0); /* listed tokens are valid */
    reserve_one("w", "q2", "b");
    assert_ok(jobq__store_deregister(store, TEXT("w"))); /* no effect while a job is reserved */
    jobq__batch_reset(&reserved);
    assert_ok(jobq__store_workers(store, &reserved));
    assert_non_null(reserved.first_worker);
    assert_int_equal(reserved.first_worker->reserved, 1);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    assert_ok(jobq__store_deregister(store, TEXT("w")));
    jobq__batch_reset(&reserved);
    assert_ok(jobq__store_workers(store, &reserved));
    assert_null(reserved.first_worker);
    assert_ok(jobq__store_deregister(store, TEXT("unknown")));
    assert_ok(jobq__store_list_reserved(store, TEXT("unknown"), &reserved));
    assert_int_equal(reserved.count, 0);
    jobq__batch_free(&reserved);
}

/* Rule C5: expired leases are listed with their length, which determines how long other workers
 * wait before they rescue the jobs. */
static void test_expired_leases_are_listed(void **state)
{
    jobq_batch out = {0};

    (void)state;
    push_job("a", "q");
    begin_worker("idle", 10000);
    reserve_one("busy", "q", "a");
    begin_worker("busy", 10000);
    pass_time(0, 20000);
    assert_ok(jobq__store_leases(store, &out));
    assert_int_equal(out.count, 1);
    assert_true(jobq__slice_equal(out.first_worker->id, TEXT("busy")));
    assert_int_equal(out.first_worker->reserved, 1);
    assert_int_equal(out.first_worker->lease_ms, 10000);
    assert_true(out.first_worker->lease_expires_at_ms < store_now());
    jobq__batch_reset(&out);
    assert_ok(jobq__store_workers(store, &out));
    assert_int_equal(out.count, 0);
    jobq__batch_free(&out);
}

/* rule N4: a worker's description is listed until its lease expires. */
static void test_worker_is_listed_until_its_lease_expires(void **state)
{
    jobq_batch out = {0};
    const jobq_worker_record *w;

    (void)state;
    begin_worker("host:1:abc", 10000);
    assert_ok(jobq__store_workers(store, &out));
    w = out.first_worker;
    assert_non_null(w);
    assert_true(jobq__slice_equal(w->id, TEXT("host:1:abc")));
    assert_true(jobq__slice_equal(w->handlers, TEXT("test@1\n")));
    assert_true(jobq__slice_equal(w->label, TEXT("label")));
    assert_true(jobq__slice_equal(w->schedules, TEXT("nightly@1f\n")));
    assert_true(jobq__slice_equal(w->status, TEXT("memory\t7\n")));
    assert_true(jobq__slice_equal(w->queues, TEXT("q\n")));
    assert_int_equal(w->lease_ms, 10000);
    assert_true(w->lease_expires_at_ms > store_now());
    pass_time(0, 20000);
    jobq__batch_reset(&out);
    assert_ok(jobq__store_workers(store, &out));
    assert_null(out.first_worker);
    jobq__batch_free(&out);
}

/* ---- counting, listing and managing jobs ----------------------------------------------------- */

/* Rule N1: every driver reports the same counts. */
static void test_jobs_are_counted_by_state(void **state)
{
    jobq_counts c;
    char id[8];

    (void)state;
    for (int i = 0; i < 15; i++) {
        jobq_push item;

        snprintf(id, sizeof(id), "j%02d", i);
        item = job_item(id, "q");
        item.delay_ms = i >= 11 ? 60000 : 0;
        push_item(&item);
    }
    begin_worker("gone", 1000);
    for (int i = 0; i < 5; i++)
        settle_op("w", reserve_one("w", "q", NULL), JOBQ_OP_DEAD);
    reserve_one("gone", "q", NULL);
    pass_time(0, 2000);
    begin_worker("w", 60000);
    reserve_jobs("w", "q", 2);
    c = count_jobs("q");
    assert_int_equal(c.ready, 3 + 1); /* including the job whose lease has expired */
    assert_int_equal(c.delayed, 4);
    assert_int_equal(c.reserved, 2);
    assert_int_equal(c.dead, 5);
    assert_true(c.oldest_ready_at_ms > 0 && c.oldest_ready_at_ms <= c.now_ms);
    c = count_jobs("never used");
    assert_int_equal(c.ready + c.delayed + c.reserved + c.dead + c.oldest_ready_at_ms, 0);
}

static size_t list_all_pages(jobq_list_params l, char *ids, size_t size)
{
    static jobq_batch page;
    char cursor[128];
    size_t pages = 0, used = 0;

    do {
        jobq__batch_reset(&page);
        l.out = &page;
        assert_ok(jobq__store_list(store, &l));
        for (const jobq_record *r = page.first; r; r = r->next)
            used += (size_t)snprintf(ids + used, size - used, "%s%.*s", used ? " " : "",
                                     (int)r->id.n, (const char *)r->id.p);
        pages++;
        assert_true(!page.first == !l.last.p);
        for (const jobq_record *listed = page.first; listed; listed = listed->next) {
            assert_non_null(listed->cursor.p);
            assert_int_equal(jobq__slice_equal(listed->cursor, l.last), listed == page.last);
        }
        if (l.next.p) {
            assert_true(l.next.n == l.last.n && memcmp(l.next.p, l.last.p, l.last.n) == 0);
            memcpy(cursor, l.next.p, l.next.n);
            l.after = jobq__slice(cursor, l.next.n);
        }
    } while (l.next.p && pages < 50);
    return pages;
}

/* The cursor of the last page can be used to list jobs that are added later. */
static void check_last_cursor(jobq_list_params l)
{
    jobq_batch first = {0}, second = {0};
    jobq_push item = job_item("d9", "q");

    l.out = &first;
    assert_ok(jobq__store_list(store, &l));
    item.delay_ms = 200000;
    push_item(&item);
    l.after = l.last;
    l.out = &second;
    assert_ok(jobq__store_list(store, &l));
    assert_true(second.first && !second.first->next);
    assert_memory_equal(second.first->id.p, "d9", 2);
    jobq__batch_free(&first);
    jobq__batch_free(&second);
}

static void test_lists_with_cursors(void **state)
{
    jobq_list_params l = {.queue = TEXT("q"), .limit = 2};
    char ids[512] = "", id[8];

    (void)state;
    for (int i = 0; i < 5; i++) {
        jobq_push item;

        snprintf(id, sizeof(id), "r%d", i);
        item = job_item(id, "q");
        item.priority = (uint8_t)(i % 2);
        push_item(&item);
        snprintf(id, sizeof(id), "d%d", i);
        item = job_item(id, "q");
        item.delay_ms = 100000 - i * 1000;
        push_item(&item);
    }
    assert_int_equal(list_all_pages(l, ids, sizeof(ids)), 3);
    assert_string_equal(ids, "r1 r3 r0 r2 r4");
    l.state = JOB_DELAYED;
    ids[0] = '\0';
    list_all_pages(l, ids, sizeof(ids));
    assert_string_equal(ids, "d4 d3 d2 d1 d0");
    l.limit = 5;
    assert_int_equal(list_all_pages(l, ids, sizeof(ids)), 1); /* exactly full: no further page */
    check_last_cursor(l);
    begin_worker("w", 60000);
    reserve_jobs("w", "q", 3);
    l.state = JOB_RESERVED;
    ids[0] = '\0';
    list_all_pages(l, ids, sizeof(ids));
    assert_string_equal(ids, "r0 r1 r3");
    l.after = TEXT("invalid");
    assert_code(jobq__store_list(store, &l), JOBQ_EINVAL);
    l.after = jobq__slice(NULL, 0);
    l.queue = TEXT("unknown");
    ids[0] = '\0';
    list_all_pages(l, ids, sizeof(ids));
    assert_string_equal(ids, "");
}

static void test_list_dead_jobs(void **state)
{
    static const struct {
        const char *id, *queue;
        uint8_t reason;
    } rows[] = {{"a", "q", 1}, {"b", "q", 2}, {"c", "r", 1}, {"d", "q", 3}};
    jobq_list_params l = {.state = JOB_DEAD, .limit = 1};
    char ids[128] = "";

    (void)state;
    for (size_t i = 0; i < 4; i++) {
        jobq_push item = job_item(rows[i].id, rows[i].queue);
        jobq_settlement s;

        push_item(&item);
        s = settlement(reserve_one("w", rows[i].queue, rows[i].id), JOBQ_OP_DEAD);
        s.reason = rows[i].reason;
        settle_with("w", &s);
        pass_time(1000, 0);
    }
    list_all_pages(l, ids, sizeof(ids));
    assert_string_equal(ids, "d c b a"); /* newest first, of all queues */
    l.queue = TEXT("q");
    list_all_pages(l, ids, sizeof(ids));
    assert_string_equal(ids, "d b a");
    l.reason = 3;
    list_all_pages(l, ids, sizeof(ids));
    assert_string_equal(ids, "d");
    l = (jobq_list_params){.state = JOB_DEAD, .limit = 10, .older_than_ms = 2500};
    list_all_pages(l, ids, sizeof(ids));
    assert_string_equal(ids, "b a");
}

static void test_queues_sorted(void **state)
{
    jobq_batch out = {0};

    (void)state;
    push_job("1", "zeta");
    push_job("2", "Alpha");
    push_job("3", "alpha");
    assert_ok(jobq__store_queues(store, &out));
    assert_int_equal(out.count, 3);
    assert_string_equal(out.first->queue.p, "Alpha");
    assert_string_equal(out.first->next->queue.p, "alpha");
    assert_string_equal(out.last->queue.p, "zeta");
    jobq__batch_free(&out);
}

/* rule F4: retrying a dead job keeps its id and resets its counters, but not its fence. */
static void test_retry_and_delete_dead_job(void **state)
{
    const jobq_record *r;
    int64_t enqueued;

    (void)state;
    push_job("a", "q");
    push_job("waiting", "q");
    jobq_settlement s = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DEAD);
    s.counters.failures = 3;
    s.reason = 1;
    s.history = TEXT("entry");
    settle_with("w", &s);
    enqueued = find_job("a")->enqueued_at_ms;
    pass_time(60000, 60000);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "waiting", false), JOBQ_ENOTFOUND);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DELETE, "waiting", false), JOBQ_ENOTFOUND);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "unknown", false), JOBQ_ENOTFOUND);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "a", true), 0); /* dry run */
    assert_int_equal(find_job("a")->state, JOB_DEAD);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "a", false), 0);
    r = find_job("a");
    assert_int_equal(r->state, JOB_READY);
    assert_int_equal(r->counters.failures, 0);
    assert_int_equal(r->counters.deliveries, 0);
    assert_int_equal(r->fence, 1);
    assert_int_equal(r->reason, 0);
    assert_int_equal(r->died_at_ms, 0);
    assert_int_equal(r->enqueued_at_ms, enqueued);
    assert_true(r->deadline_base_ms >= enqueued + 60000);
    assert_int_equal(reserve_jobs("w", "q", 2), 2);
    expect_ids("waiting a");
    assert_int_equal(got.last->fence, 2);
    settle_op("w", got.last, JOBQ_OP_DEAD);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DELETE, "a", false), 0);
    assert_null(find_job("a"));
    push_job("a", "q"); /* the id is free again, without the old one's history */
    assert_int_equal(find_job("a")->history_count, 0);
}

/* ---- waiting --------------------------------------------------------------------------------- */

static void test_wait(void **state)
{
    int fds[2];
    jobq_slice q = TEXT("q");
    jobq_wait w = {.queues = &q, .queue_count = 1, .timeout_ms = 20, .poll_ms = 10, .wake_fd = -1};
    jobq_push item = job_item("later", "q");

    (void)state;
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_TIMEOUT);
    push_job("else", "another");
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_TIMEOUT);
    assert_int_equal(jobq__fd_pipe(fds), 0);
    w.wake_fd = fds[0];
    w.timeout_ms = 60000;
    jobq__fd_wake(fds[1]);
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_WOKEN);
    jobq__fd_drain(fds[0]);
    item.delay_ms = 30; /* the wait ends when this job is due */
    push_item(&item);
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_JOBS);
    assert_int_equal(maintain_all().handled, 1);
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_JOBS);
    close(fds[0]);
    close(fds[1]);
}

/* Rule C7: a job's end is no reason to fetch again. */
static void test_wait_after_a_job_reports_no_work(void **state)
{
    jobq_slice q = TEXT("q");
    jobq_wait w = {.queues = &q, .queue_count = 1, .timeout_ms = 50, .poll_ms = 10, .wake_fd = -1};

    (void)state;
    push_job("a", "q");
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_DONE), 0);
    assert_int_equal(reserve_jobs("w", "q", 1), 0);
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_TIMEOUT);
}

static void test_now(void **state)
{
    int64_t now_ms = 0;

    (void)state;
    assert_ok(jobq__store_now(store, &now_ms));
    assert_true(llabs(now_ms - jobq__clock_wall_ms()) < 60000);
}

/* ---- allocation failures --------------------------------------------------------------------- */

static int try_settle(const char *worker, jobq_settlement *s)
{
    jobq_exchange x = {.worker = TEXT(worker), .lease_ms = 30000, .settle = s, .settle_count = 1};
    int rc = jobq__store_exchange(store, &x);

    return rc ? rc : s->result;
}

/* Pushes, reserves, settles, finds and lists a job. Returns the first error, or 0. */
static int run_basic_operations(const char *id, const char *queue)
{
    static jobq_batch out, inspected;
    jobq_slice q = TEXT(queue);
    jobq_push item = job_item(id, queue);
    jobq_exchange x = {.worker = TEXT("w"),
                       .lease_ms = 30000,
                       .queues = &q,
                       .queue_count = 1,
                       .want = 1,
                       .out = &out};
    jobq_list_params l = {.queue = q, .limit = 5, .out = &inspected};
    jobq_settlement s;
    int rc = jobq__store_push(store, &item, 1);

    jobq__batch_free(&out);
    jobq__batch_free(&inspected);
    rc = rc ? rc : jobq__store_exchange(store, &x);
    if (rc || !out.first)
        return rc;
    s = settlement(out.first, JOBQ_OP_RETRY);
    s.error = s.history = TEXT("text");
    rc = try_settle("w", &s);
    rc = rc ? rc : jobq__store_find(store, (jobq_slice){0}, item.id, &inspected);
    return rc ? rc : jobq__store_list(store, &l);
}

/* Repeats the same operations, and makes the n-th memory allocation fail in round n. The failing
 * call must return an error, and the job must be either in exactly one state or not stored. SQLite
 * and memory get a new store in each round, while server drivers reconnect to the same one. A
 * server driver may return JOBQ_EUNKNOWN instead of JOBQ_ENOMEM if the allocation fails between
 * sending a command and reading its reply. */
static void test_allocation_failures(void **state)
{
    const bool is_local = contract_has(JOBQ_FEATURE_HOST_CLOCK);
    const char *dsn = is_local ? NULL : driver->fresh_dsn();
    int rc = -1;

    (void)state;
    for (int64_t n = 1; rc != 0 && n < 4000; n++) {
        char id[32], queue[32];
        jobq_counts c;

        jobq__store_free(store);
        store = contract_open(is_local ? driver->fresh_dsn() : dsn);
        snprintf(id, sizeof(id), "a%lld", (long long)n);
        snprintf(queue, sizeof(queue), "q%lld", (long long)n);
        jobq__alloc_fail_at(n, 0);
        rc = run_basic_operations(id, queue);
        jobq__alloc_fail_at(0, 0);
        if (rc != 0 && (is_local || rc != JOBQ_EUNKNOWN))
            assert_int_equal(rc, JOBQ_ENOMEM);
        c = count_jobs(queue);
        assert_int_equal(c.ready + c.reserved, find_job(id) ? 1 : 0);
    }
    assert_int_equal(rc, 0);
}

static void test_features(void **state)
{
    (void)state;
    assert_int_equal(jobq__store_driver(store)->features, driver->features);
}

/* ---- the suite ------------------------------------------------------------------------------- */

static const struct CMUnitTest common_tests[] = {
    cmocka_unit_test(test_features),
    cmocka_unit_test(test_push_keeps_every_field),
    cmocka_unit_test(test_push_absent_is_not_empty),
    cmocka_unit_test(test_duplicate_id_in_any_state),
    cmocka_unit_test(test_second_push_with_same_key_is_dropped),
    cmocka_unit_test(test_unique_key_and_death),
    cmocka_unit_test(test_batch_has_per_item_results),
    cmocka_unit_test(test_push_larger_than_a_batch),
    cmocka_unit_test(test_large_batch_with_rejected_items),
    cmocka_unit_test(test_large_batch_of_duplicates),
    cmocka_unit_test(test_large_batch_order),
    cmocka_unit_test(test_large_delayed_batch_order),
    cmocka_unit_test(test_replacement_within_a_batch),
    cmocka_unit_test(test_push_rejects_invalid_arguments),
    cmocka_unit_test(test_names_do_not_collide),
    cmocka_unit_test(test_large_and_binary_bodies),
    cmocka_unit_test(test_order_is_priority_then_due_time_then_push),
    cmocka_unit_test(test_due_retry_goes_before_jobs_that_become_ready_later),
    cmocka_unit_test(test_due_job_goes_before_a_later_job_with_a_generated_id),
    cmocka_unit_test(test_queues_in_order),
    cmocka_unit_test(test_requeue_keeps_position),
    cmocka_unit_test(test_reserve_stops_at_bytes),
    cmocka_unit_test(test_exhausted_is_never_wrong),
    cmocka_unit_test(test_reserves_distinct_jobs),
    cmocka_unit_test(test_delay_uses_the_clock_of_the_store),
    cmocka_unit_test(test_promotion_is_bounded),
    cmocka_unit_test(test_retry_with_delay),
    cmocka_unit_test(test_next_due_of_exchange),
    cmocka_unit_test(test_stale_token_changes_nothing),
    cmocka_unit_test(test_deleted_job_token_rejected),
    cmocka_unit_test(test_result_per_settlement),
    cmocka_unit_test(test_stale_token_in_a_large_batch),
    cmocka_unit_test(test_duplicate_settlement_in_a_batch),
    cmocka_unit_test(test_only_started_jobs_count_as_crashed),
    cmocka_unit_test(test_late_failure_keeps_the_final_state),
    cmocka_unit_test(test_dead_keeps_everything),
    cmocka_unit_test(test_done_job_is_retained),
    cmocka_unit_test(test_counters_exceed_31_bits),
    cmocka_unit_test(test_crash_and_stall),
    cmocka_unit_test(test_history_names_lost_worker),
    TEST_ON_STORES(test_wall_clock_steps, .with = JOBQ_FEATURE_HOST_CLOCK),
    cmocka_unit_test(test_lease_duration_per_worker),
    cmocka_unit_test(test_consecutive_stalls_are_a_crash),
    cmocka_unit_test(test_expired_lease_usable_until_rescue),
    cmocka_unit_test(test_no_rescue_during_grace_period),
    cmocka_unit_test(test_rescued_jobs_fetch_limit),
    cmocka_unit_test(test_list_reserved_and_deregister),
    cmocka_unit_test(test_worker_is_listed_until_its_lease_expires),
    cmocka_unit_test(test_expired_leases_are_listed),
    cmocka_unit_test(test_jobs_are_counted_by_state),
    cmocka_unit_test(test_lists_with_cursors),
    cmocka_unit_test(test_list_dead_jobs),
    cmocka_unit_test(test_queues_sorted),
    cmocka_unit_test(test_retry_and_delete_dead_job),
    cmocka_unit_test(test_pause_and_resume),
    cmocka_unit_test(test_paused_queue_accepts_pushes),
    cmocka_unit_test(test_restart_increases_the_generation),
    cmocka_unit_test(test_control_version_is_reported),
    cmocka_unit_test(test_cancel_waiting_job),
    cmocka_unit_test(test_cancel_many_jobs),
    cmocka_unit_test(test_retention_of_cancelled_job),
    cmocka_unit_test(test_cancel_running_job),
    cmocka_unit_test(test_cancel_only_reserved_leaves_waiting_jobs),
    cmocka_unit_test(test_cancel_can_skip_jobs_with_attachments),
    cmocka_unit_test(test_cancel_request_can_be_withdrawn),
    cmocka_unit_test(test_cancel_request_survives_redelivery),
    cmocka_unit_test(test_clear),
    cmocka_unit_test(test_failure_hook_is_stored_atomically),
    cmocka_unit_test(test_internal_queue_is_not_listed),
    cmocka_unit_test(test_full_queue_rejects_and_never_evicts),
    cmocka_unit_test(test_successor_needs_capacity),
    cmocka_unit_test(test_capacity_of_a_batch),
    cmocka_unit_test(test_replace_waiting_job),
    cmocka_unit_test(test_replace_rescued_job),
    cmocka_unit_test(test_replacement_postpones_by_at_most_max_wait),
    cmocka_unit_test(test_pushes_merge_into_one_successor),
    cmocka_unit_test(test_successor_acquires_the_key),
    cmocka_unit_test(test_cancel_and_clear_successor),
    cmocka_unit_test(test_key_released_at_start),
    cmocka_unit_test(test_finished_jobs_expire_after_retention),
    cmocka_unit_test(test_progress_and_result),
    cmocka_unit_test(test_progress_keeps_the_token),
    cmocka_unit_test(test_tombstone_has_no_body),
    cmocka_unit_test(test_id_is_free_after_retention),
    cmocka_unit_test(test_header_and_retention_are_returned_unchanged),
    cmocka_unit_test(test_replace_keeps_retention),
    cmocka_unit_test(test_successor_has_its_own_retention),
    cmocka_unit_test(test_push_becomes_the_successor_of_an_ending_owner),
    cmocka_unit_test(test_metrics_keep_a_queue_listed),
    cmocka_unit_test(test_added_activity_accumulates),
    cmocka_unit_test(test_activity_is_paged_by_time_and_popped_oldest_first),
    cmocka_unit_test(test_activity_is_read_and_trimmed_by_weight_and_age),
    cmocka_unit_test(test_each_job_is_in_one_state),
    cmocka_unit_test(test_job_is_in_one_state_after_lease_expiry),
    cmocka_unit_test(test_findings_have_a_description_and_advice),
    cmocka_unit_test(test_find_with_a_queue),
    cmocka_unit_test(test_find_returns_each_existing_job_once),
    cmocka_unit_test(test_wait),
    cmocka_unit_test(test_wait_after_a_job_reports_no_work),
    cmocka_unit_test(test_now),
    cmocka_unit_test(test_signal_interrupts_wait),
    TEST_ON_STORES(test_push_wakes_a_waiting_worker, .with = JOBQ_FEATURE_SHARED),
    cmocka_unit_test(test_wait_for_a_job),
    TEST_ON_STORES(test_finished_job_wakes_its_waiter, .with = JOBQ_FEATURE_SHARED),
    TEST_ON_STORES(test_idle_wait_uses_little_cpu, .with = JOBQ_FEATURE_SHARED),
    TEST_ON_STORES(test_forked_child_opens_its_own_connection, .with = JOBQ_FEATURE_SHARED),
    TEST_ON_STORES(test_schema_race, .with = JOBQ_FEATURE_SHARED),
    TEST_ON_STORES(test_batch_is_atomic, .with = JOBQ_FEATURE_SHARED | JOBQ_FEATURE_ATOMIC_BATCH),
    TEST_ON_STORES(test_concurrent_workers_complete_each_job_once, .with = JOBQ_FEATURE_SHARED),
    cmocka_unit_test(test_allocation_failures),
    cmocka_unit_test(test_model),
    cmocka_unit_test(test_random_workload_leaks_nothing),
    {0},
};

enum { MAX_TESTS = 1000 };

static bool applies_to_driver(const struct CMUnitTest *test)
{
    const contract_condition *condition = test->initial_state;

    return !condition || ((driver->features & condition->with) == condition->with &&
                          !(driver->features & condition->without));
}

int contract_run(const char *name, const contract_driver *tested_driver,
                 const struct CMUnitTest *tests, size_t count)
{
    static struct CMUnitTest prepared[MAX_TESTS];
    size_t selected = 0;

    if (count > MAX_TESTS)
        return 1;
    driver = tested_driver;
    cmocka_set_test_filter(getenv("JOBQUEUE_TEST_ONLY"));
    for (size_t i = 0; i < count; i++) {
        if (!applies_to_driver(&tests[i]))
            continue;
        prepared[selected] = tests[i];
        prepared[selected].setup_func = set_up;
        prepared[selected].teardown_func = tear_down;
        selected++;
    }
    return _cmocka_run_group_tests(name, prepared, selected, NULL, NULL);
}

int contract_main(const contract_driver *tested_driver, const struct CMUnitTest *own,
                  size_t own_count)
{
    static const struct CMUnitTest *const lists[] = {common_tests,
                                                     coordination_tests,
                                                     coordination_job_tests,
                                                     coordination_lane_tests,
                                                     coordination_process_tests,
                                                     coordination_replay_tests,
                                                     attachment_tests,
                                                     update_tests,
                                                     reschedule_race_tests,
                                                     restore_tests};
    static struct CMUnitTest all[MAX_TESTS];
    size_t count = 0;

    /* A server's own tests restart it, wait for timeouts and load large data sets. */
    if (!jobq_test_is_selected(/* slow */ tested_driver->shift != NULL))
        own_count = 0;
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]) && jobq_test_is_selected(false); i++)
        for (const struct CMUnitTest *test = lists[i]; test->name; test++)
            all[count++] = *test;
    if (count + own_count > MAX_TESTS)
        return 1;
    for (size_t i = 0; i < own_count; i++)
        all[count++] = own[i];
    return contract_run(tested_driver->name, tested_driver, all, count);
}
