/* SPDX-License-Identifier: MIT
 *
 * Helpers for jobq_statement, which is code for the store together with its parameters. There are
 * two kinds:
 *
 *  - Lua scripts that an application supplies for Redis, as the condition of a push or to run while
 *    a job is still reserved. They are decoded and validated.
 *  - SQL that a driver generates for the application to run in its own transaction. Its
 *    placeholders are converted to the style of the application's client: "?", "%s" or "$1".
 */
#ifndef JOBQ_CORE_JOB_STATEMENT_H
#define JOBQ_CORE_JOB_STATEMENT_H

#include <jobqueue/statement.h>

#include "driver/driver.h"

/* Returns 0 or JOBQ_EINVAL. `subject` names the option or function in the error message. */
int jobq__statement_check(const char *subject, const jobq_statement *statement);
/* Decodes `script`, `[script]` or `[script, [parameter, ...]]` from `format` (JOBQ_FORMAT_*) into
 * the arena. Returns 0 or an error code. */
int jobq__statement_decode(jobq__arena *arena, const char *subject, int format, jobq_slice encoded,
                           jobq_statement *out);
/* Returns 0 for a JOBQ_PLACEHOLDER_* value, or JOBQ_EINVAL. */
int jobq__placeholders_check(int placeholders);
/* Converts native placeholders to the given style, allocating the new SQL in the arena. Each
 * parameter must be referenced exactly once, in order. */
int jobq__statement_adapt(jobq__arena *arena, int placeholders, jobq_statement *statement);

#endif
