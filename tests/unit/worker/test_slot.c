/* SPDX-License-Identifier: MIT
 *
 * Tests delivery states while the child and the dispatcher race for them and the child is killed at
 * random. Every delivery must have exactly one outcome, and only the running job may count as
 * crashed (rule C5).
 *
 * A slot is the shared memory between the dispatcher (the worker process that talks to the store)
 * and one child process. A delivery is one job assigned to that child. The dispatcher can revoke it
 * until the child starts it. A delivery is identified by its sequence number. The control block is
 * the memory that all of a worker's processes share.
 */
#include "harness/harness.h"

#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/clock.h"
#include "worker/ipc/shm.h"

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
enum { DELIVERIES = 80000 };
#else
enum { DELIVERIES = 400000 };
#endif
enum { KILL_AFTER_MAX = 8000, REVOKE_ONE_IN = 12, ASSIGNED_MAX = 64, MAX_IDLE_PASSES = 200 };

/* The child's log of each delivery. It is in shared memory, so it survives a kill. */
typedef struct {
    unsigned char started[DELIVERIES + 1], published[DELIVERIES + 1];
} delivery_log;

enum { OUTCOME_NONE, OUTCOME_RESULT, OUTCOME_REVOKED, OUTCOME_CRASHED, OUTCOME_UNSTARTED };

typedef struct {
    jobq__shared shared;
    jobq__slot *slot;
    delivery_log *child_log;
    unsigned char *outcome;
    uint64_t next, oldest; /* assigned: oldest <= number < next */
    uint64_t cursor;       /* read position in the ring buffer of results */
    pid_t child;
    int64_t kills, revoked, crashed, unstarted, results, wrong; /* counters */
    int64_t kill_at; /* result count that triggers the next kill */
    unsigned seed;
} race_state;

/* Both processes sleep when they must wait. On a busy machine, sched_yield() or polling would cost
 * a whole time slice each time. */
static void pause_briefly(void)
{
    usleep(20);
}

/* Keeps the delivery running for a few microseconds, so that some kills hit it. */
static void run_longer(void)
{
    for (volatile int i = 0; i < 5000; i++)
        continue;
}

static void child_loop(race_state *race)
{
    jobq__slot *slot = race->slot;

    for (;;) {
        const uint32_t seen = atomic_load(&slot->wakeup);
        uint64_t cursor = atomic_load(&slot->jobs.tail), number;
        size_t n;
        const void *message = jobq__ring_peek(&slot->jobs, jobq__slot_base(slot), &cursor, &n);
        void *buffer;

        if (!message) {
            jobq__slot_sleep(slot, seen, 1000);
            continue;
        }
        memcpy(&number, message, sizeof(number));
        if (jobq__slot_begin(slot, number)) {
            race->child_log->started[number]++;
            if (number % 16 == 0)
                run_longer();
            while (!(buffer =
                         jobq__ring_reserve(&slot->results, jobq__slot_base(slot), sizeof(number))))
                pause_briefly();
            memcpy(buffer, &number, sizeof(number));
            jobq__ring_publish(&slot->results, sizeof(number));
            race->child_log->published[number]++;
            jobq__slot_end(slot, number);
        }
        jobq__ring_release(&slot->jobs, cursor);
    }
}

static void start_child(race_state *race)
{
    race->child = fork();
    assert_true(race->child >= 0);
    if (race->child == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL); /* an orphan would keep the test's output open */
        child_loop(race);
    }
}

static void set_outcome(race_state *race, uint64_t number, unsigned char outcome, int64_t *count)
{
    race->wrong += race->outcome[number] != OUTCOME_NONE;
    race->outcome[number] = outcome;
    ++*count;
}

static void read_results(race_state *race)
{
    uint64_t number;
    size_t n;
    const void *message;

    while ((message = jobq__ring_peek(&race->slot->results, jobq__slot_base(race->slot),
                                      &race->cursor, &n))) {
        memcpy(&number, message, sizeof(number));
        set_outcome(race, number, OUTCOME_RESULT, &race->results);
        jobq__ring_release(&race->slot->results, race->cursor);
    }
    while (race->oldest < race->next && race->outcome[race->oldest])
        race->oldest++;
}

