/* SPDX-License-Identifier: MIT
 *
 * Splits the outer JSON object of a line into members without validating their values. Each value
 * is then parsed separately, so the outer object does not count towards the payload's depth limit.
 */
#include "console/cmd/ndjson.h"

#include <string.h>

#include "console/cmd/push_guard.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/str.h"

typedef struct {
    const char *p, *end;
} cursor;

typedef struct {
    jobq_message *m;
    jobq_reader *reader;
    bool has_name, has_payload, has_context, has_format, has_guard;
    char *raw; /* encoded body, or NULL */
    size_t raw_n;
    int format;
} line_parser;

static int malformed(const char *what)
{
    return jobq__error_set(JOBQ_EPAYLOAD, "invalid job object: %s", what);
}

/* ---- scanning -------------------------------------------------------------------------------- */

static void skip_space(cursor *c)
{
    while (c->p < c->end && (*c->p == ' ' || *c->p == '\t' || *c->p == '\r' || *c->p == '\n'))
        c->p++;
}

static bool consume_char(cursor *c, char wanted)
{
    skip_space(c);
    if (c->p == c->end || *c->p != wanted)
        return false;
    c->p++;
    return true;
}

/* Starts at the opening quote. Returns false if the string is unterminated. */
static bool skip_string(cursor *c)
{
    for (c->p++; c->p < c->end; c->p++) {
        if (*c->p == '\\')
            c->p++;
        else if (*c->p == '"') {
            c->p++;
            return true;
        }
    }
    return false;
}

static bool skip_scalar(cursor *c)
{
    const char *from = c->p;

    while (c->p < c->end && !strchr(",]} \t\r\n", *c->p))
        c->p++;
    return c->p > from;
}

/* Skips one value and returns its source text. Brackets are counted here and validated later. */
static bool skip_value(cursor *c, jobq_token *text_out)
{
    size_t depth = 0;

    skip_space(c);
    text_out->as.text.p = c->p;
    do {
        if (c->p >= c->end)
            return false;
        if (*c->p == '"') {
            if (!skip_string(c))
                return false;
        } else if (*c->p == '{' || *c->p == '[') {
            depth++;
            c->p++;
        } else if (depth && (*c->p == '}' || *c->p == ']')) {
            depth--;
            c->p++;
        } else if (depth && strchr(",: \t\r\n", *c->p)) {
            c->p++;
        } else if (!(depth ? c->p++ != NULL : skip_scalar(c))) {
            return false;
        }
    } while (depth);
    text_out->as.text.n = (size_t)(c->p - text_out->as.text.p);
    return true;
}

static bool text_equals(const jobq_token *text, const char *word)
{
    return text->as.text.n == strlen(word) && memcmp(text->as.text.p, word, text->as.text.n) == 0;
}

/* ---- values ---------------------------------------------------------------------------------- */

/* Decodes a JSON string. The result is valid until the reader is used again. */
static int read_string(jobq_reader *r, const jobq_token *text, jobq_token *out)
{
    jobq_token more;
    int rc;

    jobq_reader_open(r, JOBQ_FORMAT_JSON, text->as.text.p, text->as.text.n);
    rc = jobq_reader_next(r, out);
    if (rc < 0)
        return rc;
    if (out->kind != JOBQ_STR)
        return malformed("expected a string");
    rc = jobq_reader_next(r, &more);
    return rc < 0 ? rc : 0;
}

static int read_name(line_parser *l, const jobq_token *text)
{
    jobq_token name;
    int rc = read_string(l->reader, text, &name);

    if (l->has_name)
        return malformed("duplicate \"name\"");
    l->has_name = true;
    return rc < 0 ? jobq__error_set(JOBQ_EPAYLOAD, "\"name\" must be a string")
                  : jobq_message_set_name(l->m, name.as.text.p, name.as.text.n);
}

static int read_payload(line_parser *l, const jobq_token *text)
{
    if (l->has_payload)
        return malformed(l->raw ? "\"payload\" cannot be combined with \"raw\""
                                : "duplicate \"payload\"");
    l->has_payload = true;
    return jobq_payload_from_json(jobq_message_payload(l->m), text->as.text.p, text->as.text.n);
}

