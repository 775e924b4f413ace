/* SPDX-License-Identifier: MIT
 *
 * Does the work that has become due in a list of queues, for maintain.c.
 */
#ifndef JOBQ_DRIVER_REDIS_DUE_WORK_H
#define JOBQ_DRIVER_REDIS_DUE_WORK_H

#include "driver/redis/store.h"

/* Promotes, purges and rescues jobs until params->handled reaches params->limit. Lowers
 * params->next_due_ms to the time of the next work.
 *
 * Unless next_ms_out is NULL, it receives an array in the store's arena that says when each queue
 * next has work (0 = never). */
int jobq__redis_run_due_work(rds_store *store, const rds_names *queues, jobq_maintenance *params,
                             const int64_t **next_ms_out);

#endif
