/* SPDX-License-Identifier: MIT
 *
 * Redis driver tests that run on both a single server and a Cluster.
 *
 * The audit checks that each job is in exactly one state. `store` is the store under test, and
 * `got` holds the jobs that were reserved last.
 */
#include "contract/redis_common.h"

#include <locale.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "contract/shared/guarantees.h"
#include "driver/common/queue_tag.h"
#include "util/clock.h"

enum { PRODUCERS = 6, CHUNK_SIZE = 7 };

static jobq_batch output;

/* ---- processes ------------------------------------------------------------------------------- */

typedef struct {
    pid_t pid;
    int out;
} process;

/* Calls `run` in a child process, which sends the return value through a pipe. */
static process run_in_child(int64_t (*run)(int child_index), int child_index)
{
    process p;
    int fds[2];

    assert_int_equal(pipe(fds), 0);
    p.pid = fork();
    assert_true(p.pid >= 0);
    if (p.pid == 0) {
        int64_t n = run(child_index);

        _exit(write(fds[1], &n, sizeof(n)) != sizeof(n));
    }
    close(fds[1]);
    p.out = fds[0];
    return p;
}

static int64_t result_of(process p)
{
    int64_t n = -1;
    int status = -1;

    assert_int_equal(read(p.out, &n, sizeof(n)), sizeof(n));
    close(p.out);
    assert_int_equal(waitpid(p.pid, &status, 0), p.pid);
    assert_int_equal(status, 0);
    return n;
}

static void set_capacity(int64_t value)
{
    jobq_capacity_params l = {.queue = TEXT("q"), .value = value};

    assert_ok(jobq__store_capacity(store, &l));
    assert_int_equal(l.capacity, value);
}

/* ---- capacity -------------------------------------------------------------------------------- */

/* Builds an id like those that the library generates: a UUIDv7 that contains the hash of queue
 * "q". */
static void make_job_id(char *id, size_t size, int child_index, int n)
{
    const int64_t now = jobq__clock_wall_ms();

    snprintf(id, size, "%08llx-%04llx-7000-8000-0000%02x%06x", (unsigned long long)(now >> 16),
             (unsigned long long)(now & 0xffff), child_index, n);
    jobq__queue_tag(TEXT("q"), id + JOBQ__QUEUE_TAG_OFFSET);
}

/* Pushes one job or a batch, with options that vary by round. Returns the number stored. */
static int64_t push_some(int child_index, int round)
{
    static char ids[CHUNK_SIZE][40], key[40];
    jobq_push items[CHUNK_SIZE];
    const int n = round % 3 == 0 ? CHUNK_SIZE : 1;
    int64_t stored = 0;

    for (int i = 0; i < n; i++) {
        make_job_id(ids[i], sizeof(ids[i]), child_index, round * CHUNK_SIZE + i);
        items[i] = job_item(ids[i], "q");
        /* fresh_id marks an id as newly generated, so the driver may skip the duplicate check. */
        items[i].fresh_id = round % 4 != 1;
        items[i].delay_ms = round % 4 == 2 ? 3600000 : 0;
    }
    if (round % 5 == 4) {
        snprintf(key, sizeof(key), "%s", ids[0]);
        items[0].unique = TEXT(key);
        items[0].on_duplicate = JOBQ_DUPLICATE_REPLACE;
    }
    if (jobq__store_push(store, items, (size_t)n) < 0)
        _exit(9);
    for (int i = 0; i < n; i++)
        stored += items[i].result == 0;
    return stored;
}

static int64_t push_until_full(int child_index)
{
    int64_t stored = 0;
    int rejected = 0;

    for (int round = 0; rejected < 20 && round < 20000; round++) {
        const int64_t accepted = push_some(child_index, round);

        rejected = accepted ? 0 : rejected + 1;
        stored += accepted;
    }
    return rejected == 20 ? stored : -1;
}

/* Rule B4: the capacity is exact with concurrent producers, for every kind of push. */
void test_capacity_is_exact_with_concurrent_producers(void **state)
{
    process producers[PRODUCERS];
    int64_t stored = 0;

    (void)state;
    set_capacity(333);
    for (int i = 0; i < PRODUCERS; i++)
        producers[i] = run_in_child(push_until_full, i);
    for (int i = 0; i < PRODUCERS; i++)
        stored += result_of(producers[i]);
    assert_int_equal(stored, 333);
    assert_int_equal(count_all_jobs("q"), 333);
}

/* Rule B4: setting or removing a capacity takes effect immediately, even for active producers. */
void test_set_capacity_during_pushes(void **state)
{
    process producers[PRODUCERS];
    int64_t stored = 1;

    (void)state;
    push_job("first", "q");
    for (int i = 0; i < PRODUCERS; i++)
        producers[i] = run_in_child(push_until_full, i);
    wait_until(count_all_jobs("q") > 500);
    set_capacity(20); /* far below the backlog: rejects pushes but evicts nothing */
    const int64_t backlog = count_all_jobs("q");
    for (int i = 0; i < PRODUCERS; i++)
        stored += result_of(producers[i]);
    assert_true(backlog > 500);
    assert_int_equal(count_all_jobs("q"), backlog);
    assert_int_equal(stored, backlog);
    set_capacity(0);
    assert_true(push_some(PRODUCERS, 0) == CHUNK_SIZE);
    set_capacity(backlog + CHUNK_SIZE + 2);
    assert_true(push_some(PRODUCERS + 1, 1) == 1);
    assert_true(push_some(PRODUCERS + 1, 0) == 1);
    assert_int_equal(count_all_jobs("q"), backlog + CHUNK_SIZE + 2);
}

