/* SPDX-License-Identifier: MIT
 *
 * Assertions and helpers for all C tests. cmocka needs its headers in this order.
 */
#ifndef JOBQ_TESTS_HARNESS_H
#define JOBQ_TESTS_HARNESS_H

#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <jobqueue/error.h>

/* Asserts that the result is >= 0 and returns it. Prints the error message on failure. */
#define assert_ok(expr) jobq_test_ok((int64_t)(expr), #expr, __FILE__, __LINE__)
/* Asserts that the call returns `code` and sets it as the thread's last error. */
#define assert_code(expr, code) jobq_test_code((int64_t)(expr), (code), #expr, __FILE__, __LINE__)
/* Asserts that the last error's message contains the string. */
#define assert_error_contains(text) jobq_test_error_contains((text), __FILE__, __LINE__)

int64_t jobq_test_ok(int64_t rc, const char *expr, const char *file, int line);
void jobq_test_code(int64_t rc, int code, const char *expr, const char *file, int line);
void jobq_test_error_contains(const char *text, const char *file, int line);

/* Whether TEST_SPEED selects a test that is, or is not, slow. */
bool jobq_test_is_selected(bool slow);
/* Returns JOBQUEUE_TEST_SEED, or 1 if it is not set. The first call prints it. */
unsigned jobq_test_seed(void);

/* Returns the borrowed path of this process's temporary directory, which is removed on normal
 * exit. */
const char *jobq_test_tmpdir(void);
/* Sets a locale with a decimal comma, generating it if necessary. Fails the test if it cannot.
 * Call setlocale(LC_ALL, "C") afterwards. */
void jobq_test_comma_locale(void);

/* The only limit on how long something may take. It ends a test that hangs. */
enum { HANG_SECONDS = 90, HANG_MS = HANG_SECONDS * 1000 };
/* An interval or timeout that must not elapse during a test. */
enum { NEVER_MS = 3600000 };

/* Polls until the condition is true. Fails the test after HANG_SECONDS. */
#define wait_until(condition)                                          \
    do {                                                               \
        int64_t wait_end = jobq_test_deadline();                       \
        while (!(condition))                                           \
            jobq_test_pause(wait_end, #condition, __FILE__, __LINE__); \
    } while (0)
/* Used by wait_until(). jobq_test_pause() sleeps for 2 ms, or fails the test after the deadline. */
int64_t jobq_test_deadline(void);
void jobq_test_pause(int64_t deadline, const char *condition, const char *file, int line);
/* If set, wait_until() calls this function to print diagnostics before it fails the test. */
extern void (*jobq_test_on_timeout)(void);

#endif
