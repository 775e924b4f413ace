/* SPDX-License-Identifier: MIT
 *
 * Stores and evaluates pauses, and caches them for jobq_queue_reserve. Workers keep a separate
 * cache in their scheduler.
 */
#ifndef JOBQ_CORE_PAUSES_H
#define JOBQ_CORE_PAUSES_H

#include "core/attribution.h"
#include "core/queue.h"

enum { JOBQ__NOT_PAUSED = -1 };

/* Returns the store time at which the queue's pause ends, 0 if it is indefinite, or
 * JOBQ__NOT_PAUSED. `ignore_global` leaves out the pause of all queues. */
int64_t jobq__pause_until(const jobq_pause *pauses, jobq_slice queue, bool ignore_global);
/* `until_ms` is a result of jobq__pause_until. */
static inline bool jobq__pause_is_active(int64_t until_ms, int64_t store_now_ms)
{
    return until_ms == 0 || (until_ms > 0 && until_ms > store_now_ms);
}

/* A request to pause or stop workers is stored like the pause of a queue, so that workers receive
 * it without a further store call. Its name is one of these prefixes and a target, as in
 * ",stop,web-1". No queue can have such a name. The target is a host or a worker id. */
#define JOBQ__PAUSE_WORKER ",pause,"
#define JOBQ__STOP_WORKER ",stop,"

/* Whether the pause is such a request. */
bool jobq__pause_is_for_workers(const jobq_pause *pause);
/* Returns the target, or NULL if the pause is not a request with this prefix. */
const char *jobq__pause_target(const jobq_pause *pause, const char *prefix);
/* Whether `target` is the worker's host, or an id of the same process or supervised pool. */
bool jobq__target_covers(const char *target, const char *worker_id);

/* The requests that apply to one worker. */
typedef struct {
    int64_t paused_until_ms; /* as from jobq__pause_until */
    bool is_paused_by_id;    /* a pause names this worker, and not only its host */
    bool must_stop;
} jobq__worker_requests;
jobq__worker_requests jobq__worker_requests_of(const jobq_pause *pauses, const char *worker_id);

/* Validates the duration of a pause and the operator's note. Returns 0 or JOBQ_EINVAL. */
int jobq__pause_check(int64_t ttl_ms, jobq_attribution attribution);
/* Pauses `name`, or all queues if name.p is NULL. Returns 0 or an error code. */
int jobq__pause_store(jobq_queue *queue, jobq_slice name, int64_t ttl_ms,
                      jobq_attribution attribution);

/* Reloads the cache if it is empty or if `control_version` has changed. That number comes back with
 * each fetch and changes with every pause or resume. With -1, reloads it at most every 500 ms.
 * Returns 0 or an error code. */
int jobq__pauses_refresh(jobq_queue *queue, int64_t control_version);
/* Whether the queue `name` is paused, according to the handle's cache. */
bool jobq__pauses_apply_to(const jobq_queue *queue, jobq_slice name);
/* Whether this process or its host is paused. */
bool jobq__pauses_apply_to_caller(const jobq_queue *queue);

#endif
