/* SPDX-License-Identifier: MIT
 *
 * Shortens the stack traces of PHP and Python.
 */
#ifndef JOBQ_CONSOLE_FORMAT_TRACE_H
#define JOBQ_CONSOLE_FORMAT_TRACE_H

#include "console/cli.h"

/* Replaces each run of library frames with a line that counts them, and keeps all other text. The
 * result belongs to `cli` and is not sanitized. `trace` may be NULL. */
const char *jobq__trace_fold(jobq__cli *cli, const char *trace);

#endif