/* Reads an encoded body from {"$bytes": ...}. The body is validated when it is pushed. */
static int read_raw(line_parser *l, const jobq_token *text)
{
    jobq_token token;
    int rc;

    if (l->has_payload)
        return malformed(l->raw ? "duplicate \"raw\""
                                : "\"raw\" cannot be combined with \"payload\"");
    l->has_payload = true;
    jobq_reader_open(l->reader, JOBQ_FORMAT_JSON, text->as.text.p, text->as.text.n);
    rc = jobq_reader_next(l->reader, &token);
    if (rc < 0 || token.kind != JOBQ_BYTES)
        return jobq__error_set(JOBQ_EPAYLOAD, "\"raw\" must be {\"$bytes\": base64}");
    l->raw = jobq__memdup(token.as.text.p, token.as.text.n);
    l->raw_n = token.as.text.n;
    return l->raw ? 0 : jobq__error_nomem();
}

static int read_format(line_parser *l, const jobq_token *text)
{
    static const struct {
        const char *word;
        int format;
    } formats[] = {{"msgpack", JOBQ_FORMAT_MSGPACK}, {"json", JOBQ_FORMAT_JSON}};
    jobq_token token;

    if (read_string(l->reader, text, &token) == 0)
        for (size_t i = 0; i < 2; i++)
            if (token.as.text.n == strlen(formats[i].word) &&
                memcmp(token.as.text.p, formats[i].word, token.as.text.n) == 0) {
                l->has_format = true;
                l->format = formats[i].format;
                return 0;
            }
    return jobq__error_set(JOBQ_EPAYLOAD, "\"format\" must be \"msgpack\" or \"json\"");
}

/* Each key is copied, because reading its value invalidates the previous token. */
static int read_context(line_parser *l, const jobq_token *text)
{
    char key[8193];
    jobq_token token;
    size_t key_n = 0;
    int rc;

    if (l->has_context)
        return malformed("duplicate \"context\"");
    l->has_context = true;
    jobq_reader_open(l->reader, JOBQ_FORMAT_JSON, text->as.text.p, text->as.text.n);
    rc = jobq_reader_next(l->reader, &token);
    if (rc < 0 || token.kind != JOBQ_MAP)
        return jobq__error_set(JOBQ_EPAYLOAD, "\"context\" must be an object of strings");
    while ((rc = jobq_reader_next(l->reader, &token)) > 0) {
        if (token.kind != JOBQ_STR || token.as.text.n >= sizeof(key))
            return jobq__error_set(JOBQ_EPAYLOAD,
                                   "\"context\" must be an object of strings, at most 8192 bytes");
        if (token.key) {
            key_n = token.as.text.n;
            memcpy(key, token.as.text.p, key_n);
        } else if ((rc = jobq_message_add_context(l->m, key, key_n, token.as.text.p,
                                                  token.as.text.n)) < 0) {
            return rc;
        }
    }
    return rc;
}

static int read_guard(line_parser *l, const jobq_token *text)
{
    if (l->has_guard)
        return malformed("duplicate \"guard\"");
    l->has_guard = true;
    return text_equals(text, "null")
               ? 0
               : jobq__guard_from_json(text->as.text.p, text->as.text.n, l->m);
}

/* Reads a list option such as [10, 60]. */
static int read_list(jobq_conf *conf, const char *name, const jobq_token *text)
{
    cursor c = {text->as.text.p + 1, text->as.text.p + text->as.text.n};
    jobq_token element;
    int rc = 0;

    if (consume_char(&c, ']'))
        return malformed("an option must not be an empty list");
    do {
        if (!skip_value(&c, &element))
            return malformed("unterminated list");
        rc = jobq_conf_add(conf, name, element.as.text.p, element.as.text.n);
    } while (rc == 0 && consume_char(&c, ','));
    return rc < 0 || consume_char(&c, ']') ? rc
                                           : malformed("a list option must contain only numbers");
}

static bool is_text_option(const char *name)
{
    const char *known, *type;

    for (size_t i = 0; jobq_conf_describe(i, &known, &type, NULL, NULL, NULL, NULL); i++)
        if (strcmp(known, name) == 0)
            return strcmp(type, "string") == 0;
    return false;
}

