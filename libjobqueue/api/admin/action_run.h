/* SPDX-License-Identifier: MIT
 *
 * What the actions by filter have in common: their budget, their cursor and the report of the jobs
 * that they skip.
 *
 * An action retries, cancels, deletes or moves the jobs that an operator has selected (action.c).
 * Its budget limits the work of one call, and its cursor lets the next call continue.
 */
#ifndef JOBQ_API_ADMIN_ACTION_RUN_H
#define JOBQ_API_ADMIN_ACTION_RUN_H

#include "api/admin/filter.h"
#include "api/admin/id_set.h"

enum { JOBQ__ACTION_BATCH = 400 /* jobs per store call */, JOBQ__MAX_SKIP_CAUSES = 4 };

/* One call of jobq_queue_apply. */
typedef struct {
    jobq_queue *queue;
    jobq_action *action;
    jobq__selection selection;
    bool is_erasure;
    jobq__id_set jobs_without_hook; /* dead jobs whose failure hook the erasure has deleted */
    int64_t started_ms;             /* on the monotonic clock */
    uint64_t causes[JOBQ__MAX_SKIP_CAUSES]; /* identify the parts of action->skip_reason */
    size_t cause_count;
} jobq__action_run;

bool jobq__action_is_out_of_time(const jobq__action_run *run);
/* Adds to `affected` and reports the progress. Returns 0 or JOBQ_ECALLBACK. */
int jobq__action_count(jobq__action_run *run, int64_t affected);
/* Adds a message to `skip_reason`, unless an earlier one differs only in its quoted parts. */
void jobq__action_explain_skip(jobq__action_run *run, const char *message);
/* Counts one skipped job or record, and explains it in this way. */
void jobq__action_skip(jobq__action_run *run, const char *format, ...) JOBQ_PRINTF(2, 3);
/* Returns 0, or sets and returns JOBQ_EINCOMPLETE if the action has skipped jobs. */
int jobq__action_result(const jobq_action *action);

/* Calls `visit` for the selected jobs after `cursor`, which is "" at the start. Leaves "" in
 * `cursor`, or where to continue if `has_budget` is set and the action's budget is used up. Returns
 * 0, or the error code of the scan or of `visit`. */
int jobq__action_scan(jobq__action_run *run, const jobq__selection *selection, bool has_budget,
                      char cursor[JOBQ_SCAN_CURSOR_SIZE],
                      int (*visit)(void *context, const jobq_info *job), void *context);

/* An action's cursor consists of `count` numbers, each followed by a dot, and a string. The first
 * function writes action->scan.next. The second reads action->after unless that is NULL, and
 * returns 0 or JOBQ_EINVAL. */
void jobq__action_save(jobq__action_run *run, int64_t *const *numbers, size_t count,
                       const char *string);
int jobq__action_restore(const jobq__action_run *run, int64_t *const *numbers, size_t count,
                         char string_out[JOBQ_SCAN_CURSOR_SIZE]);

#endif
