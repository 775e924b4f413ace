/* SPDX-License-Identifier: MIT
 *
 * Finds and lists jobs, for other parts of the library. `queue` is the client's handle, and a slice
 * is "absent" if its pointer is NULL. Functions that return an int return 0 or an error code,
 * unless stated otherwise.
 */
#ifndef JOBQ_API_ADMIN_LIST_H
#define JOBQ_API_ADMIN_LIST_H

#include <jobqueue/inspect.h>

#include "core/job/info.h"
#include "core/queue.h"

/* Loads the dead job that a failure hook (the internal job that runs its `failed` callback) refers
 * to. If the job has since been retried or deleted, the details of the failure come from the hook's
 * body. */
int jobq__info_for_failure_hook(jobq_queue *queue, const jobq_record *hook, jobq_info **info_out);

/* Copies a job into one block in the arena, for another process of the same worker. Returns an
 * absent slice if out of memory. */
jobq_slice jobq__info_pack(const jobq_info *info, jobq__arena *arena);
/* The reverse of jobq__info_pack. Returns NULL if out of memory. */
jobq_info *jobq__info_unpack(jobq_slice packed);

/* Like jobq_queue_find, but searches only the queue `queue_name` unless that is absent. */
int jobq__info_find(jobq_queue *queue, jobq_slice queue_name, const char *id, size_t n,
                    jobq_info **info_out);

/* Reads a listed job again. `omits_large` leaves out a payload or result above JOBQ_LARGE_BYTES.
 * *info_out becomes NULL if the job is gone or now has another state. */
int jobq__info_reload(jobq_queue *queue, const jobq_record *job, bool omits_large,
                      jobq_info **info_out);

/* Makes a list of the records in `batch`, whose memory it takes over even if it fails. `next` is
 * the cursor of the next page, or absent. */
int jobq__list_from_batch(jobq_batch *batch, jobq_slice next, jobq_list **list_out);
/* Loads one page of 1 to 1000 jobs for display. It includes the pushes that applications have
 * committed in their own transactions but that are not stored as jobs yet, and finds out what each
 * blocked job waits for. The caller owns *list_out. */
int jobq__list_load(jobq_queue *queue, const jobq_list_params *params, jobq_list **list_out);
/* Reads one page just as the store has it, without those two additions. */
int jobq__list_read(jobq_queue *queue, const jobq_list_params *params, jobq_list **list_out);
/* Calls `visit` for each page of a listing until it returns a value other than 0. Returns that
 * value, 0 after the last page, or the store's error. */
int jobq__list_each_page(jobq__store *store, jobq_list_params params,
                         int (*visit)(void *context, const jobq_batch *page), void *context);
/* Calls the application's progress callback, if any. Returns JOBQ_ECALLBACK if it aborts. */
int jobq__report_progress(int (*progress)(void *user_data, int64_t done), void *user_data,
                          int64_t done);

#endif
