/* SPDX-License-Identifier: MIT
 *
 * The streaming JSON reader. It produces the same tokens as the MessagePack reader, using the
 * container lengths computed by json_count.c. The reader keeps its first error, and peek() then
 * finds no more input, so a sequence of steps needs only one check at its end.
 */
#include <jobqueue/sys/array.h>
#include <math.h>
#include <string.h>

#include "payload/json_reader.h"
#include "payload/json_text.h"
#include "util/str.h"

/* Skips whitespace and returns the next character, or NUL at the end and after an error. */
static char peek(jobq_reader *r)
{
    while (r->at < r->n && jobq__json_is_space(r->p[r->at]))
        r->at++;
    return (char)(r->at < r->n && !r->code ? r->p[r->at] : '\0');
}

static uint32_t next_count(jobq_reader *r)
{
    uint32_t count;

    memcpy(&count, r->counts.p + r->bracket++ * sizeof(count), sizeof(count));
    return count;
}

/* ---- scalars --------------------------------------------------------------------------------- */

/* Consumes the character `c`. Returns false after an error. */
static bool expect(jobq_reader *r, char c, const char *message)
{
    if (peek(r) == c)
        r->at++;
    else if (r->at == r->n)
        jobq__json_truncated(r, message);
    else
        jobq__json_malformed(r, r->at, message);
    return !r->code;
}

/* Unescapes r->p[from .. to) and appends it to `buf`. */
static int decode_string(jobq_reader *r, jobq__buf *buf, size_t from, size_t to)
{
    while (from < to) {
        const char *escape = memchr(r->p + from, '\\', to - from);
        size_t plain = escape ? (size_t)(escape - r->p) - from : to - from, len;

        jobq__buf_add(buf, r->p + from, plain);
        from += plain;
        if (!escape)
            break;
        len = jobq__json_unescape(buf, escape, to - from);
        if (len == 0)
            return jobq__json_malformed(r, from, "invalid escape sequence or unpaired surrogate");
        from += len;
    }
    return buf->failed ? jobq__reader_nomem(r) : 0;
}

/* Reads a string literal into `t`, decoded into `buf` if it has escapes. Returns where its text is:
 * JOBQ__KEY_INPUT or JOBQ__KEY_DECODED, or an error code. */
static int read_string(jobq_reader *r, jobq__buf *buf, jobq_token *t, const char *message)
{
    const size_t start = buf->n;
    size_t from, to;
    bool escapes = false;

    if (!expect(r, '"', message))
        return r->code;
    from = r->at;
    r->at = jobq__json_skip_string(r, from - 1);
    to = r->at - 1;
    for (size_t i = from; i < to; i++) {
        if ((unsigned char)r->p[i] < 0x20)
            return jobq__json_malformed(r, i, "unescaped control character in a string");
        escapes |= r->p[i] == '\\';
    }
    if (!jobq__utf8_valid(r->p + from, to - from))
        return jobq__json_malformed(r, from, "a string is not valid UTF-8");
    if (escapes && decode_string(r, buf, from, to) < 0)
        return r->code;
    t->kind = JOBQ_STR;
    t->as.text.p = escapes ? buf->p + start : r->p + from;
    t->as.text.n = escapes ? buf->n - start : to - from;
    return escapes ? JOBQ__KEY_DECODED : JOBQ__KEY_INPUT;
}

static int parse_literal(jobq_reader *r, jobq_token *t)
{
    static const struct {
        const char *literal;
        jobq_kind kind;
        bool value;
    } literals[] = {
        {"null", JOBQ_NIL, false}, {"true", JOBQ_BOOL, true}, {"false", JOBQ_BOOL, false}};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(literals); i++) {
        size_t len = strlen(literals[i].literal),
               available = r->n - r->at < len ? r->n - r->at : len;

        if (memcmp(r->p + r->at, literals[i].literal, available) != 0)
            continue;
        if (available < len)
            return jobq__json_truncated(r, "incomplete literal");
        t->kind = literals[i].kind;
        t->as.boolean = literals[i].value;
        r->at += len;
        return 0;
    }
    return jobq__json_malformed(r, r->at, "expected a JSON value");
}

