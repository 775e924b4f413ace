/* SPDX-License-Identifier: MIT
 *
 * Cancels one job, for callers that have a store but no queue handle.
 */
#ifndef JOBQ_CORE_JOB_CANCEL_H
#define JOBQ_CORE_JOB_CANCEL_H

#include "driver/driver.h"

/* The job as it was just before it was cancelled. */
typedef struct {
    char queue[129];
    bool was_delivered, is_journaled;
} jobq__cancelled_job;
jobq__cancelled_job jobq__cancelled_job_of(const jobq_record *record);

/* Returns what jobq_queue_cancel returns, but JOBQ_ENOTFOUND may leave the last error unset. If
 * `queue` is absent, all queues are searched. `keep_dead_ms` is the connection's option. */
int jobq__cancel_job(jobq__store *store, jobq_slice queue, jobq_slice id, bool hard,
                     int64_t keep_dead_ms, jobq__cancelled_job *job_out);
/* The same for a member of a stopped flow. With `may_delete`, a waiting member that was never
 * attempted is deleted. If another transaction has locked the member, the call does not wait, and
 * returns JOBQ_EBUSY, possibly without setting the last error. */
int jobq__cancel_member(jobq__store *store, jobq_slice queue, jobq_slice id, bool hard,
                        bool may_delete, int64_t keep_dead_ms, jobq__cancelled_job *job_out);

#endif
