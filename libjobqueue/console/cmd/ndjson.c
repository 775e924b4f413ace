/* SPDX-License-Identifier: MIT
 *
 * Parses one input line of "push -" into a message. An example:
 *
 *   {"name": "mail.send", "payload": {"to": 7}, "queue": "mail", "delay": 60}
 *
 * A member that is not in the table `members` is a push option. Unless noted, functions return 0,
 * or set the thread's error and return its negative code.
 */
#include "console/cmd/ndjson.h"

#include <jobqueue/sys/array.h>
#include <jobqueue/sys/binding.h>
#include <string.h>

#include "payload/reader.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/str.h"

typedef struct {
    jobq_message *message;
    jobq_reader reader;
    bool has_name, has_payload, has_format;
    char *raw; /* the member "raw": a payload that is already encoded, or NULL */
    size_t raw_n;
    int format; /* JOBQ_FORMAT_* of `raw` */
} line_parser;

static int malformed(const char *reason)
{
    return jobq__error_set(JOBQ_EPAYLOAD, "invalid job object: %s", reason);
}

static bool token_equals(const jobq_token *token, const char *string)
{
    return token->kind == JOBQ_STR && token->as.text.n == strlen(string) &&
           memcmp(token->as.text.p, string, token->as.text.n) == 0;
}

/* ---- values ---------------------------------------------------------------------------------- */

/* These functions receive the first token of a member's value, and read the rest. */

static int read_name(line_parser *parser, const jobq_token *value)
{
    parser->has_name = true;
    if (value->kind != JOBQ_STR)
        return malformed("\"name\" must be a string");
    return jobq_message_set_name(parser->message, value->as.text.p, value->as.text.n);
}

static int read_payload(line_parser *parser, const jobq_token *value)
{
    jobq_writer *writer = jobq_message_payload(parser->message);

    parser->has_payload = true;
    return writer ? jobq__reader_copy(&parser->reader, value, writer) : JOBQ_ENOMEM;
}

/* Reads an encoded body from {"$bytes": ...}. The body is validated when it is pushed. */
static int read_raw(line_parser *parser, const jobq_token *value)
{
    if (value->kind != JOBQ_BYTES)
        return malformed("\"raw\" must be {\"$bytes\": base64}");
    parser->raw = jobq__memdup(value->as.text.p, value->as.text.n);
    parser->raw_n = value->as.text.n;
    return parser->raw ? 0 : jobq__error_nomem();
}

static int read_format(line_parser *parser, const jobq_token *value)
{
    parser->has_format = token_equals(value, "json") || token_equals(value, "msgpack");
    parser->format = token_equals(value, "json") ? JOBQ_FORMAT_JSON : JOBQ_FORMAT_MSGPACK;
    return parser->has_format ? 0 : malformed("\"format\" must be \"msgpack\" or \"json\"");
}

/* Reads an object's next key and the first token of its value. Returns a positive number, 0 at the
 * end of the input, or an error code. The text of a key stays valid until the next key is read. */
static int read_entry(line_parser *parser, jobq_token *key, jobq_token *value)
{
    const int rc = jobq_reader_next(&parser->reader, key);

    return rc < 0 ? rc : jobq_reader_next(&parser->reader, value);
}

static int read_context(line_parser *parser, const jobq_token *map)
{
    static const char expected[] = "\"context\" must be an object of strings";
    jobq_token key, value;
    int rc = map->kind == JOBQ_MAP ? 0 : malformed(expected);

    for (size_t i = 0; rc == 0 && i < map->as.count; i++) {
        rc = read_entry(parser, &key, &value);
        if (rc < 0)
            return rc;
        if (key.kind != JOBQ_STR || value.kind != JOBQ_STR)
            return malformed(expected);
        rc = jobq_message_add_context(parser->message, key.as.text.p, key.as.text.n,
                                      value.as.text.p, value.as.text.n);
    }
    return rc;
}

/* The message takes a guard as MessagePack. null means that there is none. */
static int read_guard(line_parser *parser, const jobq_token *value)
{
    jobq_writer *writer = jobq_writer_new(SIZE_MAX);
    const void *encoded;
    size_t n;
    int rc = writer ? jobq__reader_copy(&parser->reader, value, writer) : JOBQ_ENOMEM;

    if (rc == 0 && value->kind != JOBQ_NIL) {
        rc = jobq_writer_finish(writer, &encoded, &n);
        if (rc == 0)
            rc = jobq_message_set_guard(parser->message, JOBQ_FORMAT_MSGPACK, encoded, n);
    }
    jobq_writer_free(writer);
    return rc;
}

