/* SPDX-License-Identifier: MIT
 *
 * A job that this worker has reserved. It passes through these phases:
 *
 *   fetch --> PREFETCHED --assign--> ASSIGNED --result or crash--> ENDED --settled--> FREE
 *
 * A prefetched job is reserved but has not been sent to a child process. An assigned job that has
 * not started can be taken back, and is then PREFETCHED again. A job that is requeued, expired or
 * without a handler goes from PREFETCHED directly to ENDED. The store write that records a job's
 * outcome is its settlement.
 */
#ifndef JOBQ_WORKER_SCHEDULER_INFLIGHT_H
#define JOBQ_WORKER_SCHEDULER_INFLIGHT_H

#include "core/job/job_error.h"
#include "worker/ipc/shm.h"

/* The records of one fetch. Reference-counted, because jobs point into it for their bodies. */
typedef struct jobq__fetch_batch {
    struct jobq__fetch_batch *next;
    jobq_batch batch;
    size_t jobs; /* the reference count */
} jobq__fetch_batch;

enum {
    JOBQ__INFLIGHT_FREE,
    JOBQ__INFLIGHT_PREFETCHED,
    JOBQ__INFLIGHT_ASSIGNED,
    JOBQ__INFLIGHT_ENDED
};

typedef struct jobq__inflight {
    struct jobq__inflight *next, *prev;
    jobq__delivery *delivery; /* the part that is in shared memory and survives a crash */
    /* NULL if the job was inherited from a crashed dispatcher (the process that fetches jobs). */
    const jobq_record *record;
    jobq__fetch_batch *fetch; /* owns `record` and `dead_job` */
    /* If this job runs a `failed` callback: the encoded job that died. Empty if it was not
     * loaded. */
    jobq_slice dead_job;

    /* The outcome of the attempt: */
    jobq_outcome outcome;
    int64_t delay_ms; /* the retry delay that the handler asked for, or -1 */
    int64_t ran_us;   /* -1 if the handler did not run */
    int64_t ended_mono_ms;
    jobq_usage usage;
    jobq_slice job_error; /* encoded; points into shared memory or own_job_error */
    char *own_job_error;
    jobq_slice result_data; /* the encoded result or revision, in shared memory or own_result */
    char *own_result;
    bool result_in_overflow; /* result_data occupies the child's buffer for large results */
    jobq__job_log log;       /* owns its text */
    bool progress_has_log;   /* `progress` includes a copy of the log */

    /* The latest progress report. The buffer is reused between jobs. */
    jobq__buf progress;
    bool progress_dirty;   /* the job is running, and its progress has yet to be stored */
    bool progress_unsaved; /* the job has ended, and its progress has yet to be stored */

    jobq__disposition disposition; /* what the retry policy decided */
    int status;                    /* result code of the settlement */
    uint8_t phase;                 /* JOBQ__INFLIGHT_* */
    bool decided;                  /* `disposition` is final */
    bool postponed;                /* its settlement met a lock and will be sent again */
    bool maybe_settled;            /* sent in a store call that may have been executed */
    bool had_concurrent_jobs;      /* other jobs were running in the crashed child */
    bool awaits_exit;              /* finished, but settled only after its child exits */
    uint8_t cancel;                /* JOBQ_CANCEL_* */
    bool omit_details;             /* the store rejected the error or result; settle without them */
    bool lost;                     /* its lease is lost */
    bool is_long_running;    /* it has run long enough to cause a heartbeat that describes it */
    bool is_in_running_list; /* reported to the store as running (see write_ahead.h) */
    bool start_logged;
    bool ran;                /* its handler ran: counts towards the worker's job limit */
    bool counted_in_child;   /* included in the child's `unsettled` */
    bool has_done_statement; /* the application may complete the job in its own transaction */
    bool has_room_in_child;  /* a child keeps room for the job until its start is stored */
    /* Writes that must precede the job's start (JOBQ__WRITE_AHEAD_KEY and _RATE): those that the
     * next store call should make, and those that the store has confirmed. */
    uint8_t writes_wanted, writes_done;
} jobq__inflight;

typedef struct {
    jobq__inflight *first, *last;
    size_t count;
} jobq__inflight_list;

void jobq__inflight_list_append(jobq__inflight_list *list, jobq__inflight *inflight);
void jobq__inflight_list_prepend(jobq__inflight_list *list, jobq__inflight *inflight);
/* Appends the job if `next` is NULL. */
void jobq__inflight_list_insert_before(jobq__inflight_list *list, jobq__inflight *next,
                                       jobq__inflight *inflight);
void jobq__inflight_list_remove(jobq__inflight_list *list, jobq__inflight *inflight);

/* These functions copy their argument. They store nothing if memory runs out. */
void jobq__inflight_set_error(jobq__inflight *inflight, const jobq__job_error *job_error);
void jobq__inflight_set_error_message(jobq__inflight *inflight, const char *message);
void jobq__inflight_set_result(jobq__inflight *inflight, jobq_slice encoded);
void jobq__inflight_set_log(jobq__inflight *inflight, jobq__job_log log);
/* Decodes the job's error into the arena. The result is empty if there is no error. */
jobq__job_error jobq__inflight_error(const jobq__inflight *inflight, jobq__arena *arena);
/* Whether the job ended because this worker has no handler for it. */
bool jobq__inflight_lacks_handler(const jobq__inflight *inflight);
/* Returns the encoded revision of an ended job, which may be empty. That is a change that the
 * handler requests for the retry, such as a new payload (core/job/revision.h). */
jobq_slice jobq__inflight_revision(const jobq__inflight *inflight);

#endif
