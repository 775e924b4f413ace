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

/* Learns from a matching job which arguments identify a person. If the filter searches for
 * "ada@example.com" and that is the job's argument `email`, "email" is added to
 * `argument_names`. */
int jobq__erasure_note_arguments(jobq__erasure *erasure, const jobq_info *job);
/* Has the framework's adapter list the jobs inside this job's payload, such as the rest of a
 * Laravel chain. Adds the job to `kept` if only some of them are the person's, or if the adapter is
 * unavailable. `is_selected` says whether the job itself would be erased. Does nothing unless the
 * adapter marked the job, with the context entry "$eraser", when it was pushed. */
int jobq__erasure_examine_job(jobq__erasure *erasure, const jobq_info *job, bool is_selected);
/* Examines all jobs, after the matching ones have been found. Fills `kept`, and `undecided` with
 * the jobs that do not match but were pushed by one that does. */
int jobq__erasure_examine_all(jobq__erasure *erasure);
/* Reports the jobs in `kept` and `undecided` to the operator as skipped, with the reasons. */
void jobq__erasure_report_related(jobq__erasure *erasure);

#endif
