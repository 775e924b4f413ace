/* SPDX-License-Identifier: MIT */
#include "worker/common/hook_run.h"

#include <string.h>

#include "api/inspect/dead_job.h"
#include "util/error.h"
#include "worker/common/worker_state.h"

enum { RETRY_MS = 1000, MAX_POSTPONEMENTS = 20 /* while the store is unreachable */ };

/* Ends the hook job with the last error. A postponement uses no try. */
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

/* A child process that had to connect for this disconnects again, so that it occupies no server
 * connection. */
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
