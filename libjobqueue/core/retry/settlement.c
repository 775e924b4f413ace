/* SPDX-License-Identifier: MIT
 *
 * Builds settlements. One may add an entry to the job's history of attempts, and replace its last
 * error. For example:
 *
 *     outcome                       disposition                history entry   last error
 *     timed out                     retry in 10 s              yes             replaced
 *     failed on the last try        dead (failed for good)     yes             replaced
 *     suspended: a step sleeps      continue in a day          no              kept
 *     suspended: a step has failed  continue after a backoff   no              replaced
 *
 * A job can be suspended very often, so suspensions are left out of the history.
 */
#include "core/retry/settlement.h"

#include <jobqueue/sys/worker.h>

#include "core/record/failure_hook.h"
#include "core/record/result.h"
#include "core/retry/revision.h"
#include "driver/driver.h"

static jobq_slice copy_to_arena(jobq__arena *arena, const jobq__buf *buf)
{
    return buf->failed ? jobq__slice(NULL, 0) : jobq__arena_slice(arena, buf->p, buf->n);
}

static const jobq_push *build_failure_hook(const jobq__ended_delivery *ended, int reason,
                                           const jobq__job_error *error, jobq__arena *arena)
{
    const jobq__dead_job dead = {.id = ended->id,
                                 .queue = ended->queue,
                                 .name = ended->name,
                                 .header = ended->header,
                                 .version = ended->version,
                                 .reason = reason,
                                 .died_at_ms = ended->now_ms,
                                 .class_name = error->class_name,
                                 .message = error->message};

    return jobq__failure_hook_build(arena, &dead);
}

static void encode_history(const jobq__ended_delivery *ended, jobq_outcome outcome,
                           const jobq_settlement *settlement, const jobq__job_error *error,
                           jobq__buf *out)
{
    jobq__history_entry entry = {.started_at_ms = ended->started_at_ms,
                                 .ended_at_ms = ended->ended_at_ms,
                                 .worker = ended->worker,
                                 .usage = ended->usage,
                                 .class_name = error->class_name,
                                 .message = error->message,
                                 .had_concurrent_jobs = ended->had_concurrent_jobs};

    entry.log = ended->log;
    entry.outcome = jobq__slice_text(jobq_outcome_display_name(outcome));
    /* The trace of a job's final attempt is stored only once, in its last error. */
    if (settlement->op != JOBQ_OP_DEAD)
        entry.trace = error->trace;
    if (settlement->reason == JOBQ__REASON_CANCELLED && !ended->started)
        entry.message = jobq__slice_text(JOBQ__CANCELLED_TEXT);
    jobq__history_entry_write(out, &entry);
}

/* Returns what to store in the job's result field, or a NULL slice. */
static jobq_slice select_result(const jobq__ended_delivery *ended,
                                const jobq__disposition *disposition)
{
    jobq_slice result = {0};

    if (disposition->is_skipped)
        result = jobq__slice_text(JOBQ__RESULT_OF_SKIPPED);
    else if (disposition->op == JOBQ_OP_DEAD)
        result = ended->progress;
    else if (disposition->op == JOBQ_OP_DONE && disposition->has_result)
        result = ended->result;
    return result.n > 0 ? result : jobq__slice(NULL, 0);
}

/* Whether the job is suspended to retry a failed step. Every suspension sets `awaits`, but only
 * this kind has both a delay and an error. */
static bool is_step_backoff(const jobq__ended_delivery *ended, const jobq__disposition *disposition)
{
    return disposition->awaits && disposition->delay_ms > 0 && ended->error.n > 0;
}

/* Whether the job's last error must be updated even if the attempt adds nothing to its history. */
static bool is_failure(const jobq__ended_delivery *ended, const jobq__disposition *disposition)
{
    return disposition->op == JOBQ_OP_DEAD || ended->outcome == JOBQ_OUTCOME_FAILED ||
           disposition->begins_undos;
}

/* Decodes the attempt's error into the zeroed *out. With the option errors=class (`class_only`),
 * the message and trace must not be stored, so only the exception's class is kept. */
