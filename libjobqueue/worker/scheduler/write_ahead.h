/* SPDX-License-Identifier: MIT
 *
 * Writes that must reach the store before a job starts.
 *
 * The store keeps a list of each worker's running jobs. If the whole worker dies, that counts as a
 * crash for the listed jobs, and its other jobs are requeued without using a try. A job's last
 * allowed attempt (its final attempt) must therefore be in that list before it starts, or it could
 * run twice. It must not be listed earlier than necessary, or it could be marked dead without
 * having run.
 *
 * The scheduler requests the write only when a child has room for the job (a free concurrency
 * slot). The next exchange (the store call that acknowledges and fetches jobs) stores it together
 * with the result of that slot's previous job. At most one job per slot can then be listed without
 * having run. If a job is unique only until it starts, its unique key is released in the same
 * exchange. The start of a rate-limited job is reported in the same way.
 */
#ifndef JOBQ_WORKER_SCHEDULER_WRITE_AHEAD_H
#define JOBQ_WORKER_SCHEDULER_WRITE_AHEAD_H

#include "worker/scheduler/inflight.h"
#include "worker/scheduler/state.h"

typedef struct jobq__write_ahead {
    size_t pending;            /* jobs that have a free slot and await the next exchange */
    jobq_lease_token *running; /* the running list, as sent to the store */
} jobq__write_ahead;

/* Returns the job's JOBQ__WRITE_AHEAD_* flags. `rescued`: its previous worker died. */
uint8_t jobq__write_ahead_flags(const jobq__delivery *delivery, bool rescued);
/* Whether the job must be reserved again before it starts: the store has failed since the fetch, so
 * the reservation may have been lost and a final attempt could run twice. */
bool jobq__write_ahead_is_unsafe(const jobq__scheduler *scheduler, const jobq__inflight *inflight);
/* Returns the JOBQ__WRITE_AHEAD_KEY and _RATE writes that the job still needs before it starts. */
uint8_t jobq__write_ahead_missing(const jobq__inflight *inflight);
/* Call for a job that a child accepts. Returns true if it must wait for the next exchange. */
bool jobq__write_ahead_request(jobq__scheduler *scheduler, jobq__inflight *inflight);
void jobq__write_ahead_clear_requests(jobq__scheduler *scheduler);
/* Fills `running` for a lease renewal and returns the number of entries. */
size_t jobq__write_ahead_list_running(jobq__scheduler *scheduler);
/* Adds the requested starts to an exchange, which must include all settlements that are due. */
void jobq__write_ahead_attach(jobq__scheduler *scheduler, jobq_exchange *exchange);
/* Applies the result of that exchange, whether or not it succeeded. */
void jobq__write_ahead_complete(jobq__scheduler *scheduler, const jobq_exchange *exchange);

#endif
