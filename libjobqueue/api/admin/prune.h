/* SPDX-License-Identifier: MIT
 *
 * Deletes the failure hooks that no worker has run.
 */
#ifndef JOBQ_API_ADMIN_PRUNE_H
#define JOBQ_API_ADMIN_PRUNE_H

#include "core/queue.h"

/* Deletes up to ten failure-hook jobs of the named queue that have waited for a day.
 * Only workers run these jobs. They would pile up in an application that uses only
 * jobq_queue_reserve, so this is called whenever a job reserved that way becomes dead. Ignores
 * errors. */
void jobq__prune_expired_hooks(jobq_queue *queue, jobq_slice name, int64_t now_ms);

#endif