static int parse_number(jobq_reader *r, jobq_token *t)
{
    bool is_integer, truncated;
    size_t at = r->at,
           len = jobq__json_number_length(r->p + at, r->n - at, &is_integer, &truncated);

    if (len == 0)
        return truncated ? jobq__json_truncated(r, "incomplete number")
                         : jobq__json_malformed(r, at, "invalid number");
    if (is_integer && !jobq__json_integer(r->p + at, len, t))
        return jobq__json_malformed(
            r, at, "an integer outside -9223372036854775808 to 18446744073709551615");
    if (!is_integer) {
        t->kind = JOBQ_DOUBLE;
        jobq__buf_add(&r->scratch, r->p + at, len); /* strtod needs a terminating NUL */
        t->as.number = jobq__str_to_double(jobq__buf_text(&r->scratch));
        if (r->scratch.failed)
            return jobq__reader_nomem(r);
        if (isinf(t->as.number))
            return jobq__json_malformed(r, at, "a number outside the range of a double");
    }
    r->at += len;
    return 0;
}

/* ---- tagged values: objects with one special key --------------------------------------------- */

static bool decode_double(const char *p, size_t n, double *out)
{
    *out = n == strlen("NaN") ? (double)NAN : n == strlen("Infinity") ? HUGE_VAL : -HUGE_VAL;
    return jobq__str_list_contains("NaN Infinity -Infinity", p, n);
}

static void parse_tagged_string(jobq_reader *r, jobq_token *t, int tag)
{
    const size_t at = r->at;
    const char *text;
    size_t n;

    jobq__buf_reset(&r->scratch);
    if (read_string(r, &r->scratch, t, "\"$bytes\", \"$time\" and \"$double\" need a string") < 0)
        return;
    text = t->as.text.p;
    n = t->as.text.n;
    if (tag == JOBQ__JSON_TAG_TIME) {
        t->kind = JOBQ_TIME;
        if (!jobq__rfc3339_parse(text, n, &t->as.time))
            jobq__json_malformed(
                r, at, "\"$time\" needs an RFC 3339 time such as \"2026-11-30T10:00:00.123456Z\"");
    } else if (tag == JOBQ__JSON_TAG_DOUBLE) {
        t->kind = JOBQ_DOUBLE;
        if (!decode_double(text, n, &t->as.number))
            jobq__json_malformed(r, at, "\"$double\" needs \"NaN\", \"Infinity\" or \"-Infinity\"");
    } else if (text != r->scratch.p && !jobq__buf_reserve(&r->scratch, n + 1)) {
        jobq__reader_nomem(r);
    } else { /* a text that had escapes is decoded in place */
        t->kind = JOBQ_BYTES;
        t->as.text.p = r->scratch.p;
        if (!jobq__base64_decode(r->scratch.p, text, n, &t->as.text.n))
            jobq__json_malformed(r, at, "\"$bytes\" needs padded base64");
    }
    expect(r, '}', "a '}' is missing");
}

static void enter_container(jobq_reader *r, jobq_token *t, int frame, uint32_t count, size_t at)
{
    t->kind = frame == JOBQ__FRAME_LIST ? JOBQ_LIST : JOBQ_MAP;
    t->as.count = count;
    jobq__reader_enter(r, frame, count, at);
}

static void parse_object(jobq_reader *r, jobq_token *t, size_t at)
{
    const uint32_t count = next_count(r);
    int tag = JOBQ__JSON_TAG_NONE;

    if (count == 1 && read_string(r, &r->scratch, t, "an object's key must be a string") >= 0)
        tag = jobq__json_tag(t->as.text.p, t->as.text.n);
    if (tag == JOBQ__JSON_TAG_NONE) {
        r->at = at + 1;
        enter_container(r, t, JOBQ__FRAME_MAP, count, at);
        return;
    }
    expect(r, ':', "a ':' is missing after an object's key");
    if (tag != JOBQ__JSON_TAG_MAP)
        parse_tagged_string(r, t, tag);
    else if (expect(r, '[', "\"$map\" needs a list of [key, value] pairs"))
        enter_container(r, t, JOBQ__FRAME_PAIRS, next_count(r), at);
}

