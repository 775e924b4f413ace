/* SPDX-License-Identifier: MIT
 *
 * A streaming JSON writer for the server's replies and the command line's --json.
 */
#ifndef JOBQ_PAYLOAD_JSON_WRITER_H
#define JOBQ_PAYLOAD_JSON_WRITER_H

#include <jobqueue/sys/fields.h>
#include <stdio.h>

typedef struct {
    FILE *out; /* NULL discards the output */
    int depth;
    bool needs_comma[16]; /* for each depth */
    /* NULL, or the names of scalar fields that jobq__json_field writes as null, separated by
     * spaces. */
    const char *hidden_fields;
} jobq__json;

/* Returns a writer that has opened the outermost object. A writer initialized as {.out = file}
 * opens it when the first key is written. In the functions below, the key is NULL inside a list. */
jobq__json jobq__json_begin(FILE *out);
/* Closes the outermost object. Does nothing if it is not open, or a nested container still is. */
void jobq__json_end(jobq__json *j);
void jobq__json_open(jobq__json *j, const char *key, char bracket); /* '{' or '[' */
void jobq__json_close(jobq__json *j, char bracket); /* '}' or ']'; the root adds a newline */
/* These two write null for a NULL string. */
void jobq__json_string_n(jobq__json *j, const char *key, const char *p, size_t n);
void jobq__json_string(jobq__json *j, const char *key, const char *string);
void jobq__json_int(jobq__json *j, const char *key, int64_t value);
void jobq__json_real(jobq__json *j, const char *key, double value);
void jobq__json_bool(jobq__json *j, const char *key, bool value);
/* Writes milliseconds as seconds, or null if negative. */
void jobq__json_seconds(jobq__json *j, const char *key, int64_t ms);
void jobq__json_null(jobq__json *j, const char *key);
/* Writes one field of a job, worker or similar object (jobqueue/sys/fields.h). JOBQ__JSON_FIELDS(j)
 * is a visitor that writes them all. */
void jobq__json_field(void *j, const jobq_field *field);
#define JOBQ__JSON_FIELDS(j) (&(const jobq_field_visitor){jobq__json_field, (j)})
void jobq__json_limit(jobq__json *j, const char *key, int64_t value); /* null for 0 */
/* Writes an RFC 3339 timestamp in UTC, or null for 0. */
void jobq__json_time(jobq__json *j, const char *key, int64_t at_ms);
/* Writes a value that this library has already encoded as JSON. Never pass stored text. */
void jobq__json_raw(jobq__json *j, const char *key, const char *p, size_t n);

#endif
