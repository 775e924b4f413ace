/* SPDX-License-Identifier: MIT
 *
 * Lets a running job use the store. A job has no connection of its own. For each operation, it
 * borrows one from its owner.
 */
#include <jobqueue/sys/worker.h>
#include <string.h>

#include "core/job/job.h"
#include "core/job/statement.h"
#include "util/error.h"

int jobq__job_check_reserved(const jobq_job *job)
{
    if (job && job->ops)
        return jobq__job_check_open(job, JOBQ_ELEASE);
    jobq__error_set(JOBQ_EINVAL, "a job that is attached to an event is read-only");
    return JOBQ_EINVAL;
}

/* A handler that has caught its timeout or stop request must not go on writing to the store. It
 * gets the same error code as one that has lost its lease. */
int jobq__job_check_uninterrupted(const jobq_job *job)
{
    if (jobq__job_peek_interrupt(job) == JOBQ_INTERRUPT_NONE)
        return 0;
    return jobq__error_set_subject(
        JOBQ_ELEASE, job->id, strlen(job->id),
        "job \"%s\" has timed out or was stopped and cannot start a statement or step", job->id);
}

int jobq__job_acquire_store(jobq_job *job, jobq__job_store_access *access)
{
    int rc = jobq__job_check_reserved(job);

    if (rc < 0)
        return rc;
    rc = jobq__job_check_uninterrupted(job);
    if (rc < 0)
        return rc;
    if (!job->ops->acquire_store)
        return jobq__error_set(JOBQ_EUNSUPPORTED, "this job has no access to the store");
    jobq__batch_reset(&job->scratch);
    return job->ops->acquire_store(job, access);
}

int jobq__job_release_store(jobq_job *job, jobq__job_store_access *access, bool for_done, int rc)
{
    access->result = rc;
    if (job->ops->release_store)
        job->ops->release_store(job, access, for_done);
    return rc;
}

const jobq_record *jobq__job_find_record(jobq_job *job)
{
    jobq__job_store_access access = {0};
    int rc = jobq__job_acquire_store(job, &access);

    if (rc < 0)
        return NULL;
    rc = jobq__store_find(access.store, job->queue, jobq__slice_text(job->id), &job->scratch);
    rc = jobq__job_release_store(job, &access, /* for_done */ false, rc);
    return rc < 0 ? NULL : job->scratch.first;
}

int jobq_job_execute_fenced(jobq_job *job, const jobq_statement *statement, jobq_param *value_out)
{
    jobq__job_store_access access = {0};
    jobq_fenced_params params;
    int rc;

    jobq__error_clear();
    if (!statement)
        return jobq__error_set(JOBQ_EINVAL, "statement must not be NULL");
    rc = jobq__statement_check("execute_fenced", statement);
    if (rc < 0)
        return rc;
    rc = jobq__job_acquire_store(job, &access);
    if (rc < 0)
        return rc;
    params = (jobq_fenced_params){.worker = access.worker,
                                  .id = jobq__slice_text(job->id),
                                  .queue = job->queue,
                                  .token = job->token,
                                  .statement = *statement,
                                  .out = &job->scratch};
    rc = jobq__store_execute_fenced(access.store, &params);
    if (rc == 0 && params.result == JOBQ_ELEASE)
        rc = jobq__error_set_subject(JOBQ_ELEASE, job->id, strlen(job->id),
                                     "the lease of job \"%s\" is lost; nothing was executed",
                                     job->id);
    rc = jobq__job_release_store(job, &access, /* for_done */ false, rc);
    if (rc == 0 && value_out)
        *value_out = params.value;
    return rc;
}

int jobq_job_execute_encoded(jobq_job *job, int format, const void *p, size_t n,
                             jobq_param *value_out)
{
    jobq__arena arena = {0};
    jobq_statement statement;
    int rc = jobq__statement_decode(&arena, "statement", format, jobq__slice(p, n), &statement);

    if (rc >= 0)
        rc = jobq_job_execute_fenced(job, &statement, value_out);
    jobq__arena_free(&arena);
    return rc;
}
