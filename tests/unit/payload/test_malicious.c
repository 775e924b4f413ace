/* SPDX-License-Identifier: MIT
 *
 * Tests malicious payloads (rule A6). Decoding must finish in bounded time and use at most 64 x
 * input + 64 KiB of memory. Sanitizers bypass mallinfo2(), so only the time is checked under them.
 */
#include "unit/payload/bodies.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "harness/harness.h"

static size_t memory_in_use(void)
{
    struct mallinfo2 info = mallinfo2();

    return info.uordblks + info.hblkhd;
}

/* Reads all tokens and samples memory use periodically and at the end. */
static int read_measured(int format, const void *p, size_t n, size_t *peak_out)
{
    size_t before = memory_in_use(), peak = 0;
    jobq_reader *r = jobq_reader_new();
    jobq_token t;
    int rc;

    jobq_reader_open(r, format, p, n);
    for (size_t i = 0; (rc = jobq_reader_next(r, &t)) > 0; i++) {
        if (i % 4096 == 0 && memory_in_use() - before > peak)
            peak = memory_in_use() - before;
    }
    if (memory_in_use() - before > peak)
        peak = memory_in_use() - before;
    jobq_reader_free(r);
    *peak_out = peak;
    return rc;
}

static void assert_bounded(int format, const jobq__buf *body, int expected)
{
    size_t peak;
    const int64_t limit = getenv("JOBQUEUE_TEST_SLOW") ? 300000 : 5000;
    const clock_t start = clock(); /* CPU time, which other processes do not inflate */
    int64_t elapsed_ms;

    assert_int_equal(read_measured(format, body->p, body->n, &peak), expected);
    elapsed_ms = (int64_t)(clock() - start) * 1000 / CLOCKS_PER_SEC;
    if (peak > 64 * body->n + 65536 || elapsed_ms > limit)
        print_error("%zu bytes took %zu bytes of memory and %lld ms\n", body->n, peak,
                    (long long)elapsed_ms);
    assert_true(peak <= 64 * body->n + 65536);
    assert_true(elapsed_ms <= limit);
}

static const struct {
    const char *hex;
    size_t times;
    const char *name;
} bodies[] = {
    {"ddffffffff", 1, "list of 4G"},
    {"dd01000000", 1, "list of 16.7M"},
    {"df04000000", 1, "map of 67M"},
    {"dbffffffff", 1, "string of 4G"},
    {"c9ffffffff01", 1, "ext of 4G"},
    {"91", 100000, "100,000 lists"},
    {"dcffff", 8, "8 lists of 65535"},
    {"81a161", 100000, "100,000 maps"},
    {"deffff00", 64, "64 maps of 65535"},
    {"c6ffffffff", 1, "bytes of 4G"},
    {"dd00ffffff", 300000, "nested lists that each declare the whole input"},
};

/* A few bytes declare a length of gigabytes. */
static void test_rejects_huge_declared_lengths(void **state)
{
    jobq__buf body = {0};

    (void)state;
    for (size_t i = 0; i < sizeof(bodies) / sizeof(bodies[0]); i++) {
        jobq__buf_reset(&body);
        for (size_t k = 0; k < bodies[i].times; k++)
            body_from_hex(&body, bodies[i].hex, strlen(bodies[i].hex));
        assert_bounded(JOBQ_FORMAT_MSGPACK, &body, JOBQ_EPAYLOAD);
        assert_code(jobq_payload_check(JOBQ_FORMAT_MSGPACK, body.p, body.n), JOBQ_EPAYLOAD);
    }
    jobq__buf_free(&body);
}

/* The declared lengths of all open containers together cannot exceed the input size. */
static void test_nested_declared_lengths_are_bounded(void **state)
{
    jobq__buf body = {0};
    jobq_reader *r = jobq_reader_new();
    jobq_token t;
    uint64_t declared = 0;

    (void)state;
    for (int i = 0; i < 64; i++)
        body_from_hex(&body, "dc0400", 6);
    for (int i = 0; i < 1500; i++)
        jobq__buf_addc(&body, '\0');
    jobq_reader_open(r, JOBQ_FORMAT_MSGPACK, body.p, body.n);
    while (jobq_reader_next(r, &t) > 0)
        declared += t.kind == JOBQ_LIST ? t.as.count : 0;
    assert_true(declared <= body.n);
    assert_int_equal(jobq_reader_problem(r), JOBQ_PROBLEM_TRUNCATED);
    jobq_reader_free(r);
    jobq__buf_free(&body);
}