static void decode_storable_error(const jobq__ended_delivery *ended, jobq__arena *arena,
                                  jobq__job_error *out)
{
    if (ended->error.n > 0)
        jobq__job_error_read(ended->error, arena, out);
    if (ended->class_only)
        *out = (jobq__job_error){.class_name = out->class_name};
}

/* Returns the encoded form of `error`, which comes from decode_storable_error. */
static jobq_slice encode_last_error(const jobq__ended_delivery *ended, const jobq__job_error *error,
                                    jobq__arena *arena, jobq__buf *scratch)
{
    if (!ended->class_only)
        return ended->error; /* nothing was removed */
    jobq__job_error_write(scratch, error);
    return copy_to_arena(arena, scratch);
}

/* A job keeps its due time if it is throttled, snoozed for want of a handler, or postponed before
 * its start (rule N3). */
static bool continues_waiting(const jobq__ended_delivery *ended,
                              const jobq__disposition *disposition)
{
    const bool is_snoozed = ended->outcome == JOBQ_OUTCOME_UNKNOWN_NAME ||
                            ended->outcome == JOBQ_OUTCOME_UNSUPPORTED_VERSION;

    return disposition->op == JOBQ_OP_RETRY &&
           (is_snoozed || ended->outcome == JOBQ_OUTCOME_THROTTLED ||
            ended->outcome == JOBQ_OUTCOME_UNSTARTED);
}

void jobq__settlement_build(const jobq__ended_delivery *ended, const jobq__disposition *disposition,
                            jobq__arena *arena, jobq__buf *scratch, jobq_settlement *out)
{
    /* The history shows the real cause, such as a timeout that a framework reported as a
     * failure. */
    const jobq_outcome outcome = jobq__outcome_to_report(ended->outcome, disposition);
    jobq__job_error error = {0};
    bool updates_last_error;

    *out = (jobq_settlement){.token = ended->token,
                             .id = ended->id,
                             .queue = ended->queue,
                             .op = disposition->op,
                             .reason = disposition->reason,
                             .delay_ms = disposition->delay_ms,
                             .keep_ms = disposition->keep_ms,
                             .keep_tombstone = disposition->keep_tombstone,
                             .awaits = disposition->awaits,
                             .group = disposition->lane,
                             .counters = disposition->counters,
                             .stored_result = select_result(ended, disposition)};
    if (!continues_waiting(ended, disposition))
        out->counters.due_since_ms = 0;
    if (ended->revision.n > 0 && out->op == JOBQ_OP_RETRY)
        jobq__revision_apply(ended->revision, out);

    decode_storable_error(ended, arena, &error);
    if (ended->failure_hook && out->op == JOBQ_OP_DEAD)
        out->failure_hook = build_failure_hook(ended, out->reason, &error, arena);

    /* Without a history entry, the last error changes only if the job or a step has failed. */
    if (jobq__history_is_recorded(outcome, out)) {
        encode_history(ended, outcome, out, &error, scratch);
        out->history = copy_to_arena(arena, scratch);
        updates_last_error = true;
    } else if (is_step_backoff(ended, disposition)) {
        /* Store the backoff as an ordinary retry delay, which an operator can cut short. */
        out->awaits = false;
        updates_last_error = true;
    } else {
        updates_last_error = is_failure(ended, disposition);
    }
    if (updates_last_error && ended->error.n > 0)
        out->error = encode_last_error(ended, &error, arena, scratch);
}

jobq_settlement jobq__settlement_requeue(const jobq_record *record)
{
    return (jobq_settlement){.token = record->token,
                             .id = record->id,
                             .queue = record->queue,
                             .op = JOBQ_OP_REQUEUE,
                             .counters = record->counters};
}

jobq_slice jobq__result_error_encode(jobq__buf *out, const char *message)
{
    const jobq__stored_result result = {.error = jobq__slice_text(message)};

    jobq__stored_result_write(out, &result);
    return jobq__slice(out->n ? out->p : NULL, out->n);
}
