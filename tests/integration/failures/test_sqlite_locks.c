/* SPDX-License-Identifier: MIT
 *
 * The SQLite driver is safe beside a second copy of SQLite in the same process. The test imitates
 * that copy with the system calls that it would make.
 */
#include <fcntl.h>

#include "integration/pool.h"

/* Every connection keeps a read lock on this byte of the -shm file. A connection that finds no such
 * lock truncates the file. */
enum { SHM_IN_USE_BYTE = 128 };

/* Returns the type of the lock that a second copy would find on SHM_IN_USE_BYTE. */
static int lock_seen_by_second_copy(const pool *p)
{
    struct flock lock = {
        .l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = SHM_IN_USE_BYTE, .l_len = 1};
    char path[sizeof(p->db) + 4];
    int fd;

    snprintf(path, sizeof(path), "%s-shm", p->db);
    fd = open(path, O_RDWR);
    assert_int_equal(fcntl(fd, F_GETLK, &lock), 0);
    close(fd);
    return lock.l_type;
}

static void test_second_copy_sees_locks_and_cannot_release_them(void **state)
{
    pool *p = *state;

    pool_push(p, "noop", 0, NULL);
    assert_int_equal(lock_seen_by_second_copy(p), F_RDLCK);
    /* The first call closed a descriptor of the file, which would have released a POSIX lock. */
    assert_int_equal(lock_seen_by_second_copy(p), F_RDLCK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_second_copy_sees_locks_and_cannot_release_them,
                                        pool_set_up, pool_tear_down),
    };

    return cmocka_run_group_tests_name("integration/sqlite_locks", tests, NULL, NULL);
}
