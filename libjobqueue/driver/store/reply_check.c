/* SPDX-License-Identifier: MIT */
#include "driver/store/reply_check.h"

#include <jobqueue/inspect.h>
#include <jobqueue/sys/array.h>
#include <string.h>

#include "driver/common/common.h"
#include "util/error.h"
#include "util/str.h"

static int reply_error(const jobq_driver *driver, const char *problem)
{
    return jobq__error_set_driver(JOBQ_EPROTO, JOBQ__RETRYABLE, driver->name, 0,
                                  "%s: the store sent an invalid reply: %s", driver->name, problem);
}

int jobq__reply_check_clock(const jobq_driver *driver, int64_t now_ms)
{
    if (now_ms >= 0 && now_ms < JOBQ__REPLY_NUMBER_LIMIT)
        return 0;
    return reply_error(driver, "its current time is out of range");
}

int jobq__reply_check_pushes(const jobq_driver *driver, const jobq_push *items, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (items[i].result > 0 && !items[i].key_owner[0]) /* a conflict or a replacement */
            return reply_error(driver, "it does not name the owner of a unique key");
    return 0;
}

/* Callers remove the range's common prefix from each key, so a key outside the range could make
 * them read out of bounds. */
static int check_range(const jobq_driver *driver, const jobq_kv_range *range)
{
    if (range->count > range->limit)
        return reply_error(driver, "it has more keys than were requested");
    for (size_t i = 0; i < range->count; i++) {
        const jobq_slice key = range->items[i].key;

        if (key.n == 0 || jobq__slice_compare(key, range->from) < 0 ||
            jobq__slice_compare(key, range->to) >= 0)
            return reply_error(driver, "it has a key outside the requested range");
    }
    return 0;
}

int jobq__reply_check_kv_read(const jobq_driver *driver, const jobq_kv_read *read)
{
    int rc = jobq__reply_check_clock(driver, read->now_ms);

    if (rc != 0 || read->claim_refused)
        return rc;
    if (read->entry_count > read->max_entries || read->arrival_count > read->max_arrivals)
        return reply_error(driver, "it has more journal entries than were requested");
    for (size_t i = 0; i < read->range_count && rc == 0; i++)
        rc = check_range(driver, &read->ranges[i]);
    return rc;
}

int jobq__reply_check_peek(const jobq_driver *driver, const jobq_peek *peek)
{
    for (size_t i = 0; i < peek->range_count; i++) {
        const jobq_peek_range *range = &peek->ranges[i];

        if (range->count > range->limit)
            return reply_error(driver, "it has more jobs than were requested");
        for (size_t k = 0; k < range->count; k++) {
            const jobq_slice lane = range->jobs[k].lane;

            if (lane.n == 0 || lane.n > JOBQ_LANE_MAX ||
                (range->lane.p && !jobq__slice_equal(lane, range->lane)))
                return reply_error(driver, "it has a job outside the requested group");
        }
    }
    return 0;
}

/* The three error codes are valid answers that carry no data. */
int jobq__reply_check_attachments(const jobq_driver *driver, const jobq_attachments *reply)
{
    if (reply->result == JOBQ_ELEASE || reply->result == JOBQ_EEXISTS ||
        reply->result == JOBQ_ENOTFOUND)
        return 0;
    if (reply->result != 0)
        return reply_error(driver, "it has an unknown result");
    for (size_t i = 0; i < reply->item_count; i++) {
        const jobq_kv *item = &reply->items[i];

        if (item->key.n == 0 || item->key.n > JOBQ_ATTACHMENT_KEY_MAX || !item->value.p)
            return reply_error(driver, "it has an attachment without a valid key or value");
        if (i > 0 && jobq__slice_compare(reply->items[i - 1].key, item->key) >= 0)
            return reply_error(driver, "its attachments are not sorted by key");
    }
    return jobq__reply_check_clock(driver, reply->now_ms);
}

/* ---- sanitizing ------------------------------------------------------------------------------ */

enum { ID_MAX_BYTES = 128, NAME_MAX_BYTES = 255 };
enum { QUEUE_MAX_BYTES = 129 }; /* includes the prefix byte of an internal queue */
enum { ADMISSION_FLAGS = 2 * JOBQ_ADMISSION_WATCHED - 1 }; /* all bits up to the highest flag */
#define LAST_TIME_MS INT64_C(253402128000000) /* 9999-12-30, which is valid in every time zone */