static void assign_jobs(race_state *race)
{
    void *buffer;

    while (race->next <= DELIVERIES && race->next - race->oldest < ASSIGNED_MAX) {
        buffer =
            jobq__ring_reserve(&race->slot->jobs, jobq__slot_base(race->slot), sizeof(race->next));
        if (!buffer)
            return;
        memcpy(buffer, &race->next, sizeof(race->next));
        atomic_store(&race->slot->states[race->next % JOBQ__SLOT_CAPACITY],
                     jobq__packed_state(race->next, JOBQ__ASSIGNED));
        jobq__ring_publish(&race->slot->jobs, sizeof(race->next));
        race->next++;
        jobq__slot_wake(race->slot);
    }
}

static void revoke_some(race_state *race)
{
    const uint64_t number = race->next - 1;

    if (rand_r(&race->seed) % REVOKE_ONE_IN == 0 && number >= race->oldest &&
        !race->outcome[number] && jobq__slot_revoke(race->slot, number))
        set_outcome(race, number, OUTCOME_REVOKED, &race->revoked);
}

/* Decides the outcome of each delivery after the child was killed. Results that the child had
 * already published are read first. Of the other deliveries, the one in state RUNNING has crashed,
 * and those in state ASSIGNED never started. */
static void classify_after_crash(race_state *race)
{
    int64_t crashed = 0;

    read_results(race);
    for (uint64_t number = race->oldest; number < race->next; number++) {
        if (race->outcome[number])
            continue;
        if (jobq__slot_delivery_state(race->slot, number) == JOBQ__RUNNING)
            set_outcome(race, number, OUTCOME_CRASHED, &crashed);
        else if (jobq__slot_delivery_state(race->slot, number) == JOBQ__ASSIGNED)
            set_outcome(race, number, OUTCOME_UNSTARTED, &race->unstarted);
        else
            race->wrong++;
    }
    race->crashed += crashed;
    race->wrong += crashed > 1;
    race->oldest = race->next;
}

static void kill_child(race_state *race)
{
    kill(race->child, SIGKILL);
    waitpid(race->child, NULL, 0);
    race->kills++;
    classify_after_crash(race);
    jobq__slot_clear(race->slot);
    race->cursor = 0;
}

static int64_t count_wrong_outcomes(const race_state *race)
{
    int64_t wrong = 0;

    for (uint64_t i = 1; i <= DELIVERIES; i++) {
        const int started = race->child_log->started[i], published = race->child_log->published[i];

        switch (race->outcome[i]) {
        case OUTCOME_RESULT: /* `published` may be 0 if the kill came just after the result */
            wrong += started > 1;
            break;
        case OUTCOME_CRASHED:
            wrong += published != 0;
            break;
        case OUTCOME_REVOKED:
        case OUTCOME_UNSTARTED:
            wrong += started != 0;
            break;
        default:
            wrong++;
        }
    }
    return wrong;
}

