/* SPDX-License-Identifier: MIT
 *
 * Deletes failure-hook jobs (internal jobs that run a dead job's `failed` callback) that no worker
 * runs.
 */
#ifndef JOBQ_CORE_ADMIN_PRUNE_H
#define JOBQ_CORE_ADMIN_PRUNE_H

#include "core/queue.h"

/* Deletes up to ten failure-hook jobs of the named queue that have waited for a day.
 * jobq_queue_reserve cannot run them, so it calls this whenever it adds one. Ignores errors. */
void jobq__prune_expired_hooks(jobq_queue *queue, jobq_slice name, int64_t now_ms);

#endif
