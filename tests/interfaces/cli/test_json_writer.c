/* SPDX-License-Identifier: MIT
 *
 * The console's JSON output escapes terminal control characters in stored strings (rule G4).
 */
#include "harness/harness.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "payload/json_writer.h"

typedef struct {
    const char *input;
    size_t n;
    const char *expected;
} escape_case;
#define CASE(input, expected)              \
    {                                      \
        input, sizeof(input) - 1, expected \
    }

static const escape_case strings[] = {
    CASE("plain", "\"plain\""),
    CASE("a\"b\\c", "\"a\\\"b\\\\c\""),
    CASE("a\0b", "\"a\\u0000b\""),
    CASE("\033[31m\n\t\x7f", "\"\\u001b[31m\\n\\t\\u007f\""),
    CASE("\xc2\x9b"
         "31m",
         "\"\\u009b31m\""),
    CASE("\xc3\xa9\xf0\x9f\x98\x80", "\"\xc3\xa9\xf0\x9f\x98\x80\""),
    CASE("\xff\xc3", "\"\\ufffd\\ufffd\""),
};

static const escape_case encoded_values[] = {
    CASE("{\"a\":[1,\"x\"]}", "{\"a\":[1,\"x\"]}"),
    CASE("[1,\n2]", "[1,2]"),
    CASE("\"\x7f\xc2\x9b\xc3\xa9\"", "\"\\u007f\\u009b\xc3\xa9\""),
};

static void assert_written_as_expected(const escape_case *c, bool is_encoded)
{
    char *out = NULL;
    size_t n;
    FILE *f = open_memstream(&out, &n);
    jobq__json j = {.out = f};

    assert_non_null(f);
    if (is_encoded)
        jobq__json_field(&j, &(jobq_field){.type = JOBQ_FIELD_VALUE,
                                           .integer = JOBQ_FORMAT_JSON,
                                           .string = c->input,
                                           .length = c->n});
    else
        jobq__json_string_n(&j, NULL, c->input, c->n);
    fclose(f);
    assert_string_equal(out, c->expected);
    free(out);
}

static void test_strings_are_escaped(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(strings) / sizeof(strings[0]); i++)
        assert_written_as_expected(&strings[i], false);
}

static void test_encoded_json_is_sanitized(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(encoded_values) / sizeof(encoded_values[0]); i++)
        assert_written_as_expected(&encoded_values[i], true);
}

static void test_nested_document(void **state)
{
    char *out = NULL;
    size_t n;
    FILE *f = open_memstream(&out, &n);
    jobq__json j;

    (void)state;
    j = jobq__json_begin(f);
    jobq__json_int(&j, "a", -5);
    jobq__json_open(&j, "l", '[');
    jobq__json_close(&j, ']');
    jobq__json_open(&j, "m", '[');
    jobq__json_real(&j, NULL, 0.25);
    jobq__json_null(&j, NULL);
    jobq__json_bool(&j, NULL, true);
    jobq__json_close(&j, ']');
    jobq__json_time(&j, "t", 1796032801001);
    jobq__json_time(&j, "never", 0);
    jobq__json_close(&j, '}');
    fclose(f);
    assert_string_equal(out, "{\"a\":-5,\"l\":[],\"m\":[0.25,null,true],\"t\":\"2026-11-30T10:00:"
                             "01.001Z\",\"never\":null}\n");
    free(out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_strings_are_escaped),
        cmocka_unit_test(test_encoded_json_is_sanitized),
        cmocka_unit_test(test_nested_document),
    };

    return cmocka_run_group_tests_name("cli: JSON writer", tests, NULL, NULL);
}
