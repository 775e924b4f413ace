/* SPDX-License-Identifier: MIT
 *
 * Tests the store layer with a fake driver: lazy connection, forks, batch splitting and retrying an
 * exchange that was rejected because of one value.
 *
 * A settlement is the outcome of one job.
 */
#include "harness/harness.h"

#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "driver/store/store.h"
#include "util/error.h"
#include "util/os/fork.h"

enum { BATCH = 4 };

static struct {
    int opened, closed, after_fork_calls, schemas, pushes, exchanges;
    size_t sizes[32];
    int outage_at; /* the n-th exchange or push fails with JOBQ_EIO */
    int push_result;
    jobq_slice range_key;
    int64_t clock_offset_ms;
} calls;

static int fake_open(const jobq_driver_config *config, void **store_out)
{
    (void)config;
    calls.opened++;
    *store_out = &calls;
    return 0;
}

static void fake_close(void *store)
{
    calls.closed += store != NULL;
}

static void fake_after_fork(void *store)
{
    calls.after_fork_calls += store != NULL;
}

static int fake_schema(void *store)
{
    (void)store;
    calls.schemas++;
    return 0;
}

static int fake_push(void *store, jobq_push *items, size_t n)
{
    (void)store;
    calls.sizes[calls.pushes++] = n;
    if (calls.pushes == calls.outage_at)
        return jobq__error_set_driver(JOBQ_EIO, JOBQ__RETRYABLE, "fake", 5, "fake: unavailable");
    for (size_t i = 0; i < n; i++)
        items[i].result = calls.push_result;
    return 0;
}

/* Rejects the whole exchange if any settlement has the error "bad" or the id "worst". A token whose
 * first word is 9 stands for a lost lease. The number of jobs requested is returned in now_ms, so
 * that the tests can check it. The tests preset `result` to the invalid value 7, to detect
 * settlements whose result was never set. */
static int fake_exchange(void *store, jobq_exchange *x)
{
    (void)store;
    calls.sizes[calls.exchanges++] = x->settle_count;
    if (calls.exchanges == calls.outage_at)
        return jobq__error_set_driver(JOBQ_EIO, JOBQ__RETRYABLE, "fake", 5, "fake: unavailable");
    for (size_t i = 0; i < x->settle_count; i++)
        if ((x->settle[i].error.n == 3 && memcmp(x->settle[i].error.p, "bad", 3) == 0) ||
            x->settle[i].id.n == strlen("worst"))
            return jobq__error_set(JOBQ_EINVAL, "fake: rejected");
    for (size_t i = 0; i < x->settle_count; i++)
        x->settle[i].result = x->settle[i].token.word[0] == 9 ? JOBQ_ELEASE : 0;
    x->now_ms = (int64_t)x->want;
    x->settled = true;
    return 0;
}

static int fake_deregister(void *store, jobq_slice worker)
{
    (void)store;
    (void)worker;
    return 0;
}

static int fake_list_reserved(void *store, jobq_slice worker, jobq_batch *out)
{
    (void)store;
    (void)worker;
    (void)out;
    return 0;
}

static int fake_list_nothing(void *store, jobq_batch *out)
{
    (void)store;
    (void)out;
    return 0;
}

static int fake_counts(void *store, jobq_slice queue, jobq_counts *counts_out)
{
    (void)store;
    (void)queue;
    (void)counts_out;
    return 0;
}

static int fake_find(void *store, jobq_find_params *params)
{
    (void)store;
    (void)params;
    return 0;
}

/* Stubs for operations that this suite does not call. */
static int fake_cancel(void *store, jobq_cancel_params *jobs, size_t n)
{
    (void)store;
    (void)jobs;
    (void)n;
    return 0;
}

#define FAKE(name, argument)                         \
    static int fake_##name(void *store, argument *a) \
    {                                                \
        (void)store;                                 \
        (void)a;                                     \
        return 0;                                    \
    }
