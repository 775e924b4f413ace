/* SPDX-License-Identifier: MIT
 *
 * A streaming JSON writer for the server's replies and the command line's --json. For example, this
 * prints {"ids":[7]}:
 *
 *     jobq__json j = jobq__json_begin(stdout);
 *
 *     jobq__json_open(&j, "ids", '[');
 *     jobq__json_int(&j, NULL, 7);
 *     jobq__json_close(&j, ']');
 *     jobq__json_end(&j);
 *
 * Each value is written with its key, which is NULL inside a list.
 */
#ifndef JOBQ_PAYLOAD_JSON_WRITER_H
#define JOBQ_PAYLOAD_JSON_WRITER_H

#include <jobqueue/sys/fields.h>
#include <stdio.h>

typedef struct {
    FILE *out; /* NULL discards the output */
    int depth;
    bool needs_comma[16]; /* for each depth */
    /* Lets the server withhold payloads and the like. It is NULL, or the names of scalar fields
     * that jobq__json_field writes as null ("arg" as NAME=(hidden)), separated by spaces. */
    const char *hidden_fields;
    bool hides_credentials; /* a field "arg" is also hidden if it names a credential */
} jobq__json;

/* ---- objects and lists ----------------------------------------------------------------------- */

/* Returns a writer that has opened the outermost object. A writer initialized as {.out = file}
 * opens it when the first key is written. */
jobq__json jobq__json_begin(FILE *out);
/* Closes the outermost object. Does nothing if it is not open, or a nested container still is. */
void jobq__json_end(jobq__json *j);
void jobq__json_open(jobq__json *j, const char *key, char bracket); /* '{' or '[' */
void jobq__json_close(jobq__json *j, char bracket); /* '}' or ']'; the root adds a newline */

/* ---- values ---------------------------------------------------------------------------------- */

void jobq__json_null(jobq__json *j, const char *key);
void jobq__json_bool(jobq__json *j, const char *key, bool value);
void jobq__json_int(jobq__json *j, const char *key, int64_t value);
void jobq__json_real(jobq__json *j, const char *key, double value);
/* These two write null for a NULL string. */
void jobq__json_string(jobq__json *j, const char *key, const char *string);
void jobq__json_string_n(jobq__json *j, const char *key, const char *p, size_t n);
/* Writes milliseconds as seconds, or null if negative. */
void jobq__json_seconds(jobq__json *j, const char *key, int64_t ms);
/* Writes a number for which 0 means "none", such as a queue's capacity. 0 becomes null. */
void jobq__json_limit(jobq__json *j, const char *key, int64_t value);
/* Writes an RFC 3339 timestamp in UTC, or null for 0. */
void jobq__json_time(jobq__json *j, const char *key, int64_t at_ms);
/* Writes JSON that this library has encoded. It is not checked, so never pass text from a store. */
void jobq__json_raw(jobq__json *j, const char *key, const char *p, size_t n);

/* ---- whole structs --------------------------------------------------------------------------- */

/* A visitor (jobqueue/sys/fields.h) that writes fields into the open object:
 *
 *     jobq_worker_fields(worker, JOBQ__JSON_FIELDS(&j)); */
void jobq__json_field(void *j, const jobq_field *field);
#define JOBQ__JSON_FIELDS(j) (&(const jobq_field_visitor){jobq__json_field, (j)})

#endif
