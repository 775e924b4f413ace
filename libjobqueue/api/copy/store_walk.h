/* SPDX-License-Identifier: MIT
 *
 * Iterates over everything in a store, one page at a time, and passes each page to a callback.
 * "jobqueue copy" uses this to count, copy and empty a store.
 */
#ifndef JOBQ_API_COPY_STORE_WALK_H
#define JOBQ_API_COPY_STORE_WALK_H

#include <jobqueue/inspect.h>

#include "driver/driver.h"

enum { JOBQ__WALK_PAGE_ITEMS = 250, JOBQ__WALK_PAGE_BYTES = 4 << 20 };

/* One queue of one store. */
typedef struct {
    jobq__store *store;
    jobq_slice name;
} jobq__stored_queue;

/* A visitor returns 0, or an error code that ends the iteration. */
typedef int jobq__queue_visitor(jobq__stored_queue queue, void *context);
typedef int jobq__job_page_visitor(jobq_batch *page, void *context);
typedef int jobq__kv_page_visitor(jobq__stored_queue queue, jobq_kv_range *page, void *context);

/* Calls `visit` for each queue, including the library's internal ones. */
int jobq__walk_queues(jobq__store *store, jobq__queue_visitor *visit, void *context);

/* Calls `visit` for each page of the jobs in a state. With `brief`, the jobs come without
 * payloads, errors and histories. */
int jobq__walk_state(jobq__stored_queue queue, uint8_t state, bool brief,
                     jobq__job_page_visitor *visit, void *context);

/* Does the same for the delayed, ready, blocked, dead and done jobs, except for the states in the
 * mask `skipped_states`. A delayed job that becomes due meanwhile may be visited twice. */
int jobq__walk_jobs(jobq__stored_queue queue, unsigned skipped_states, bool brief,
                    jobq__job_page_visitor *visit, void *context);

/* Calls `visit` for each page of the queue's key-value records. The record that marks an unfinished
 * copy is left out. */
int jobq__walk_kv_records(jobq__stored_queue queue, jobq__kv_page_visitor *visit, void *context);

/* Returns 1 if the store has a job with the same queue and id, 0 if not, or an error code. */
int jobq__has_same_job(jobq__store *store, const jobq_record *job);

#endif
