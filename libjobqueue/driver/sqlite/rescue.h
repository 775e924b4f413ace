/* SPDX-License-Identifier: MIT
 *
 * Rescues the jobs of dead workers. A rescue runs in the caller's transaction, counts its jobs in
 * params->handled, and stops when that reaches params->limit.
 */
#ifndef JOBQ_DRIVER_SQLITE_RESCUE_H
#define JOBQ_DRIVER_SQLITE_RESCUE_H

#include "driver/sqlite/sqlite.h"

int jobq__sqlite_rescue_expired_workers(sqlite_store *store, jobq_maintenance *params);

/* A reserved job is "ownerless" if its worker's record is missing, so that no lease can expire.
 * Returns 1 and the primary key of such a job, 0 if there is none, or an error. */
int jobq__sqlite_find_ownerless_job(sqlite_store *store, int64_t *seq_out);
int jobq__sqlite_rescue_ownerless_jobs(sqlite_store *store, jobq_maintenance *params);

#endif
