/* SPDX-License-Identifier: MIT
 *
 * Fails each allocation of the payload functions in turn. A call must succeed, or return
 * JOBQ_ENOMEM and leave its outputs unchanged. Sanitizer builds also check for leaks.
 *
 * jobq__alloc_fail_at(n, sticky) makes the n-th allocation from now fail and, if `sticky` is set,
 * all later ones. n = 0 turns this off.
 */
#include "unit/payload/bodies.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "harness/harness.h"
#include "payload/header.h"
#include "util/alloc.h"

static jobq__buf large_json, large_body;

/* Builds a JSON object with many escaped keys and nested values, and its MessagePack equivalent. */
static int make_bodies(void **state)
{
    jobq_writer *w = jobq_writer_new(1 << 20);
    const void *p;
    size_t n;

    (void)state;
    jobq__buf_adds(&large_json, "{");
    for (int i = 0; i < 60; i++)
        jobq__buf_addf(&large_json,
                       "\"k\\u0061%d\":[{\"$bytes\":\"AAAA\"},\"\\n\",{\"$map\":[[1,{}]]}]%s", i,
                       i < 59 ? "," : "}");
    assert_ok(jobq_payload_from_json(w, large_json.p, large_json.n));
    assert_ok(jobq_writer_finish(w, &p, &n));
    jobq__buf_add(&large_body, p, n);
    jobq_writer_free(w);
    return 0;
}

static int free_bodies(void **state)
{
    (void)state;
    jobq__buf_free(&large_json);
    jobq__buf_free(&large_body);
    return 0;
}

static int do_write(void)
{
    jobq_writer *w = jobq_writer_new(1 << 20);
    char text[600];
    int rc = w ? 0 : jobq_error_code(jobq_error_last());

    memset(text, 'x', sizeof(text));
    for (int i = 0; i < 3 && rc == 0; i++) {
        jobq_writer_reset(w);
        rc = jobq_writer_list(w, 2);
        for (int k = 0; k < 2; k++)
            rc = jobq_writer_str(w, text, sizeof(text));
    }
    jobq_writer_free(w);
    return rc;
}

static int do_read(int format, const jobq__buf *body)
{
    jobq_reader *r = jobq_reader_new();
    jobq_token t;
    int rc = r ? 1 : jobq_error_code(jobq_error_last());

    if (r)
        jobq_reader_open(r, format, body->p, body->n);
    while (rc > 0)
        rc = jobq_reader_next(r, &t);
    if (r && rc < 0)
        assert_code(jobq_reader_next(r, &t), rc);
    jobq_reader_free(r);
    return rc;
}

static int do_read_msgpack(void)
{
    return do_read(JOBQ_FORMAT_MSGPACK, &large_body);
}

static int do_read_json(void)
{
    return do_read(JOBQ_FORMAT_JSON, &large_json);
}

static int do_check(void)
{
    return jobq_payload_check(JOBQ_FORMAT_JSON, large_json.p, large_json.n);
}

static int do_to_json(void)
{
    char *text = NULL;
    size_t n = 7; /* a failed call must not change it */
    int rc = jobq_payload_to_json(JOBQ_FORMAT_MSGPACK, large_body.p, large_body.n, &text, &n);

    assert_true(rc == 0 ? text != NULL : text == NULL && n == 7);
    jobq_text_free(text);
    return rc;
}

static int do_from_json(void)
{
    jobq_writer *w = jobq_writer_new(1 << 20);
    int rc = w ? jobq_payload_from_json(w, large_json.p, large_json.n)
               : jobq_error_code(jobq_error_last());

    jobq_writer_free(w);
    return rc;
}

static int do_header(void)
{
    /* {t: 5, c: {k: "v"}, new: [[[]]]} */
    static const char header[] = "\1j\x83\xa1t\x05\xa1"
                                 "c\x81\xa1k\xa1v\xa3new\x91\x91\x90";
    jobq_slice bytes = {header, sizeof(header) - 1};
    jobq__arena arena = {0};
    jobq__buf out = {0};
    jobq__header h = {.tries = 99};
    int rc = jobq__header_read(bytes, &arena, &h);

    if (rc == 0)
        rc = jobq__header_write(&out, &h);
    else
        assert_int_equal(h.tries, 99);
    jobq__buf_free(&out);
    jobq__arena_free(&arena);
    return rc;
}

static const struct {
    const char *name;
    int (*run)(void);
} operations[] = {
    {"write", do_write},   {"read msgpack", do_read_msgpack}, {"read json", do_read_json},
    {"check", do_check},   {"to json", do_to_json},           {"from json", do_from_json},
    {"header", do_header},
};

static void test_each_allocation(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(operations) / sizeof(operations[0]); i++) {
        for (int sticky = 0; sticky < 2; sticky++) {
            int64_t n = 0, failed = 0;
            int rc;

            do {
                jobq__alloc_fail_at(++n, sticky);
                rc = operations[i].run();
                jobq__alloc_fail_at(0, 0);
                if (rc != 0)
                    assert_code(rc, JOBQ_ENOMEM);
                failed += rc != 0;
            } while (rc != 0 && n < 10000);
            print_message("# %s: %lld allocations\n", operations[i].name, (long long)failed);
            assert_true(failed > 0);
            assert_true(n < 10000);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_allocation)};

    return cmocka_run_group_tests_name("payload/out_of_memory", tests, make_bodies, free_bodies);
}
