/* SPDX-License-Identifier: MIT
 *
 * The streaming JSON reader. It produces the same tokens as the MessagePack reader, using the
 * container lengths computed by json_count.c.
 */
#include <jobqueue/sys/array.h>
#include <math.h>
#include <string.h>

#include "payload/json_reader.h"
#include "payload/json_text.h"
#include "util/str.h"

static void skip_whitespace(jobq_reader *r)
{
    while (r->at < r->n && jobq__json_is_space(r->p[r->at]))
        r->at++;
}

static uint32_t next_count(jobq_reader *r)
{
    uint32_t count;

    memcpy(&count, r->counts.p + r->bracket++ * sizeof(count), sizeof(count));
    return count;
}

/* ---- scalars --------------------------------------------------------------------------------- */

static int expect(jobq_reader *r, char c, const char *message)
{
    skip_whitespace(r);
    if (r->at == r->n)
        return jobq__json_truncated(r, message);
    if (r->p[r->at] != c)
        return jobq__json_malformed(r, r->at, message);
    r->at++;
    return 0;
}

typedef struct {
    const char *p;
    size_t n, offset;
    int base; /* JOBQ__KEY_INPUT, or JOBQ__KEY_DECODED if the string had escapes */
} json_string;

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

/* The string literal at r->at, decoded into buf if it has escapes. */
static int read_string(jobq_reader *r, jobq__buf *buf, json_string *out)
{
    size_t from = r->at + 1, end = jobq__json_skip_string(r, r->at), to = end - 1, start = buf->n;
    bool escapes = false;
    int rc;

    for (size_t i = from; i < to; i++) {
        if ((unsigned char)r->p[i] < 0x20)
            return jobq__json_malformed(r, i, "unescaped control character in a string");
        escapes |= r->p[i] == '\\';
    }
    if (!jobq__utf8_valid(r->p + from, to - from))
        return jobq__json_malformed(r, from, "a string is not valid UTF-8");
    if (escapes) {
        rc = decode_string(r, buf, from, to);
        if (rc < 0)
            return rc;
        *out = (json_string){buf->p + start, buf->n - start, start, JOBQ__KEY_DECODED};
    } else {
        *out = (json_string){r->p + from, to - from, from, JOBQ__KEY_INPUT};
    }
    r->at = end;
    return 0;
}

static int expect_string(jobq_reader *r, jobq__buf *buf, json_string *out, const char *message)
{
    skip_whitespace(r);
    if (r->at == r->n)
        return jobq__json_truncated(r, message);
    if (r->p[r->at] != '"')
        return jobq__json_malformed(r, r->at, message);
    return read_string(r, buf, out);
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

static int decode_bytes(jobq_reader *r, const json_string *text, jobq_token *t, size_t at)
{
    size_t start = r->scratch.n;

    if (text->base == JOBQ__KEY_INPUT) {
        jobq__buf_reserve(&r->scratch, text->n + 1);
        if (r->scratch.failed)
            return jobq__reader_nomem(r);
    } else {
        start = text->offset;
    }
    t->kind = JOBQ_BYTES;
    t->as.text.p = r->scratch.p + start;
    if (!jobq__base64_decode(r->scratch.p + start, text->p, text->n, &t->as.text.n))
        return jobq__json_malformed(r, at, "\"$bytes\" needs padded base64");
    return 0;
}

static int decode_time(jobq_reader *r, const json_string *text, jobq_token *t, size_t at)
{
    t->kind = JOBQ_TIME;
    if (!jobq__rfc3339_parse(text->p, text->n, &t->as.time))
        return jobq__json_malformed(
            r, at, "\"$time\" needs an RFC 3339 time such as \"2026-11-30T10:00:00.123456Z\"");
    return 0;
}

static int decode_double(jobq_reader *r, const json_string *text, jobq_token *t, size_t at)
{
    static const struct {
        const char *literal;
        double value;
    } literals[] = {
        {"NaN", __builtin_nan("")}, {"Infinity", __builtin_inf()}, {"-Infinity", -__builtin_inf()}};

    t->kind = JOBQ_DOUBLE;
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(literals); i++) {
        if (strlen(literals[i].literal) == text->n &&
            !memcmp(literals[i].literal, text->p, text->n)) {
            t->as.number = literals[i].value;
            return 0;
        }
    }
    return jobq__json_malformed(r, at, "\"$double\" needs \"NaN\", \"Infinity\" or \"-Infinity\"");
}

