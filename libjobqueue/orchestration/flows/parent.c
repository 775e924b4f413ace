/* SPDX-License-Identifier: MIT */
#include "orchestration/flows/parent.h"

#include "core/retry/retry.h"
#include "orchestration/flows/failure.h"
#include "util/error.h"
#include "util/str.h"

#include <jobqueue/inspect.h>

enum { REPORT_RETRY_MS = 1000 };

enum { MAX_WATCH_MS = 3600 * 1000 };

/* ---- the outcomes of child jobs -------------------------------------------------------------- */

/* When a child ends, up to two keys are stored under its index. The report is later built from
 * those keys:
 *
 *     child         result key              failure key            outcome in the report
 *     0 returns 42  42                                             DONE, 42
 *     1 dies        JOBQ__RESULT_OF_FAILED  "disk full"            FAILED, "disk full"
 *     2 still runs                                                 RUNNING
 *
 * The report is a single value, so its results and errors may total only 4 MiB. The summary counts
 * those bytes as the children end. */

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
    char error[160];

    if (!read_result(txn, stored, &result) || reserve_bytes(summary, result.body.n))
        return stored;
    jobq__format(error, sizeof(error),
                 "the results of one call must not exceed %d bytes in total; "
                 "store the data elsewhere and return a reference to it",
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

/* Avoids a round trip per child. */
static void prefetch_results(jobq__txn *txn, const jobq__flow_summary *summary)
{
    for (int64_t i = 0; i < summary->created; i++)
        jobq__txn_prefetch(txn, result_key(txn, summary->id, i));
}

void jobq__call_report_encode(jobq__txn *txn, const jobq__flow_summary *summary, jobq__buf *out)
{
    prefetch_results(txn, summary);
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

/* ---- reporting to the parent ----------------------------------------------------------------- */

jobq_slice jobq__call_key_make(jobq__step_key *out, char key_type, jobq_slice flow,
                               int64_t generation)
{
    char name[JOBQ_FLOW_ID_SIZE];

    jobq__format(name, sizeof(name), "%.*s", (int)flow.n, (const char *)flow.p);
    return jobq__step_key_make(out, key_type, name, generation);
}

/* Reads all attachments of a job. Returns 1 if one has this key, 0 if not, or an error code. */
static int search_attachments(jobq__store *store, jobq_slice queue, jobq_slice id, jobq_slice key)
{
    jobq_batch out = {0};
    jobq_attachments all = {.queue = queue, .id = id, .read = true, .out = &out};
    const int rc = jobq__store_attachments(store, &all);
    bool exists = false;

    for (size_t i = 0; rc == 0 && i < all.item_count; i++)
        exists |= jobq__slice_equal(all.items[i].key, key);
    jobq__batch_free(&out);
    return rc < 0 ? rc : exists;
}

/* Returns 1 if the parent has the marker, 0 if not, or an error code.
 *
 * The store can only read all of a job's attachments at once, and they may be large. This function
 * therefore probes with a write that never changes anything: "delete the key, provided that it does
 * not exist" (no value, and `only_new`). The store answers JOBQ_EEXISTS if the key exists. */
static int has_marker(jobq__store *store, jobq_slice home, const jobq__flow_summary *summary)
{
    jobq__step_key key;
    const jobq_kv marker = {
        .key = jobq__call_key_make(&key, JOBQ__KEY_MARKER, summary->id, summary->generation)};
    jobq_batch out = {0};
    jobq_attachments probe = {.queue = home,
                              .id = summary->parent,
                              .writes = &marker,
                              .write_count = 1,
                              .only_new = true,
                              .no_wait = true,
                              .out = &out};
    const int rc = jobq__store_attachments(store, &probe);

    jobq__batch_free(&out);
    if (rc == JOBQ_EBUSY) { /* the parent's row is locked, but can still be read */
        jobq__error_clear();
        return search_attachments(store, home, summary->parent, marker.key);
    }
    return rc < 0 ? rc : probe.result == JOBQ_EEXISTS;
}

/* Whether the parent's record shows that it has the marker, which saves a store call. A parent
 * without the marker awaits the report only after it has stopped the flow. */
static bool awaits_report(const jobq_record *parent, const jobq__flow_summary *summary)
{
    jobq__step_key key;
    const jobq_slice report =
        jobq__call_key_make(&key, JOBQ__KEY_REPORT, summary->id, summary->generation);

    return !jobq__flow_is_stopped(summary) && jobq__slice_equal(parent->awaited, report);
}

int jobq__parent_is_waiting(jobq__store *store, jobq_slice home, const jobq__flow_summary *summary)
{
    jobq_batch found = {0};
    const int rc = jobq__store_find(store, home, summary->parent, &found);
    const bool is_alive =
        rc >= 0 && found.first && found.first->state != JOBQ_DEAD && !found.first->cancel;
    const bool is_known_to_wait = is_alive && awaits_report(found.first, summary);

    jobq__batch_free(&found);
    if (rc < 0 && rc != JOBQ_ENOTFOUND)
        return rc;
    if (is_known_to_wait)
        return 1;
    return is_alive ? has_marker(store, home, summary) : 0;
}

/* Replaces the parent's marker by the report. Returns 0, also if there is no marker, or an error
 * code. The write takes effect even if `txn` later fails. This function is then called again,
 * finds no marker and does nothing. */
static int write_report(jobq__txn *txn, const jobq__flow_summary *summary)
{
    enum { DELETE_MARKER, PUT_REPORT, WRITE_COUNT };
    jobq__step_key marker, report;
    jobq_kv writes[] = {
        [DELETE_MARKER] = {.key = jobq__call_key_make(&marker, JOBQ__KEY_MARKER, summary->id,
                                                      summary->generation)},
        [PUT_REPORT] = {.key = jobq__call_key_make(&report, JOBQ__KEY_REPORT, summary->id,
                                                   summary->generation)}};
    jobq_attachments change = {.queue = txn->queue,
                               .id = summary->parent,
                               .writes = writes,
                               .write_count = WRITE_COUNT,
                               .no_wait = true,
                               .out = &txn->batch};
    jobq__buf value = {0};
    const int found = has_marker(txn->store, txn->queue, summary);
    int rc;

    if (found < 0)
        return found;
    if (!found)
        return 0;

    jobq__call_report_encode(txn, summary, &value);
    writes[PUT_REPORT].value = jobq__slice(value.p, value.n);
    rc = txn->error ? txn->error : jobq__store_attachments(txn->store, &change);
    jobq__buf_free(&value);
    return rc;
}

static void retry_report_later(jobq__flow_updater *updater, const jobq__task *task, int error)
{
    const jobq_slice parent = task->flow->summary.parent;
    const bool is_parent_locked = error == JOBQ_EBUSY;
    const int64_t delay_ms = is_parent_locked ? JOBQ__LOCK_RETRY_MS : REPORT_RETRY_MS;

    if (!is_parent_locked)
        jobq__format(updater->warning, updater->warning_size,
                     "cannot report the end of its child jobs to job \"%.*s\", will try again: %s",
                     (int)parent.n, (const char *)parent.p, jobq_error_message(jobq_error_last()));
    jobq__error_clear();
    jobq__task_defer(updater, task, updater->txn->now_ms + delay_ms);
}

/* The counters do not prove this. A round that has lost its claim can read a summary in which its
 * own events are counted already, and count them again. */
static bool have_all_succeeded(jobq__txn *txn, const jobq__flow_summary *summary)
{
    prefetch_results(txn, summary);
    for (int64_t i = 0; i < summary->created; i++)
        if (read_outcome(txn, summary, i).state != JOBQ_STEP_DONE)
            return false;
    return true;
}

/* A report cannot be undone, and this round may never be committed. A success is final, so a
 * repeated round would report the same. Any other outcome can still change, for example by a retry,
 * and is left to the next round. */
void jobq__parent_schedule_report(jobq__flow_updater *updater, jobq__loaded_flow *flow)
{
    const jobq__task task = {.type = JOBQ__TASK_REPORT, .flow = flow};

    if (flow->summary.state == JOBQ_FLOW_DONE && jobq__updater_has_time(updater) &&
        have_all_succeeded(updater->txn, &flow->summary))
        jobq__task_add(updater, task);
    else
        jobq__task_defer(updater, &task, updater->txn->now_ms);
}

bool jobq__parent_report(jobq__flow_updater *updater, const jobq__task *task)
{
    jobq__flow_summary *summary = &task->flow->summary;
    int rc;

    /* The batch is unfinished again if a child was retried after this task was scheduled. */
    if (summary->is_reported || summary->finished_at_ms == 0)
        return true;
    if (!jobq__updater_has_time(updater))
        return false;

    rc = write_report(updater->txn, summary);
    if (rc == 0) {
        summary->is_reported = true;
        summary->is_withdrawn = false; /* otherwise failed children would count as running */
        updater->woken_parents++;
    } else if (!updater->txn->error) {
        retry_report_later(updater, task, rc);
    }
    return true;
}

/* ---- withdrawing ----------------------------------------------------------------------------- */

/* Code that cancels or deletes a parent reads its markers, and sends a WITHDRAW event for each. A
 * parent can also end in other ways, so a timer checks periodically whether it is alive and still
 * has the marker. */

int jobq__call_withdraw(jobq__store *store, jobq_slice home, jobq_slice flow, int64_t generation,
                        bool hard)
{
    const jobq__flow_event event = {.type = JOBQ__FLOW_EVENT_WITHDRAW,
                                    .to = home,
                                    .flow = flow,
                                    .index = generation,
                                    .count = hard};

    return jobq__flow_send(store, &event);
}

bool jobq__open_calls_read(jobq__store *store, const jobq__cancelled_job *job, jobq_slice id,
                           jobq__open_calls *out)
{
    const char *flow;
    int64_t generation;

    *out = (jobq__open_calls){.job = *job};
    out->markers = (jobq_attachments){
        .queue = jobq__slice_text(out->job.queue), .id = id, .read = true, .out = &out->memory};
    /* A job that has never run has no children. */
    if (job->was_delivered && jobq__store_attachments(store, &out->markers) >= 0)
        for (size_t i = 0; i < out->markers.item_count; i++)
            if (jobq__step_key_parse(out->markers.items[i].key, &flow, &generation) ==
                JOBQ__KEY_MARKER)
                return true;
    jobq__open_calls_free(out);
    jobq__error_clear();
    return false;
}

void jobq__open_calls_withdraw(jobq__store *store, const jobq__open_calls *calls, bool hard)
{
    const jobq_attachments *all = &calls->markers;

    for (size_t i = 0; i < all->item_count; i++) {
        const char *flow;
        int64_t generation;

        if (jobq__step_key_parse(all->items[i].key, &flow, &generation) == JOBQ__KEY_MARKER &&
            jobq__call_withdraw(store, all->queue, jobq__slice_text(flow), generation, hard) < 0)
            jobq__error_clear();
    }
}

void jobq__open_calls_free(jobq__open_calls *calls)
{
    jobq__batch_free(&calls->memory);
}

void jobq__withdraw_all_calls(jobq__store *store, const jobq__cancelled_job *job, jobq_slice id,
                              bool hard)
{
    jobq__open_calls calls;

    if (!jobq__open_calls_read(store, job, id, &calls))
        return;
    jobq__open_calls_withdraw(store, &calls, hard);
    jobq__open_calls_free(&calls);
}

void jobq__parent_watch_after(jobq__txn *txn, jobq_slice id, int64_t ms)
{
    /* The timer is a deferred task. Storing one uses only these fields, so nothing is loaded. */
    jobq__flow_updater updater = {.txn = txn};
    jobq__loaded_flow flow = {.id = id};
    const jobq__task task = {.type = JOBQ__TASK_WATCH, .flow = &flow};

    jobq__task_defer(&updater, &task, txn->now_ms + ms);
}

/* Suppose that an operator deletes a child in a queue that has no worker. No process would pass
 * that event on to the batch. A POLL makes this process handle the queue's pending events. */
static void poll_child_queues(jobq__flow_updater *updater, jobq_slice queues)
{
    jobq__flow_event poll = {.type = JOBQ__FLOW_EVENT_POLL};

    while (jobq__flow_next_queue(&queues, &poll.to))
        jobq__updater_route_event(updater, &poll);
}

bool jobq__parent_watch(jobq__flow_updater *updater, jobq__loaded_flow *flow)
{
    jobq__txn *txn = updater->txn;
    const int64_t age_ms = txn->now_ms - flow->summary.created_at_ms;

    if (flow->summary.is_reported && flow->summary.finished_at_ms > 0)
        return true; /* the parent has received the results */
    if (!jobq__updater_has_time(updater))
        return false;

    /* After an error (a negative result), the parent is assumed to wait until the next check. */
    if (jobq__parent_is_waiting(txn->store, txn->queue, &flow->summary) == 0) {
        jobq__flow_withdraw(updater, flow);
    } else if (jobq__flow_is_stopped(&flow->summary)) {
        /* The parent waits for a cancelled batch. Cancel any child that was retried since. */
        jobq__flow_stop(updater, flow, JOBQ_FLOW_CANCELLED);
    }
    jobq__error_clear();

    poll_child_queues(updater, flow->summary.queues);
    /* The interval is the age of the batch, within bounds, so that long waits cost little. */
    jobq__parent_watch_after(txn, flow->id,
                             jobq__min(jobq__max(age_ms, JOBQ__MIN_WATCH_MS), MAX_WATCH_MS));
    return true;
}