FAKE(renew, jobq_renewal)
FAKE(wait, const jobq_wait)
FAKE(maintain, jobq_maintenance)
FAKE(list, jobq_list_params)
FAKE(update_jobs, jobq_update_params)
FAKE(control, jobq_control)
FAKE(clear, jobq_clear_params)
FAKE(capacity, jobq_capacity_params)
FAKE(read_activity, jobq_activity_range)
FAKE(pop_activity, jobq_activity_range)
FAKE(trim_activity, const jobq_activity_range)
FAKE(diagnose, jobq_diagnose_params)

static int fake_add_activity(void *store, const jobq_activity *entries, size_t n)
{
    (void)store;
    (void)entries;
    (void)n;
    return 0;
}

static int fake_kv_read(void *store, jobq_kv_read *read)
{
    static jobq_kv item;

    (void)store;
    item.key = calls.range_key;
    read->ranges[0].items = &item;
    read->ranges[0].count = 1;
    return 0;
}

static int fake_peek(void *store, jobq_peek *peek)
{
    static jobq_peeked_job job;

    (void)store;
    job = (jobq_peeked_job){.lane = calls.range_key, .priority = 10, .available_at_ms = -1};
    peek->ranges[0].jobs = &job;
    peek->ranges[0].count = 1;
    return 0;
}

static int fake_kv_commit(void *store, jobq_kv_commit *commit)
{
    (void)store;
    (void)commit;
    return 0;
}

/* Replies with the request's writes as the job's attachments. */
static int fake_attachments(void *store, jobq_attachments *a)
{
    (void)store;
    a->items = (jobq_kv *)a->writes;
    a->item_count = a->write_count;
    return 0;
}

static int fake_now(void *store, int64_t *now_ms_out)
{
    (void)store;
    *now_ms_out = 1 + calls.clock_offset_ms;
    return 0;
}

static const jobq_driver fake = {
    .name = "fake",
    .schemes = "fake",
    .max_batch = BATCH,
    .max_body = 100,
    .options = "",
    .open = fake_open,
    .close = fake_close,
    .after_fork = fake_after_fork,
    .schema = fake_schema,
    .push = fake_push,
    .exchange = fake_exchange,
    .renew = fake_renew,
    .deregister = fake_deregister,
    .list_reserved = fake_list_reserved,
    .workers = fake_list_nothing,
    .wait = fake_wait,
    .maintain = fake_maintain,
    .find = fake_find,
    .list = fake_list,
    .counts = fake_counts,
    .queues = fake_list_nothing,
    .update_jobs = fake_update_jobs,
    .control = fake_control,
    .cancel = fake_cancel,
    .clear = fake_clear,
    .capacity = fake_capacity,
    .add_activity = fake_add_activity,
    .read_activity = fake_read_activity,
    .pop_activity = fake_pop_activity,
    .trim_activity = fake_trim_activity,
    .diagnose = fake_diagnose,
    .kv_read = fake_kv_read,
    .peek = fake_peek,
    .kv_commit = fake_kv_commit,
    .attachments = fake_attachments,
    .now = fake_now,
};

static jobq__store store;

static int set_up(void **state)
{
    (void)state;
    memset(&calls, 0, sizeof(calls));
    memset(&store, 0, sizeof(store));
    store.driver = &fake;
    store.config.migrate = true;
    return 0;
}

/* Rule B7: a store without guards refuses a push that has one, and never ignores the guard. */
static void test_unsupported_guard_is_refused(void **state)
{
    const jobq_statement guard = {0};
    jobq_push item = {.id = jobq__slice_text("a"),
                      .queue = jobq__slice_text("q"),
                      .name = jobq__slice_text("n"),
                      .version = 1};

    (void)state;
    item.guard = &guard;
    assert_code(jobq__store_push(&store, &item, 1), JOBQ_EUNSUPPORTED);
    assert_error_contains("the fake store does not support guards");
    assert_int_equal(calls.pushes, 0);
    item.guard = NULL;
    assert_ok(jobq__store_push(&store, &item, 1));
}

