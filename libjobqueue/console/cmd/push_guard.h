/* SPDX-License-Identifier: MIT
 *
 * Parses a guard, the query that must be true for a push to proceed. Both functions set the guard
 * on the message and return 0, or set the thread's error and return its code.
 */
#ifndef JOBQ_CONSOLE_CMD_PUSH_GUARD_H
#define JOBQ_CONSOLE_CMD_PUSH_GUARD_H

#include <jobqueue/queue.h>

#include "util/buf.h"

/* Parses --guard and its --guard-param values. A value that is not a JSON scalar is used as a
 * literal string. */
int jobq__guard_from_args(const char *statement, const char *const *args, size_t count,
                          jobq__arena *arena, jobq_message *m);
/* Parses the JSON form: "SQL" or ["SQL", [value, ...]]. */
int jobq__guard_from_json(const char *p, size_t n, jobq_message *m);

#endif
