/* SPDX-License-Identifier: MIT
 *
 * Tests generated ids: format, ordering within a process and uniqueness after a fork.
 *
 * jobq__clock_shift(wall_ms, monotonic_ms) moves the two clocks of this process.
 */
#include "core/record/id.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "core/queue.h"
#include "harness/harness.h"
#include "util/clock.h"

/* Rule A1: a generated id is a UUIDv7 string (RFC 9562). */
static void job_id_is_uuid_v7(void **state)
{
    char id[JOBQ__UUID_SIZE];
    char hex[13] = {0};

    (void)state;
    jobq__id_new_job(id);
    assert_int_equal(strlen(id), 36);
    for (int i = 0; i < 36; i++)
        assert_true(i == 8 || i == 13 || i == 18 || i == 23
                        ? id[i] == '-'
                        : strchr("0123456789abcdef", id[i]) != NULL);
    assert_int_equal(id[14], '7');
    assert_non_null(strchr("89ab", id[19]));
    memcpy(hex, id, 8);
    memcpy(hex + 8, id + 9, 4);
    assert_true(llabs((long long)(strtoll(hex, NULL, 16) - jobq__clock_wall_ms())) < 60000);
    assert_int_equal(jobq__check_id(id, 36), 0);
}

static void job_ids_increase(void **state)
{
    char before[JOBQ__UUID_SIZE], id[JOBQ__UUID_SIZE];

    (void)state;
    jobq__id_new_job(before);
    for (int i = 0; i < 200000; i++) {
        if (i == 100000)
            jobq__clock_shift(-5000, 0); /* the clock steps back */
        jobq__id_new_job(id);
        assert_true(strcmp(before, id) < 0);
        memcpy(before, id, sizeof(id));
    }
    jobq__clock_shift(5000, 0);
}

static void ids_differ_after_fork(void **state)
{
    enum { IDS = 200 };
    char own_ids[IDS][JOBQ__UUID_SIZE], child_ids[IDS][JOBQ__UUID_SIZE],
        worker[2][JOBQ__WORKER_ID_SIZE];
    int fds[2], status;
    pid_t pid;

    (void)state;
    jobq__id_new_job(own_ids[0]);
    assert_int_equal(pipe(fds), 0);
    pid = fork();
    for (int i = 0; i < IDS; i++)
        jobq__id_new_job(own_ids[i]);
    jobq__id_new_worker(worker[0]);
    if (pid == 0) {
        ssize_t n = write(fds[1], own_ids, sizeof(own_ids)) +
                    write(fds[1], worker[0], JOBQ__WORKER_ID_SIZE);

        _exit(n == (ssize_t)(sizeof(own_ids) + JOBQ__WORKER_ID_SIZE) ? 0 : 1);
    }
    close(fds[1]);
    for (size_t received = 0; received < sizeof(child_ids);) {
        ssize_t n = read(fds[0], (char *)child_ids + received, sizeof(child_ids) - received);

        assert_true(n > 0);
        received += (size_t)n;
    }
    assert_int_equal(read(fds[0], worker[1], JOBQ__WORKER_ID_SIZE), JOBQ__WORKER_ID_SIZE);
    close(fds[0]);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    for (int i = 0; i < IDS; i++)
        for (int k = 0; k < IDS; k++)
            assert_string_not_equal(own_ids[i], child_ids[k]);
    assert_string_not_equal(worker[0], worker[1]);
}

/* Rule G2: a worker id is host:pid:random and has at most 64 characters. */
static void worker_id_contains_pid(void **state)
{
    char id[JOBQ__WORKER_ID_SIZE], again[JOBQ__WORKER_ID_SIZE], pid[32];

    (void)state;
    jobq__id_new_worker(id);
    jobq__id_new_worker(again);
    snprintf(pid, sizeof(pid), ":%ld:", (long)getpid());
    assert_true(strlen(id) <= 64);
    assert_non_null(strstr(id, pid));
    assert_string_not_equal(id, again);
}

static void long_host_names_stay_distinct(void **state)
{
    char host[JOBQ__HOST_SIZE], id[JOBQ__WORKER_ID_SIZE];

    (void)state;
    jobq__id_format_host("shop_production-queue-worker-7d9f8b6c5-x2x4z", host);
    snprintf(id, sizeof(id), "%s:1:0123456789ab", host);
    assert_true(jobq__id_matches_worker(id, host));
    assert_true(jobq__id_matches_worker(id, "shop_production-queue-worker-7d9f8b6c5-x2x4z"));
    assert_false(jobq__id_matches_worker(id, "shop_production-queue-worker-7d9f8b6c5-b7k9q"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(job_id_is_uuid_v7),
        cmocka_unit_test(job_ids_increase),
        cmocka_unit_test(ids_differ_after_fork),
        cmocka_unit_test(worker_id_contains_pid),
        cmocka_unit_test(long_host_names_stay_distinct),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