static int64_t wait_for_job(int child_index)
{
    const jobq_slice q = TEXT("q");
    jobq_wait w = {
        .queues = &q, .queue_count = 1, .timeout_ms = 20000, .poll_ms = 20000, .wake_fd = -1};

    (void)child_index;
    return jobq__store_wait(store, &w);
}

/* Rules B4, C9: wake-ups, ordering and lookup by id also work in a queue with a capacity. */
void test_wakeups_with_a_capacity(void **state)
{
    const jobq_slice q = TEXT("q");
    jobq_wait w = {.queues = &q, .queue_count = 1, .timeout_ms = 100, .poll_ms = 10, .wake_fd = -1};
    jobq_push item;
    char id[40];
    process waiter;

    (void)state;
    push_job("a", "q");
    set_capacity(3);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "a"), JOBQ_OP_RETRY), 0);
    push_job("b", "q");
    make_job_id(id, sizeof(id), 1, 1);
    item = job_item(id, "q");
    item.fresh_id = true;
    assert_int_equal(push_item(&item), 0);
    assert_non_null(find_job(id));
    item = job_item("d", "q");
    assert_int_equal(push_item(&item), JOBQ_EFULL);
    assert_int_equal(reserve_jobs("w", "q", 9), 3);
    assert_string_equal(got.first->id.p, "a");
    assert_string_equal(got.last->id.p, id);
    for (const jobq_record *r = got.first; r; r = r->next)
        assert_int_equal(settle_op("w", r, JOBQ_OP_DONE), 0);
    assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_TIMEOUT);
    waiter = run_in_child(wait_for_job, 0);
    poll(NULL, 0, 200);
    assert_int_equal(push_item(&item), 0);
    assert_int_equal(result_of(waiter), JOBQ_WAIT_JOBS);
    set_capacity(0);
    push_job("e", "q");
    assert_int_equal(reserve_jobs("w", "q", 9), 2);
    expect_ids("d e");
}

/* ---- successors ------------------------------------------------------------------------------ */

static char owner_id[16], successor_id[16];

static int push_keyed(const char *id, int64_t delay_ms)
{
    jobq_push item = job_item(id, "q");

    item.unique = TEXT("key");
    item.delay_ms = delay_ms;
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    return push_item(&item);
}

static void complete_owner(void)
{
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
}

static void complete_and_retain_owner(void)
{
    jobq_settlement s = settlement(got.first, JOBQ_OP_DONE);

    s.keep_ms = 1000;
    assert_int_equal(settle_with("w", &s), 0);
}

static void bury_owner(void)
{
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DEAD), 0);
}

static void release_owners_key(void)
{
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_FREE_KEY), 0);
}

static void cancel_ready_owner(void)
{
    jobq_cancel_params c = {.id = TEXT(owner_id), .reason = REASON_CANCELLED};

    assert_int_equal(settle_op("w", got.first, JOBQ_OP_REQUEUE), 0);
    assert_ok(jobq__store_cancel(store, &c));
    assert_int_equal(c.result, 0);
}

static void cancel_delayed_owner(void)
{
    jobq_settlement s = settlement(got.first, JOBQ_OP_RETRY);
    jobq_cancel_params c = {.id = TEXT(owner_id), .reason = REASON_CANCELLED};

    s.delay_ms = 100000;
    assert_int_equal(settle_with("w", &s), 0);
    assert_ok(jobq__store_cancel(store, &c));
    assert_int_equal(c.result, 0);
}

static void rescue_and_bury_owner(void)
{
    pass_time(31000, 31000);
    maintain_all();
    assert_int_equal(find_job(successor_id)->state,
                     JOB_DELAYED); /* the rescued owner keeps the key */
    assert_int_equal(settle_op("v", reserve_one("v", "q", owner_id), JOBQ_OP_DEAD), 0);
}

