/* SPDX-License-Identifier: MIT
 *
 * Sorts a queue's jobs into the order of their pushes, so that copy_jobs.c can keep that order in
 * another store. A store lists jobs page by page, and in other orders.
 *
 * Pass every page to jobq__sorted_jobs_add, then call jobq__sorted_jobs_next until it returns no
 * job. To limit memory, only the first pages are kept whole. Of later jobs, only the id and sort
 * key are kept, and each job is read from the store again when its turn comes.
 */
#ifndef JOBQ_API_ADMIN_SORTED_JOBS_H
#define JOBQ_API_ADMIN_SORTED_JOBS_H

#include "driver/driver.h"

/* Set `store` and `queue`, and zero the rest. */
typedef struct {
    jobq__store *store;
    jobq_slice queue;

    jobq__buf entries; /* an array with the id and sort key of each job */
    jobq__buf pages;   /* an array of jobq_batch: the pages that stay in memory */
    jobq_batch ids;    /* the memory of the entries' ids */
    size_t page_bytes; /* the estimated size of `pages` */
    size_t position;   /* the index of the next entry to return */

    /* The job that was added last. It is compared with the next one, to keep the two in order even
     * if the store's clock was set back between their pushes. */
    struct {
        int64_t pushed_at_ms, available_at_ms, sequence;
    } last;
} jobq__sorted_jobs;

/* Adds the selected jobs of a page. It may take over the page's memory and leave the page empty. */
int jobq__sorted_jobs_add(jobq__sorted_jobs *jobs, jobq_batch *page,
                          bool (*is_selected)(const jobq_record *job));
/* Fills `out` with the next jobs, up to `limit`, or with none at the end. A job that was added
 * twice is returned once. No job may be added afterwards. */
int jobq__sorted_jobs_next(jobq__sorted_jobs *jobs, size_t limit, jobq_batch *out);
/* Also invalidates the returned jobs. */
void jobq__sorted_jobs_free(jobq__sorted_jobs *jobs);

#endif
