/* SPDX-License-Identifier: MIT
 *
 * When a child ends, up to two keys are stored under its index. The report is later built from
 * those keys:
 *
 *     child         result key              failure key            outcome in the report
 *     0 returns 42  42                                             DONE, 42
 *     1 dies        JOBQ__RESULT_OF_FAILED  "disk full"            FAILED, "disk full"
 *     2 still runs                                                 RUNNING
 *
 * The report is a single value, so its results and errors may total only 4 MiB. The summary counts
 * those bytes as the children end.
 */
#include "orchestration/flows/child_outcomes.h"

#include <jobqueue/inspect.h>

#include "core/job/retry.h"
#include "orchestration/flows/failure.h"
#include "util/error.h"
#include "util/str.h"

void jobq__child_outcome_encode(jobq__buf *out, const jobq_step *outcome)
{
    jobq__buf_addc(out, (char)outcome->state);
    jobq__buf_addc(out, (char)outcome->value.format);
    jobq__encode_bytes(out, jobq__slice(outcome->value.body, outcome->value.n));
    jobq__encode_text(out, outcome->child_id);
    jobq__encode_text(out, outcome->error_class);
    jobq__encode_text(out, outcome->error_message);
}

jobq_step jobq__child_outcome_decode(jobq__decoder *in)
{
    jobq_step outcome = {.state = (jobq_step_state)jobq__decode_byte(in)};
    const int format = jobq__decode_byte(in);
    const jobq_slice value = jobq__decode_bytes(in);

    outcome.value = (jobq_step_value){value.p, value.n, format};
    outcome.child_id = jobq__decode_text(in);
    outcome.error_class = jobq__decode_text(in);
    outcome.error_message = jobq__decode_text(in);

    if (outcome.state > JOBQ_STEP_FAILED || format > JOBQ_FORMAT_JSON) /* above the highest value */
        in->failed = true;
    if (outcome.state == JOBQ_STEP_FAILED && (!outcome.error_class || !outcome.error_message))
        in->failed = true;
    return outcome;
}

/* ---- when a child ends ----------------------------------------------------------------------- */

/* Counts `n` bytes towards the size limit of the report. Returns false if they do not fit. */
static bool reserve_bytes(jobq__flow_summary *summary, size_t n)
{
    if (summary->result_bytes + (int64_t)n > JOBQ__CALL_MAX_RESULT_BYTES)
        return false;
    summary->result_bytes += (int64_t)n;
    return true;
}

/* Decodes a stored result, and returns whether it could. A lack of memory also fails the
 * transaction, or else the parent would be told that the result is lost. */
static bool read_result(jobq__txn *txn, jobq_slice stored, jobq__stored_result *out)
{
    const int rc = jobq__stored_result_decode(stored, &txn->batch.arena, out);

    if (rc == JOBQ_ENOMEM)
        jobq__txn_fail(txn, jobq__error_nomem());
    return rc == 0;
}

jobq_slice jobq__child_result_limit(jobq__txn *txn, jobq__flow_summary *summary, jobq_slice stored)
{
    jobq__stored_result result;
    char error[128];

    if (!read_result(txn, stored, &result) || reserve_bytes(summary, result.body.n))
        return stored;
    jobq__format(error, sizeof(error),
                 "the results of one call must not exceed %d bytes in total; "
                 "return less data, or make several calls",
                 JOBQ__CALL_MAX_RESULT_BYTES);
    result.body = jobq__slice(NULL, 0);
    result.error = jobq__slice_text(error);
    jobq__stored_result_write(jobq__txn_encoder(txn), &result);
    return jobq__txn_encoded(txn);
}

static jobq_step failure(const char *reason, const char *message)
{
    return (jobq_step){.state = JOBQ_STEP_FAILED, .error_class = reason, .error_message = message};
}

/* The failure's message is the job's error, or only the short reason if the report is full. */
static jobq_step failure_of_dead_job(jobq__txn *txn, jobq__flow_summary *summary,
                                     const jobq_record *job)
{
    const char *reason = jobq__reason_name(job->reason);
    const jobq_slice error = jobq__failure_text(txn, job);

    if (!reserve_bytes(summary, error.n))
        return failure(reason, reason);
    /* Make a NUL-terminated copy that lives as long as the transaction. */
    jobq__buf_addf(jobq__txn_encoder(txn), "%.*s%c", (int)error.n,
                   error.p ? (const char *)error.p : "", '\0');
    return failure(reason, jobq__txn_encoded(txn).p);
}

