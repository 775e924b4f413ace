/* SPDX-License-Identifier: MIT
 *
 * Loads the job for a failure hook. An operator may retry or delete it before the hook runs, so it
 * may have to be reconstructed from the hook's body.
 */
#include "api/inspect/dead_job.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "core/record/failure_hook.h"
#include "core/record/job_error.h"
#include "driver/common/common.h"
#include "util/error.h"

static int restore_dead_state(jobq__page *page, jobq_record *record, const jobq__dead_job *summary)
{
    const jobq__job_error job_error = {.class_name = summary->class_name,
                                       .message = summary->message};
    jobq__buf buf = {0};

    record->state = JOBQ_DEAD;
    record->reason = (uint8_t)summary->reason;
    record->died_at_ms = summary->died_at_ms;
    record->error = (jobq_slice){0};
    if (jobq__job_error_is_empty(&job_error))
        return 0;
    jobq__job_error_write(&buf, &job_error);
    if (buf.n)
        record->error = jobq_batch_copy(&page->batch, buf.p, buf.n);
    jobq__buf_free(&buf);
    return record->error.p ? 0 : jobq__error_nomem();
}

static jobq_record *reconstruct_record(jobq__page *page, const jobq_record *hook,
                                       const jobq__dead_job *summary)
{
    jobq_record *record = jobq_batch_add(&page->batch);
    const jobq_slice queue = jobq__failure_hook_source_queue(hook->queue);

    if (!record)
        return NULL;
    record->id = summary->id;
    record->name = jobq_batch_copy(&page->batch, hook->name.p, hook->name.n);
    record->queue = jobq_batch_copy(&page->batch, queue.p, queue.n);
    record->version = hook->version;
    record->enqueued_at_ms = hook->enqueued_at_ms;
    return record->name.p && record->queue.p ? record : NULL;
}

/* Looks in the queue where the job died, and then in all queues, because it may have been moved. */
static int find_job(jobq_queue *queue, jobq_slice queue_name, jobq_slice id, jobq_batch *out)
{
    int rc = jobq__store_find(queue->store, queue_name, id, out);

    if (rc == JOBQ_ENOTFOUND)
        rc = jobq__store_find(queue->store, jobq__slice(NULL, 0), id, out);
    return jobq__count_if_failed(queue, rc);
}

/* Puts the record of the hook's job into `page`, in the state "dead". Sets *deleted if the store no
 * longer has that job. */
static int load_dead_job(jobq_queue *queue, jobq__page *page, const jobq_record *hook,
                         bool *deleted)
{
    jobq__dead_job summary = {0};
    jobq_record *record;
    int rc;

    *deleted = false;
    if (!jobq__failure_hook_read(hook->body, &page->batch.arena, &summary))
        return jobq__error_set(JOBQ_EPAYLOAD, "cannot decode failure hook \"%.*s\"",
                               (int)hook->id.n, (const char *)hook->id.p);
    rc = find_job(queue, jobq__failure_hook_source_queue(hook->queue), summary.id, &page->batch);
    if (rc < 0 && rc != JOBQ_ENOTFOUND)
        return rc;
    jobq__error_clear();

    record = rc == 0 ? page->batch.first : NULL;
    if (record && record->state == JOBQ_DEAD)
        return 0;
    if (record) /* an operator has retried it */
        return restore_dead_state(page, record, &summary);

    *deleted = true;
    record = reconstruct_record(page, hook, &summary);
    return record ? restore_dead_state(page, record, &summary) : jobq__error_nomem();
}

int jobq__info_for_failure_hook(jobq_queue *queue, const jobq_record *hook, jobq_info **info_out)
{
    jobq__page *page = jobq__page_new();
    jobq_info *info = NULL;
    bool deleted = false;
    int rc = page ? load_dead_job(queue, page, hook, &deleted) : JOBQ_ENOMEM;

    if (rc == 0)
        info = jobq__info_new(page, page->batch.first);
    jobq__page_release(page);
    if (!info)
        return rc < 0 ? rc : JOBQ_ENOMEM;
    info->deleted = deleted;
    *info_out = info;
    return 0;
}

/* ---- passing a job to another process -------------------------------------------------------- */

/* A packed job has three parts: this struct, the array `record.history`, and the bytes of each
 * slice in the order of slice_at. The copied pointers are not valid in the child, which only tests
 * whether they are NULL. */
typedef struct {
    jobq_record record;
    bool deleted;
} packed_job;

/* Returns the i-th of the record's byte strings and history entries, or NULL after the last. */
static jobq_slice *slice_at(jobq_record *record, size_t i)
{
    jobq_slice *const fields[] = {&record->id,     &record->queue,        &record->name,
                                  &record->header, &record->body,         &record->unique,
                                  &record->group,  &record->error,        &record->reserved_by,
                                  &record->cursor, &record->stored_result};
    const size_t count = JOBQ_ARRAY_LENGTH(fields);

    if (i < count)
        return fields[i];
    return i - count < record->history_count ? &record->history[i - count] : NULL;
}

jobq_slice jobq__info_pack(const jobq_info *info, jobq__arena *arena)
{
    packed_job job = {*info->record, info->deleted};
    const jobq_slice *slice;
    jobq_slice packed = {0};
    jobq__buf buf = {0};

    jobq__buf_add(&buf, &job, sizeof(job));
    jobq__buf_add(&buf, job.record.history, job.record.history_count * sizeof(jobq_slice));
    for (size_t i = 0; (slice = slice_at(&job.record, i)) != NULL; i++)
        jobq__buf_add(&buf, slice->p, slice->n);
    if (!buf.failed)
        packed = jobq__arena_slice(arena, buf.p, buf.n);
    jobq__buf_free(&buf);
    return packed;
}

/* Points the record's slices to copies of their contents. `bytes` is what follows the packed_job.
 * Returns false if out of memory. */
static bool unpack_slices(jobq_batch *batch, jobq_record *record, const char *bytes)
{
    const size_t history_size = record->history_count * sizeof(jobq_slice);
    jobq_slice *slice;

    record->history = jobq_batch_alloc(batch, history_size);
    if (!record->history)
        return false;
    memcpy(record->history, bytes, history_size);
    bytes += history_size;
    for (size_t i = 0; (slice = slice_at(record, i)) != NULL; i++) {
        if (slice->p && !jobq__batch_copy_slice(batch, slice, jobq__slice(bytes, slice->n)))
            return false;
        bytes += slice->n;
    }
    return true;
}

static jobq_info *unpack_into_page(jobq__page *page, const char *bytes)
{
    packed_job *job = jobq_batch_alloc(&page->batch, sizeof(*job));
    jobq_info *info;

    if (!job)
        return NULL;
    memcpy(job, bytes, sizeof(*job));
    job->record.next = NULL;
    if (!unpack_slices(&page->batch, &job->record, bytes + sizeof(*job)))
        return NULL;

    info = jobq__info_new(page, &job->record);
    if (info)
        info->deleted = job->deleted;
    return info;
}

jobq_info *jobq__info_unpack(jobq_slice packed)
{
    jobq__page *page = jobq__page_new();
    jobq_info *info = page ? unpack_into_page(page, packed.p) : NULL;

    jobq__page_release(page); /* `info` has its own reference */
    return info;
}