/* Rule B6: however the key's owner finishes, its successor acquires the key and runs. */
void test_successor_runs_after_any_outcome(void **state)
{
    static void (*const outcomes[])(void) = {
        complete_owner,     complete_and_retain_owner, bury_owner,           release_owners_key,
        cancel_ready_owner, cancel_delayed_owner,      rescue_and_bury_owner};

    (void)state;
    for (size_t i = 0; i < sizeof(outcomes) / sizeof(outcomes[0]); i++) {
        jobq_push other = job_item("other", "q");
        jobq_settlement first;

        snprintf(owner_id, sizeof(owner_id), "owner %zu", i);
        snprintf(successor_id, sizeof(successor_id), "successor %zu", i);
        other.unique = TEXT("key");
        begin_worker("w", 30000);
        assert_int_equal(push_keyed(owner_id, 0), 0);
        first = settlement(reserve_one("w", "q", owner_id), JOBQ_OP_DONE);
        assert_int_equal(push_keyed(successor_id, 0), ITEM_REPLACED);
        outcomes[i]();
        assert_int_equal(push_item(&other), ITEM_CONFLICT);
        assert_string_equal(other.key_owner, successor_id);
        assert_int_equal(find_job(successor_id)->state, JOB_READY);
        assert_int_equal(settle_op("v", reserve_one("v", "q", successor_id), JOBQ_OP_DONE), 0);
        assert_int_equal(push_item(&other), 0); /* the key is free */
        assert_int_equal(settle_op("v", reserve_one("v", "q", "other"), JOBQ_OP_DONE), 0);
        if (outcomes[i] == release_owners_key)
            assert_int_equal(settle_with("w", &first), 0);
    }
    /* Clearing deletes a ready or delayed owner together with its successor. */
    for (int delayed = 0; delayed < 2; delayed++) {
        jobq_clear_params c = {.queue = TEXT("q"), .limit = 10};
        jobq_settlement s;

        snprintf(owner_id, sizeof(owner_id), "next %d", delayed);
        snprintf(successor_id, sizeof(successor_id), "waiting %d", delayed);
        assert_int_equal(push_keyed(owner_id, 0), 0);
        s = settlement(reserve_one("w", "q", owner_id), JOBQ_OP_RETRY);
        s.delay_ms = delayed ? 100000 : 0;
        assert_int_equal(push_keyed(successor_id, 0), ITEM_REPLACED);
        assert_int_equal(settle_with("w", &s), 0);
        assert_ok(jobq__store_clear(store, &c));
        assert_int_equal(c.cleared, 2);
        assert_int_equal(count_all_jobs("q") - count_jobs("q").dead, 0);
        assert_int_equal(push_keyed("after", 0), 0);
        assert_int_equal(settle_op("w", reserve_one("w", "q", "after"), JOBQ_OP_DONE), 0);
    }
}

/* Rule B6: replacement also works if the owner was pushed normally, with a generated id. */
void test_replace_job_with_generated_id(void **state)
{
    char id[40], next[40];
    jobq_push item;

    (void)state;
    make_job_id(id, sizeof(id), 1, 1);
    make_job_id(next, sizeof(next), 1, 2);
    item = job_item(id, "q");
    item.fresh_id = true;
    item.unique = TEXT("key");
    assert_int_equal(push_item(&item), 0);
    item.id = TEXT(next);
    item.body = TEXT("new");
    item.priority = 7;
    item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
    assert_int_equal(push_item(&item), ITEM_REPLACED);
    assert_string_equal(item.key_owner, id);
    assert_null(find_job(next));
    assert_int_equal(count_all_jobs("q"), 1);
    reserve_one("w", "q", id);
    assert_memory_equal(got.first->body.p, "new", 3);
    assert_int_equal(got.first->priority, 7);
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_DONE), 0);
    assert_null(find_job(id));
}

/* ---- results --------------------------------------------------------------------------------- */

enum { COMPLETE, CANCEL, CLEAR };

static char awaited_id[40]; /* the queue's only job */

/* Runs in a child process. */
static int64_t finish_awaited_job(int action)
{
    jobq_cancel_params cancel = {.id = TEXT(awaited_id), .reason = REASON_CANCELLED};
    jobq_clear_params clear = {.queue = TEXT("q"), .limit = 10};

    poll(NULL, 0, 300);
    if (action == CANCEL)
        return jobq__store_cancel(store, &cancel);
    if (action == CLEAR)
        return jobq__store_clear(store, &clear);
    begin_worker("w", 3600000);
    while (reserve_jobs("w", "q", 1) == 0) {
        poll(NULL, 0, 10);
        maintain_all();
    }
    return settle_op("w", got.first, JOBQ_OP_DONE);
}

/* Rule N7: a waiting client wakes when the job is completed, cancelled or cleared, but not
 * when it merely becomes due. */
void test_any_outcome_wakes_the_waiter(void **state)
{
    static const struct {
        int delay_ms, action;
    } rows[] = {{0, COMPLETE},    {0, CANCEL},     {0, CLEAR},
                {100000, CANCEL}, {100000, CLEAR}, {700, COMPLETE}};
    const jobq_slice q = TEXT("q");

    (void)state;
    for (int i = 0; i < 12; i++) { /* each row with a custom id and a generated id */
        const int action = rows[i / 2].action;
        const int64_t start = jobq__clock_mono_ms();
        jobq_wait w = {.queues = &q, .timeout_ms = 20000, .poll_ms = 1000, .wake_fd = -1};
        jobq_push item;
        process other;

        make_job_id(awaited_id, sizeof(awaited_id), 1, i);
        item = job_item(awaited_id, "q");
        item.fresh_id = i % 2;
        item.delay_ms = rows[i / 2].delay_ms;
        assert_int_equal(push_item(&item), 0);
        other = run_in_child(finish_awaited_job, action);
        w.job = TEXT(awaited_id);
        assert_int_equal(jobq__store_wait(store, &w), JOBQ_WAIT_JOBS);
        assert_true(jobq__clock_mono_ms() - start >= 250);
        assert_int_equal(result_of(other), 0);
        if (action == CANCEL)
            assert_int_equal(
                update_dead_job(store, JOBQ_UPDATE_DELETE, awaited_id, /* dry_run */ false), 0);
        assert_null(find_job(awaited_id));
    }
}

