/* SPDX-License-Identifier: MIT
 *
 * Tests option parsing: all types, invalid values, the three naming styles, merging and the option
 * table.
 */
#include <jobqueue/conf.h>
#include <jobqueue/sys/binding.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "config/conf_table.h"
#include "harness/harness.h"

/* Abbreviations of the scopes, which say where an option may be set. */
enum {
    C = JOBQ_SCOPE_CONNECTION,
    W = JOBQ_SCOPE_WORKER,
    H = JOBQ_SCOPE_HANDLER,
    P = JOBQ_SCOPE_PUSH
};

/* ---- valid values ---------------------------------------------------------------------------- */

#define FIELD(field) offsetof(jobq__settings, field)

static const struct {
    int scope;
    const char *name, *value;
    size_t offset;
    int64_t expected;
} valid_cases[] = {
    {W, "tries", "0", FIELD(tries), 0},
    {W, "tries", "1000000", FIELD(tries), 1000000},
    {P, "timeout", "1.5", FIELD(timeout_ms), 1500},
    {P, "timeout", "0", FIELD(timeout_ms), 0},
    {P, "timeout", "0.0001", FIELD(timeout_ms), 1}, /* must not round down to 0 (disabled) */
    {P, "delay", "1e3", FIELD(delay_ms), 1000000},
    {P, "delay", "315619200", FIELD(delay_ms), 315619200000},
    {P, "priority", "9", FIELD(priority), 9},
    {P, "version", "2147483647", FIELD(version), 2147483647},
    {P, "at", "@0.5", FIELD(at_ms), 500},
    /* Times up to the Unix epoch become 1 ms, because 0 means that the option is not set. */
    {P, "at", "@-7", FIELD(at_ms), 1},
    {P, "at", "1970-01-01T00:00:00Z", FIELD(at_ms), 1},
    {P, "at", "2026-11-30T10:00:00Z", FIELD(at_ms), 1796032800000},
    {P, "at", "2026-11-30t10:00:00.25+01:00", FIELD(at_ms), 1796029200250},
    {P, "at", "2026-11-30 10:00:00-00:30", FIELD(at_ms), 1796034600000},
    {P, "at", "2024-02-29T23:59:59.999Z", FIELD(at_ms), 1709251199999},
    {W, "processes", "1024", FIELD(processes), 1024},
    {W, "lease", "1", FIELD(lease_ms), 1000},
    /* "auto" is stored as -1. */
    {W, "prefetch", "auto", FIELD(prefetch), -1},
    {W, "prefetch", "0", FIELD(prefetch), 0},
    {W, "recycle_memory", "256", FIELD(recycle_memory_mb), 256},
    {W, "memory", "256", FIELD(recycle_memory_mb), 256},
    {C, "max_payload", "67108864", FIELD(max_payload), 67108864},
    {C, "read_timeout", "0.25", FIELD(read_timeout_ms), 250},
    /* As people write them (rule A12). */
    {W, "tries", " 3\r", FIELD(tries), 3},
    {W, "prefetch", "Auto", FIELD(prefetch), -1},
    {P, "delay", "1w", FIELD(delay_ms), 604800000},
    {P, "delay", "1 h 30 min", FIELD(delay_ms), 5400000},
    {P, "at", "2026-11-30T11:00:00+0100", FIELD(at_ms), 1796032800000},
    {P, "at", "2026-11-30 04:30 -0530", FIELD(at_ms), 1796032800000},
    {W, "max_memory", "128M", FIELD(max_memory_mb), 128},
    {W, "max_memory", "128 MB", FIELD(max_memory_mb), 128},
    {W, "max_memory", "1.5Gi", FIELD(max_memory_mb), 1536},
    {W, "max_memory", "1k", FIELD(max_memory_mb), 1}, /* must not round down to 0 (no limit) */
    {C, "max_payload", "2M", FIELD(max_payload), 2097152},
    {C, "max_payload", "2MB", FIELD(max_payload), 2000000},
};

static void parses_valid_values(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(valid_cases) / sizeof(valid_cases[0]); i++) {
        jobq_conf *conf = jobq_conf_new(valid_cases[i].scope, JOBQ_STYLE_SNAKE);
        int64_t actual;

        assert_ok(jobq_conf_set(conf, valid_cases[i].name, valid_cases[i].value,
                                strlen(valid_cases[i].value)));
        memcpy(&actual, (char *)&conf->s + valid_cases[i].offset, sizeof(actual));
        if (actual != valid_cases[i].expected)
            fail_msg("%s=%s gives %lld, expected %lld", valid_cases[i].name, valid_cases[i].value,
                     (long long)actual, (long long)valid_cases[i].expected);
        assert_true(conf->is_set[valid_cases[i].offset]);
        jobq_conf_free(conf);
    }
}

