/* SPDX-License-Identifier: MIT
 *
 * Tests the ring buffers between the dispatcher and its children. Every message must arrive exactly
 * once, intact and in order.
 *
 * A writer reserves space and then publishes the message. A reader peeks at it and then releases
 * the space.
 */
#include "harness/harness.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "worker/ipc/ring.h"

enum { RING_SIZE = 16384, MESSAGES = 1000000, READ_AHEAD = 7 };

/* The processes wait for each other thousands of times. They sleep, because on a busy machine
 * sched_yield() would let every other process run for a time slice. */
enum { PAUSE_US = 20 };

typedef struct {
    jobq__ring ring;
    char data[RING_SIZE];
} shared_ring;

static shared_ring *create_ring(void)
{
    shared_ring *shared =
        mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

    assert_ptr_not_equal(shared, MAP_FAILED);
    shared->ring.size = RING_SIZE;
    shared->ring.offset = offsetof(shared_ring, data);
    return shared;
}

/* Generates the same pseudo-random sequence in both processes. */
static uint64_t next_random(uint64_t *state)
{
    *state ^= *state << 13;
    *state ^= *state >> 7;
    *state ^= *state << 17;
    return *state;
}

/* Most messages are short. Some are empty, and some fill up to half of the ring. */
static size_t next_length(uint64_t *state)
{
    const uint64_t x = next_random(state);

    return x % 64 == 0 ? (x >> 8) % (RING_SIZE / 2 - 16) : (x >> 8) % 96;
}

static void fill(unsigned char *p, size_t n, uint64_t i)
{
    memset(p, (int)(i & 0xff), n);
    if (n >= sizeof(i))
        memcpy(p, &i, sizeof(i));
}

static bool is_intact(const unsigned char *p, size_t n, uint64_t i)
{
    const unsigned char filler = (unsigned char)(i & 0xff);

    if (n >= sizeof(i) && memcmp(p, &i, sizeof(i)) != 0)
        return false;
    return n <= sizeof(i) || (p[n - 1] == filler && p[n / 2 < sizeof(i) ? n - 1 : n / 2] == filler);
}

static void produce(shared_ring *shared)
{
    uint64_t state = 88172645463325252u;

    for (uint64_t i = 0; i < MESSAGES; i++) {
        const size_t n = next_length(&state);
        void *p;

        while (!(p = jobq__ring_reserve(&shared->ring, (char *)shared, n)))
            usleep(PAUSE_US);
        fill(p, n, i);
        jobq__ring_publish(&shared->ring, n);
    }
}

/* Reads all messages, releasing space after about READ_AHEAD at a time. Returns 0, or the index
 * of the first bad message plus 1. */
static uint64_t consume(shared_ring *shared)
{
    uint64_t state = 88172645463325252u, cursor = 0, i = 0, release_seed = jobq_test_seed() | 1;

    while (i < MESSAGES) {
        size_t n = 0;
        const void *p = jobq__ring_peek(&shared->ring, (char *)shared, &cursor, &n);

        if (p) {
            if (n != next_length(&state) || !is_intact(p, n, i))
                return i + 1;
            i++;
        }
        if (!p || next_random(&release_seed) % READ_AHEAD == 0)
            jobq__ring_release(&shared->ring, cursor);
        if (!p)
            usleep(PAUSE_US);
    }
    jobq__ring_release(&shared->ring, cursor);
    return jobq__ring_is_empty(&shared->ring) ? 0 : MESSAGES + 1;
}

static void test_two_processes(void **state)
{
    shared_ring *shared = create_ring();
    pid_t producer = fork();
    int status;

    (void)state;
    alarm(120);
    if (producer == 0) {
        produce(shared);
        _exit(0);
    }
    assert_int_equal(consume(shared), 0);
    assert_int_equal(waitpid(producer, &status, 0), producer);
    assert_int_equal(status, 0);
    munmap(shared, sizeof(*shared));
}

