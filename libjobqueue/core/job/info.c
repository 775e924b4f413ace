/* SPDX-License-Identifier: MIT
 *
 * The accessors of jobq_info. Each part of the record is decoded on demand, so a corrupt one does
 * not hide the others. The accessors cast away `const` to keep what they decode.
 */
#include "core/job/info.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "config/validate.h"
#include "core/job/job_error.h"
#include "core/job/retry.h"
#include "driver/common/common.h"
#include "driver/common/lane.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"

/* ---- allocation ------------------------------------------------------------------------------ */

void jobq__page_release(jobq__page *page)
{
    if (!page || --page->refcount > 0)
        return;
    jobq__batch_free(&page->batch);
    jobq__free(page);
}

jobq__page *jobq__page_new(void)
{
    jobq__page *page = jobq__zalloc(sizeof(*page));

    if (page)
        page->refcount = 1;
    else
        jobq__error_nomem();
    return page;
}

jobq_info *jobq__info_new(jobq__page *page, const jobq_record *record)
{
    /* To apply limits, the library may have added a suffix to the group's name, or assigned a
     * default group. Users see neither (driver/common/lane.h). */
    const jobq_slice group = jobq__lane_group(record->group);
    jobq_info *info = jobq__zalloc(sizeof(*info) + group.n + 1); /* followed by the group's name */

    if (!info) {
        jobq__error_nomem();
        return NULL;
    }
    info->page = page;
    info->record = record;
    if (jobq__group_is_user_defined(group))
        info->group = jobq__slice(memcpy(info + 1, group.p, group.n), group.n);
    page->refcount++;
    return info;
}

void jobq_info_free(jobq_info *info)
{
    if (!info)
        return;
    jobq__page_release(info->page);
    jobq__arena_free(&info->arena);
    jobq__free(info);
}

/* A job that has no record, such as a later member of a chain, can then be inspected too. */
jobq_info *jobq__info_from_push(const jobq_push *push, jobq_state state)
{
    jobq__page *page = jobq__page_new();
    jobq_record *record = page ? jobq_batch_alloc(&page->batch, sizeof(*record)) : NULL;
    jobq_info *info = NULL;

    if (record && jobq__batch_copy_slice(&page->batch, &record->id, push->id) &&
        jobq__batch_copy_slice(&page->batch, &record->queue, push->queue) &&
        jobq__batch_copy_slice(&page->batch, &record->name, push->name) &&
        jobq__batch_copy_slice(&page->batch, &record->header, push->header) &&
        jobq__batch_copy_slice(&page->batch, &record->body, push->body) &&
        jobq__batch_copy_slice(&page->batch, &record->group, push->group)) {
        record->version = push->version;
        record->priority = push->priority;
        record->tracked = push->tracked;
        record->dedup_ms = push->dedup_ms;
        record->state = (uint8_t)state;
        record->enqueued_at_ms = record->deadline_base_ms = jobq__clock_wall_ms();
        record->available_at_ms =
            push->at_ms ? push->at_ms : record->enqueued_at_ms + push->delay_ms;
        info = jobq__info_new(page, record);
    } else {
        jobq__error_nomem();
    }
    jobq__page_release(page);
    return info;
}

/* ---- fields ---------------------------------------------------------------------------------- */

const jobq__header *jobq__info_header(const jobq_info *const_info)
{
    jobq_info *info = (jobq_info *)const_info;

    if (info->header_is_decoded)
        return &info->header;
    info->header_is_decoded = true;
    info->header_is_valid =
        jobq__header_read(info->record->header, &info->arena, &info->header) == 0;
    return &info->header;
}

static jobq_slice latest_worker(const jobq_info *info)
{
    jobq_attempt attempt;

    if (info->record->reserved_by.p)
        return info->record->reserved_by;
    /* The entry of a cancellation has no worker. */
    for (size_t i = info->record->history_count; i > 0; i--)
        if (jobq_info_attempt(info, i - 1, &attempt) && attempt.worker && *attempt.worker)
            return jobq__slice_text(attempt.worker);
    return (jobq_slice){0};
}

