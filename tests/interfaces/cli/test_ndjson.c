/* SPDX-License-Identifier: MIT
 *
 * Tests valid and invalid input lines of `push -`, and their error messages (rules A1, A4).
 *
 * `jobqueue push -` reads one JSON object per line (NDJSON) from standard input.
 */
#include "harness/harness.h"

#include <string.h>

#include "console/cmd/ndjson.h"

typedef struct {
    const char *line;
    int code;
    const char *message; /* expected substring of the error message */
} line_case;

static const line_case cases[] = {
    {"{\"name\":\"a\"}", 0, NULL},
    {" { \"name\" : \"a\" , \"payload\" : [ 1 , { \"x\" : \"]}\\\"\" } ] } \r", 0, NULL},
    {"{\"n\\u0061me\":\"a\"}", 0, NULL},
    {"{\"name\":\"a\",\"payload\":-1.5e3}", 0, NULL},
    {"{\"name\":\"a\",\"delay\":1.5,\"priority\":9,\"unique\":\"k\",\"backoff\":[1,2.5]}", 0, NULL},
    {"{\"name\":\"a\",\"backoff\":\"exponential:1,60\",\"retry_until\":\"2030-01-01T00:00:00Z\"}",
     0, NULL},
    {"{\"name\":\"a\",\"delay\":null,\"queue\":null}", 0, NULL},
    {"{\"name\":\"a\",\"context\":{\"k\":\"v\",\"\\u00e9\":\"\"}}", 0, NULL},
    {"", JOBQ_EPAYLOAD, "a value is missing"},
    {"[]", JOBQ_EPAYLOAD, "expected '{'"},
    {"{", JOBQ_EPAYLOAD, "is not closed"},
    {"{}", JOBQ_EPAYLOAD, "is missing"},
    {"{\"payload\":1}", JOBQ_EPAYLOAD, "\"name\" is missing"},
    {"{\"name\"}", JOBQ_EPAYLOAD, "':' is missing"},
    {"{\"name\":}", JOBQ_EPAYLOAD, "expected a JSON value"},
    {"{\"name\":7}", JOBQ_EPAYLOAD, "must be a string"},
    {"{\"name\":\"\"}", JOBQ_EINVAL, "name"},
    {"{\"name\":\"a\\nb\"}", JOBQ_EINVAL, "name"},
    {"{\"name\":\"a\",\"name\":\"b\"}", JOBQ_EPAYLOAD, "duplicate key"},
    {"{\"name\":\"a\",\"payload\":1,\"payload\":2}", JOBQ_EPAYLOAD, "duplicate key"},
    {"{\"name\":\"a\"}{", JOBQ_EPAYLOAD, "not valid JSON"},
    {"{\"name\":\"a\" \"b\":1}", JOBQ_EPAYLOAD, "',' or closing bracket is missing"},
    {"{\"name\":\"a\",}", JOBQ_EPAYLOAD, "malformed at byte 12"},
    {"{\"name\":\"a\",\"payload\":[1}}", JOBQ_EPAYLOAD, NULL},
    {"{\"name\":\"a\",\"payload\":{\"x\":1,\"x\":2}}", JOBQ_EPAYLOAD, NULL},
    {"{\"name\":\"a\",\"payload\":nul}", JOBQ_EPAYLOAD, NULL},
    {"{\"name\":\"a\",\"payload\":\"x", JOBQ_EPAYLOAD, "is not closed"},
    {"{\"nmae\":\"a\"}", JOBQ_ECONF, "did you mean \"name\""},
    {"{\"name\":\"a\",\"dealy\":1}", JOBQ_ECONF, "did you mean \"delay\""},
    {"{\"name\":\"a\",\"processes\":1}", JOBQ_ECONF, "worker"},
    {"{\"name\":\"a\",\"track\":true}", 0, NULL},
    {"{\"name\":\"a\",\"unique\":\"k\",\"on_duplicate\":\"replace\",\"max_wait\":3}", 0, NULL},
    {"{\"name\":\"a\",\"on_duplicate\":\"never\"}", JOBQ_EINVAL, "on_duplicate"},
    {"{\"name\":\"a\",\"guard\":\"SELECT 1\"}", 0, NULL},
    {"{\"name\":\"a\",\"guard\":[\"SELECT 1\"]}", 0, NULL},
    {"{\"name\":\"a\",\"guard\":[\"S\",[1,-2.5,null,true,\"x\",{\"$bytes\":\"AAE=\"}]]}", 0, NULL},
    {"{\"name\":\"a\",\"guard\":null}", 0, NULL},
    {"{\"name\":\"a\",\"unique\":5}", JOBQ_EINVAL, "unique: expected a string"},
    {"{\"name\":\"a\",\"queue\":5}", JOBQ_EINVAL, "queue: expected a string"},
    {"{\"name\":\"a\",\"guard\":7}", JOBQ_EINVAL, "guard: expected a script"},
    {"{\"name\":\"a\",\"guard\":[]}", JOBQ_EINVAL, "guard: expected a script"},
    {"{\"name\":\"a\",\"guard\":[1]}", JOBQ_EINVAL, "guard: expected a script"},
    {"{\"name\":\"a\",\"guard\":[\"S\",1]}", JOBQ_EINVAL, "guard: expected a script"},
    {"{\"name\":\"a\",\"guard\":[\"S\",[[1]]]}", JOBQ_EINVAL, "guard: expected a script"},
    {"{\"name\":\"a\",\"guard\":[\"S\",[],1]}", JOBQ_EINVAL, "guard: expected a script"},
    {"{\"name\":\"a\",\"guard\":[x]}", JOBQ_EPAYLOAD, "payload is malformed at byte 21"},
    {"{\"name\":\"a\",\"guard\":[\"S\" 1]}", JOBQ_EPAYLOAD, "payload is malformed"},
    {"{\"name\":\"a\",\"guard\":\"\"}", JOBQ_EINVAL, "guard"},
    {"{\"name\":\"a\",\"guard\":\"S\",\"guard\":\"S\"}", JOBQ_EPAYLOAD, "duplicate key"},
    {"{\"name\":\"a\",\"delay\":-1}", JOBQ_EINVAL, "delay"},
    {"{\"name\":\"a\",\"delay\":\"soon\"}", JOBQ_EINVAL, "delay"},
    {"{\"name\":\"a\",\"delay\":true}", JOBQ_EINVAL, "delay"},
    {"{\"name\":\"a\",\"delay\":{}}", JOBQ_EINVAL, "delay"},
    {"{\"name\":\"a\",\"tries\":1.5}", JOBQ_EINVAL, "tries"},
    {"{\"name\":\"a\",\"backoff\":[]}", JOBQ_EINVAL, "the list is empty"},
    {"{\"name\":\"a\",\"backoff\":[1", JOBQ_EPAYLOAD, NULL},
    {"{\"name\":\"a\",\"raw\":{\"$bytes\":\"AQ==\"}}", 0, NULL},
    {"{\"format\":\"json\",\"raw\":{\"$bytes\":\"MQ==\"},\"name\":\"a\"}", 0, NULL},
    {"{\"name\":\"a\",\"raw\":\"AQ==\"}", JOBQ_EPAYLOAD, "\"raw\" must be"},
    {"{\"name\":\"a\",\"raw\":{\"$bytes\":\"?\"}}", JOBQ_EPAYLOAD, "needs padded base64"},
    {"{\"name\":\"a\",\"raw\":{\"$bytes\":\"\"},\"payload\":1}", JOBQ_EPAYLOAD,
     "cannot be combined"},
    {"{\"name\":\"a\",\"payload\":1,\"raw\":{\"$bytes\":\"\"}}", JOBQ_EPAYLOAD,
     "cannot be combined"},
    {"{\"name\":\"a\",\"raw\":{\"$bytes\":\"\"},\"raw\":{\"$bytes\":\"\"}}", JOBQ_EPAYLOAD,
     "duplicate key"},
    {"{\"name\":\"a\",\"format\":\"json\"}", JOBQ_EPAYLOAD, "requires \"raw\""},
    {"{\"name\":\"a\",\"raw\":{\"$bytes\":\"AQ==\"},\"format\":\"xml\"}", JOBQ_EPAYLOAD,
     "\"format\" must be"},
    {"{\"name\":\"a\",\"context\":[]}", JOBQ_EPAYLOAD, "object of strings"},
    {"{\"name\":\"a\",\"context\":{\"k\":1}}", JOBQ_EPAYLOAD, "object of strings"},
    {"{\"name\":\"a\",\"context\":{\"k\":{}}}", JOBQ_EPAYLOAD, "object of strings"},
};

