/* SPDX-License-Identifier: MIT
 *
 * Stores and evaluates queue pauses and caches them for jobq_queue_reserve. Workers keep a separate cache in
 * their scheduler.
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

/* Returns 0 or JOBQ_EINVAL. */
int jobq__pause_check(int64_t ttl_ms, jobq_attribution attribution);
/* Stores the pause `name`, or the global one if that is absent. Returns 0 or an error code. */
int jobq__pause_store(jobq_queue *queue, jobq_slice name, int64_t ttl_ms,
                      jobq_attribution attribution);

/* Reloads the cache if it is empty or if `control_version` has changed. That number comes back with
 * each fetch and changes with every pause or resume. With -1, reloads it at most every 500 ms.
 * Returns 0 or an error code. */
int jobq__pauses_refresh(jobq_queue *queue, int64_t control_version);
bool jobq__pauses_apply_to(const jobq_queue *queue, jobq_slice name);

#endif
