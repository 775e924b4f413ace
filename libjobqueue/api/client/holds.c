/* SPDX-License-Identifier: MIT
 *
 * Releases the jobs that a framework adapter has held during the application's transaction.
 */
#include <jobqueue/sys/holds.h>

#include "core/queue.h"
#include "util/error.h"

int jobq_queue_release_holds(jobq_queue *queue, const char *name, const jobq_hold *holds,
                             size_t count)
{
    jobq__error_clear();
    return jobq__count_if_failed(
        queue, jobq__store_release_holds(queue->store, jobq__slice_text(name), holds, count));
}
