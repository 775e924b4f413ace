/* SPDX-License-Identifier: MIT
 *
 * Tests that a damaged record or a failing round of the coordinator affects nothing else, is
 * reported, and can be removed (rules K10 and K11).
 */
#include "core/queue.h"
#include "driver/store/store.h"
#include "orchestration/coordinator/round.h"
#include "orchestration/coordinator/txn/index.h"
#include "orchestration/coordinator/txn/timers.h"
#include "orchestration/limits/state.h"
#include "unit/core/limit_options.h"
#include "unit/core/store.h"
#include "util/clock.h"
#include "util/error.h"

#define assert_contains(text, part) assert_non_null(strstr(text, part))

static jobq_queue *queue;

static void push_jobs(const char *group, int count)
{
    char id[JOBQ_ID_SIZE];

    while (count-- > 0)
        push(queue, group ? group : "plain", group ? "group" : NULL, group, id);
}

static void finish(jobq_job *job)
{
    assert_non_null(job);
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
}

/* Reserves all jobs that may run at once, completes them, and repeats that until there are none.
 * Returns the first letters of their names, sorted, with a space after each step. */
static const char *run_jobs(void)
{
    static char letters[256];
    jobq_job *jobs[100];
    size_t n = 0, count;

    do {
        for (count = 0; (jobs[count] = reserve(queue)) != NULL;)
            count++;
        for (char letter = 'a'; letter <= 'z'; letter++)
            for (size_t i = 0; i < count; i++)
                if (*jobq_job_name(jobs[i], NULL) == letter)
                    letters[n++] = letter;
        for (size_t i = 0; i < count; i++)
            finish(jobs[i]);
        letters[n++] = ' ';
    } while (count > 0);
    letters[n > 1 ? n - 2 : 0] = '\0';
    return letters;
}

static int try_schedule(const char *name)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_SCHEDULE, JOBQ_STYLE_SNAKE);
    jobq_message *m = message(name, NULL, NULL);
    int rc;

    assert_ok(jobq_conf_set(conf, "every", "3600", 4));
    rc = jobq_queue_schedule(queue, name, strlen(name), m, conf);
    jobq_conf_free(conf);
    jobq_message_free(m);
    return rc;
}

static void advance(int64_t seconds)
{
    assert_ok(jobq_queue_advance_time(queue, seconds * 1000));
}

static void collect_finding(void *text, const jobq_finding *finding)
{
    if (strcmp(finding->check, "records") == 0)
        jobq__buf_addf(text, "%s\n", finding->text);
}

static const char *findings(void)
{
    static char all[8192];
    jobq__buf text = {0};

    assert_ok(jobq_queue_doctor(queue, collect_finding, &text));
    snprintf(all, sizeof(all), "%.*s", (int)text.n, text.p ? text.p : "");
    jobq__buf_free(&text);
    return all;
}

/* Inverts one bit of the first value whose key has this prefix. A second call undoes that. */
static void flip_bit_in(jobq_slice name, const char *prefix)
{
    jobq_kv_range range;
    jobq__txn txn;
    unsigned char *copy;

    jobq__txn_init(&txn, queue->store, name);
    range = jobq__txn_prefix_range(&txn, jobq__slice_text(prefix), 1);
    assert_true(jobq__txn_next_page(&txn, &range));
    copy = jobq__txn_alloc(&txn, range.items->value.n);
    memcpy(copy, range.items->value.p, range.items->value.n);
    copy[7] ^= 1;
    jobq__txn_put(&txn, range.items->key, jobq__slice(copy, range.items->value.n));
    assert_ok(jobq__txn_commit(&txn));
    jobq__txn_free(&txn);
}

static void flip_bit(const char *prefix)
{
    flip_bit_in(jobq__slice_text("q"), prefix);
}

static jobq__round_params run_round(void)
{
    jobq__round_params round = {.queue = jobq__slice_text("q")};

    assert_ok(jobq__coordinator_run_round(queue->store, &round));
    return round;
}

/* ---- limits ---------------------------------------------------------------------------------- */

/* Leaves the groups a and b with three jobs each and a concurrency of 1. */
static void fill_groups(void **state)
{
    queue = *state;
    assert_ok(try_limit(queue, "q", "a", "concurrency=1"));
    assert_ok(try_limit(queue, "q", "b*", "concurrency=1"));
    push_jobs("a", 3);
    push_jobs("b", 3);
    run_round();
}

