/* SPDX-License-Identifier: MIT
 *
 * Short forms of jobq_queue_apply for one id.
 */
#ifndef JOBQ_TEST_ACTIONS_H
#define JOBQ_TEST_ACTIONS_H

#include <jobqueue/filter.h>

/* These return the last reported jobq_action_outcome, or an error code. After a skip, the last
 * error has the reason. */
int jobq_test_apply(jobq_queue *queue, const char *id, jobq_action action);
int jobq_test_cancel(jobq_queue *queue, const char *id, bool hard);

/* These return the number of changed jobs, even if others were skipped, or an error code. */
int64_t jobq_test_count_changed(jobq_queue *queue, const char *id, const char *state,
                                jobq_action action);
int64_t jobq_test_retry_dead(jobq_queue *queue, const char *id);
int64_t jobq_test_delete_dead(jobq_queue *queue, const char *id);

/* Deletes the jobs whose retention has expired, as a worker does. Returns 0 or an error code. */
int jobq_test_purge_expired(jobq_queue *queue);

#endif
