/* SPDX-License-Identifier: MIT
 *
 * The streaming JSON reader. It produces the same tokens as the MessagePack reader, using the
 * container lengths computed by json_count.c. The reader keeps its first error, and peek() then
 * finds no more input, so a sequence of steps needs only one check at its end.
 *
 * Types that JSON lacks are written as tagged values, which are objects with one special key:
 * {"$bytes": BASE64}, {"$time": RFC_3339}, {"$double": "NaN"} and {"$map": [[KEY, VALUE], ...]}. A
 * frame is a list or map that has been opened and not yet closed.
 */
#include <jobqueue/sys/array.h>
#include <math.h>
#include <string.h>

#include "payload/json_reader.h"
#include "payload/json_text.h"
#include "util/str.h"

/* Skips whitespace and returns the next character, or NUL at the end and after an error. */
static char peek(jobq_reader *reader)
{
    while (reader->at < reader->n && jobq__json_is_space(reader->p[reader->at]))
        reader->at++;
    return (char)(reader->at < reader->n && !reader->code ? reader->p[reader->at] : '\0');
}

/* Returns the length that json_count.c found for the container that is being opened. Call this
 * exactly once for each opening bracket, because the lengths are stored in that order. */
static uint32_t take_container_length(jobq_reader *reader)
{
    uint32_t count;

    memcpy(&count, reader->counts.p + reader->bracket++ * sizeof(count), sizeof(count));
    return count;
}

/* ---- scalars --------------------------------------------------------------------------------- */

/* Consumes the character `c`. Returns false after an error. */
static bool expect(jobq_reader *reader, char c, const char *message)
{
    if (peek(reader) == c)
        reader->at++;
    else if (reader->at == reader->n)
        jobq__json_truncated(reader, message);
    else
        jobq__json_malformed(reader, reader->at, message);
    return !reader->code;
}

/* Unescapes reader->p[from .. to) and appends it to `buf`. */
static int decode_string(jobq_reader *reader, jobq__buf *buf, size_t from, size_t to)
{
    while (from < to) {
        const char *escape = memchr(reader->p + from, '\\', to - from);
        size_t plain = escape ? (size_t)(escape - reader->p) - from : to - from, len;

        jobq__buf_add(buf, reader->p + from, plain);
        from += plain;
        if (!escape)
            break;
        len = jobq__json_unescape(buf, escape, to - from);
        if (len == 0)
            return jobq__json_malformed(reader, from,
                                        "invalid escape sequence or unpaired surrogate");
        from += len;
    }
    return buf->failed ? jobq__reader_nomem(reader) : 0;
}

/* Reads a string literal into `t`. Without escapes, `t` points into the input and the result is
 * JOBQ__KEY_INPUT. With escapes, the text is appended to `buf` and the result is JOBQ__KEY_DECODED.
 * A negative result is an error code. `message` is the error for a value that is not a string. */
static int read_string(jobq_reader *reader, jobq__buf *buf, jobq_token *t, const char *message)
{
    const size_t start = buf->n;
    size_t from, to;
    bool escapes = false;

    if (!expect(reader, '"', message))
        return reader->code;
    from = reader->at;
    reader->at = jobq__json_skip_string(reader, from - 1);
    to = reader->at - 1;
    for (size_t i = from; i < to; i++) {
        if ((unsigned char)reader->p[i] < 0x20)
            return jobq__json_malformed(reader, i, "unescaped control character in a string");
        escapes |= reader->p[i] == '\\';
    }
    if (!jobq__utf8_valid(reader->p + from, to - from))
        return jobq__json_malformed(reader, from, "a string is not valid UTF-8");
    if (escapes && decode_string(reader, buf, from, to) < 0)
        return reader->code;
    t->kind = JOBQ_STR;
    t->as.text.p = escapes ? buf->p + start : reader->p + from;
    t->as.text.n = escapes ? buf->n - start : to - from;
    return escapes ? JOBQ__KEY_DECODED : JOBQ__KEY_INPUT;
}

static int parse_literal(jobq_reader *reader, jobq_token *t)
{
    static const struct {
        const char *literal;
        jobq_kind kind;
        bool value;
    } literals[] = {
        {"null", JOBQ_NIL, false}, {"true", JOBQ_BOOL, true}, {"false", JOBQ_BOOL, false}};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(literals); i++) {
        size_t len = strlen(literals[i].literal),
               available = reader->n - reader->at < len ? reader->n - reader->at : len;

        if (memcmp(reader->p + reader->at, literals[i].literal, available) != 0)
            continue;
        if (available < len)
            return jobq__json_truncated(reader, "incomplete literal");
        t->kind = literals[i].kind;
        t->as.boolean = literals[i].value;
        reader->at += len;
        return 0;
    }
    return jobq__json_malformed(reader, reader->at, "expected a JSON value");
}