static int parse_tagged_string(jobq_reader *r, jobq_token *t, int tag)
{
    json_string text = {0};
    size_t at;
    int rc = expect(r, ':', "a ':' is missing after an object's key");

    if (rc < 0)
        return rc;
    skip_whitespace(r);
    at = r->at;
    rc =
        expect_string(r, &r->scratch, &text, "\"$bytes\", \"$time\" and \"$double\" need a string");
    if (rc < 0)
        return rc;
    rc = tag == JOBQ__JSON_TAG_BYTES  ? decode_bytes(r, &text, t, at)
         : tag == JOBQ__JSON_TAG_TIME ? decode_time(r, &text, t, at)
                                      : decode_double(r, &text, t, at);
    return rc < 0 ? rc : expect(r, '}', "a '}' is missing");
}

/* Opens {"$map": [[k, v], ...]} after its key has been read. */
static int parse_pairs(jobq_reader *r, jobq_token *t, size_t at)
{
    int rc = expect(r, ':', "a ':' is missing after an object's key");

    if (rc == 0)
        rc = expect(r, '[', "\"$map\" needs a list of [key, value] pairs");
    if (rc < 0)
        return rc;
    t->kind = JOBQ_MAP;
    t->as.count = next_count(r);
    return jobq__reader_enter(r, JOBQ__FRAME_PAIRS, t->as.count, at);
}

static int parse_object(jobq_reader *r, jobq_token *t, size_t at)
{
    uint32_t count = next_count(r);
    size_t inside = ++r->at;
    json_string key = {0};
    int tag = JOBQ__JSON_TAG_NONE, rc;

    if (count == 1) {
        rc = expect_string(r, &r->scratch, &key, "an object's key must be a string");
        if (rc < 0)
            return rc;
        tag = jobq__json_tag(key.p, key.n);
    }
    if (tag == JOBQ__JSON_TAG_MAP)
        return parse_pairs(r, t, at);
    if (tag != JOBQ__JSON_TAG_NONE)
        return parse_tagged_string(r, t, tag);
    r->at = inside;
    t->kind = JOBQ_MAP;
    t->as.count = count;
    return jobq__reader_enter(r, JOBQ__FRAME_MAP, count, at);
}

static int parse_value(jobq_reader *r, jobq_token *t)
{
    json_string text = {0};
    size_t at;
    int rc;

    skip_whitespace(r);
    at = r->at;
    if (at == r->n)
        return jobq__json_truncated(r, "a value is missing");
    switch (r->p[at]) {
    case '{':
        return parse_object(r, t, at);
    case '[':
        r->at++;
        t->kind = JOBQ_LIST;
        t->as.count = next_count(r);
        return jobq__reader_enter(r, JOBQ__FRAME_LIST, t->as.count, at);
    case '"':
        rc = read_string(r, &r->scratch, &text);
        t->kind = JOBQ_STR;
        t->as.text.p = text.p;
        t->as.text.n = text.n;
        return rc;
    default:
        return r->p[at] == '-' || (r->p[at] >= '0' && r->p[at] <= '9') ? parse_number(r, t)
                                                                       : parse_literal(r, t);
    }
}

/* ---- keys and separators --------------------------------------------------------------------- */