static void parses_booleans(void **state)
{
    static const char *const yes[] = {"true", "1", "yes", "on"}, *const no[] = {"false", "0", "no",
                                                                                "off"};
    jobq_conf *conf = jobq_conf_new(W, JOBQ_STYLE_SNAKE);

    (void)state;
    for (size_t i = 0; i < 4; i++) {
        assert_ok(jobq_conf_set(conf, "once", yes[i], strlen(yes[i])));
        assert_true(conf->s.once);
        assert_ok(jobq_conf_set(conf, "once", no[i], strlen(no[i])));
        assert_false(conf->s.once);
    }
    assert_ok(jobq_conf_set_bool(conf, "verbose", true));
    assert_true(conf->s.verbose);
    assert_ok(jobq_conf_set_int(conf, "verbose", 0));
    assert_false(conf->s.verbose);
    assert_code(jobq_conf_set_int(conf, "verbose", 2), JOBQ_EINVAL);
    jobq_conf_free(conf);
}

static void parses_backoffs(void **state)
{
    jobq_conf *conf = jobq_conf_new(W, JOBQ_STYLE_SNAKE);

    (void)state;
    assert_int_equal(conf->s.backoff.count, 3); /* rule E1: 10, 60, 300 */
    assert_int_equal(conf->s.backoff.list_ms[2], 300000);
    assert_ok(jobq_conf_set(conf, "backoff", "30", 2));
    assert_int_equal(conf->s.backoff.count, 1);
    assert_int_equal(conf->s.backoff.list_ms[0], 30000);
    assert_ok(jobq_conf_set(conf, "backoff", "exponential:2,60", 16));
    assert_true(conf->s.backoff.exponential);
    assert_int_equal(conf->s.backoff.list_ms[1], 60000);
    assert_ok(jobq_conf_set_double(conf, "backoff", 0.5));
    assert_false(conf->s.backoff.exponential);
    assert_int_equal(conf->s.backoff.list_ms[0], 500);
    assert_ok(jobq_conf_set_int(conf, "backoff", 0));
    assert_int_equal(conf->s.backoff.list_ms[0], 0);

    jobq_conf_reset(conf);
    assert_code(jobq_conf_add(conf, "backoff", "x", 1), JOBQ_EINVAL);
    assert_int_equal(conf->s.backoff.count, 3); /* the default is unchanged */
    assert_ok(jobq_conf_add(conf, "backoff", "1", 1));
    assert_ok(jobq_conf_add(conf, "backoff", "2.5", 3));
    assert_int_equal(conf->s.backoff.count, 2);
    assert_int_equal(conf->s.backoff.list_ms[1], 2500);
    for (int i = 2; i < 16; i++)
        assert_ok(jobq_conf_add(conf, "backoff", "3", 1));
    assert_code(jobq_conf_add(conf, "backoff", "3", 1), JOBQ_EINVAL);
    assert_error_contains("at most 16");
    jobq_conf_free(conf);
}

static void parses_name_lists_and_times(void **state)
{
    jobq_conf *conf = jobq_conf_new(W, JOBQ_STYLE_SNAKE),
              *push = jobq_conf_new(P, JOBQ_STYLE_SNAKE);

    (void)state;
    assert_ok(jobq_conf_set(conf, "dont_retry", "A\\B,C", 5));
    assert_ok(jobq_conf_add(conf, "dont_retry", "D,E", 3)); /* not split at the comma */
    assert_int_equal(conf->s.dont_retry.count, 3);
    assert_string_equal(conf->s.dont_retry.names[0], "A\\B");
    assert_string_equal(conf->s.dont_retry.names[2], "D,E");
    assert_code(jobq_conf_set(conf, "dont_retry", "A,,B", 4), JOBQ_EINVAL);

    assert_ok(jobq_conf_set(push, "retry_until", "3600", 4));
    assert_true(push->s.retry_until.relative);
    assert_int_equal(push->s.retry_until.ms, 3600000);
    assert_ok(jobq_conf_set(push, "retry_until", "2026-11-30T10:00:00Z", 20));
    assert_false(push->s.retry_until.relative);
    assert_int_equal(push->s.retry_until.ms, 1796032800000);
    assert_ok(jobq_conf_set_double(push, "expires", 0.75));
    assert_int_equal(push->s.expires.ms, 750);
    assert_ok(jobq_conf_set(push, "on_expire", "drop", 4));
    assert_int_equal(push->s.on_expire, 1); /* the index in "dead", "drop" */
    jobq_conf_free(conf);
    jobq_conf_free(push);
}