static int parse_number(jobq_reader *reader, jobq_token *t)
{
    bool is_integer, truncated;
    size_t at = reader->at,
           len = jobq__json_number_length(reader->p + at, reader->n - at, &is_integer, &truncated);

    if (len == 0)
        return truncated ? jobq__json_truncated(reader, "incomplete number")
                         : jobq__json_malformed(reader, at, "invalid number");
    if (is_integer && !jobq__json_integer(reader->p + at, len, t))
        return jobq__json_malformed(
            reader, at, "an integer outside -9223372036854775808 to 18446744073709551615");
    if (!is_integer) {
        t->kind = JOBQ_DOUBLE;
        jobq__buf_add(&reader->scratch, reader->p + at, len); /* strtod needs a terminating NUL */
        t->as.number = jobq__str_to_double(jobq__buf_text(&reader->scratch));
        if (reader->scratch.failed)
            return jobq__reader_nomem(reader);
        if (isinf(t->as.number))
            return jobq__json_malformed(reader, at, "a number outside the range of a double");
    }
    reader->at += len;
    return 0;
}

/* ---- tagged values: objects with one special key --------------------------------------------- */

/* Converts "NaN", "Infinity" or "-Infinity", which differ in length. Returns false for other
 * text. */
static bool decode_double(const char *p, size_t n, double *out)
{
    if (n == strlen("NaN"))
        *out = (double)NAN;
    else
        *out = n == strlen("Infinity") ? HUGE_VAL : -HUGE_VAL;
    return jobq__str_list_contains("NaN Infinity -Infinity", p, n);
}

/* Parses the string and the closing brace after the key "$time", "$double" or "$bytes". */
static void parse_tagged_string(jobq_reader *reader, jobq_token *t, int tag)
{
    const size_t at = reader->at;
    const char *text;
    size_t n;

    jobq__buf_reset(&reader->scratch);
    if (read_string(reader, &reader->scratch, t,
                    "\"$bytes\", \"$time\" and \"$double\" need a string") < 0)
        return;
    text = t->as.text.p;
    n = t->as.text.n;
    if (tag == JOBQ__JSON_TAG_TIME) {
        t->kind = JOBQ_TIME;
        if (!jobq__rfc3339_parse(text, n, &t->as.time))
            jobq__json_malformed(
                reader, at,
                "\"$time\" needs an RFC 3339 time such as \"2026-11-30T10:00:00.123456Z\"");
    } else if (tag == JOBQ__JSON_TAG_DOUBLE) {
        t->kind = JOBQ_DOUBLE;
        if (!decode_double(text, n, &t->as.number))
            jobq__json_malformed(reader, at,
                                 "\"$double\" needs \"NaN\", \"Infinity\" or \"-Infinity\"");
    } else if (text != reader->scratch.p && !jobq__buf_reserve(&reader->scratch, n + 1)) {
        jobq__reader_nomem(reader);
    } else { /* "$bytes" is decoded into scratch, in place if the text is already there */
        t->kind = JOBQ_BYTES;
        t->as.text.p = reader->scratch.p;
        if (!jobq__base64_decode(reader->scratch.p, text, n, &t->as.text.n))
            jobq__json_malformed(reader, at, "\"$bytes\" needs padded base64");
    }
    expect(reader, '}', "a '}' is missing");
}

static void enter_container(jobq_reader *reader, jobq_token *t, int frame, uint32_t count,
                            size_t at)
{
    t->kind = frame == JOBQ__FRAME_LIST ? JOBQ_LIST : JOBQ_MAP;
    t->as.count = count;
    jobq__reader_enter(reader, frame, count, at);
}

/* Parses the object whose brace is at `at`. If it has only one key, that is read ahead to find out
 * whether the object is a tagged value. */
static void parse_object(jobq_reader *reader, jobq_token *t, size_t at)
{
    const uint32_t count = take_container_length(reader);
    int tag = JOBQ__JSON_TAG_NONE;

    if (count == 1 &&
        read_string(reader, &reader->scratch, t, "an object's key must be a string") >= 0)
        tag = jobq__json_tag(t->as.text.p, t->as.text.n);
    if (tag == JOBQ__JSON_TAG_NONE) {
        reader->at = at + 1; /* an ordinary map: go back to its first key */
        enter_container(reader, t, JOBQ__FRAME_MAP, count, at);
        return;
    }
    expect(reader, ':', "a ':' is missing after an object's key");
    if (tag != JOBQ__JSON_TAG_MAP)
        parse_tagged_string(reader, t, tag);
    else if (expect(reader, '[', "\"$map\" needs a list of [key, value] pairs"))
        enter_container(reader, t, JOBQ__FRAME_PAIRS, take_container_length(reader), at);
}