/* Rule N7: one exchange can report progress and settle the job. Dead jobs keep their progress
 * too. */
void test_progress_and_outcome_together(void **state)
{
    static const int ops[] = {JOBQ_OP_DEAD, JOBQ_OP_DONE, JOBQ_OP_RETRY, JOBQ_OP_REQUEUE};

    (void)state;
    begin_worker("w", 30000);
    for (size_t i = 0; i < 4; i++) {
        char id[8];
        jobq_settlement s[2];
        jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 30000, .settle = s, .settle_count = 2};

        snprintf(id, sizeof(id), "j%zu", i);
        push_job(id, "q");
        s[0] = settlement(reserve_one("w", "q", id), JOBQ_OP_PROGRESS);
        s[0].stored_result = TEXT("half");
        s[1] = settlement(got.first, ops[i]);
        s[1].keep_ms = 60000;
        assert_ok(jobq__store_exchange(store, &x));
        assert_int_equal(s[0].result, 0);
        assert_int_equal(s[1].result, 0);
        assert_int_equal(find_job(id)->stored_result.n, 4);
        assert_memory_equal(find_job(id)->stored_result.p, "half", 4);
        if (i >= 2)
            assert_int_equal(settle_op("w", reserve_one("w", "q", id), JOBQ_OP_DONE), 0);
    }
    push_job("last", "q");
    jobq_settlement s = settlement(reserve_one("w", "q", "last"), JOBQ_OP_DEAD);

    s.stored_result = TEXT("final progress");
    assert_int_equal(settle_with("w", &s), 0);
    assert_int_equal(find_job("last")->stored_result.n, strlen("final progress"));
}

/* ---- guards and fenced statements ------------------------------------------------------------ */

static jobq_statement statement_of(const char *text, const jobq_param *params, size_t count)
{
    return (jobq_statement){.text = TEXT(text), .params = params, .param_count = count};
}

/* Rule B7: a push checks first for a duplicate id, then the guard, and then the unique key. If the
 * guard returns false, the job is not stored. If the guard raises an error, the whole call
 * fails. */
void test_guard_runs_between_id_and_key_checks(void **state)
{
    static const struct {
        const char *text;
        int result;
    } rows[] = {
        {"return 1", 0},
        {"return 0", JOBQ_EGUARD},
        {"return nil", JOBQ_EGUARD},
        {"return false", JOBQ_EGUARD},
        {"-- a comment\nreturn redis.call('EXISTS', KEYS[1] .. ':mine')", JOBQ_EGUARD},
        {"return ARGV[1] == 'x\\0y' and ARGV[2] == '-5' and ARGV[3] == '0.5' and ARGV[4] == ''", 0},
        {"return #ARGV == 4 and KEYS[1]:sub(1, 1) == '{'", 0},
        {"local k = KEYS[1] .. ':mine' redis.call('SET', k, ARGV[1]) return redis.call('GET', k)",
         0},
        {"return redis.call('EXISTS', KEYS[1] .. ':mine')", 0},
    };
    const jobq_param params[] = {{.type = JOBQ_PARAM_BYTES, .bytes = jobq__slice("x\0y", 3)},
                                 {.type = JOBQ_PARAM_INT, .integer = -5},
                                 {.type = JOBQ_PARAM_DOUBLE, .real = 0.5},
                                 {.type = JOBQ_PARAM_NULL}};
    static const char *const broken[] = {"retrun 1",
                                         "end return 1 (",
                                         "error('no')",
                                         "return redis.call('INCR')",
                                         "(function() global = 1 end)()",
                                         "return redis.pcall('INVALID')"};
    jobq_push item;

    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        jobq_statement guard = statement_of(rows[i].text, params, 4);
        char id[40];

        make_job_id(id, sizeof(id), 0, (int)i);
        item = job_item(id, "q");
        item.fresh_id = i % 2;
        item.guard = &guard;
        assert_int_equal(push_item(&item), rows[i].result);
        assert_true((find_job(id) != NULL) == (rows[i].result == 0));
        if (rows[i].result == 0)
            assert_int_equal(push_item(&item), item.fresh_id ? 0 : JOBQ_EEXISTS);
    }
    for (size_t i = 0; i < sizeof(broken) / sizeof(broken[0]); i++) {
        jobq_statement guard = statement_of(broken[i], NULL, 0);

        item = job_item("broken", "q");
        item.guard = &guard;
        assert_code(jobq__store_push(store, &item, 1), JOBQ_EINVAL);
        assert_error_contains("guard");
        assert_null(find_job("broken"));
    }
}

/* Rule B7: all guards are evaluated before any job is stored. An error in one guard fails the whole
 * batch. */
