/* SPDX-License-Identifier: MIT
 *
 * Parses one input line of "push -", a JSON object that describes a job (see ndjson.h). It splits
 * the object into members without validating their values. Each value is then parsed separately, so
 * the outer object does not count towards the payload's depth limit.
 */
#include "console/cmd/ndjson.h"

#include <jobqueue/sys/array.h>
#include <jobqueue/sys/binding.h>
#include <string.h>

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

static int malformed(const char *reason)
{
    return jobq__error_set(JOBQ_EPAYLOAD, "invalid job object: %s", reason);
}

/* ---- scanning -------------------------------------------------------------------------------- */

static void skip_space(cursor *c)
{
    while (c->p < c->end && (*c->p == ' ' || *c->p == '\t' || *c->p == '\r' || *c->p == '\n'))
        c->p++;
}

static bool consume_char(cursor *c, char expected)
{
    skip_space(c);
    if (c->p == c->end || *c->p != expected)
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
static bool skip_value(cursor *c, jobq_token *source_out)
{
    size_t depth = 0;

    skip_space(c);
    source_out->as.text.p = c->p;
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
        } else if (depth) {
            c->p++;
        } else if (!skip_scalar(c)) {
            return false;
        }
    } while (depth);
    source_out->as.text.n = (size_t)(c->p - source_out->as.text.p);
    return true;
}

static bool token_equals(const jobq_token *source, const char *string)
{
    return source->as.text.n == strlen(string) &&
           memcmp(source->as.text.p, string, source->as.text.n) == 0;
}

/* ---- values ---------------------------------------------------------------------------------- */

/* Decodes a JSON string. The result is valid until the reader is used again. */
static int read_string(jobq_reader *r, const jobq_token *source, jobq_token *out)
{
    jobq_token extra;
    int rc;

    jobq_reader_open(r, JOBQ_FORMAT_JSON, source->as.text.p, source->as.text.n);
    rc = jobq_reader_next(r, out);
    if (rc < 0)
        return rc;
    if (out->kind != JOBQ_STR)
        return malformed("expected a string");
    rc = jobq_reader_next(r, &extra);
    return rc < 0 ? rc : 0;
}

static int read_name(line_parser *parser, const jobq_token *source)
{
    jobq_token name;
    int rc = read_string(parser->reader, source, &name);

    if (parser->has_name)
        return malformed("duplicate \"name\"");
    parser->has_name = true;
    return rc < 0 ? jobq__error_set(JOBQ_EPAYLOAD, "\"name\" must be a string")
                  : jobq_message_set_name(parser->m, name.as.text.p, name.as.text.n);
}

static int read_payload(line_parser *parser, const jobq_token *source)
{
    if (parser->has_payload)
        return malformed(parser->raw ? "\"payload\" cannot be combined with \"raw\""
                                     : "duplicate \"payload\"");
    parser->has_payload = true;
    return jobq_payload_from_json(jobq_message_payload(parser->m), source->as.text.p,
                                  source->as.text.n);
}

/* Reads an encoded body from {"$bytes": ...}. The body is validated when it is pushed. */
static int read_raw(line_parser *parser, const jobq_token *source)
{
    jobq_token token;
    int rc;

    if (parser->has_payload)
        return malformed(parser->raw ? "duplicate \"raw\""
                                     : "\"raw\" cannot be combined with \"payload\"");
    parser->has_payload = true;
    jobq_reader_open(parser->reader, JOBQ_FORMAT_JSON, source->as.text.p, source->as.text.n);
    rc = jobq_reader_next(parser->reader, &token);
    if (rc < 0 || token.kind != JOBQ_BYTES)
        return jobq__error_set(JOBQ_EPAYLOAD, "\"raw\" must be {\"$bytes\": base64}");
    parser->raw = jobq__memdup(token.as.text.p, token.as.text.n);
    parser->raw_n = token.as.text.n;
    return parser->raw ? 0 : jobq__error_nomem();
}

