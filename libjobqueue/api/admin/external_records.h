/* SPDX-License-Identifier: MIT
 *
 * External records: the failed jobs or results that a framework keeps outside the store, such as
 * the rows of Laravel's failed_jobs. Only the framework's adapter can erase them (see
 * jobq_queue_set_eraser). It leaves a notice in the store, so that other programs can say so.
 */
#ifndef JOBQ_API_ADMIN_EXTERNAL_RECORDS_H
#define JOBQ_API_ADMIN_EXTERNAL_RECORDS_H

#include "api/admin/action_run.h"
#include "api/admin/id_set.h"

/* Stores the notice of a framework, which says where its records are and how to erase them. NULL
 * removes it. Returns 0 or an error code. */
int jobq__external_records_note(jobq__store *store, const char *framework, const char *notice);
/* Calls the handle's eraser, if any, and reports the notices of the other frameworks as skipped.
 * The store keeps the ids for each eraser that has not dealt with them, because a repetition would
 * not find the jobs again. Returns 0 or an error code. */
int jobq__external_records_erase(jobq__action_run *run, const jobq__id_set *erased_jobs);

/* Whether the job names the handle's eraser, and the filter allows its use. */
bool jobq__eraser_handles_job(const jobq__action_run *run, const jobq_info *job);
/* Whether that eraser must be told if this waiting or dead job is deleted. */
bool jobq__eraser_needs_notice(jobq__action_run *run, const jobq_info *job);
/* Tells it, and reports what it could not do as skipped. */
void jobq__eraser_notify(jobq__action_run *run, const jobq_info *deleted_job);

#endif