static void clamp(int64_t *value, int64_t min, int64_t max)
{
    if (*value < min)
        *value = min;
    else if (*value > max)
        *value = max;
}

static void sanitize_count(int64_t *count)
{
    clamp(count, 0, JOBQ__REPLY_NUMBER_LIMIT);
}

void jobq__reply_sanitize_time(int64_t *ms)
{
    clamp(ms, 0, LAST_TIME_MS);
}

/* Makes a string at most `max` bytes of UTF-8 without NUL. Returns false if out of memory. */
static bool sanitize_text(jobq_batch *batch, jobq_slice *text, size_t max)
{
    const size_t n = text->n < max ? text->n : max;
    char *copy;

    if (!text->p || (text->n <= max && !memchr(text->p, 0, n) && jobq__utf8_valid(text->p, n)))
        return true;
    copy = jobq_batch_alloc(batch, n + 1);
    if (!copy)
        return false;
    memcpy(copy, text->p, n);
    for (size_t i = 0; i < n;) {
        const size_t character_length = copy[i] ? jobq__utf8_step(copy + i, n - i) : 0;

        if (character_length == 0)
            copy[i++] = '?';
        else
            i += character_length;
    }
    *text = jobq__slice(copy, n);
    return true;
}

/* Like sanitize_text, but also replaces an empty string with "?". */
static bool sanitize_name(jobq_batch *batch, jobq_slice *name, size_t max)
{
    if (name->p && name->n == 0)
        *name = jobq__slice_text("?");
    return sanitize_text(batch, name, max);
}

/* For values that may contain any bytes. */
static void truncate_bytes(jobq_slice *bytes, size_t max)
{
    bytes->n = bytes->n < max ? bytes->n : max;
}

static void sanitize_job_numbers(jobq_record *job)
{
    jobq_counters *counters = &job->counters;
    int64_t *const counts[] = {&counters->deliveries, &counters->failures, &counters->crashes,
                               &counters->releases,   &counters->stalls,   &counters->snoozes,
                               &counters->suspensions};
    int64_t *const times[] = {&job->enqueued_at_ms,        &job->deadline_base_ms,
                              &job->available_at_ms,       &job->died_at_ms,
                              &job->reserved_until_ms,     &job->keep_until_ms,
                              &counters->snoozed_since_ms, &counters->snoozed_for_ms,
                              &counters->due_since_ms,     &job->dedup_ms};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(counts); i++)
        sanitize_count(counts[i]);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(times); i++)
        jobq__reply_sanitize_time(times[i]);
    if (job->priority > JOBQ__TOP_PRIORITY)
        job->priority = 0;
    if (job->cancel > JOBQ_CANCEL_HARD)
        job->cancel = JOBQ_CANCEL_NONE;
    job->admission &= ADMISSION_FLAGS;
}

int jobq__reply_sanitize_jobs(jobq_batch *batch, jobq_record *job, uint8_t fallback_state)
{
    for (; job; job = job->next) {
        sanitize_job_numbers(job);
        if (job->state >= JOBQ_STATES)
            job->state = fallback_state;
        truncate_bytes(&job->group, JOBQ_LANE_MAX);
        if (!sanitize_name(batch, &job->id, ID_MAX_BYTES) ||
            !sanitize_name(batch, &job->queue, QUEUE_MAX_BYTES) ||
            !sanitize_name(batch, &job->name, NAME_MAX_BYTES) ||
            !sanitize_name(batch, &job->reserved_by, ID_MAX_BYTES))
            return jobq__error_nomem();
    }
    return 0;
}

static bool sanitize_peeked_job(jobq_batch *batch, jobq_peeked_job *job)
{
    jobq__reply_sanitize_time(&job->enqueued_at_ms);
    jobq__reply_sanitize_time(&job->due_since_ms);
    jobq__reply_sanitize_time(&job->available_at_ms);
    if (job->priority > JOBQ__TOP_PRIORITY)
        job->priority = 0;
    job->admission &= ADMISSION_FLAGS;
    /* Callers need both strings. sanitize_name leaves NULL alone, but turns "" into "?". */
    if (!job->id.p)
        job->id = jobq__slice_text("");
    if (!job->name.p)
        job->name = jobq__slice_text("");
    return sanitize_name(batch, &job->id, ID_MAX_BYTES) &&
           sanitize_name(batch, &job->name, NAME_MAX_BYTES);
}

