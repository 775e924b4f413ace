/* SPDX-License-Identifier: MIT
 *
 * Tests the msgpack reader: all types and widths, map keys, error offsets and reuse (rules A2, A5,
 * A6).
 *
 * A body is an encoded payload. Its decoded tokens are written in this notation:
 *
 *     i5, u5   signed, unsigned integer     s1:a, b1:a   string, bytes (length:content)
 *     d3ff0... double (its bits in hex)     t1.000000000 time (seconds.nanoseconds)
 *     [2], {2} list, map with 2 entries     key          the next token is a map key
 */
#include "unit/payload/bodies.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "harness/harness.h"
#include "util/alloc.h"

static const struct {
    const char *hex, *tokens;
} valid_cases[] = {
    /* non-minimal encodings are accepted */
    {"cc05", "i5 "},
    {"cf0000000000000005", "i5 "},
    {"d3ffffffffffffffff", "i-1 "},
    {"d3000000000000007f", "i127 "},
    {"d0ff", "i-1 "},
    {"d1ff7f", "i-129 "},
    {"d2ffff7fff", "i-32769 "},
    {"e0", "i-32 "},
    {"ca3fc00000", "d3ff8000000000000 "},
    {"d90161", "s1:a "},
    {"da000161", "s1:a "},
    {"db0000000161", "s1:a "},
    {"c5000161", "b1:a "},
    {"c60000000161", "b1:a "},
    {"dc0001c0", "[1] nil "},
    {"dd00000001c0", "[1] nil "},
    {"de000101c0", "{1} key i1 nil "},
    {"df0000000101c0", "{1} key i1 nil "},
    {"c704ff00000001", "t1.000000000 "},
    {"c708ff0000000100000002", "t4294967298.000000000 "},
    {"c70cff0000000000000000000000ff", "t255.000000000 "},
    {"c8000cff3b9ac9ffffffffffffffffff", "t-1.999999999 "},
    /* keys */
    {"82a13102a2303103", "{2} key s1:1 i2 key s2:01 i3 "},
    {"82cfffffffffffffffff01ff02", "{2} key u18446744073709551615 i1 key i-1 i2 "},
    {"82d9143138343436373434303733373039353531363136010001",
     "{2} key s20:18446744073709551616 i1 key i0 i1 "},
    {"8101810181018101c0", "{1} key i1 {1} key i1 {1} key i1 {1} key i1 nil "},
    {"82a161810101a16202", "{2} key s1:a {1} key i1 i1 key s1:b i2 "},
};

static void test_reads_valid_bodies(void **state)
{
    jobq__buf body = {0}, tokens = {0};

    (void)state;
    for (size_t i = 0; i < sizeof(valid_cases) / sizeof(valid_cases[0]); i++) {
        jobq__buf_reset(&body);
        jobq__buf_reset(&tokens);
        body_from_hex(&body, valid_cases[i].hex, strlen(valid_cases[i].hex));
        assert_ok(body_tokens(&tokens, JOBQ_FORMAT_MSGPACK, body.p, body.n, NULL));
        assert_string_equal(jobq__buf_text(&tokens), valid_cases[i].tokens);
    }
    jobq__buf_free(&body);
    jobq__buf_free(&tokens);
}

