/* SPDX-License-Identifier: MIT
 *
 * Loads and saves the steps of a running job, for api/steps/. A step is a named part of a handler
 * whose outcome is stored, so that a later run of the job replays it instead of repeating it.
 *
 * Take a handler with the steps "charge", "wait for approval" and "ship":
 *
 * - Run 1 charges, and stores the outcome in a record. The second step then "suspends" the job: the
 *   run ends, and the job waits in the queue.
 * - The application sends the job a "signal", a named value, which wakes it.
 * - Run 2 starts from the top, replays "charge" from its record, consumes the signal and ships.
 * - If the job fails for good, the "undo" of "charge" runs, a function that refunds the money. An
 *   undo is "pending" as long as it may still have to run.
 *
 * Records and signals are attachments, key-value pairs that are stored with the job (record.h). A
 * run caches all of them at its first step. Writes fail if the worker has lost the job's lease.
 * Functions that return an int return 0 or an error code.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_STORE_H
#define JOBQ_ORCHESTRATION_STEPS_STORE_H

#include "core/job/job.h"
#include "orchestration/steps/undos.h"

/* A step that this run has begun. */
typedef struct jobq__begun_step {
    const char *name;
    int64_t occurrence;   /* how many steps of this name the run has begun before */
    size_t handle;        /* its index among all of this run's steps */
    jobq_slice key;       /* the key under which `record` is stored */
    bool is_stored;       /* `record` was read from the store or saved */
    bool has_undo;        /* the handler has given the step an undo */
    bool must_store_undo; /* the undo has no record yet; the step's next write adds one */
    bool is_caught;       /* the handler has said that it caught the step's failure */

    /* The step's state, and its result or error. A new step starts in the state RUNNING. */
    jobq__step_record record;
    char *cursor; /* the progress that the step's function last saved, such as a row number */
    size_t cursor_capacity;

    /* While the step's function runs: */
    const char *where;              /* the text `step "name"`, for messages */
    int64_t timeout_ms, backoff_ms; /* its timeout, and the delay after an interruption */

    /* Links in the run's lists of failed and of running steps. */
    struct jobq__begun_step *next_failed, *next_running;
} jobq__begun_step;

/* ---- reading --------------------------------------------------------------------------------- */

/* Reads the job's attachments, and sets job->steps, which the other functions need. */
int jobq__steps_load(jobq_job *job);
/* Returns the cached value of an attachment, or a NULL slice if there is none. */
jobq_slice jobq__steps_get(const jobq_job *job, jobq_slice key);
/* Returns the step with this handle, or NULL. */
jobq__begun_step *jobq__steps_find(const jobq_job *job, size_t handle);
/* Sets and returns the error for an undecodable record, such as that of the "step" (`what`) named
 * "charge" (`name`). */
int jobq__steps_unreadable(const jobq_job *job, const char *what, const char *name);

/* Estimates the store's current time in milliseconds, from the time in its last reply. */
int64_t jobq__steps_now(const jobq_job *job);
/* Returns by how many milliseconds that estimate can be behind: the duration of the last call. */
int64_t jobq__steps_clock_lag(const jobq_job *job);

/* ---- running a step -------------------------------------------------------------------------- */

/* Called when the handler reaches a step. Sets *begun_out, which the functions below take,
 * and *step_out, the public description of the step. Its state tells the caller what to do:
 *
 *     RUNNING    Run the step, which has no outcome yet.
 *     UNDO       Run the step's undo, because the step failed and the handler caught the failure.
 *     SUSPENDED  End the run: the job is suspended or cancelled, or its worker is stopping.
 *                Only in this case is *begun_out left unchanged.
 *     any other  Replay the stored outcome in *step_out.
 *
 * Suppose that "charge" fails, and the handler catches the exception and begins the new step "send
 * invoice". A retry of the job must not charge the customer as well. Beginning a new step therefore
 * makes the earlier failure final: every later run replays it, and so takes the same path. */
int jobq__steps_begin(jobq_job *job, const char *name, jobq_step_kind kind, bool has_undo,
                      jobq__begun_step **begun_out, jobq_step *step_out);
/* Returns the job's retry and timeout settings, overridden by a step's `options` (may be NULL). */
jobq__policy jobq__steps_policy(const jobq_job *job, const jobq_conf *options, bool is_undo);
/* Notes that a step's function starts or has ended. This restarts the timeout, with the step's
 * value while the function runs, and with the job's own afterwards. */