static void test_opens_once(void **state)
{
    int64_t now_ms;

    (void)state;
    assert_ok(jobq__store_now(&store, &now_ms));
    assert_ok(jobq__store_now(&store, &now_ms));
    assert_int_equal(calls.opened, 1);
    assert_int_equal(calls.schemas, 1);
    jobq__store_disconnect(&store);
    assert_int_equal(calls.closed, 1);
    assert_ok(jobq__store_now(&store, &now_ms));
    assert_int_equal(calls.opened, 2);
}

/* Rule K4: a forked child opens its own connection and does not close its parent's. */
static void test_child_reconnects_after_fork(void **state)
{
    int64_t now_ms;
    int status;
    pid_t pid;

    (void)state;
    assert_ok(jobq__store_now(&store, &now_ms));
    pid = fork();
    if (pid == 0) {
        int rc = jobq__store_now(&store, &now_ms);

        _exit(rc == 0 && calls.after_fork_calls == 1 && calls.closed == 0 && calls.opened == 2 ? 0
                                                                                               : 1);
    }
    waitpid(pid, &status, 0);
    assert_int_equal(status, 0);
    assert_ok(jobq__store_now(&store, &now_ms));
    assert_int_equal(calls.opened, 1);
}

static void test_push_is_split(void **state)
{
    jobq_push items[10];

    (void)state;
    memset(items, 0, sizeof(items));
    for (int i = 0; i < 10; i++)
        items[i] = (jobq_push){.id = jobq__slice("i", 1),
                               .queue = jobq__slice("q", 1),
                               .name = jobq__slice("n", 1),
                               .version = 1};
    assert_ok(jobq__store_push(&store, items, 10));
    assert_int_equal(calls.pushes, 3);
    assert_int_equal(calls.sizes[0], 4);
    assert_int_equal(calls.sizes[2], 2);
    calls.outage_at = 5; /* the second batch of the next push */
    assert_code(jobq__store_push(&store, items, 10), JOBQ_EIO);
    for (int i = 0; i < 10; i++)
        assert_int_equal(items[i].result, i < BATCH ? 0 : JOBQ_EIO);
}

static jobq_exchange exchange_of(jobq_settlement *s, size_t n, const jobq_slice *queue, size_t want)
{
    jobq_exchange x = {.worker = jobq__slice("w", 1),
                       .lease_ms = 1000,
                       .settle = s,
                       .settle_count = n,
                       .queues = queue,
                       .queue_count = queue ? 1 : 0,
                       .want = want};

    return x;
}

static void test_exchange_is_split(void **state)
{
    jobq_slice queue = jobq__slice("q", 1);
    jobq_settlement s[10] = {0};
    jobq_exchange x = exchange_of(s, 10, &queue, /* want */ 100);

    (void)state;
    s[9].token.word[0] = 9;
    assert_ok(jobq__store_exchange(&store, &x));
    assert_int_equal(calls.exchanges, 3);
    /* fake_exchange reports the number of requested jobs in now_ms. Settlements and new jobs share
     * the limit of 4 per call. The last call has 2 settlements, so it requests 2 jobs. */
    assert_int_equal(x.now_ms, 2);
    assert_int_equal(s[9].result, JOBQ_ELEASE);
    assert_true(x.settled);
}

/* If the store rejects a batch because of one value, each settlement is resent on its own. A
 * settlement that is rejected again is sent once more without its error string. */
