/* SPDX-License-Identifier: MIT
 *
 * Tests of doc/internals/coordination.md that need several processes: wake-ups, competing claims,
 * and rounds that run while jobs are pushed and completed. That page explains the terms.
 */
#include "contract/shared/coordination.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "util/clock.h"
#include "util/os/fd.h"

static void sleep_ms(int64_t ms)
{
    jobq__fd_wait(/* only sleep */ -1, ms);
}

/* ---- wake-ups -------------------------------------------------------------------------------- */

enum {
    WAKE_ARRIVAL,
    WAKE_MESSAGE,
    WAKE_CANCEL,
    WAKE_CLEAR,
    WAKE_RUNNABLE,
    WAKE_EARLIER,
    WAKE_RELEASE,
    WAKE_ADMISSION,
    WAKE_PUSH,
    WAKE_CAUSES
};

static void cause_wake_up(int cause)
{
    jobq_push item = job_item("pushed", "q");

    item.fresh_id = true;
    sleep_ms(100); /* lets the parent begin its wait */
    if (cause == WAKE_ARRIVAL)
        push_grouped("blocked", "g");
    else if (cause == WAKE_MESSAGE)
        append_message("m");
    else if (cause == WAKE_CANCEL)
        cancel_job("to cancel", 0);
    else if (cause == WAKE_CLEAR)
        assert_ok(jobq__store_clear(store, &(jobq_clear_params){.queue = TEXT("q"), .limit = 9}));
    else if (cause == WAKE_RUNNABLE)
        store_status(JOBQ_QUEUE_HAS_RUNNABLE, 0);
    else if (cause == WAKE_EARLIER)
        store_status(0, store_now() + 1000);
    else if (cause == WAKE_RELEASE)
        store_status(0, 0);
    else if (cause == WAKE_ADMISSION)
        admit("g", 1, ADMITTED);
    else
        run_commit(&(jobq_kv_commit){.pushes = &item, .push_count = 1});
}

static void prepare_wake_up(int cause)
{
    jobq_push item = grouped_item(cause == WAKE_CANCEL ? "to cancel" : "waiting", "g", true);

    if (cause == WAKE_CANCEL || cause == WAKE_CLEAR || cause == WAKE_ADMISSION)
        assert_int_equal(push_item(&item), 0);
    reserve_jobs("w", "q", 9);
    discard_journal();
    if (cause == WAKE_EARLIER)
        store_status(0, store_now() + 3600000);
    if (cause == WAKE_RELEASE) { /* the queue needs a round as soon as the claim ends */
        append_message("m");
        take_claim();
    }
}

static void test_coordination_wake_ups(void **state)
{
    (void)state;
    begin_worker("w", 3600000);
    for (int cause = 0; cause < WAKE_CAUSES; cause++) {
        int result;

        prepare_wake_up(cause);
        expect_idle();
        start_child(cause_wake_up, cause);
        result = wait_for_queue(20000);
        join_children();
        if (result != JOBQ_WAIT_JOBS)
            fail_msg("cause %d did not end the wait", cause);
    }
}

/* ---- rounds in several processes ------------------------------------------------------------- */

enum { PRODUCERS = 2, CONSUMERS = 3, STEPS = 40, BATCH = 4, JOBS = PRODUCERS * STEPS * BATCH };

/* What the rounds have seen so far. It is stored in one key, so a commit that should have lost its
 * claim, or an entry that is missed or read twice, makes the totals wrong. */
typedef struct {
    int64_t arrivals, freed_slots, events;
    int64_t messages[PRODUCERS];
    int64_t shortfalls, misordered_messages;
} totals;

static const char *const groups[] = {"g0", "g1", "g2"};
enum { GROUPS = sizeof(groups) / sizeof(groups[0]) };

static void produce(int index)
{
    for (int step = 0; step < STEPS; step++) {
        char ids[BATCH][32], message[32];
        jobq_push items[BATCH];

        for (int i = 0; i < BATCH; i++) {
            snprintf(ids[i], sizeof(ids[i]), "%d-%d-%d", index, step, i);
            items[i] = grouped_item(ids[i], groups[(step + i) % GROUPS], /* journaled */ true);
        }
        assert_ok(jobq__store_push(store, items, BATCH));
        snprintf(message, sizeof(message), "%c%c", '0' + index, '0' + step);
        append_message(message);
    }
}