static int read_format(line_parser *parser, const jobq_token *source)
{
    jobq_token token;

    if (read_string(parser->reader, source, &token) == 0 &&
        (token_equals(&token, "json") || token_equals(&token, "msgpack"))) {
        parser->has_format = true;
        parser->format = token_equals(&token, "json") ? JOBQ_FORMAT_JSON : JOBQ_FORMAT_MSGPACK;
        return 0;
    }
    return jobq__error_set(JOBQ_EPAYLOAD, "\"format\" must be \"msgpack\" or \"json\"");
}

/* Each key is copied, because reading its value invalidates the previous token. */
static int read_context(line_parser *parser, const jobq_token *source)
{
    char key[8192 + 1]; /* the size limit of a context, and a NUL */
    jobq_token token;
    size_t key_n = 0;
    int rc;

    if (parser->has_context)
        return malformed("duplicate \"context\"");
    parser->has_context = true;
    jobq_reader_open(parser->reader, JOBQ_FORMAT_JSON, source->as.text.p, source->as.text.n);
    rc = jobq_reader_next(parser->reader, &token);
    if (rc < 0 || token.kind != JOBQ_MAP)
        return jobq__error_set(JOBQ_EPAYLOAD, "\"context\" must be an object of strings");
    while ((rc = jobq_reader_next(parser->reader, &token)) > 0) {
        if (token.kind != JOBQ_STR || token.as.text.n >= sizeof(key))
            return jobq__error_set(JOBQ_EPAYLOAD,
                                   "\"context\" must be an object of strings, at most 8192 bytes");
        if (token.key) {
            key_n = token.as.text.n;
            memcpy(key, token.as.text.p, key_n);
        } else if ((rc = jobq_message_add_context(parser->m, key, key_n, token.as.text.p,
                                                  token.as.text.n)) < 0) {
            return rc;
        }
    }
    return rc;
}

static int read_guard(line_parser *parser, const jobq_token *source)
{
    if (parser->has_guard)
        return malformed("duplicate \"guard\"");
    parser->has_guard = true;
    return token_equals(source, "null")
               ? 0
               : jobq_message_set_encoded_guard(parser->m, JOBQ_FORMAT_JSON, source->as.text.p,
                                                source->as.text.n);
}

/* Reads a list option such as [10, 60]. Only tags are strings, and only their list may be empty. */
static int read_list(line_parser *parser, const char *name, const jobq_token *source)
{
    jobq_conf *conf = jobq_message_options(parser->m);
    const bool is_tags = strcmp(name, "tags") == 0;
    cursor c = {source->as.text.p + 1, source->as.text.p + source->as.text.n};
    jobq_token element;
    int rc = 0;

    if (consume_char(&c, ']'))
        return is_tags ? 0 : malformed("an option must not be an empty list");
    do {
        if (!skip_value(&c, &element))
            return malformed("unterminated list");
        if (is_tags && read_string(parser->reader, &element, &element) < 0)
            return malformed("\"tags\" must be a list of strings");
        rc = jobq_conf_add(conf, name, element.as.text.p, element.as.text.n);
    } while (rc == 0 && consume_char(&c, ','));
    return rc < 0 || consume_char(&c, ']') ? rc
                                           : malformed("a list option must contain only numbers");
}

static bool is_string_option(const char *name)
{
    jobq_option_info option;

    for (size_t i = 0; jobq_conf_describe(i, &option); i++)
        if (strcmp(option.name, name) == 0)
            return strcmp(option.type, "string") == 0;
    return false;
}

