/* SPDX-License-Identifier: MIT
 *
 * Tests the driver registry: available drivers and the errors for missing drivers and unsupported
 * options. No connections are opened.
 *
 * "hunter2" is a password, which must never appear in an error.
 */
#include "harness/harness.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "driver/driver.h"
#include "util/str.h"

static bool is_built(const char *name)
{
    for (size_t i = 0; jobq_driver_name(i); i++)
        if (strcmp(jobq_driver_name(i), name) == 0)
            return true;
    return false;
}

static void expect_config_error(const char *dsn, const char *expected_error)
{
    jobq__store *store = NULL;

    assert_code(jobq__store_new(dsn, NULL, &store), JOBQ_ECONF);
    assert_error_contains(expected_error);
    assert_false(jobq_error_is_retryable(jobq_error_last()));
    assert_null(strstr(jobq_error_message(jobq_error_last()), "hunter2"));
    assert_null(store);
}

static const struct {
    const char *name, *dsn, *packages;
} optional_drivers[] = {
    {"sqlite", "sqlite:q.db", "(Debian: libsqlite3-dev)"},
    {"redis", "redis://u:hunter2@h/0", "(Debian: libhiredis-dev libssl-dev zlib1g-dev)"},
    {"redis", "rediss://u:hunter2@h/0", "(Debian: libhiredis-dev libssl-dev zlib1g-dev)"},
    {"redis", "redis+unix:///run/x.sock", "(Debian: libhiredis-dev libssl-dev zlib1g-dev)"},
    {"redis", "redis-sentinel://h:1,h:2/main/0", "(Debian: libhiredis-dev libssl-dev zlib1g-dev)"},
    {"postgresql", "postgresql://u:hunter2@h/db", "(Debian: libpq-dev)"},
    {"postgresql", "postgres://u:hunter2@h/db", "(Debian: libpq-dev)"},
    {"mysql", "mysql://u:hunter2@h/db", "(Debian: libmariadb-dev)"},
    {"mysql", "mariadb://u:hunter2@h/db", "(Debian: libmariadb-dev)"},
};

/* A DSN selects its driver. If that driver was not built, the error names the packages to
 * install. */
static void test_absent_drivers(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(optional_drivers) / sizeof(optional_drivers[0]); i++) {
        jobq__store *store = NULL;
        char expected_error[80];

        if (is_built(optional_drivers[i].name)) {
            assert_ok(jobq__store_new(optional_drivers[i].dsn, NULL, &store));
            assert_string_equal(jobq__store_driver(store)->name, optional_drivers[i].name);
            jobq__store_free(store);
            continue;
        }
        snprintf(expected_error, sizeof(expected_error), "the %s driver is not part of this build",
                 optional_drivers[i].name);
        expect_config_error(optional_drivers[i].dsn, expected_error);
        assert_error_contains(optional_drivers[i].packages);
        assert_error_contains("memory)"); /* the error lists the available drivers */
    }
}

static void test_unknown_stores(void **state)
{
    static const char *const rows[][2] = {
        {"sqlit:x", "unknown store \"sqlit\" in the DSN, did you mean \"sqlite\"?"},
        {"rediss+unix://x", "did you mean \"redis+unix\"?"},
        {"postgre://u:hunter2@h/db", "did you mean \"postgres\"?"},
        {"mysqll://u:hunter2@h/db", "did you mean \"mysql\"?"},
        {"zebra:x", "unknown store \"zebra\" in the DSN (built in: "},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        expect_config_error(rows[i][0], rows[i][1]);
}

/* An option that belongs to another driver is an error. */
static void test_options_of_other_stores(void **state)
{
    static const struct {
        const char *driver, *dsn, *expected_error;
    } rows[] = {
        {"memory", "memory:?synchronous=full", "the memory driver has no option \"synchronous\""},
        {"memory", "memory:?connect_timeout=3", "(driver-specific options: none)"},
        {"sqlite", "sqlite:q.db?prefix=x", "the sqlite driver has no option \"prefix\""},
        {"sqlite", "sqlite:q.db?schema=x", "\"schema\""},
        {"sqlite", "sqlite:q.db?verify=false", "\"verify\""},
        {"redis", "redis://u:hunter2@h/0?synchronous=full",
         "the redis driver has no option \"synchronous\""},
        {"redis", "redis://u:hunter2@h/0?schema=x", "\"schema\""},
        {"redis", "redis://u:hunter2@h/0?prefx=x", "prefix"},
        {"postgresql", "postgresql://u:hunter2@h/db?synchronous=full", "\"synchronous\""},
        {"postgresql", "postgresql://u:hunter2@h/db?shema=x", "schema"},
        {"mysql", "mysql://u:hunter2@h/db?synchronous=full", "\"synchronous\""},
        {"mysql", "mysql://u:hunter2@h/db?listen=false",
         "the mysql driver has no option \"listen\""},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        if (is_built(rows[i].driver))
            expect_config_error(rows[i].dsn, rows[i].expected_error);
}

/* Catches misspelled names in a driver's `options`. */
static void expect_known_options(const jobq_driver *driver)
{
    static const char known_options[] =
        "synchronous prefix schema ca cert key verify listen connect_timeout";
    const char *p = driver->options;

    while (*p) {
        size_t n = strcspn(p, " ");

        if (!jobq__str_list_contains(known_options, p, n))
            fail_msg("the %s driver claims an option \"%.*s\"", driver->name, (int)n, p);
        p += n;
        p += *p == ' ';
    }
}

static void test_built_in_driver_tables_are_valid(void **state)
{
    size_t n = 0;

    (void)state;
    assert_true(is_built("memory"));
    for (; jobq_driver_name(n); n++) {
        const char *name = jobq_driver_name(n);
        const jobq_driver *driver = jobq__driver_find(name, strlen(name));

        assert_non_null(driver); /* the table is valid and the name is also a scheme */
        assert_string_equal(driver->name, name);
        assert_true(driver->max_batch >= 100);
        expect_known_options(driver);
        assert_true(!(driver->features & JOBQ_FEATURE_FILE) ||
                    driver->features & JOBQ_FEATURE_HOST_CLOCK);
        assert_true(!driver->accepts_option || !driver->accepts_option("queue"));
        for (size_t i = 0; i < n; i++)
            assert_string_not_equal(jobq_driver_name(i), name);
    }
    assert_null(jobq_driver_name(n));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_absent_drivers),
        cmocka_unit_test(test_unknown_stores),
        cmocka_unit_test(test_options_of_other_stores),
        cmocka_unit_test(test_built_in_driver_tables_are_valid),
    };

    return cmocka_run_group_tests_name("registry", tests, NULL, NULL);
}