void test_guards_of_a_batch(void **state)
{
    jobq_statement yes = statement_of("return 1", NULL, 0);
    jobq_statement no = statement_of("return 0", NULL, 0);
    jobq_statement broken = statement_of("error('x')", NULL, 0);
    jobq_push items[4];

    (void)state;
    for (int pass = 0; pass < 2; pass++) {
        static const char *const ids[] = {"a", "b", "c", "d"};

        for (int i = 0; i < 4; i++)
            items[i] = job_item(ids[i], "q");
        items[1].guard = &no;
        items[2].guard = pass ? &yes : &broken;
        items[3].unique = TEXT("key");
        if (!pass) {
            assert_code(jobq__store_push(store, items, 4), JOBQ_EINVAL);
            assert_int_equal(count_all_jobs("q"), 0);
        } else {
            assert_ok(jobq__store_push(store, items, 4));
            assert_int_equal(items[0].result, 0);
            assert_int_equal(items[1].result, JOBQ_EGUARD);
            assert_int_equal(items[2].result, 0);
            assert_int_equal(items[3].result, 0);
            assert_int_equal(count_all_jobs("q"), 3);
        }
    }
    items[0] = job_item("e", "q"); /* the key is in use, but the guard comes first */
    items[0].unique = TEXT("key");
    items[0].guard = &no;
    assert_int_equal(push_item(&items[0]), JOBQ_EGUARD);
    items[0].guard = &yes;
    assert_int_equal(push_item(&items[0]), ITEM_CONFLICT);
}

static jobq_param fenced_result(jobq_fenced_params *e, const char *text)
{
    jobq__batch_reset(&output);
    e->out = &output;
    e->statement = statement_of(text, e->statement.params, e->statement.param_count);
    assert_ok(jobq__store_execute_fenced(store, e));
    assert_int_equal(e->result, 0);
    return e->value;
}

#define COUNTER "KEYS[1] .. ':counter'"

/* Rule O1: the script executes only with the current delivery's token. */
void test_fenced_script_needs_the_current_token(void **state)
{
    const jobq_param params[] = {{.type = JOBQ_PARAM_TEXT, .bytes = TEXT("five")}};
    jobq_fenced_params e = {
        .worker = TEXT("w"), .id = TEXT("a"), .queue = TEXT("q"), .out = &output};
    jobq_param v;

    (void)state;
    push_job("a", "q");
    begin_worker("w", 30000);
    e.token = reserve_one("w", "q", "a")->token;
    assert_int_equal(fenced_result(&e, "return redis.call('INCR', " COUNTER ")").integer, 1);
    assert_int_equal(e.value.type, JOBQ_PARAM_INT);
    e.statement.params = params;
    e.statement.param_count = 1;
    v = fenced_result(&e, "return ARGV[1] .. '\\0'");
    assert_int_equal(v.type, JOBQ_PARAM_BYTES);
    assert_int_equal(v.bytes.n, 5);
    assert_int_equal(fenced_result(&e, "return {7, 8}").integer, 7);
    assert_int_equal(fenced_result(&e, "return nil").type, JOBQ_PARAM_NULL);
    v = fenced_result(&e, "return 0.25");
    assert_true(v.type == JOBQ_PARAM_DOUBLE && v.real == 0.25);
    e.statement.text = TEXT("return redis.call('GET')");
    assert_code(jobq__store_execute_fenced(store, &e), JOBQ_EINVAL);
    assert_error_contains("fenced statement");
    /* The script is rejected for another worker, after a requeue and after redelivery. */
    e.statement.text = TEXT("return redis.call('INCR', " COUNTER ")");
    e.worker = TEXT("v");
    assert_ok(jobq__store_execute_fenced(store, &e));
    assert_int_equal(e.result, JOBQ_ELEASE);
    e.worker = TEXT("w");
    assert_int_equal(settle_op("w", got.first, JOBQ_OP_REQUEUE), 0);
    assert_ok(jobq__store_execute_fenced(store, &e));
    assert_int_equal(e.result, JOBQ_ELEASE);
    reserve_one("w", "q", "a");
    assert_ok(jobq__store_execute_fenced(store, &e));
    assert_int_equal(e.result, JOBQ_ELEASE);
    e.token = got.first->token;
    assert_int_equal(fenced_result(&e, "return redis.call('GET', " COUNTER ")").bytes.n, 1);
    assert_memory_equal(e.value.bytes.p, "1", 1);
    pass_time(31000, 31000); /* expire the lease */
    maintain_all();
    assert_ok(jobq__store_execute_fenced(store, &e));
    assert_int_equal(e.result, JOBQ_ELEASE);
}

/* Rules B7, O1: a host program's locale with a decimal comma changes nothing. */
void test_guard_works_in_a_comma_locale(void **state)
{
    jobq_test_comma_locale();
    test_guard_runs_between_id_and_key_checks(state);
    setlocale(LC_ALL, "C");
}

/* Rule O1. */
void test_fenced_script_works_in_a_comma_locale(void **state)
{
    jobq_test_comma_locale();
    test_fenced_script_needs_the_current_token(state);
    setlocale(LC_ALL, "C");
}

/* ---- retention ------------------------------------------------------------------------------- */

