/* SPDX-License-Identifier: MIT
 *
 * Prints errors and notices, maps errors to exit codes, and formats values for display.
 */
#ifndef JOBQ_CONSOLE_FORMAT_PRINT_H
#define JOBQ_CONSOLE_FORMAT_PRINT_H

#include "console/cli.h"

/* Reports invalid usage or configuration: prints "error: ..." and returns JOBQ__EXIT_USAGE. */
int jobq__cli_usage(const jobq__cli *cli, const char *fmt, ...) JOBQ_PRINTF(2, 3);
/* Prints "error: out of memory" and returns JOBQ__EXIT_FAILED. */
int jobq__cli_out_of_memory(const jobq__cli *cli);
/* Print "error: ..." or "note: ..." to stderr. --quiet suppresses notes. */
void jobq__cli_error(const jobq__cli *cli, const char *fmt, ...) JOBQ_PRINTF(2, 3);
void jobq__cli_notice(const jobq__cli *cli, const char *fmt, ...) JOBQ_PRINTF(2, 3);
/* Prints a line. In a quoted command such as "jobqueue migrate", it replaces "jobqueue" with
 * cli->program, the name by which the user runs this command line. */
void jobq__cli_print_hint(const jobq__cli *cli, FILE *out, const char *text);
/* Returns 0 if --force is given, or if there is a terminal on which to ask for confirmation.
 * Otherwise it reports a usage error that begins with `effect`, such as "clear deletes jobs". */
int jobq__cli_require_force_or_terminal(const jobq__cli *cli, const char *effect);
/* Asks a question, and returns whether the answer is yes. End of input counts as no. */
bool jobq__cli_confirm(const char *fmt, ...) JOBQ_PRINTF(1, 2);
/* Prints the thread's last error and returns the corresponding exit code. */
int jobq__cli_fail(const jobq__cli *cli);
int jobq__cli_exit_code(const jobq_error *err);
/* Whether to print results as text or as JSON. Both are false with --quiet. */
bool jobq__cli_prints_text(const jobq__cli *cli);
bool jobq__cli_prints_json(const jobq__cli *cli);
/* Returns a progress bar that is only drawn on a terminal and without --quiet. */
jobq__progress jobq__cli_progress(const jobq__cli *cli, const char *label, int64_t total);

/* The remaining functions return strings allocated in cli->arena, or "" if out of memory. */

/* Returns a single-line copy that is safe to print on a terminal, or "" for NULL. */
const char *jobq__cli_sanitize(jobq__cli *cli, const char *string);
const char *jobq__cli_sanitize_n(jobq__cli *cli, const char *p, size_t n);
/* Returns a copy without a byte order mark, and without spaces or line ends around it. */
const char *jobq__cli_trim(jobq__cli *cli, const char *string);
/* Returns a value for a command that the user may copy, in quotes if a shell needs them. */
const char *jobq__cli_quote(jobq__cli *cli, const char *value);
/* Formats a timestamp as local time ("2026-11-30 10:00:01 CET"). Returns "" for 0. */
const char *jobq__cli_time(jobq__cli *cli, int64_t at_ms);
/* Formats a duration, such as "214 ms" or "12 min". Returns "-" if it is negative. */
const char *jobq__cli_duration(jobq__cli *cli, int64_t ms);
/* Formats kilobytes as "12 MB". Returns "-" for 0, which means unknown. */
const char *jobq__cli_memory(jobq__cli *cli, int64_t kb);
/* Formats bytes as "955 B" or "1.2 MB". Returns "-" for 0, which means unknown. */
const char *jobq__cli_size(jobq__cli *cli, int64_t bytes);
/* Formats a limit. Returns "-" for 0, which means unlimited. */
const char *jobq__cli_limit(jobq__cli *cli, int64_t n);
const char *jobq__cli_format(jobq__cli *cli, const char *fmt, ...) JOBQ_PRINTF(2, 3);

#endif