static void count_entry(const jobq_journal_entry *entry, totals *sum)
{
    const char *message = entry->data.p;

    sum->shortfalls += entry->kind == JOBQ_JOURNAL_SHORTFALL;
    if (entry->kind == JOBQ_JOURNAL_MESSAGE) {
        assert_in_range(message[0] - '0', 0, PRODUCERS - 1);
        sum->misordered_messages += message[1] - '0' != sum->messages[message[0] - '0']++;
    }
    sum->freed_slots += entry->old_admission != 0 && entry->new_admission == 0;
    sum->events += entry->event == JOBQ_JOB_EVENT_DONE;
}

/* Admits every job that has arrived. Returns false if another process has or took the claim. */
static bool run_round(int64_t claim, bool force, totals *sum)
{
    jobq_kv item = {.key = TEXT("totals")};
    jobq_admission admissions[GROUPS];
    jobq_kv_read read = journal_read();
    jobq_kv_commit commit;

    read.claim = claim;
    read.claim_ms = 60000;
    read.force = force;
    read.keys = &item;
    read.key_count = 1;
    assert_ok(jobq__store_kv_read(store, &read));
    if (read.claim_refused)
        return false;
    commit = commit_for(&read);
    *sum = (totals){0};
    if (item.value.p)
        memcpy(sum, item.value.p, sizeof(*sum));
    for (size_t i = 0; i < read.entry_count; i++)
        count_entry(&read.entries[i], sum);
    for (size_t i = 0; i < read.arrival_count; i++) {
        const jobq_journal_entry *arrival = &read.arrivals[i];

        if (i == 0 || !jobq__slice_equal(arrival->group, arrival[-1].group)) {
            assert_true(commit.admission_count < GROUPS);
            admissions[commit.admission_count++] =
                (jobq_admission){.group = arrival->group, .flags = ADMITTED};
        }
        admissions[commit.admission_count - 1].count += arrival->count;
        sum->arrivals += arrival->count;
    }
    item.value = jobq__slice(sum, sizeof(*sum));
    commit.writes = &item;
    commit.write_count = 1;
    commit.admissions = admissions;
    return run_commit(&commit) == 0;
}

static bool is_complete(const totals *sum)
{
    return sum->events >= JOBS && sum->messages[0] + sum->messages[1] >= (int64_t)PRODUCERS * STEPS;
}

static void consume(int index)
{
    const char worker[] = {'w', (char)('0' + index), '\0'};
    totals sum = {0};

    begin_worker(worker, 3600000);
    for (int64_t round = 1;
         !run_round(round * CONSUMERS + index, /* force */ round % 4 == 0, &sum) ||
         !is_complete(&sum);
         round++) {
        if (reserve_jobs(worker, "q", 5) == 0)
            sleep_ms(1 + (round + index) % 7);
        for (const jobq_record *job = got.first; job; job = job->next)
            assert_int_equal(settle_op(worker, job, JOBQ_OP_DONE), 0);
    }
}

static void test_coordination_concurrent_rounds(void **state)
{
    totals sum = {0};

    (void)state;
    store_now(); /* creates the schema */
    for (int i = 0; i < PRODUCERS + CONSUMERS; i++)
        start_child(i < PRODUCERS ? produce : consume, i < PRODUCERS ? i : i - PRODUCERS);
    join_children();
    assert_true(run_round(/* claim */ 1, /* force */ true, &sum));
    assert_true(sum.arrivals == JOBS && sum.freed_slots == JOBS && sum.events == JOBS);
    assert_true(sum.messages[0] == STEPS && sum.messages[1] == STEPS);
    assert_int_equal(sum.misordered_messages, 0);
    /* Only reported arrivals are admitted, and nothing else removes blocked jobs. */
    assert_int_equal(sum.shortfalls, 0);
    assert_int_equal(count_all_jobs("q"), 0);
    contract_check();
}

const struct CMUnitTest coordination_process_tests[] = {
    TEST_ON_STORES(test_coordination_wake_ups, .with = JOBQ_FEATURE_SHARED),
    TEST_ON_STORES(test_coordination_concurrent_rounds, .with = JOBQ_FEATURE_SHARED),
    {0},
};
