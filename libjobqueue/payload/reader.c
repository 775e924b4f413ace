/* SPDX-License-Identifier: MIT
 *
 * The MessagePack reader, and code shared with the JSON reader. Input is untrusted: lengths are
 * checked before use, and open containers cannot declare more values than there are bytes left. The
 * reader does not recurse and never allocates based on a declared size.
 *
 * Each call yields one token: a scalar, or the start of a list or map with its length. A frame is a
 * list or map that is still open. A parameter named `at` is the offset at which the current value
 * began, for error messages.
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
    reader->at = reader->bracket = reader->error_offset = 0;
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

int jobq__reader_fail(jobq_reader *reader, jobq_problem problem, size_t at, const char *message)
{
    if (reader->code)
        return reader->code;
    reader->code = JOBQ_EPAYLOAD;
    reader->problem = problem;
    reader->message = message;
    reader->error_offset = at;
    return report_error(reader);
}

int jobq__reader_nomem(jobq_reader *reader)
{
    reader->code = JOBQ_ENOMEM;
    return report_error(reader);
}

static int truncated(jobq_reader *reader, size_t at, const char *message)
{
    return jobq__reader_fail(reader, JOBQ_PROBLEM_TRUNCATED, at, message);
}

static int malformed(jobq_reader *reader, size_t at, const char *message)
{
    return jobq__reader_fail(reader, JOBQ_PROBLEM_MALFORMED, at, message);
}

/* ---- containers and keys --------------------------------------------------------------------- */

/* Opens a frame for a list of `count` values or a map of `count` pairs. Returns 0 or an error
 * code. */
int jobq__reader_enter(jobq_reader *reader, int kind, uint64_t count, size_t at)
{
    uint64_t values = kind == JOBQ__FRAME_LIST ? count : 2 * count;
    jobq__frame *frame;

    if (reader->depth == JOBQ_MAX_DEPTH + reader->outer_levels)
        return jobq__reader_fail(reader, JOBQ_PROBLEM_TOO_DEEP, at,
                                 "more than 64 levels of nested lists and maps");
    if (reader->format == JOBQ_FORMAT_MSGPACK && reader->pending + values > reader->n - reader->at)
        return truncated(reader, at,
                         "a list or map declares more values than there are bytes left");
    reader->pending += values;
    frame = &reader->frames[reader->depth++];
    frame->left = values;
    frame->kind = (uint8_t)kind;
    frame->begun = false;
    frame->decoded_keys = reader->decoded_keys.n;
    jobq__keys_begin(&reader->keys, &frame->keys);
    return 0;
}

void jobq__reader_leave(jobq_reader *reader)
{
    jobq__frame *frame = &reader->frames[--reader->depth];

    jobq__keys_end(&reader->keys, &frame->keys);
    reader->decoded_keys.n = frame->decoded_keys;
}

/* Adds a key to the innermost map, and fails if it is a duplicate or has the wrong type. A string
 * key's text is at `offset` in the buffer that `base` selects (JOBQ__KEY_*). */