static void test_valid_and_invalid_lines(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const line_case *c = &cases[i];
        jobq_message *m = jobq_message_new();
        int rc = jobq__ndjson_parse(c->line, strlen(c->line), NULL, m);

        if (rc != c->code)
            print_error("line: %s\n", c->line);
        if (c->code == 0)
            assert_ok(rc);
        else
            assert_code(rc, c->code);
        if (c->message)
            assert_error_contains(c->message);
        jobq_message_free(m);
    }
}

/* A truncated line is rejected without reading past its end (rule A6). */
static void test_truncated_line_is_rejected(void **state)
{
    static const char line[] = "{\"name\":\"a\",\"payload\":[{\"k\":\"\\\"v\"},true],\"backoff\":["
                               "1,2],\"context\":{\"k\":\"v\"}}";

    (void)state;
    for (size_t n = 0; n < sizeof(line) - 1; n++) {
        jobq_message *m = jobq_message_new();
        char *copy = test_malloc(n + 1);

        memcpy(copy, line, n);
        assert_true(jobq__ndjson_parse(copy, n, NULL, m) < 0);
        test_free(copy);
        jobq_message_free(m);
    }
}

/* A NUL byte is invalid JSON and does not terminate the line. */
static void test_nul_byte_is_rejected(void **state)
{
    static const char line[] = "{\"name\":\"a\",\"payload\":\0"
                               "1}";
    jobq_message *m = jobq_message_new();

    (void)state;
    assert_code(jobq__ndjson_parse(line, sizeof(line) - 1, NULL, m), JOBQ_EPAYLOAD);
    jobq_message_free(m);
}

