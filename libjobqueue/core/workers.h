/* SPDX-License-Identifier: MIT
 *
 * Questions about a snapshot of the live workers (jobq_queue_workers).
 */
#ifndef JOBQ_CORE_WORKERS_H
#define JOBQ_CORE_WORKERS_H

#include <jobqueue/inspect.h>

/* Returns true if a live worker serves the queue. Callers of jobq_queue_reserve list no queues, so
 * they count only if this queue has reserved jobs. */
bool jobq__is_served(const jobq_workers *workers, jobq_slice queue, bool has_reserved);

#endif