void jobq__child_failure_store(jobq__txn *txn, jobq__flow_summary *summary,
                               const jobq__flow_event *event)
{
    const jobq_slice key = jobq__member_failure_key(txn, summary->id, event->index);
    const jobq_slice child_queue = event->data;
    jobq_step outcome;
    jobq_batch found = {0};
    int rc = 0;

    if (event->type == JOBQ_JOB_EVENT_DEAD && !txn->error)
        rc = jobq__store_find(txn->store, child_queue, event->job_id, &found);
    if (rc >= 0 && found.first && found.first->state == JOBQ_DEAD)
        outcome = failure_of_dead_job(txn, summary, found.first);
    else if (rc < 0 && rc != JOBQ_ENOTFOUND)
        outcome = failure("unknown", "the dead job could not be read");
    else
        outcome = failure("deleted", "the job was deleted");

    /* A failed read was handled above, but an error of the transaction must keep its message. */
    if (!txn->error)
        jobq__error_clear();
    jobq__child_outcome_encode(jobq__txn_encoder(txn), &outcome);
    jobq__txn_put(txn, key, jobq__txn_sealed(txn));
    jobq__batch_free(&found);
}

/* ---- building the report --------------------------------------------------------------------- */

/* Other flows can label their jobs, but children are identified only by their index. */
static jobq_slice result_key(jobq__txn *txn, jobq_slice flow, int64_t index)
{
    const jobq_slice no_label = {0};

    return jobq__member_result_key(txn, flow, no_label, index);
}

/* Returns a NULL slice if the child has not ended, or was cancelled with the batch. */
static jobq_slice result_of(jobq__txn *txn, jobq_slice flow, int64_t index)
{
    return jobq__member_result_get(txn, result_key(txn, flow, index));
}

static bool is_marker(jobq_slice stored, const char *marker)
{
    return jobq__slice_equal(stored, jobq__slice_text(marker));
}

static jobq_step read_failure(jobq__txn *txn, jobq_slice flow, int64_t index)
{
    jobq__decoder in =
        jobq__record_open(jobq__txn_get(txn, jobq__member_failure_key(txn, flow, index)));
    const jobq_step outcome = jobq__child_outcome_decode(&in);

    return jobq__record_close(&in) == JOBQ__RECORD_READABLE
               ? outcome
               : failure("unknown", "the record of the failure " JOBQ__IS_UNREADABLE);
}

/* Returns what the parent is told about one child. In a withdrawn flow, a child that has not
 * succeeded counts as RUNNING instead of as failed, because a retried parent resumes it. */
static jobq_step read_outcome(jobq__txn *txn, const jobq__flow_summary *summary, int64_t index)
{
    const jobq_slice stored = result_of(txn, summary->id, index);
    const jobq_step running = {.state = JOBQ_STEP_RUNNING};
    jobq__stored_result result;

    if (is_marker(stored, JOBQ__RESULT_OF_FAILED))
        return summary->is_withdrawn ? running : read_failure(txn, summary->id, index);
    if (!stored.p) {
        if (summary->is_withdrawn || summary->finished_at_ms <= 0)
            return running;
        return failure("cancelled", "the flow of the call was cancelled");
    }

    if (!read_result(txn, stored, &result))
        return failure("result_lost",
                       "the job is done, but its result was not recorded or is damaged");
    if (result.error.p)
        return failure("result_lost", result.error.p);
    return (jobq_step){.state = JOBQ_STEP_DONE,
                       .value = {result.body.p, result.body.n, result.format}};
}

/* The records are prefetched to avoid a round trip per child. */
void jobq__call_report_encode(jobq__txn *txn, const jobq__flow_summary *summary, jobq__buf *out)
{
    for (int64_t i = 0; i < summary->created; i++)
        jobq__txn_prefetch(txn, result_key(txn, summary->id, i));
    for (int64_t i = 0; i < summary->created; i++)
        if (is_marker(result_of(txn, summary->id, i), JOBQ__RESULT_OF_FAILED))
            jobq__txn_prefetch(txn, jobq__member_failure_key(txn, summary->id, i));
    for (int64_t i = 0; i < summary->created; i++) {
        const jobq_step outcome = read_outcome(txn, summary, i);

        jobq__child_outcome_encode(out, &outcome);
    }
    jobq__record_seal(out, /* start */ 0);
    if (out->failed)
        jobq__txn_fail(txn, jobq__error_nomem());
}
