/* SPDX-License-Identifier: MIT
 *
 * Loads the dead job that a handler's `failed` callback (its failure hook) receives.
 *
 * When job A dies, its callback is queued as a separate "hook job", H. Here, `job` is H, and
 * jobq__hook_open must put A into worker->dead_job before the callback runs:
 *
 * 1. A child process usually receives A from the process that fetched H, encoded after H's body.
 * 2. Otherwise A is read from the store.
 * 3. If that fails, the callback does not run, and H is tried again later.
 */
#include "worker/common/hook_run.h"

#include <string.h>

#include "api/admin/dead_job.h"
#include "util/error.h"
#include "worker/common/worker_state.h"

enum { RETRY_MS = 1000, MAX_POSTPONEMENTS = 20 /* while the store is unreachable */ };

/* Ends the hook job with the last error, because its dead job could not be loaded. The first
 * MAX_POSTPONEMENTS times, it is released without using a try. After that, the attempt fails. */
static void retry_later(jobq_job *job)
{
    const char *message = jobq_error_message(jobq_error_last());
    const bool may_postpone = job->counters.releases < MAX_POSTPONEMENTS;

    jobq_job_set_error(job, NULL, 0, message, strlen(message), NULL, 0, NULL, 0);
    if (may_postpone)
        jobq_job_settle(job, JOBQ_OUTCOME_RELEASED, RETRY_MS);
    else
        jobq_job_settle(job, JOBQ_OUTCOME_FAILED, /* the usual backoff */ -1);
}

/* Reads the dead job into worker->dead_job. Returns 0 or an error code. A child process that had to
 * connect for this disconnects again, so that it occupies no server connection. */
static int load_from_store(jobq_worker *worker, const jobq_job *job)
{
    const jobq_record hook = {.id = jobq__slice_text(job->id),
                              .queue = job->queue,
                              .name = job->name,
                              .body = job->body,
                              .version = job->version,
                              .enqueued_at_ms = job->enqueued_at_ms};
    jobq__store *store = worker->queue->store;
    const bool stays_connected = worker->role != JOBQ_ROLE_CHILD || jobq__store_is_open(store);
    const int rc = jobq__info_for_failure_hook(worker->queue, &hook, &worker->dead_job);
    struct jobq_error error;

    if (stays_connected)
        return rc;
    jobq__error_save(&error);
    jobq__store_disconnect(store);
    if (rc < 0)
        jobq__error_restore(&error);
    return rc;
}

/* Returns JOBQ_STEP_HOOK, which tells the worker's loop to run the callback, or 0 if it cannot run.
 * `packed_n` is the size of the encoded dead job after the body, or 0 if there is none. */
int jobq__hook_open(jobq_worker *worker, jobq_job *job, size_t packed_n)
{
    const jobq_slice body = job->body;

    if (packed_n > 0)
        worker->dead_job = jobq__info_unpack(jobq__slice((const char *)body.p + body.n, packed_n));
    if (worker->dead_job)
        return JOBQ_STEP_HOOK;
    if (load_from_store(worker, job) < 0) {
        retry_later(job);
        return 0;
    }
    return JOBQ_STEP_HOOK;
}

void jobq__hook_close(jobq_worker *worker)
{
    jobq_info_free(worker->dead_job);
    worker->dead_job = NULL;
}

const jobq_info *jobq_worker_dead_job(const jobq_worker *worker)
{
    return worker->dead_job;
}
