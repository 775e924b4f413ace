/* SPDX-License-Identifier: MIT
 *
 * Writes the schedules that an application declares in its worker's code (jobq_worker_schedule) to
 * the store.
 *
 * The stored schedules follow the deployed code. A starting worker overwrites them, so a change
 * takes effect at once. A declared schedule fires only while some live worker declares it, so
 * removing it from the code stops it.
 */
#ifndef JOBQ_WORKER_APPLICATION_SCHEDULES_H
#define JOBQ_WORKER_APPLICATION_SCHEDULES_H

#include "worker/application/worker_state.h"

size_t jobq__worker_schedule_count(const jobq_worker *worker);
jobq_slice jobq__worker_schedule_name(const jobq_worker *worker, size_t i);

/* Called at startup. Creates or overwrites the schedule in the store. Returns what has changed (a
 * jobq_schedule_change), or an error code. */
int jobq__worker_store_schedule(const jobq_worker *worker, size_t i);

/* Called periodically afterwards, in case the schedule was deleted or overwritten. Works like the
 * function above, but keeps a different stored definition if a live worker declares that one.
 * Otherwise old and new workers would keep overwriting each other during a deployment. */
int jobq__worker_restore_schedule(const jobq_worker *worker, size_t i);

/* Appends "NAME@HASH\n" for each schedule, where HASH identifies its definition. The list is part
 * of the worker's record in the store, and tells other processes what this worker declares. */
void jobq__worker_list_schedules(const jobq_worker *worker, jobq__buf *out);

#endif