static jobq_slice text_field(const jobq_info *info, jobq_info_text_field which)
{
    const jobq_record *record = info->record;

    switch (which) {
    case JOBQ_INFO_ID:
        return record->id;
    case JOBQ_INFO_NAME:
        return record->name;
    case JOBQ_INFO_QUEUE:
        return record->queue;
    case JOBQ_INFO_RESERVED_BY:
        return record->reserved_by;
    case JOBQ_INFO_WORKER:
        return latest_worker(info);
    case JOBQ_INFO_REASON:
        return jobq__slice_text(record->reason ? jobq__reason_name(record->reason) : NULL);
    case JOBQ_INFO_UNIQUE:
        return record->unique;
    case JOBQ_INFO_CURSOR:
        return info->cursor ? jobq__slice_text(info->cursor) : record->cursor;
    case JOBQ_INFO_GROUP:
        return info->group;
    case JOBQ_INFO_BLOCKED_BY:
        return jobq__slice_text(info->blocked_by);
    case JOBQ_INFO_FLOW_ID:
        return jobq__info_header(info)->flow.id;
    }
    return (jobq_slice){0};
}

const char *jobq_info_text(const jobq_info *info, jobq_info_text_field which, size_t *n_out)
{
    const jobq_slice s = text_field(info, which);

    if (n_out)
        *n_out = s.p ? s.n : 0;
    return s.p;
}

int64_t jobq_info_number(const jobq_info *info, jobq_info_number_field which)
{
    const jobq_record *record = info->record;
    const bool is_finished = record->state == JOBQ_DONE || record->state == JOBQ_DEAD;
    const int64_t values[] = {
        [JOBQ_INFO_STATE] = record->state,
        [JOBQ_INFO_VERSION] = record->version,
        [JOBQ_INFO_PRIORITY] = record->priority,
        [JOBQ_INFO_ATTEMPT] =
            record->counters.failures + record->counters.crashes + (record->state != JOBQ_DEAD),
        [JOBQ_INFO_DELIVERIES] = record->counters.deliveries,
        [JOBQ_INFO_FAILURES] = record->counters.failures,
        [JOBQ_INFO_CRASHES] = record->counters.crashes,
        [JOBQ_INFO_RELEASES] = record->counters.releases,
        [JOBQ_INFO_SUSPENSIONS] = record->counters.suspensions,
        [JOBQ_INFO_STALLS] = record->counters.stalls,
        [JOBQ_INFO_FENCE] = record->fence,
        [JOBQ_INFO_ENQUEUED_AT_MS] = record->enqueued_at_ms,
        [JOBQ_INFO_AVAILABLE_AT_MS] = record->available_at_ms,
        [JOBQ_INFO_RESERVED_UNTIL_MS] = record->reserved_until_ms,
        [JOBQ_INFO_DIED_AT_MS] = record->died_at_ms,
        [JOBQ_INFO_KEPT_UNTIL_MS] = is_finished ? record->keep_until_ms : 0,
        [JOBQ_INFO_BLOCKED_UNTIL_MS] = info->blocked_until_ms,
        [JOBQ_INFO_SNOOZED] =
            !is_finished && record->state != JOBQ_RESERVED &&
            (record->counters.snoozed_since_ms || record->counters.snoozed_for_ms),
        [JOBQ_INFO_CANCEL] = record->cancel,
        /* The body is either present, omitted from a listing, or no longer stored. */
        [JOBQ_INFO_PAYLOAD_SIZE] =
            (int64_t)(record->body.n + record->omitted_bytes + record->deleted_body_bytes),
    };

    return (size_t)which < JOBQ_ARRAY_LENGTH(values) ? values[which] : 0;
}

bool jobq_info_context(const jobq_info *info, size_t i, const char **key, size_t *key_n,
                       const char **value, size_t *value_n)
{
    return jobq__header_context(jobq__info_header(info), i, key, key_n, value, value_n);
}