int jobq__reader_key(jobq_reader *reader, jobq_token *key, int base, size_t offset, size_t at)
{
    jobq__frame *frame = &reader->frames[reader->depth - 1];
    int rc;

    if (key->kind != JOBQ_STR && key->kind != JOBQ_INT && key->kind != JOBQ_UINT)
        return malformed(reader, at, "a map's key is neither a string nor an integer");
    reader->keys.bases[JOBQ__KEY_INPUT] = reader->p;
    reader->keys.bases[JOBQ__KEY_DECODED] = reader->decoded_keys.p;
    rc = jobq__keys_add(&reader->keys, &frame->keys, key, base, offset);
    if (rc < 0)
        return jobq__reader_nomem(reader);
    if (rc > 0)
        return malformed(reader, at,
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
    {OP_NIL, 0},    {OP_INVALID, 0}, {OP_BOOL, 0},   {OP_BOOL, 0},   {OP_BYTES, 1},
    {OP_BYTES, 2},  {OP_BYTES, 4},   {OP_EXT, 1},    {OP_EXT, 2},    {OP_EXT, 4},
    {OP_FLOAT, 4},  {OP_FLOAT, 8},   {OP_UINT, 1},   {OP_UINT, 2},   {OP_UINT, 4},
    {OP_UINT, 8},   {OP_INT, 1},     {OP_INT, 2},    {OP_INT, 4},    {OP_INT, 8},
    {OP_FIXEXT, 1}, {OP_FIXEXT, 2},  {OP_FIXEXT, 4}, {OP_FIXEXT, 8}, {OP_FIXEXT, 16},
    {OP_STR, 1},    {OP_STR, 2},     {OP_STR, 4},    {OP_LIST, 2},   {OP_LIST, 4},
    {OP_MAP, 2},    {OP_MAP, 4},
};

static uint64_t big_endian(const char *p, size_t width)
{
    uint64_t value = 0;

    for (size_t i = 0; i < width; i++)
        value = value << 8 | (unsigned char)p[i];
    return value;
}

static void put_uint(jobq_token *t, uint64_t value)
{
    if (value > INT64_MAX) {
        t->kind = JOBQ_UINT;
        t->as.unsigned_integer = value;
    } else {
        t->kind = JOBQ_INT;
        t->as.integer = (int64_t)value;
    }
}

/* Extends the sign of a number of 1 to 8 bytes. */
static void put_int(jobq_token *t, uint64_t value, size_t width)
{
    uint64_t sign = UINT64_C(0x80) << (8 * (width - 1) & 63);

    t->kind = JOBQ_INT;
    t->as.integer = (int64_t)((value ^ sign) - sign);
}

static void put_float(jobq_token *t, uint64_t bits, size_t width)
{
    uint32_t low_bits = (uint32_t)bits;
    float single;

    t->kind = JOBQ_DOUBLE;
    if (width == 4) {
        memcpy(&single, &low_bits, 4);
        t->as.number = (double)single;
    } else {
        memcpy(&t->as.number, &bits, 8);
    }
}

static int parse_string(jobq_reader *reader, jobq_token *t, jobq_kind kind, uint64_t n, size_t at)
{
    if (n > reader->n - reader->at)
        return truncated(reader, at, "a string or binary value extends past the end of the input");
    t->kind = kind;
    t->as.text.p = reader->p + reader->at;
    t->as.text.n = (size_t)n;
    reader->at += (size_t)n;
    return 0;
}

/* Parses an extension, which is a type byte and n bytes of data. It must be MessagePack's own
 * timestamp, or this library's timestamp with a time zone. */
static int parse_ext(jobq_reader *reader, jobq_token *t, uint64_t n, size_t at)
{
    const char *p = reader->p + reader->at + 1;
    uint64_t packed;

    if (n >= reader->n - reader->at)
        return truncated(reader, at, "an extension extends past the end of the input");
    reader->at += (size_t)n + 1;
    *t = (jobq_token){.kind = JOBQ_TIME, .as.time = {0}};
    if (p[-1] == JOBQ__EXT_ZONED_TIME)
        return jobq__rfc3339_parse(p, (size_t)n, &t->as.time)
                   ? 0
                   : malformed(reader, at, "a timestamp with a time zone is invalid");
    if ((signed char)p[-1] != EXT_TIMESTAMP)
        return malformed(reader, at, "unsupported extension type (only -1 and 1 are allowed)");

    /* The three layouts of MessagePack's timestamp extension. */
    if (n == 4) {
        t->as.time.seconds = (int64_t)big_endian(p, 4);
    } else if (n == 8) { /* 30 bits of nanoseconds and 34 bits of seconds */
        packed = big_endian(p, 8);
        t->as.time.nanoseconds = (uint32_t)(packed >> 34);
        t->as.time.seconds = (int64_t)(packed & 0x3ffffffffu);
    } else if (n == 12) {
        t->as.time.nanoseconds = (uint32_t)big_endian(p, 4);
        t->as.time.seconds = (int64_t)big_endian(p + 4, 8);
    } else {
        return malformed(reader, at, "a timestamp must have 4, 8 or 12 bytes");
    }
    if (t->as.time.nanoseconds > 999999999)
        return malformed(reader, at, "a timestamp has more than 999999999 nanoseconds");
    return 0;
}

static int parse_container(jobq_reader *reader, jobq_token *t, jobq_kind kind, uint64_t count)
{
    t->kind = kind;
    t->as.count = (size_t)count;
    reader->pending--;
    return CONTAINER_START; /* accept_value opens its frame */
}

/* Parses a value whose format byte is in the table `formats`. */
static int parse_typed(jobq_reader *reader, jobq_token *t, unsigned format_byte, size_t at)
{
    unsigned op = formats[format_byte - 0xc0].op;
    size_t width = formats[format_byte - 0xc0].width;
    uint64_t number = 0;

    if (op == OP_FIXEXT)
        return parse_ext(reader, t, width, at);
    if (width > reader->n - reader->at)
        return truncated(reader, at, "a number or length extends past the end of the input");
    number = big_endian(reader->p + reader->at, width);
    reader->at += width;
    switch (op) {
    case OP_NIL:
        t->kind = JOBQ_NIL;
        return 0;
    case OP_BOOL:
        t->kind = JOBQ_BOOL;
        t->as.boolean = format_byte == 0xc3;
        return 0;
    case OP_FLOAT:
        put_float(t, number, width);
        return 0;
    case OP_UINT:
        put_uint(t, number);
        return 0;
    case OP_INT:
        put_int(t, number, width);
        return 0;
    case OP_BYTES:
        return parse_string(reader, t, JOBQ_BYTES, number, at);
    case OP_STR:
        return parse_string(reader, t, JOBQ_STR, number, at);
    case OP_EXT:
        return parse_ext(reader, t, number, at);
    case OP_LIST:
        return parse_container(reader, t, JOBQ_LIST, number);
    case OP_MAP:
        return parse_container(reader, t, JOBQ_MAP, number);
    default:
        return malformed(reader, at, "reserved type byte 0xc1");
    }
}

static inline int parse_value(jobq_reader *reader, jobq_token *t)
{
    size_t at = reader->at;
    unsigned format_byte;

    if (at == reader->n)
        return truncated(reader, at, "a value is missing");
    format_byte = (unsigned char)reader->p[reader->at++];
    /* The formats fixint, fixmap, fixarray and fixstr have their value or length in this byte. */
    if (format_byte <= 0x7f || format_byte >= 0xe0) {
        put_int(t, format_byte, 1);
        return 0;
    }
    if (format_byte <= 0x8f)
        return parse_container(reader, t, JOBQ_MAP, format_byte & 0x0f);
    if (format_byte <= 0x9f)
        return parse_container(reader, t, JOBQ_LIST, format_byte & 0x0f);
    if (format_byte <= 0xbf)
        return parse_string(reader, t, JOBQ_STR, format_byte & 0x1f, at);
    return parse_typed(reader, t, format_byte, at);
}

/* Reads one token and advances *input, without checking UTF-8 or the structure. Returns false if
 * there is no valid token, and leaves the thread's error unchanged. */
bool jobq__msgpack_take(jobq_slice *input, jobq_token *token)
{
    jobq_reader reader; /* parse_value uses only these fields */

    reader.p = input->p;
    reader.n = input->n;
    reader.at = reader.pending = 0;
    /* Only a reader's first error is reported, so starting with one suppresses all reports. */
    reader.code = JOBQ_EPAYLOAD;
    if (parse_value(&reader, token) < 0)
        return false;
    *input = (jobq_slice){reader.p + reader.at, reader.n - reader.at};
    return true;
}

/* Validates a parsed token and counts it towards the enclosing container. If the token starts a
 * container, this opens its frame. Returns 0 or an error code. */
static int accept_value(jobq_reader *reader, jobq_token *t, bool container, size_t at)
{
    jobq__frame *frame = reader->depth ? &reader->frames[reader->depth - 1] : NULL;
    size_t offset = t->kind == JOBQ_STR ? (size_t)(t->as.text.p - reader->p) : 0;
    int rc;

    if (t->kind == JOBQ_STR && !jobq__utf8_valid(t->as.text.p, t->as.text.n))
        return malformed(reader, at, "a string is not valid UTF-8");
    if (frame && jobq__frame_wants_key(frame)) {
        rc = jobq__reader_key(reader, t, JOBQ__KEY_INPUT, offset, at);
        if (rc < 0)
            return rc;
    }
    if (frame)
        frame->left--;
    if (container)
        return jobq__reader_enter(reader, t->kind == JOBQ_LIST ? JOBQ__FRAME_LIST : JOBQ__FRAME_MAP,
                                  t->as.count, at);
    reader->pending--;
    return 0;
}

/* Returns 1 with the next token, 0 at the end of the payload, or an error code. */
static int next_msgpack(jobq_reader *reader, jobq_token *token)
{
    jobq_token t = {0};
    size_t at;
    int rc;

    while (reader->depth && reader->frames[reader->depth - 1].left == 0)
        jobq__reader_leave(reader);
    at = reader->at;
    if (reader->begun && reader->depth == 0)
        return at == reader->n ? 0
                               : jobq__reader_fail(reader, JOBQ_PROBLEM_TRAILING, at,
                                                   "unexpected bytes after the value");
    rc = parse_value(reader, &t);
    if (rc >= 0)
        rc = accept_value(reader, &t, rc == CONTAINER_START, at);
    if (rc < 0)
        return rc;
    reader->begun = true;
    *token = t;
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
