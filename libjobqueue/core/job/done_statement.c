/* SPDX-License-Identifier: MIT
 *
 * Builds a job's done statement: SQL that completes the job. The handler executes it in the
 * application's own transaction, so that its changes and the completion are committed together. A
 * crash between the two then cannot make the job repeat its changes.
 */
#include <jobqueue/sys/worker.h>

#include "core/job/job.h"
#include "core/job/statement.h"
#include "util/error.h"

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
