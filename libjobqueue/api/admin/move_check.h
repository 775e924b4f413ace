/* SPDX-License-Identifier: MIT
 *
 * Finds the jobs that "jobqueue move" must leave where they are, because they depend on state that
 * belongs to their queue. An example is one job of a group whose jobs run in order.
 */
#ifndef JOBQ_API_ADMIN_MOVE_CHECK_H
#define JOBQ_API_ADMIN_MOVE_CHECK_H

#include "driver/driver.h"
#include "orchestration/coordinator/txn/txn.h"

/* Checks that the job is neither a member of a flow, nor a parent or child job. If it is, this sets
 * *refusal_out to a static text with the reason and the remedy, and otherwise leaves it unchanged.
 * Returns 0 in both cases, or an error code. */
int jobq__move_check_job(jobq__store *store, const jobq_record *job, const char **refusal_out);

/* Checks that moving the waiting jobs of some groups cannot break their order. */
typedef struct {
    jobq__txn source, target; /* for reading the queues' limits */
    bool has_read_pause, is_source_paused;
} jobq__move_checker;

void jobq__move_checker_init(jobq__move_checker *checker, jobq__store *store, const char *source,
                             const char *target);
void jobq__move_checker_free(jobq__move_checker *checker);
/* Announces a group, so that the limits of all groups are read together. */
void jobq__move_checker_prefetch(jobq__move_checker *checker, jobq_slice group);
/* Reports as jobq__move_check_job does. `is_whole` says that all of the group's jobs are selected,
 * and that none is reserved or waits for a retry. */
int jobq__move_check_group(jobq__move_checker *checker, jobq_slice group, bool is_whole,
                           const char **refusal_out);

#endif
