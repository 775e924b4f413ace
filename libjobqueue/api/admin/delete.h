/* SPDX-License-Identifier: MIT
 *
 * Deletes jobs by id, for the deletion by filter.
 */
#ifndef JOBQ_API_ADMIN_DELETE_H
#define JOBQ_API_ADMIN_DELETE_H

#include <jobqueue/inspect.h>

/* Like jobq_queue_delete_ids, but neither applies deferred pushes nor deletes summaries. */
int64_t jobq__delete_stored(jobq_queue *queue, const char *const *ids, size_t n, unsigned states);

#endif
