/* SPDX-License-Identifier: MIT
 *
 * The streaming JSON reader. It produces the same tokens as the MessagePack reader, in which a list
 * or map starts with its length. A first pass (json_count.c) therefore counts the elements. It also
 * ensures that all brackets match and all strings are closed.
 *
 * The input is reader->p[0 .. n), and reader->at is the current offset. reader->code keeps the
 * first error. After an error, peek() finds no more input, so a sequence of steps needs only one
 * check at its end.
 */
#include <jobqueue/sys/array.h>
#include <math.h>
#include <string.h>

#include "payload/json_reader.h"
#include "payload/json_text.h"
#include "util/str.h"

/* Skips whitespace and returns the next character. It returns NUL at the end and after an error, so
 * a sequence of steps needs only one check at its end. */
static char peek(jobq_reader *reader)
{
    while (reader->at < reader->n && jobq__json_is_space(reader->p[reader->at]))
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
            return jobq__json_malformed(reader, from,
                                        "invalid escape sequence or unpaired surrogate");
        from += len;
    }
    return buf->failed ? jobq__reader_nomem(reader) : 0;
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
            return jobq__json_truncated(reader, "incomplete literal");
        token->kind = literals[i].kind;
        token->as.boolean = literals[i].value;
        reader->at += len;
        return 0;
    }
    return jobq__json_malformed(reader, reader->at, "expected a JSON value");
}

static int parse_number(jobq_reader *reader, jobq_token *token)
{
    bool is_integer, truncated;
    const size_t at = reader->at;
    const size_t len =
        jobq__json_number_length(reader->p + at, reader->n - at, &is_integer, &truncated);

    if (len == 0)
        return truncated ? jobq__json_truncated(reader, "incomplete number")
                         : jobq__json_malformed(reader, at, "invalid number");
    if (is_integer && !jobq__json_integer(reader->p + at, len, token))
        return jobq__json_malformed(
            reader, at, "an integer outside -9223372036854775808 to 18446744073709551615");
    if (!is_integer) {
        token->kind = JOBQ_DOUBLE;
        jobq__buf_add(&reader->scratch, reader->p + at, len); /* strtod needs a terminating NUL */
        token->as.number = jobq__str_to_double(jobq__buf_text(&reader->scratch));
        if (reader->scratch.failed)
            return jobq__reader_nomem(reader);
        if (isinf(token->as.number))
            return jobq__json_malformed(reader, at, "a number outside the range of a double");
    }
    reader->at += len;
    return 0;
}

/* ---- tagged values: objects with one special key --------------------------------------------- */

static bool text_equals(const char *text, size_t n, const char *word)
{
    return n == strlen(word) && memcmp(text, word, n) == 0;
}

static void decode_time(jobq_reader *reader, const char *text, size_t n, size_t at,
                        jobq_token *token)
{
    token->kind = JOBQ_TIME;
    if (!jobq__rfc3339_parse(text, n, &token->as.time))
        jobq__json_malformed(
            reader, at, "\"$time\" needs an RFC 3339 time such as \"2026-11-30T10:00:00.123456Z\"");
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
        jobq__json_malformed(reader, at,
                             "\"$double\" needs \"NaN\", \"Infinity\" or \"-Infinity\"");
}

static void decode_bytes(jobq_reader *reader, const char *text, size_t n, size_t at,
                         jobq_token *token)
{
    /* The bytes go into reader->scratch. A string that had escapes is there already, and is decoded
     * in place. */
    if (text != reader->scratch.p && !jobq__buf_reserve(&reader->scratch, n + 1)) {
        jobq__reader_nomem(reader);
        return;
    }
    token->kind = JOBQ_BYTES;
    token->as.text.p = reader->scratch.p;
    if (!jobq__base64_decode(reader->scratch.p, text, n, &token->as.text.n))
        jobq__json_malformed(reader, at, "\"$bytes\" needs padded base64");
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
    jobq__reader_enter(reader, frame_kind, count, at);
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
        jobq__json_truncated(reader, "a value is missing");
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

/* ---- keys and separators --------------------------------------------------------------------- */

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
        jobq__json_malformed(reader, reader->at - 1, wrong_pair);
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
        parse_value(reader, token); /* may be an integer; jobq__reader_key rejects other types */
    else
        text_location =
            read_string(reader, &reader->decoded_keys, token, "an object's key must be a string");
    if (reader->code)
        return;

    /* The duplicate check remembers a key by the offset of its text, which is either in
     * decoded_keys, or in the input after the opening quote. */
    text_offset = text_location == JOBQ__KEY_DECODED ? decoded_at : key_at + 1;
    jobq__reader_key(reader, token, text_location, text_offset, key_at);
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
    jobq__reader_leave(reader);
}

static int expect_end(jobq_reader *reader)
{
    peek(reader); /* skips trailing whitespace */
    if (reader->at < reader->n)
        jobq__reader_fail(reader, JOBQ_PROBLEM_TRAILING, reader->at,
                          "unexpected characters after the value");
    return reader->code;
}

static void parse_next_in_container(jobq_reader *reader, jobq__frame *frame, jobq_token *token)
{
    if (jobq__frame_wants_key(frame))
        parse_key(reader, frame, token);
    else
        parse_separator_and_value(reader, frame, token);
    frame->left--;
    frame->begun = true;
}

int jobq__json_next(jobq_reader *reader, jobq_token *token)
{
    jobq_token t = {0};

    jobq__buf_reset(&reader->scratch);
    while (reader->depth && reader->frames[reader->depth - 1].left == 0)
        leave_container(reader, &reader->frames[reader->depth - 1]);
    if (reader->depth)
        parse_next_in_container(reader, &reader->frames[reader->depth - 1], &t);
    else if (reader->begun) /* the top-level value is complete */
        return expect_end(reader);
    else if (jobq__json_count(reader) == 0)
        parse_value(reader, &t);
    if (reader->code)
        return reader->code;
    reader->begun = true;
    *token = t;
    return 1;
}
