/* SPDX-License-Identifier: MIT
 *
 * Deletes jobs by id, for jobq_queue_apply.
 *
 * A job is normally not deleted while it has "pending undos": it has run steps whose compensations
 * (as in a saga) may still be needed.
 */
#ifndef JOBQ_API_ADMIN_DELETE_H
#define JOBQ_API_ADMIN_DELETE_H

#include <jobqueue/filter.h>

/* Why jobs were not deleted. Their ids follow in parentheses. */
#define JOBQ__PENDING_UNDOS_TEXT                                                               \
    "jobs with pending undos are not deleted; undo them with \"jobqueue cancel ID\", or keep " \
    "their effects with \"jobqueue forget ID --state=any --without-undo\""

/* Deletes the jobs in action->ids whose state is in the bit mask `states`. Unless action->results
 * is NULL, it receives 0 or an error code for each id. Returns the number of deleted jobs or an
 * error code. */
int64_t jobq__delete_ids(jobq_queue *queue, const jobq_action *action, unsigned states);
/* A cheaper version, for jobs that the caller has just read from the store. It does not search the
 * history of done jobs, or the jobs that were pushed in an application's transaction and are not
 * enqueued yet. */
int64_t jobq__delete_stored(jobq_queue *queue, const jobq_action *action, unsigned states);
/* Finds the job that keeps a flow (a chain, batch or graph) from being deleted: a dead one with
 * pending undos. Writes its id, or the flow's own id if there is none. */
void jobq__find_undeletable_member(jobq_queue *queue, const char *flow, char id_out[JOBQ_ID_SIZE]);

#endif