static void *map_shared(size_t n)
{
    void *p = mmap(NULL, n, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

    assert_ptr_not_equal(p, MAP_FAILED);
    return p;
}

static void test_race_and_kills(void **state)
{
    race_state race = {.next = 1, .oldest = 1, .seed = jobq_test_seed(), .kill_at = 1000};
    int idle_passes = 0;

    (void)state;
    assert_ok(jobq__shared_new(&race.shared, /* processes */ 1, /* concurrency */ 1,
                               /* max_body */ 0, /* max_result */ 0));
    race.slot = jobq__slot_at(&race.shared, 0);
    race.child_log = map_shared(sizeof(delivery_log));
    race.outcome = calloc(1, DELIVERIES + 1);
    start_child(&race);
    while (race.oldest <= DELIVERIES) {
        const uint64_t oldest = race.oldest;

        assign_jobs(&race);
        revoke_some(&race);
        read_results(&race);
        idle_passes = race.oldest == oldest ? idle_passes + 1 : 0;
        if (idle_passes > MAX_IDLE_PASSES)
            pause_briefly();
        if (race.results >= race.kill_at) {
            kill_child(&race);
            start_child(&race);
            race.kill_at = race.results + 1 + rand_r(&race.seed) % KILL_AFTER_MAX;
        }
    }
    assert_int_equal(race.oldest, DELIVERIES + 1);
    kill_child(&race);
    print_message("%lld results, %lld revoked, %lld unstarted, %lld crashed in %lld kills\n",
                  (long long)race.results, (long long)race.revoked, (long long)race.unstarted,
                  (long long)race.crashed, (long long)race.kills);
    assert_int_equal(race.wrong, 0);
    assert_int_equal(count_wrong_outcomes(&race), 0);
    assert_true(race.kills > 5 && race.revoked > 100 && race.results > DELIVERIES / 4);
    free(race.outcome);
    munmap(race.child_log, sizeof(delivery_log));
    jobq__shared_free(&race.shared);
}

static void test_delivery_states(void **state)
{
    jobq__slot *slot = map_shared(sizeof(*slot));

    (void)state;
    jobq__slot_clear(slot);
    assert_false(jobq__slot_begin(slot, 7));
    atomic_store(&slot->states[7], jobq__packed_state(7, JOBQ__ASSIGNED));
    assert_int_equal(jobq__slot_delivery_state(slot, 7), JOBQ__ASSIGNED);
    assert_true(jobq__slot_begin(slot, 7));
    assert_false(jobq__slot_revoke(slot, 7));
    assert_false(jobq__slot_begin(slot, 7));
    assert_int_equal(jobq__slot_delivery_state(slot, 7), JOBQ__RUNNING);
    atomic_store(&slot->states[8], jobq__packed_state(8 + JOBQ__SLOT_CAPACITY, JOBQ__ASSIGNED));
    assert_false(jobq__slot_begin(slot, 8)); /* the entry belongs to another delivery */
    assert_int_equal(jobq__slot_delivery_state(slot, 8), JOBQ__ENDED);
    assert_true(jobq__slot_revoke(slot, 8 + JOBQ__SLOT_CAPACITY));
    assert_false(jobq__slot_begin(slot, 8 + JOBQ__SLOT_CAPACITY));
    jobq__slot_end(slot, 7);
    assert_int_equal(atomic_load(&slot->states[7]), jobq__packed_state(7, JOBQ__ENDED));
    /* Ending a delivery must not affect a newer one that has already reused its entry. */
    atomic_store(&slot->states[9], jobq__packed_state(9 + JOBQ__SLOT_CAPACITY, JOBQ__ASSIGNED));
    jobq__slot_end(slot, 9);
    assert_true(jobq__slot_begin(slot, 9 + JOBQ__SLOT_CAPACITY));
    munmap(slot, sizeof(*slot));
}

/* A wakeup is never missed, whether it is sent before or during the sleep. */
static void test_wakeup_is_never_missed(void **state)
{
    jobq__slot *slot = map_shared(sizeof(*slot));
    uint32_t seen = atomic_load(&slot->wakeup);
    pid_t waker;

    (void)state;
    alarm(HANG_SECONDS);
    jobq__slot_wake(slot);
    jobq__slot_sleep(slot, seen, NEVER_MS);
    seen = atomic_load(&slot->wakeup);
    if ((waker = fork()) == 0) {
        while (!atomic_load(&slot->sleeping))
            sched_yield();
        jobq__slot_wake(slot);
        _exit(0);
    }
    jobq__slot_sleep(slot, seen, NEVER_MS);
    jobq__slot_sleep(slot, atomic_load(&slot->wakeup), 1);
    alarm(0);
    waitpid(waker, NULL, 0);
    munmap(slot, sizeof(*slot));
}

/* A stop request can escalate from DRAIN (finish the running jobs) to HARD (interrupt them), but
 * never back. The reason given by the first request is kept. */
static void test_stop_level_only_increases(void **state)
{
    jobq__control_block *control_block = map_shared(sizeof(*control_block));

    (void)state;
    assert_true(jobq__control_block_stop(control_block, JOBQ__SHUTDOWN_DRAIN, JOBQ__STOP_MAX_JOBS,
                                         /* stop_number */ 12));
    assert_false(jobq__control_block_stop(control_block, JOBQ__SHUTDOWN_DRAIN, JOBQ__STOP_SIGNAL,
                                          /* stop_number */ 0));
    assert_true(jobq__control_block_stop(control_block, JOBQ__SHUTDOWN_HARD, JOBQ__STOP_SIGNAL,
                                         /* stop_number */ 0));
    assert_false(jobq__control_block_stop(control_block, JOBQ__SHUTDOWN_DRAIN, JOBQ__STOP_NONE,
                                          /* stop_number */ 0));
    assert_int_equal(atomic_load(&control_block->stop), JOBQ__SHUTDOWN_HARD);
    assert_int_equal(atomic_load(&control_block->stop_reason), JOBQ__STOP_MAX_JOBS);
    assert_int_equal(atomic_load(&control_block->stop_number), 12);
    munmap(control_block, sizeof(*control_block));
}

static bool is_mapped(const void *p)
{
    unsigned char vec;

    return mincore((void *)((uintptr_t)p & ~(uintptr_t)4095), 1, &vec) == 0;
}

/* A child maps the control block and its own slot, but not other slots or the lease tokens. */
static void test_child_maps_only_its_own_slot(void **state)
{
    jobq__shared shared, before;

    (void)state;
    assert_ok(jobq__shared_new(&shared, /* processes */ 2, /* concurrency */ 1,
                               /* max_body */ 100000, /* max_result */ 100000));
    before = shared;
    assert_int_equal(shared.control_block->slot_count, 4);
    for (uint32_t i = 0; i < 4; i++)
        assert_int_equal(atomic_load(&jobq__slot_at(&shared, i)->state), JOBQ__SLOT_FREE);
    jobq__shared_restrict_to_slot(&shared, 2);
    assert_null(shared.deliveries);
    assert_false(is_mapped(before.deliveries));
    for (uint32_t i = 0; i < 4; i++) {
        assert_int_equal(is_mapped(jobq__slot_at(&shared, i)), i == 2);
        assert_int_equal(is_mapped(shared.body_buffers + i * shared.body_buffer_size), i == 2);
        assert_int_equal(is_mapped(shared.result_buffers + i * shared.result_buffer_size), i == 2);
    }
    assert_int_equal(shared.control_block->pool_size, 2);
    jobq__shared_free(&shared);
    assert_ok(jobq__shared_new(&shared, /* processes */ 0, /* concurrency */ 1, /* max_body */ 0,
                               /* max_result */ 0)); /* no children: control block only */
    assert_null(shared.deliveries);
    jobq__shared_free(&shared);
}

/* Rule N7: writing progress never blocks, and the reader never sees a mixture of two updates (a
 * torn read), even if the writer is killed and replaced. */
static void write_progress_forever(jobq__slot *slot)
{
    char bytes[JOBQ__PROGRESS_SIZE];

    for (unsigned i = 1;; i++) {
        memset(bytes, (int)(i % 251), sizeof(bytes));
        jobq__slot_write_progress(slot, 1, i, bytes, 1 + i % JOBQ__PROGRESS_SIZE);
    }
}

static int64_t count_progress_reads(jobq__slot *slot, int64_t ms)
{
    const int64_t end_ms = jobq__clock_mono_ms() + ms;
    char bytes[JOBQ__PROGRESS_SIZE];
    int64_t complete = 0;

    while (jobq__clock_mono_ms() < end_ms || complete == 0) {
        uint64_t number = 0;
        const size_t n = jobq__slot_read_progress(slot, 1, &number, bytes);

        if (n == 0)
            continue;
        assert_int_equal(n, 1 + number % JOBQ__PROGRESS_SIZE);
        for (size_t i = 0; i < n; i++)
            assert_int_equal((unsigned char)bytes[i], number % 251);
        complete++;
    }
    return complete;
}

static void test_progress_reads_are_never_torn(void **state)
{
    jobq__shared shared;
    jobq__slot *slot;
    int64_t complete = 0;

    (void)state;
    assert_ok(jobq__shared_new(&shared, /* processes */ 1, /* concurrency */ 3, /* max_body */ 0,
                               /* max_result */ 5000));
    slot = jobq__slot_at(&shared, 0);
    for (int i = 0; i < 20; i++) {
        const pid_t pid = fork();

        if (pid == 0)
            write_progress_forever(slot);
        complete += count_progress_reads(slot, 20);
        assert_int_equal(kill(pid, SIGKILL), 0);
        assert_int_equal(waitpid(pid, NULL, 0), pid);
    }
    assert_true(complete >= 20);
    assert_true(atomic_load(&slot->progress_updates) > 0);
    jobq__shared_free(&shared);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_delivery_states),
        cmocka_unit_test(test_wakeup_is_never_missed),
        cmocka_unit_test(test_stop_level_only_increases),
        cmocka_unit_test(test_child_maps_only_its_own_slot),
        cmocka_unit_test(test_race_and_kills),
        cmocka_unit_test(test_progress_reads_are_never_torn),
    };

    return cmocka_run_group_tests_name("worker/slot", tests, NULL, NULL);
}
