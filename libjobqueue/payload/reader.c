/* SPDX-License-Identifier: MIT
 *
 * Reads MessagePack and JSON. Input is untrusted: lengths are checked before use, and open
 * containers cannot declare more values than there are bytes left. The reader never allocates based
 * on a declared size.
 *
 * The token of a list or map has its length, which JSON does not state. A first pass over JSON
 * therefore counts the elements.
 *
 * `value_at` is the offset at which the current value began, for error messages.
 */
#include "payload/reader.h"

#include <jobqueue/sys/array.h>
#include <math.h>
#include <string.h>

#include "payload/json_text.h"
#include "payload/unpack.h"
#include "util/alloc.h"
#include "util/base64.h"
#include "util/error.h"
#include "util/str.h"

enum { KEEP_BYTES = 64 * 1024 }; /* larger buffers are freed when the reader is reused */

/* The deepest bracket nesting to accept. A map written as {"$map": [[key, value]]} opens three
 * brackets for one level of the payload. An innermost value such as {"$bytes": ...} opens one
 * more, and so does a job object around the payload. */
enum { BRACKETS_MAX = 3 * JOBQ_MAX_DEPTH + 2 };

typedef struct {
    uint32_t count_index; /* index into the reader's counts */
    uint32_t commas;
    bool has_value; /* the container is not empty */
    char closer;
} bracket_frame;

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

/* Puts the reader into the error state and returns the code. An earlier error is kept. */
static int fail(jobq_reader *reader, jobq_problem problem, size_t value_at, const char *message)
{
    if (reader->code)
        return reader->code;
    reader->code = JOBQ_EPAYLOAD;
    reader->problem = problem;
    reader->message = message;
    reader->error_offset = value_at;
    return report_error(reader);
}

static int fail_nomem(jobq_reader *reader)
{
    reader->code = JOBQ_ENOMEM;
    return report_error(reader);
}

static int truncated(jobq_reader *reader, size_t value_at, const char *message)
{
    return fail(reader, JOBQ_PROBLEM_TRUNCATED, value_at, message);
}

static int malformed(jobq_reader *reader, size_t value_at, const char *message)
{
    return fail(reader, JOBQ_PROBLEM_MALFORMED, value_at, message);
}

/* ---- containers and keys --------------------------------------------------------------------- */

/* Pushes a frame for a list of `count` values or a map of `count` pairs. Returns 0, or an error
 * code if it is nested too deeply or cannot fit into the rest of the input. */
