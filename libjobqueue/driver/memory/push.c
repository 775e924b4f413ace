/* SPDX-License-Identifier: MIT
 *
 * Stores, looks up and removes jobs in the memory driver, and enforces unique keys and capacities.
 */
#include <jobqueue/sys/array.h>
#include <string.h>

#include "driver/memory/memory.h"
#include "driver/retention_flags.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/hash.h"

/* The values of jobq_push.result that are not errors. */

static size_t bucket_of(jobq_slice id)
{
    return jobq__hash32(id.p, id.n) % MEM_BUCKET_COUNT;
}

mem_job *jobq__memory_by_id(const mem_store *store, jobq_slice id)
{
    mem_job *job = store->buckets[bucket_of(id)];

    while (job && !jobq__slice_equal(job->id, id))
        job = job->next_in_bucket;
    return job;
}

static mem_job *find_by_key(const mem_store *store, jobq_slice queue, jobq_slice unique,
                            bool is_successor)
{
    for (mem_job *job = store->first; job && unique.p; job = job->next)
        if (job->unique.p && !jobq__memory_has_ended(job) && !job->key_released &&
            job->is_successor == is_successor && jobq__slice_equal(job->unique, unique) &&
            jobq__slice_equal(job->queue, queue))
            return job;
    return NULL;
}

mem_job *jobq__memory_key_owner(const mem_store *store, jobq_slice queue, jobq_slice unique)
{
    return find_by_key(store, queue, unique, /* is_successor */ false);
}

void jobq__memory_release_key(mem_store *store, mem_job *job)
{
    mem_job *successor = job->is_successor
                             ? NULL
                             : find_by_key(store, job->queue, job->unique, /* is_successor */ true);

    job->key_released = true;
    if (successor)
        successor->is_successor = false; /* it stays delayed until its own due time */
}

static void free_job(mem_job *job)
{
    jobq_slice *owned[] = {&job->id,     &job->queue, &job->name,          &job->header, &job->body,
                           &job->unique, &job->error, &job->stored_result, &job->group};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(owned); i++)
        jobq__memory_drop(owned[i]);
    for (size_t i = 0; i < job->history_count; i++)
        jobq__memory_drop(&job->history[i]);
    jobq__memory_drop_attachments(job);
    jobq__memory_free_spares(job);
    jobq__free(job);
}

void jobq__memory_remove(mem_store *store, mem_job *job)
{
    if (!jobq__memory_has_ended(job))
        jobq__memory_release_key(store, job);
    for (mem_job **link = &store->buckets[bucket_of(job->id)]; *link;
         link = &(*link)->next_in_bucket)
        if (*link == job) {
            *link = job->next_in_bucket;
            break;
        }
    if (job->prev)
        job->prev->next = job->next;
    else
        store->first = job->next;
    if (job->next)
        job->next->prev = job->prev;
    else
        store->last = job->prev;
    free_job(job);
}

bool jobq__memory_purge(mem_store *store, mem_job *job)
{
    if (job->state == JOBQ_DEAD) {
        if (!jobq__memory_prepare(job, jobq__slice(NULL, 0)))
            return false;
        jobq__memory_record_change(job, 0, JOBQ_JOB_EVENT_DEAD_DELETED);
    }
    jobq__memory_remove(store, job);
    return true;
}

static int64_t due_time_ms(const jobq_push *item, int64_t now_ms)
{
    int64_t due_ms =
        item->at_ms > 0 ? item->at_ms : now_ms + (item->delay_ms > 0 ? item->delay_ms : 0);

    return due_ms < now_ms ? now_ms : due_ms;
}