static const struct {
    const char *hex;
    jobq_problem problem;
    const char *expected_error;
} invalid_cases[] = {
    {"", JOBQ_PROBLEM_TRUNCATED, "at byte 0: a value is missing"},
    {"93c0", JOBQ_PROBLEM_TRUNCATED, "declares more values"},
    {"93c0c0", JOBQ_PROBLEM_TRUNCATED, "at byte 0"},
    {"92dc", JOBQ_PROBLEM_TRUNCATED, "at byte 0"},
    {"91dc00", JOBQ_PROBLEM_TRUNCATED, "at byte 1: a value is missing or incomplete"},
    {"91dc0001", JOBQ_PROBLEM_TRUNCATED, "at byte 1: a list or map"},
    {"92dc0001c0", JOBQ_PROBLEM_TRUNCATED,
     "at byte 1: a list or map"}, /* the outer list also needs another value */
    {"a261", JOBQ_PROBLEM_TRUNCATED, "a value is missing or incomplete"},
    {"91c40261", JOBQ_PROBLEM_TRUNCATED, "at byte 1: a value is missing or incomplete"},
    {"cb00000000000000", JOBQ_PROBLEM_TRUNCATED, "a value is missing or incomplete"},
    {"d6ff000000", JOBQ_PROBLEM_TRUNCATED, "a value is missing or incomplete"},
    {"d6", JOBQ_PROBLEM_TRUNCATED, "a value is missing or incomplete"},
    {"c70cff00", JOBQ_PROBLEM_TRUNCATED, "a value is missing or incomplete"},
    {"c70500000000", JOBQ_PROBLEM_TRUNCATED, "a value is missing or incomplete"},
    {"c9ffffffffff", JOBQ_PROBLEM_TRUNCATED, "a value is missing or incomplete"},
    {"91c1", JOBQ_PROBLEM_MALFORMED, "at byte 1: reserved type byte 0xc1"},
    {"d600000000ff", JOBQ_PROBLEM_MALFORMED, "unsupported extension type"},
    {"d5ff0000", JOBQ_PROBLEM_MALFORMED, "a timestamp is invalid"},
    {"d7ffffffffff00000000", JOBQ_PROBLEM_MALFORMED, "a timestamp is invalid"},
    {"91a3eda080", JOBQ_PROBLEM_MALFORMED, "at byte 1: a string is not valid UTF-8"},
    {"81c40161c0", JOBQ_PROBLEM_MALFORMED, "at byte 1: a map's key"},
    {"81c3c0", JOBQ_PROBLEM_MALFORMED, "a map's key"},
    {"8180c0", JOBQ_PROBLEM_MALFORMED, "a map's key"},
    {"81d6ff00000000c0", JOBQ_PROBLEM_MALFORMED, "a map's key"},
    {"820101cc0102", JOBQ_PROBLEM_MALFORMED, "at byte 3: a map has a duplicate key"},
    {"82ff01a22d3102", JOBQ_PROBLEM_MALFORMED, "a duplicate key"},
    {"82cfffffffffffffffff01d914313834343637343430373337303935353136313502", JOBQ_PROBLEM_MALFORMED,
     "a duplicate key"},
    {"c0c0", JOBQ_PROBLEM_TRAILING, "at byte 1: unexpected bytes"},
    {"810101ff", JOBQ_PROBLEM_TRAILING, "at byte 3"},
};

/* Rules A2, A6: the error gives the cause and the offset, and later reads repeat it. */
static void test_rejects_invalid_bodies(void **state)
{
    jobq__buf body = {0};
    jobq_reader *r = jobq_reader_new();
    jobq_token t;
    int rc;

    (void)state;
    for (size_t i = 0; i < sizeof(invalid_cases) / sizeof(invalid_cases[0]); i++) {
        jobq__buf_reset(&body);
        body_from_hex(&body, invalid_cases[i].hex, strlen(invalid_cases[i].hex));
        jobq_reader_open(r, JOBQ_FORMAT_MSGPACK, body.p, body.n);
        assert_int_equal(jobq_reader_problem(r), JOBQ_PROBLEM_NONE);
        while ((rc = jobq_reader_next(r, &t)) > 0)
            ;
        assert_code(rc, JOBQ_EPAYLOAD);
        assert_int_equal(jobq_reader_problem(r), invalid_cases[i].problem);
        assert_error_contains(invalid_cases[i].expected_error);
        assert_code(jobq_reader_next(r, &t), JOBQ_EPAYLOAD);
        assert_error_contains(invalid_cases[i].expected_error);
        assert_code(jobq_payload_check(JOBQ_FORMAT_MSGPACK, body.p, body.n), JOBQ_EPAYLOAD);
        assert_error_contains(invalid_cases[i].expected_error);
    }
    jobq_reader_free(r);
    jobq_reader_free(NULL);
    jobq__buf_free(&body);
}

/* Writes a map of n nil values with the keys "0", "1", ..., except that the last key is
 * `last_key`. */
