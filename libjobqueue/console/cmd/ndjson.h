/* SPDX-License-Identifier: MIT
 *
 * Converts one input line of "push -" into a message, that is, a job to be pushed.
 */
#ifndef JOBQ_CONSOLE_CMD_NDJSON_H
#define JOBQ_CONSOLE_CMD_NDJSON_H

#include <jobqueue/queue.h>

#include "util/buf.h"

/* Parses a JSON object with these members:
 *
 *   "name", "payload", "context" and any push option
 *   "raw"     an encoded body, {"$bytes": ...}, instead of "payload"
 *   "format"  the encoding of "raw": "msgpack" (default) or "json"
 *   "guard"   a query that must be true for the push: "SQL" or ["SQL", [value, ...]]
 *
 * `defaults` provides push options and may be NULL. Returns 0, or sets the thread's error and
 * returns its code. */
int jobq__ndjson_parse(const char *p, size_t n, const jobq_conf *defaults, jobq_message *m);

/* The additional fields of a line of "flow". Zero-initialize it, and free the arena. */
typedef struct {
    const char *key, *callback; /* NULL if not given */
    const char **after;
    size_t after_count;
    jobq__arena arena;
} jobq__flow_fields;

/* Like jobq__ndjson_parse, but also accepts "key", "after" and "callback". They replace the
 * previous contents of `fields`. */
int jobq__ndjson_parse_member(const char *p, size_t n, jobq_message *m, jobq__flow_fields *fields);

#endif
