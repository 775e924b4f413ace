/* SPDX-License-Identifier: MIT
 *
 * Applies pause, restart and cancel requests. Each request changes the store's control version, a
 * number that comes back with every lease renewal and every exchange (the call that acknowledges
 * and fetches jobs). The worker reads the requests themselves only when that version changes.
 */
#ifndef JOBQ_WORKER_SCHEDULER_CONTROL_H
#define JOBQ_WORKER_SCHEDULER_CONTROL_H

#include "core/pauses.h"
#include "worker/scheduler/state.h"

typedef struct jobq__control {
    /* Control versions: the latest seen, and those at which pauses and cancellations were last
     * read. -1 = none yet. */
    int64_t seen_version, pauses_version, cancels_version;
    int64_t version_seen_ms, last_change_read_ms; /* on the monotonic clock */
    bool change_reported;                         /* a wait on the store reported a change */
    bool silent;                      /* do not report the next change of paused queues */
    bool single_job;                  /* in run_next(), which ignores restart and stop requests */
    int64_t targeted_restart_version; /* of the latest request for this queue or name, or 0 */
    jobq__worker_requests requests;   /* for this worker or its host */
    bool is_worker_paused; /* all queues then count as paused, and no failure hook runs */
    /* Per queue: the end of its pause on the store's clock, 0 (until resumed) or
     * JOBQ__NOT_PAUSED. */
    int64_t *queue_paused_until_ms;
    bool *paused;        /* per queue */
    size_t served_count; /* of the queues that are not paused */
    jobq_batch batch;    /* memory for the store's replies */
} jobq__control;

int jobq__control_init(jobq__scheduler *scheduler);
void jobq__control_free(jobq__scheduler *scheduler);
/* Call with the control version of each reply from the store. */
void jobq__control_record_version(jobq__scheduler *scheduler, int64_t version);
/* Whether there are changes that jobq__control_read should read now. */
bool jobq__control_is_due(const jobq__scheduler *scheduler);
/* Tells the scheduling policy (scheduler->input) when to read or poll for requests. */
void jobq__control_update_input(jobq__scheduler *scheduler);
void jobq__control_tick(jobq__scheduler *scheduler); /* ends expired pauses */
int jobq__control_read(jobq__scheduler *scheduler);  /* reads and applies requests */
/* In a worker without children: polls for cancellation while a handler runs. Rate-limited. */
void jobq__control_poll_cancellations(jobq__scheduler *scheduler);
/* Ends cancelled jobs that have not started, and notifies the handlers of running ones. */
void jobq__control_apply_cancellations(jobq__scheduler *scheduler, const jobq_batch *reserved);
/* Formats the queues that are paused, or vetoed by a `looping` listener, as a suffix for the stop
 * message. */
void jobq__control_describe_pauses(const jobq__scheduler *scheduler, char *out, size_t size);

#endif
