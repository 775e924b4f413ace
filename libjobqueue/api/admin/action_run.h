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

/* One call of jobq_queue_apply. */
typedef struct {
    jobq_queue *queue;
    jobq_action *action;
    jobq__selection selection; /* the parsed filter */
    bool is_erasure; /* the action deletes one person's jobs and all derived data (erase.c) */
    /* The dead jobs whose `failed` callback the erasure has deleted before it could run. */
    jobq__id_set jobs_without_hook;
    int64_t started_ms;                     /* on the monotonic clock */
    uint64_t causes[JOBQ__MAX_SKIP_CAUSES]; /* hashes of the messages in action->skip_reason */
    size_t cause_count;
} jobq__action_run;

bool jobq__action_is_out_of_time(const jobq__action_run *run);
/* Adds to action->affected and calls the progress callback. Returns 0, or JOBQ_ECALLBACK if that
 * callback wants the action to stop. */
int jobq__action_count(jobq__action_run *run, int64_t affected);
/* Appends a message to action->skip_reason, unless an earlier one differs only in its quoted parts,
 * such as a job's id. */
void jobq__action_explain_skip(jobq__action_run *run, const char *message);
/* Increments action->skipped, and passes the formatted message to jobq__action_explain_skip. */
void jobq__action_skip(jobq__action_run *run, const char *format, ...) JOBQ_PRINTF(2, 3);
/* Returns 0, or sets and returns JOBQ_EINCOMPLETE if the action has skipped jobs. */
int jobq__action_result(const jobq_action *action);

/* Calls `visit` for the selected jobs after `cursor`, which is "" at the start. With `has_budget`,
 * it stops when the action's time is up. `cursor` then says where to continue, and is "" if the
 * scan is complete. Returns 0, or the error code of the scan or of `visit`. */
int jobq__action_scan(jobq__action_run *run, const jobq__selection *selection, bool has_budget,
                      char cursor[JOBQ_SCAN_CURSOR_SIZE],
                      int (*visit)(void *context, const jobq_info *job), void *context);

/* Encodes the caller's position, which consists of `count` numbers and a string, as the cursor for
 * the next call (action->scan.next). */
void jobq__action_save(jobq__action_run *run, int64_t *const *numbers, size_t count,
                       const char *string);
/* Decodes such a cursor from action->after. If that is NULL, the numbers stay unchanged and the
 * string is "". Returns 0 or JOBQ_EINVAL. */
int jobq__action_restore(const jobq__action_run *run, int64_t *const *numbers, size_t count,
                         char string_out[JOBQ_SCAN_CURSOR_SIZE]);

#endif
