/* SPDX-License-Identifier: MIT
 *
 * Extends an erasure (the deletion of one person's data, erase.c) to "external records": the failed
 * jobs or results that a framework keeps outside the store, such as Laravel's failed_jobs table.
 *
 * Only the framework's adapter can delete those, through callbacks that it registers on the queue
 * handle as the "eraser". The adapter also stores a "notice", a text that programs without that
 * eraser show to the operator.
 */
#ifndef JOBQ_API_ADMIN_EXTERNAL_RECORDS_H
#define JOBQ_API_ADMIN_EXTERNAL_RECORDS_H

#include "api/admin/action_run.h"
#include "api/admin/id_set.h"

/* Stores the notice of a framework, which says where its records are and how to erase them. NULL
 * removes it. Returns 0 or an error code. */
int jobq__external_records_note(jobq__store *store, const char *framework, const char *notice);
/* Has the registered eraser, if any, delete its records. The records of other frameworks are
 * reported as skipped, with their notices. The ids are then saved for those frameworks' erasers,
 * because a later erasure would not find the deleted jobs. Returns 0 or an error code. */
int jobq__external_records_erase(jobq__action_run *run, const jobq__id_set *erased_jobs);

/* Whether the job is marked for the registered eraser, and that eraser can apply the filter. */
bool jobq__eraser_handles_job(const jobq__action_run *run, const jobq_info *job);
/* Whether jobq__eraser_notify must be called after deleting this waiting or dead job. This is
 * unrelated to the stored notice. */
bool jobq__eraser_needs_notice(jobq__action_run *run, const jobq_info *job);
/* Lets the eraser clean up after a deleted job, for example by releasing its locks. A failure is
 * reported as skipped. */
void jobq__eraser_notify(jobq__action_run *run, const jobq_info *deleted_job);

#endif
