/* SPDX-License-Identifier: MIT
 *
 * Operations that a running handler can use on its job:
 *
 * - report progress, and set a result;
 * - execute a "fenced" statement, which the store runs only while the job is still reserved;
 * - get the "done statement", SQL that completes the job in the application's own transaction;
 * - get the fingerprint, a hash of the job's content.
 *
 * A job's owner is the worker, or the client that has reserved it manually. The owner provides
 * access to the store through the callbacks in job->ops.
 */
#include <jobqueue/sys/worker.h>
#include <stdio.h>
#include <string.h>

#include "core/job/description.h"
#include "core/job/job.h"
#include "core/job/statement.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/sha256.h"
#include "util/str.h"

enum { DEFAULT_MAX_RESULT_BYTES = 1048576 };

/* Returns 0 if the job's attempt is still in progress, or else an error code. The copy of a job
 * that an event listener receives has no `ops`. */
static int check_reserved(const jobq_job *job)
{
    if (job && job->ops)
        return jobq__job_check_open(job, JOBQ_ELEASE);
    jobq__error_set(JOBQ_EINVAL, "a job that is attached to an event is read-only");
    return JOBQ_EINVAL;
}

/* ---- progress -------------------------------------------------------------------------------- */

static int set_note(jobq_job *job, const char *note, size_t n)
{
    char sanitized[JOBQ__PROGRESS_NOTE_MAX + 1];
    const jobq_slice text = {note, n};

    jobq__buf_reset(&job->note);
    job->has_note = note != NULL;
    if (!note)
        return 0;
    jobq__buf_add(&job->note, sanitized,
                  jobq__job_error_sanitize(sanitized, JOBQ__PROGRESS_NOTE_MAX, text));
    return job->note.failed ? jobq__error_nomem() : 0;
}

int jobq_job_progress(jobq_job *job, double percent, const char *note, size_t n)
{
    int rc;

    jobq__error_clear();
    if (!(percent >= 0 && percent <= 100))
        return jobq__error_invalid("percent", "progress must be a number from 0 to 100, got %g",
                                   percent);
    rc = check_reserved(job);
    if (rc < 0)
        return rc;
    if (!job->ops->progress)
        return jobq__error_set(JOBQ_EUNSUPPORTED, "this job does not support progress reports");
    rc = set_note(job, note, n);
    if (rc < 0)
        return rc;
    job->percent = percent;
    job->has_percent = job->has_progress_or_result = true;
    return job->ops->progress(job);
}

/* ---- the result ------------------------------------------------------------------------------ */

/* Whether the job's result will be stored, because the job is retained when it is done or belongs
 * to a flow (a chain, batch or graph). */
bool jobq_job_is_kept(const jobq_job *job)
{
    return job && job->ops && (job->policy.keep_done_ms > 0 || job->policy.in_flow) &&
           !jobq__queue_is_internal(job->queue); /* jobs that run `failed` callbacks are not kept */
}

/* Sets the encoded result or, with `is_error`, a message that says why it cannot be stored. */
static int set_result(jobq_job *job, bool is_error, const void *p, size_t n)
{
    jobq__buf_reset(&job->result);
    jobq__buf_add(&job->result, p, n);
    job->has_progress_or_result = true;
    job->has_result = !is_error && !job->result.failed;
    job->has_result_error = is_error && !job->result.failed;
    return job->result.failed ? jobq__error_nomem() : 0;
}

int64_t jobq__job_max_result(const jobq_job *job)
{
    return job && job->max_result > 0 ? job->max_result : DEFAULT_MAX_RESULT_BYTES;
}

int jobq_job_set_result(jobq_job *job, int format, const void *body, size_t n)
{
    const int64_t max_size = jobq__job_max_result(job);
    int rc;

    jobq__error_clear();
    if (!job || !body || (format != JOBQ_FORMAT_MSGPACK && format != JOBQ_FORMAT_JSON))
        return jobq__error_set(
            JOBQ_EINVAL,
            "job and body must not be NULL, and format must be msgpack (0) or json (1)");
    if (!jobq_job_is_kept(job))
        return 0;
    if (n > (size_t)max_size)
        return jobq__error_set_subject(JOBQ_ELIMIT, "result", strlen("result"),
                                       "the result has %zu byte%s, max_payload allows %lld", n,
                                       jobq__plural((int64_t)n), (long long)max_size);
    rc = jobq_payload_check(format, body, n);
    if (rc < 0)
        return rc;
    job->result_format = format;
    return set_result(job, /* is_error */ false, body, n);
}

void jobq_job_set_result_error(jobq_job *job, const char *text, size_t n)
{
    char sanitized[JOBQ__RESULT_ERROR_MAX + 1];
    const jobq_slice message = {text ? text : "", text ? n : 0};

    if (jobq_job_is_kept(job))
        set_result(job, /* is_error */ true, sanitized,
                   jobq__job_error_sanitize(sanitized, JOBQ__RESULT_ERROR_MAX, message));
}