/* Rule F4: expired dead jobs are deleted in batches, and count towards the capacity until then
 * (rule B4). */
void test_expired_jobs_deleted_in_batches(void **state)
{
    enum { JOBS = 60 };
    jobq_maintenance m = {.limit = 25, .stalls_per_crash = 10, .allow_rescue = true};
    jobq_push item = job_item("more", "q");
    size_t steps = 0, handled = 0;

    (void)state;
    begin_worker("w", 36000000);
    for (int i = 0; i < JOBS; i++) {
        char id[16];
        jobq_settlement s;

        snprintf(id, sizeof(id), "j%d", i);
        push_job(id, "q");
        s = settlement(reserve_one("w", "q", id), JOBQ_OP_DEAD);
        s.keep_ms = i ? 10000 : 0;
        assert_int_equal(settle_with("w", &s), 0);
    }
    set_capacity(JOBS);
    assert_int_equal(push_item(&item), JOBQ_EFULL);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "j1", /* dry_run */ false), 0);
    assert_int_equal(settle_op("w", reserve_one("w", "q", "j1"), JOBQ_OP_DEAD),
                     0); /* never expires */
    pass_time(11000, 11000);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_RETRY, "j2", /* dry_run */ true),
                     JOBQ_ELIMIT);
    assert_int_equal(update_dead_job(store, JOBQ_UPDATE_DELETE, "j2", /* dry_run */ false), 0);
    set_capacity(JOBS - 1);
    assert_int_equal(push_item(&item), JOBQ_EFULL);
    do {
        assert_ok(jobq__store_maintain(store, &m));
        assert_true(m.handled <= 25);
        handled += m.handled;
    } while (m.more && ++steps < 10);
    assert_int_equal(handled, JOBS - 3);
    assert_true(steps >= 2);
    assert_int_equal(count_jobs("q").dead, 2);
    assert_non_null(find_job("j0"));
    assert_int_equal(find_job("j1")->keep_until_ms, 0);
    assert_int_equal(push_item(&item), 0);
}

/* Rule F4: a worker whose queues are paused requests no jobs, but still learns when maintenance is
 * due. */
void test_next_due_while_paused(void **state)
{
    const jobq_slice q = TEXT("q");
    jobq_exchange x = {.worker = TEXT("w"), .lease_ms = 36000000};
    jobq_settlement s;

    (void)state;
    begin_worker("w", 36000000);
    push_job("a", "q");
    s = settlement(reserve_one("w", "q", "a"), JOBQ_OP_DEAD);
    s.keep_ms = 10000;
    x.settle = &s;
    x.settle_count = 1;
    x.queues = &q;
    x.queue_count = x.want = 1;
    x.out = &got;
    assert_ok(jobq__store_exchange(store, &x));
    const int64_t due = x.next_due_ms;

    assert_true(due > x.now_ms && due <= x.now_ms + 10000);
    x.settle_count = x.queue_count = x.want = 0;
    for (int i = 0; i < 3; i++) {
        assert_ok(jobq__store_exchange(store, &x));
        assert_true(x.next_due_ms >= due - 5 && x.next_due_ms <= due + 5);
    }
    pass_time(11000, 11000);
    assert_int_equal(maintain_all().handled, 1);
    assert_ok(jobq__store_exchange(store, &x));
    assert_true(x.next_due_ms == 0 || x.next_due_ms > x.now_ms);
}

/* ---- the audit ------------------------------------------------------------------------------- */

enum { LOAD_MS = 2500 };

static int64_t run_load_worker(int child_index)
{
    const int64_t end = jobq__clock_mono_ms() + LOAD_MS;
    static const int ops[] = {JOBQ_OP_DONE, JOBQ_OP_RETRY, JOBQ_OP_DEAD,     JOBQ_OP_REQUEUE,
                              JOBQ_OP_DONE, JOBQ_OP_DONE,  JOBQ_OP_FREE_KEY, JOBQ_OP_DONE};
    char worker[8];
    int64_t n = 0;

    snprintf(worker, sizeof(worker), "w%d", child_index);
    begin_worker(worker, 30000);
    while (jobq__clock_mono_ms() < end) {
        if (reserve_jobs(worker, "q", 5) == 0)
            poll(NULL, 0, 1);
        for (const jobq_record *r = got.first; r; r = r->next, n++) {
            jobq_settlement s = settlement(r, ops[n % 8]);

            s.keep_ms = n % 3 ? 0 : 50;
            s.delay_ms = s.op == JOBQ_OP_RETRY && n % 2 ? 20 : 0;
            if (settle_with(worker, &s) != 0)
                _exit(8);
        }
        if (n % 5 == 0)
            maintain_all();
    }
    return n;
}

static int64_t run_load_producer(int child_index)
{
    const int64_t end = jobq__clock_mono_ms() + LOAD_MS;
    int n = 0;

    for (; n <= 20 || jobq__clock_mono_ms() < end; n++) {
        char id[40];
        jobq_push item;

        make_job_id(id, sizeof(id), child_index, n);
        item = job_item(id, "q");
        item.fresh_id = n % 2;
        item.priority = n % 3;
        item.delay_ms = n % 7 == 0 ? 30 : 0;
        if (n % 3 == 0) {
            item.unique = n % 2 ? TEXT("key 1") : TEXT("key 2");
            item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
        }
        if (jobq__store_push(store, &item, 1) < 0)
            _exit(7);
    }
    return n;
}