static int read_option(line_parser *l, const char *name, const jobq_token *text)
{
    jobq_conf *conf = jobq_message_options(l->m);
    jobq_token decoded;
    int rc;

    if (text_equals(text, "null"))
        return 0;
    if (text_equals(text, "true") || text_equals(text, "false"))
        return jobq_conf_set_bool(conf, name, text_equals(text, "true"));
    if (text->as.text.p[0] == '[')
        return read_list(conf, name, text);
    if (text->as.text.p[0] != '"' && is_text_option(name))
        return jobq__error_set(JOBQ_EPAYLOAD, "\"%s\" must be a string", name);
    if (text->as.text.p[0] != '"')
        return jobq_conf_set(conf, name, text->as.text.p, text->as.text.n);
    rc = read_string(l->reader, text, &decoded);
    return rc < 0 ? rc : jobq_conf_set(conf, name, decoded.as.text.p, decoded.as.text.n);
}

/* ---- members --------------------------------------------------------------------------------- */

static const struct {
    const char *name;
    int (*read)(line_parser *l, const jobq_token *text);
} members[] = {{"name", read_name},   {"payload", read_payload}, {"context", read_context},
               {"guard", read_guard}, {"raw", read_raw},         {"format", read_format}};
enum { MEMBERS = sizeof(members) / sizeof(members[0]) };

static const char *next_name(void *payload, size_t i)
{
    (void)payload;
    return i < MEMBERS ? members[i].name : NULL;
}

/* An unknown option may be a misspelled member name, so those are suggested too. */
static int read_member(line_parser *l, const char *name, const jobq_token *value)
{
    const char *nearest;
    int rc;

    for (size_t i = 0; i < MEMBERS; i++)
        if (strcmp(members[i].name, name) == 0)
            return members[i].read(l, value);
    rc = read_option(l, name, value);
    nearest = rc == JOBQ_ECONF ? jobq__str_nearest(name, next_name, NULL) : NULL;
    return nearest ? jobq__error_set(JOBQ_ECONF, "unknown option \"%s\", did you mean \"%s\"?",
                                     name, nearest)
                   : rc;
}

static int parse_member(line_parser *l, cursor *c)
{
    jobq_token text, key;
    char name[64];
    int rc;

    skip_space(c);
    if (c->p >= c->end || *c->p != '"' || !skip_value(c, &text))
        return malformed("expected a quoted key");
    rc = read_string(l->reader, &text, &key);
    if (rc < 0)
        return rc;
    jobq__str_one_line(name, sizeof(name), key.as.text.p, key.as.text.n);
    if (!consume_char(c, ':') || !skip_value(c, &text))
        return jobq__error_set(JOBQ_EPAYLOAD, "invalid job object: \"%s\" has no value", name);
    return read_member(l, name, &text);
}

static int read_object(line_parser *l, cursor *c)
{
    int rc;

    if (!consume_char(c, '{'))
        return malformed("expected '{'");
    do {
        rc = parse_member(l, c);
    } while (rc == 0 && consume_char(c, ','));
    if (rc < 0)
        return rc;
    if (!consume_char(c, '}'))
        return malformed("expected ',' or '}'");
    skip_space(c);
    if (c->p != c->end)
        return malformed("unexpected data after '}'");
    if (!l->has_name)
        return jobq__error_set(JOBQ_EPAYLOAD, "\"name\" is missing");
    if (l->has_format && !l->raw)
        return malformed("\"format\" requires \"raw\"");
    return l->raw ? jobq_message_set_body(l->m, l->format, l->raw, l->raw_n) : 0;
}

int jobq__ndjson_parse(const char *p, size_t n, const jobq_conf *base, jobq_message *m)
{
    line_parser l = {.m = m};
    cursor c = {p, p + n};
    int rc = base ? jobq_conf_merge(jobq_message_options(m), base) : 0;

    if (rc < 0)
        return rc;
    l.reader = jobq_reader_new();
    if (!l.reader)
        return jobq__error_nomem();
    rc = read_object(&l, &c);
    jobq_reader_free(l.reader);
    jobq__free(l.raw);
    return rc;
}
