/* SPDX-License-Identifier: MIT
 *
 * Tests string helpers: UTF-8 validation, truncation, escaping, number parsing and spelling
 * suggestions.
 */
#include <locale.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "harness/harness.h"
#include "util/buf.h"
#include "util/error.h"
#include "util/str.h"

static const struct {
    const char *text;
    size_t n;
    bool valid;
} utf8[] = {
    {"", 0, true},
    {"plain ascii, longer than eight", 30, true},
    {"\0", 1, true},
    {"\xc3\xa9", 2, true},
    {"\xe2\x82\xac", 3, true},
    {"\xf0\x9f\x98\x80", 4, true},
    {"\xf4\x8f\xbf\xbf", 4, true},
    {"\xed\x9f\xbf", 3, true},
    {"\xee\x80\x80", 3, true},
    {"\xc0\x80", 2, false}, /* overlong */
    {"\xc1\xbf", 2, false},
    {"\xe0\x9f\xbf", 3, false},
    {"\xf0\x8f\xbf\xbf", 4, false},
    {"\xed\xa0\x80", 3, false},     /* surrogate */
    {"\xf4\x90\x80\x80", 4, false}, /* above U+10FFFF */
    {"\xf5\x80\x80\x80", 4, false},
    {"\x80", 1, false},
    {"\xff", 1, false},
    {"\xe2\x82", 2, false}, /* truncated */
    {"12345678\xff", 9, false},
    {"1234567\xc3\xa9", 9, true},
};

static void validates_utf8(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(utf8) / sizeof(utf8[0]); i++)
        if (jobq__utf8_valid(utf8[i].text, utf8[i].n) != utf8[i].valid)
            fail_msg("row %zu", i);
}

/* Rule A2. Texts of different lengths are read in different steps. */
static void finds_invalid_byte_at_any_position(void **state)
{
    char text[40];

    (void)state;
    for (size_t n = 1; n <= sizeof(text); n++) {
        for (size_t at = 0; at < n; at++) {
            memset(text, 'a', n);
            assert_true(jobq__utf8_valid(text, n));
            text[at] = '\x80';
            assert_false(jobq__utf8_valid(text, n));
        }
    }
}

static void truncates_at_character_boundary(void **state)
{
    static const char text[] = "a\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80";
    static const size_t expected[] = {0, 1, 1, 3, 3, 3, 6, 6, 6, 6, 10, 10};

    (void)state;
    for (size_t max = 0; max < 12; max++)
        assert_int_equal(jobq__utf8_truncate(text, 10, max), expected[max]);
    assert_int_equal(jobq__utf8_truncate("\x80\x80\x80\x80\x80\x80", 6, 5),
                     5); /* no character boundary to preserve */
}

static const struct {
    const char *in;
    size_t n, size;
    const char *line, *escaped;
} escape_cases[] = {
    {"plain", 5, 64, "plain", "plain"},
    {"a\nb\tc", 5, 64, "a b c", "a\nb\tc"},
    {"a\0b", 3, 64, "a b", "a\\x00b"},
    {"\x1b[31m", 5, 64, " [31m", "\\x1b[31m"},
    {"\xc2\x9b"
     "31m",
     5, 64, " 31m",
     "\xc2\x9b"
     "31m"},
    {"\xff\xfe", 2, 64, "??", "\\xff\\xfe"},
    {"\x7f", 1, 64, " ", "\\x7f"},
    {"\xe2\x82\xac\xe2\x82\xac", 6, 6, "\xe2\x82\xac", "\xe2\x82\xac"},
    {"abc", 3, 1, "", ""},
};

static void escapes_for_display(void **state)
{
    char out[64];
    size_t consumed;

    (void)state;
    for (size_t i = 0; i < sizeof(escape_cases) / sizeof(escape_cases[0]); i++) {
        assert_int_equal(
            jobq__str_one_line(out, escape_cases[i].size, escape_cases[i].in, escape_cases[i].n),
            strlen(escape_cases[i].line));
        assert_string_equal(out, escape_cases[i].line);
        assert_int_equal(jobq__str_escape(out, escape_cases[i].size, escape_cases[i].in,
                                          escape_cases[i].n, &consumed),
                         strlen(escape_cases[i].escaped));
        assert_string_equal(out, escape_cases[i].escaped);
    }
}

static const struct {
    const char *text;
    bool is_int;
    int64_t integer;
    bool is_double;
    double number;
} numbers[] = {
    {"0", true, 0, true, 0},
    {"-7", true, -7, true, -7},
    {"9223372036854775807", true, INT64_MAX, true, 9223372036854775807.0},
    {"-9223372036854775808", true, INT64_MIN, true, -9223372036854775808.0},
    {"9223372036854775808", false, 0, true, 9223372036854775808.0},
    {"1.5", false, 0, true, 1.5},
    {"-0.25", false, 0, true, -0.25},
    {"1e3", false, 0, true, 1000},
    {"", false, 0, false, 0},
    {"-", false, 0, false, 0},
    {"+1", false, 0, false, 0},
    {" 1", false, 0, false, 0},
    {"1 ", false, 0, false, 0},
    {"1\n", false, 0, false, 0},
    {"0x10", false, 0, false, 0},
    {"1,5", false, 0, false, 0},
    {"1.5.5", false, 0, false, 0},
    {"1e", false, 0, false, 0},
    {"nan", false, 0, false, 0},
    {"inf", false, 0, false, 0},
    {"1e999", false, 0, false, 0},
    {"--1", false, 0, false, 0},
    {"1-1", false, 0, false, 0},
};

