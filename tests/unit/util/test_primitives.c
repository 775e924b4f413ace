/* SPDX-License-Identifier: MIT
 *
 * Tests buffers, arenas, allocation failure injection, random numbers, fork detection, errors and
 * file descriptors.
 *
 * jobq__alloc_fail_at(n, sticky) makes the n-th allocation from now fail and, if `sticky` is set,
 * all later ones. n = 0 turns this off. The fork generation is a number that changes in a forked
 * child.
 */
#include <errno.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "harness/harness.h"
#include "util/alloc.h"
#include "util/buf.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/hash_table.h"
#include "util/os/fd.h"
#include "util/os/fork.h"
#include "util/rng.h"

static void buffer_grows_and_reports_failure(void **state)
{
    jobq__buf b = {0};

    (void)state;
    assert_string_equal(jobq__buf_text(&b), "");
    for (int i = 0; i < 1000; i++)
        jobq__buf_addf(&b, "%d,", i);
    assert_int_equal(b.n, 3890);
    assert_memory_equal(b.p + b.n - 4, "999,", 4);
    jobq__buf_free(&b);
    jobq__alloc_fail_at(1, /* sticky */ 0);
    jobq__buf_adds(&b, "x");
    assert_true(b.failed);
    jobq__buf_adds(&b, "y"); /* the failure flag stays set */
    assert_int_equal(b.n, 0);
    assert_string_equal(jobq__buf_text(&b), "");
    jobq__buf_reset(&b);
    jobq__buf_adds(&b, "z");
    assert_string_equal(jobq__buf_text(&b), "z");
    jobq__buf_free(&b);
}

static void arenas_keep_one_chunk(void **state)
{
    jobq__arena a = {0};
    char *p, *q;

    (void)state;
    p = jobq__arena_copy(&a, "abc", 3);
    assert_string_equal(p, "abc");
    /* A reset keeps the largest chunk of at most 16 KiB. That is the chunk allocated here, so the
     * same request after the reset needs no new memory. */
    assert_non_null(jobq__arena_alloc(&a, 16000));
    q = jobq__arena_alloc(&a, 100000);
    assert_int_equal((uintptr_t)q % 16, 0);
    assert_int_equal(q[99999], 0);
    assert_null(jobq__arena_alloc(&a, SIZE_MAX - 3));
    jobq__arena_reset(&a);
    {
        int64_t before = jobq__alloc_count();

        p = jobq__arena_alloc(&a, 16000);
        assert_int_equal(p[0], 0); /* zeroed again */
        assert_int_equal(jobq__alloc_count(), before);
    }
    jobq__arena_free(&a);
    jobq__alloc_fail_at(1, /* sticky */ 1);
    assert_null(jobq__arena_alloc(&a, 1));
    assert_null(jobq__alloc(1));
    jobq__alloc_fail_at(0, 0);
}

