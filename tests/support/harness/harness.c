/* SPDX-License-Identifier: MIT
 *
 * Assertions, the temporary directory and polling for the C tests (see harness.h).
 */
#include "harness/harness.h"

#include <ftw.h>
#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

int64_t jobq_test_ok(int64_t rc, const char *expr, const char *file, int line)
{
    if (rc < 0) {
        print_error("%s\n  = %lld (%s): %s\n", expr, (long long)rc, jobq_error_name((int)rc),
                    jobq_error_message(jobq_error_last()));
        _fail(file, line);
    }
    return rc;
}

void jobq_test_code(int64_t rc, int code, const char *expr, const char *file, int line)
{
    const jobq_error *err = jobq_error_last();

    if (rc != code || jobq_error_code(err) != code) {
        print_error("%s\n  = %lld (%s), last error %d \"%s\"; expected %d (%s)\n", expr,
                    (long long)rc, jobq_error_name((int)rc), jobq_error_code(err),
                    jobq_error_message(err), code, jobq_error_name(code));
        _fail(file, line);
    }
}

void jobq_test_error_contains(const char *text, const char *file, int line)
{
    const char *message = jobq_error_message(jobq_error_last());

    if (!strstr(message, text)) {
        print_error("expected \"%s\" in the error message, got \"%s\"\n", text, message);
        _fail(file, line);
    }
}

static char tmpdir[64];
static pid_t tmpdir_owner;

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    (void)st;
    (void)type;
    (void)ftw;
    return remove(path);
}

static void remove_tmpdir(void)
{
    if (tmpdir_owner == getpid())
        nftw(tmpdir, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
}

bool jobq_test_is_selected(bool slow)
{
    const char *speed = getenv("TEST_SPEED");

    return !speed || strcmp(speed, slow ? "fast" : "slow") != 0;
}

unsigned jobq_test_seed(void)
{
    static bool printed;
    const char *setting = getenv("JOBQUEUE_TEST_SEED");
    const unsigned seed = setting && setting[0] ? (unsigned)strtoul(setting, NULL, 10) : 1;

    if (!printed)
        print_message("# JOBQUEUE_TEST_SEED=%u\n", seed);
    printed = true;
    return seed;
}

const char *jobq_test_tmpdir(void)
{
    if (tmpdir_owner != getpid()) {
        strcpy(tmpdir, "/tmp/jobqueue-test-XXXXXX");
        if (!mkdtemp(tmpdir))
            abort();
        tmpdir_owner = getpid();
        atexit(remove_tmpdir);
    }
    return tmpdir;
}

void jobq_test_comma_locale(void)
{
    char line[200];

    if (setlocale(LC_ALL, "de_DE.UTF-8"))
        return;
    snprintf(line, sizeof(line), "localedef -i de_DE -f UTF-8 %s/de_DE.UTF-8 >/dev/null 2>&1",
             jobq_test_tmpdir());
    if (system(line) == 0) {
        setenv("LOCPATH", jobq_test_tmpdir(), 1);
        if (setlocale(LC_ALL, "de_DE.UTF-8"))
            return;
    }
    fail_msg("cannot compile the locale de_DE.UTF-8; install the package locales");
}

static int64_t now_ms(void)
{
    struct timespec ts;

    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (int64_t)ts.tv_sec * 1000 + ts.tv_nsec / 1000000;
}

int64_t jobq_test_deadline(void)
{
    return now_ms() + HANG_MS;
}

void (*jobq_test_on_timeout)(void);

void jobq_test_pause(int64_t deadline, const char *condition, const char *file, int line)
{
    struct timespec interval = {0, 2000000};

    if (now_ms() > deadline) {
        if (jobq_test_on_timeout)
            jobq_test_on_timeout();
        print_error("timed out waiting for: %s\n", condition);
        _fail(file, line);
    }
    nanosleep(&interval, NULL);
}
