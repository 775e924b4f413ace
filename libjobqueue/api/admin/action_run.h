/* SPDX-License-Identifier: MIT
 *
 * Helpers for an "action", which retries, cancels, deletes or moves the jobs that match an
 * operator's filter (action.c). They iterate over the jobs, count them, and collect the reasons why
 * some were skipped.
 *
 * An action may have a time limit, its "budget". When that is used up, the action returns a cursor,
 * with which the next call continues.
 */
#ifndef JOBQ_API_ADMIN_ACTION_RUN_H
#define JOBQ_API_ADMIN_ACTION_RUN_H

#include "api/admin/filter.h"
#include "api/admin/id_set.h"

enum { JOBQ__ACTION_BATCH = 400 /* jobs per store call */, JOBQ__MAX_SKIP_CAUSES = 4 };

/* The state of one call of jobq_queue_apply, the public function that runs an action. */
typedef struct {
    jobq_queue *queue;
    jobq_action *action;       /* the caller's request, which also receives the results */
    jobq__selection selection; /* the parsed filter */
    int64_t started_ms;        /* on the monotonic clock */

    /* One hash for each message in action->skip_reason, to avoid repeating it. */
    uint64_t skip_cause_hashes[JOBQ__MAX_SKIP_CAUSES];
    size_t skip_cause_count;
} jobq__action_run;

/* ---- counting changed and skipped jobs ------------------------------------------------------- */

/* Adds to action->affected and calls the progress callback. Returns 0, or JOBQ_ECALLBACK if that
 * callback wants the action to stop. */
int jobq__action_add_affected(jobq__action_run *run, int64_t affected);
/* Appends a message to action->skip_reason, unless an earlier one differs only in its quoted parts,
 * such as a job's id. At most JOBQ__MAX_SKIP_CAUSES messages are kept. */
void jobq__action_explain_skip(jobq__action_run *run, const char *message);
/* Increments action->skipped, and passes the formatted message to jobq__action_explain_skip. */
void jobq__action_skip(jobq__action_run *run, const char *format, ...) JOBQ_PRINTF(2, 3);
/* Returns 0, or sets and returns JOBQ_EINCOMPLETE if the action has skipped jobs, unless it is a
 * dry run. */
int jobq__action_result(const jobq_action *action);

/* ---- iterating within the budget ------------------------------------------------------------- */

/* Always false for an action without a budget. */
bool jobq__action_is_out_of_time(const jobq__action_run *run);
/* Calls `visit` for the selected jobs after `cursor`, which is "" at the start. With `has_budget`,
 * it stops when the action's time is up. `cursor` then says where to continue, and is "" if the
 * scan is complete. Returns 0, or the error code of the scan or of `visit`. */
int jobq__action_scan(jobq__action_run *run, const jobq__selection *selection, bool has_budget,
                      char cursor[JOBQ_SCAN_CURSOR_SIZE],
                      int (*visit)(void *context, const jobq_info *job), void *context);

/* ---- continuing in the next call ------------------------------------------------------------- */

/* Builds the cursor that an unfinished action returns to its caller, in action->scan.next.
 * `numbers` points to the `count` variables that the next call needs, such as the current phase.
 * `string` is typically the position from jobq__action_scan. For example, 3, 40 and "abc" give
 * "3.40.abc". */
void jobq__action_save_cursor(jobq__action_run *run, int64_t *const *numbers, size_t count,
                              const char *string);
/* Sets the same variables from the cursor that the caller has passed back in action->after. The
 * first call has no cursor, so the numbers stay unchanged and the string is "". Returns 0 or
 * JOBQ_EINVAL. */
int jobq__action_restore_cursor(const jobq__action_run *run, int64_t *const *numbers, size_t count,
                                char string_out[JOBQ_SCAN_CURSOR_SIZE]);

#endif