/* ---- invalid values -------------------------------------------------------------------------- */

static const struct {
    int scope;
    const char *name, *value, *expected_error;
} invalid_cases[] = {
    {W, "tries", "abc",
     "option \"tries\" must be an integer from 0 to 1000000 (0 = no limit), got \"abc\""},
    {W, "tries", "", "got \"\""},
    {W, "tries", "-1", "from 0"},
    {W, "tries", "1.5", "an integer"},
    {W, "tries", "3 0", "got \"3 0\""},
    {W, "max_memory", "2X", "megabytes"},
    {W, "max_memory", "-1M", "megabytes"},
    {P, "at", "2026-11-30T10:00:00+010", "RFC 3339"},
    {P, "at", "2026-11-30T10:00:00+2400", "RFC 3339"},
    {P, "delay", "1M", "seconds"}, /* a minute or a month */
    {W, "tries", "0x10", "an integer"},
    {W, "tries", "99999999999999999999", "an integer"},
    {P, "timeout", "-1", "seconds from 0 to 31536000"},
    {P, "timeout", "nan", "seconds"},
    {P, "timeout", "inf", "seconds"},
    {P, "timeout", "10x", "seconds"},
    {P, "timeout", "1,5", "seconds"},
    {P, "timeout", "\x1b[31m", "got \" [31m\""}, /* control characters are replaced */
    {P, "delay", "315619201", "315619200"},      /* rule B9: at most ten years */
    {P, "priority", "10", "from 0 to 9"},
    {P, "priority", "-1", "from 0 to 9"},
    {P, "version", "0", "from 1"},
    {P, "at", "tomorrow", "RFC 3339"},
    {P, "at", "3600", "RFC 3339"},
    {P, "at", "2026-02-29T00:00:00Z", "RFC 3339"},
    {P, "at", "2026-11-30T10:00:00", "RFC 3339"},
    {P, "at", "2026-11-30T10:00:00Zx", "RFC 3339"},
    {P, "at", "@", "RFC 3339"},
    {P, "at", "@nan", "RFC 3339"},
    {P, "at", "+99999-01-01T00:00:00Z", "RFC 3339"},
    {P, "id", "-x", "begin with a letter or digit"},
    {P, "id", "", "1 to 128"},
    {P, "queue", "a,b", "without commas"},
    {P, "queue", " a", "option \"queue\""},
    {P, "unique", "", "non-empty"},
    {P, "retry_until", "0", "above 0"},
    {P, "expires", "-5", "above 0"},
    {P, "on_expire", "maybe", "must be dead or drop, got \"maybe\""},
    {P, "backoff", "", "seconds, a list"},
    {P, "backoff", "10,,60", "a list"},
    {P, "backoff", "exponential:5", "exponential:BASE,CAP"},
    {P, "backoff", "exponential:0,5", "exponential:BASE,CAP"},
    {P, "backoff", "exponential:6,5", "exponential:BASE,CAP"},
    {P, "backoff", "1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17", "at most 16"},
    {W, "processes", "1025", "0 to 1024"},
    {W, "lease", "0", "from 0.1 to 86400"},
    {W, "lease", "0.09", "from 0.1 to 86400"},
    {W, "jitter", "1.1", "from 0 to 1"},
    {W, "once", "maybe", "true or false"},
    {W, "errors", "none", "full or class"},
    {W, "prefetch", "some", "must be auto, or 0 to 100000"},
    {W, "output", "loud", "auto, jobs, summary, json, quiet"},
    {C, "max_payload", "67108865", "bytes from 1 to 67108864"},
    {C, "max_payload", "0", "bytes from 1"},
    {C, "synchronous", "off", "full or normal"},
};

