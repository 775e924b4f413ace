/* SPDX-License-Identifier: MIT
 *
 * Converts one input line of "push -" into a message.
 */
#ifndef JOBQ_CONSOLE_CMD_NDJSON_H
#define JOBQ_CONSOLE_CMD_NDJSON_H

#include <jobqueue/queue.h>

/* Parses a JSON object with these members:
 *
 *   "name", "payload", "context" and any push option
 *   "raw"     an encoded body, {"$bytes": ...}, instead of "payload"
 *   "format"  the encoding of "raw": "msgpack" (default) or "json"
 *   "guard"   a Redis script that must be true for the push: "LUA" or ["LUA", [value, ...]]
 *
 * `defaults` provides push options and may be NULL. Returns 0, or sets the thread's error and
 * returns its code. */
int jobq__ndjson_parse(const char *p, size_t n, const jobq_conf *defaults, jobq_message *message);

#endif
