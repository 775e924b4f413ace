/* SPDX-License-Identifier: MIT
 *
 * The memory driver's journal and blocked jobs (doc/internals/coordination.md). A job that has a
 * group is blocked until the coordinator admits it. The journal tells the coordinator about
 * arrivals (jobs that became blocked), and about changes to admitted and journaled jobs.
 *
 * A change and its journal entries must be atomic even if memory runs out. Callers therefore
 * allocate the entries with jobq__memory_prepare before they change a job.
 */
#include <string.h>

#include "driver/memory/memory.h"
#include "util/alloc.h"
#include "util/error.h"

/* ---- entries --------------------------------------------------------------------------------- */

mem_entry *jobq__memory_new_entry(jobq_journal_kind kind, jobq_slice group, jobq_slice data)
{
    mem_entry *entry = jobq__zalloc(sizeof(*entry));

    if (!entry)
        return NULL;
    entry->value.kind = (uint8_t)kind;
    if (jobq__memory_copy(&entry->value.group, group) &&
        jobq__memory_copy(&entry->value.data, data))
        return entry;
    jobq__memory_free_entries(entry);
    return NULL;
}

void jobq__memory_free_entries(mem_entry *entry)
{
    while (entry) {
        mem_entry *next = entry->next;

        jobq__memory_drop(&entry->value.group);
        jobq__memory_drop(&entry->value.id);
        jobq__memory_drop(&entry->value.header);
        jobq__memory_drop(&entry->value.data);
        jobq__free(entry);
        entry = next;
    }
}

void jobq__memory_append_entry(mem_queue *queue, mem_entry *entry)
{
    entry->next = NULL;
    entry->value.position[0] = ++queue->last_position;
    *(queue->last_entry ? &queue->last_entry->next : &queue->entries) = entry;
    queue->last_entry = entry;
}

/* The list is sorted by group. An entry that was read must not change, because its reader may be
 * about to delete it. Any other entry of the group absorbs the new one. */
static void add_arrival(mem_queue *queue, mem_entry *entry)
{
    mem_entry **link = &queue->arrivals;

    for (; *link; link = &(*link)->next) {
        const int order = jobq__memory_compare((*link)->value.group, entry->value.group);

        if (order > 0)
            break;
        if (order == 0 && !(*link)->was_read) {
            (*link)->value.count++;
            jobq__memory_free_entries(entry);
            return;
        }
    }
    entry->value.count = 1;
    entry->value.position[0] = ++queue->last_position;
    entry->next = *link;
    *link = entry;
}

/* Returns the entry that precedes the end of the list or the deleted entry, if any. */
static mem_entry *delete_entry(mem_entry **link, const jobq_journal_entry *value)
{
    mem_entry *previous = NULL, *entry;

    while (*link && (*link)->value.position[0] != value->position[0]) {
        previous = *link;
        link = &previous->next;
    }
    entry = *link;
    if (entry) {
        *link = entry->next;
        entry->next = NULL;
        jobq__memory_free_entries(entry);
    }
    return previous;
}

void jobq__memory_delete_entries(mem_queue *queue, const jobq_kv_commit *c)
{
    for (size_t i = 0; i < c->entry_count; i++) {
        mem_entry *previous = delete_entry(&queue->entries, &c->entries[i]);

        if (!(previous ? previous->next : queue->entries))
            queue->last_entry = previous;
    }
    for (size_t i = 0; i < c->arrival_count; i++)
        delete_entry(&queue->arrivals, &c->arrivals[i]);
}

/* ---- reading --------------------------------------------------------------------------------- */

static bool copy_entry(mem_entry *entry, jobq_batch *out, jobq_journal_entry *copy)
{
    const jobq_journal_entry *value = &entry->value;

    entry->was_read = true;
    *copy = *value;
    return jobq__batch_copy_slice(out, &copy->group, value->group) &&
           jobq__batch_copy_slice(out, &copy->id, value->id) &&
           jobq__batch_copy_slice(out, &copy->header, value->header) &&
           jobq__batch_copy_slice(out, &copy->data, value->data);
}

/* Copies up to `limit` entries, starting at `first`. Returns false if out of memory. */
static bool copy_entries(mem_entry *first, size_t limit, const jobq_kv_read *r,
                         jobq_journal_entry **copies_out, size_t *count_out)
{
    size_t count = 0, bytes = 0;

    for (const mem_entry *entry = first; entry && count < limit; entry = entry->next) {
        count++;
        bytes += entry->value.header.n + entry->value.data.n;
        if (bytes > 0 && bytes >= r->max_bytes)
            break;
    }
    if (count == 0)
        return true;
    *copies_out = jobq_batch_alloc(r->out, count * sizeof(**copies_out));
    if (!*copies_out)
        return false;
    for (mem_entry *entry = first; entry && *count_out < count; entry = entry->next)
        if (!copy_entry(entry, r->out, &(*copies_out)[(*count_out)++]))
            return false;
    return true;
}