static void test_rejected_value_does_not_block_batch(void **state)
{
    jobq_slice queue = jobq__slice("q", 1);
    jobq_settlement s[4] = {{.result = 7},
                            {.error = jobq__slice("bad", 3)},
                            {.id = jobq__slice("worst", 5)},
                            {.token = {{9, 0, 0}}}};
    jobq_exchange x = exchange_of(s, 4, &queue, /* want */ 3);

    (void)state;
    assert_ok(jobq__store_exchange(&store, &x));
    assert_int_equal(s[0].result, 0);
    assert_int_equal(s[1].result, 0);
    assert_int_equal(s[2].result, JOBQ_EINVAL);
    assert_int_equal(s[3].result, JOBQ_ELEASE);
    assert_true(x.settled);
    /* No jobs were requested, because the four settlements use up the limit of one call. */
    assert_int_equal(x.now_ms, 0);
    assert_null(jobq_error_last());
    assert_int_equal(s[1].error.n, 3); /* the caller's settlement is unchanged */
}

/* Rule C3: an outage starts while the settlements of a rejected batch are being resent one by one.
 * Those that the store has already answered must keep their results. Otherwise the caller would
 * send them again, the store would reject them, and the caller would report a lost lease. */
static void test_outage_during_individual_retries(void **state)
{
    jobq_settlement s[4] = {
        {.token = {{9, 0, 0}}}, {.result = 7}, {.error = jobq__slice("bad", 3)}, {.result = 7}};

    (void)state;
    for (int outage_at = 1; outage_at <= 6; outage_at++) {
        jobq_exchange x = exchange_of(s, 4, NULL, /* want */ 0);
        /* The number of settlements confirmed if the outage hits call 1, 2, ... 6. Call 1 is the
         * whole batch, calls 2 and 3 send s[0] and s[1], calls 4 and 5 send s[2] with and without
         * its error string, and call 6 sends s[3]. */
        const int confirmed[] = {0, 0, 1, 2, 2, 3};

        memset(&calls, 0, sizeof(calls));
        calls.outage_at = outage_at;
        assert_code(jobq__store_exchange(&store, &x), JOBQ_EIO);
        assert_false(x.settled);
        for (int i = 0; i < 4; i++)
            assert_int_equal(s[i].result, i >= confirmed[outage_at - 1] ? JOBQ__UNCONFIRMED
                                          : i == 0                      ? JOBQ_ELEASE
                                                                        : 0);
    }
}

static void test_outage_is_reported(void **state)
{
    jobq_settlement s[2] = {{.error = jobq__slice("bad", 3)}, {.op = JOBQ_OP_DONE}};
    jobq_exchange x = exchange_of(s, 2, NULL, /* want */ 0);

    (void)state;
    calls.outage_at = 2;
    assert_code(jobq__store_exchange(&store, &x), JOBQ_EIO);
    assert_true(jobq_error_is_retryable(jobq_error_last()));
    assert_false(x.settled);
}

static void test_rejects_invalid_arguments(void **state)
{
    jobq_exchange x = exchange_of(NULL, 0, NULL, /* want */ 0);
    jobq_list_params l = {.limit = 0};
    jobq_renewal r = {.worker = jobq__slice("w", 1)};

    (void)state;
    x.lease_ms = 0;
    assert_code(jobq__store_exchange(&store, &x), JOBQ_EINVAL);
    assert_error_contains("lease");
    assert_code(jobq__store_renew(&store, &r), JOBQ_EINVAL);
    assert_code(jobq__store_list(&store, &l), JOBQ_EINVAL);
    assert_int_equal(calls.opened, 0);
}

static void test_conflict_without_key_owner_is_an_error(void **state)
{
    jobq_push item = {.id = jobq__slice_text("a"),
                      .queue = jobq__slice_text("q"),
                      .name = jobq__slice_text("n"),
                      .version = 1};

    (void)state;
    for (calls.push_result = 1; calls.push_result <= 2; calls.push_result++) {
        assert_code(jobq__store_push(&store, &item, 1), JOBQ_EPROTO);
        assert_error_contains("owner of a unique key");
        assert_int_equal(item.result, JOBQ_EPROTO);
    }
}

