/* SPDX-License-Identifier: MIT
 *
 * Deletes stored jobs by id, in two store calls:
 *
 * 1. The first deletes all "plain" jobs, which need no checks. A job is plain unless it is in a
 *    flow (a chain, batch or graph) or has stored data such as the results of its steps.
 * 2. The other jobs are read and checked one by one, and the second call deletes those that pass. A
 *    job is kept if it has a pending undo. For example, it has charged a card, and deleting the job
 *    would lose the refund that cancelling it would make. `without_undo` waives this check.
 */
#include "api/admin/delete_checked.h"

#include <string.h>

#include "api/admin/filter.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/flows/withdraw.h"
#include "orchestration/steps/undos.h"
#include "util/error.h"

enum { NOT_PLAIN = JOBQ_EPENDING }; /* the first call's result for a job that needs checks */

/* The jobs that have passed the checks, as parallel arrays for the second store call. */
typedef struct {
    size_t count;
    jobq_slice *ids;
    int64_t *fences; /* each job's delivery count at the time of its check */
    int *results;
    jobq_slice *queues_to_notify; /* set for a job that is in a flow or has child jobs */
    jobq_batch memory;
} checked_jobs;

static int allocate_arrays(checked_jobs *jobs, size_t n)
{
    jobs->ids = jobq_batch_alloc(&jobs->memory, n * sizeof(jobq_slice));
    jobs->fences = jobq_batch_alloc(&jobs->memory, n * sizeof(int64_t));
    jobs->results = jobq_batch_alloc(&jobs->memory, n * sizeof(int));
    jobs->queues_to_notify = jobq_batch_alloc(&jobs->memory, n * sizeof(jobq_slice));
    return jobs->ids && jobs->fences && jobs->results && jobs->queues_to_notify
               ? 0
               : jobq__error_nomem();
}

/* Cancels the child jobs that the i-th job has started, and notes its queue for notify_flows. This
 * must precede the deletion, which removes the links to the children. If the job escapes deletion
 * because a worker has just fetched it, it starts its children again. */
static void cancel_children_and_note_queue(jobq__store *store, checked_jobs *jobs, size_t i,
                                           const jobq_record *record)
{
    const jobq__cancelled_job job = jobq__cancelled_job_of(record);
    const bool had_children = jobq__withdraw_all_calls(store, &job, jobs->ids[i], /* hard */ false);
    const bool is_in_flow = job.is_journaled;

    if (had_children || is_in_flow)
        jobs->queues_to_notify[i] = jobq_batch_copy(&jobs->memory, job.queue, strlen(job.queue));
}

static bool has_deletable_state(const jobq_record *job, unsigned requested_states)
{
    return job->state != JOBQ_RESERVED && (requested_states & JOBQ_STATE_BIT(job->state));
}

/* Reads the request's i-th job. If it may be deleted, this adds it to `passed` and cancels its
 * child jobs. Otherwise it sets the job's result. Returns 0 or an error code. */
static int check_job(jobq__store *store, const jobq_update_params *request, size_t i,
                     bool without_undo, checked_jobs *passed)
{
    jobq_batch found = {0};
    jobq__undos undos = {0};
    int rc = jobq__store_find(store, /* any queue */ jobq__slice(NULL, 0), request->ids[i], &found);
    const jobq_record *job = rc == 0 ? found.first : NULL;

    if (job && job->state != JOBQ_DONE && !without_undo)
        rc = jobq__undos_read(store, job, &found, &undos);

    if (rc == JOBQ_ENOTFOUND || !job || !has_deletable_state(job, request->states)) {
        request->results[i] = JOBQ_ENOTFOUND;
    } else if (undos.pending > 0) {
        request->results[i] = JOBQ_EINCOMPLETE;
    } else if (rc == 0) {
        passed->ids[passed->count] = request->ids[i];
        passed->fences[passed->count] = job->fence;
        if (!request->dry_run)
            cancel_children_and_note_queue(store, passed, passed->count, job);
        passed->count++;
    }
    jobq__batch_free(&found);
    return rc == JOBQ_ENOTFOUND ? 0 : rc;
}

/* Makes the flows process the deletions now, so that a batch, for example, stops waiting for a
 * deleted member. A worker would do this, but the queues may have no worker. */
static void notify_flows(jobq__store *store, const jobq_slice *queues, size_t count)
{
    jobq_slice previous = {0};

    for (size_t i = 0; i < count; i++)
        if (queues[i].p && !jobq__slice_equal(queues[i], previous)) {
            jobq__coordinator_catch_up(store, queues[i], JOBQ__CATCH_UP_MS);
            previous = queues[i];
        }
}

/* Makes the second store call, and copies its results to the request. */
static int delete_passed(jobq__store *store, const jobq_update_params *request, bool without_undo,
                         const checked_jobs *passed)
{
    jobq_update_params update = *request;
    int rc;

    update.count = passed->count;
    update.ids = passed->ids;
    update.results = passed->results;
    /* A job that has run since it was checked may have new undos. The store then sees another
     * fence, and keeps the job. Done jobs cannot run again. */
    if (!without_undo && request->states != JOBQ__ONLY_DONE)
        update.fences = passed->fences;
    rc = jobq__store_update_jobs(store, &update);

    /* The jobs that still have the result NOT_PLAIN are those in `passed`, in the same order. */
    for (size_t i = 0, next = 0; i < request->count && rc == 0; i++)
        if (request->results[i] == NOT_PLAIN)
            request->results[i] = passed->results[next++];
    return rc;
}

int jobq__delete_checked(jobq__store *store, const jobq_update_params *request, bool without_undo)
{
    jobq_update_params plain = *request;
    checked_jobs passed = {0};
    int rc = allocate_arrays(&passed, request->count);

    plain.only_plain = true;
    if (rc == 0)
        rc = jobq__store_update_jobs(store, &plain);

    for (size_t i = 0; i < request->count && rc == 0; i++)
        if (request->results[i] == NOT_PLAIN)
            rc = check_job(store, request, i, without_undo, &passed);
    if (rc == 0)
        rc = delete_passed(store, request, without_undo, &passed);
    if (rc == 0)
        notify_flows(store, passed.queues_to_notify, passed.count);
    jobq__batch_free(&passed.memory);
    return rc;
}
