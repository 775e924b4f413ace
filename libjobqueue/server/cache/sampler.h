/* SPDX-License-Identifier: MIT
 *
 * The sampler keeps the snapshot up to date. In `jobqueue serve`, it is a thread with its own
 * connection. An inline sampler instead refreshes the snapshot in jobq__sampler_lock, for about a
 * second at most.
 */
#ifndef JOBQ_SERVER_CACHE_SAMPLER_H
#define JOBQ_SERVER_CACHE_SAMPLER_H

#include "server/cache/snapshot.h"
#include "server/request.h"
#include "util/clock.h"

/* Starts the thread and sets server->sampler. It succeeds even if the store is down. Returns 0, or
 * reports the error and returns its code. */
int jobq__sampler_start(jobq__server *server);
/* Allocates a sampler without starting a thread. Returns NULL if out of memory. */
jobq__sampler *jobq__sampler_new(bool is_inline);
/* Lends an inline sampler the store handle that it uses from now on. */
void jobq__sampler_use_queue(jobq__sampler *sampler, jobq_queue *queue);
/* Waits for the thread's current store operation and frees the sampler. Accepts NULL. */
void jobq__sampler_stop(jobq__sampler *sampler);

/* Announces that a request has changed the store. The queue `name` (may be NULL) is counted again
 * at once, and the other queues at their next regular turn. */
void jobq__sampler_note_change(jobq__sampler *sampler, const char *name);

/* Fails the request with 503 if the sampler's last check of the store has timed out. The request
 * would otherwise block the event loop, and with it /metrics and /health, for its own timeout. */
int jobq__sampler_check_timeout(jobq__sampler *sampler, jobq__request *request);

typedef enum {
    JOBQ__SAMPLE_HEALTH, /* the caller only needs to know whether the store is up */
    JOBQ__SAMPLE_QUEUES  /* the caller also needs the counts and metrics */
} jobq__sample_kind;

/* Locks the snapshot and keeps the sampler active. After a change or an idle period, it first waits
 * up to a second for new data. Do not use the store before jobq__sampler_unlock. */
const jobq__snapshot *jobq__sampler_lock(jobq__sampler *sampler, jobq__sample_kind kind);
/* Locks the snapshot without waiting for new data. It keeps the sampler active only if there are
 * more than JOBQ__MANY_QUEUES queues, because job lists use the snapshot only then. */
const jobq__snapshot *jobq__sampler_lock_nowait(jobq__sampler *sampler);
void jobq__sampler_unlock(jobq__sampler *sampler);

bool jobq__sampler_is_store_large(jobq__sampler *sampler);

#endif
