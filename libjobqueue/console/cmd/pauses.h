/* SPDX-License-Identifier: MIT
 *
 * A snapshot of the active pauses, so that many queues can be checked with one store request.
 */
#ifndef JOBQ_CONSOLE_CMD_PAUSES_H
#define JOBQ_CONSOLE_CMD_PAUSES_H

#include "console/cli.h"
#include "driver/driver.h"

typedef struct {
    jobq_batch memory; /* owns the list */
    const jobq_pause *first;
} jobq__pauses;

/* Fetches the active pauses. Returns 0 or an error code. Free `out` in both cases. */
int jobq__pauses_fetch(jobq__cli *cli, jobq__pauses *out);
/* Whether the queue is paused, individually or by the global pause. */
bool jobq__pauses_is_paused(const jobq__pauses *pauses, const char *queue);
/* Whether the queue has a pause of its own. A NULL queue tests for the global pause. */
bool jobq__pauses_has_entry(const jobq__pauses *pauses, const char *queue);
void jobq__pauses_free(jobq__pauses *pauses);

/* Returns the group, "name NAME" or "tag TAG" for display, or NULL if nothing is selected. */
const char *jobq__selector_label(jobq__cli *cli, jobq_selector jobs);
/* Warns if a sample of the queue's jobs has none that the command's selector matches. Given the
 * queue's `limits`, also warns about matching jobs that obey another limit. */
void jobq__selector_warn_unmatched(jobq__cli *cli, const char *queue, const jobq_limits *limits);
/* Prints a line for each of the `pauses` from jobq_queue_pauses. */
void jobq__print_job_pauses(jobq__cli *cli, const jobq_limits *pauses);

#endif