static void parse_value(jobq_reader *reader, jobq_token *t)
{
    const char c = peek(reader);

    if (reader->code || reader->at == reader->n)
        jobq__json_truncated(reader, "a value is missing");
    else if (c == '{')
        parse_object(reader, t, reader->at++);
    else if (c == '[')
        enter_container(reader, t, JOBQ__FRAME_LIST, take_container_length(reader), reader->at++);
    else if (c == '"')
        read_string(reader, &reader->scratch, t, "");
    else if (c == '-' || jobq__is_digit(c))
        parse_number(reader, t);
    else
        parse_literal(reader, t);
}

/* ---- keys and separators --------------------------------------------------------------------- */

static const char wrong_pair[] = "a \"$map\" pair must have exactly a key and a value";

/* Parses a map key with the punctuation before it, and rejects a duplicate. In a "$map", that
 * punctuation closes the previous pair and opens the next. */
static void parse_key(jobq_reader *reader, const jobq__frame *f, jobq_token *t)
{
    const bool is_pair = f->kind == JOBQ__FRAME_PAIRS;
    const size_t decoded_at = reader->decoded_keys.n;
    int base = JOBQ__KEY_INPUT;
    size_t at;
    char first;

    if (is_pair && f->begun)
        expect(reader, ']', wrong_pair);
    if (f->begun)
        expect(reader, ',', "a ',' is missing between two values");
    if (is_pair && expect(reader, '[', "\"$map\" needs a list of [key, value] pairs") &&
        take_container_length(reader) != 2)
        jobq__json_malformed(reader, reader->at - 1, wrong_pair);
    first = peek(reader);
    at = reader->at;
    if (is_pair && first != '"')
        parse_value(reader, t); /* jobq__reader_key accepts only an integer */
    else
        base = read_string(reader, &reader->decoded_keys, t, "an object's key must be a string");
    /* The duplicate check needs the offset of the key's text, which is either in decoded_keys, or
     * in the input after the opening quote. */
    if (!reader->code)
        jobq__reader_key(reader, t, base, base == JOBQ__KEY_DECODED ? decoded_at : at + 1, at);
}

static void parse_separator_and_value(jobq_reader *reader, const jobq__frame *f, jobq_token *t)
{
    if (f->kind == JOBQ__FRAME_MAP)
        expect(reader, ':', "a ':' is missing after an object's key");
    else if (f->begun)
        expect(reader, ',', "a ',' is missing between two values");
    parse_value(reader, t);
}

static void leave_container(jobq_reader *reader, const jobq__frame *f)
{
    if (f->kind == JOBQ__FRAME_PAIRS && f->begun)
        expect(reader, ']', wrong_pair);
    expect(reader, f->kind == JOBQ__FRAME_MAP ? '}' : ']', "a ',' or closing bracket is missing");
    if (f->kind == JOBQ__FRAME_PAIRS)
        expect(reader, '}', "a '}' is missing");
    jobq__reader_leave(reader);
}

static int expect_end(jobq_reader *reader)
{
    peek(reader);
    if (reader->at < reader->n)
        jobq__reader_fail(reader, JOBQ_PROBLEM_TRAILING, reader->at,
                          "unexpected characters after the value");
    return reader->code;
}

static void parse_next_in_container(jobq_reader *reader, jobq__frame *f, jobq_token *t)
{
    if (jobq__frame_wants_key(f))
        parse_key(reader, f, t);
    else
        parse_separator_and_value(reader, f, t);
    f->left--;
    f->begun = true;
}

/* Returns 1 with the next token, 0 at the end, or an error code. The first call also runs the
 * counting pass. */
int jobq__json_next(jobq_reader *reader, jobq_token *token)
{
    jobq_token t = {0};

    jobq__buf_reset(&reader->scratch);
    while (reader->depth && reader->frames[reader->depth - 1].left == 0)
        leave_container(reader, &reader->frames[reader->depth - 1]);
    if (reader->depth)
        parse_next_in_container(reader, &reader->frames[reader->depth - 1], &t);
    else if (reader->begun)
        return expect_end(reader);
    else if (jobq__json_count(reader) == 0)
        parse_value(reader, &t);
    if (reader->code)
        return reader->code;
    reader->begun = true;
    *token = t;
    return 1;
}
