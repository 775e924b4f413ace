/* SPDX-License-Identifier: MIT
 *
 * Decides which jobs an erasure (the deletion of one person's data, erase.c) must keep because they
 * also concern other people, as in a Laravel chain or Celery chord with jobs for several customers.
 *
 * The functions fill the fields of jobq__erasure, and change nothing in the store. They return 0 or
 * an error code.
 */
#ifndef JOBQ_API_ADMIN_ERASE_RELATED_H
#define JOBQ_API_ADMIN_ERASE_RELATED_H

#include "api/admin/erasure.h"

/* Adds the names of the job's arguments whose value is the searched text to `argument_names`. */
int jobq__erasure_note_arguments(jobq__erasure *erasure, const jobq_info *job);
/* Decides whether a job stays because of what only its framework can see. Does nothing for a job
 * without the context entry "$eraser". */
int jobq__erasure_examine_job(jobq__erasure *erasure, const jobq_info *job, bool is_selected);
/* Reads all jobs after the matching ones have been found, and fills `kept` and `undecided`. */
int jobq__erasure_examine_all(jobq__erasure *erasure);
/* Reports these jobs as skipped. */
void jobq__erasure_report_related(jobq__erasure *erasure);

#endif
