/* SPDX-License-Identifier: MIT
 *
 * Prints a page of the "jobs" command, as a table or as JSON.
 */
#ifndef JOBQ_CONSOLE_FORMAT_JOB_PAGE_H
#define JOBQ_CONSOLE_FORMAT_JOB_PAGE_H

#include "console/cli.h"

/* Prints up to --limit jobs, beginning with `job`, which the caller has read from `scan`. */
void jobq__print_job_page(jobq__cli *cli, jobq_scan *scan, const jobq_info *job);

#endif
