/* SPDX-License-Identifier: MIT
 *
 * Rule F14: rescheduling neither loses nor duplicates a job, whatever happens to it meanwhile.
 *
 * Jobs are pushed in small waves, so that all processes compete for the same few. Two processes
 * reschedule them, while others reserve, promote, admit, signal and cancel them. A job that was
 * lost, or whose arrival or signal was, keeps its wave from ending.
 */
#include "contract/shared/coordination.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "util/os/fd.h"

enum { WAVES = 40, HOUR_MS = 3600000, ID_SIZE = 16 };

/* A wave has one job of each kind. A job's index is wave * KINDS + kind. */
enum { PLAIN, DELAYED, GROUPED, DELAYED_GROUPED, SIGNALLED, CANCELLED, CANCELLED_GROUPED, KINDS };

/* What the processes have done, in memory that they share. */
static struct {
    atomic_int wave; /* the latest that has been pushed; WAVES ends the processes */
    atomic_int ends[WAVES * KINDS];
    atomic_int rescheduled, used_slots;
} * ledger;

static bool is_running(void)
{
    return ledger->wave < WAVES;
}

static void pause_briefly(unsigned *seed)
{
    jobq__fd_wait(/* only sleep */ -1, rand_r(seed) % 3);
}

static jobq_slice make_id(int wave, int kind, char out[ID_SIZE])
{
    snprintf(out, ID_SIZE, "%d", wave * KINDS + kind);
    return TEXT(out);
}

static void reschedule_two_jobs(int wave, unsigned *seed)
{
    const int first_kind = rand_r(seed) % KINDS;
    const int64_t times[] = {/* keep */ 0, /* keep */ 0, /* now */ 1, store_now() + 2};
    char texts[2][ID_SIZE];
    const jobq_slice ids[] = {make_id(wave, first_kind, texts[0]),
                              make_id(wave, (first_kind + 1) % KINDS, texts[1])};
    int results[2];
    jobq_reschedule_params params = {.ids = ids, .count = 2, .results = results};

    params.has_priority = rand_r(seed) % 4 != 0;
    params.priority = (uint8_t)(rand_r(seed) % 10);
    params.due_at_ms = times[rand_r(seed) % 4];
    assert_ok(jobq__store_reschedule(store, &params));
    ledger->rescheduled += (results[0] == 0) + (results[1] == 0);
}

/* The calls are limited, because a further one would bring back a job whose arrival was lost. */
static void reschedule_jobs(int index)
{
    enum { CALLS_PER_WAVE = 20 };
    unsigned seed = jobq_test_seed() + (unsigned)index;

    for (int wave = 0; wave < WAVES; wave++) {
        wait_until(ledger->wave >= wave);
        for (int i = 0; i < CALLS_PER_WAVE && ledger->wave == wave; i++) {
            reschedule_two_jobs(wave, &seed);
            pause_briefly(&seed);
        }
    }
}

/* Suspends the job for an hour, unless it has its signal. Returns whether it had to. */
static bool await_signal(const char *worker, const jobq_record *job)
{
    jobq_batch out = {0};
    jobq_attachments wait = {.queue = job->queue,
                             .id = job->id,
                             .worker = TEXT(worker),
                             .token = job->token,
                             .writes = &(jobq_kv){TEXT("step"), TEXT("waits")},
                             .write_count = 1,
                             .awaited = TEXT("signal"),
                             .out = &out};
    jobq_settlement suspension = settlement(job, JOBQ_OP_RETRY);

    assert_ok(jobq__store_attachments(store, &wait));
    jobq__batch_free(&out);
    if (wait.awaited_value.p)
        return false;
    suspension.delay_ms = HOUR_MS;
    suspension.awaits = true;
    assert_int_equal(settle_with(worker, &suspension), 0);
    return true;
}

static void run_jobs(int index)
{
    const char worker[] = {'w', (char)('0' + index), '\0'};
    unsigned seed = jobq_test_seed() + (unsigned)index;

    begin_worker(worker, HOUR_MS);
    while (is_running()) {
        maintain_without_rescue();
        reserve_jobs(worker, "q", 1);
        for (const jobq_record *job = got.first; job; job = job->next) {
            const int job_index = atoi(job->id.p);

            if (job_index % KINDS == SIGNALLED && await_signal(worker, job))
                continue;
            assert_int_equal(settle_op(worker, job, JOBQ_OP_DONE), 0);
            ledger->ends[job_index]++;
        }
        pause_briefly(&seed);
    }
}

