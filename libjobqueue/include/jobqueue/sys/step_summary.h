/* SPDX-License-Identifier: MIT
 *
 * What a job's steps and undos are doing now, as the console and the dashboard show it.
 */
#ifndef JOBQUEUE_SYS_STEP_SUMMARY_H
#define JOBQUEUE_SYS_STEP_SUMMARY_H

#include <jobqueue/steps.h>
#include <jobqueue/sys/fields.h>

JOBQ_BEGIN_DECLS

/* How far a job's undos have got. The order matters: UNDOING and all later values mean that the job
 * has given up or was cancelled. */
typedef enum {
    JOBQ_UNDO_STATE_NONE,
    JOBQ_UNDO_STATE_PENDING, /* the job would be undone if it gave up or were cancelled */
    JOBQ_UNDO_STATE_UNDOING,
    JOBQ_UNDO_STATE_UNDONE, /* all undos have run; a retry of the dead job starts over */
    JOBQ_UNDO_STATE_FAILED  /* the job is dead with undos left; a retry continues them */
} jobq_undo_state;

/* Returns a static name such as "undone", or NULL for JOBQ_UNDO_STATE_NONE. @since 0.2 */
JOBQ_API const char *jobq_undo_state_name(jobq_undo_state state);

typedef struct {
    jobq_step_info info;
    const char *title; /* such as "send" or "send #2" */
    /* "running", "retrying", "waiting", "done", "failed", "timed_out", "unused" (a signal that no
     * step has received yet), or "unfinished" if the job has left the step without an outcome. */
    const char *status;
    bool can_retry_from; /* the job is dead, and its undos allow a retry from this step */
    bool can_answer;     /* the job is suspended, and this step waits for a signal */
    bool is_undone;      /* its undo has succeeded */
} jobq_step_entry;

#define JOBQ_MAX_PENDING_TITLES 10

/* All steps of one job, and the state of its undos. It owns everything that it points to. */
typedef struct {
    /* The stored steps, in the order in which they began. If the worker's heartbeat reports a
     * running step that is not stored yet, that comes last. */
    jobq_step_entry *steps;
    size_t count;
    const jobq_step_entry *running, *waiting; /* the last running and waiting steps, or NULL */
    /* When `running` started, or else when the last step was stored. It is 0 unless the job is
     * reserved and has steps. */
    int64_t running_since_ms;
    int64_t fence;  /* the job's, when its steps were read */
    bool has_ended; /* the job is done or dead */
    /* The steps up to the job's last commit(), which can no longer be undone, or 0 without one. */
    int64_t final_steps;
    jobq_undo_state undo_state;
    size_t pending_undos;
    /* The titles of the steps whose undos have yet to run, newest first. Ends with NULL. */
    const char *pending_titles[JOBQ_MAX_PENDING_TITLES + 1];
    /* Whether to offer a retry that discards all stored steps. The job must be dead and not undone,
     * and its undos must allow such a retry. */
    bool can_retry_fresh;
} jobq_step_summary;

/* Reads the job's steps and, if it is reserved, the workers. Returns 0, JOBQ_ENOTFOUND or a store
 * error. Free *summary_out with jobq_step_summary_free, which accepts NULL. @since 0.1 */
JOBQ_API int jobq_queue_step_summary(jobq_queue *queue, const char *id,
                                     jobq_step_summary **summary_out);
JOBQ_API void jobq_step_summary_free(jobq_step_summary *summary);

/* Returns 1 if the job is dead and has pending undos, 0 if not, or a store error. Only a dead job
 * with steps costs a store call. @since 0.1 */
JOBQ_API int jobq_queue_has_left_undos(jobq_queue *queue, const jobq_info *job);

/* Gets the undo state of a dead job, at the same cost. That of any other job is reported as
 * JOBQ_UNDO_STATE_NONE. Returns 0 or a store error. @since 0.2 */
JOBQ_API int jobq_queue_dead_undo_state(jobq_queue *queue, const jobq_info *job,
                                        jobq_undo_state *state_out);

/* Like jobq_queue_signal, but only for a step with `can_answer` in the summary that had this
 * `fence`, so that a later wait of the same name is not answered by mistake (rule F16). Returns 0,
 * JOBQ_EINCOMPLETE if the job has left that wait, or another error code. @since 0.2 */
JOBQ_API int jobq_queue_answer_wait(jobq_queue *queue, const char *id, int64_t fence,
                                    const char *name, jobq_step_value value);

/* Sets jobq_info_waiting_for of a job from a scan with `omits_waits`. Only a job that sleeps, waits
 * for several signals or retries a step costs a store call. Returns 0 or an error code.
 * @since 0.1 */
JOBQ_API int jobq_queue_explain_wait(jobq_queue *queue, jobq_info *job);

/* Passes a step's fields to `visitor`, for JSON output: those of jobq_step_fields, and also
 * `status` and `duration`. @since 0.1 */
JOBQ_API void jobq_step_entry_fields(const jobq_step_entry *step,
                                     const jobq_field_visitor *visitor);
/* Likewise passes the summary's fields `running` and `undo`. @since 0.1 */
JOBQ_API void jobq_step_summary_fields(const jobq_step_summary *summary,
                                       const jobq_field_visitor *visitor);

JOBQ_END_DECLS
#endif
