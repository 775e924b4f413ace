/* SPDX-License-Identifier: MIT
 *
 * The schedules that a worker declares in its code (jobq_worker_schedule).
 */
#ifndef JOBQ_WORKER_COMMON_SCHEDULES_H
#define JOBQ_WORKER_COMMON_SCHEDULES_H

#include "worker/common/worker_state.h"

size_t jobq__worker_schedule_count(const jobq_worker *worker);
/* Creates or updates the i-th schedule in the store. Returns a jobq_schedule_change or an error
 * code. */
int jobq__worker_store_schedule(const jobq_worker *worker, size_t i);
/* Likewise, but keeps a different stored definition if a live worker declares that one. */
int jobq__worker_restore_schedule(const jobq_worker *worker, size_t i);
jobq_slice jobq__worker_schedule_name(const jobq_worker *worker, size_t i);
/* Appends "NAME@HASH\n" per schedule, for the worker's registration in the store. A declared
 * schedule fires only while a live worker has this line. */
void jobq__worker_list_schedules(const jobq_worker *worker, jobq__buf *out);

#endif
