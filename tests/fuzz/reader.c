/* SPDX-License-Identifier: MIT
 *
 * Fuzzes payload decoding. The first byte selects the format. An accepted payload must survive a
 * round trip through the writer and JSON. A rejected payload must be rejected by every decoding
 * function. A push trusts the writer, which must therefore find every flaw that the reader would.
 */
#include <jobqueue/payload.h>

#include <math.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "fuzz.h"
#include "payload/reader.h"
#include "payload/writer.h"

static int write_token(jobq_writer *w, const jobq_token *t)
{
    switch (t->kind) {
    case JOBQ_NIL:
        return jobq_writer_nil(w);
    case JOBQ_BOOL:
        return jobq_writer_bool(w, t->as.boolean);
    case JOBQ_INT:
        return jobq_writer_int(w, t->as.integer);
    case JOBQ_UINT:
        require(t->as.unsigned_integer > INT64_MAX);
        return jobq_writer_uint(w, t->as.unsigned_integer);
    case JOBQ_DOUBLE:
        return jobq_writer_double(w, t->as.number);
    case JOBQ_STR:
        return jobq_writer_str(w, t->as.text.p, t->as.text.n);
    case JOBQ_BYTES:
        return jobq_writer_bytes(w, t->as.text.p, t->as.text.n);
    case JOBQ_LIST:
        return jobq_writer_list(w, t->as.count);
    case JOBQ_MAP:
        return jobq_writer_map(w, t->as.count);
    case JOBQ_TIME:
        return jobq_writer_time(w, &t->as.time);
    }
    abort();
}

static void check_rejected(int format, const uint8_t *body, size_t n, const jobq_reader *r)
{
    char *text;
    size_t length;

    require(jobq_error_code(jobq_error_last()) == JOBQ_EPAYLOAD &&
            jobq_reader_problem(r) != JOBQ_PROBLEM_NONE);
    require(jobq_payload_check(format, body, n) == JOBQ_EPAYLOAD);
    require(jobq_payload_to_json(format, body, n, &text, &length) == JOBQ_EPAYLOAD);
}

static void check_accepted(int format, const uint8_t *body, size_t n, jobq_writer *w, int has_nan)
{
    jobq_writer *again = jobq_writer_new(256 << 20);
    const void *bytes, *bytes_again;
    size_t length, length_again, text_length;
    char *text;

    require(jobq_payload_check(format, body, n) == 0);
    require(jobq_writer_finish(w, &bytes, &length) == 0);
    require(format == JOBQ_FORMAT_JSON || length <= 2 * n); /* a float becomes a double */
    require(jobq_payload_to_json(format, body, n, &text, &text_length) == 0);
    require(text[text_length] == '\0' && strlen(text) == text_length);
    require(jobq_payload_from_json(again, text, text_length) == 0);
    require(jobq_writer_finish(again, &bytes_again, &length_again) == 0);
    require(length == length_again && (has_nan || !memcmp(bytes, bytes_again, length)));
    jobq_text_free(text);
    jobq_writer_free(again);
}

/* Passes tokens to the writer that no reader has validated. */
static void check_writer(const uint8_t *body, size_t n)
{
    jobq_writer *w = jobq_writer_new(256 << 20);
    jobq_slice rest = {body, n}, skipped = rest, output;
    jobq_token t;

    for (uint64_t left = 1; left > 0 && jobq__msgpack_take(&rest, &t); left--) {
        left += jobq__token_children(&t);
        write_token(w, &t);
    }
    if (jobq_writer_finish(w, &output.p, &output.n) == 0) {
        require(jobq__msgpack_skip(&skipped, 1) && skipped.n == rest.n);
        require(jobq__writer_has_duplicate_key(w) ==
                (jobq_payload_check(JOBQ_FORMAT_MSGPACK, output.p, output.n) < 0));
    }
    jobq_writer_free(w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    int format = size && (data[0] & 1) ? JOBQ_FORMAT_JSON : JOBQ_FORMAT_MSGPACK, rc, has_nan = 0;
    jobq_reader *r = jobq_reader_new();
    jobq_writer *w = jobq_writer_new(256 << 20);
    size_t n = size ? size - 1 : 0;
    const uint8_t *body = data + (size ? 1 : 0);
    jobq_token t;

    jobq_reader_open(r, format, body, n);
    while ((rc = jobq_reader_next(r, &t)) > 0) {
        require(t.kind != JOBQ_LIST || t.as.count <= n);
        require(t.kind != JOBQ_MAP || t.as.count <= n / 2);
        require(write_token(w, &t) == 0);
        has_nan |= t.kind == JOBQ_DOUBLE && isnan(t.as.number);
    }
    require(jobq_reader_next(r, &t) == rc);
    if (rc < 0)
        check_rejected(format, body, n, r);
    else
        check_accepted(format, body, n, w, has_nan);
    if (format == JOBQ_FORMAT_MSGPACK)
        check_writer(body, n);
    jobq_reader_free(r);
    jobq_writer_free(w);
    return 0;
}