#ifdef JOBQ__HAS_ASAN
static bool is_write_caught(volatile char *p)
{
    const pid_t pid = fork();
    int status;

    if (pid == 0) {
        close(STDERR_FILENO); /* the report is expected */
        *p = 1;
        _exit(0);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    return status != 0;
}

static void asan_catches_misuse_of_an_arena(void **state)
{
    jobq__arena a = {0};
    char *aligned = jobq__arena_alloc(&a, 16), *odd = jobq__arena_alloc(&a, 5);

    (void)state;
    assert_false(is_write_caught(aligned + 15));
    assert_true(is_write_caught(aligned + 16));
    assert_true(is_write_caught(odd - 1));
    assert_false(is_write_caught(odd + 4));
    assert_true(is_write_caught(odd + 5));
    jobq__arena_reset(&a);
    assert_true(is_write_caught(aligned));
    jobq__arena_free(&a);
}
#endif

static void fork_changes_generation_and_rng(void **state)
{
    int64_t generation = jobq__fork_generation();
    uint64_t own_random, child_random;
    int fds[2], status;
    pid_t pid;

    (void)state;
    assert_int_equal(generation, jobq__fork_generation());
    jobq__rng_u64();
    assert_int_equal(jobq__fd_pipe(fds), 0);
    pid = fork();
    own_random = jobq__rng_u64();
    if (pid == 0)
        _exit(jobq__fork_generation() != generation &&
                      write(fds[1], &own_random, sizeof(own_random)) == sizeof(own_random)
                  ? 0
                  : 1);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
    assert_int_equal(read(fds[0], &child_random, sizeof(child_random)), sizeof(child_random));
    assert_true(own_random != child_random);
    close(fds[0]);
    close(fds[1]);
    jobq__rng_seed(7);
    own_random = jobq__rng_u64();
    jobq__rng_seed(7);
    assert_true(own_random == jobq__rng_u64());
    for (int i = 0; i < 1000; i++) {
        double u = jobq__rng_unit();

        assert_true(u >= 0 && u < 1);
    }
    jobq__rng_seed(0);
}

static void wakeup_pipe_signals_reader(void **state)
{
    jobq__fd_identity identity, other;
    int fds[2], more[2];

    (void)state;
    assert_int_equal(jobq__fd_pipe(fds), 0);
    assert_int_equal(jobq__fd_pipe(more), 0);
    assert_int_equal(jobq__fd_wait(fds[0], 0), 0);
    for (int i = 0; i < 100000; i++) /* must not block when the pipe is full */
        jobq__fd_wake(fds[1]);
    assert_int_equal(jobq__fd_wait(fds[0], 1000), 1);
    jobq__fd_drain(fds[0]);
    assert_int_equal(jobq__fd_wait(fds[0], 0), 0);
    assert_true(jobq__fd_identify(fds[1], &identity));
    assert_true(jobq__fd_identify(more[1], &other));
    assert_true(jobq__fd_is(fds[1], &identity));
    assert_false(jobq__fd_is(fds[1], &other));
    close(fds[0]);
    close(fds[1]);
    assert_false(jobq__fd_is(fds[1], &identity));
    close(more[0]);
    close(more[1]);
}

static void records_errors(void **state)
{
    struct jobq_error saved;

    (void)state;
    assert_int_equal(jobq__error_set_subject(JOBQ_EEXISTS, "id\n7", 4, "a\nb %s", "c\xff"),
                     JOBQ_EEXISTS);
    assert_string_equal(jobq_error_message(jobq_error_last()), "a b c?"); /* one line */
    assert_string_equal(jobq_error_subject(jobq_error_last()), "id 7");
    jobq__error_save(&saved);
    jobq__error_set(JOBQ_EIO, "%s",
                    /* the argument aliases the destination */
                    jobq_error_message(jobq_error_last()));
    assert_string_equal(jobq_error_message(jobq_error_last()), "a b c?");
    assert_string_equal(jobq_error_subject(jobq_error_last()), "");
    jobq__error_restore(&saved);
    assert_int_equal(jobq_error_code(jobq_error_last()), JOBQ_EEXISTS);
    jobq__error_set_driver(JOBQ_EBUSY, JOBQ__RETRYABLE, "sqlite", 5, "locked");
    assert_true(jobq_error_is_retryable(jobq_error_last()));
    assert_false(jobq_error_is_fatal(jobq_error_last()));
    assert_int_equal(jobq_error_native(jobq_error_last()), 5);
    assert_string_equal(jobq_error_driver(jobq_error_last()), "sqlite");
    jobq__error_clear();
    assert_null(jobq_error_last());
    assert_string_equal(jobq_error_message(NULL), "");
    assert_string_equal(jobq_error_name(JOBQ_ELEASE), "lease_lost");
    assert_string_equal(jobq_error_name(-999), "unknown");
}

static void clocks_can_be_shifted(void **state)
{
    char boot[37];
    int64_t wall = jobq__clock_wall_ms(), mono = jobq__clock_mono_ms();

    (void)state;
    jobq__clock_shift(-100000, 50000);
    assert_true(jobq__clock_wall_ms() < wall);
    assert_true(jobq__clock_mono_ms() >= mono + 50000);
    jobq__clock_shift(100000, -50000);
    jobq__clock_boot_id(boot);
    assert_int_equal(strlen(boot), 36);
}

static void table_keeps_its_entries_through_growth_and_failures(void **state)
{
    enum { COUNT = 5000 };
    jobq_slice *entries[COUNT];
    jobq__arena arena = {0};
    jobq__hash_table table = {0};
    int i;
    const jobq_slice key = {&i, sizeof(i)};

    (void)state;
    for (i = 0; i < COUNT; i++) {
        assert_null(jobq__hash_table_find(&table, key));
        jobq__alloc_fail_at(1, true);
        jobq__hash_table_find_or_add(&table, &arena, key, sizeof(jobq_slice));
        jobq__alloc_fail_at(0, false);
        entries[i] = jobq__hash_table_find_or_add(&table, &arena, key, sizeof(jobq_slice));
    }
    assert_int_equal(table.count, COUNT);
    for (i = 0; i < COUNT; i++) {
        assert_ptr_equal(jobq__hash_table_find(&table, key), entries[i]);
        assert_memory_equal(entries[i]->p, &i, sizeof(i));
    }
    jobq__arena_free(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(buffer_grows_and_reports_failure),
        cmocka_unit_test(arenas_keep_one_chunk),
        cmocka_unit_test(table_keeps_its_entries_through_growth_and_failures),
#ifdef JOBQ__HAS_ASAN
        cmocka_unit_test(asan_catches_misuse_of_an_arena),
#endif
        cmocka_unit_test(fork_changes_generation_and_rng),
        cmocka_unit_test(wakeup_pipe_signals_reader),
        cmocka_unit_test(records_errors),
        cmocka_unit_test(clocks_can_be_shifted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
