/* SPDX-License-Identifier: MIT
 *
 * Deletes jobs by id, for jobq_queue_apply.
 */
#ifndef JOBQ_API_ADMIN_DELETE_H
#define JOBQ_API_ADMIN_DELETE_H

#include <jobqueue/filter.h>

/* Why jobs were not deleted. Their ids follow in parentheses. */
#define JOBQ__PENDING_UNDOS_TEXT                                                               \
    "jobs with pending undos are not deleted; undo them with \"jobqueue cancel ID\", or keep " \
    "their effects with \"jobqueue forget ID --state=any --without-undo\""

/* Implements jobq_queue_delete_ids, with the ids, results and flags of `action`. */
int64_t jobq__delete_ids(jobq_queue *queue, const jobq_action *action, unsigned states);
/* The same, but neither applies deferred pushes nor deletes summaries. */
int64_t jobq__delete_stored(jobq_queue *queue, const jobq_action *action, unsigned states);
/* Writes the id of a dead job of the flow that has pending undos, or else the flow's own id. */
void jobq__find_undeletable_member(jobq_queue *queue, const char *flow, char id_out[JOBQ_ID_SIZE]);

#endif
