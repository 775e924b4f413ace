/* SPDX-License-Identifier: MIT
 *
 * What the actions share. Each visits the selected jobs with jobq__action_scan, whether ids or
 * a filter select them, and reports each job once, as changed or as skipped.
 *
 * Functions that return an int return 0 or an error code.
 */
#ifndef JOBQ_API_ACTIONS_ACTION_RUN_H
#define JOBQ_API_ACTIONS_ACTION_RUN_H

#include "api/inspect/filter.h"
#include "util/buf.h"

enum { JOBQ__ACTION_BATCH = 400 /* jobs per store call */, JOBQ__MAX_SKIP_CAUSES = 4 };

/* An id that the action was given. */
typedef struct {
    const char *id;
    bool is_found; /* by the current scan */
    bool is_reported;
} jobq__action_target;

/* The state of one call of jobq_queue_apply. */
typedef struct {
    jobq_queue *queue;
    jobq_action *action;
    jobq__selection selection;
    int64_t started_ms; /* on the monotonic clock */

    jobq__action_target *targets; /* distinct and sorted by id; NULL if a filter selects the jobs */
    size_t target_count;
    bool targets_are_members; /* they come from a flow's list of dead jobs, not from the user */

    /* One hash for each message in action->skip_reason, to avoid repeating it. */
    uint64_t skip_cause_hashes[JOBQ__MAX_SKIP_CAUSES];
    size_t skip_cause_count;
} jobq__action_run;

/* ---- the actions ----------------------------------------------------------------------------- */

/* A skipped job is no error of these functions. */
int jobq__cancel_selected(jobq__action_run *run);
int jobq__retry_selected(jobq__action_run *run);
int jobq__delete_selected(jobq__action_run *run);
int jobq__move_selected(jobq__action_run *run);
int jobq__reschedule_selected(jobq__action_run *run);

/* Validates the parameters of JOBQ_ACTION_RESCHEDULE. */
int jobq__reschedule_check(const jobq_action *action);

/* Like jobq_queue_apply, but adds to the action's counts, and returns 0 if it skips jobs. */
int jobq__action_continue(jobq_queue *queue, const jobq_filter *filter, jobq_action *action);

/* ---- reporting ------------------------------------------------------------------------------- */

/* Describes a job for its report, with the record's own strings. */
jobq_action_job jobq__action_job_of(const jobq_record *record);
/* The same, with copies of the strings. */
int jobq__action_job_copy(const jobq_record *record, jobq__arena *arena, jobq_action_job *out);

/* Counts the job and passes it to the caller. `reason` is a whole message, or NULL. */
void jobq__action_report(jobq__action_run *run, jobq_action_job job, jobq_action_outcome outcome,
                         const char *reason);
/* Reports a job with the reason `cannot VERB job "ID": CAUSE`. */
void jobq__action_skip(jobq__action_run *run, jobq_action_job job, jobq_action_outcome outcome,
                       const char *cause);
/* Calls the progress callback, which may stop the action with JOBQ_ECALLBACK. */
int jobq__action_progress(const jobq__action_run *run);
/* Sets and returns JOBQ_EINCOMPLETE if the action has skipped jobs. */
int jobq__action_result(const jobq_action *action);

/* ---- visiting jobs --------------------------------------------------------------------------- */

typedef int jobq__job_visitor(void *context, const jobq_info *job);

/* Returns NULL unless the id is among run->targets. */
jobq__action_target *jobq__action_find_target(const jobq__action_run *run, const char *id);
/* Calls `visit` for the selected jobs after `cursor`, which is "" at the start. With `has_budget`,
 * it stops when the action's time is up. `cursor` then says where to continue, and is "" if the
 * scan is complete.
 *
 * With ids, it visits all jobs that have not been reported yet. It reports those itself that do not
 * exist, are not in the selected states, or are not as the caller expects. */
int jobq__action_scan(jobq__action_run *run, const jobq__selection *selection, bool has_budget,
                      char cursor[JOBQ_SCAN_CURSOR_SIZE], jobq__job_visitor *visit, void *context);

/* ---- continuing in the next call ------------------------------------------------------------- */

/* Always false for an action without a budget. */
bool jobq__action_is_out_of_time(const jobq__action_run *run);
/* Builds the cursor of an unfinished action in action->scan.next, from the `count` variables that
 * the next call needs and a string. For example, 3, 40 and "abc" give "3.40.abc". */
void jobq__action_save_cursor(jobq__action_run *run, int64_t *const *numbers, size_t count,
                              const char *string);
/* Sets the same variables from action->after. The first call has no cursor, so the numbers stay
 * unchanged and the string is "". */
int jobq__action_restore_cursor(const jobq__action_run *run, int64_t *const *numbers, size_t count,
                                char string_out[JOBQ_SCAN_CURSOR_SIZE]);

#endif