/* Each job is in exactly one state at any time during concurrent traffic. */
void test_audit_under_load(void **state)
{
    const int64_t end = jobq__clock_mono_ms() + LOAD_MS;
    process others[4];

    (void)state;
    for (int i = 0; i < 4; i++)
        others[i] = run_in_child(i < 2 ? run_load_producer : run_load_worker, i);
    while (jobq__clock_mono_ms() < end) {
        assert_string_equal(audit_orphans("q"), "");
        poll(NULL, 0, 20); /* the audit blocks the server */
    }
    for (int i = 0; i < 4; i++)
        assert_true(result_of(others[i]) > (i < 2 ? 20 : -1)); /* a worker may get no job */
    assert_string_equal(audit_orphans("q"), "");
}

/* ---- unique keys with worker crashes --------------------------------------------------------- */

enum { KEYS = 6, KEY_PRODUCERS = 3, KEY_WORKERS = 3, STRESS_MS = 3000, KEY_LEASE_MS = 400 };

/* For each unique key, the sequence numbers of the latest job pushed and the latest job run. This
 * is in shared memory. */
typedef struct {
    int pushed[KEYS], run[KEYS];
} latest_jobs;

static latest_jobs *latest;

static int64_t push_keys(int child_index)
{
    const int64_t end = jobq__clock_mono_ms() + STRESS_MS;
    int n = 0;

    for (; n <= 20 || jobq__clock_mono_ms() < end; n++) {
        const int key = child_index + KEY_PRODUCERS * (n % (KEYS / KEY_PRODUCERS));
        char id[40], text[8], body[32];
        jobq_push item;

        make_job_id(id, sizeof(id), child_index, n);
        snprintf(text, sizeof(text), "key %d", key);
        snprintf(body, sizeof(body), "%d %d", key, n + 1);
        item = job_item(id, "q");
        item.fresh_id = n % 2;
        item.body = TEXT(body);
        item.unique = TEXT(text);
        item.delay_ms = n % 3 == 0 ? 20 : 0;
        item.max_wait_ms = 200;
        item.on_duplicate = JOBQ_DUPLICATE_REPLACE;
        if (jobq__store_push(store, &item, 1) < 0 ||
            (item.result != 0 && item.result != ITEM_REPLACED))
            _exit(6);
        latest->pushed[key] = n + 1;
        poll(NULL, 0, n % 4);
    }
    return n;
}

static void run_some(const char *worker)
{
    reserve_jobs(worker, "q", 3);
    for (const jobq_record *r = got.first; r; r = r->next) {
        char text[32];
        int key, n;

        snprintf(text, sizeof(text), "%.*s", (int)r->body.n, (const char *)r->body.p);
        if (sscanf(text, "%d %d", &key, &n) != 2)
            _exit(5);
        if (latest->run[key] < n)
            latest->run[key] = n;
        settle_op(worker, r, n % 5 ? JOBQ_OP_DONE : JOBQ_OP_RETRY);
    }
}

static pid_t start_worker(void)
{
    pid_t pid = fork();
    char worker[32];

    if (pid != 0)
        return pid;
    snprintf(worker, sizeof(worker), "w%d", (int)getpid());
    for (;;) {
        jobq_renewal r = {.worker = TEXT(worker), .lease_ms = KEY_LEASE_MS};

        jobq__store_renew(store, &r);
        run_some(worker);
        maintain_all();
        poll(NULL, 0, 5);
    }
}

/* Runs the jobs that remain after all child processes have exited. */
static void drain(void)
{
    const int64_t end = jobq__clock_mono_ms() + HANG_MS;

    while (count_all_jobs("q") > 0 && jobq__clock_mono_ms() < end) {
        maintain_all();
        reserve_jobs("last", "q", 10);
        for (const jobq_record *r = got.first; r; r = r->next) {
            char text[32];
            int key, n;

            snprintf(text, sizeof(text), "%.*s", (int)r->body.n, (const char *)r->body.p);
            assert_int_equal(sscanf(text, "%d %d", &key, &n), 2);
            if (latest->run[key] < n)
                latest->run[key] = n;
            assert_int_equal(settle_op("last", r, JOBQ_OP_DONE), 0);
        }
        poll(NULL, 0, 20);
    }
    assert_int_equal(count_all_jobs("q"), 0);
}

/* Rule B6: although workers are killed at random, the latest job of each key eventually runs. A key
 * never has more than one owner and one successor, and no key is leaked. */
