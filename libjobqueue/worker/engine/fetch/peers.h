/* SPDX-License-Identifier: MIT
 *
 * Queries about the other live workers, answered from their records in the store.
 */
#ifndef JOBQ_WORKER_ENGINE_FETCH_PEERS_H
#define JOBQ_WORKER_ENGINE_FETCH_PEERS_H

#include "worker/engine/state.h"

typedef struct jobq__peers {
    jobq_batch records; /* cached for a second */
    int64_t read_at_ms;
    /* Since its last non-empty fetch, this worker has checked its peers for unstarted jobs. */
    bool checked;
} jobq__peers;

/* Whether another worker on the job's queue has a handler for it. */
bool jobq__peers_have_handler(jobq__engine *engine, const jobq__delivery *delivery);
/* Whether the workers' records could be read, and none of them lists the queue. */
bool jobq__peers_ignore_queue(jobq__engine *engine, jobq_slice queue);
/* Briefly delays an exit with stop_when_empty if another worker may yet return jobs to the queues.
 * Call after each fetch. `idle` means that this worker has no job in flight. */
void jobq__peers_delay_empty_exit(jobq__engine *engine, size_t fetched, bool idle);

#endif