static int push_frame(jobq_reader *reader, int kind, uint64_t count, size_t value_at)
{
    uint64_t values = kind == JOBQ__FRAME_LIST ? count : 2 * count;
    jobq__frame *frame;

    if (reader->depth == JOBQ_MAX_DEPTH + reader->outer_levels)
        return fail(reader, JOBQ_PROBLEM_TOO_DEEP, value_at,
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

static void pop_frame(jobq_reader *reader)
{
    jobq__frame *frame = &reader->frames[--reader->depth];

    jobq__keys_end(&reader->keys, &frame->keys);
    reader->decoded_keys.n = frame->decoded_keys_start;
}

static bool wants_key(const jobq__frame *f)
{
    return f->kind != JOBQ__FRAME_LIST && !(f->left & 1);
}

/* Accepts the token as a key of the innermost map. Returns 0, or an error code if it is a
 * duplicate, or is neither a string nor an integer.
 *
 * A string key is remembered by its position instead of being copied. `offset` refers to the input
 * if `base` is JOBQ__KEY_INPUT, and to decoded_keys if it is JOBQ__KEY_DECODED. */
static int accept_key(jobq_reader *reader, jobq_token *key, int base, size_t offset,
                      size_t value_at)
{
    jobq__frame *frame = &reader->frames[reader->depth - 1];
    int rc;

    if (key->kind != JOBQ_STR && key->kind != JOBQ_INT && key->kind != JOBQ_UINT)
        return malformed(reader, value_at, "a map's key is neither a string nor an integer");
    reader->keys.bases[JOBQ__KEY_INPUT] = reader->p;
    reader->keys.bases[JOBQ__KEY_DECODED] = reader->decoded_keys.p;
    rc = jobq__keys_add(&reader->keys, &frame->keys, key, base, offset);
    if (rc < 0)
        return fail_nomem(reader);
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

bool jobq__msgpack_skip(jobq_slice *input, uint64_t count)
{
    size_t size = 0;
    jobq_token token;

    for (; count > 0 && unpack_token(input->p, input->n, &size, &token) == UNPACK_OK; count--)
        count += jobq__token_children(&token);
    if (count == 0)
        *input = (jobq_slice){(const char *)input->p + size, input->n - size};
    return count == 0;
}

static int unpack_value(jobq_reader *reader, jobq_token *token)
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
    if (frame && wants_key(frame)) {
        rc = accept_key(reader, token, JOBQ__KEY_INPUT, offset, value_at);
        if (rc < 0)
            return rc;
    }
    if (frame)
        frame->left--;
    reader->pending--;
    if (token->kind == JOBQ_LIST || token->kind == JOBQ_MAP)
        return push_frame(reader, token->kind == JOBQ_LIST ? JOBQ__FRAME_LIST : JOBQ__FRAME_MAP,
                          token->as.count, value_at);
    return 0;
}

static int next_msgpack(jobq_reader *reader, jobq_token *token)
{
    jobq_token parsed = {0};
    size_t value_at;
    int rc;

    while (reader->depth && reader->frames[reader->depth - 1].left == 0)
        pop_frame(reader);
    value_at = reader->at;
    if (reader->begun && reader->depth == 0)
        return value_at == reader->n ? 0
                                     : fail(reader, JOBQ_PROBLEM_TRAILING, value_at,
                                            "unexpected bytes after the value");
    rc = unpack_value(reader, &parsed);
    if (rc >= 0)
        rc = accept_value(reader, &parsed, value_at);
    if (rc < 0)
        return rc;
    reader->begun = true;
    *token = parsed;
    return 1;
}

/* ---- JSON: counting elements ----------------------------------------------------------------- */

static int fail_at_end(jobq_reader *r, const char *message)
{
    return fail(r, JOBQ_PROBLEM_TRUNCATED, r->n, message);
}

static bool is_space(char c)
{
    return c == ' ' || c == '\n' || c == '\t' || c == '\r';
}

/* Returns the offset after the string literal starting at `at`, or 0 if it is unterminated. */
static size_t skip_string(const jobq_reader *r, size_t at)
{
    for (at++; at < r->n; at++) {
        if (r->p[at] == '"')
            return at + 1;
        if (r->p[at] == '\\')
            at++;
    }
    return 0;
}

/* Pushes a container, and adds an entry to r->counts that close_bracket fills in. */
static int open_bracket(jobq_reader *r, bracket_frame *stack, int *depth, size_t at)
{
    static const uint32_t zero = 0;

    if (*depth > 0)
        stack[*depth - 1].has_value = true;
    if (*depth == BRACKETS_MAX)
        return fail(r, JOBQ_PROBLEM_TOO_DEEP, at, "more than 64 levels of nested lists and maps");
    stack[*depth] = (bracket_frame){.count_index = (uint32_t)(r->counts.n / sizeof(uint32_t)),
                                    .closer = r->p[at] == '{' ? '}' : ']'};
    ++*depth;
    jobq__buf_add(&r->counts, &zero, sizeof(zero));
    return r->counts.failed ? fail_nomem(r) : 0;
}

static int close_bracket(jobq_reader *r, const bracket_frame *stack, int *depth, size_t at)
{
    const bracket_frame *top = *depth > 0 ? &stack[*depth - 1] : NULL;
    uint32_t count;

    if (!top || top->closer != r->p[at])
        return malformed(r, at, "unmatched closing bracket");
    count = top->commas + top->has_value;
    /* Callers allocate room for `count` values. Each takes at least one byte and a separator. */
    if (count > r->n / 2)
        return malformed(r, at, "a list or object has too many commas");
    memcpy(r->counts.p + top->count_index * sizeof(count), &count, sizeof(count));
    --*depth;
    return 0;
}

/* Consumes the character or whole string at *at, and updates the stack of open brackets. */
static int scan_next(jobq_reader *r, bracket_frame *stack, int *depth, size_t *at)
{
    char c = r->p[*at];

    if (c == '{' || c == '[')
        return open_bracket(r, stack, depth, (*at)++);
    if (c == '}' || c == ']')
        return close_bracket(r, stack, depth, (*at)++);
    if (*depth > 0 && c == ',')
        stack[*depth - 1].commas++;
    if (*depth > 0 && !is_space(c))
        stack[*depth - 1].has_value = true;
    if (c != '"') {
        ++*at;
        return 0;
    }
    *at = skip_string(r, *at);
    return *at ? 0 : fail_at_end(r, "a string is not closed");
}

/* Stores the length of each list and object in r->counts, in the order of their opening brackets:
 * [[7, 8, 9], []] gives 2, 3, 0. Also ensures that all brackets match and all strings are
 * closed. */
static int count_elements(jobq_reader *r)
{
    bracket_frame stack[BRACKETS_MAX];
    int depth = 0, rc = 0;
    size_t at = 0;

    while (at < r->n && rc == 0)
        rc = scan_next(r, stack, &depth, &at);
    if (rc == 0 && depth > 0)
        return fail_at_end(r, "a list or object is not closed");
    return rc;
}

/* ---- JSON: scalars --------------------------------------------------------------------------- */

/* Skips whitespace and returns the next character. It returns NUL at the end and after an error, so
 * a sequence of steps needs only one check at its end. */
static char peek(jobq_reader *reader)
{
    while (reader->at < reader->n && is_space(reader->p[reader->at]))
        reader->at++;
    return (char)(reader->at < reader->n && !reader->code ? reader->p[reader->at] : '\0');
}

/* Returns the length that the first pass found for the container that is being opened. Call this
 * exactly once for each opening bracket, because the lengths are stored in that order. */
static uint32_t take_container_length(jobq_reader *reader)
{
    uint32_t count;

    memcpy(&count, reader->counts.p + reader->next_container++ * sizeof(count), sizeof(count));
    return count;
}

/* Consumes the character `c`. Returns false after an error. */
static bool expect(jobq_reader *reader, char c, const char *message)
{
    if (peek(reader) == c)
        reader->at++;
    else if (reader->at == reader->n)
        fail_at_end(reader, message);
    else
        malformed(reader, reader->at, message);
    return !reader->code;
}

static int decode_string(jobq_reader *reader, jobq__buf *buf, size_t from, size_t to)
{
    while (from < to) {
        const char *escape = memchr(reader->p + from, '\\', to - from);
        const size_t plain = escape ? (size_t)(escape - reader->p) - from : to - from;
        size_t len;

        jobq__buf_add(buf, reader->p + from, plain);
        from += plain;
        if (!escape)
            break;
        len = jobq__json_unescape(buf, escape, to - from);
        if (len == 0)
            return malformed(reader, from, "invalid escape sequence or unpaired surrogate");
        from += len;
    }
    return buf->failed ? fail_nomem(reader) : 0;
}

/* Reads a string literal into `token`, or fails with `message` if the next value is not a string.
 * Returns a negative error code, or where the token's text is:
 * - JOBQ__KEY_INPUT: in the input, because the string has no escapes.
 * - JOBQ__KEY_DECODED: at the end of `buf`, to which the unescaped text was appended. */
static int read_string(jobq_reader *reader, jobq__buf *buf, jobq_token *token, const char *message)
{
    const size_t start = buf->n;
    size_t from, to;
    bool escapes = false;

    if (!expect(reader, '"', message))
        return reader->code;
    from = reader->at; /* [from, to) is the text between the quotes */
    reader->at = skip_string(reader, from - 1);
    to = reader->at - 1;
    for (size_t i = from; i < to; i++) {
        if ((unsigned char)reader->p[i] < 0x20)
            return malformed(reader, i, "unescaped control character in a string");
        escapes |= reader->p[i] == '\\';
    }
    if (!jobq__utf8_valid(reader->p + from, to - from))
        return malformed(reader, from, "a string is not valid UTF-8");
    if (escapes && decode_string(reader, buf, from, to) < 0)
        return reader->code;
    token->kind = JOBQ_STR;
    token->as.text.p = escapes ? buf->p + start : reader->p + from;
    token->as.text.n = escapes ? buf->n - start : to - from;
    return escapes ? JOBQ__KEY_DECODED : JOBQ__KEY_INPUT;
}

static int parse_literal(jobq_reader *reader, jobq_token *token)
{
    static const struct {
        const char *literal;
        jobq_kind kind;
        bool value;
    } literals[] = {
        {"null", JOBQ_NIL, false}, {"true", JOBQ_BOOL, true}, {"false", JOBQ_BOOL, false}};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(literals); i++) {
        const size_t len = strlen(literals[i].literal);
        const size_t available = reader->n - reader->at < len ? reader->n - reader->at : len;

        if (memcmp(reader->p + reader->at, literals[i].literal, available) != 0)
            continue;
        if (available < len)
            return fail_at_end(reader, "incomplete literal");
        token->kind = literals[i].kind;
        token->as.boolean = literals[i].value;
        reader->at += len;
        return 0;
    }
    if (jobq__utf8_step((const char *)reader->p + reader->at, reader->n - reader->at) == 0)
        return malformed(reader, reader->at, "the text is not UTF-8");
    return malformed(reader, reader->at, "expected a JSON value");
}

static int parse_number(jobq_reader *reader, jobq_token *token)
{
    bool is_integer, is_truncated;
    const size_t at = reader->at;
    const size_t len =
        jobq__json_number_length(reader->p + at, reader->n - at, &is_integer, &is_truncated);

    if (len == 0)
        return is_truncated ? fail_at_end(reader, "incomplete number")
                            : malformed(reader, at, "invalid number");
    if (is_integer && !jobq__json_integer(reader->p + at, len, token))
        return malformed(reader, at,
                         "an integer outside -9223372036854775808 to 18446744073709551615");
    if (!is_integer) {
        token->kind = JOBQ_DOUBLE;
        jobq__buf_add(&reader->scratch, reader->p + at, len); /* strtod needs a terminating NUL */
        token->as.number = jobq__str_to_double(jobq__buf_text(&reader->scratch));
        if (reader->scratch.failed)
            return fail_nomem(reader);
        if (isinf(token->as.number))
            return malformed(reader, at, "a number outside the range of a double");
    }
    reader->at += len;
    return 0;
}

/* ---- JSON: tagged values --------------------------------------------------------------------- */

static bool text_equals(const char *text, size_t n, const char *word)
{
    return n == strlen(word) && memcmp(text, word, n) == 0;
}

static void decode_time(jobq_reader *reader, const char *text, size_t n, size_t at,
                        jobq_token *token)
{
    token->kind = JOBQ_TIME;
    if (!jobq__rfc3339_parse(text, n, &token->as.time))
        malformed(reader, at,
                  "\"$time\" needs an RFC 3339 time such as \"2026-11-30T10:00:00.123456Z\"");
}

static void decode_double(jobq_reader *reader, const char *text, size_t n, size_t at,
                          jobq_token *token)
{
    token->kind = JOBQ_DOUBLE;
    if (text_equals(text, n, "NaN"))
        token->as.number = (double)NAN;
    else if (text_equals(text, n, "Infinity"))
        token->as.number = HUGE_VAL;
    else if (text_equals(text, n, "-Infinity"))
        token->as.number = -HUGE_VAL;
    else
        malformed(reader, at, "\"$double\" needs \"NaN\", \"Infinity\" or \"-Infinity\"");
}

static void decode_bytes(jobq_reader *reader, const char *text, size_t n, size_t at,
                         jobq_token *token)
{
    /* The bytes go into reader->scratch. A string that had escapes is there already, and is decoded
     * in place. */
    if (text != reader->scratch.p && !jobq__buf_reserve(&reader->scratch, n + 1)) {
        fail_nomem(reader);
        return;
    }
    token->kind = JOBQ_BYTES;
    token->as.text.p = reader->scratch.p;
    if (!jobq__base64_decode(reader->scratch.p, text, n, &token->as.text.n))
        malformed(reader, at, "\"$bytes\" needs padded base64");
}

/* Parses the string and the closing brace after the key "$time", "$double" or "$bytes". */
static void parse_tagged_string(jobq_reader *reader, jobq_token *token, int tag)
{
    const size_t at = reader->at;
    const char *text;
    size_t n;

    jobq__buf_reset(&reader->scratch);
    if (read_string(reader, &reader->scratch, token,
                    "\"$bytes\", \"$time\" and \"$double\" need a string") < 0)
        return;
    text = token->as.text.p;
    n = token->as.text.n;
    if (tag == JOBQ__JSON_TAG_TIME)
        decode_time(reader, text, n, at, token);
    else if (tag == JOBQ__JSON_TAG_DOUBLE)
        decode_double(reader, text, n, at, token);
    else
        decode_bytes(reader, text, n, at, token);
    expect(reader, '}', "a '}' is missing");
}

static void enter_container(jobq_reader *reader, jobq_token *token, int frame_kind, uint32_t count,
                            size_t at)
{
    token->kind = frame_kind == JOBQ__FRAME_LIST ? JOBQ_LIST : JOBQ_MAP;
    token->as.count = count;
    push_frame(reader, frame_kind, count, at);
}

static void parse_list(jobq_reader *reader, jobq_token *token)
{
    const size_t at = reader->at++; /* consumes the '[' */

    enter_container(reader, token, JOBQ__FRAME_LIST, take_container_length(reader), at);
}

/* An object with exactly one key may be a tagged value, so that key is read ahead. */
static void parse_object(jobq_reader *reader, jobq_token *token)
{
    const size_t at = reader->at++; /* consumes the '{' */
    const uint32_t count = take_container_length(reader);
    int tag = JOBQ__JSON_TAG_NONE;

    if (count == 1 &&
        read_string(reader, &reader->scratch, token, "an object's key must be a string") >= 0)
        tag = jobq__json_tag(token->as.text.p, token->as.text.n);
    if (tag == JOBQ__JSON_TAG_NONE) {
        reader->at = at + 1; /* an ordinary map: go back to its first key */
        enter_container(reader, token, JOBQ__FRAME_MAP, count, at);
        return;
    }
    expect(reader, ':', "a ':' is missing after an object's key");
    if (tag != JOBQ__JSON_TAG_MAP)
        parse_tagged_string(reader, token, tag);
    else if (expect(reader, '[', "\"$map\" needs a list of [key, value] pairs"))
        enter_container(reader, token, JOBQ__FRAME_PAIRS, take_container_length(reader), at);
}

static void parse_value(jobq_reader *reader, jobq_token *token)
{
    const char c = peek(reader);

    if (reader->code)
        return;
    if (reader->at == reader->n)
        fail_at_end(reader, "a value is missing");
    else if (c == '{')
        parse_object(reader, token);
    else if (c == '[')
        parse_list(reader, token);
    else if (c == '"')
        read_string(reader, &reader->scratch, token, /* unused message */ "");
    else if (c == '-' || jobq__is_digit(c))
        parse_number(reader, token);
    else
        parse_literal(reader, token);
}

/* ---- JSON: keys and separators --------------------------------------------------------------- */

static const char wrong_pair[] = "a \"$map\" pair must have exactly a key and a value";

/* Consumes the punctuation before a key of a "$map": `[` for the first pair, and `],[` later. */
static void open_pair(jobq_reader *reader, const jobq__frame *frame)
{
    if (frame->begun) {
        expect(reader, ']', wrong_pair);
        expect(reader, ',', "a ',' is missing between two values");
    }
    if (!expect(reader, '[', "\"$map\" needs a list of [key, value] pairs"))
        return;
    if (take_container_length(reader) != 2)
        malformed(reader, reader->at - 1, wrong_pair);
}

/* Parses a map key with the punctuation before it, and rejects a duplicate. */
static void parse_key(jobq_reader *reader, const jobq__frame *frame, jobq_token *token)
{
    const bool is_pair = frame->kind == JOBQ__FRAME_PAIRS;
    const size_t decoded_at = reader->decoded_keys.n;
    int text_location = JOBQ__KEY_INPUT;
    size_t key_at, text_offset;
    bool is_string;

    if (is_pair)
        open_pair(reader, frame);
    else if (frame->begun)
        expect(reader, ',', "a ',' is missing between two values");

    is_string = peek(reader) == '"';
    key_at = reader->at;
    if (is_pair && !is_string)
        parse_value(reader, token); /* may be an integer; accept_key rejects other types */
    else
        text_location =
            read_string(reader, &reader->decoded_keys, token, "an object's key must be a string");
    if (reader->code)
        return;

    /* The duplicate check remembers a key by the offset of its text, which is either in
     * decoded_keys, or in the input after the opening quote. */
    text_offset = text_location == JOBQ__KEY_DECODED ? decoded_at : key_at + 1;
    accept_key(reader, token, text_location, text_offset, key_at);
}

static void parse_separator_and_value(jobq_reader *reader, const jobq__frame *frame,
                                      jobq_token *token)
{
    if (frame->kind == JOBQ__FRAME_MAP)
        expect(reader, ':', "a ':' is missing after an object's key");
    else if (frame->begun)
        expect(reader, ',', "a ',' is missing between two values");
    parse_value(reader, token);
}

static void leave_container(jobq_reader *reader, const jobq__frame *frame)
{
    if (frame->kind == JOBQ__FRAME_PAIRS && frame->begun)
        expect(reader, ']', wrong_pair);
    expect(reader, frame->kind == JOBQ__FRAME_MAP ? '}' : ']',
           "a ',' or closing bracket is missing");
    if (frame->kind == JOBQ__FRAME_PAIRS)
        expect(reader, '}', "a '}' is missing");
    pop_frame(reader);
}

static int expect_end(jobq_reader *reader)
{
    peek(reader); /* skips trailing whitespace */
    if (reader->at < reader->n)
        fail(reader, JOBQ_PROBLEM_TRAILING, reader->at, "unexpected characters after the value");
    return reader->code;
}

static void parse_next_in_container(jobq_reader *reader, jobq__frame *frame, jobq_token *token)
{
    if (wants_key(frame))
        parse_key(reader, frame, token);
    else
        parse_separator_and_value(reader, frame, token);
    frame->left--;
    frame->begun = true;
}

static int next_json(jobq_reader *reader, jobq_token *token)
{
    jobq_token t = {0};

    jobq__buf_reset(&reader->scratch);
    while (reader->depth && reader->frames[reader->depth - 1].left == 0)
        leave_container(reader, &reader->frames[reader->depth - 1]);
    if (reader->depth)
        parse_next_in_container(reader, &reader->frames[reader->depth - 1], &t);
    else if (reader->begun) /* the top-level value is complete */
        return expect_end(reader);
    else if (count_elements(reader) == 0)
        parse_value(reader, &t);
    if (reader->code)
        return reader->code;
    reader->begun = true;
    *token = t;
    return 1;
}

/* ---- either format --------------------------------------------------------------------------- */

int jobq__reader_step(jobq_reader *reader, jobq_token *token)
{
    if (reader->code)
        return report_error(reader);
    if (reader->n > UINT32_MAX)
        return malformed(reader, 0, "longer than 4294967295 bytes");
    return reader->format == JOBQ_FORMAT_JSON ? next_json(reader, token)
                                              : next_msgpack(reader, token);
}

int jobq_reader_next(jobq_reader *reader, jobq_token *token)
{
    jobq__error_clear();
    return jobq__reader_step(reader, token);
}

/* MessagePack bodies with small maps need no allocation. */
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