/* Admits as many jobs as have arrived, and counts the slots as the coordinator does. */
static void run_round(void)
{
    const jobq_kv_read read = take_claim();
    jobq_kv_commit commit = commit_for(&read);
    jobq_admission admission = {.group = TEXT("g"), .flags = ADMITTED};

    for (size_t i = 0; i < read.entry_count; i++) {
        const jobq_journal_entry *entry = &read.entries[i];

        if (entry->kind == JOBQ_JOURNAL_SHORTFALL)
            ledger->used_slots -= (int)entry->count;
        else if (entry->old_admission != 0 && entry->new_admission == 0)
            ledger->used_slots--;
    }
    for (size_t i = 0; i < read.arrival_count; i++)
        admission.count += read.arrivals[i].count;
    commit.admissions = &admission;
    commit.admission_count = admission.count > 0;
    assert_int_equal(run_commit(&commit), 0);
    ledger->used_slots += (int)admission.count;
}

static void admit_jobs(int index)
{
    unsigned seed = jobq_test_seed() + (unsigned)index;

    while (is_running()) {
        run_round();
        pause_briefly(&seed);
    }
}

static void push_wave(int wave)
{
    char ids[KINDS][ID_SIZE];
    jobq_push items[KINDS];

    for (int kind = 0; kind < KINDS; kind++) {
        const bool has_group =
            kind == GROUPED || kind == DELAYED_GROUPED || kind == CANCELLED_GROUPED;

        make_id(wave, kind, ids[kind]);
        items[kind] = grouped_item(ids[kind], has_group ? "g" : NULL, /* journaled */ false);
        items[kind].delay_ms = kind == PLAIN || kind == GROUPED || kind == SIGNALLED ? 0 : 5;
    }
    ledger->wave = wave;
    assert_ok(jobq__store_push(store, items, KINDS));
}

static void signal_and_cancel(int wave, unsigned *seed)
{
    char id[ID_SIZE];
    jobq_batch out = {0};
    jobq_attachments signal = {.queue = TEXT("q"),
                               .writes = &(jobq_kv){TEXT("signal"), TEXT("v")},
                               .write_count = 1,
                               .out = &out};

    for (int kind = CANCELLED; kind <= CANCELLED_GROUPED; kind++) {
        pause_briefly(seed);
        make_id(wave, kind, id);
        if (cancel_job(id, 0) == 0)
            ledger->ends[wave * KINDS + kind]++;
    }
    pause_briefly(seed);
    signal.id = make_id(wave, SIGNALLED, id);
    assert_ok(jobq__store_attachments(store, &signal));
    jobq__batch_free(&out);
}

static bool has_ended(int wave)
{
    for (int kind = 0; kind < KINDS; kind++)
        if (ledger->ends[wave * KINDS + kind] == 0)
            return false;
    return true;
}

static void test_reschedule_races_lose_and_duplicate_no_job(void **state)
{
    unsigned seed = jobq_test_seed();

    (void)state;
    ledger = mmap(NULL, sizeof(*ledger), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_true(ledger != MAP_FAILED);
    store_now(); /* creates the schema */
    for (int i = 0; i < 2; i++) {
        start_child(reschedule_jobs, i);
        start_child(run_jobs, i);
    }
    start_child(admit_jobs, 0);
    for (int wave = 0; wave < WAVES; wave++) {
        push_wave(wave);
        signal_and_cancel(wave, &seed);
        wait_until(has_ended(wave));
    }
    ledger->wave = WAVES;
    join_children();

    for (int i = 0; i < WAVES * KINDS; i++)
        assert_int_equal(ledger->ends[i], 1);
    assert_int_equal(count_all_jobs("q"), count_jobs("q").cancelled);
    /* A round's admission can leave a shortfall, and on some stores an arrival, for the next. */
    for (int i = 0; i < 3; i++)
        run_round();
    assert_int_equal(ledger->used_slots, 0);
    print_message("%d jobs were rescheduled\n", (int)ledger->rescheduled);
    assert_true(ledger->rescheduled > 0);
    contract_check();
    munmap(ledger, sizeof(*ledger));
}

const struct CMUnitTest reschedule_race_tests[] = {
    TEST_ON_STORES(test_reschedule_races_lose_and_duplicate_no_job, .with = JOBQ_FEATURE_SHARED),
    {0},
};
