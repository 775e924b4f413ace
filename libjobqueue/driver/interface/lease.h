/* SPDX-License-Identifier: MIT
 *
 * The parameters of the driver operations `renew`, `workers` and `maintain`.
 *
 * A worker has one lease for all jobs that it has reserved, and renews it with a heartbeat. If the
 * worker dies, the lease expires. Another worker's periodic maintenance then "rescues" the jobs: it
 * returns them to their queues.
 *
 * A slice is "absent" if its pointer is NULL.
 */
#ifndef JOBQ_DRIVER_INTERFACE_LEASE_H
#define JOBQ_DRIVER_INTERFACE_LEASE_H

#include "driver/interface/record.h"

/* A worker's heartbeat. renew returns JOBQ_ELEASE if the lease had expired and jobs were rescued;
 * the worker then has a new lease. */
typedef struct {
    jobq_slice worker;
    int64_t lease_ms;
    /* Replaces the running list: the deliveries that count as crashed if the lease expires. */
    const jobq_lease_token *running;
    size_t running_count;
    /* Describes the worker. If `host` is absent, the stored description is kept. Each entry in
     * `queues`, `handlers` (as "name@version") and `schedules` (as "name@hash") ends with a
     * newline. `label` is the worker's name and may be absent. `status` changes with every renewal
     * (core/worker_status.h). */
    jobq_slice host, queues, handlers, label, status, schedules;
    int64_t pid, processes;

    /* Output: */
    int64_t now_ms;
    int64_t reserved;        /* number of jobs reserved by this worker */
    int64_t control_version; /* as in jobq_exchange */
} jobq_renewal;

/* A worker as its last jobq_renewal described it. `running` and `reserved` count its jobs. */
typedef struct jobq_worker_record {
    struct jobq_worker_record *next;
    jobq_slice id, host, queues, handlers, label, status, schedules;
    int64_t pid, processes, started_at_ms, lease_expires_at_ms, lease_ms, running, reserved;
} jobq_worker_record;
jobq_worker_record *jobq_batch_add_worker(jobq_batch *batch);

/* Makes due delayed jobs ready, rescues jobs of expired workers and purges expired data. */
typedef struct {
    size_t limit;             /* maximum number of jobs to process */
    int64_t stalls_per_crash; /* this many rescues in a row before a start count as one crash */
    bool allow_rescue;        /* rescue jobs of expired workers; false just after an outage */
    /* Template of the history entry for a rescue that counts as a crash: `crash_entry_head`, the
     * length of the worker id as one byte, the id, `crash_entry_tail`. If the head is absent, no
     * entry is written. */
    jobq_slice crash_entry_head, crash_entry_tail;

    /* Output: */
    size_t handled;
    bool more; /* the limit was reached: call again soon */
    int64_t now_ms, next_due_ms;
} jobq_maintenance;

#endif