static mem_job *make_job(const jobq_push *item, int64_t now_ms)
{
    mem_job *job = jobq__zalloc(sizeof(*job));

    if (!job)
        return NULL;
    job->enqueued_at_ms = job->deadline_base_ms = now_ms;
    job->available_at_ms = due_time_ms(item, now_ms);
    job->state = job->available_at_ms > now_ms ? JOBQ_DELAYED : JOBQ_READY;
    job->version = item->version;
    job->priority = item->priority;
    job->journaled = item->journaled;
    if (jobq__memory_copy(&job->id, item->id) && jobq__memory_copy(&job->queue, item->queue) &&
        jobq__memory_copy(&job->name, item->name) &&
        jobq__memory_copy(&job->header, item->header) &&
        jobq__memory_copy(&job->body, item->body) &&
        jobq__memory_copy(&job->unique, item->unique) &&
        jobq__memory_copy(&job->group, item->group) &&
        jobq__memory_prepare(job, jobq__slice(NULL, 0)))
        return job;
    free_job(job);
    return NULL;
}

mem_queue *jobq__memory_find_queue(const mem_store *store, jobq_slice name)
{
    mem_queue *queue = store->queues;

    while (queue && !jobq__slice_equal(queue->name, name))
        queue = queue->next;
    return queue;
}

mem_queue *jobq__memory_unlisted_queue(mem_store *store, jobq_slice name)
{
    mem_queue *queue = jobq__memory_find_queue(store, name);

    if (queue)
        return queue;
    queue = jobq__zalloc(sizeof(*queue));
    if (!queue || !jobq__memory_copy(&queue->name, name)) {
        jobq__free(queue);
        return NULL;
    }
    queue->next = store->queues;
    store->queues = queue;
    return queue;
}

mem_queue *jobq__memory_queue(mem_store *store, jobq_slice name)
{
    mem_queue *queue = jobq__memory_unlisted_queue(store, name);

    if (queue)
        queue->is_listed = true;
    return queue;
}

static void link_job(mem_store *store, mem_job *job)
{
    size_t bucket = bucket_of(job->id);

    job->seq = ++store->last_seq;
    job->next_in_bucket = store->buckets[bucket];
    store->buckets[bucket] = job;
    job->prev = store->last;
    if (store->last)
        store->last->next = job;
    else
        store->first = job;
    store->last = job;
}

static bool is_full(mem_store *store, const mem_queue *queue)
{
    int64_t count = 0;

    for (const mem_job *job = store->first; job && queue->capacity > 0; job = job->next)
        count += job->state != JOBQ_DONE && jobq__slice_equal(job->queue, queue->name);
    return queue->capacity > 0 && count >= queue->capacity;
}

static int insert_job(mem_store *store, jobq_push *item, int64_t now_ms, bool is_successor)
{
    mem_queue *queue = jobq__memory_queue(store, item->queue);
    mem_job *job;

    if (queue && !item->ignore_capacity && is_full(store, queue)) {
        item->result = JOBQ_EFULL;
        return 0;
    }
    job = queue ? make_job(item, now_ms) : NULL;
    if (!job)
        return jobq__error_nomem();
    job->home = queue;
    job->is_successor = is_successor;
    if (is_successor)
        job->state = JOBQ_DELAYED;
    link_job(store, job);
    item->result = is_successor ? JOBQ_PUSH_REPLACED : JOBQ_PUSH_STORED;
    return 0;
}

static bool replace_header(mem_job *job, jobq_slice header)
{
    jobq_slice old = job->header;

    if (!jobq__memory_copy(&job->header, header))
        return false;
    jobq__retention_merge(old, (void *)job->header.p, job->header.n);
    jobq__memory_drop(&old);
    return true;
}

