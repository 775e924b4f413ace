/* SPDX-License-Identifier: MIT
 *
 * Finds and lists stored jobs. Functions that return an int return 0 or an error code, unless
 * stated otherwise.
 */
#ifndef JOBQ_API_INSPECT_LIST_H
#define JOBQ_API_INSPECT_LIST_H

#include <jobqueue/inspect.h>

#include "core/queue.h"
#include "core/record/info.h"

/* ---- one job --------------------------------------------------------------------------------- */

/* Like jobq_queue_find, but searches only the queue `queue_name` unless that is absent. */
int jobq__info_find(jobq_queue *queue, jobq_slice queue_name, const char *id, size_t n,
                    jobq_info **info_out);
/* Reads a job again, because a listing returned only part of it. `omits_large` leaves out a payload
 * or result above JOBQ_LARGE_BYTES. *info_out becomes NULL if the job is gone or now has another
 * state. */
int jobq__info_reload(jobq_queue *queue, const jobq_record *job, bool omits_large,
                      jobq_info **info_out);

/* ---- one page -------------------------------------------------------------------------------- */

/* Reads one page of jobs from the store. The caller owns *list_out. */
int jobq__list_read(jobq_queue *queue, const jobq_list_params *params, jobq_list **list_out);
/* Reads the jobs that exist among `count` distinct, valid ids, in any order. */
int jobq__list_by_ids(jobq_queue *queue, const jobq_slice *ids, size_t count, bool omits_large,
                      jobq_list **list_out);
/* Like jobq__list_read, for a page of 1 to 1000 jobs that a user will see. It applies deferred
 * pushes first, and finds out what each blocked job waits for. */
int jobq__list_for_display(jobq_queue *queue, const jobq_list_params *params, jobq_list **list_out);
/* Makes a list of the records in `batch`, whose memory it takes over even if it fails. `next` is
 * the cursor of the next page, or absent. */
int jobq__list_from_batch(jobq_batch *batch, jobq_slice next, jobq_list **list_out);

/* ---- all pages ------------------------------------------------------------------------------- */

/* Calls `visit` for each page of a listing until it returns a value other than 0. Returns that
 * value, 0 after the last page, or the store's error. */
int jobq__list_each_page(jobq__store *store, jobq_list_params params,
                         int (*visit)(void *context, const jobq_batch *page), void *context);
/* Tells the application's callback, if any, how many jobs a long operation has handled. Returns
 * JOBQ_ECALLBACK if the callback aborts the operation. */
int jobq__report_progress(int (*progress)(void *user_data, int64_t done), void *user_data,
                          int64_t done);

#endif
