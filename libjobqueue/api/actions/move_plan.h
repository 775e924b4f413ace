/* SPDX-License-Identifier: MIT
 *
 * The plan of a "jobqueue move": the jobs to move to another queue, in the order in which they
 * would have run, and the reason for each one that has to stay.
 *
 * Functions that return an int return 0 or an error code.
 */
#ifndef JOBQ_API_ACTIONS_MOVE_PLAN_H
#define JOBQ_API_ACTIONS_MOVE_PLAN_H

#include "api/actions/action_run.h"
#include "core/record/info.h"
#include "core/string_set.h"

typedef struct {
    jobq_action_job job;
    const char *group;       /* "" if the job has none or is dead */
    const char *refusal;     /* why it stays, or NULL */
    int64_t available_at_ms; /* its due time in the target queue */
    int64_t sequence;        /* orders the pushes of one millisecond */
    int64_t fence;           /* lets the store tell that it has run since */
    size_t position;         /* its index before sorting, which breaks ties */
    bool is_dead, is_cancelled, has_unique_key;
    bool is_duplicate; /* it stays because of its unique key */
    /* The source queue's limits have the job in a group, which may be an internal one if `group` is
     * "". Groups that the move leaves empty are deleted. */
    bool has_group_state;
} jobq__move_candidate;

typedef struct {
    jobq__move_candidate *jobs;
    size_t count;
    jobq__buf memory; /* owns `jobs` */
    jobq__arena strings;
} jobq__move_plan; /* zero-initialise */

/* Adds a job. It gets a refusal if it depends on its queue, as the jobs of a chain do. */
int jobq__move_plan_add(jobq__move_plan *plan, jobq__store *store, const jobq_info *info);
/* Call this after adding at least one job. Removes duplicates, refuses the groups whose order the
 * move would break, and sorts the jobs. `partial_groups` names the groups that leave a job behind.
 * If that is unknown, pass NULL, and all groups count as partial. */
int jobq__move_plan_finish(jobq__move_plan *plan, jobq__store *store, const char *target,
                           jobq__string_set *partial_groups);
void jobq__move_plan_free(jobq__move_plan *plan);

#endif