/* An allocation failure can leave the job partly replaced, which is acceptable for a test store. */
static int replace_job(mem_store *store, mem_job *job, jobq_push *item, int64_t now_ms)
{
    const int64_t latest_ms = job->enqueued_at_ms + item->max_wait_ms;
    int64_t due_ms = due_time_ms(item, now_ms);

    if (!jobq__memory_assign(&job->name, item->name) || !replace_header(job, item->header) ||
        !jobq__memory_assign(&job->body, item->body) ||
        !jobq__memory_prepare_group(job, item->group))
        return jobq__error_nomem();
    if (item->max_wait_ms > 0 && due_ms > latest_ms)
        due_ms = latest_ms < now_ms ? now_ms : latest_ms;
    memset(&job->counters, 0, sizeof(job->counters));
    job->version = item->version;
    job->priority = item->priority;
    job->was_rescued = false;
    job->cancel = JOBQ_CANCEL_NONE;
    jobq__memory_drop(&job->stored_result);
    jobq__memory_drop_attachments(job);
    job->deadline_base_ms = now_ms;
    job->available_at_ms = due_ms;
    jobq__memory_record_change(job, 0, JOBQ_JOB_EVENT_NONE);
    if (job->is_successor || due_ms > now_ms)
        job->state = JOBQ_DELAYED;
    else
        jobq__memory_make_available(store, job, 0);
    memcpy(item->key_owner, job->id.p, job->id.n + 1);
    item->result = JOBQ_PUSH_REPLACED;
    return 0;
}

static int resolve_key_conflict(mem_store *store, mem_job *owner, jobq_push *item, int64_t now_ms)
{
    mem_job *successor = find_by_key(store, item->queue, item->unique, /* is_successor */ true);
    int rc;

    if (item->on_duplicate != JOBQ_DUPLICATE_REPLACE) {
        memcpy(item->key_owner, owner->id.p, owner->id.n + 1);
        item->result = JOBQ_PUSH_CONFLICT;
        return 0;
    }
    if (successor || owner->state != JOBQ_RESERVED)
        return replace_job(store, successor ? successor : owner, item, now_ms);
    rc = insert_job(store, item, now_ms, /* is_successor */ true);
    if (rc == 0 && item->result == JOBQ_PUSH_REPLACED) {
        memcpy(item->key_owner, item->id.p, item->id.n);
        item->key_owner[item->id.n] = '\0';
    }
    return rc;
}

static int push_one(mem_store *store, jobq_push *item, int64_t now_ms)
{
    mem_job *owner;

    if (jobq__memory_by_id(store, item->id)) {
        item->result = JOBQ_EEXISTS;
        return 0;
    }
    owner = jobq__memory_key_owner(store, item->queue, item->unique);
    return owner ? resolve_key_conflict(store, owner, item, now_ms)
                 : insert_job(store, item, now_ms, /* is_successor */ false);
}

/* Deletes an expired job with this id, so that reuse of the id does not depend on maintenance.
 * Returns false if out of memory. */
static bool free_expired_id(mem_store *store, jobq_slice id, int64_t now_ms)
{
    mem_job *job = jobq__memory_by_id(store, id);

    if (job && jobq__memory_has_ended(job) && job->keep_until_ms > 0 &&
        job->keep_until_ms <= now_ms)
        return jobq__memory_purge(store, job);
    return true;
}

int jobq__memory_push_all(mem_store *store, jobq_push *items, size_t n, bool must_fit)
{
    const mem_job *before;
    int64_t now_ms = jobq__memory_now_ms(store);

    for (size_t i = 0; i < n; i++)
        if (!items[i].fresh_id && !free_expired_id(store, items[i].id, now_ms))
            return jobq__error_nomem();
    before = store->last;
    for (size_t i = 0; i < n; i++) {
        int rc = push_one(store, &items[i], now_ms);

        if (rc == 0 && must_fit && items[i].result == JOBQ_EFULL)
            rc = JOBQ_EFULL;
        if (rc < 0) { /* all or nothing */
            while (store->last != before)
                jobq__memory_remove(store, store->last);
            return rc;
        }
    }
    /* New jobs are blocked only now, so that a failed push leaves nothing in the journal. */
    for (mem_job *job = before ? before->next : store->first; job; job = job->next)
        if (job->state == JOBQ_READY)
            jobq__memory_make_available(store, job, 0);
    return 0;
}

int jobq__memory_push(void *handle, jobq_push *items, size_t n)
{
    return jobq__memory_push_all(handle, items, n, /* must_fit */ false);
}
