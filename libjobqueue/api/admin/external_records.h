/* SPDX-License-Identifier: MIT
 *
 * Extends an erasure (the deletion of one person's data, erase.c) to "external records": the failed
 * jobs or results that a framework keeps outside the store, such as Laravel's failed_jobs table.
 *
 * Only the framework's adapter can delete those, through callbacks that it registers on the queue
 * handle as the "eraser". The standalone program has no eraser, so an erasure can take two runs:
 *
 * 1. `jobqueue forget` deletes the jobs in the store and saves their ids. It prints a "notice" that
 *    the adapter has stored earlier, such as: repeat this with "php artisan jobqueue forget".
 * 2. The operator does so. Laravel's eraser receives the saved ids and deletes the records.
 *
 * `run` is the erasure in progress. It has the filter, and collects what had to be skipped.
 */
#ifndef JOBQ_API_ADMIN_EXTERNAL_RECORDS_H
#define JOBQ_API_ADMIN_EXTERNAL_RECORDS_H

#include "api/admin/action_run.h"
#include "api/admin/id_set.h"

/* ---- records outside the store --------------------------------------------------------------- */

/* Stores the notice of a framework, which says where its records are and how to erase them. NULL
 * removes it. Returns 0 or an error code. */
int jobq__external_records_set_notice(jobq__store *store, const char *framework,
                                      const char *notice);
/* Call after deleting `erased_jobs` from the store. Calls the registered eraser, if any. For each
 * other framework that has a notice, it reports the notice and saves the ids, as in step 1. Returns
 * 0 or an error code. */
int jobq__external_records_erase(jobq__action_run *run, const jobq__id_set *erased_jobs);

/* ---- jobs in the store that need the eraser -------------------------------------------------- */

/* Some jobs cannot be erased without their framework. A Laravel job may hold a cache lock, for
 * example. The adapter marks such a job with the framework's name when it pushes the job. */

/* Whether the job has the mark of the registered eraser, and that eraser supports the filter.
 * Erasers cannot select by age, worker or size. */
bool jobq__eraser_handles_job(const jobq__action_run *run, const jobq_info *job);
/* Whether jobq__eraser_clean_up must be called after deleting this waiting or dead job. */
bool jobq__eraser_must_clean_up(jobq__action_run *run, const jobq_info *job);
/* Lets the eraser clean up after a deleted job, for example by releasing its locks. A failure is
 * reported as skipped. */
void jobq__eraser_clean_up(jobq__action_run *run, const jobq_info *deleted_job);

#endif
