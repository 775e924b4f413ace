/* SPDX-License-Identifier: MIT
 *
 * The MessagePack reader, and code shared with the JSON reader. Input is untrusted: lengths are
 * checked before use, and open containers cannot declare more values than there are bytes left. The
 * reader does not recurse and never allocates based on a declared size.
 *
 * `value_at` is the offset at which the current value began, for error messages.
 */
#include "payload/reader.h"

#include <string.h>

#include "payload/unpack.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/str.h"

enum { KEEP_BYTES = 64 * 1024 }; /* larger buffers are freed when the reader is reused */

/* ---- lifecycle ------------------------------------------------------------------------------- */

void jobq__reader_init(jobq_reader *reader)
{
    /* The members from `keys` on are large, and are written before they are read. */
    memset(reader, 0, offsetof(jobq_reader, keys));
    jobq__keys_init(&reader->keys);
}

void jobq__reader_fini(jobq_reader *reader)
{
    jobq__buf_free(&reader->scratch);
    jobq__buf_free(&reader->decoded_keys);
    jobq__buf_free(&reader->counts);
    jobq__keys_free(&reader->keys);
}

jobq_reader *jobq_reader_new(void)
{
    jobq_reader *reader;

    jobq__error_clear();
    reader = jobq__alloc(sizeof(*reader));
    if (!reader) {
        jobq__error_nomem();
        return NULL;
    }
    jobq__reader_init(reader);
    jobq_reader_open(reader, JOBQ_FORMAT_MSGPACK, NULL, 0);
    return reader;
}

void jobq_reader_free(jobq_reader *reader)
{
    if (!reader)
        return;
    jobq__reader_fini(reader);
    jobq__free(reader);
}

static void reset_buffer(jobq__buf *b)
{
    if (b->cap > KEEP_BYTES)
        jobq__buf_free(b);
    jobq__buf_reset(b);
}

void jobq_reader_open(jobq_reader *reader, int format, const void *p, size_t n)
{
    reset_buffer(&reader->scratch);
    reset_buffer(&reader->decoded_keys);
    reset_buffer(&reader->counts);
    jobq__keys_reset(&reader->keys);
    reader->p = p ? p : "";
    reader->n = n;
    reader->at = reader->next_container = reader->error_offset = 0;
    reader->format = format;
    reader->depth = reader->code = 0;
    reader->begun = false;
    reader->problem = JOBQ_PROBLEM_NONE;
    reader->message = NULL;
    reader->pending = 1; /* the number of values still expected: so far, the root */
}

jobq_problem jobq_reader_problem(const jobq_reader *reader)
{
    return reader ? reader->problem : JOBQ_PROBLEM_NONE;
}

/* ---- errors ---------------------------------------------------------------------------------- */

/* Sets the thread's last error from the reader's, and returns its code. */
static int report_error(const jobq_reader *reader)
{
    static const char *const names[] = {
        [JOBQ_PROBLEM_NONE] = "invalid",      [JOBQ_PROBLEM_TRUNCATED] = "truncated",
        [JOBQ_PROBLEM_TRAILING] = "too long", [JOBQ_PROBLEM_MALFORMED] = "malformed",
        [JOBQ_PROBLEM_TOO_DEEP] = "too deep",
    };
    const char *name = names[reader->problem];

    if (reader->code == JOBQ_ENOMEM)
        return jobq__error_nomem();
    /* JSON is often typed by hand. "Truncated" or "too long" would suggest damaged data, when the
     * cause is usually a typing error such as an unclosed bracket. */
    if (reader->format == JOBQ_FORMAT_JSON &&
        (reader->problem == JOBQ_PROBLEM_TRUNCATED || reader->problem == JOBQ_PROBLEM_TRAILING))
        name = "not valid JSON";
    return jobq__error_set(reader->code, "payload is %s at byte %zu: %s", name,
                           reader->error_offset, reader->message);
}

int jobq__reader_fail(jobq_reader *reader, jobq_problem problem, size_t value_at,
                      const char *message)
{
    if (reader->code)
        return reader->code;
    reader->code = JOBQ_EPAYLOAD;
    reader->problem = problem;
    reader->message = message;
    reader->error_offset = value_at;
    return report_error(reader);
}

int jobq__reader_nomem(jobq_reader *reader)
{
    reader->code = JOBQ_ENOMEM;
    return report_error(reader);
}

static int truncated(jobq_reader *reader, size_t value_at, const char *message)
{
    return jobq__reader_fail(reader, JOBQ_PROBLEM_TRUNCATED, value_at, message);
}

static int malformed(jobq_reader *reader, size_t value_at, const char *message)
{
    return jobq__reader_fail(reader, JOBQ_PROBLEM_MALFORMED, value_at, message);
}

/* ---- containers and keys --------------------------------------------------------------------- */

int jobq__reader_enter(jobq_reader *reader, int kind, uint64_t count, size_t value_at)
{
    uint64_t values = kind == JOBQ__FRAME_LIST ? count : 2 * count;
    jobq__frame *frame;

    if (reader->depth == JOBQ_MAX_DEPTH + reader->outer_levels)
        return jobq__reader_fail(reader, JOBQ_PROBLEM_TOO_DEEP, value_at,
                                 "more than 64 levels of nested lists and maps");
    /* Every value takes at least one byte, including the `pending` ones that the enclosing
     * containers still expect. A caller can therefore safely allocate room for `count` values. */
    if (reader->format == JOBQ_FORMAT_MSGPACK && reader->pending + values > reader->n - reader->at)
        return truncated(reader, value_at,
                         "a list or map declares more values than there are bytes left");
    reader->pending += values;
    frame = &reader->frames[reader->depth++];
    frame->left = values;
    frame->kind = (uint8_t)kind;
    frame->begun = false;
    frame->decoded_keys_start = reader->decoded_keys.n;
    jobq__keys_begin(&reader->keys, &frame->keys);
    return 0;
}

