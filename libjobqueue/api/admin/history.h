/* SPDX-License-Identifier: MIT
 *
 * Lists, finds and filters the history of done jobs. It consists of "summaries", the short records
 * that remain when completed jobs are deleted (core/history.h).
 */
#ifndef JOBQ_API_ADMIN_HISTORY_H
#define JOBQ_API_ADMIN_HISTORY_H

#include "api/admin/filter.h"
#include "core/history.h"

/* Tests a summary against a filter. Returns 1 if it matches, 0 if not, or JOBQ_ENOMEM. */
int jobq__summary_matches(const jobq__selection *selection, const jobq__ended_attempt *job);

/* Loads a page of summaries as a list of done jobs, newest first. `name` is a queue, or NULL for
 * all. `after` is a cursor, or "" for the first page. With `is_short`, the page has about a hundred
 * jobs instead of a thousand. Returns 0 or an error code. */
int jobq__history_list(jobq_queue *queue, const char *name, const char *after, bool is_short,
                       jobq_list **list_out);

/* The summaries of one queue, by id. */
typedef struct {
    jobq_slice queue; /* its pointer is NULL until they are loaded */
    jobq__buf items;
    jobq__arena arena;
} jobq__history_index; /* zero-initialise */

/* Replaces the contents with the history of the queue `name`. Returns 0 or an error code. */
int jobq__history_index_load(jobq__history_index *index, jobq_queue *queue, jobq_slice name);
/* Returns whether the job has a summary. *summary_out then points into the index. */
bool jobq__history_index_find(const jobq__history_index *index, jobq_slice id,
                              jobq__ended_attempt *summary_out);
void jobq__history_index_free(jobq__history_index *index);

#endif