static void parse_value(jobq_reader *r, jobq_token *t)
{
    const char c = peek(r);

    if (r->code || r->at == r->n)
        jobq__json_truncated(r, "a value is missing");
    else if (c == '{')
        parse_object(r, t, r->at++);
    else if (c == '[')
        enter_container(r, t, JOBQ__FRAME_LIST, next_count(r), r->at++);
    else if (c == '"')
        read_string(r, &r->scratch, t, "");
    else if (c == '-' || jobq__is_digit(c))
        parse_number(r, t);
    else
        parse_literal(r, t);
}

/* ---- keys and separators --------------------------------------------------------------------- */

static const char wrong_pair[] = "a \"$map\" pair must have exactly a key and a value";

static void parse_key(jobq_reader *r, const jobq__frame *f, jobq_token *t)
{
    const bool is_pair = f->kind == JOBQ__FRAME_PAIRS;
    const size_t decoded_at = r->decoded_keys.n;
    int base = JOBQ__KEY_INPUT;
    size_t at;
    char first;

    if (is_pair && f->begun)
        expect(r, ']', wrong_pair);
    if (f->begun)
        expect(r, ',', "a ',' is missing between two values");
    if (is_pair && expect(r, '[', "\"$map\" needs a list of [key, value] pairs") &&
        next_count(r) != 2)
        jobq__json_malformed(r, r->at - 1, wrong_pair);
    first = peek(r);
    at = r->at;
    if (is_pair && first != '"')
        parse_value(r, t); /* jobq__reader_key accepts only an integer */
    else
        base = read_string(r, &r->decoded_keys, t, "an object's key must be a string");
    if (!r->code)
        jobq__reader_key(r, t, base, base == JOBQ__KEY_DECODED ? decoded_at : at + 1, at);
}

static void parse_item(jobq_reader *r, const jobq__frame *f, jobq_token *t)
{
    if (f->kind == JOBQ__FRAME_MAP)
        expect(r, ':', "a ':' is missing after an object's key");
    else if (f->begun)
        expect(r, ',', "a ',' is missing between two values");
    parse_value(r, t);
}

static void leave_container(jobq_reader *r, const jobq__frame *f)
{
    if (f->kind == JOBQ__FRAME_PAIRS && f->begun)
        expect(r, ']', wrong_pair);
    expect(r, f->kind == JOBQ__FRAME_MAP ? '}' : ']', "a ',' or closing bracket is missing");
    if (f->kind == JOBQ__FRAME_PAIRS)
        expect(r, '}', "a '}' is missing");
    jobq__reader_leave(r);
}

static int finish(jobq_reader *r)
{
    peek(r);
    if (r->at < r->n)
        jobq__reader_fail(r, JOBQ_PROBLEM_TRAILING, r->at, "unexpected characters after the value");
    return r->code;
}

static void next_inside(jobq_reader *r, jobq__frame *f, jobq_token *t)
{
    if (jobq__frame_wants_key(f))
        parse_key(r, f, t);
    else
        parse_item(r, f, t);
    f->left--;
    f->begun = true;
}

int jobq__json_next(jobq_reader *r, jobq_token *token)
{
    jobq_token t = {0};

    jobq__buf_reset(&r->scratch);
    while (r->depth && r->frames[r->depth - 1].left == 0)
        leave_container(r, &r->frames[r->depth - 1]);
    if (r->depth)
        next_inside(r, &r->frames[r->depth - 1], &t);
    else if (r->begun)
        return finish(r);
    else if (jobq__json_count(r) == 0)
        parse_value(r, &t);
    if (r->code)
        return r->code;
    r->begun = true;
    *token = t;
    return 1;
}