static void make_map(jobq_writer *w, size_t n, size_t last_key, bool last_as_int)
{
    char key[32];

    jobq_writer_reset(w);
    assert_ok(jobq_writer_map(w, n));
    for (size_t i = 0; i < n; i++) {
        size_t number = i + 1 == n ? last_key : i;

        snprintf(key, sizeof(key), "%zu", number);
        if (i + 1 == n && last_as_int)
            assert_ok(jobq_writer_int(w, (int64_t)number));
        else
            assert_ok(jobq_writer_str(w, key, strlen(key)));
        assert_ok(jobq_writer_nil(w));
    }
}

/* Duplicate keys are detected exactly, including at the sizes where the lookup strategy changes. */
static void test_duplicate_keys_at_every_size(void **state)
{
    jobq_writer *w = jobq_writer_new(1 << 20);
    const void *p;
    size_t n;

    (void)state;
    for (size_t size = 2; size < 140; size += size < 70 ? 1 : 23) {
        for (size_t last_key = 0; last_key < size; last_key++) {
            for (int as_int = 0; as_int < 2; as_int++) {
                make_map(w, size, last_key, as_int);
                assert_ok(jobq_writer_finish(w, &p, &n));
                assert_int_equal(jobq_payload_check(JOBQ_FORMAT_MSGPACK, p, n),
                                 last_key + 1 == size ? 0 : JOBQ_EPAYLOAD);
            }
        }
    }
    jobq_writer_free(w);
}

/* Nested large maps track their keys separately, even after an inner map has ended. */
static void test_nested_large_maps(void **state)
{
    jobq_writer *w = jobq_writer_new(16 << 20);
    const void *p;
    size_t n;

    (void)state;
    for (int duplicate = 0; duplicate < 2; duplicate++) {
        jobq_writer_reset(w);
        jobq_writer_map(w, 101);
        for (int i = 0; i < 101; i++) {
            jobq_writer_int(w, duplicate && i == 100 ? 3 : i);
            jobq_writer_map(w, 50);
            for (int k = 0; k < 50; k++) {
                jobq_writer_int(w, k);
                jobq_writer_int(w, k);
            }
        }
        assert_ok(jobq_writer_finish(w, &p, &n));
        assert_int_equal(jobq_payload_check(JOBQ_FORMAT_MSGPACK, p, n),
                         duplicate ? JOBQ_EPAYLOAD : 0);
    }
    jobq_writer_free(w);
}

/* Reading an ordinary body allocates no memory, even if the reader is reopened many times. */
static void test_no_allocation(void **state)
{
    jobq__buf body = {0};
    jobq_reader *r = jobq_reader_new();
    jobq_token t;
    int64_t before;
    /* {"id": 15, "email": "user12345@example.com", "n": 3.14} */
    static const char hex[] =
        "83a269640fa5656d61696cb5757365723132333435406578616d706c652e636f6da16ecb40091eb851eb851f";

    (void)state;
    body_from_hex(&body, hex, strlen(hex));
    before = jobq__alloc_count();
    for (int i = 0; i < 1000; i++) {
        assert_ok(jobq_payload_check(JOBQ_FORMAT_MSGPACK, body.p, body.n));
        jobq_reader_open(r, JOBQ_FORMAT_MSGPACK, body.p, body.n);
        while (jobq_reader_next(r, &t) > 0)
            ;
        assert_int_equal(jobq_reader_problem(r), JOBQ_PROBLEM_NONE);
    }
    assert_int_equal(jobq__alloc_count(), before);
    jobq_reader_free(r);
    jobq__buf_free(&body);
}

/* An empty body may be a NULL pointer. */
static void test_absent_body(void **state)
{
    (void)state;
    assert_code(jobq_payload_check(JOBQ_FORMAT_MSGPACK, NULL, 0), JOBQ_EPAYLOAD);
    assert_code(jobq_payload_check(JOBQ_FORMAT_JSON, NULL, 0), JOBQ_EPAYLOAD);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_reads_valid_bodies),
        cmocka_unit_test(test_rejects_invalid_bodies),
        cmocka_unit_test(test_duplicate_keys_at_every_size),
        cmocka_unit_test(test_nested_large_maps),
        cmocka_unit_test(test_no_allocation),
        cmocka_unit_test(test_absent_body),
    };

    return cmocka_run_group_tests_name("payload/reader (rules A2, A5, A6)", tests, NULL, NULL);
}
