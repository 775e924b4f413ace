/* SPDX-License-Identifier: MIT */
#include "api/admin/history.h"

#include <string.h>

#include "core/job/info.h"
#include "core/job/job_error.h"
#include "core/queue.h"
#include "util/error.h"

static int begin_reading(jobq_queue *queue, const char *name, int64_t *now_ms_out)
{
    jobq__error_clear();
    if (name && jobq__check_queue(name, strlen(name)) < 0)
        return JOBQ_EINVAL;
    return jobq__count_if_failed(queue, jobq__store_now(queue->store, now_ms_out));
}

int jobq__history_open(jobq_queue *queue, const char *name, jobq__history_reader *reader_out)
{
    int64_t now_ms = 0;
    const int rc = begin_reading(queue, name, &now_ms);

    *reader_out = (jobq__history_reader){.store = queue->store,
                                         .queue = jobq__slice_text(name),
                                         .from_ms = jobq__history_start_ms(now_ms)};
    return rc;
}

int jobq_queue_history(jobq_queue *queue, const char *name, jobq_history *history_out)
{
    int64_t now_ms = 0;
    int rc = begin_reading(queue, name, &now_ms);

    if (rc < 0)
        return rc;
    rc = jobq__history_measure(queue->store, jobq__slice_text(name), now_ms, history_out);
    /* No worker has stored a budget yet, so report the one that this client has configured. */
    if (history_out->max_bytes < 0)
        history_out->max_bytes = queue->conf->s.history_mb << 20;
    return jobq__count_if_failed(queue, rc);
}

/* The record has a single attempt, the one that succeeded. */
bool jobq__summary_add_record(jobq_batch *out, const jobq__ended_attempt *job, jobq_slice cursor,
                              jobq__buf *scratch)
{
    const jobq__history_entry attempt = {.started_at_ms = job->ended_at_ms - job->run_us / 1000,
                                         .ended_at_ms = job->ended_at_ms,
                                         .usage = job->usage,
                                         .worker = job->worker,
                                         .outcome = jobq__slice_text("done")};
    jobq_slice *attempts = jobq_batch_alloc(out, sizeof(*attempts));
    jobq_record *record = attempts ? jobq_batch_add(out) : NULL;

    jobq__history_entry_write(scratch, &attempt);
    if (!record || scratch->failed)
        return false;
    record->state = JOBQ_DONE;
    record->version = (int32_t)(job->version & INT32_MAX);
    record->priority = (uint8_t)job->priority;
    record->tracked = job->tracked;
    record->dedup_ms = job->dedup_ms;
    record->deleted_body_bytes = (size_t)job->payload_size;
    record->counters = job->counters;
    record->enqueued_at_ms = job->enqueued_at_ms;
    record->available_at_ms = attempt.started_at_ms - job->wait_ms;
    record->history = attempts; /* a record's `history` is the list of its attempts */
    record->history_count = 1;
    return jobq__batch_copy_slice(out, attempts, jobq__slice(scratch->p, scratch->n)) &&
           jobq__batch_copy_slice(out, &record->id, job->id) &&
           jobq__batch_copy_slice(out, &record->queue, job->queue) &&
           jobq__batch_copy_slice(out, &record->name, job->name) &&
           jobq__batch_copy_slice(out, &record->header, job->header) &&
           jobq__batch_copy_slice(out, &record->arguments, job->arguments) &&
           jobq__batch_copy_slice(out, &record->group, job->group) &&
           jobq__batch_copy_slice(out, &record->cursor, cursor);
}

int jobq__summary_to_info(const jobq__ended_attempt *job, jobq_info **info_out)
{
    jobq__page *memory = jobq__page_new();
    jobq__buf scratch = {0};
    jobq_info *info = NULL;

    if (memory &&
        jobq__summary_add_record(&memory->batch, job, /* cursor */ jobq__slice(NULL, 0), &scratch))
        info = jobq__info_new(memory, memory->batch.first);
    jobq__page_release(memory);
    jobq__buf_free(&scratch);
    if (!info)
        return jobq__error_nomem();
    *info_out = info;
    return 0;
}

int jobq__summary_matches(const jobq__selection *selection, const jobq__ended_attempt *job)
{
    jobq_info *info = NULL;
    int rc = jobq__summary_to_info(job, &info);

    if (rc == 0)
        rc = jobq__selection_matches(selection, info, /* store */ NULL);
    jobq_info_free(info);
    return rc;
}
