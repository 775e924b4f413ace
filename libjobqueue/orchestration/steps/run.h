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

#include "orchestration/steps/cache.h"
#include "orchestration/steps/store_call.h"
#include "orchestration/steps/undos.h"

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

/* job->steps. Its memory belongs to the job's arena. */
struct jobq__steps {
    jobq__step_cache cache;
    jobq__step_clock clock;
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

#endif
