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
    int64_t occurrence; /* how many steps of this name the run has begun before */
    size_t handle;      /* how many steps of any name it has begun before */
    jobq_slice key;     /* of its attachment */
    bool is_stored;     /* `record` was read from the store or saved */
    bool has_undo;
    bool must_store_undo; /* the next write must add the record of that undo */
    bool is_caught;       /* the handler has said that it caught the step's failure */
    /* A new step starts with a record in the state RUNNING. */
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
/* Sets and returns the error for a record that cannot be decoded. */
int jobq__steps_unreadable(const jobq_job *job, const char *what, const char *name);
int64_t jobq__steps_now(const jobq_job *job); /* the store's clock */
/* jobq__steps_now extrapolates from the time in the store's last reply, so it can be behind by the
 * duration of that call. Returns the duration in milliseconds. */
int64_t jobq__steps_clock_lag(const jobq_job *job);

/* ---- running a step -------------------------------------------------------------------------- */

/* Called when the handler reaches a step. step_out->state tells the caller what to do:
 *
 *     RUNNING    Run the step, which has no outcome yet.
 *     UNDO       Run the step's undo, because the step failed and the handler caught the failure.
 *     SUSPENDED  End the run: the job is suspended or cancelled, or its worker is stopping.
 *                Only in this case is *begun_out left unchanged.
 *     any other  Replay the stored outcome in *step_out.
 *
 * If step A has failed and the handler goes on to a new step B, it has caught the failure.
 * Beginning B therefore stores A's failure as final, so that every later run takes the same
 * path. */
int jobq__steps_begin(jobq_job *job, const char *name, jobq_step_kind kind, bool has_undo,
                      jobq__begun_step **begun_out, jobq_step *step_out);
/* Returns the job's retry and timeout settings, overridden by a step's `options` (may be NULL). */
jobq__policy jobq__steps_policy(const jobq_job *job, const jobq_conf *options, bool is_undo);
/* Notes that a step's function starts or has ended, and restarts the job's timeout to match. */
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
    bool is_repetition;
    jobq_kv other; /* another attachment to write; a NULL value deletes it */
    /* Set before suspending the job. The store wakes the job when this key is written. */
    jobq_slice awaited;
    jobq_slice awaited_value; /* output: the value of `awaited` if it exists already */
} jobq__step_write;

/* Checks the size limit of the job's steps, and writes. Retries after a temporary store error. */
int jobq__steps_write(jobq_job *job, jobq__begun_step *step, jobq__step_write *write);
/* Applies any number of writes in order. The steps must be loaded again afterwards. */
int jobq__steps_write_uncached(jobq_job *job, const jobq_kv *writes, size_t count);
/* Corrects the counters of a job that is fetched after a crash. If the crashed run stored a step,
 * it earned a reset of the job's tries, but died before saving the counters. This applies the
 * reset. A crash inside a step's function counts against the step's tries instead of the job's.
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
/* A job can await only one key, but may want either "approved" or "rejected". Every signal
 * therefore also writes a numbered "arrival" key. Sets *out to the first such key that is not in
 * the cache. */
void jobq__steps_next_arrival(const jobq_job *job, jobq__step_key *out);
/* Suspends the job until `due_at_ms` (0 = no limit), or until the key that the last write awaited
 * is written. Without such a key, the job is due at once. */
void jobq__steps_suspend(jobq_job *job, int64_t due_at_ms, jobq_step *step_out);
/* Suspends the job and returns true if its worker is stopping or it is cancelled. */
bool jobq__steps_suspend_if_stopping(jobq_job *job, jobq_step *step_out);

/* ---- undos ----------------------------------------------------------------------------------- */

/* Computes the state of the job's undos from the cache. */
int jobq__steps_undos(jobq_job *job, jobq__undos *out);
/* To undo a job, its handler runs again, but no step's function does. Such a run calls this instead
 * of jobq__steps_begin, to only read the step's record. */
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