static jobq__stored_result collect_progress_and_result(const jobq_job *job, bool with_result)
{
    jobq__stored_result stored = {
        .has_percent = job->has_percent, .percent = job->percent, .format = job->result_format};
    /* An empty string needs a pointer, because NULL would mean that there is no value. */
    const jobq_slice result = jobq__slice(job->result.n ? job->result.p : "", job->result.n);

    if (job->has_note)
        stored.note = jobq__slice(job->note.n ? job->note.p : "", job->note.n);
    if (with_result && job->has_result)
        stored.body = result;
    if (with_result && job->has_result_error)
        stored.error = result;
    return stored;
}

static int64_t run_time_ms(const jobq_job *job)
{
    const int64_t start_ms = job->started_mono_ms ? job->started_mono_ms : job->delivered_mono_ms;

    return jobq__clock_mono_ms() - start_ms;
}

/* Encodes the job's progress into `out`. `with_result` adds the result, at the end of the job. */
void jobq__job_encode_result(const jobq_job *job, bool with_result, jobq__buf *out)
{
    jobq__stored_result stored = collect_progress_and_result(job, with_result);
    const bool has_content = stored.has_percent || stored.body.p || stored.error.p;

    /* A flow still shows a finished job after the job is deleted. jobq__job_describe therefore
     * encodes the job's name and arguments together with the result. */
    if (with_result && job->policy.in_flow) {
        stored.run_ms = run_time_ms(job);
        jobq__job_describe(out, job, stored);
        return;
    }
    jobq__buf_reset(out);
    /* A job in a flow stores even an empty result, so that the flow can tell it from a lost one. */
    if (has_content || job->policy.in_flow)
        jobq__stored_result_write(out, &stored);
}

/* ---- statements ------------------------------------------------------------------------------ */

int jobq__job_check_uninterrupted(const jobq_job *job)
{
    if (jobq__job_peek_interrupt(job) == JOBQ_INTERRUPT_NONE)
        return 0;
    return jobq__error_set_subject(
        JOBQ_ELEASE, job->id, strlen(job->id),
        "job \"%s\" has timed out or was stopped and cannot start a statement or step", job->id);
}

/* Borrows a connection to the store from the job's owner. This also empties job->scratch, the
 * memory for what the operation returns, so the values of the previous operation become invalid. */
int jobq__job_acquire_store(jobq_job *job, jobq__job_store_access *access)
{
    int rc = check_reserved(job);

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

/* Ends the access that jobq__job_acquire_store began, and returns `rc`. `for_done` tells the owner
 * that the application was given SQL with which it may complete the job itself. */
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

/* Builds the settlement (store write) that completes the job, including its progress and result.
 * Allocates from job->scratch. */
static void build_done_settlement(jobq_job *job, jobq_settlement *settlement)
{
    const jobq__attempt_end end = {.outcome = JOBQ_OUTCOME_DONE, .delay_ms = -1};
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

/* Gets the done statement from the driver, and rewrites its placeholders in the style that the
 * application's database client expects. The statement is allocated from job->scratch. */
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

    if (job && job->suspended)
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
    if (!statement_out)
        return jobq__error_set(JOBQ_EINVAL, "statement_out must not be NULL");
    rc = build_done_statement(job, placeholders, statement_out);
    if (rc >= 0 && *statement_out == &no_op_statement)
        return rc; /* the result is stored when the handler returns */

    /* Only the statement may store the result. If the job kept it, the worker could store it even
     * though the application has rolled back the transaction that produced it. */
    if (job)
        job->has_result = job->has_result_error = false;
    return rc;
}

/* ---- the fingerprint ------------------------------------------------------------------------- */

/* Returns the SHA-256 of the name, version and payload, separated by NUL bytes, in hexadecimal. */
const char *jobq_job_fingerprint(jobq_job *job)
{
    unsigned char sum[JOBQ__SHA256_SIZE];
    char version[16];
    jobq__sha256 h;

    if (!job)
        return "";
    if (job->fingerprint[0]) /* already computed */
        return job->fingerprint;

    jobq__sha256_begin(&h);
    jobq__sha256_add(&h, job->name.p, job->name.n);
    jobq__sha256_add(&h, "", 1);
    snprintf(version, sizeof(version), "%d", (int)job->version);
    jobq__sha256_add(&h, version, strlen(version) + 1);
    jobq__sha256_add(&h, job->body.p, job->body.n);
    jobq__sha256_end(&h, sum);
    jobq__put_hex(job->fingerprint, sum, sizeof(sum));
    return job->fingerprint;
}
