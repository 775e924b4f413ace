/* SPDX-License-Identifier: MIT
 *
 * The memory driver's operations for finding, listing and counting jobs, and for retrying or
 * deleting dead jobs.
 */
#include <string.h>

#include "driver/cursor.h"
#include "driver/memory/memory.h"
#include "util/clock.h"
#include "util/error.h"

/* Due delayed jobs and jobs with an expired lease are reported as ready. A successor (a job that
 * waits for its unique key) stays delayed, and so does a job that will become blocked. */
static uint8_t reported_state(const mem_job *job, int64_t now_ms)
{
    if (job->state == JOBQ_DELAYED && !job->is_successor && !job->group.p &&
        job->available_at_ms <= now_ms)
        return JOBQ_READY;
    if (job->state == JOBQ_RESERVED && jobq__memory_lease_expired(job->worker))
        return JOBQ_READY;
    return job->state;
}

static bool copy_history(const mem_job *job, jobq_batch *out, jobq_record *r)
{
    if (job->history_count == 0)
        return true;
    r->history = jobq_batch_alloc(out, job->history_count * sizeof(jobq_slice));
    if (!r->history)
        return false;
    for (size_t i = 0; i < job->history_count; i++)
        if (!jobq__batch_copy_slice(out, &r->history[i], job->history[i]))
            return false;
    r->history_count = job->history_count;
    return true;
}

static int copy_job(const mem_job *job, jobq_batch *out, bool keys_only, int64_t now_ms)
{
    jobq_record *r = jobq__memory_add_record(job, out, keys_only);

    if (!r)
        return jobq__error_nomem();
    if (!keys_only && !(jobq__batch_copy_slice(out, &r->error, job->error) &&
                        jobq__batch_copy_slice(out, &r->stored_result, job->stored_result) &&
                        copy_history(job, out, r)))
        return jobq__error_nomem();
    r->died_at_ms = job->died_at_ms;
    r->keep_until_ms = jobq__memory_has_ended(job) ? job->keep_until_ms : 0;
    r->reason = job->reason;
    r->state = reported_state(job, now_ms);
    if (r->state != JOBQ_RESERVED)
        return 0;
    r->reserved_until_ms = job->worker->lease_expires_at_boot_ms + now_ms - jobq__clock_boot_ms();
    return jobq__batch_copy_slice(out, &r->reserved_by, job->worker->id) ? 0 : jobq__error_nomem();
}

int jobq__memory_find(void *handle, jobq_slice queue, jobq_slice id, jobq_batch *out)
{
    const mem_job *job = jobq__memory_by_id(handle, id);

    if (!job || (queue.p && !jobq__slice_equal(job->queue, queue)))
        return jobq__error_job_not_found(id);
    return copy_job(job, out, /* keys_only */ false, jobq__memory_now_ms(handle));
}

/* ---- lists ----------------------------------------------------------------------------------- */

/* Computes a job's sort key for listings, which are in ascending order. */
static void get_sort_key(const mem_job *job, uint8_t state, int64_t part[3])
{
    part[0] = part[1] = 0;
    part[2] = job->seq;
    if (state == JOBQ_READY || state == JOBQ_BLOCKED)
        part[0] = JOBQ__TOP_PRIORITY - job->priority;
    if (state == JOBQ_READY)
        part[0] = 2 * part[0] + !(job->admission & JOBQ_ADMISSION_ADMITTED);
    if (state == JOBQ_BLOCKED && job->goes_first)
        part[0] -= JOBQ__TOP_PRIORITY + 1;
    if (state == JOBQ_READY || state == JOBQ_DELAYED || state == JOBQ_BLOCKED)
        part[1] = job->available_at_ms;
    if (state == JOBQ_DEAD) { /* newest first */
        part[1] = -job->died_at_ms;
        part[2] = -job->seq;
    }
}

static bool matches(const mem_job *job, const jobq_list_params *l, int64_t now_ms)
{
    if (reported_state(job, now_ms) != l->state ||
        (l->queue.p && !jobq__slice_equal(job->queue, l->queue)))
        return false;
    if (l->state == JOBQ_BLOCKED && l->group.p)
        return jobq__slice_equal(job->group, l->group);
    if (l->state != JOBQ_DEAD)
        return true;
    return (!l->name.p || jobq__slice_equal(job->name, l->name)) &&
           (l->reason == 0 || job->reason == l->reason) &&
           (l->older_than_ms <= 0 || job->died_at_ms <= now_ms - l->older_than_ms);
}

/* A position in a listing. Blocked jobs are sorted by group first. */
typedef struct {
    jobq_slice group; /* absent in the listings of other states */
    jobq__cursor key;
} position;

static int compare_positions(const position *a, const position *b)
{
    const int order = jobq__memory_compare(a->group, b->group);

    return order ? order : jobq__cursor_compare(a->key.part, &b->key);
}

/* Returns the first matching job after the cursor and advances the cursor to it. */
static const mem_job *next_job(const mem_store *store, const jobq_list_params *l, position *cursor,
                               int64_t now_ms)
{
    const mem_job *best = NULL;
    position best_position = {0};

    for (const mem_job *job = store->first; job; job = job->next) {
        position candidate = {.key.set = true};

        if (!matches(job, l, now_ms))
            continue;
        get_sort_key(job, l->state, candidate.key.part);
        if (l->state == JOBQ_BLOCKED)
            candidate.group = job->group;
        if ((cursor->key.set && compare_positions(&candidate, cursor) <= 0) ||
            (best && compare_positions(&candidate, &best_position) > 0))
            continue;
        best = job;
        best_position = candidate;
    }
    if (best)
        *cursor = best_position;
    return best;
}

