/* SPDX-License-Identifier: MIT
 *
 * Works out which steps of a job remain to be undone.
 *
 * For example, a handler runs the steps "reserve" and "charge", each with an undo. Undos run in two
 * cases:
 *
 * - The job gives up or is cancelled. An undo request is stored, and the job runs again to undo
 *   "charge" and then "reserve". It then ends as dead.
 * - The handler catches the failure of "charge". Only that step is undone, and the job continues.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_UNDOS_H
#define JOBQ_ORCHESTRATION_STEPS_UNDOS_H

#include "driver/driver.h"
#include "orchestration/steps/record.h"

/* The decision to undo the whole job. It remains stored after the last undo, until an operator
 * retries the dead job and it starts afresh. */
typedef struct {
    uint8_t reason;   /* JOBQ__REASON_* that the job will have when it has been undone */
    jobq_slice error; /* likewise, its encoded error; may be absent */
    /* When this was decided, and in which run. */
    int64_t at_ms, fence;
} jobq__undo_request;

/* A summary of a job's undos. */
typedef struct {
    size_t pending;           /* the number of pending undos */
    jobq__stored_step next;   /* the one to run next, which is that of the latest step */
    bool has_unfinished_undo; /* one has started but not succeeded: it runs or has failed */

    /* About undoing the whole job; the undos of caught failures do not count here: */
    size_t done;       /* how many undos have succeeded */
    bool has_begun;    /* an undo has started */
    bool is_requested; /* `request` is stored */
    jobq__undo_request request;

    /* The last run that stored the request or completed an undo. */
    int64_t last_fence;
    /* The last commit()'s place in the order of steps, or -1 without one. Steps before it are
     * final. */
    int64_t commit_position;
    bool has_used_undos; /* any step has an undo, pending or not, or was undone earlier */

    const jobq_kv *items; /* all attachments, in key order */
    size_t item_count;
} jobq__undos;

/* ---- reading the summary --------------------------------------------------------------------- */

/* Summarizes a job's attachments. The result points into `items`. */
jobq__undos jobq__undos_of(const jobq_kv *items, size_t count);

/* Reads the job's attachments from the store and summarizes them. `batch` owns the memory. A job
 * that no longer exists has no undos. Returns 0 or a store error. */
int jobq__undos_read(jobq__store *store, const jobq_record *job, jobq_batch *batch,
                     jobq__undos *out);

bool jobq__undo_is_pending(const jobq__undos *undos, const jobq__step_record *undo);

/* ---- undoing the whole job ------------------------------------------------------------------- */

/* Lets callers avoid cancelling or skipping a job that is halfway through its undos. Reads the
 * store, and returns 1 if the job has a request and pending undos, 0 if not, or a store error. */
int jobq__job_is_being_undone(jobq__store *store, const jobq_record *job);

/* Whether the job has a request that still applies, so that it must run any remaining undos and end
 * as dead.
 *
 * Suppose that the last undo succeeded in run 5, and run 6 begins. If the worker crashed in
 * between, the job has yet to end as dead. If it did end and an operator retried it, it starts
 * afresh. `retry_fence` tells these apart: it is the last run before the operator's retry, here 5,
 * or 0 if there was no retry. */
bool jobq__undo_request_applies(const jobq__undos *undos, int64_t retry_fence);

enum { JOBQ__UNDO_MESSAGE_SIZE = 512 }; /* bytes for an error message about undos */

/* An undo's function is an argument of its step, so it can run only if the handler reaches that
 * step again. This writes the error message for a handler that has returned earlier. */
void jobq__undos_explain_return(const jobq__undos *undos, char *out, size_t size);

/* Stores the request, unless the job has one. `call` identifies the job, and only its `result` is
 * changed. Returns 0 or a store error. */
int jobq__undo_request_store(jobq__store *store, jobq_attachments *call,
                             const jobq__undo_request *request);

#endif
