/* SPDX-License-Identifier: MIT
 *
 * The state of a rollback is not stored, but computed from the attachments. This job has failed in
 * run 4, and is half undone:
 *
 *     position   step       its undo
 *     1          sign_up    not needed, because of the commit
 *     2          commit()
 *     3          reserve    "pending": it has yet to succeed
 *     4          charge     done in run 5
 *
 * jobq__undos_of summarizes this as commit_position 2, 1 pending, 1 done, and "reserve" next. Its
 * last_fence is 5, the last run that stored the request or completed an undo.
 */
#include "orchestration/steps/undos.h"

#include <string.h>

#include "core/retry/retry.h"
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

static void encode_request(jobq__buf *out, const jobq__undo_request *request)
{
    jobq__buf_addc(out, (char)request->reason);
    jobq__encode_bytes(out, request->error);
    jobq__encode_int(out, request->at_ms);
    jobq__encode_int(out, request->fence);
    jobq__record_seal(out, 0);
}

int jobq__undo_request_store(jobq__store *store, jobq_attachments *call,
                             const jobq__undo_request *request)
{
    jobq_attachments write_call = *call;
    jobq__buf encoded = {0};
    jobq_kv item;
    int rc;

    encode_request(&encoded, request);
    item = (jobq_kv){jobq__slice_text(JOBQ__UNDO_REQUEST_KEY), jobq__slice(encoded.p, encoded.n)};
    write_call.writes = &item;
    write_call.write_count = 1;
    write_call.only_new = true;
    write_call.read = false;
    rc = encoded.failed ? jobq__error_nomem() : jobq__store_attachments(store, &write_call);
    call->result = write_call.result;
    jobq__buf_free(&encoded);
    return rc;
}

static bool decode_commit(jobq_kv item, jobq__stored_step *step)
{
    return jobq__step_key_parse(item.key, &step->name, &step->occurrence) == JOBQ__KEY_STEP &&
           strcmp(step->name, JOBQ__COMMIT_NAME) == 0 &&
           jobq__step_record_decode(item.value, &step->record) &&
           step->record.kind == JOBQ_STEP_KIND_COMMIT;
}

/* Returns the position of the last commit, or -1 if there is none. */
static int64_t find_commit_position(const jobq_kv *items, size_t count)
{
    int64_t position = -1;
    jobq__stored_step step;

    for (size_t i = 0; i < count; i++)
        if (decode_commit(items[i], &step) && step.record.position > position)
            position = step.record.position;
    return position;
}

/* An undo that has started must finish, even if a commit has followed its step. */
bool jobq__undo_is_pending(const jobq__undos *undos, const jobq__step_record *undo)
{
    return undo->state != JOBQ_STEP_DONE &&
           (undo->position > undos->commit_position || undo->started_at_ms > 0);
}

/* An unreadable undo must not be skipped silently. It gets the highest position, so that the job
 * tries it first and reports the damage. */
static jobq__stored_step decode_undo(jobq_kv item)
{
    jobq__stored_step undo;

    if (!jobq__stored_step_read(item, JOBQ__KEY_UNDO, &undo))
        undo.record = (jobq__step_record){.position = INT64_MAX};
    return undo;
}

static void add_undo_to_summary(jobq__undos *undos, jobq_kv item)
{
    const jobq__stored_step undo = decode_undo(item);
    const bool has_started = undo.record.started_at_ms > 0;
    const bool has_succeeded = undo.record.state == JOBQ_STEP_DONE;

    undos->has_unfinished_undo |= has_started && !has_succeeded;
    if (!undo.record.is_for_caught_failure) {
        undos->has_begun |= has_started;
        undos->done += has_succeeded;
    }
    if (undo.record.done_in_fence > undos->last_fence)
        undos->last_fence = undo.record.done_in_fence;

    if (!jobq__undo_is_pending(undos, &undo.record))
        return;
    if (undos->pending == 0 || undo.record.position > undos->next.record.position)
        undos->next = undo; /* the latest step is undone first */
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

        /* A retry of an undone job replaces each finished undo with a GENERATION key, which gives
         * the step a new idempotency key. So that too shows that the job has used undos. */
        undos.has_used_undos |= key_type == JOBQ__KEY_UNDO || key_type == JOBQ__KEY_GENERATION;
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

bool jobq__undo_request_applies(const jobq__undos *undos, int64_t retry_fence)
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