void jobq__reader_leave(jobq_reader *reader)
{
    jobq__frame *frame = &reader->frames[--reader->depth];

    jobq__keys_end(&reader->keys, &frame->keys);
    reader->decoded_keys.n = frame->decoded_keys_start;
}

int jobq__reader_key(jobq_reader *reader, jobq_token *key, int base, size_t offset, size_t value_at)
{
    jobq__frame *frame = &reader->frames[reader->depth - 1];
    int rc;

    if (key->kind != JOBQ_STR && key->kind != JOBQ_INT && key->kind != JOBQ_UINT)
        return malformed(reader, value_at, "a map's key is neither a string nor an integer");
    reader->keys.bases[JOBQ__KEY_INPUT] = reader->p;
    reader->keys.bases[JOBQ__KEY_DECODED] = reader->decoded_keys.p;
    rc = jobq__keys_add(&reader->keys, &frame->keys, key, base, offset);
    if (rc < 0)
        return jobq__reader_nomem(reader);
    if (rc > 0)
        return malformed(reader, value_at,
                         "a map has a duplicate key (1 and \"1\" count as the same key)");
    key->key = true;
    return 0;
}

/* ---- msgpack --------------------------------------------------------------------------------- */

bool jobq__msgpack_take(jobq_slice *input, jobq_token *token)
{
    size_t size = 0;

    if (unpack_token(input->p, input->n, &size, token) != UNPACK_OK)
        return false;
    *input = (jobq_slice){(const char *)input->p + size, input->n - size};
    return true;
}

static int parse_value(jobq_reader *reader, jobq_token *token)
{
    const size_t value_at = reader->at;

    switch (unpack_token(reader->p, reader->n, &reader->at, token)) {
    case UNPACK_OK:
        return 0;
    case UNPACK_INCOMPLETE:
        return truncated(reader, value_at, "a value is missing or incomplete");
    case UNPACK_UNKNOWN_EXTENSION:
        return malformed(reader, value_at,
                         "unsupported extension type (only -1 and 1 are allowed)");
    case UNPACK_INVALID_TIME:
        return malformed(reader, value_at, "a timestamp is invalid");
    default:
        return malformed(reader, value_at, "reserved type byte 0xc1");
    }
}

/* Validates a parsed token and counts it towards the enclosing container. If the token starts a
 * container, this opens its frame. */
static int accept_value(jobq_reader *reader, jobq_token *token, size_t value_at)
{
    jobq__frame *frame = reader->depth ? &reader->frames[reader->depth - 1] : NULL;
    size_t offset = token->kind == JOBQ_STR ? (size_t)(token->as.text.p - reader->p) : 0;
    int rc;

    if (token->kind == JOBQ_STR && !jobq__utf8_valid(token->as.text.p, token->as.text.n))
        return malformed(reader, value_at, "a string is not valid UTF-8");
    if (frame && jobq__frame_wants_key(frame)) {
        rc = jobq__reader_key(reader, token, JOBQ__KEY_INPUT, offset, value_at);
        if (rc < 0)
            return rc;
    }
    if (frame)
        frame->left--;
    reader->pending--;
    if (token->kind == JOBQ_LIST || token->kind == JOBQ_MAP)
        return jobq__reader_enter(reader,
                                  token->kind == JOBQ_LIST ? JOBQ__FRAME_LIST : JOBQ__FRAME_MAP,
                                  token->as.count, value_at);
    return 0;
}

static int next_msgpack(jobq_reader *reader, jobq_token *token)
{
    jobq_token parsed = {0};
    size_t value_at;
    int rc;

    while (reader->depth && reader->frames[reader->depth - 1].left == 0)
        jobq__reader_leave(reader);
    value_at = reader->at;
    if (reader->begun && reader->depth == 0)
        return value_at == reader->n ? 0
                                     : jobq__reader_fail(reader, JOBQ_PROBLEM_TRAILING, value_at,
                                                         "unexpected bytes after the value");
    rc = parse_value(reader, &parsed);
    if (rc >= 0)
        rc = accept_value(reader, &parsed, value_at);
    if (rc < 0)
        return rc;
    reader->begun = true;
    *token = parsed;
    return 1;
}

int jobq__reader_step(jobq_reader *reader, jobq_token *token)
{
    if (reader->code)
        return report_error(reader);
    if (reader->n > UINT32_MAX)
        return malformed(reader, 0, "longer than 4294967295 bytes");
    return reader->format == JOBQ_FORMAT_JSON ? jobq__json_next(reader, token)
                                              : next_msgpack(reader, token);
}

int jobq_reader_next(jobq_reader *reader, jobq_token *token)
{
    jobq__error_clear();
    return jobq__reader_step(reader, token);
}

/* Every push calls this, so that workers can decode every accepted job. MessagePack bodies with
 * small maps need no allocation. */
int jobq_payload_check(int format, const void *p, size_t n)
{
    jobq_reader reader;
    jobq_token token;
    int rc;

    jobq__error_clear();
    jobq__reader_init(&reader);
    jobq_reader_open(&reader, format, p, n);
    do
        rc = jobq__reader_step(&reader, &token);
    while (rc > 0);
    jobq__reader_fini(&reader);
    return rc;
}
