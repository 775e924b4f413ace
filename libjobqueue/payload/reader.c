/* SPDX-License-Identifier: MIT
 *
 * The MessagePack reader, and code shared with the JSON reader. Input is untrusted: lengths are
 * checked before use, and open containers cannot declare more values than there are bytes left. The
 * reader does not recurse and never allocates based on a declared size.
 *
 * Each call yields one token: a scalar, or the start of a list or map with its length. A frame is a
 * list or map that is still open. `reader->at` is the offset of the next unread byte. `value_at` is
 * the offset at which the current value began, for error messages.
 */
#include "payload/reader.h"

#include <string.h>

#include "payload/json_text.h"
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

/* Opens a frame for a list of `count` values or a map of `count` pairs. Returns 0 or an error
 * code. */
int jobq__reader_enter(jobq_reader *reader, int kind, uint64_t count, size_t value_at)
{
    uint64_t values = kind == JOBQ__FRAME_LIST ? count : 2 * count;
    jobq__frame *frame;

    /* In input such as {"name": ..., "payload": ...}, the object around the payload does not count
     * towards the limit. The caller then sets outer_levels to 1. */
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

/* Adds a key to the innermost map, and fails if it is a duplicate or has the wrong type. The text
 * of a string key is at `offset` in the input if `base` is JOBQ__KEY_INPUT, or in
 * reader->decoded_keys if it is JOBQ__KEY_DECODED (a JSON key that had escapes). */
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

enum { EXT_TIMESTAMP = -1 };

/* The parse_* functions return 0 for a scalar, CONTAINER_START, or a negative error code. */
enum { CONTAINER_START = 1 };

enum {
    OP_NIL,
    OP_INVALID,
    OP_BOOL,
    OP_BYTES,
    OP_EXT,
    OP_FLOAT,
    OP_UINT,
    OP_INT,
    OP_FIXEXT,
    OP_STR,
    OP_LIST,
    OP_MAP
};

/* Format bytes 0xc0 to 0xdf. `width` is the size of the number that follows, or of the data for
 * OP_FIXEXT. */
static const struct {
    uint8_t op, width;
} formats[32] = {
    /* clang-format off */
    /* 0xc0 */ {OP_NIL, 0}, {OP_INVALID, 0}, {OP_BOOL, 0}, {OP_BOOL, 0},
    /* 0xc4 */ {OP_BYTES, 1}, {OP_BYTES, 2}, {OP_BYTES, 4},
    /* 0xc7 */ {OP_EXT, 1}, {OP_EXT, 2}, {OP_EXT, 4},
    /* 0xca */ {OP_FLOAT, 4}, {OP_FLOAT, 8},
    /* 0xcc */ {OP_UINT, 1}, {OP_UINT, 2}, {OP_UINT, 4}, {OP_UINT, 8},
    /* 0xd0 */ {OP_INT, 1}, {OP_INT, 2}, {OP_INT, 4}, {OP_INT, 8},
    /* 0xd4 */ {OP_FIXEXT, 1}, {OP_FIXEXT, 2}, {OP_FIXEXT, 4}, {OP_FIXEXT, 8}, {OP_FIXEXT, 16},
    /* 0xd9 */ {OP_STR, 1}, {OP_STR, 2}, {OP_STR, 4},
    /* 0xdc */ {OP_LIST, 2}, {OP_LIST, 4},
    /* 0xde */ {OP_MAP, 2}, {OP_MAP, 4},
    /* clang-format on */
};

static uint64_t big_endian(const char *p, size_t width)
{
    uint64_t value = 0;

    for (size_t i = 0; i < width; i++)
        value = value << 8 | (unsigned char)p[i];
    return value;
}

static void put_uint(jobq_token *token, uint64_t value)
{
    if (value > INT64_MAX) {
        token->kind = JOBQ_UINT;
        token->as.unsigned_integer = value;
    } else {
        token->kind = JOBQ_INT;
        token->as.integer = (int64_t)value;
    }
}

/* Extends the sign of a number of 1 to 8 bytes: 0xff becomes (0xff ^ 0x80) - 0x80, which is -1. The
 * mask only keeps the shift defined for any other width. */
static void put_int(jobq_token *token, uint64_t value, size_t width)
{
    uint64_t sign = UINT64_C(0x80) << ((8 * (width - 1)) & 63);

    token->kind = JOBQ_INT;
    token->as.integer = (int64_t)((value ^ sign) - sign);
}

static void put_float(jobq_token *token, uint64_t bits, size_t width)
{
    uint32_t low_bits = (uint32_t)bits;
    float single;

    token->kind = JOBQ_DOUBLE;
    if (width == 4) {
        memcpy(&single, &low_bits, 4);
        token->as.number = (double)single;
    } else {
        memcpy(&token->as.number, &bits, 8);
    }
}

static int parse_string(jobq_reader *reader, jobq_token *token, jobq_kind kind, uint64_t n,
                        size_t value_at)
{
    if (n > reader->n - reader->at)
        return truncated(reader, value_at,
                         "a string or binary value extends past the end of the input");
    token->kind = kind;
    token->as.text.p = reader->p + reader->at;
    token->as.text.n = (size_t)n;
    reader->at += (size_t)n;
    return 0;
}

/* Parses MessagePack's timestamp extension, whose size `n` selects one of three layouts. */
static int parse_timestamp(jobq_reader *reader, jobq_token *token, const char *data, uint64_t n,
                           size_t value_at)
{
    if (n == 4) {
        token->as.time.seconds = (int64_t)big_endian(data, 4);
    } else if (n == 8) { /* 30 bits of nanoseconds and 34 bits of seconds */
        const uint64_t packed = big_endian(data, 8);

        token->as.time.nanoseconds = (uint32_t)(packed >> 34);
        token->as.time.seconds = (int64_t)(packed & 0x3ffffffffu);
    } else if (n == 12) {
        token->as.time.nanoseconds = (uint32_t)big_endian(data, 4);
        token->as.time.seconds = (int64_t)big_endian(data + 4, 8);
    } else {
        return malformed(reader, value_at, "a timestamp must have 4, 8 or 12 bytes");
    }
    if (token->as.time.nanoseconds > 999999999)
        return malformed(reader, value_at, "a timestamp has more than 999999999 nanoseconds");
    return 0;
}

/* Parses an extension, which is a type byte and n bytes of data. It must be MessagePack's own
 * timestamp, or this library's timestamp with a time zone. */
static int parse_ext(jobq_reader *reader, jobq_token *token, uint64_t n, size_t value_at)
{
    const char *type = reader->p + reader->at;
    const char *data = type + 1;

    if (n >= reader->n - reader->at)
        return truncated(reader, value_at, "an extension extends past the end of the input");
    reader->at += (size_t)n + 1;
    *token = (jobq_token){.kind = JOBQ_TIME, .as.time = {0}};
    if (*type == JOBQ__EXT_ZONED_TIME)
        return jobq__rfc3339_parse(data, (size_t)n, &token->as.time)
                   ? 0
                   : malformed(reader, value_at, "a timestamp with a time zone is invalid");
    if ((signed char)*type != EXT_TIMESTAMP)
        return malformed(reader, value_at,
                         "unsupported extension type (only -1 and 1 are allowed)");
    return parse_timestamp(reader, token, data, n, value_at);
}

static int parse_container(jobq_token *token, jobq_kind kind, uint64_t count)
{
    token->kind = kind;
    token->as.count = (size_t)count;
    return CONTAINER_START; /* accept_value opens its frame */
}

/* Parses a value whose format byte is in the table `formats`. */
static int parse_typed(jobq_reader *reader, jobq_token *token, unsigned format_byte,
                       size_t value_at)
{
    unsigned op = formats[format_byte - 0xc0].op;
    size_t width = formats[format_byte - 0xc0].width;
    uint64_t number = 0;

    if (op == OP_FIXEXT)
        return parse_ext(reader, token, width, value_at);
    if (width > reader->n - reader->at)
        return truncated(reader, value_at, "a number or length extends past the end of the input");
    number = big_endian(reader->p + reader->at, width);
    reader->at += width;
    switch (op) {
    case OP_NIL:
        token->kind = JOBQ_NIL;
        return 0;
    case OP_BOOL:
        token->kind = JOBQ_BOOL;
        token->as.boolean = format_byte == 0xc3;
        return 0;
    case OP_FLOAT:
        put_float(token, number, width);
        return 0;
    case OP_UINT:
        put_uint(token, number);
        return 0;
    case OP_INT:
        put_int(token, number, width);
        return 0;
    case OP_BYTES:
        return parse_string(reader, token, JOBQ_BYTES, number, value_at);
    case OP_STR:
        return parse_string(reader, token, JOBQ_STR, number, value_at);
    case OP_EXT:
        return parse_ext(reader, token, number, value_at);
    case OP_LIST:
        return parse_container(token, JOBQ_LIST, number);
    case OP_MAP:
        return parse_container(token, JOBQ_MAP, number);
    default:
        return malformed(reader, value_at, "reserved type byte 0xc1");
    }
}

static inline int parse_value(jobq_reader *reader, jobq_token *token)
{
    size_t value_at = reader->at;
    unsigned format_byte;

    if (value_at == reader->n)
        return truncated(reader, value_at, "a value is missing");
    format_byte = (unsigned char)reader->p[reader->at++];
    /* The formats fixint, fixmap, fixarray and fixstr have their value or length in this byte. */
    if (format_byte <= 0x7f || format_byte >= 0xe0) {
        put_int(token, format_byte, 1);
        return 0;
    }
    if (format_byte <= 0x8f)
        return parse_container(token, JOBQ_MAP, format_byte & 0x0f);
    if (format_byte <= 0x9f)
        return parse_container(token, JOBQ_LIST, format_byte & 0x0f);
    if (format_byte <= 0xbf)
        return parse_string(reader, token, JOBQ_STR, format_byte & 0x1f, value_at);
    return parse_typed(reader, token, format_byte, value_at);
}

/* Reads one token and advances *input, without checking UTF-8 or the structure. Returns false if
 * there is no valid token, and leaves the thread's error unchanged. */
bool jobq__msgpack_take(jobq_slice *input, jobq_token *token)
{
    jobq_reader reader; /* parse_value uses only these fields */

    reader.p = input->p;
    reader.n = input->n;
    reader.at = 0;
    /* Only a reader's first error is reported, so starting with one suppresses all reports. */
    reader.code = JOBQ_EPAYLOAD;
    if (parse_value(&reader, token) < 0)
        return false;
    *input = (jobq_slice){reader.p + reader.at, reader.n - reader.at};
    return true;
}

/* Validates a parsed token and counts it towards the enclosing container. If the token starts a
 * container, this opens its frame. Returns 0 or an error code. */
static int accept_value(jobq_reader *reader, jobq_token *token, bool container, size_t value_at)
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
    if (container)
        return jobq__reader_enter(reader,
                                  token->kind == JOBQ_LIST ? JOBQ__FRAME_LIST : JOBQ__FRAME_MAP,
                                  token->as.count, value_at);
    return 0;
}

/* Returns 1 with the next token, 0 at the end of the payload, or an error code. */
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
        rc = accept_value(reader, &parsed, rc == CONTAINER_START, value_at);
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