static void test_key_outside_its_range_is_an_error(void **state)
{
    static const char *const outside[] = {NULL, "", "f", "h"};
    jobq_kv_range range = {.from = jobq__slice_text("g"), .to = jobq__slice_text("h"), .limit = 1};
    jobq_kv_read read = {.queue = jobq__slice_text("q"), .ranges = &range, .range_count = 1};

    (void)state;
    for (size_t i = 0; i < sizeof(outside) / sizeof(outside[0]); i++) {
        calls.range_key = jobq__slice_text(outside[i]);
        assert_code(jobq__store_kv_read(&store, &read), JOBQ_EPROTO);
    }
    calls.range_key = jobq__slice_text("group");
    assert_ok(jobq__store_kv_read(&store, &read));
}

static void test_peeked_jobs_are_checked(void **state)
{
    jobq_peek_range range = {.limit = 1};
    jobq_peek peek = {.queue = jobq__slice_text("q"), .ranges = &range, .range_count = 1};

    (void)state;
    calls.range_key = jobq__slice_text(NULL);
    assert_code(jobq__store_peek(&store, &peek), JOBQ_EPROTO);
    range.lane = jobq__slice_text("g");
    calls.range_key = jobq__slice_text("h");
    assert_code(jobq__store_peek(&store, &peek), JOBQ_EPROTO);
    calls.range_key = range.lane;
    assert_ok(jobq__store_peek(&store, &peek));
    assert_string_equal(range.jobs->name.p, "?");
    assert_int_equal(range.jobs->priority, 0);
    assert_int_equal(range.jobs->available_at_ms, 0);
}

static void test_malformed_attachments_are_an_error(void **state)
{
    jobq_kv items[] = {{{"a", 1}, {"", 0}}, {{"b", 1}, {"", 0}}};
    jobq_attachments a = {.queue = {"q", 1}, .id = {"id", 2}, .writes = items, .write_count = 2};

    (void)state;
    assert_ok(jobq__store_attachments(&store, &a));
    items[0].key.p = "c";
    assert_code(jobq__store_attachments(&store, &a), JOBQ_EPROTO);
    assert_error_contains("not sorted");
    items[0] = (jobq_kv){.key = {"a", 1}};
    assert_code(jobq__store_attachments(&store, &a), JOBQ_EPROTO);
    assert_error_contains("without a valid key or value");
}

static void test_impossible_time_is_an_error(void **state)
{
    int64_t now_ms;

    (void)state;
    calls.clock_offset_ms = INT64_MAX - 1;
    assert_code(jobq__store_now(&store, &now_ms), JOBQ_EPROTO);
    calls.clock_offset_ms = INT64_MIN;
    assert_code(jobq__store_now(&store, &now_ms), JOBQ_EPROTO);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_unsupported_guard_is_refused, set_up),
        cmocka_unit_test_setup(test_opens_once, set_up),
        cmocka_unit_test_setup(test_child_reconnects_after_fork, set_up),
        cmocka_unit_test_setup(test_push_is_split, set_up),
        cmocka_unit_test_setup(test_exchange_is_split, set_up),
        cmocka_unit_test_setup(test_rejected_value_does_not_block_batch, set_up),
        cmocka_unit_test_setup(test_outage_during_individual_retries, set_up),
        cmocka_unit_test_setup(test_outage_is_reported, set_up),
        cmocka_unit_test_setup(test_rejects_invalid_arguments, set_up),
        cmocka_unit_test_setup(test_conflict_without_key_owner_is_an_error, set_up),
        cmocka_unit_test_setup(test_key_outside_its_range_is_an_error, set_up),
        cmocka_unit_test_setup(test_peeked_jobs_are_checked, set_up),
        cmocka_unit_test_setup(test_malformed_attachments_are_an_error, set_up),
        cmocka_unit_test_setup(test_impossible_time_is_an_error, set_up),
    };

    return cmocka_run_group_tests_name("store_ops", tests, NULL, NULL);
}
