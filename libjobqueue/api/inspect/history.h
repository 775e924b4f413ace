/* SPDX-License-Identifier: MIT
 *
 * Presents the summaries in the history (core/metrics/history.h) as ordinary done jobs, so that
 * they can be listed and filtered like the others. `name` is the name of a queue, or NULL for all.
 */
#ifndef JOBQ_API_INSPECT_HISTORY_H
#define JOBQ_API_INSPECT_HISTORY_H

#include "api/inspect/filter.h"
#include "core/metrics/history.h"

/* ---- listing --------------------------------------------------------------------------------- */

/* Returns 1 if the summary matches, 0 if not, or JOBQ_ENOMEM. */
int jobq__summary_matches(const jobq__selection *selection, const jobq__ended_attempt *job);

/* Loads a page of summaries as a list of done jobs, newest first. `after` is a cursor, or "" for
 * the first page. With `is_short`, the page has about a hundred jobs instead of a thousand. Returns
 * 0 or an error code. */
int jobq__history_list(jobq_queue *queue, const char *name, const char *after, bool is_short,
                       jobq_list **list_out);

/* ---- lookup by job id ------------------------------------------------------------------------ */

/* An in-memory copy of one queue's summaries. With the option keep_done, a job can be in the store
 * both in full and as a summary. scan.c looks it up here to avoid listing it twice. */
typedef struct {
    jobq_slice queue;  /* the queue's name; its pointer is NULL before the first load */
    jobq__buf items;   /* an array of ids with their encoded summaries, sorted by id */
    jobq__arena arena; /* owns the name and the summaries */
} jobq__history_index; /* zero-initialise */

/* Replaces the contents with the history of the queue `name`. Returns 0 or an error code. */
int jobq__history_index_load(jobq__history_index *index, jobq_queue *queue, jobq_slice name);
/* Returns whether the job has a summary. *summary_out then points into the index. */
bool jobq__history_index_find(const jobq__history_index *index, jobq_slice id,
                              jobq__ended_attempt *summary_out);
void jobq__history_index_free(jobq__history_index *index);

#endif