static void work_continues_when_record_is_readable_again(void **state)
{
    static const struct {
        const char *key, *before, *after, *finding;
    } cases[] = {
        {"la", "bp b b", "a a a a", "of group \"a\" is set aside: the group's limit is damaged"},
        {"ga", "bp b b", "a a a a", "of group \"a\" is set aside: the group's state is damaged"},
        {"L", "p", "ab ab ab a", "the queue's limit is damaged"},
        {"q", "p", "ab ab ab a", "the state of the queue's groups is damaged"}};
    jobq_limits *limits;

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        fill_groups(state);
        flip_bit(cases[i].key);
        push_jobs("a", 1);
        push_jobs(NULL, 1);
        assert_string_equal(run_jobs(), cases[i].before);
        assert_contains(findings(), cases[i].finding);
        assert_true(run_round().status.due_at_ms > run_round().now_ms);
        assert_ok(jobq_queue_limits(queue, NULL, 0, &limits));
        jobq_limits_free(limits);
        flip_bit(cases[i].key);
        advance(60);
        assert_string_equal(run_jobs(), cases[i].after);
        assert_string_equal(findings(), "");
    }
}

static void damaged_group_returns_the_slots_of_its_queue(void **state)
{
    jobq_job *running;

    queue = *state;
    assert_ok(try_limit(queue, "q", "a", "concurrency=1"));
    assert_ok(try_limit(queue, "q", NULL, "concurrency=1"));
    push_jobs("a", 3);
    running = reserve(queue);
    push_jobs("b", 3);
    run_round();
    flip_bit("ga");
    finish(running);
    assert_string_equal(run_jobs(), "b b b");
    assert_int_equal(jobq_queue_remove_limit(queue, "q", 1, (jobq_selector){.group = "a"}), 1);
    push_jobs("c", 1);
    assert_int_equal(strlen(run_jobs()), strlen("a a c"));
}

static void removing_a_limit_resets_an_unreadable_state(void **state)
{
    static const char *const keys[] = {"ga", "q"};

    for (size_t i = 0; i < 2; i++) {
        jobq_job *a, *b;

        fill_groups(state);
        a = reserve(queue);
        b = reserve(queue);
        flip_bit(keys[i]);
        finish(a);
        finish(b);
        assert_string_equal(run_jobs(), i == 0 ? "b b" : "");
        assert_ok(
            jobq_queue_remove_limit(queue, "q", 1, (jobq_selector){.group = i == 0 ? "a" : NULL}));
        assert_ok(try_limit(queue, "q", "a", "concurrency=1"));
        assert_string_equal(run_jobs(), i == 0 ? "a a" : "ab ab");
        assert_string_equal(findings(), "");
    }
}

static void unreadable_limit_is_replaced_only_explicitly(void **state)
{
    fill_groups(state);
    flip_bit("la");
    flip_bit("L");
    assert_code(try_limit(queue, "q", "c*", "concurrency=1"), JOBQ_EPROTO);
    assert_string_equal(run_jobs(), "");
    assert_int_equal(jobq_queue_remove_limit(queue, "q", 1, (jobq_selector){.group = NULL}), 1);
    assert_string_equal(run_jobs(), "bbb");
    assert_ok(try_limit(queue, "q", "a", "concurrency=2"));
    assert_string_equal(run_jobs(), "aa a");
}

static void move_runnable_key(jobq__txn *txn, void *unused)
{
    jobq_kv_range first = jobq__runnable_range(txn, 1);

    (void)unused;
    assert_true(jobq__txn_next_page(txn, &first));
    jobq__txn_delete(txn, first.items->key);
    jobq__txn_put(txn, jobq__slice_text("r"), jobq__slice_text(""));
}

static void damaged_runnable_key_is_restored(void **state)
{
    fill_groups(state);
    assert_ok(jobq__txn_run(queue->store, jobq__slice_text("q"), move_runnable_key, NULL));
    assert_string_equal(run_jobs(), "ab ab ab");
}

/* ---- timers, messages and the index ---------------------------------------------------------- */

static void add_unknown_items(jobq__txn *txn, void *unused)
{
    (void)unused;
    jobq__timer_set(txn, (jobq__timer){txn->now_ms, (jobq__owner)'z', jobq__slice_text("new")});
    jobq__txn_append(txn, jobq__slice_text("f damaged"));
}

