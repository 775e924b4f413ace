/* SPDX-License-Identifier: MIT
 *
 * Validates and copies the Lua scripts that applications supply, and converts the placeholders of
 * generated SQL to the style of the application's database client.
 */
#ifndef JOBQ_CORE_JOB_STATEMENT_H
#define JOBQ_CORE_JOB_STATEMENT_H

#include <jobqueue/statement.h>

#include "driver/driver.h"

/* Returns 0 or JOBQ_EINVAL. `subject` names the option or function in the error message. */
int jobq__statement_check(const char *subject, const jobq_statement *statement);
/* Decodes the form that jobq_message_set_guard describes into the arena. */
int jobq__statement_decode(jobq__arena *arena, const char *subject, int format, jobq_slice encoded,
                           jobq_statement *out);
/* Returns 0 for a JOBQ_PLACEHOLDER_* value, or JOBQ_EINVAL. */
int jobq__placeholders_check(int placeholders);
/* Converts native placeholders to the given style, allocating the new SQL in the arena. Each
 * parameter must be referenced exactly once, in order. */
int jobq__statement_adapt(jobq__arena *arena, int placeholders, jobq_statement *statement);

#endif
