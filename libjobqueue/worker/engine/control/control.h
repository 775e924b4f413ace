/* SPDX-License-Identifier: MIT
 *
 * Makes a worker obey an operator's requests to pause, restart or stop, and to cancel jobs.
 *
 * The worker reads the requests only when the control version, which every exchange and renewal
 * returns, has changed.
 */
#ifndef JOBQ_WORKER_ENGINE_CONTROL_CONTROL_H
#define JOBQ_WORKER_ENGINE_CONTROL_CONTROL_H

#include "worker/engine/state.h"

typedef struct jobq__control {
    /* The latest control version that the store has returned, and the versions at which requests
     * and cancellations were last read. A difference means unread requests. Each starts at -1. */
    int64_t seen_version, applied_version, cancels_version;
    /* When the store last returned the version, and when a change was last read (monotonic). */
    int64_t version_seen_ms, last_change_read_ms;
    bool change_reported; /* the store has woken the idle worker because of a request */

    /* Set in a process that replaces a crashed one, which has logged the current pauses already. */
    bool skip_pause_report;
    /* The worker runs only one job (run_next()), and so ignores restart and stop requests. */
    bool single_job;

    /* The control version of the latest restart request that names this worker or one of its
     * queues, or 0 if there is none. */
    int64_t targeted_restart_version;

    jobq_batch batch; /* memory for the store's replies */
} jobq__control;

/* Returns 0 or JOBQ_ENOMEM. */
int jobq__control_init(jobq__engine *engine);
void jobq__control_free(jobq__engine *engine);

/* Call with the control version of each reply from the store. */
void jobq__control_record_version(jobq__engine *engine, int64_t version);

/* Sets input.control.read_at_ms and poll_at_ms. */
void jobq__control_update_input(jobq__engine *engine);

/* Whether it is time to call jobq__control_read for new requests. */
bool jobq__control_is_due(const jobq__engine *engine);

/* Reads the requests from the store and applies them. Returns 0 or an error code. */
int jobq__control_read(jobq__engine *engine);

/* No request announces that a timed pause is over, so the main loop calls this regularly. */
void jobq__control_end_expired_pauses(jobq__engine *engine);

/* Looks for cancel requests while a handler blocks an inline worker's loop. It may be called often,
 * because it limits its own store calls. */
void jobq__control_poll_cancellations(jobq__engine *engine);

#endif