jobq_slice jobq__info_context(const jobq_info *info, const char *key)
{
    const jobq__header *header = jobq__info_header(info);

    for (size_t i = 0; i < header->context_count; i++)
        if (jobq__slice_equal(header->context[i].key, jobq__slice_text(key)))
            return header->context[i].value;
    return jobq__slice(NULL, 0);
}

const char *jobq_info_tag(const jobq_info *info, size_t i, size_t *n_out)
{
    const char *tag = jobq__info_header(info)->tags.p;

    for (; tag && i > 0; i--) {
        tag = strchr(tag, ',');
        tag = tag ? tag + 1 : NULL;
    }
    *n_out = tag ? strcspn(tag, ",") : 0;
    return tag;
}

/* ---- progress and result --------------------------------------------------------------------- */

/* Decodes the progress and result on first use. Unreadable data is treated as absent. */
static const jobq__stored_result *decode_result(const jobq_info *const_info)
{
    jobq_info *info = (jobq_info *)const_info;

    if (!info->result_is_decoded && info->record->stored_result.p)
        jobq__stored_result_read(info->record->stored_result, &info->arena, &info->result);
    info->result_is_decoded = true;
    return &info->result;
}

bool jobq_info_progress(const jobq_info *info, double *percent_out, const char **note_out)
{
    const jobq__stored_result *stored = decode_result(info);

    if (percent_out)
        *percent_out = stored->percent;
    if (note_out)
        *note_out = stored->note.p;
    return stored->has_percent;
}

/* Returns the log of an unfinished run, which is stored with its progress. The logs of finished
 * attempts are in the history. */
const char *jobq_info_log(const jobq_info *info)
{
    return info->record->state == JOBQ_DONE ? NULL : decode_result(info)->log.p;
}

const void *jobq_info_result(const jobq_info *info, size_t *n_out, int *format_out,
                             const char **error_out)
{
    const jobq__stored_result *stored = decode_result(info);

    if (n_out)
        *n_out = stored->body.p ? stored->body.n : 0;
    if (format_out)
        *format_out = stored->format;
    if (error_out)
        *error_out = stored->error.p;
    return stored->body.p;
}

/* ---- error and history ----------------------------------------------------------------------- */

static void set_output(const char **out, jobq_slice s)
{
    if (out)
        *out = s.p;
}

bool jobq_info_error(const jobq_info *info, const char **class_name, const char **message,
                     const char **where, const char **trace)
{
    jobq_info *mutable_info = (jobq_info *)info;
    jobq__job_error error;

    if (!info->record->error.p)
        return false;
    if (!jobq__job_error_read(info->record->error, &mutable_info->arena, &error))
        error =
            (jobq__job_error){.message = jobq__slice_text("the stored error cannot be decoded")};
    set_output(class_name, error.class_name);
    set_output(message, error.message);
    set_output(where, error.where);
    set_output(trace, error.trace);
    return true;
}

bool jobq_info_attempt(const jobq_info *info, size_t i, jobq_attempt *attempt_out)
{
    jobq_info *mutable_info = (jobq_info *)info;
    jobq__history_entry entry;

    if (i >= info->record->history_count)
        return false;
    if (!jobq__history_entry_read(info->record->history[i], &mutable_info->arena, &entry))
        entry = (jobq__history_entry){.outcome = jobq__slice_text("unreadable")};
    *attempt_out = (jobq_attempt){.started_at_ms = entry.started_at_ms,
                                  .ended_at_ms = entry.ended_at_ms,
                                  .worker = entry.worker.p,
                                  .outcome = entry.outcome.p,
                                  .class_name = entry.class_name.p,
                                  .message = entry.message.p,
                                  .trace = entry.trace.p,
                                  .log = entry.log.text.p,
                                  .log_dropped = entry.log.dropped,
                                  .usage = entry.usage,
                                  .shared = entry.had_concurrent_jobs};
    return true;
}
