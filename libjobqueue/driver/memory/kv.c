/* SPDX-License-Identifier: MIT
 *
 * The memory driver's kv_read and kv_commit (doc/internals/coordination.md). Each queue has a
 * sorted array of keys, a journal of events, and a claim: a lock with an expiry, whose token a
 * commit must present. A commit may also admit blocked jobs, which makes them ready.
 */
#include <string.h>

#include "driver/memory/memory.h"
#include "util/alloc.h"
#include "util/error.h"

/* Returns the index of the first key that is not less than `key`. */
static size_t lower_bound(const mem_queue *queue, jobq_slice key)
{
    size_t low = 0, high = queue->key_count;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (jobq__memory_compare(queue->keys[middle].key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool is_key_at(const mem_queue *queue, size_t index, jobq_slice key)
{
    return index < queue->key_count && jobq__slice_equal(queue->keys[index].key, key);
}

static void free_keys(jobq_kv *keys, size_t count)
{
    for (size_t i = 0; keys && i < count; i++) {
        jobq__memory_drop(&keys[i].key);
        jobq__memory_drop(&keys[i].value);
    }
    jobq__free(keys);
}

void jobq__memory_free_queue(mem_queue *queue)
{
    free_keys(queue->keys, queue->key_count);
    jobq__memory_free_entries(queue->entries);
    jobq__memory_free_entries(queue->arrivals);
    jobq__memory_drop(&queue->name);
    jobq__free(queue);
}

jobq_queue_status jobq__memory_status(const mem_queue *queue, int64_t now_ms)
{
    jobq_queue_status status = {.reported = true};

    if (!queue)
        return status;
    status.flags = queue->flags;
    status.due_at_ms = queue->wake_at_ms;
    if ((queue->entries || queue->arrivals) && (status.due_at_ms == 0 || status.due_at_ms > now_ms))
        status.due_at_ms = now_ms;
    if (queue->claimed_until_ms > now_ms)
        status.claimed_until_ms = queue->claimed_until_ms;
    return status;
}

/* ---- kv_read --------------------------------------------------------------------------------- */

static bool read_range(const mem_queue *queue, const jobq_kv_read *r, jobq_kv_range *range)
{
    const size_t first = lower_bound(queue, range->from), end = lower_bound(queue, range->to);
    size_t count = 0, bytes = 0;

    while (first + count < end && count < range->limit && (count == 0 || bytes < r->max_bytes)) {
        bytes += queue->keys[first + count].key.n + queue->keys[first + count].value.n;
        count++;
    }
    range->count = count;
    range->more = first + count < end;
    range->items = count ? jobq_batch_alloc(r->out, count * sizeof(*range->items)) : NULL;
    for (size_t i = 0; i < count; i++)
        if (!range->items ||
            !jobq__batch_copy_slice(r->out, &range->items[i].key, queue->keys[first + i].key) ||
            !jobq__batch_copy_slice(r->out, &range->items[i].value, queue->keys[first + i].value))
            return false;
    return true;
}

static int read_keys(const mem_queue *queue, jobq_kv_read *r)
{
    for (size_t i = 0; i < r->key_count; i++) {
        jobq_kv *item = &r->keys[i];
        const size_t index = lower_bound(queue, item->key);

        item->value = jobq__slice(NULL, 0);
        if (is_key_at(queue, index, item->key) &&
            !jobq__batch_copy_slice(r->out, &item->value, queue->keys[index].value))
            return jobq__error_nomem();
    }
    for (size_t i = 0; i < r->range_count; i++)
        if (!read_range(queue, r, &r->ranges[i]))
            return jobq__error_nomem();
    return 0;
}

int jobq__memory_kv_read(void *handle, jobq_kv_read *r)
{
    mem_queue *queue = jobq__memory_unlisted_queue(handle, r->queue);
    int rc;

    if (!queue)
        return jobq__error_nomem();
    r->entry_count = r->arrival_count = 0;
    r->now_ms = jobq__memory_now_ms(handle);
    r->busy = r->claim && !r->force && queue->claimed_until_ms > r->now_ms;
    if (r->busy)
        return 0;
    r->wake_at_ms = queue->wake_at_ms;
    r->flags = queue->flags;
    rc = read_keys(queue, r);
    rc = rc ? rc : jobq__memory_read_journal(queue, r);
    if (rc == 0 && r->claim) {
        queue->claim = r->claim;
        queue->claimed_until_ms = r->now_ms + r->claim_ms;
    }
    return rc;
}

/* ---- kv_commit ------------------------------------------------------------------------------- */

/* The memory that a commit needs. It is allocated first, so that a commit cannot fail halfway. */
typedef struct {
    jobq_kv *writes;
    mem_entry *entries; /* a list of the messages, then one possible shortfall per admission */
} prepared_commit;

static bool prepare_writes(mem_queue *queue, const jobq_kv_commit *c, prepared_commit *prepared)
{
    jobq_kv *keys;

    if (c->write_count == 0)
        return true;
    keys = jobq__realloc(queue->keys, (queue->key_count + c->write_count) * sizeof(*keys));
    if (!keys)
        return false;
    queue->keys = keys;
    prepared->writes = jobq__zalloc(c->write_count * sizeof(*prepared->writes));
    for (size_t i = 0; i < c->write_count; i++)
        if (!prepared->writes || !jobq__memory_copy(&prepared->writes[i].key, c->writes[i].key) ||
            !jobq__memory_copy(&prepared->writes[i].value, c->writes[i].value))
            return false;
    return true;
}

static bool prepare_entries(const jobq_kv_commit *c, prepared_commit *prepared)
{
    const jobq_slice none = {0};
    mem_entry **link = &prepared->entries;

    for (size_t i = 0; i < c->message_count + c->admission_count; i++) {
        *link = i < c->message_count
                    ? jobq__memory_new_entry(JOBQ_JOURNAL_MESSAGE, none, c->messages[i])
                    : jobq__memory_new_entry(JOBQ_JOURNAL_SHORTFALL,
                                             c->admissions[i - c->message_count].group, none);
        if (!*link)
            return false;
        link = &(*link)->next;
    }
    return true;
}

/* Takes the memory of `write`, and leaves in it the memory that is no longer needed. */
static void apply_write(mem_queue *queue, jobq_kv *write)
{
    const size_t index = lower_bound(queue, write->key);
    jobq_kv *slot = &queue->keys[index];

    if (is_key_at(queue, index, write->key)) {
        jobq__memory_drop(&slot->key);
        jobq__memory_drop(&slot->value);
        memmove(slot, slot + 1, (--queue->key_count - index) * sizeof(*slot));
    }
    if (!write->value.p)
        return;
    memmove(slot + 1, slot, (queue->key_count++ - index) * sizeof(*slot));
    *slot = *write;
    *write = (jobq_kv){0};
}

static void apply_admission(mem_store *store, mem_queue *queue, const jobq_admission *admission,
                            mem_entry *shortfall, int64_t now_ms)
{
    shortfall->value.count = admission->count - jobq__memory_admit(store, queue, admission, now_ms);
    shortfall->value.old_admission = admission->flags;
    shortfall->value.mark = admission->mark;
    if (shortfall->value.count > 0 ||
        (admission->count == 0 && !jobq__memory_has_blocked(store, queue, admission->group)))
        jobq__memory_append_entry(queue, shortfall);
    else
        jobq__memory_free_entries(shortfall);
}

static void apply_commit(mem_store *store, mem_queue *queue, jobq_kv_commit *c,
                         prepared_commit *prepared)
{
    for (size_t i = 0; prepared->writes && i < c->write_count; i++)
        apply_write(queue, &prepared->writes[i]);
    jobq__memory_delete_entries(queue, c);
    for (size_t i = 0; prepared->entries; i++) {
        mem_entry *entry = prepared->entries;

        prepared->entries = entry->next;
        entry->next = NULL;
        if (i < c->message_count)
            jobq__memory_append_entry(queue, entry);
        else
            apply_admission(store, queue, &c->admissions[i - c->message_count], entry, c->now_ms);
    }
    if (!c->claim)
        return;
    queue->claim = queue->claimed_until_ms = 0;
    queue->wake_at_ms = c->wake_at_ms;
    queue->flags = c->flags;
    c->status = jobq__memory_status(queue, c->now_ms);
}

int jobq__memory_kv_commit(void *handle, jobq_kv_commit *c)
{
    mem_store *store = handle;
    mem_queue *queue = jobq__memory_unlisted_queue(store, c->queue);
    prepared_commit prepared = {0};
    int rc;

    if (!queue)
        return jobq__error_nomem();
    c->now_ms = jobq__memory_now_ms(store);
    c->result = c->claim && c->claim != queue->claim ? JOBQ_COMMIT_CLAIM_LOST : 0;
    if (c->result != 0)
        return 0;
    rc = prepare_writes(queue, c, &prepared) && prepare_entries(c, &prepared)
             ? jobq__memory_push_all(store, c->pushes, c->push_count, c->must_fit)
             : jobq__error_nomem();
    if (rc == 0) {
        c->now_ms = jobq__memory_now_ms(store); /* not earlier than the due time of the pushes */
        apply_commit(store, queue, c, &prepared);
    }
    free_keys(prepared.writes, c->write_count);
    jobq__memory_free_entries(prepared.entries);
    if (rc != JOBQ_EFULL)
        return rc;
    c->result = JOBQ_EFULL;
    return 0;
}
