/* SPDX-License-Identifier: MIT
 *
 * Counts, empties and copies journals for "jobqueue copy".
 */
#ifndef JOBQ_API_ADMIN_COPY_JOURNAL_H
#define JOBQ_API_ADMIN_COPY_JOURNAL_H

#include "api/admin/store_walk.h"

/* Adds the number of the journal's entries to *total. */
int jobq__count_journal(jobq__stored_queue queue, int64_t *total);
int jobq__empty_journal(jobq__stored_queue queue);
/* Replaces the journal of `target` with that of `source`. */
int jobq__copy_journal(jobq__stored_queue source, jobq__stored_queue target);

#endif