static void rejects_invalid_values(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(invalid_cases) / sizeof(invalid_cases[0]); i++) {
        jobq_conf *conf = jobq_conf_new(invalid_cases[i].scope, JOBQ_STYLE_SNAKE);
        jobq__settings before = conf->s;

        assert_code(jobq_conf_set(conf, invalid_cases[i].name, invalid_cases[i].value,
                                  strlen(invalid_cases[i].value)),
                    JOBQ_EINVAL);
        assert_error_contains(invalid_cases[i].expected_error);
        assert_string_equal(jobq_error_subject(jobq_error_last()), invalid_cases[i].name);
        assert_memory_equal(&before, &conf->s, sizeof(before)); /* no partial update */
        jobq_conf_free(conf);
    }
}

static void rejects_invalid_numbers(void **state)
{
    jobq_conf *w = jobq_conf_new(W, JOBQ_STYLE_SNAKE), *p = jobq_conf_new(P, JOBQ_STYLE_SNAKE);

    (void)state;
    assert_code(jobq_conf_set_double(w, "timeout", NAN), JOBQ_EINVAL);
    assert_code(jobq_conf_set_double(w, "timeout", INFINITY), JOBQ_EINVAL);
    assert_code(jobq_conf_set_double(w, "timeout", -0.001), JOBQ_EINVAL);
    assert_code(jobq_conf_set_double(w, "tries", 2.5), JOBQ_EINVAL);
    assert_ok(jobq_conf_set_double(w, "tries", 2.0));
    assert_code(jobq_conf_set_int(w, "tries", INT64_MIN), JOBQ_EINVAL);
    assert_code(jobq_conf_set_int(w, "tries", INT64_MAX), JOBQ_EINVAL);
    assert_code(jobq_conf_set_bool(w, "tries", true), JOBQ_EINVAL);
    assert_error_contains("got \"true\"");
    assert_code(jobq_conf_set_int(p, "id", 7), JOBQ_EINVAL);
    assert_code(jobq_conf_set_int(p, "on_expire", 1), JOBQ_EINVAL);
    assert_code(jobq_conf_add(w, "tries", "1", 1), JOBQ_EINVAL);
    assert_code(jobq_conf_set(w, "tries", NULL, 0), JOBQ_EINVAL);
    jobq_conf_free(w);
    jobq_conf_free(p);
}

/* ---- names ----------------------------------------------------------------------------------- */

static const struct {
    int scope, style;
    const char *name, *expected_error;
} unknown_name_cases[] = {
    {W, JOBQ_STYLE_CAMEL, "maxTme", "unknown option \"maxTme\", did you mean \"maxTime\"?"},
    {W, JOBQ_STYLE_CAMEL, "max_time", "did you mean \"maxTime\"?"},
    {W, JOBQ_STYLE_KEBAB, "--max-tmie", "did you mean \"--max-time\"?"},
    {W, JOBQ_STYLE_SNAKE, "maxTime", "did you mean \"max_time\"?"},
    /* The PHP and Python bindings parse "failed" and "context", but the core suggests them too. */
    {H, JOBQ_STYLE_CAMEL, "faild", "did you mean \"failed\"?"},
    {P, JOBQ_STYLE_SNAKE, "contxt", "did you mean \"context\"?"},
    {W, JOBQ_STYLE_SNAKE, "zzzzzzzzzz", "unknown option \"zzzzzzzzzz\""},
    {W, JOBQ_STYLE_SNAKE, "", "unknown option \"\""},
    {P, JOBQ_STYLE_CAMEL, "maxTime", "option \"maxTime\" belongs to the worker, not to push"},
    {W, JOBQ_STYLE_KEBAB, "delay", "option \"--delay\" belongs to push, not to the worker"},
    {C, JOBQ_STYLE_SNAKE, "tries", "belongs to the worker, not to the connection"},
    {H, JOBQ_STYLE_CAMEL, "maxPayload", "belongs to the connection, not to the handler"},
    {W, JOBQ_STYLE_KEBAB, "track", "option \"--track\" belongs to push, not to the worker"},
    {P, JOBQ_STYLE_CAMEL, "keepDead", "belongs to the connection, not to push"},
    {P, JOBQ_STYLE_SNAKE, "migrate", "belongs to the connection, not to push"},
    {C, JOBQ_STYLE_CAMEL, "nope", "unknown option \"nope\" (allowed: queue, maxPayload, "},
    {C, JOBQ_STYLE_SNAKE, "MIGRATE", "did you mean \"migrate\"?"},
    {C, JOBQ_STYLE_SNAKE, "Track", "option \"track\" belongs to push, not to the connection"},
    {P, JOBQ_STYLE_CAMEL, "idempotentfor", "did you mean \"idempotentFor\"?"},
};