static void expect_pushed_to(jobq_queue *queue, const char *line, const jobq_conf *defaults,
                             const char *expected_queue)
{
    jobq_message *m = jobq_message_new();
    jobq_job *job;
    size_t n;

    assert_ok(jobq__ndjson_parse(line, strlen(line), defaults, m));
    assert_int_equal(jobq_queue_push(queue, m), 0);
    assert_int_equal(jobq_queue_reserve(queue, (const char *const[]){"x", "y"}, 2, 30000, &job), 1);
    assert_string_equal(jobq_job_queue(job, &n), expected_queue);
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
    jobq_message_free(m);
}

static void test_line_options_override_defaults(void **state)
{
    jobq_conf *defaults = jobq_conf_new(JOBQ_SCOPE_PUSH, JOBQ_STYLE_KEBAB);
    jobq_queue *queue;

    (void)state;
    assert_ok(jobq_conf_set(defaults, "queue", "x", 1));
    assert_ok(jobq_queue_new("memory:", NULL, &queue));
    expect_pushed_to(queue, "{\"name\":\"a\"}", defaults, "x");
    expect_pushed_to(queue, "{\"name\":\"a\",\"queue\":\"y\"}", defaults, "y");
    jobq_queue_free(queue);
    jobq_conf_free(defaults);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_valid_and_invalid_lines),
        cmocka_unit_test(test_truncated_line_is_rejected),
        cmocka_unit_test(test_nul_byte_is_rejected),
        cmocka_unit_test(test_line_options_override_defaults),
    };

    return cmocka_run_group_tests_name("cli: input lines of push -", tests, NULL, NULL);
}
