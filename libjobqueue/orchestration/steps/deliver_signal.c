/* SPDX-License-Identifier: MIT
 *
 * The sender reads the job's attachments, and adds these keys atomically, on the condition that
 * none of them exists:
 *
 * - the signal, under its name and the next number for that name;
 * - the next JOBQ__KEY_ARRIVAL;
 * - the sender's idempotency token, if it has one, so that a repeated call stores nothing.
 *
 * If a concurrent sender has taken one of the numbers, it starts again.
 */
#include "orchestration/steps/deliver_signal.h"

#include <string.h>

#include "core/queue.h"
#include "orchestration/steps/record.h"
#include "util/error.h"

#define ANY_NAME "*" /* the name in every arrival key */

static int fail_not_found(const char *id, const char *cause)
{
    return jobq__error_set_subject(JOBQ_ENOTFOUND, id, strlen(id), "job \"%.200s\" %s", id, cause);
}

int jobq__read_job_with_attachments(jobq__store *store, const char *id, jobq_batch *batch,
                                    jobq_attachments *out)
{
    int rc;

    *out = (jobq_attachments){.id = jobq__slice_text(id), .read = true, .out = batch};
    if (jobq__check_id(id, out->id.n) < 0) /* no job can have an invalid id */
        return fail_not_found(id, "does not exist");

    rc = jobq__store_find(store, jobq__slice(NULL, 0), out->id, batch);
    if (rc < 0 && rc != JOBQ_ENOTFOUND)
        return rc;
    if (!batch->first || jobq__queue_is_internal(batch->first->queue))
        return fail_not_found(
            id, "does not exist; it may be done, or be a flow member that has not started");
    out->queue = batch->first->queue;
    rc = jobq__store_attachments(store, out);
    if (rc < 0)
        return rc;
    return out->result < 0 ? fail_not_found(id, "does not exist") : 0;
}

/* Finds the number for the next signal of this name, which has `size` bytes. Returns 0, or
 * JOBQ_ELIMIT if the signals that the handler has not consumed yet would be too many or too
 * large. */
static int next_number_within_limits(const jobq_attachments *stored, const char *name, size_t size,
                                     int64_t *number_out)
{
    size_t unused = 0, bytes = size;

    *number_out = 0;
    for (size_t i = 0; i < stored->item_count; i++) {
        const char *item_name;
        int64_t number;

        if (jobq__step_key_parse(stored->items[i].key, &item_name, &number) != JOBQ__KEY_SIGNAL)
            continue;
        if (strcmp(item_name, name) == 0)
            (*number_out)++;
        if (!jobq__signal_is_used(stored->items[i].value)) {
            unused++;
            bytes += stored->items[i].value.n;
        }
    }

    if (unused < JOBQ__UNUSED_SIGNALS_MAX && bytes <= JOBQ__STEPS_MAX_BYTES)
        return 0;
    return jobq__error_set_subject(JOBQ_ELIMIT, name, strlen(name),
                                   "cannot send signal \"%s\": job %.*s would have %zu unused "
                                   "signals with %zu bytes, and the limits are %d and %d",
                                   name, (int)stored->id.n, (const char *)stored->id.p, unused + 1,
                                   bytes, JOBQ__UNUSED_SIGNALS_MAX, JOBQ__STEPS_MAX_BYTES);
}

static bool has_attachment(const jobq_attachments *stored, jobq_slice key)
{
    for (size_t i = 0; i < stored->item_count; i++)
        if (jobq__slice_equal(stored->items[i].key, key))
            return true;
    return false;
}

/* Writes the signal's keys, numbered according to `stored`, the job's attachments. A `token` of 0
 * means none. Returns 0 or an error code. JOBQ_EEXISTS, which has no error message, means that a
 * concurrent sender has taken a number, and that the caller must read the job again. */
static int try_delivery(jobq__store *store, const jobq_attachments *stored, const char *name,
                        jobq_step_value value, int64_t token, bool no_wait)
{
    const int64_t arrival_number = jobq__signal_count(stored->items, stored->item_count);
    const jobq__step_record record = {.kind = JOBQ_STEP_KIND_SIGNAL,
                                      .state = JOBQ_STEP_DONE,
                                      .position = arrival_number,
                                      .started_at_ms = stored->now_ms,
                                      .value = value};
    /* Only the existence of the last two keys matters. TOKEN is last so that it can be left out. */
    enum { SIGNAL, ARRIVAL, TOKEN, WRITE_COUNT };
    jobq__step_key signal_key, arrival_key, token_key;
    jobq_kv writes[WRITE_COUNT] = {
        [ARRIVAL] = {jobq__step_key_make(&arrival_key, JOBQ__KEY_ARRIVAL, ANY_NAME, arrival_number),
                     jobq__slice_text("1")},
        [TOKEN] = {jobq__step_key_make(&token_key, JOBQ__KEY_TOKEN, name, token),
                   jobq__slice("", 0)}};
    jobq_attachments call = {.queue = stored->queue,
                             .id = stored->id,
                             .writes = writes,
                             .write_count = token ? WRITE_COUNT : WRITE_COUNT - 1,
                             .only_new = true,
                             .no_wait = no_wait,
                             .out = stored->out};
    jobq__buf encoded = {0};
    int64_t number = 0;
    int rc;

    if (token && has_attachment(stored, writes[TOKEN].key)) /* an earlier call has delivered it */
        return 0;
    jobq__step_record_encode(&encoded, &record);
    rc = encoded.failed ? jobq__error_nomem()
                        : next_number_within_limits(stored, name, encoded.n, &number);
    writes[SIGNAL] = (jobq_kv){jobq__step_key_make(&signal_key, JOBQ__KEY_SIGNAL, name, number),
                               jobq__slice(encoded.p, encoded.n)};
    if (rc >= 0)
        rc = jobq__store_attachments(store, &call);
    jobq__buf_free(&encoded);
    if (rc == 0 && call.result == JOBQ_ENOTFOUND)
        return fail_not_found(stored->id.p, "is done or was deleted");
    return rc < 0 ? rc : call.result;
}

int jobq__signal_deliver(jobq__store *store, const char *id, const char *name,
                         jobq_step_value value, int64_t token, bool no_wait)
{
    int rc, misses = 0;

    do {
        jobq_batch batch = {0};
        jobq_attachments stored;

        rc = jobq__read_job_with_attachments(store, id, &batch, &stored);
        if (rc >= 0)
            rc = try_delivery(store, &stored, name, value, token, no_wait);
        if (rc == 0 && (batch.first->state == JOBQ_DEAD || batch.first->state == JOBQ_DONE))
            rc = JOBQ_SIGNAL_JOB_ENDED;
        jobq__batch_free(&batch);
        /* A missing job is looked up once more, because it may have moved to another queue. */
        if (rc == JOBQ_ENOTFOUND)
            misses++;
    } while (rc == JOBQ_EEXISTS || (rc == JOBQ_ENOTFOUND && misses == 1));
    return rc;
}