static void rejects_unknown_names(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(unknown_name_cases) / sizeof(unknown_name_cases[0]); i++) {
        jobq_conf *conf = jobq_conf_new(unknown_name_cases[i].scope, unknown_name_cases[i].style);

        assert_code(jobq_conf_set(conf, unknown_name_cases[i].name, "1", 1), JOBQ_ECONF);
        assert_error_contains(unknown_name_cases[i].expected_error);
        assert_code(jobq_conf_set_int(conf, unknown_name_cases[i].name, 1), JOBQ_ECONF);
        assert_code(jobq_conf_set_bool(conf, unknown_name_cases[i].name, true), JOBQ_ECONF);
        assert_code(jobq_conf_add(conf, unknown_name_cases[i].name, "1", 1), JOBQ_ECONF);
        jobq_conf_free(conf);
    }
}

static void accepts_each_naming_style(void **state)
{
    static const struct {
        int style;
        const char *name;
    } spellings[] = {{JOBQ_STYLE_SNAKE, "max_time"},
                     {JOBQ_STYLE_CAMEL, "maxTime"},
                     {JOBQ_STYLE_KEBAB, "max-time"},
                     {JOBQ_STYLE_KEBAB, "--max-time"}};

    (void)state;
    for (size_t i = 0; i < 4; i++) {
        jobq_conf *conf = jobq_conf_new(W, spellings[i].style);

        assert_ok(jobq_conf_set(conf, spellings[i].name, "7", 1));
        assert_int_equal(conf->s.max_time_ms, 7000);
        jobq_conf_free(conf);
    }
}

/* ---- merging and defaults -------------------------------------------------------------------- */

static void merges_only_explicit_options(void **state)
{
    jobq_conf *a = jobq_conf_new(W, JOBQ_STYLE_SNAKE), *b = jobq_conf_new(W, JOBQ_STYLE_KEBAB),
              *p = jobq_conf_new(P, JOBQ_STYLE_SNAKE);

    (void)state;
    assert_ok(jobq_conf_set_int(a, "tries", 7));
    assert_ok(jobq_conf_set_int(a, "timeout", 9));
    assert_ok(jobq_conf_set(a, "name", "first", 5));
    assert_ok(jobq_conf_set_int(b, "timeout", 60)); /* explicitly set to the default */
    assert_ok(jobq_conf_set(b, "name", "another one", 11));
    assert_ok(jobq_conf_set(b, "dont-retry", "X,Y", 3));
    assert_ok(jobq_conf_merge(a, b));
    jobq_conf_free(b); /* the merge copied the strings */
    assert_int_equal(a->s.tries, 7);
    assert_int_equal(a->s.timeout_ms, 60000);
    assert_string_equal(a->s.name, "another one");
    assert_string_equal(a->s.dont_retry.names[1], "Y");
    assert_false(jobq__conf_is_set(a, lease_ms));
    assert_code(jobq_conf_merge(a, p), JOBQ_EINVAL);
    jobq_conf_reset(a);
    assert_false(jobq__conf_is_set(a, tries));
    assert_int_equal(a->s.tries, 3);
    assert_null(a->s.name);
    jobq_conf_free(a);
    jobq_conf_free(p);
}

static void option_table_is_consistent(void **state)
{
    jobq_option_info o;
    size_t n = 0;

    (void)state;
    for (; jobq_conf_describe(n, &o); n++) {
        /* scopes & -scopes is the lowest bit, so this picks the first scope of the option. */
        jobq_conf *conf = jobq_conf_new(o.scopes & -o.scopes, JOBQ_STYLE_SNAKE);

        assert_true(o.scopes > 0 && o.scopes < 128);
        assert_true(strlen(o.type) && strlen(o.range) && strlen(o.description));
        for (size_t k = 0; k < n; k++)
            assert_string_not_equal(jobq__options[k].name, o.name);
        if (o.default_value) /* every default must be a valid value */
            assert_ok(jobq_conf_set(conf, o.name, o.default_value, strlen(o.default_value)));
        jobq_conf_free(conf);
    }
    for (size_t k = n; k < jobq__option_count; k++)
        assert_int_equal(jobq__options[k].category, JOBQ_OPTION_INTERNAL);
    assert_true(n > 40);
    assert_false(jobq_conf_describe(SIZE_MAX, &o));
}

