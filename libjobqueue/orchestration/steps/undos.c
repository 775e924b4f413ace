/* SPDX-License-Identifier: MIT
 *
 * Works out which steps of a job remain to be compensated, from its attachments (key-value pairs
 * that are stored with the job), and stores the request to do so.
 *
 * A step of a handler can have an "undo", a function that compensates it, as in a saga. The undo is
 * "pending" from the step's start until the undo has succeeded, the job completes, or the handler
 * "commits", which makes all earlier steps final. Each record has a `position` that gives the order
 * in which the steps started. Undos run from the highest position to the lowest.
 *
 * A "fence" is a number that increases with each delivery of the job, and so identifies a run.
 */
#include "orchestration/steps/undos.h"

#include <string.h>

#include "core/job/retry.h"
#include "util/error.h"
#include "util/str.h"

/* Decodes the request to undo the job. An unreadable one gets a default reason, because its
 * existence still means that the job must not continue. */
static jobq__undo_request decode_request(jobq_slice stored)
{
    jobq__decoder in = jobq__record_open(stored);
    jobq__undo_request request;

    request.reason = jobq__decode_byte(&in);
    request.error = jobq__decode_bytes(&in);
    request.at_ms = jobq__decode_int_in(&in, 0, JOBQ__RECORD_NUMBER_MAX);
    request.fence = jobq__decode_int(&in);
    if (jobq__record_close(&in) != JOBQ__RECORD_READABLE)
        return (jobq__undo_request){.reason = JOBQ__REASON_NOT_RETRYABLE};
    return request;
}

int jobq__undo_request_store(jobq__store *store, jobq_attachments *call,
                             const jobq__undo_request *request)
{
    jobq_attachments writing = *call;
    jobq__buf encoded = {0};
    jobq_kv write;
    int rc;

    jobq__buf_addc(&encoded, (char)request->reason);
    jobq__encode_bytes(&encoded, request->error);
    jobq__encode_int(&encoded, request->at_ms);
    jobq__encode_int(&encoded, request->fence);
    jobq__record_seal(&encoded, 0);
    write = (jobq_kv){jobq__slice_text(JOBQ__UNDO_REQUEST_KEY), jobq__slice(encoded.p, encoded.n)};
    writing.writes = &write;
    writing.write_count = 1;
    writing.only_new = true;
    writing.read = false;
    rc = encoded.failed ? jobq__error_nomem() : jobq__store_attachments(store, &writing);
    call->result = writing.result;
    jobq__buf_free(&encoded);
    return rc;
}

/* Returns the position of the last commit, or -1 if there is none. */
static int64_t find_commit_position(const jobq_kv *items, size_t count)
{
    int64_t position = -1;
    jobq__stored_step step;

    for (size_t i = 0; i < count; i++)
        if (jobq__step_key_parse(items[i].key, &step.name, &step.occurrence) == JOBQ__KEY_STEP &&
            strcmp(step.name, JOBQ__COMMIT_NAME) == 0 &&
            jobq__step_record_decode(items[i].value, &step.record) &&
            step.record.kind == JOBQ_STEP_KIND_COMMIT && step.record.position > position)
            position = step.record.position;
    return position;
}

/* An undo that has started must finish, even if a commit has followed its step. */
bool jobq__undo_is_pending(const jobq__undos *undos, const jobq__step_record *undo)
{
    return undo->state != JOBQ_STEP_DONE &&
           (undo->position > undos->commit_position || undo->started_at_ms > 0);
}

/* Counts the stored undo `item` in `undos`. */
static void add_undo_to_summary(jobq__undos *undos, jobq_kv item)
{
    jobq__stored_step undo;

    /* An unreadable undo gets the highest position. It is then next, and the job reports it. */
    if (!jobq__stored_step_read(item, JOBQ__KEY_UNDO, &undo))
        undo.record = (jobq__step_record){.position = INT64_MAX};
    undos->has_unfinished |= undo.record.started_at_ms > 0 && undo.record.state != JOBQ_STEP_DONE;
    /* Undoing one step whose failure the handler caught is not part of undoing the whole job. */
    if (!undo.record.is_for_caught_failure) {
        undos->has_begun |= undo.record.started_at_ms > 0;
        undos->done += undo.record.state == JOBQ_STEP_DONE;
    }
    if (undo.record.done_in_fence > undos->last_fence)
        undos->last_fence = undo.record.done_in_fence;

    if (!jobq__undo_is_pending(undos, &undo.record))
        return;
    if (undos->pending == 0 || undo.record.position > undos->next.record.position)
        undos->next = undo;
    undos->pending++;
}

jobq__undos jobq__undos_of(const jobq_kv *items, size_t count)
{
    jobq__undos undos = {
        .commit_position = find_commit_position(items, count), .items = items, .item_count = count};

    for (size_t i = 0; i < count; i++) {
        const char *name;
        int64_t number;
        const char key_type = jobq__step_key_parse(items[i].key, &name, &number);

        /* A GENERATION key is what remains of an undo after the job has started afresh. */
        undos.has_records |= key_type == JOBQ__KEY_UNDO || key_type == JOBQ__KEY_GENERATION;
        if (key_type == JOBQ__KEY_UNDO) {
            add_undo_to_summary(&undos, items[i]);
        } else if (jobq__slice_equal(items[i].key, jobq__slice_text(JOBQ__UNDO_REQUEST_KEY))) {
            undos.is_requested = true;
            undos.request = decode_request(items[i].value);
        }
    }
    if (undos.request.fence > undos.last_fence)
        undos.last_fence = undos.request.fence;
    return undos;
}

int jobq__undos_read(jobq__store *store, const jobq_record *job, jobq_batch *batch,
                     jobq__undos *out)
{
    jobq_attachments all = {.queue = job->queue, .id = job->id, .read = true, .out = batch};
    const int rc = job->has_attachments ? jobq__store_attachments(store, &all) : 0;

    *out = jobq__undos_of(all.items, rc < 0 ? 0 : all.item_count);
    return rc;
}

/* After its last undo, the job still has to end as dead. Only a manual retry since then lets it
 * start afresh. `retry_fence` is the fence of the last run before such a retry, or 0. */
bool jobq__undos_are_in_progress(const jobq__undos *undos, int64_t retry_fence)
{
    return undos->is_requested && (undos->pending > 0 || undos->last_fence > retry_fence);
}

int jobq__job_is_being_undone(jobq__store *store, const jobq_record *job)
{
    jobq_batch batch = {0};
    jobq__undos undos;
    const int rc = jobq__undos_read(store, job, &batch, &undos);

    jobq__batch_free(&batch);
    return rc < 0 ? rc : undos.is_requested && undos.pending > 0;
}

void jobq__undos_explain_return(const jobq__undos *undos, char *out, size_t size)
{
    if (undos->is_requested)
        jobq__format(out, size,
                     "cannot undo step \"%s\": the handler or a middleware returned before that "
                     "step; let the job reach it while it is being undone, and retry the job",
                     undos->next.name);
    else
        jobq__format(out, size,
                     "the handler or a middleware returned before the first step, although step "
                     "\"%s\" is neither committed nor undone; retry the job to continue it, or "
                     "cancel it to undo it",
                     undos->next.name);
}