static int read_option(line_parser *parser, const char *name, const jobq_token *source)
{
    jobq_conf *conf = jobq_message_options(parser->m);
    jobq_token decoded;
    int rc;

    if (token_equals(source, "null"))
        return 0;
    if (token_equals(source, "true") || token_equals(source, "false"))
        return jobq_conf_set_bool(conf, name, token_equals(source, "true"));
    if (source->as.text.p[0] == '[')
        return read_list(parser, name, source);
    if (source->as.text.p[0] != '"' && is_string_option(name))
        return jobq__error_set(JOBQ_EPAYLOAD, "\"%s\" must be a string", name);
    if (source->as.text.p[0] != '"')
        return jobq_conf_set(conf, name, source->as.text.p, source->as.text.n);
    rc = read_string(parser->reader, source, &decoded);
    return rc < 0 ? rc : jobq_conf_set(conf, name, decoded.as.text.p, decoded.as.text.n);
}

/* ---- members --------------------------------------------------------------------------------- */

static const struct {
    const char *name;
    int (*read)(line_parser *parser, const jobq_token *source);
} members[] = {{"name", read_name},   {"payload", read_payload}, {"context", read_context},
               {"guard", read_guard}, {"raw", read_raw},         {"format", read_format}};
enum { MEMBER_COUNT = JOBQ_ARRAY_LENGTH(members) };

static const char *next_name(void *user_data, size_t i)
{
    (void)user_data;
    return i < MEMBER_COUNT ? members[i].name : NULL;
}

/* An unknown option may be a misspelled member name, so those are suggested too. */
static int read_member(line_parser *parser, const char *name, const jobq_token *value)
{
    const char *nearest;
    int rc;

    for (size_t i = 0; i < MEMBER_COUNT; i++)
        if (strcmp(members[i].name, name) == 0)
            return members[i].read(parser, value);
    rc = read_option(parser, name, value);
    nearest = rc == JOBQ_ECONF ? jobq__str_nearest(name, next_name, NULL) : NULL;
    return nearest ? jobq__error_set(JOBQ_ECONF, "unknown option \"%s\", did you mean \"%s\"?",
                                     name, nearest)
                   : rc;
}

static int parse_member(line_parser *parser, cursor *c)
{
    jobq_token source, key;
    char name[64];
    int rc;

    skip_space(c);
    if (c->p >= c->end || *c->p != '"' || !skip_value(c, &source))
        return malformed("expected a quoted key");
    rc = read_string(parser->reader, &source, &key);
    if (rc < 0)
        return rc;
    jobq__str_one_line(name, sizeof(name), key.as.text.p, key.as.text.n);
    if (!consume_char(c, ':') || !skip_value(c, &source))
        return jobq__error_set(JOBQ_EPAYLOAD, "invalid job object: \"%s\" has no value", name);
    return read_member(parser, name, &source);
}

static int read_object(line_parser *parser, cursor *c)
{
    int rc;

    if (!consume_char(c, '{'))
        return malformed("expected '{'");
    do {
        rc = parse_member(parser, c);
    } while (rc == 0 && consume_char(c, ','));
    if (rc < 0)
        return rc;
    if (!consume_char(c, '}'))
        return malformed("expected ',' or '}'");
    skip_space(c);
    if (c->p != c->end)
        return malformed("unexpected data after '}'");
    if (!parser->has_name)
        return jobq__error_set(JOBQ_EPAYLOAD, "\"name\" is missing");
    if (parser->has_format && !parser->raw)
        return malformed("\"format\" requires \"raw\"");
    return parser->raw
               ? jobq_message_set_body(parser->m, parser->format, parser->raw, parser->raw_n)
               : 0;
}

int jobq__ndjson_parse(const char *p, size_t n, const jobq_conf *defaults, jobq_message *m)
{
    line_parser parser = {.m = m};
    cursor c = {p, p + n};
    int rc = defaults ? jobq_conf_merge(jobq_message_options(m), defaults) : 0;

    if (rc < 0)
        return rc;
    parser.reader = jobq_reader_new();
    if (!parser.reader)
        return jobq__error_nomem();
    rc = read_object(&parser, &c);
    jobq_reader_free(parser.reader);
    jobq__free(parser.raw);
    return rc;
}