/* Rule G1: the default option values. */
static void has_documented_defaults(void **state)
{
    jobq__settings s;

    (void)state;
    jobq__settings_default(&s);
    assert_int_equal(s.processes, 1);
    assert_int_equal(s.tries, 3);
    assert_int_equal(s.timeout_ms, 60000);
    assert_int_equal(s.timeout_grace_ms, 5000);
    assert_int_equal(s.lease_ms, 30000);
    assert_int_equal(s.sleep_ms, 1000);
    assert_int_equal(s.recycle_memory_mb, 128);
    assert_int_equal(s.max_reserve_failures, 0);
    assert_int_equal(s.max_crashes, 3);
    assert_int_equal(s.unknown_handler_timeout_ms, 3600000);
    assert_int_equal(s.prefetch, -1); /* auto */
    assert_int_equal(s.max_payload, 1048576);
    assert_int_equal(s.version, 1);
    assert_true(s.migrate);
    assert_true(fabs(s.jitter - 0.1) < 1e-9);
}

/* Option names are validated even when there is no value to set (null in PHP). */
static void validates_names_without_values(void **state)
{
    static const struct {
        const char *name, *message;
    } cases[] = {
        {"tiemout", "unknown option \"tiemout\", did you mean \"timeout\"?"},
        {"delay", "option \"delay\" belongs to push, not to the worker"},
        {"maxTime", "unknown option \"maxTime\", did you mean \"max_time\"?"},
    };
    jobq_conf *conf = jobq_conf_new(W, JOBQ_STYLE_SNAKE);

    (void)state;
    assert_ok(jobq_conf_check(conf, "timeout"));
    assert_false(jobq__conf_is_set(conf, timeout_ms));
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_code(jobq_conf_check(conf, cases[i].name), JOBQ_ECONF);
        assert_string_equal(jobq_error_message(jobq_error_last()), cases[i].message);
    }
    assert_code(jobq_conf_add(conf, "processes", "2", 1), JOBQ_EINVAL);
    assert_non_null(strstr(jobq_error_message(jobq_error_last()), "got \"a list\""));
    jobq_conf_free(conf);
}

static void set_text(jobq_conf *conf, const char *name, const char *value)
{
    assert_ok(jobq_conf_set(conf, name, value, strlen(value)));
}

/* Rule A12. */
static void keywords_may_have_any_case(void **state)
{
    jobq_conf *conf = jobq_conf_new(C | W, JOBQ_STYLE_SNAKE);

    (void)state;
    set_text(conf, "verbose", "True");
    set_text(conf, "errors", "Class");
    set_text(conf, "synchronous", "NORMAL");
    assert_true(conf->s.verbose);
    assert_int_equal(conf->s.errors, JOBQ__ERRORS_CLASS);
    assert_string_equal(conf->s.synchronous, "normal");
    jobq_conf_free(conf);
}

/* Rule A12. */
static void lists_may_have_spaces(void **state)
{
    jobq_conf *conf = jobq_conf_new(W, JOBQ_STYLE_SNAKE);

    (void)state;
    set_text(conf, "backoff", "10, 60");
    set_text(conf, "weights", "3, 1");
    set_text(conf, "dont_retry", "KeyError, ValueError");
    assert_int_equal(conf->s.backoff.list_ms[1], 60000);
    assert_int_equal(conf->s.weights.values[1], 1);
    assert_string_equal(conf->s.dont_retry.names[1], "ValueError");
    jobq_conf_free(conf);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(parses_valid_values),
        cmocka_unit_test(parses_booleans),
        cmocka_unit_test(parses_backoffs),
        cmocka_unit_test(parses_name_lists_and_times),
        cmocka_unit_test(keywords_may_have_any_case),
        cmocka_unit_test(lists_may_have_spaces),
        cmocka_unit_test(rejects_invalid_values),
        cmocka_unit_test(rejects_invalid_numbers),
        cmocka_unit_test(rejects_unknown_names),
        cmocka_unit_test(validates_names_without_values),
        cmocka_unit_test(accepts_each_naming_style),
        cmocka_unit_test(merges_only_explicit_options),
        cmocka_unit_test(option_table_is_consistent),
        cmocka_unit_test(has_documented_defaults),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
