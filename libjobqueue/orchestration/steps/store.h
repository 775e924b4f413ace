/* SPDX-License-Identifier: MIT
 *
 * Loads and saves the steps of a running job, for api/steps/. A step is a named part of a handler
 * whose outcome is stored, so that a later run of the job replays it instead of repeating it. It
 * may have an "undo", a function that compensates it.
 *
 * The records are attachments (key-value pairs that are stored with the job); see record.h. They
 * are cached in the job's arena when the run begins its first step. Writes fail if the worker has
 * lost the job's lease. Functions that return an int return 0 or an error code.
 *
 * An undo is "pending" while it may still have to run. A job is "suspended" when its run must end
 * so that it can wait in the queue, for example for a "signal", a named value that is sent to it.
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
    jobq_slice key;
    bool is_stored; /* `record` was read from the store or saved */
    bool has_undo;
    bool must_store_undo; /* the next write must add the record of that undo */
    bool is_caught;       /* the handler has said that it caught the step's failure */
    /* If it is not stored: RUNNING, with its kind, position and start time. */
    jobq__step_record record;
    char *cursor; /* the buffer of the last checkpoint */
    size_t cursor_capacity;
    /* While the step's function runs: */
    const char *where;              /* the text `step "name"`, for messages */
    int64_t timeout_ms, backoff_ms; /* its timeout, and the delay after an interruption */
    /* The links of two lists in store.c. */
    struct jobq__begun_step *next_failed, *next_running;
} jobq__begun_step;

/* Reads the job's attachments, and sets job->steps, which the other functions need. */
int jobq__steps_load(jobq_job *job);
/* Begins the next occurrence of a step, and sets *step_out to one of these:
 *
 * - the step's stored record, or RUNNING for a new step;
 * - UNDO, if the handler has caught this step's failure and the undo must run now;
 * - SUSPENDED, if the step would have to run, but the job is suspended or cancelled, or its worker
 *   is stopping. Only in this case is *begun_out left unchanged.
 *
 * Reaching a new step shows that the handler has caught the earlier failures, so this also stores
 * them as final. */
int jobq__steps_begin(jobq_job *job, const char *name, jobq_step_kind kind, bool has_undo,
                      jobq__begun_step **begun_out, jobq_step *step_out);
/* For a handler that has returned: suspends the job if it has caught the failure of a step whose
 * undo is pending, so that the next run undoes that step. */
int jobq__steps_undo_caught_failures(jobq_job *job);
/* Begins the next occurrence of a step only to read its record, for a job that is being undone. */
int jobq__steps_replay(jobq_job *job, const char *name, jobq_step_kind kind,
                       jobq__begun_step **begun_out);
/* Switches `step` to the record of its undo, which later writes then change. */
int jobq__steps_begin_undo(jobq_job *job, jobq__begun_step *step);
/* Finds a step of an earlier run that has a pending undo, and that this run has not begun. Sets
 * *name_out to its name, or to NULL if there is none. */
int jobq__steps_find_unreached(jobq_job *job, const char **name_out);
/* Computes the state of the job's undos from the cache. */
int jobq__steps_undos(jobq_job *job, jobq__undos *out);
/* Returns the job's retry and timeout settings, overridden by a step's `options` (may be NULL). */
jobq__policy jobq__steps_policy(const jobq_job *job, const jobq_conf *options, bool is_undo);
/* Notes that a step's function starts or has ended, and restarts the job's timeout to match. */
void jobq__steps_set_running(jobq_job *job, jobq__begun_step *step, bool is_running);
/* Whether an earlier run may have ended inside the function of this RUNNING step. */
bool jobq__steps_was_interrupted(const jobq_job *job, const jobq__begun_step *step);
/* Returns the step with this handle, or NULL. */
jobq__begun_step *jobq__steps_find(const jobq_job *job, size_t handle);
/* Returns the value of an attachment as this run last saw it, or an absent slice. */
jobq_slice jobq__steps_get(const jobq_job *job, jobq_slice key);
/* Sets *out to the key of the oldest unconsumed signal of this name. It may not exist yet. */
int jobq__steps_next_signal(jobq_job *job, const char *name, jobq__step_key *out);
/* Sets *out to the key that the next signal of any name will write, counting from the last read. A
 * job awaits this key to wait for any of several signals. */
void jobq__steps_next_arrival(const jobq_job *job, jobq__step_key *out);
/* Adds the signals that have arrived during this run to the cache. */
int jobq__steps_read_signals(jobq_job *job);
int64_t jobq__steps_now(const jobq_job *job); /* the store's clock */
/* Returns by how many milliseconds jobq__steps_now can be behind, if a reply was read late. */
int64_t jobq__steps_clock_lag(const jobq_job *job);

/* One atomic write. Every part is optional. */
typedef struct {
    /* Becomes the step's record. Unless it is RUNNING, step->record is then a copy of it. */
    const jobq__step_record *record;
    bool is_repetition;       /* nothing new was achieved: do not reset tries and timeout */
    jobq_kv other;            /* another attachment to write; an absent value deletes it */
    jobq_slice awaited;       /* the key whose writing will end the job's suspension */
    jobq_slice awaited_value; /* output: present if that key exists already */
} jobq__step_write;

/* Checks the size limit of the job's steps, and writes. Retries after a temporary store error. */
int jobq__steps_write(jobq_job *job, jobq__begun_step *step, jobq__step_write *write);
/* Applies any number of writes in order. The steps must be loaded again afterwards. */
int jobq__steps_write_uncached(jobq_job *job, const jobq_kv *writes, size_t count);
/* Suspends the job until `due_at_ms` (0 = no limit), or until the key that the last write awaited
 * is written. Without such a key, the job is due at once. */
void jobq__steps_suspend(jobq_job *job, int64_t due_at_ms, jobq_step *step_out);
/* Suspends the job and returns true if its worker is stopping or it is cancelled. */
bool jobq__steps_suspend_if_stopping(jobq_job *job, jobq_step *step_out);
/* Sets and returns the error for a record that cannot be decoded. */
int jobq__steps_unreadable(const jobq_job *job, const char *what, const char *name);
/* Corrects the counters of a fetched job that has crashed. Storing a step resets them, but a worker
 * that dies cannot save that reset, so it is applied here. A crash inside a step's function is
 * charged to the step instead of the job. Ignores store errors, and reads nothing for a job without
 * crashes. */
void jobq__steps_correct_counters(jobq__store *store, const jobq_record *job,
                                  jobq_counters *counters);

#endif
