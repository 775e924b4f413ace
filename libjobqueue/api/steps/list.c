/* SPDX-License-Identifier: MIT
 *
 * The list has the steps, the undos that have started, and the signals that no step has consumed.
 */
#include "api/steps/list.h"

#include <stdlib.h>
#include <string.h>

#include "core/queue.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/steps/deliver_signal.h"
#include "util/error.h"
#include "util/str.h"

/* ---- ordering -------------------------------------------------------------------------------- */

static int compare_steps(const void *left, const void *right)
{
    const jobq__listed_step *a = left, *b = right;

    if (a->info.started_at_ms != b->info.started_at_ms)
        return a->info.started_at_ms < b->info.started_at_ms ? -1 : 1;
    return (a->tie_breaker > b->tie_breaker) - (a->tie_breaker < b->tie_breaker);
}

/* Returns the number by which compare_steps orders the entries of one millisecond. It puts the
 * steps first, then the undos, then the signals:
 *
 * - A step has record->position, its place among the steps of the job.
 * - An undo has `middle` minus its step's place, because undos run in reverse order.
 * - A signal has `middle` plus its occurrence.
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

/* ---- decoding an entry ----------------------------------------------------------------------- */

static void copy_record_to_info(const jobq__step_record *record, jobq_step_info *info)
{
    info->kind = record->kind;
    info->step = jobq__step_of_record(record);
    info->started_at_ms = record->started_at_ms;
    info->ended_at_ms = record->ended_at_ms;
    info->due_at_ms = record->due_at_ms;
    info->flow_id = record->flow_id;
    /* A waiting step that lists no signals waits for the signal with its own name. */
    if (record->kind == JOBQ_STEP_KIND_WAIT)
        info->signals = record->signals ? record->signals : info->name;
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
    copy_record_to_info(&record, info);
    out->tie_breaker = tie_breaker_of(&record, info->occurrence);
    return true;
}

/* Returns the value of the step's attachment of that kind, or a NULL slice. list->undos.items has
 * all of the job's attachments, and not just the undos. */
static jobq_slice find_attachment(const jobq__step_list *list, char key_kind,
                                  const jobq_step_info *info)
{
    return jobq__step_attachment_find(list->undos.items, list->undos.item_count, key_kind,
                                      info->name, info->occurrence);
}

static bool has_pending_undo(const jobq__step_list *list, const jobq_step_info *info)
{
    const jobq_record *job = list->batch.first;
    const jobq_slice undo = find_attachment(list, JOBQ__KEY_UNDO, info);
    jobq__step_record record;

    if (job->state == JOBQ_DONE || !undo.p)
        return false;
    return jobq__step_record_decode(undo, &record) && jobq__undo_is_pending(&list->undos, &record);
}

static void set_idempotency_key(const jobq__step_list *list, jobq_step_info *info)
{
    const jobq_record *job = list->batch.first;
    const jobq_slice generation = find_attachment(list, JOBQ__KEY_GENERATION, info);

    jobq__step_idempotency_key(job->id.p, job->enqueued_at_ms, info->name, info->occurrence,
                               generation, info->key);
}

void jobq__step_list_add_undo_and_key(const jobq__step_list *list, jobq_step_info *info)
{
    if (info->kind == JOBQ_STEP_KIND_FUNCTION || info->kind == JOBQ_STEP_KIND_CALL)
        info->has_pending_undo = has_pending_undo(list, info);
    if (info->kind == JOBQ_STEP_KIND_FUNCTION || info->kind == JOBQ_STEP_KIND_UNDO)
        set_idempotency_key(list, info);
}

/* ---- reading the list ------------------------------------------------------------------------ */

static int read_job_and_attachments(jobq_queue *queue, const char *id, jobq_batch *job_out,
                                    jobq_attachments *attachments_out)
{
    const jobq_slice all_queues = jobq__slice(NULL, 0);
    /* A deferred signal must be listed right after its commit. */
    int rc = jobq__deferred_apply(queue->store, all_queues);

    if (rc >= 0)
        rc = jobq__read_job_with_attachments(queue->store, id, job_out, attachments_out);
    return jobq__count_if_failed(queue, rc);
}

int jobq__step_list_read(jobq_queue *queue, const char *id, jobq__step_list *list)
{
    jobq_attachments stored = {0};
    int rc;

    jobq__error_clear();
    *list = (jobq__step_list){0};
    if (!queue || !id)
        return jobq__error_set(JOBQ_EINVAL, "queue and id must not be NULL");

    rc = read_job_and_attachments(queue, id, &list->batch, &stored);
    if (rc < 0 || stored.item_count == 0)
        return rc;

    list->steps = jobq_batch_alloc(&list->batch, stored.item_count * sizeof(*list->steps));
    if (!list->steps)
        return jobq__error_nomem();
    list->undos = jobq__undos_of(stored.items, stored.item_count);
    for (size_t i = 0; i < stored.item_count; i++) {
        jobq__listed_step *entry = &list->steps[list->count];

        if (!decode_entry(stored.items[i], stored.now_ms, entry))
            continue;
        jobq__step_list_add_undo_and_key(list, &entry->info);
        list->count++;
    }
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

bool jobq__step_list_has_record(const jobq__step_list *list, char key_kind,
                                const jobq_step_info *info)
{
    return find_attachment(list, key_kind, info).p != NULL;
}

const char *jobq__step_list_title(jobq__step_list *list, const char *name, int64_t occurrence)
{
    char title[JOBQ__STEP_NAME_MAX + 24]; /* with room for a suffix, as in "charge #2" */

    if (occurrence == 0)
        return name;
    jobq__format(title, sizeof(title), "%s #%llu", name, (unsigned long long)occurrence + 1);
    return jobq__arena_slice(&list->batch.arena, title, strlen(title) + 1).p;
}