int jobq__reply_sanitize_peek(jobq_peek *peek)
{
    for (size_t i = 0; i < peek->range_count; i++)
        for (size_t k = 0; k < peek->ranges[i].count; k++)
            if (!sanitize_peeked_job(peek->out, &peek->ranges[i].jobs[k]))
                return jobq__error_nomem();
    return 0;
}

int jobq__reply_sanitize_workers(jobq_batch *batch)
{
    for (jobq_worker_record *worker = batch->first_worker; worker; worker = worker->next) {
        sanitize_count(&worker->processes);
        sanitize_count(&worker->lease_ms);
        sanitize_count(&worker->running);
        sanitize_count(&worker->reserved);
        jobq__reply_sanitize_time(&worker->started_at_ms);
        jobq__reply_sanitize_time(&worker->lease_expires_at_ms);
        if (!sanitize_name(batch, &worker->id, ID_MAX_BYTES) ||
            !sanitize_text(batch, &worker->host, SIZE_MAX) ||
            !sanitize_text(batch, &worker->queues, SIZE_MAX) ||
            !sanitize_text(batch, &worker->handlers, SIZE_MAX) ||
            !sanitize_text(batch, &worker->label, SIZE_MAX) ||
            !sanitize_text(batch, &worker->status, SIZE_MAX) ||
            !sanitize_text(batch, &worker->schedules, SIZE_MAX))
            return jobq__error_nomem();
    }
    return 0;
}

static void sanitize_journal_entry(jobq_journal_entry *entry)
{
    sanitize_count(&entry->count);
    entry->old_admission &= ADMISSION_FLAGS;
    entry->new_admission &= ADMISSION_FLAGS;
    if (entry->event > JOBQ_JOB_EVENT_DEAD_DELETED)
        entry->event = JOBQ_JOB_EVENT_NONE;
    truncate_bytes(&entry->group, JOBQ_LANE_MAX);
    truncate_bytes(&entry->id, ID_MAX_BYTES);
}

void jobq__reply_sanitize_journal(jobq_kv_read *read)
{
    jobq__reply_sanitize_time(&read->wake_at_ms);
    for (size_t i = 0; i < read->entry_count; i++)
        sanitize_journal_entry(&read->entries[i]);
    for (size_t i = 0; i < read->arrival_count; i++)
        sanitize_journal_entry(&read->arrivals[i]);
}

void jobq__reply_sanitize_counts(jobq_counts *counts)
{
    sanitize_count(&counts->ready);
    sanitize_count(&counts->delayed);
    sanitize_count(&counts->blocked);
    sanitize_count(&counts->reserved);
    sanitize_count(&counts->dead);
    sanitize_count(&counts->retrying);
    clamp(&counts->cancelled, 0, counts->dead);
    clamp(&counts->capacity, 0, INT64_MAX);
    jobq__reply_sanitize_time(&counts->oldest_ready_at_ms);
}

/* Low enough to add up the 1440 per-minute entries of a day without overflow. */
#define MAX_ACTIVITY_SUM (INT64_C(1) << 52)

void jobq__reply_sanitize_activity(jobq_activity_range *range)
{
    for (jobq_activity *entry = range->entries; entry; entry = entry->next) {
        clamp(&entry->at_ms, 0, LAST_TIME_MS);
        clamp(&entry->weight, 1, INT32_MAX);
        clamp(&entry->peak, 0, JOBQ__REPLY_NUMBER_LIMIT);
        for (int i = 0; i < JOBQ_ACTIVITY_SUMS; i++)
            clamp(&entry->sums[i], 0, MAX_ACTIVITY_SUM);
    }
}

void jobq__reply_sanitize_control(jobq_control *control)
{
    sanitize_count(&control->generation);
    for (jobq_pause *pause = control->pauses; pause; pause = pause->next)
        jobq__reply_sanitize_time(&pause->until_ms);
}