static void test_full_and_empty(void **state)
{
    shared_ring *shared = create_ring();
    uint64_t cursor = 0;
    size_t n = 0, published = 0;

    (void)state;
    assert_true(jobq__ring_is_empty(&shared->ring));
    assert_null(jobq__ring_peek(&shared->ring, (char *)shared, &cursor, &n));
    /* With its 8-byte length prefix, each message takes 64 bytes. */
    while (jobq__ring_reserve(&shared->ring, (char *)shared, 56)) {
        jobq__ring_publish(&shared->ring, 56);
        published++;
    }
    assert_int_equal(published, RING_SIZE / 64);
    assert_non_null(jobq__ring_peek(&shared->ring, (char *)shared, &cursor, &n));
    assert_int_equal(n, 56);
    assert_null(jobq__ring_reserve(&shared->ring, (char *)shared, 56)); /* peeking frees no space */
    jobq__ring_release(&shared->ring, cursor);
    assert_non_null(jobq__ring_reserve(&shared->ring, (char *)shared, 56));
    assert_null(jobq__ring_reserve(&shared->ring, (char *)shared, RING_SIZE * 2));
    munmap(shared, sizeof(*shared));
}

/* A reservation that is not published has no effect, even if it would have wrapped around. */
static void test_unpublished(void **state)
{
    shared_ring *shared = create_ring();
    uint64_t cursor = 0;
    size_t n = 0;

    (void)state;
    for (int i = 0; i < 3; i++) {
        assert_non_null(jobq__ring_reserve(&shared->ring, (char *)shared, RING_SIZE / 4));
        jobq__ring_publish(&shared->ring, RING_SIZE / 4);
        assert_non_null(jobq__ring_peek(&shared->ring, (char *)shared, &cursor, &n));
        jobq__ring_release(&shared->ring, cursor);
    }
    assert_non_null(
        jobq__ring_reserve(&shared->ring, (char *)shared, RING_SIZE / 2 - 16)); /* wraps */
    assert_null(jobq__ring_peek(&shared->ring, (char *)shared, &cursor, &n));
    fill(jobq__ring_reserve(&shared->ring, (char *)shared, 20), 20, 5);
    jobq__ring_publish(&shared->ring, 20);
    assert_true(is_intact(jobq__ring_peek(&shared->ring, (char *)shared, &cursor, &n), 20, 5));
    assert_int_equal(n, 20);
    munmap(shared, sizeof(*shared));
}

/* Rule D7: a handler that corrupts its ring cannot crash the reader. */
static void test_corrupted_ring(void **state)
{
    shared_ring *shared = create_ring();
    uint64_t cursor = 0;
    size_t n = 0;

    (void)state;
    assert_non_null(jobq__ring_reserve(&shared->ring, (char *)shared, 100));
    jobq__ring_publish(&shared->ring, 100);
    for (uint32_t i = 0; i < 3; i++) {
        const uint32_t bad_lengths[] = {101 * 8, RING_SIZE + 1, UINT32_MAX - 1};

        memcpy(shared->data, &bad_lengths[i], sizeof(bad_lengths[i]));
        assert_null(jobq__ring_peek(&shared->ring, (char *)shared, &cursor, &n));
        assert_int_equal(cursor, 0);
    }
    /* `head` is the write position. First put it behind the read position, and then further ahead
     * than the ring can hold. The reader must reject both. */
    cursor = 4096;
    memset(shared->data, 0, RING_SIZE);
    atomic_store(&shared->ring.head, 8);
    assert_null(jobq__ring_peek(&shared->ring, (char *)shared, &cursor, &n));
    atomic_store(&shared->ring.head, 8 + 4096 + (uint64_t)2 * RING_SIZE); /* more than fits */
    assert_null(jobq__ring_peek(&shared->ring, (char *)shared, &cursor, &n));
    munmap(shared, sizeof(*shared));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_full_and_empty),
        cmocka_unit_test(test_unpublished),
        cmocka_unit_test(test_corrupted_ring),
        cmocka_unit_test(test_two_processes),
    };

    return cmocka_run_group_tests_name("worker/ring", tests, NULL, NULL);
}
