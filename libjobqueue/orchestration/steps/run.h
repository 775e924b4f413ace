/* SPDX-License-Identifier: MIT
 *
 * What one run of a job knows about its steps. It reads all attachments into `cache` at its first
 * step. The list `begun` has only the steps that this run has reached. If run 1 has finished
 * "charge" and "pack", run 2 goes as follows:
 *
 *     the handler reaches  cache         begun               the step's function
 *     "charge"             charge, pack  charge              is skipped
 *     "pack"               charge, pack  charge, pack        is skipped
 *     "ship"               charge, pack  charge, pack, ship  runs
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_RUN_H
#define JOBQ_ORCHESTRATION_STEPS_RUN_H

#include "core/job/job.h"
#include "orchestration/steps/cache.h"
#include "orchestration/steps/undos.h"

/* The store's time as of its last reply, from which steps estimate its current time. */
typedef struct {
    int64_t now_ms;       /* on the store's clock */
    int64_t now_mono_us;  /* on this host's monotonic clock */
    int64_t last_call_ms; /* how long the call took; 0 in a memory store */
} jobq__step_clock;

/* A step that this run has begun. */
typedef struct jobq__begun_step {
    const char *name;
    int64_t occurrence;   /* how many steps of this name the run has begun before */
    size_t handle;        /* its index in `begun` */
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

/* What a run knows about the job's preview. The value is not cached, so it does not count towards
 * the size limit of the job's steps. */
typedef struct {
    bool may_be_stored;           /* a failed write may have been applied too */
    const jobq__begun_step *step; /* the step that wrote it, or NULL if an earlier run did */
    _Atomic int64_t due_mono_ms;  /* previews are dropped until then; any thread may read it */
} jobq__preview_state;

/* job->steps. Its memory belongs to the job's arena. */
struct jobq__steps {
    jobq__step_cache cache;
    jobq__step_clock clock;
    jobq__preview_state preview;
    jobq__begun_step **begun; /* this run's steps in order */
    size_t begun_count;
    jobq__begun_step *failed;  /* failed steps that run again if the dead job is retried */
    jobq__begun_step *running; /* steps whose functions are running */
    /* The step whose function has yet to return, or NULL. Unlike `running`, this excludes a step
     * whose end could not be stored. */
    const char *enclosing;

    /* Set by loading: */
    jobq_counters initial_counters; /* the job's failures and crashes when the run began */
    int64_t job_timeout_ms;         /* saved, because a step overrides the one in job->policy */
    int64_t signal_count;           /* how many signals the job had at the last read */
    bool may_have_unreached_undo;   /* false lets jobq__steps_find_unreached skip its search */

    /* This run has stored the end of a step, or a wait. It has thus got further than the earlier
     * runs, whose crashes cannot have happened in the new steps that follow. */
    bool has_ended_step;
    /* The key of the attachment, such as a signal, whose arrival wakes the job; empty if none. */
    jobq__step_key awaited;
};

/* Reads the job's attachments, and sets job->steps, which the other functions need. */
int jobq__steps_load(jobq_job *job);
/* Adds the signals that have arrived during this run to the cache. */
int jobq__steps_read_signals(jobq_job *job);
/* Returns the cached value of an attachment, or a NULL slice if there is none. */
jobq_slice jobq__steps_get(const jobq_job *job, jobq_slice key);
/* Likewise, for the step's attachment of a type such as JOBQ__KEY_UNDO. */
jobq_slice jobq__steps_get_related(const jobq_job *job, char key_type,
                                   const jobq__begun_step *step);
/* Sets and returns the error for an unreadable record. `what` is "step" or "signal". */
int jobq__steps_unreadable(const jobq_job *job, const char *what, const char *name);

/* Estimates the store's current time in milliseconds, from the time in its last reply. */
int64_t jobq__steps_now(const jobq_job *job);
/* Returns by how many milliseconds that estimate can be behind: the duration of the last call. */
int64_t jobq__steps_clock_lag(const jobq_job *job);

/* Appends a step to this run's list, without its record. Returns NULL if out of memory. */
jobq__begun_step *jobq__steps_add(jobq_job *job, const char *name);
/* Returns the step with this handle, or NULL. */
jobq__begun_step *jobq__steps_find(const jobq_job *job, size_t handle);
/* Adds the step to steps->failed if it has failed and a retry of the job would repeat it. */
void jobq__steps_track_failure(struct jobq__steps *steps, jobq__begun_step *step);

/* Summarizes the job's undos from the cache. */
int jobq__steps_undos(jobq_job *job, jobq__undos *out);
/* Finds a step with a pending undo that this run has not begun, for example because the handler
 * took another branch than before. Sets *name_out to the step's name, or to NULL. */
int jobq__steps_find_unreached(jobq_job *job, const char **name_out);

/* ---- writing --------------------------------------------------------------------------------- */

/* One atomic write. Every part is optional. */
typedef struct {
    /* The record to store for the step. Unless its state is RUNNING, the write also copies it to
     * step->record. */
    const jobq__step_record *record;
    /* Storing a record counts as progress, which resets the job's tries and timeout. This flag
     * prevents the reset, for example when a long step saves the same position twice. */
    bool makes_no_progress;
    jobq_kv other; /* another attachment to write; a NULL value deletes it */
    /* The key that the job is about to wait for, such as that of the signal "approved". Once the
     * job is suspended, the store wakes it when this key is written. */
    jobq_slice awaited;
    /* Output: the value of that key if it exists already, in which case the job need not wait. */
    jobq_slice awaited_value;
} jobq__step_write;

/* Checks the size limit of the job's steps, and writes. Fails if the lease is lost, and retries
 * after a temporary store error. */
int jobq__steps_write(jobq_job *job, jobq__begun_step *step, jobq__step_write *write);
/* Writes any number of attachments in order. The cache is not updated, so call jobq__steps_load
 * afterwards. The steps need not have been loaded before. */
int jobq__steps_write_uncached(jobq_job *job, const jobq_kv *writes, size_t count);
/* Makes one attempt to replace the job's preview. The write that ends the step's try deletes it. */
int jobq__steps_write_preview(jobq_job *job, const jobq__begun_step *step, jobq_slice encoded);

/* ---- timeouts and tries ---------------------------------------------------------------------- */

/* Returns the job's retry and timeout settings, overridden by a step's `options` (may be NULL). */
jobq__policy jobq__steps_policy(const jobq_job *job, const jobq_conf *options, bool is_undo);
/* Notes that a step's function starts or has ended. This restarts the timeout, with the step's
 * value while the function runs, and with the job's own afterwards. */
void jobq__steps_set_running(jobq_job *job, jobq__begun_step *step, bool is_running);

/* ---- suspending ------------------------------------------------------------------------------ */

/* Sets *out to the key of the oldest unconsumed signal of this name. If there is no such signal, it
 * is the key that the next one will get. */
int jobq__steps_next_signal(jobq_job *job, const char *name, jobq__step_key *out);
/* Sets *out to the JOBQ__KEY_ARRIVAL that the next signal of any name will write. */
void jobq__steps_next_arrival(const jobq_job *job, jobq__step_key *out);
/* Tells the log why the job is about to be suspended, unless another step has suspended it. `event`
 * is a JOBQ__STEP_EVENT_*. */
void jobq__steps_set_event(jobq_job *job, uint8_t event, const char *format, ...) JOBQ_PRINTF(3, 4);
/* Suspends the job, and sets step_out->state to SUSPENDED. To make the job wait, first call
 * jobq__steps_write with `awaited`. The job then runs again when that key is written, or at
 * `due_at_ms` at the latest (0 = no limit). Without an awaited key, it can run again at once. */
void jobq__steps_suspend(jobq_job *job, int64_t due_at_ms, jobq_step *step_out);
/* Suspends the job and returns true if its worker is stopping or it is cancelled. */
bool jobq__steps_suspend_if_stopping(jobq_job *job, jobq_step *step_out);

#endif