int jobq__memory_read_journal(const mem_queue *queue, jobq_kv_read *r)
{
    mem_entry *arrival = queue->arrivals;

    while (arrival && r->arrivals_after.p &&
           jobq__memory_compare(arrival->value.group, r->arrivals_after) <= 0)
        arrival = arrival->next;
    if (!copy_entries(queue->entries, r->max_entries, r, &r->entries, &r->entry_count) ||
        !copy_entries(arrival, r->max_arrivals, r, &r->arrivals, &r->arrival_count))
        return jobq__error_nomem();
    return 0;
}

/* ---- changing jobs --------------------------------------------------------------------------- */

void jobq__memory_free_spares(mem_job *job)
{
    jobq__memory_free_entries(job->spare_change);
    jobq__memory_free_entries(job->spare_arrival);
    job->spare_change = job->spare_arrival = NULL;
}

bool jobq__memory_prepare(mem_job *job, jobq_slice result)
{
    const jobq_slice none = {0};

    if (!job->group.p && !job->journaled)
        return true;
    jobq__memory_free_spares(job);
    job->spare_arrival = jobq__memory_new_entry(JOBQ_JOURNAL_ARRIVAL, job->group, none);
    job->spare_change =
        jobq__memory_new_entry(JOBQ_JOURNAL_CHANGE, job->group, job->journaled ? result : none);
    if (!job->spare_arrival || !job->spare_change)
        return false;
    return !job->journaled || (jobq__memory_copy(&job->spare_change->value.id, job->id) &&
                               jobq__memory_copy(&job->spare_change->value.header, job->header));
}

bool jobq__memory_prepare_group(mem_job *job, jobq_slice group)
{
    const bool had_group = job->group.p != NULL;

    if ((had_group || jobq__memory_copy(&job->group, group)) &&
        jobq__memory_prepare(job, jobq__slice(NULL, 0)))
        return true;
    if (!had_group)
        jobq__memory_drop(&job->group);
    return false;
}

void jobq__memory_record_change(mem_job *job, uint8_t admission, jobq_job_event event)
{
    jobq_journal_entry *value;

    if (!job->journaled)
        event = JOBQ_JOB_EVENT_NONE;
    if (admission == job->admission && event == JOBQ_JOB_EVENT_NONE)
        return;
    value = &job->spare_change->value;
    value->old_admission = job->admission;
    value->new_admission = job->admission = admission;
    value->event = (uint8_t)event;
    value->reason = event == JOBQ_JOB_EVENT_DEAD ? job->reason : 0;
    if (event != JOBQ_JOB_EVENT_DONE)
        jobq__memory_drop(&value->data);
    if (event == JOBQ_JOB_EVENT_NONE) {
        jobq__memory_drop(&value->id);
        jobq__memory_drop(&value->header);
    }
    jobq__memory_append_entry(job->home, job->spare_change);
    job->spare_change = NULL;
}

/* A blocked job is in the future only if the clock has stepped back. */
static void keep_group_order(const mem_store *store, mem_job *job)
{
    const int64_t now_ms = jobq__memory_now_ms(store);

    for (const mem_job *other = store->first; other; other = other->next)
        if (other->state == JOBQ_BLOCKED && other->available_at_ms > now_ms &&
            other->available_at_ms > job->available_at_ms && other->home == job->home &&
            other->priority == job->priority && jobq__slice_equal(other->group, job->group))
            job->available_at_ms = other->available_at_ms;
}

void jobq__memory_make_available(const mem_store *store, mem_job *job, uint8_t admission)
{
    if (!job->group.p || admission & JOBQ_ADMISSION_ADMITTED)
        job->state = JOBQ_READY;
    else
        jobq__memory_block(store, job, /* goes_first */ admission != 0);
}

void jobq__memory_block(const mem_store *store, mem_job *job, bool goes_first)
{
    keep_group_order(store, job);
    jobq__memory_record_change(job, 0, JOBQ_JOB_EVENT_NONE);
    job->state = JOBQ_BLOCKED;
    job->goes_first = goes_first;
    job->was_rescued = false;
    add_arrival(job->home, job->spare_arrival);
    job->spare_arrival = NULL;
}

/* ---- admission ------------------------------------------------------------------------------- */

static bool is_admitted_before(const mem_job *a, const mem_job *b)
{
    return a->goes_first != b->goes_first ? a->goes_first : jobq__memory_runs_before(a, b);
}

static mem_job *first_blocked(const mem_store *store, const mem_queue *queue, jobq_slice group)
{
    mem_job *best = NULL;

    for (mem_job *job = store->first; job; job = job->next)
        if (job->state == JOBQ_BLOCKED && job->home == queue &&
            (!best || is_admitted_before(job, best)) && jobq__slice_equal(job->group, group))
            best = job;
    return best;
}

bool jobq__memory_has_blocked(const mem_store *store, const mem_queue *queue, jobq_slice group)
{
    return first_blocked(store, queue, group) != NULL;
}

int64_t jobq__memory_admit(mem_store *store, const mem_queue *queue,
                           const jobq_admission *admission, int64_t now_ms)
{
    int64_t count = 0;

    for (; count < admission->count; count++) {
        mem_job *job = first_blocked(store, queue, admission->group);

        if (!job)
            break;
        job->state = JOBQ_READY;
        job->admission = admission->flags;
        job->available_at_ms = now_ms;
    }
    return count;
}