static void reads_numbers(void **state)
{
    /* Parsing must not depend on the locale. A decimal-comma locale is tested if one is
     * installed. */
    (void)state;
    for (size_t comma_locale = 0; comma_locale < 2; comma_locale++) {
        if (comma_locale == 1)
            jobq_test_comma_locale();
        for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
            int64_t integer = 0;
            double number = 0;
            size_t n = strlen(numbers[i].text);
            bool is_int = jobq__str_int(numbers[i].text, n, &integer),
                 is_double = jobq__str_double(numbers[i].text, n, &number);

            if (is_int != numbers[i].is_int || (is_int && integer != numbers[i].integer) ||
                is_double != numbers[i].is_double ||
                (is_double && (number < numbers[i].number || number > numbers[i].number)))
                fail_msg("\"%s\" in %s: %d %lld, %d %g", numbers[i].text,
                         comma_locale ? "a locale with a comma" : "C", is_int, (long long)integer,
                         is_double, number);
        }
    }
    setlocale(LC_ALL, "C");
    {
        int64_t integer;
        double number;

        assert_false(jobq__str_int("1\0", 2, &integer));
        assert_false(jobq__str_double("1\0", 2, &number));
    }
}

/* Doubles are formatted with a decimal point in any locale, without changing the application's
 * locale. */
static void writes_doubles(void **state)
{
    static const struct {
        double value;
        int digits;
        const char *text;
    } rows[] = {
        {0, 17, "0"},
        {0.5, 17, "0.5"},
        {-2.25, 15, "-2.25"},
        {0.1, 17, "0.10000000000000001"},
        {0.1, 15, "0.1"},
        {1234567.0, 15, "1234567"},
        {-1.7976931348623157e308, 17, "-1.7976931348623157e+308"},
        {4.9406564584124654e-324, 17, "4.9406564584124654e-324"},
    };
    char text[40], localized[40];
    jobq__buf line = {0};

    (void)state;
    for (int comma_locale = 0; comma_locale < 2; comma_locale++) {
        if (comma_locale == 1)
            jobq_test_comma_locale();
        for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
            jobq__str_put_double(text, rows[i].digits, rows[i].value);
            assert_string_equal(text, rows[i].text);
            if (memcmp(&(double){jobq__str_to_double(text)}, &rows[i].value, sizeof(double)) != 0)
                fail_msg("%s read as %g", text, jobq__str_to_double(text));
        }
        assert_int_equal(jobq__format(text, sizeof(text), "%.1f %s %.3g", 0.5, "s", 1.25), 10);
        assert_string_equal(text, "0.5 s 1.25");
        jobq__error_set(JOBQ_EINVAL, "a wait of %.3g s", 0.25);
        assert_string_equal(jobq_error_message(jobq_error_last()), "a wait of 0.25 s");
        jobq__error_clear();
        jobq__buf_addf(&line, "%.1f", 2.5);
        assert_string_equal(jobq__buf_text(&line), comma_locale ? "2.52.5" : "2.5");
        snprintf(localized, sizeof(localized), "%.1f", 0.5);
        assert_string_equal(localized, comma_locale ? "0,5" : "0.5");
    }
    assert_true(jobq__str_to_double("0.25 and more") > 0.2);
    assert_true(isinf(jobq__str_to_double("-Infinity")));
    jobq__str_put_double(text, 17, INFINITY);
    assert_string_equal(text, "inf");
    jobq__buf_free(&line);
    setlocale(LC_ALL, "C");
}

static const char *candidate(void *user_data, size_t i)
{
    static const char *const candidates[] = {"max_time", "max_jobs", "timeout",
                                             "tries",    "top",      NULL};

    (void)user_data;
    return candidates[i];
}

static void suggests_nearest_name(void **state)
{
    static const struct {
        const char *input, *expected;
    } rows[] = {
        {"max_tme", "max_time"},
        {"timout", "timeout"},
        {"max_jbs", "max_jobs"},
        {"rteis", NULL}, /* two swaps are too many for five letters */
        {"tires", "tries"},
        {"rties", "tries"},
        {"TRIES", "tries"},
        {"tpo", "top"},
        {"nope", NULL}, /* only two letters match "top" */
        {"stop", NULL}, /* the first letter is seldom the mistyped one */
        {"trys", "tries"},
        {"tri", "tries"},
        {"time", "timeout"},
        {"max", NULL}, /* ambiguous */
        {"timeoutSeconds", "timeout"},
        {"timeout-ms", "timeout"},
        {"topic", NULL},
        {"zzzz", NULL},
        {"", NULL},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        const char *actual = jobq__str_nearest(rows[i].input, candidate, NULL);

        if (rows[i].expected)
            assert_string_equal(actual ? actual : "(none)", rows[i].expected);
        else
            assert_null(actual);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(validates_utf8),
        cmocka_unit_test(finds_invalid_byte_at_any_position),
        cmocka_unit_test(truncates_at_character_boundary),
        cmocka_unit_test(escapes_for_display),
        cmocka_unit_test(reads_numbers),
        cmocka_unit_test(writes_doubles),
        cmocka_unit_test(suggests_nearest_name),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
