/* SPDX-License-Identifier: MIT
 *
 * Keeps a framework's failed jobs from filling a Redis that the application shares (rule F15).
 *
 * The framework's own queue would not have kept these "expendable" jobs in Redis. Its adapter says
 * which they are, asks for those beyond the budget, and discards the ones that it can do without.
 * Functions that return an int return 0 or an error code.
 */
#ifndef JOBQ_API_ACTIONS_DEAD_BUDGET_H
#define JOBQ_API_ACTIONS_DEAD_BUDGET_H

#include "core/queue.h"

/* A job must match every member. It is never expendable if it is cancelled, tracked or idempotent,
 * is in a flow, or has steps or signals. */
typedef struct {
    int64_t keep_dead_ms; /* the adapter's default; any other retention is the user's choice */
    jobq_slice name_prefix;
    jobq__string_set queues, names; /* empty = any */
} jobq__expendable_jobs;

/* Whether the store keeps its jobs in a server's memory. This does not connect. */
bool jobq__dead_budget_applies(const jobq__store *store);

/* Adds the ids of the expendable jobs beyond the budget to `ids_out`, if a check is due.
 * `failed_queue` is the queue in which a job has just failed, or absent when a worker starts. */
int jobq__dead_budget_find_excess(jobq__store *store, jobq_slice failed_queue,
                                  jobq__expendable_jobs *expendable, jobq__string_set *ids_out);

/* Deletes those of the jobs that are still dead and expendable, without calling the deletion
 * listener. A job whose failure hook has not run stays if `needs_hooks` is set, and is otherwise
 * deleted with the hook. */
int jobq__dead_budget_discard(jobq__store *store, jobq__string_set *ids, bool needs_hooks,
                              int64_t *deleted_out);

#endif
