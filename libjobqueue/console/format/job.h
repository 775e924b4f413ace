/* SPDX-License-Identifier: MIT
 *
 * Prints a job as text or as JSON.
 */
#ifndef JOBQ_CONSOLE_FORMAT_JOB_H
#define JOBQ_CONSOLE_FORMAT_JOB_H

#include "console/cli.h"
#include "payload/arguments.h"

/* A payload or result, converted to JSON. Both pointers are NULL if the job has no result. */
typedef struct {
    char *json; /* free with jobq_text_free */
    size_t length;
    const char *error; /* why there is no JSON; valid as long as the jobq_info */
} jobq__decoded;

jobq__decoded jobq__job_result(jobq__cli *cli, const jobq_info *info, bool is_masked);
/* Returns a string field, sanitized for printing on a terminal, or "" if it is not set. */
const char *jobq__job_string(jobq__cli *cli, const jobq_info *info, jobq_info_text_field field);
/* Returns a time field as text, or "" if it is not set or the job waits without a timeout. */
const char *jobq__job_time(jobq__cli *cli, const jobq_info *info, jobq_info_number_field field);
/* Returns the sanitized message of the last error, its class if the message is empty, or "". */
const char *jobq__job_error_summary(jobq__cli *cli, const jobq_info *info);

/* Writes the job's members into an open JSON object. */
void jobq__job_json(jobq__json *json, const jobq_info *info);
/* Prints the job in the format selected by --json and --quiet. */
void jobq__job_print(jobq__cli *cli, jobq_info *info);

/* Formats each argument as "NAME=VALUE", the form that --arg accepts. The strings are sanitized.
 * Returns their number. */
size_t jobq__format_arguments(jobq__cli *cli, const jobq_info *info,
                              const char *out[JOBQ__ARGUMENTS_MAX]);
/* Returns as much of the arguments as fits into a table's cell, or "-". */
const char *jobq__summarize_arguments(jobq__cli *cli, const jobq_info *info);

#endif
