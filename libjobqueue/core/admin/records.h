/* SPDX-License-Identifier: MIT
 *
 * Finds the coordinator's records that are unreadable or set aside, for `doctor` and `repair`.
 */
#ifndef JOBQ_CORE_ADMIN_RECORDS_H
#define JOBQ_CORE_ADMIN_RECORDS_H

#include <jobqueue/inspect.h>

#include "driver/driver.h"

/* Calls `found` for each problem of the queue, which may be the index (txn/index.h), but only for
 * the first few of each kind. Schedules and flows have their own checks. Returns the number of
 * findings. A read that fails is one of them. */
int jobq__records_check(jobq__store *store, jobq_slice queue,
                        void (*found)(void *user_data, const jobq_finding *finding),
                        void *user_data);

/* Calls `found` for each record that jobq_queue_repair would rebuild or delete, and changes
 * nothing. Returns their number or an error code. */
int64_t jobq__records_preview_repair(jobq_queue *queue,
                                     void (*found)(void *user_data, const jobq_finding *finding),
                                     void *user_data);

#endif