/* Closes the previous pair, if any, and opens the next, which must have two elements. */
static int begin_pair(jobq_reader *r, bool first)
{
    int rc = first ? 0 : expect(r, ']', "a \"$map\" pair must have exactly a key and a value");
    size_t at;

    if (rc == 0 && !first)
        rc = expect(r, ',', "a ',' is missing between two pairs");
    skip_whitespace(r);
    at = r->at;
    if (rc == 0)
        rc = expect(r, '[', "\"$map\" needs a list of [key, value] pairs");
    if (rc == 0 && next_count(r) != 2)
        return jobq__json_malformed(r, at, "a \"$map\" pair must have exactly a key and a value");
    return rc;
}

static int parse_key(jobq_reader *r, jobq__frame *f, jobq_token *t)
{
    json_string text = {0};
    size_t at;
    int rc = 0;

    if (f->kind == JOBQ__FRAME_PAIRS)
        rc = begin_pair(r, !f->begun);
    else if (f->begun)
        rc = expect(r, ',', "a ',' is missing between two values");
    if (rc < 0)
        return rc;
    skip_whitespace(r);
    at = r->at;
    if (f->kind == JOBQ__FRAME_PAIRS && at < r->n && r->p[at] != '"') {
        rc = r->p[at] == '[' || r->p[at] == '{'
                 ? jobq__json_malformed(r, at, "a map's key is neither a string nor an integer")
                 : parse_value(r, t);
    } else {
        rc = expect_string(r, &r->decoded_keys, &text, "an object's key must be a string");
        t->kind = JOBQ_STR;
        t->as.text.p = text.p;
        t->as.text.n = text.n;
    }
    return rc < 0 ? rc : jobq__reader_key(r, t, text.base, text.offset, at);
}

static int parse_item(jobq_reader *r, jobq__frame *f, jobq_token *t)
{
    int rc = 0;

    if (f->kind == JOBQ__FRAME_MAP)
        rc = expect(r, ':', "a ':' is missing after an object's key");
    else if (f->kind == JOBQ__FRAME_PAIRS || f->begun)
        rc = expect(r, ',', "a ',' is missing between two values");
    return rc < 0 ? rc : parse_value(r, t);
}

static int leave_container(jobq_reader *r, const jobq__frame *f)
{
    int rc = 0;

    if (f->kind == JOBQ__FRAME_PAIRS && f->begun)
        rc = expect(r, ']', "a \"$map\" pair must have exactly a key and a value");
    if (rc == 0)
        rc = expect(r, f->kind == JOBQ__FRAME_MAP ? '}' : ']',
                    "a ',' or closing bracket is missing");
    if (rc == 0 && f->kind == JOBQ__FRAME_PAIRS)
        rc = expect(r, '}', "a '}' is missing");
    if (rc == 0)
        jobq__reader_leave(r);
    return rc;
}

static int finish(jobq_reader *r)
{
    skip_whitespace(r);
    if (r->at < r->n)
        return jobq__reader_fail(r, JOBQ_PROBLEM_TRAILING, r->at,
                                 "unexpected characters after the value");
    return 0;
}

static int next_inside(jobq_reader *r, jobq__frame *f, jobq_token *t)
{
    bool key = jobq__frame_wants_key(f);
    int rc;

    rc = key ? parse_key(r, f, t) : parse_item(r, f, t);
    f->left--;
    f->begun = true;
    return rc;
}

int jobq__json_next(jobq_reader *r, jobq_token *token)
{
    jobq_token t = {0};
    int rc = r->begun ? 0 : jobq__json_count(r);

    jobq__buf_reset(&r->scratch);
    while (rc == 0 && r->depth && r->frames[r->depth - 1].left == 0)
        rc = leave_container(r, &r->frames[r->depth - 1]);
    if (rc == 0 && r->depth == 0 && r->begun)
        return finish(r);
    if (rc == 0)
        rc = r->depth ? next_inside(r, &r->frames[r->depth - 1], &t) : parse_value(r, &t);
    if (rc < 0)
        return rc;
    r->begun = true;
    *token = t;
    return 1;
}
