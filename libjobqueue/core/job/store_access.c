/* SPDX-License-Identifier: MIT
 *
 * Lets a running job use the store. A job has no connection of its own. For each operation, it
 * borrows one from its owner.
 */
#include <string.h>

#include <jobqueue/sys/worker.h>

#include "core/job/job.h"
#include "core/job/statement.h"
#include "util/error.h"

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

void jobq__job_settlement(const jobq_job *job, const jobq__disposition *disposition,
                          jobq_settlement *out)
{
    *out = (jobq_settlement){
        .token = job->token,
        .id = jobq__slice_text(job->id),
        .queue = job->queue,
        .op = disposition->op,
        .reason = disposition->reason,
        .delay_ms = disposition->delay_ms,
        .keep_ms = disposition->keep_ms,
        .keep_tombstone = disposition->keep_tombstone,
        .awaits = disposition->awaits,
        .counters = disposition->counters,
    };
}

/* ---- fenced statements ----------------------------------------------------------------------- */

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

/* ---- the done statement ---------------------------------------------------------------------- */

/* The done statement is SQL that completes the job. The handler executes it in the application's
 * own transaction, so that its changes and the completion are committed together. A crash between
 * the two then cannot make the job repeat its changes. */

/* Allocates from job->scratch. */
static void build_done_settlement(jobq_job *job, jobq_settlement *settlement)
{
    const jobq__attempt_end end = {.outcome = JOBQ_OUTCOME_DONE, .delay_ms = -1 /* none */};
    jobq__disposition disposition;
    jobq__buf buf = {0};

    /* The function that decides on retries also decides what is kept of a done job. */
    jobq__retry_decide(&job->policy, &job->counters, &end, jobq__job_store_now(job), /* random */ 0,
                       &disposition);
    jobq__job_settlement(job, &disposition, settlement);
    if (!job->has_progress_or_result || !disposition.has_result)
        return;
    jobq__job_encode_result(job, /* with_result */ true, &buf);
    if (buf.n)
        settlement->stored_result = jobq_batch_copy(&job->scratch, buf.p, buf.n);
    jobq__buf_free(&buf);
}

/* The done statement of the memory store, which cannot take part in a transaction. Its job is
 * completed as usual when the handler returns. */
static const jobq_statement no_op_statement = {.text = {"SELECT 1", sizeof("SELECT 1") - 1}};

static bool is_memory_store(jobq__store *store)
{
    /* Every other store is shared between processes. */
    return !(jobq__store_driver(store)->features & JOBQ_FEATURE_SHARED);
}

/* Allocates from job->scratch. */
static int build_done_sql(jobq_job *job, const jobq__job_store_access *access, int placeholders,
                          const jobq_statement **statement_out)
{
    jobq_settlement settlement;
    jobq_tx_params params = {.done = &settlement, .worker = access->worker, .out = &job->scratch};
    const jobq_statement *statement;
    int rc;

    build_done_settlement(job, &settlement);
    rc = jobq__store_tx_statement(access->store, &params);
    if (rc < 0)
        return rc;
    rc = jobq__statement_adapt(&job->scratch.arena, placeholders, &params.statement);
    if (rc < 0)
        return rc;

    statement = jobq_batch_copy(&job->scratch, &params.statement, sizeof(*statement)).p;
    if (!statement)
        return jobq__error_nomem();
    *statement_out = statement;
    return 0;
}

static int build_done_statement(jobq_job *job, int placeholders,
                                const jobq_statement **statement_out)
{
    jobq__job_store_access access = {0};
    int rc;

    if (job->suspended)
        return jobq__error_set(JOBQ_EINVAL, "job \"%s\" is suspended and cannot be completed",
                               job->id);
    rc = jobq__placeholders_check(placeholders);
    if (rc < 0)
        return rc;
    rc = jobq__job_acquire_store(job, &access);
    if (rc < 0)
        return rc;

    if (is_memory_store(access.store)) {
        *statement_out = &no_op_statement;
        return jobq__job_release_store(job, &access, /* for_done */ false, 0);
    }
    rc = build_done_sql(job, &access, placeholders, statement_out);
    return jobq__job_release_store(job, &access, /* for_done */ true, rc);
}

int jobq_job_done_statement(jobq_job *job, int placeholders, const jobq_statement **statement_out)
{
    int rc;

    jobq__error_clear();
    if (!job)
        return jobq__error_set(JOBQ_EINVAL, "job must not be NULL");
    if (!statement_out)
        return jobq__error_set(JOBQ_EINVAL, "statement_out must not be NULL");
    rc = build_done_statement(job, placeholders, statement_out);
    if (rc >= 0 && *statement_out == &no_op_statement)
        return rc; /* the result is stored when the handler returns */

    /* Only the statement may store the result. If the job kept it, the worker could store it even
     * though the application has rolled back the transaction that produced it. */
    job->has_result = job->has_result_error = false;
    return rc;
}
