/* SPDX-License-Identifier: MIT
 *
 * Sends signals to a job and lists its steps, from outside its handler.
 */
#include <jobqueue/steps.h>
#include <stdlib.h>
#include <string.h>

#include "core/queue.h"
#include "core/steps/record.h"
#include "util/error.h"

static int fail_not_found(const char *id, const char *cause)
{
    return jobq__error_set_subject(JOBQ_ENOTFOUND, id, strlen(id), "job \"%.200s\" %s", id, cause);
}

/* Finds the job's queue, and reads its attachments into the batch. */
static int read_attachments(jobq_queue *queue, const char *id, jobq_batch *batch,
                            jobq_attachments *out)
{
    int rc;

    *out = (jobq_attachments){.id = jobq__slice_text(id), .read = true, .out = batch};
    if (jobq__check_id(id, out->id.n) < 0) /* no job can have an invalid id */
        return fail_not_found(id, "does not exist");
    rc = jobq__store_find(queue->store, jobq__slice(NULL, 0), out->id, batch);
    if (rc < 0 && rc != JOBQ_ENOTFOUND)
        return jobq__count_if_failed(queue, rc);
    if (!batch->first || jobq__queue_is_internal(batch->first->queue))
        return fail_not_found(id, "does not exist");
    out->queue = batch->first->queue;
    if ((rc = jobq__store_attachments(queue->store, out)) < 0)
        return jobq__count_if_failed(queue, rc);
    return out->result < 0 ? fail_not_found(id, "does not exist") : 0;
}

/* ---- signals --------------------------------------------------------------------------------- */

/* Finds the number for the next signal of this name, and checks the bounds of unused signals. */
static int number_signal(const jobq_attachments *stored, const char *name, size_t size,
                         int64_t *number_out)
{
    size_t unused = 0, bytes = size;

    *number_out = 0;
    for (size_t i = 0; i < stored->item_count; i++) {
        const char *item_name;
        int64_t number;

        if (jobq__step_key_parse(stored->items[i].key, &item_name, &number) != JOBQ__KEY_SIGNAL)
            continue;
        *number_out += strcmp(item_name, name) == 0;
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

/* Writes the signal under the first free number from `number` on. Each number that is taken belongs
 * to a concurrent sender which has succeeded. */
static int write_signal(jobq_queue *queue, const jobq_attachments *job, const char *name,
                        int64_t number, jobq_slice encoded)
{
    for (;; number++) {
        jobq__step_key key;
        const jobq_kv write = {jobq__step_key_make(&key, JOBQ__KEY_SIGNAL, name, number), encoded};
        jobq_attachments call = {.queue = job->queue,
                                 .id = job->id,
                                 .writes = &write,
                                 .write_count = 1,
                                 .only_new = true,
                                 .out = job->out};
        const int rc = jobq__store_attachments(queue->store, &call);

        if (rc < 0)
            return jobq__count_if_failed(queue, rc);
        if (call.result != JOBQ_EEXISTS)
            return call.result < 0 ? fail_not_found(job->id.p, "is done or was deleted") : 0;
    }
}

int jobq_queue_signal(jobq_queue *queue, const char *id, const char *name, jobq_step_value value)
{
    jobq__step_record record = {
        .kind = JOBQ_STEP_KIND_SIGNAL, .state = JOBQ_STEP_DONE, .value = value};
    jobq_batch batch = {0};
    jobq__buf encoded = {0};
    jobq_attachments stored;
    int64_t number;
    int rc;

    jobq__error_clear();
    if (!queue || !id)
        return jobq__error_set(JOBQ_EINVAL, "queue and id must not be NULL");
    if ((rc = jobq__step_check_name("signal", name)) < 0 ||
        (rc = jobq__step_check_value("signal", name, value, queue->conf->s.max_payload)) < 0)
        return rc;
    if ((rc = read_attachments(queue, id, &batch, &stored)) == 0) {
        record.started_at_ms = stored.now_ms;
        jobq__step_record_encode(&encoded, &record);
        rc =
            encoded.failed ? jobq__error_nomem() : number_signal(&stored, name, encoded.n, &number);
    }
    if (rc == 0)
        rc = write_signal(queue, &stored, name, number, jobq__slice(encoded.p, encoded.n));
    jobq__buf_free(&encoded);
    jobq__batch_free(&batch);
    return rc;
}

/* ---- listing --------------------------------------------------------------------------------- */

typedef struct {
    jobq_step_info info;
    int64_t position;
} listed_step;

static int compare_steps(const void *left, const void *right)
{
    const listed_step *a = left, *b = right;

    if (a->info.started_at_ms != b->info.started_at_ms)
        return a->info.started_at_ms < b->info.started_at_ms ? -1 : 1;
    return (a->position > b->position) - (a->position < b->position);
}

/* Returns false if the attachment is neither a step nor an unused signal. An unreadable record is
 * listed as a failure, so that the others can still be inspected. */
static bool describe(jobq_kv item, int64_t now_ms, listed_step *out)
{
    jobq_step_info *info = &out->info;
    const char letter = jobq__step_key_parse(item.key, &info->name, &info->occurrence);
    const bool is_signal = letter == JOBQ__KEY_SIGNAL;
    jobq__step_record record;

    if (is_signal ? jobq__signal_is_used(item.value) : letter != JOBQ__KEY_STEP)
        return false;
    if (!jobq__step_record_decode(item.value, &record))
        record =
            (jobq__step_record){.kind = is_signal ? JOBQ_STEP_KIND_SIGNAL : JOBQ_STEP_KIND_FUNCTION,
                                .state = JOBQ_STEP_FAILED,
                                .error_class = "unreadable",
                                .error_message = "the record " JOBQ__IS_UNREADABLE};
    if (record.kind == JOBQ_STEP_KIND_SLEEP && now_ms >= record.due_at_ms) {
        record.state = JOBQ_STEP_DONE;
        record.ended_at_ms = record.due_at_ms;
    }
    info->kind = record.kind;
    info->step = jobq__step_of_record(&record);
    info->started_at_ms = record.started_at_ms;
    info->ended_at_ms = record.ended_at_ms;
    info->due_at_ms = record.due_at_ms;
    info->flow_id = record.flow_id;
    out->position = is_signal ? JOBQ__STEPS_MAX + (info->occurrence & INT32_MAX) : record.position;
    return true;
}

int jobq_queue_steps(jobq_queue *queue, const char *id,
                     void (*visit)(const jobq_step_info *info, void *user_data), void *user_data)
{
    jobq_batch batch = {0};
    jobq_attachments stored;
    listed_step *steps = NULL;
    size_t count = 0;
    int rc;

    jobq__error_clear();
    if (!queue || !id || !visit)
        return jobq__error_set(JOBQ_EINVAL, "queue, id and visit must not be NULL");
    rc = read_attachments(queue, id, &batch, &stored);
    if (rc == 0 && stored.item_count > 0 &&
        !(steps = jobq__arena_alloc(&batch.arena, stored.item_count * sizeof(*steps))))
        rc = jobq__error_nomem();
    for (size_t i = 0; steps && i < stored.item_count; i++)
        count += describe(stored.items[i], stored.now_ms, &steps[count]);
    if (count > 0)
        qsort(steps, count, sizeof(*steps), compare_steps);
    for (size_t i = 0; i < count; i++)
        visit(&steps[i].info, user_data);
    jobq__batch_free(&batch);
    return rc;
}