int jobq__memory_list(void *handle, jobq_list_params *l)
{
    int64_t now_ms = jobq__memory_now_ms(handle);
    position cursor;
    size_t count = 0;
    int rc = jobq__cursor_read_with_group(l, &cursor.key, &cursor.group);

    l->next = l->last = jobq__slice(NULL, 0);
    for (; count < l->limit && rc == 0; count++) {
        const mem_job *job = next_job(handle, l, &cursor, now_ms);

        if (!job)
            break;
        rc = copy_job(job, l->out, l->keys_only, now_ms);
        rc = rc ? rc : jobq__cursor_set(cursor.key.part, l);
    }
    if (rc == 0 && count == l->limit && next_job(handle, l, &cursor, now_ms))
        l->next = l->last;
    return rc;
}

/* ---- counts ---------------------------------------------------------------------------------- */

int jobq__memory_counts(void *handle, jobq_slice queue, jobq_counts *counts_out)
{
    const mem_store *store = handle;
    jobq_counts counts = {.now_ms = jobq__memory_now_ms(store)};
    int64_t *const by_state[] = {&counts.ready,   &counts.delayed, &counts.reserved,
                                 /* done */ NULL, &counts.dead,    &counts.blocked};

    for (const mem_queue *q = store->queues; q; q = q->next)
        if (jobq__slice_equal(q->name, queue))
            counts.capacity = q->capacity;
    for (const mem_job *job = store->first; job; job = job->next) {
        uint8_t state = reported_state(job, counts.now_ms);

        if (!jobq__slice_equal(job->queue, queue))
            continue;
        if (by_state[state])
            *by_state[state] += 1;
        if (state == JOBQ_READY &&
            (counts.oldest_ready_at_ms == 0 || job->available_at_ms < counts.oldest_ready_at_ms))
            counts.oldest_ready_at_ms = job->available_at_ms;
    }
    *counts_out = counts;
    return 0;
}

static const mem_queue *next_queue(const mem_store *store, const mem_queue *after)
{
    const mem_queue *best = NULL;

    for (const mem_queue *queue = store->queues; queue; queue = queue->next)
        if ((queue->is_listed || queue->key_count > 0 || queue->entries) &&
            (!after || jobq__memory_compare(queue->name, after->name) > 0) &&
            (!best || jobq__memory_compare(queue->name, best->name) < 0))
            best = queue;
    return best;
}

int jobq__memory_queues(void *handle, jobq_batch *out)
{
    const mem_queue *queue = NULL;

    while ((queue = next_queue(handle, queue)) != NULL) {
        jobq_record *r = jobq_batch_add(out);

        if (!r || !jobq__batch_copy_slice(out, &r->queue, queue->name))
            return jobq__error_nomem();
    }
    return 0;
}

/* ---- dead jobs ------------------------------------------------------------------------------- */

static void retry_job(const mem_store *store, mem_job *job, bool fresh)
{
    if (fresh)
        jobq__memory_drop_attachments(job);
    jobq__memory_drop(&job->awaited);
    memset(&job->counters, 0, sizeof(job->counters));
    job->deadline_base_ms = job->available_at_ms = jobq__memory_now_ms(store);
    job->died_at_ms = job->keep_until_ms = 0;
    job->key_released = false;
    job->reason = 0;
    jobq__memory_record_change(job, 0, JOBQ_JOB_EVENT_RETRIED);
    jobq__memory_make_available(store, job, 0);
}

static int update_dead_job(mem_store *store, const jobq_update_dead_params *m, jobq_slice id)
{
    mem_job *job = jobq__memory_by_id(store, id);

    if (!job || job->state != JOBQ_DEAD)
        return JOBQ_ENOTFOUND;
    if (m->action == JOBQ_UPDATE_DEAD_RETRY && job->keep_until_ms > 0 &&
        job->keep_until_ms <= jobq__memory_now_ms(store))
        return JOBQ_ELIMIT;
    if (m->action == JOBQ_UPDATE_DEAD_RETRY &&
        jobq__memory_key_owner(store, job->queue, job->unique))
        return JOBQ_EEXISTS;
    if (m->dry_run)
        return 0;
    if (m->action == JOBQ_UPDATE_DEAD_RETRY) {
        retry_job(store, job, m->fresh);
    } else {
        jobq__memory_record_change(job, 0, JOBQ_JOB_EVENT_DEAD_DELETED);
        jobq__memory_remove(store, job);
    }
    return 0;
}

int jobq__memory_update_dead(void *handle, jobq_update_dead_params *m)
{
    for (size_t i = 0; i < m->count; i++) {
        mem_job *job = jobq__memory_by_id(handle, m->ids[i]);

        if (job && !jobq__memory_prepare(job, jobq__slice(NULL, 0)))
            return jobq__error_nomem();
    }
    for (size_t i = 0; i < m->count; i++)
        m->results[i] = update_dead_job(handle, m, m->ids[i]);
    return 0;
}
