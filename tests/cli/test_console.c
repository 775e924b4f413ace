/* SPDX-License-Identifier: MIT
 *
 * Tests the exit codes of jobq_console_main for failures that a shell script cannot cause.
 */
#include "harness/harness.h"

#include <jobqueue/sys/console.h>

#include "util/alloc.h"

/* Exit code 2 would tell a process supervisor not to restart the program. */
static void test_out_of_memory_exits_with_1(void **state)
{
    const jobq_console console = {.size = sizeof(console), .program = "jobqueue"};
    char program[] = "jobqueue", command[] = "push", name[] = "a", dsn[] = "--dsn=memory:";
    char *argv[] = {program, command, name, dsn, NULL};
    int code;

    (void)state;
    jobq__alloc_fail_at(1, /* sticky */ 1);
    code = jobq_console_main(&console, 4, argv);
    jobq__alloc_fail_at(0, 0);
    assert_int_equal(code, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_out_of_memory_exits_with_1),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
