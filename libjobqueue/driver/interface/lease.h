/* SPDX-License-Identifier: MIT
 *
 * The parameters of `renew`, `workers` and `maintain`. A worker has one lease for all of its
 * reserved jobs.
 */
#ifndef JOBQ_DRIVER_INTERFACE_LEASE_H
#define JOBQ_DRIVER_INTERFACE_LEASE_H

#include "driver/interface/record.h"

/* A worker's heartbeat. renew returns JOBQ_ELEASE if the lease had expired and jobs were rescued;
 * the worker then has a new lease. */
typedef struct {
    jobq_slice worker;
    int64_t lease_ms;
    /* Replaces the running list. */
    const jobq_lease_token *running;
    size_t running_count;
    /* The queue of the running jobs, if another connection has reserved them. May be absent. */
    jobq_slice running_queue;

    /* The worker's description. If `host` is absent, the stored description is kept. */
    jobq_slice host;
    jobq_slice queues;    /* "high\ndefault\n" */
    jobq_slice handlers;  /* "name@version\n" for each */
    jobq_slice label;     /* the worker's name; may be absent */
    jobq_slice status;    /* changes with every renewal (core/control/worker_status.h) */
    jobq_slice schedules; /* "name@hash\n" for each */
    int64_t pid, processes;

    /* Output: */
    int64_t now_ms;
    int64_t reserved; /* number of jobs reserved by this worker */
    int64_t control_version;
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
    size_t limit; /* maximum number of jobs to process */
    /* This many stalls in a row count as one crash, so that a job cannot be rescued forever. */
    int64_t stalls_per_crash;
    /* False just after an outage of the store, so that live workers can first renew their lease. */
    bool allow_rescue;
    /* A crash adds an entry to the job's history, unless the head is absent. Only the driver knows
     * which worker died, so it assembles the entry:
     *
     *     head | length of the worker's id (1 byte) | the id | tail */
    jobq_slice crash_entry_head, crash_entry_tail;

    /* Output: */
    size_t handled;
    bool more;           /* the limit was reached: call again soon */
    int64_t now_ms;      /* the store's clock */
    int64_t next_due_ms; /* when maintenance is next needed */
} jobq_maintenance;

#endif