/* Sets a push option. The elements of a list follow its first token, and are added one by one. */
static int read_option(line_parser *parser, const char *name, const jobq_token *value)
{
    jobq_conf *conf = jobq_message_options(parser->message);
    const char *expected; /* an output of the setters that is not needed here */
    jobq_token element;
    int rc;

    if (value->kind == JOBQ_STR) /* as on the command line, any option can be given as text */
        return jobq_conf_set(conf, name, value->as.text.p, value->as.text.n);
    rc = jobq_conf_set_value(conf, name, value, /* numeric_strings */ false, &expected);
    if (value->kind != JOBQ_LIST)
        return rc;

    for (size_t i = 0; rc == 0 && i < value->as.count; i++) {
        rc = jobq_reader_next(&parser->reader, &element);
        if (rc > 0)
            rc = jobq_conf_add_value(conf, name, &element, &expected);
    }
    return rc;
}

/* ---- members --------------------------------------------------------------------------------- */

static const struct {
    const char *name;
    int (*read)(line_parser *parser, const jobq_token *value);
} members[] = {{"name", read_name},   {"payload", read_payload}, {"context", read_context},
               {"guard", read_guard}, {"raw", read_raw},         {"format", read_format}};
enum { MEMBER_COUNT = JOBQ_ARRAY_LENGTH(members) };

static const char *member_name_at(void *user_data, size_t i)
{
    (void)user_data;
    return i < MEMBER_COUNT ? members[i].name : NULL;
}

/* Reads one of `members`, or else a push option. A rejected option may be a misspelled member, so
 * the error suggests a similar one. */
static int read_member(line_parser *parser, const char *name, const jobq_token *value)
{
    const char *nearest;
    int rc;

    for (size_t i = 0; i < MEMBER_COUNT; i++)
        if (strcmp(members[i].name, name) == 0)
            return members[i].read(parser, value);
    rc = read_option(parser, name, value);
    nearest = rc == JOBQ_ECONF ? jobq__str_nearest(name, member_name_at, NULL) : NULL;
    return nearest ? jobq__error_set(JOBQ_ECONF, "unknown option \"%s\", did you mean \"%s\"?",
                                     name, nearest)
                   : rc;
}

static int read_object(line_parser *parser)
{
    jobq_token object, key, value;
    char name[64];
    int rc = jobq_reader_next(&parser->reader, &object);

    if (rc <= 0)
        return rc;
    if (object.kind != JOBQ_MAP)
        return malformed("expected '{'; write one object per line");

    while ((rc = read_entry(parser, &key, &value)) > 0) {
        if (key.kind != JOBQ_STR)
            return malformed("expected a quoted key");
        jobq__str_one_line(name, sizeof(name), key.as.text.p, key.as.text.n);
        rc = read_member(parser, name, &value);
        if (rc < 0)
            return rc;
    }
    return rc;
}

/* The members can come in any order, so those that depend on each other are handled last. */
static int finish_message(line_parser *parser)
{
    if (!parser->has_name)
        return malformed("\"name\" is missing");
    if (!parser->raw)
        return parser->has_format ? malformed("\"format\" requires \"raw\"") : 0;
    if (parser->has_payload)
        return malformed("\"raw\" cannot be combined with \"payload\"");
    return jobq_message_set_body(parser->message, parser->format, parser->raw, parser->raw_n);
}

int jobq__ndjson_parse(const char *p, size_t n, const jobq_conf *defaults, jobq_message *message)
{
    line_parser parser = {.message = message, .format = JOBQ_FORMAT_MSGPACK};
    int rc = defaults ? jobq_conf_merge(jobq_message_options(message), defaults) : 0;

    jobq__reader_init(&parser.reader);
    jobq_reader_open(&parser.reader, JOBQ_FORMAT_JSON, p, n);
    parser.reader.outer_levels = 1; /* the job object does not count towards the payload's depth */
    if (rc >= 0)
        rc = read_object(&parser);
    if (rc >= 0)
        rc = finish_message(&parser);
    jobq__reader_fini(&parser.reader);
    jobq__free(parser.raw);
    return rc;
}
