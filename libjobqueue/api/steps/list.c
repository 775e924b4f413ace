/* SPDX-License-Identifier: MIT
 *
 * Lists a job's steps for inspection from outside its handler. A step is a named part of a handler
 * whose outcome is stored, so that a later run of the job does not repeat it. The list also has the
 * undos (functions that compensate steps) that have started, and the signals (named values sent to
 * the job) that no step has consumed. All are decoded from the job's "attachments", the key-value
 * pairs that are stored with it.
 */
#include "api/steps/list.h"

#include <stdlib.h>

#include "core/queue.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/steps/deliver_signal.h"
#include "util/error.h"

static int compare_steps(const void *left, const void *right)
{
    const jobq__listed_step *a = left, *b = right;

    if (a->info.started_at_ms != b->info.started_at_ms)
        return a->info.started_at_ms < b->info.started_at_ms ? -1 : 1;
    return (a->position > b->position) - (a->position < b->position);
}

/* Returns a sort key for entries that began in the same millisecond. It puts the steps first, then
 * the undos, then the signals:
 *
 * - A step has its position in the job.
 * - An undo has `middle` minus that position, because undos run in reverse order.
 * - A signal has `middle` plus its number.
 *
 * The masks only keep damaged numbers from overflowing. */
static int64_t tie_breaker_of(const jobq__step_record *record, int64_t occurrence)
{
    const int64_t middle = INT64_MAX / 2;

    if (record->kind == JOBQ_STEP_KIND_SIGNAL)
        return middle + (occurrence & INT32_MAX);
    return record->kind == JOBQ_STEP_KIND_UNDO ? middle - (record->position & middle)
                                               : record->position;
}

/* Decodes an attachment into *out. Returns false if it is not a step, a started undo or an unused
 * signal. An unreadable record is listed as a failure, so that the others can still be
 * inspected. */
static bool decode_entry(jobq_kv item, int64_t now_ms, jobq__listed_step *out)
{
    jobq_step_info *info = &out->info;
    const char key_kind = jobq__step_key_parse(item.key, &info->name, &info->occurrence);
    const bool is_signal = key_kind == JOBQ__KEY_SIGNAL;
    jobq__step_record record;

    if (!is_signal && key_kind != JOBQ__KEY_STEP && key_kind != JOBQ__KEY_UNDO)
        return false;
    if (is_signal && jobq__signal_is_used(item.value))
        return false;
    if (!jobq__step_record_decode(item.value, &record))
        record =
            (jobq__step_record){.kind = is_signal ? JOBQ_STEP_KIND_SIGNAL : JOBQ_STEP_KIND_FUNCTION,
                                .state = JOBQ_STEP_FAILED,
                                .error_class = "unreadable",
                                .error_message = "the record " JOBQ__IS_UNREADABLE};
    if (record.kind == JOBQ_STEP_KIND_UNDO && record.started_at_ms == 0)
        return false;
    /* The end of a sleep is never stored, because it follows from the due time. */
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
    if (record.kind == JOBQ_STEP_KIND_WAIT)
        info->signals = record.signals ? record.signals : info->name;
    out->position = tie_breaker_of(&record, info->occurrence);
    return true;
}

/* Sets info->has_pending_undo and the idempotency key. That key includes a stored "generation", so
 * that a step which was undone gets a new one when it runs again. */
void jobq__step_list_add_undo_and_key(const jobq__step_list *list, jobq_step_info *info)
{
    const jobq_record *job = list->batch.first;
    const jobq__undos *undos = &list->undos;
    const jobq_slice undo = jobq__step_attachment_find(
        undos->items, undos->item_count, JOBQ__KEY_UNDO, info->name, info->occurrence);
    const jobq_slice generation = jobq__step_attachment_find(
        undos->items, undos->item_count, JOBQ__KEY_GENERATION, info->name, info->occurrence);
    jobq__step_record record;

    if (info->kind == JOBQ_STEP_KIND_FUNCTION || info->kind == JOBQ_STEP_KIND_CALL)
        info->has_pending_undo = job->state != JOBQ_DONE && undo.p &&
                                 jobq__step_record_decode(undo, &record) &&
                                 jobq__undo_is_pending(undos, &record);
    if (info->kind == JOBQ_STEP_KIND_FUNCTION || info->kind == JOBQ_STEP_KIND_UNDO)
        jobq__step_idempotency_key(job->id.p, job->enqueued_at_ms, info->name, info->occurrence,
                                   generation, info->key);
}

int jobq__step_list_read(jobq_queue *queue, const char *id, jobq__step_list *list)
{
    jobq_attachments stored = {0};
    int rc;

    jobq__error_clear();
    *list = (jobq__step_list){0};
    if (!queue || !id)
        return jobq__error_set(JOBQ_EINVAL, "queue and id must not be NULL");

    /* Pushes and signals that applications have committed in their own transactions may not have
     * taken effect yet. Apply those of all queues, so that the list includes them. */
    rc = jobq__deferred_apply(queue->store, jobq__slice(NULL, 0));
    rc = jobq__count_if_failed(
        queue, rc < 0 ? rc : jobq__signal_read_job(queue->store, id, &list->batch, &stored));
    if (rc < 0 || stored.item_count == 0)
        return rc;

    list->steps = jobq_batch_alloc(&list->batch, stored.item_count * sizeof(*list->steps));
    if (!list->steps)
        return jobq__error_nomem();
    list->undos = jobq__undos_of(stored.items, stored.item_count);
    for (size_t i = 0; i < stored.item_count; i++)
        if (decode_entry(stored.items[i], stored.now_ms, &list->steps[list->count]))
            jobq__step_list_add_undo_and_key(list, &list->steps[list->count++].info);
    qsort(list->steps, list->count, sizeof(*list->steps), compare_steps);
    return 0;
}

int jobq_queue_steps(jobq_queue *queue, const char *id,
                     void (*visit)(const jobq_step_info *info, void *user_data), void *user_data)
{
    jobq__step_list list;
    int rc;

    if (!visit)
        return jobq__error_set(JOBQ_EINVAL, "visit must not be NULL");
    rc = jobq__step_list_read(queue, id, &list);
    for (size_t i = 0; i < list.count; i++)
        visit(&list.steps[i].info, user_data);
    jobq__batch_free(&list.batch);
    return rc;
}
