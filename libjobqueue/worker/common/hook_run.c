/* SPDX-License-Identifier: MIT
 *
 * Loads the dead job whose failure hook (the handler's `failed` callback) is about to run. The hook
 * is itself queued as a job, and is the worker's current job here.
 */
#include "worker/common/hook_run.h"

#include <string.h>

#include "api/admin/list.h"
#include "util/error.h"
#include "worker/common/worker_state.h"

enum { RETRY_MS = 1000, MAX_POSTPONEMENTS = 20 /* while the store is unreachable */ };

/* Releases the hook without using one of its tries, up to MAX_POSTPONEMENTS times. */
static int postpone(jobq_job *job)
{
    const char *message = jobq_error_message(jobq_error_last());
    const bool may_postpone = job->counters.releases < MAX_POSTPONEMENTS;

    jobq_job_set_error(job, NULL, 0, message, strlen(message), NULL, 0, NULL, 0);
    if (may_postpone)
        jobq_job_settle(job, JOBQ_OUTCOME_RELEASED, RETRY_MS);
    else
        jobq_job_settle(job, JOBQ_OUTCOME_FAILED, /* delay_ms */ -1);
    return 0;
}

/* A child disconnects afterwards, so that it occupies no server connection. A connection that the
 * application opened stays open. */
static int load(jobq_worker *worker)
{
    const jobq_job *job = &worker->job;
    const jobq_record hook = {.id = jobq__slice_text(job->id),
                              .queue = job->queue,
                              .name = job->name,
                              .body = job->body,
                              .version = job->version,
                              .enqueued_at_ms = job->enqueued_at_ms};
    jobq__store *store = worker->queue->store;
    const bool keep = worker->role != JOBQ_ROLE_CHILD || jobq__store_is_open(store);
    const int rc = jobq__info_for_failure_hook(worker->queue, &hook, &worker->dead);
    struct jobq_error error;

    if (keep)
        return rc;
    jobq__error_save(&error);
    jobq__store_disconnect(store);
    if (rc < 0)
        jobq__error_restore(&error);
    return rc;
}

int jobq__hook_open(jobq_worker *worker, size_t packed_n)
{
    const jobq_slice body = worker->job.body;

    if (packed_n > 0)
        worker->dead = jobq__info_unpack(jobq__slice((const char *)body.p + body.n, packed_n));
    if (worker->dead)
        return JOBQ_STEP_HOOK;
    return load(worker) < 0 ? postpone(&worker->job) : JOBQ_STEP_HOOK;
}

void jobq__hook_close(jobq_worker *worker)
{
    jobq_info_free(worker->dead);
    worker->dead = NULL;
}

const jobq_info *jobq_worker_dead_job(const jobq_worker *worker)
{
    return worker->dead;
}
