/* SPDX-License-Identifier: MIT
 *
 * Works out which steps of a job remain to be compensated, from its attachments (key-value pairs
 * that are stored with the job).
 *
 * A step of a handler can have an "undo", a function that compensates it, as in a saga. The undo is
 * "pending" from the step's start until the undo has succeeded, the job completes, or the handler
 * "commits", which makes all earlier steps final. Undos run in two cases:
 *
 * - The whole job is being undone. It then has a stored request to run all pending undos.
 * - The handler has caught a step's failure. Only that step is undone, and the job continues.
 *
 * A "fence" is a number that increases with each delivery of the job, and so identifies a run. See
 * doc/internals/steps.md.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_UNDOS_H
#define JOBQ_ORCHESTRATION_STEPS_UNDOS_H

#include "driver/driver.h"
#include "orchestration/steps/record.h"

/* The decision to undo a job. It is stored once, and deleted when the job begins again. */
typedef struct {
    uint8_t reason;       /* JOBQ__REASON_* that the job will have when it has been undone */
    jobq_slice error;     /* likewise, its encoded error; may be absent */
    int64_t at_ms, fence; /* the time and the job's fence when this was decided */
} jobq__undo_request;

/* A summary of a job's undos. */
typedef struct {
    size_t pending;         /* the number of pending undos */
    jobq__stored_step next; /* the one to run next, which is that of the latest step */
    bool has_unfinished;    /* some undo has started, but has not succeeded */

    /* About undoing the whole job; the undos of caught failures do not count here: */
    size_t done;       /* how many undos have succeeded */
    bool has_begun;    /* an undo has started */
    bool is_requested; /* `request` is stored; it remains after the last undo */
    jobq__undo_request request;

    int64_t last_fence;      /* of the request, or of the last run that completed an undo */
    int64_t commit_position; /* the last commit's place in the order of steps, or -1 */
    bool has_records;        /* some step has an undo, or was undone before a retry */
    const jobq_kv *items;    /* all attachments, in key order */
    size_t item_count;
} jobq__undos;

/* Summarizes a job's attachments. The result points into `items`. */
jobq__undos jobq__undos_of(const jobq_kv *items, size_t count);
/* Reads the job's attachments into `batch`, unless its record says that it has none. A job that no
 * longer exists has no undos. Returns 0 or a store error. */
int jobq__undos_read(jobq__store *store, const jobq_record *job, jobq_batch *batch,
                     jobq__undos *out);
bool jobq__undo_is_pending(const jobq__undos *undos, const jobq__step_record *undo);
/* Returns 1 if the job has a request and pending undos, 0 or a store error. */
int jobq__job_is_being_undone(jobq__store *store, const jobq_record *job);
/* Whether the job must run its undos and end, instead of continuing or beginning again.
 * `retry_fence` is the fence of its last run before it was retried, or 0. */
bool jobq__undos_are_in_progress(const jobq__undos *undos, int64_t retry_fence);
/* Writes the error message for a handler that has returned without reaching a step whose undo is
 * pending. */
void jobq__undos_explain_return(const jobq__undos *undos, char *out, size_t size);
/* Stores the request, unless the job has one. `call` identifies the job. Returns 0 or a store
 * error, and sets call->result. */
int jobq__undo_request_store(jobq__store *store, jobq_attachments *call,
                             const jobq__undo_request *request);

#endif
