/* SPDX-License-Identifier: MIT
 *
 * Tests the exit codes of jobq_console_main for failures that a shell script cannot cause, and the
 * folding of stack traces.
 */
#include "harness/harness.h"

#include <jobqueue/sys/console.h>

#include "console/format/trace.h"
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

static void assert_folded(const char *trace, const char *expected)
{
    jobq__cli cli = {0};

    assert_string_equal(jobq__trace_fold(&cli, trace), expected);
    jobq__arena_free(&cli.arena);
}

static void test_php_library_frames_are_folded(void **state)
{
    (void)state;
    assert_folded("#0 /app/Job.php(6): read('/vendor/a')\n"
                  "#1 /app/vendor/a/b.php(3): Job->handle()\n"
                  "#2 {main}",
                  "#0 /app/Job.php(6): read('/vendor/a')\n"
                  "... 2 library frames (see --json)\n");
}

static void test_python_library_frames_are_folded_with_their_source(void **state)
{
    (void)state;
    assert_folded("  File \"/env/site-packages/a.py\", line 1, in f\n    g()\n    ^^^\n"
                  "  File \"/usr/lib/python3.11/b.py\", line 2, in g\n"
                  "  File \"/app/tasks.py\", line 3, in send\n    1 / 0\nZeroDivisionError",
                  "  ... 2 library frames (see --json)\n"
                  "  File \"/app/tasks.py\", line 3, in send\n    1 / 0\nZeroDivisionError");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_out_of_memory_exits_with_1),
        cmocka_unit_test(test_php_library_frames_are_folded),
        cmocka_unit_test(test_python_library_frames_are_folded_with_their_source),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
