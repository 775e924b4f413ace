/* SPDX-License-Identifier: MIT
 *
 * Stores pauses, and answers whether a queue or a worker is paused. The store returns all pauses as
 * one linked list, which is the parameter `pauses` below.
 */
#ifndef JOBQ_CORE_CONTROL_PAUSES_H
#define JOBQ_CORE_CONTROL_PAUSES_H

#include "core/control/attribution.h"
#include "core/queue.h"

/* ---- storing a pause ------------------------------------------------------------------------- */

/* Validates the duration of a pause and the operator's note. Returns 0 or JOBQ_EINVAL. */
int jobq__pause_check(int64_t ttl_ms, jobq_attribution attribution);
/* Pauses the queue `name`, or all queues if name.p is NULL. The pause lasts for ttl_ms, or until it
 * is resumed if that is 0. Returns 0 or an error code. */
int jobq__pause_store(jobq_queue *queue, jobq_slice name, int64_t ttl_ms,
                      jobq_attribution attribution);

/* ---- pauses of queues ------------------------------------------------------------------------ */

enum { JOBQ__NOT_PAUSED = -1 };

/* Returns when the pause of the named queue ends: a time on the store's clock, 0 for "until
 * resumed", or JOBQ__NOT_PAUSED. A global pause counts too, unless `ignore_global` is set. */
int64_t jobq__pause_until(const jobq_pause *pauses, jobq_slice queue, bool ignore_global);
/* Whether `until_ms`, a result of jobq__pause_until, means "paused" at this time. */
static inline bool jobq__pause_is_active(int64_t until_ms, int64_t store_now_ms)
{
    return until_ms == 0 || (until_ms > 0 && until_ms > store_now_ms);
}

/* ---- requests to pause or stop workers ------------------------------------------------------- */

/* A request to pause or stop workers is stored like the pause of a queue, so that workers receive
 * it without a further store call. Its name is one of these prefixes and a target, as in
 * ",stop,web-1". No queue can have such a name. The target is a host or a worker id. */
#define JOBQ__PAUSE_WORKER ",pause,"
#define JOBQ__STOP_WORKER ",stop,"

/* Whether the pause is such a request. */
bool jobq__pause_is_for_workers(const jobq_pause *pause);
/* Returns the target, or NULL if the pause is not a request with this prefix. */
const char *jobq__pause_target(const jobq_pause *pause, const char *prefix);
/* Whether a request for `target` applies to the worker. A host covers all of its workers. A worker
 * id also covers the other ids of the same instance (core/record/id.h). */
bool jobq__target_covers(const char *target, const char *worker_id);

/* The requests that apply to one worker. */
typedef struct {
    int64_t paused_until_ms; /* as from jobq__pause_until */
    bool is_paused_by_id;    /* a pause names this worker, and not only its host */
    bool must_stop;
} jobq__worker_requests;

/* Combines the requests whose target covers the worker. Of several pauses, the latest end wins. */
jobq__worker_requests jobq__worker_requests_of(const jobq_pause *pauses, const char *worker_id);

/* ---- the cache for jobq_queue_reserve -------------------------------------------------------- */

/* A manual consumer's handle caches the pauses, to save a store call per job. Workers have their
 * own cache. */

/* Loads the cache if it is missing or out of date. Returns 0 or an error code.
 *
 * `control_version` comes from the latest fetch. A caller whose queues are all paused does not
 * fetch, and passes -1 for "unknown". The cache is then reloaded if it is at least 500 ms old. */
int jobq__pauses_refresh(jobq_queue *queue, int64_t control_version);
/* Whether the queue `name` is paused, according to the handle's cache. */
bool jobq__pauses_apply_to(const jobq_queue *queue, jobq_slice name);
/* Whether this process or its host is paused, according to the handle's cache. */
bool jobq__pauses_apply_to_caller(const jobq_queue *queue);

#endif