enum { KEY_COUNT = 500000 };

/* A map of 500,000 keys is checked in linear time, whatever the keys. */
static void test_many_keys(void **state)
{
    jobq_writer *w = jobq_writer_new(64 << 20);
    jobq__buf body = {0};
    const void *p;
    char key[32];
    size_t n;

    (void)state;
    for (int string_keys = 0; string_keys < 2; string_keys++) {
        jobq_writer_reset(w);
        assert_ok(jobq_writer_map(w, KEY_COUNT));
        for (int i = 0; i < KEY_COUNT; i++) {
            if (string_keys)
                assert_ok(jobq_writer_str(w, key, (size_t)snprintf(key, sizeof(key), "k%d", i)));
            else
                assert_ok(jobq_writer_int(w, (int64_t)i << 20)); /* equal low bits */
            assert_ok(jobq_writer_nil(w));
        }
        assert_ok(jobq_writer_finish(w, &p, &n));
        jobq__buf_reset(&body);
        jobq__buf_add(&body, p, n);
        assert_bounded(JOBQ_FORMAT_MSGPACK, &body, 0);
    }
    jobq__buf_free(&body);
    jobq_writer_free(w);
}

static void add_repeated(jobq__buf *b, const char *text, size_t times)
{
    for (size_t i = 0; i < times; i++)
        jobq__buf_adds(b, text);
}

/* JSON with many brackets, keys, escapes or digits is also decoded in bounded time and memory. */
static void test_json(void **state)
{
    jobq__buf body = {0};

    (void)state;
    add_repeated(&body, "[", 100000);
    assert_bounded(JOBQ_FORMAT_JSON, &body, JOBQ_EPAYLOAD);
    jobq__buf_reset(&body);
    add_repeated(&body, "[", 1);
    add_repeated(&body, "[],", 300000);
    add_repeated(&body, "[]]", 1);
    assert_bounded(JOBQ_FORMAT_JSON, &body, 0);
    jobq__buf_reset(&body);
    jobq__buf_adds(&body, "{");
    for (int i = 0; i < KEY_COUNT; i++)
        jobq__buf_addf(&body, "\"\\u0061%d\":0%s", i, i + 1 < KEY_COUNT ? "," : "}");
    assert_bounded(JOBQ_FORMAT_JSON, &body, 0);
    jobq__buf_reset(&body);
    jobq__buf_adds(&body, "0.");
    add_repeated(&body, "1234567890", 100000);
    assert_bounded(JOBQ_FORMAT_JSON, &body, 0);
    jobq__buf_reset(&body);
    jobq__buf_adds(&body, "\"");
    add_repeated(&body, "\\ud83d\\ude00", 100000);
    jobq__buf_adds(&body, "\"");
    assert_bounded(JOBQ_FORMAT_JSON, &body, 0);
    jobq__buf_free(&body);
}

/* Reopening a reader frees the memory that it allocated for a large body. */
static void test_reuse_shrinks(void **state)
{
    size_t before = memory_in_use();
    jobq_reader *r = jobq_reader_new();
    jobq__buf body = {0};
    jobq_token t;

    (void)state;
    jobq__buf_adds(&body, "{");
    for (int i = 0; i < KEY_COUNT; i++)
        jobq__buf_addf(&body, "\"\\u0061%d\":0%s", i, i + 1 < KEY_COUNT ? "," : "}");
    jobq_reader_open(r, JOBQ_FORMAT_JSON, body.p, body.n);
    while (jobq_reader_next(r, &t) > 0)
        ;
    assert_int_equal(jobq_reader_problem(r), JOBQ_PROBLEM_NONE);
    jobq__buf_free(&body);
    jobq_reader_open(r, JOBQ_FORMAT_MSGPACK, "\xc0", 1);
    assert_int_equal(jobq_reader_next(r, &t), 1);
    assert_int_equal(jobq_reader_next(r, &t), 0);
    assert_true(memory_in_use() - before < 512 * 1024);
    jobq_reader_free(r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rejects_huge_declared_lengths),
        cmocka_unit_test(test_nested_declared_lengths_are_bounded),
        cmocka_unit_test(test_many_keys),
        cmocka_unit_test(test_json),
        cmocka_unit_test(test_reuse_shrinks),
    };

    return cmocka_run_group_tests_name("payload/malicious (rule A6)", tests, NULL, NULL);
}