static void unknown_timer_and_damaged_message_are_kept(void **state)
{
    queue = *state;
    assert_ok(jobq__txn_run(queue->store, jobq__slice_text("q"), add_unknown_items, NULL));
    assert_contains(run_round().warning, "queue \"q\" has set aside a timer");
    push_jobs("a", 1);
    advance(3600);
    assert_string_equal(run_jobs(), "a");
    assert_contains(findings(), "queue \"q\": a timer is set aside: it is damaged");
    assert_contains(findings(), "queue \"q\": a message is set aside: it is damaged");
    assert_ok(jobq_queue_clear(queue, "q", 1, NULL, NULL));
    assert_string_equal(findings(), "");
    advance(60);
    assert_string_equal(run_jobs(), "");
    assert_int_equal(run_round().status.due_at_ms, 0);
}

static void schedule_with_damaged_timer_and_location_can_be_replaced(void **state)
{
    queue = *state;
    assert_ok(try_schedule("s"));
    flip_bit("t");
    flip_bit_in(JOBQ__INDEX_QUEUE, "ns");
    assert_code(try_schedule("s"), JOBQ_EPROTO);
    advance(3600);
    assert_string_equal(run_jobs(), "");
    assert_contains(findings(), "a timer of schedule \"s\" is set aside");
    assert_ok(jobq_queue_remove_schedule(queue, "s", 1));
    assert_ok(jobq_queue_clear(queue, "q", 1, NULL, NULL));
    assert_string_equal(findings(), "");
    assert_ok(try_schedule("s"));
    advance(3600);
    assert_string_equal(run_jobs(), "s");
}

/* ---- commits that the store rejects ---------------------------------------------------------- */

static const jobq_driver *real_driver;
static const char *rejected_name; /* of a pushed job; "" rejects all admissions instead */
static int rejections;

static int commit_unless_rejected(void *store, jobq_kv_commit *commit)
{
    bool is_rejected = rejected_name && !*rejected_name && commit->admission_count > 0;

    for (size_t i = 0; rejected_name && i < commit->push_count; i++)
        is_rejected |= jobq__slice_equal(commit->pushes[i].name, jobq__slice_text(rejected_name));
    rejections += is_rejected;
    return is_rejected ? jobq__error_set(JOBQ_EIO, "a constraint failed")
                       : real_driver->kv_commit(store, commit);
}

static void reject_commits(const char *name)
{
    static jobq_driver driver;

    real_driver = queue->store->driver;
    driver = *real_driver;
    driver.kv_commit = commit_unless_rejected;
    queue->store->driver = &driver;
    rejected_name = name;
    rejections = 0;
}

static void rejected_item_is_set_aside_with_backoff(void **state)
{
    static const char *const names[] = {"r", "s", "t", "u", "v"};

    queue = *state;
    for (size_t i = 0; i < 5; i++)
        assert_ok(try_schedule(names[i]));
    reject_commits("t");
    push_jobs("a", 2);
    advance(3600);
    assert_string_equal(run_jobs(), "aarsuv");
    assert_contains(findings(), "a timer of schedule \"t\" is set aside: a constraint failed");
    rejections = 0;
    for (int second = 0; second < 60; second++) {
        advance(1);
        assert_string_equal(run_jobs(), "");
    }
    assert_in_range(rejections, 1, 2 * 6);
    rejected_name = NULL;
    advance(60);
    assert_string_equal(run_jobs(), "t");
    assert_string_equal(findings(), "");
}

static void failing_rounds_do_not_stop_plain_jobs(void **state)
{
    fill_groups(state);
    reject_commits("");
    assert_string_equal(run_jobs(), "");
    push_jobs(NULL, 2);
    assert_string_equal(run_jobs(), "pp");
    assert_int_equal(rejections, 1);
    assert_contains(findings(), "queue \"q\": its limits, schedules and flows cannot advance: a "
                                "constraint failed");
    rejected_name = NULL;
    advance(10);
    assert_string_equal(run_jobs(), "ab ab ab");
    assert_string_equal(findings(), "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        on_memory(work_continues_when_record_is_readable_again),
        on_memory(damaged_group_returns_the_slots_of_its_queue),
        on_memory(removing_a_limit_resets_an_unreadable_state),
        on_memory(unreadable_limit_is_replaced_only_explicitly),
        on_memory(damaged_runnable_key_is_restored),
        on_memory(unknown_timer_and_damaged_message_are_kept),
        on_memory(schedule_with_damaged_timer_and_location_can_be_replaced),
        on_memory(rejected_item_is_set_aside_with_backoff),
        on_memory(failing_rounds_do_not_stop_plain_jobs)};

    jobq__clock_freeze(true); /* otherwise a backoff would end while the process is descheduled */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