void test_unique_keys_with_worker_kills(void **state)
{
    const int64_t end = jobq__clock_mono_ms() + STRESS_MS;
    process producers[KEY_PRODUCERS];
    pid_t workers[KEY_WORKERS];

    (void)state;
    latest = mmap(NULL, sizeof(*latest), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_true(latest != MAP_FAILED);
    push_job("first", "other");
    for (int i = 0; i < KEY_PRODUCERS; i++)
        producers[i] = run_in_child(push_keys, i);
    for (int i = 0; i < KEY_WORKERS; i++)
        workers[i] = start_worker();
    for (int round = 0; jobq__clock_mono_ms() < end; round++) {
        const int victim = round % KEY_WORKERS;

        poll(NULL, 0, 40 + round * 37 % 60);
        assert_int_equal(kill(workers[victim], SIGKILL), 0);
        assert_int_equal(waitpid(workers[victim], NULL, 0), workers[victim]);
        workers[victim] = start_worker();
        assert_true(count_all_jobs("q") <= 2 * KEYS);
    }
    for (int i = 0; i < KEY_PRODUCERS; i++)
        assert_true(result_of(producers[i]) > 20);
    for (int i = 0; i < KEY_WORKERS; i++) {
        kill(workers[i], SIGKILL);
        waitpid(workers[i], NULL, 0);
    }
    assert_string_equal(audit_orphans("q"), "");
    drain();
    for (int i = 0; i < KEYS; i++) {
        char text[8];
        jobq_push item = job_item("free", "q");

        assert_true(latest->pushed[i] > 0);
        assert_int_equal(latest->run[i], latest->pushed[i]);
        snprintf(text, sizeof(text), "key %d", i);
        item.unique = TEXT(text);
        assert_int_equal(push_item(&item), 0);
        assert_int_equal(settle_op("last", reserve_one("last", "q", "free"), JOBQ_OP_DONE), 0);
    }
    munmap(latest, sizeof(*latest));
}

/* ---- many queues ----------------------------------------------------------------------------- */

void use_queues_once(int count)
{
    for (int i = 0; i < count; i++) {
        char name[24];
        jobq_clear_params c = {.limit = 10};

        snprintf(name, sizeof(name), "old:{%d}", i);
        push_job(name, name);
        c.queue = TEXT(name);
        assert_ok(jobq__store_clear(store, &c));
    }
}

void test_every_id_is_found(void **state)
{
    enum { JOBS = 500 };
    static char ids[JOBS][40];
    static jobq_push items[JOBS];
    jobq_cancel_params c = {.reason = REASON_CANCELLED};

    (void)state;
    use_queues_once(100);
    for (int i = 0; i < JOBS; i++) {
        make_job_id(ids[i], sizeof(ids[i]), 1, i);
        items[i] = job_item(ids[i], "q");
        items[i].fresh_id = true;
    }
    assert_ok(jobq__store_push(store, items, JOBS));
    for (int i = 0; i < JOBS; i++)
        assert_non_null(find_job(ids[i]));
    items[0] = job_item(ids[JOBS - 1], "other");
    assert_int_equal(push_item(&items[0]), JOBQ_EEXISTS);
    c.id = items[0].id;
    assert_ok(jobq__store_cancel(store, &c));
    assert_int_equal(c.result, 0);
}

/* Maintenance deletes an empty queue once ten minutes have passed since it was created. */
void test_unused_queues_are_deleted(void **state)
{
    char id[40];
    jobq_push item;

    (void)state;
    make_job_id(id, sizeof(id), 1, 1);
    item = job_item(id, "q");
    item.fresh_id = true;
    assert_int_equal(push_item(&item), 0);
    assert_ok(jobq__store_clear(store, &(jobq_clear_params){.queue = TEXT("q"), .limit = 10}));
    use_queues_once(150);
    push_job("waiting", "used");
    pass_time(660000, 660000);
    while (maintain_all().more)
        continue;
    jobq__batch_reset(&output);
    assert_ok(jobq__store_queues(store, &output));
    assert_int_equal(output.count, 1);
    assert_non_null(find_job("waiting"));
    assert_int_equal(push_item(&item), 0); /* creates the queue again */
    assert_non_null(find_job(id));
    reserve_one("w", "q", id);
}

/* Rule C5: a worker first reserves from one of its queues long after it started, and dies before
 * its next renewal. A handle that does not serve that queue must still rescue the job. */
void test_rescue_in_a_queue_used_later(void **state)
{
    const char *dsn = contract_fresh_dsn();
    jobq__store *worker = contract_open(dsn);
    const jobq_slice queues[] = {TEXT("a"), TEXT("b")};
    jobq_exchange x = {.worker = TEXT("w"),
                       .lease_ms = 30000,
                       .queues = queues,
                       .queue_count = 2,
                       .want = 1,
                       .out = &got};
    jobq_renewal renewal = {.worker = TEXT("w"), .lease_ms = 30000};

    (void)state;
    jobq__store_free(store);
    store = contract_open(dsn);
    push_job("first", "a");
    assert_ok(jobq__store_exchange(worker, &x));
    pass_time(20000, 20000);
    assert_ok(jobq__store_renew(worker, &renewal));
    pass_time(15000, 15000);
    assert_int_equal(maintain_all().handled, 0); /* "b" has no reserved job yet */
    push_job("second", "b");
    assert_ok(jobq__store_exchange(worker, &x));
    jobq__store_free(worker);
    pass_time(60000, 60000);
    assert_int_equal(maintain_all().handled, 2);
}