void jobq__steps_set_running(jobq_job *job, jobq__begun_step *step, bool is_running);
/* Whether an earlier run may have crashed or been killed inside this RUNNING step's function. */
bool jobq__steps_was_interrupted(const jobq_job *job, const jobq__begun_step *step);

/* ---- writing --------------------------------------------------------------------------------- */

/* One atomic write. Every part is optional. */
typedef struct {
    /* The record to store for the step. Unless its state is RUNNING, the write also copies it to
     * step->record. */
    const jobq__step_record *record;
    /* Storing a record counts as progress, which resets the job's tries and timeout. This flag
     * prevents the reset, for example when the same cursor is saved twice. */
    bool makes_no_progress;
    jobq_kv other; /* another attachment to write; a NULL value deletes it */
    /* The key that the job is about to wait for, such as that of the signal "approved". Once the
     * job is suspended, the store wakes it when this key is written. */
    jobq_slice awaited;
    /* Output: the value of that key if it exists already, in which case the job need not wait. */
    jobq_slice awaited_value;
} jobq__step_write;

/* Checks the size limit of the job's steps, and writes. Retries after a temporary store error. */
int jobq__steps_write(jobq_job *job, jobq__begun_step *step, jobq__step_write *write);
/* Writes any number of attachments in order. The cache is not updated, so call jobq__steps_load
 * afterwards. */
int jobq__steps_write_uncached(jobq_job *job, const jobq_kv *writes, size_t count);

/* Corrects the counts of failures and crashes of a job that is fetched after a crash.
 *
 * Storing a step resets these counts, but only in memory until the run ends. Suppose that runs 1
 * and 2 fail, and run 3 stores a step and then crashes. The store still has the two failures, which
 * this function removes from *counters. If the worker died inside a step's function, it also
 * removes that crash, which uses a try of the step instead.
 *
 * Ignores store errors, and reads nothing for a job without crashes. */
void jobq__steps_correct_counters(jobq__store *store, const jobq_record *job,
                                  jobq_counters *counters);

/* ---- signals and suspension ------------------------------------------------------------------ */

/* Adds the signals that have arrived during this run to the cache. */
int jobq__steps_read_signals(jobq_job *job);
/* Sets *out to the key of the oldest unconsumed signal of this name. If there is no such signal, it
 * is the key that the next one will get. */
int jobq__steps_next_signal(jobq_job *job, const char *name, jobq__step_key *out);
/* Sets *out to a key that the next signal of any name will write, besides its own. A job can await
 * only one key, so it awaits this one to wait for either "approved" or "rejected". */
void jobq__steps_next_arrival(const jobq_job *job, jobq__step_key *out);
/* Suspends the job, and sets step_out->state to SUSPENDED. To make the job wait, first call
 * jobq__steps_write with `awaited`. The job then runs again when that key is written, or at
 * `due_at_ms` at the latest (0 = no limit). Without an awaited key, it can run again at once. */
void jobq__steps_suspend(jobq_job *job, int64_t due_at_ms, jobq_step *step_out);
/* Suspends the job and returns true if its worker is stopping or it is cancelled. */
bool jobq__steps_suspend_if_stopping(jobq_job *job, jobq_step *step_out);

/* ---- undos ----------------------------------------------------------------------------------- */

/* Summarizes the job's undos from the cache, for example how many are pending (undos.h). */
int jobq__steps_undos(jobq_job *job, jobq__undos *out);
/* Undos are functions that the handler passes along with its steps. To undo a job, the handler must
 * therefore run again, but without executing any step. Such a run calls this instead of
 * jobq__steps_begin, to only read the step's record. */
int jobq__steps_replay(jobq_job *job, const char *name, jobq_step_kind kind,
                       jobq__begun_step **begun_out);
/* Replaces step->key and step->record by those of the undo, which then runs like a step. */
int jobq__steps_begin_undo(jobq_job *job, jobq__begun_step *step);
/* Called when the handler has returned. If it caught the failure of a step whose undo is pending,
 * this suspends the job, so that the next run undoes the step. */
int jobq__steps_undo_caught_failures(jobq_job *job);
/* Finds a step with a pending undo that this run has not begun, for example because the handler
 * took another branch than before. Sets *name_out to the step's name, or to NULL. */
int jobq__steps_find_unreached(jobq_job *job, const char **name_out);

#endif
