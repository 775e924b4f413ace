/* SPDX-License-Identifier: MIT
 *
 * Copies data into the memory store, where each slice (pointer and length) is a separate
 * allocation, and out of it into a batch of result records.
 */
#include <string.h>

#include "driver/memory/memory.h"
#include "util/alloc.h"

bool jobq__memory_copy(jobq_slice *to, jobq_slice from)
{
    char *copy = from.p ? jobq__memdup(from.p, from.n) : NULL;

    if (from.p && !copy)
        return false;
    *to = jobq__slice(copy, from.n);
    return true;
}

void jobq__memory_drop(jobq_slice *s)
{
    jobq__free((void *)s->p);
    *s = jobq__slice(NULL, 0);
}

bool jobq__memory_assign(jobq_slice *to, jobq_slice from)
{
    jobq_slice old = *to;

    if (!jobq__memory_copy(to, from))
        return false;
    jobq__memory_drop(&old);
    return true;
}

int jobq__memory_compare(jobq_slice a, jobq_slice b)
{
    const int order = a.n && b.n ? memcmp(a.p, b.p, a.n < b.n ? a.n : b.n) : 0;

    return order ? order : (a.n > b.n) - (a.n < b.n);
}

bool jobq__memory_add_history(mem_job *job, jobq_slice entry)
{
    jobq_slice copy;

    if (!entry.p)
        return true;
    if (!jobq__memory_copy(&copy, entry))
        return false;
    if (job->history_count == JOBQ__HISTORY_MAX) {
        jobq__memory_drop(&job->history[0]);
        memmove(job->history, job->history + 1, (JOBQ__HISTORY_MAX - 1) * sizeof(job->history[0]));
        job->history_count--;
    }
    job->history[job->history_count++] = copy;
    return true;
}

jobq_record *jobq__memory_add_record(const mem_job *job, jobq_batch *out, bool keys_only)
{
    jobq_record *r = jobq_batch_add(out);

    if (!r || !jobq__batch_copy_slice(out, &r->id, job->id) ||
        !jobq__batch_copy_slice(out, &r->queue, job->queue) ||
        !jobq__batch_copy_slice(out, &r->name, job->name) ||
        !jobq__batch_copy_slice(out, &r->unique, job->unique) ||
        !jobq__batch_copy_slice(out, &r->group, job->group))
        return NULL;
    if (!keys_only && !(jobq__batch_copy_slice(out, &r->header, job->header) &&
                        jobq__batch_copy_slice(out, &r->body, job->body)))
        return NULL;
    r->counters = job->counters;
    r->fence = job->fence;
    r->enqueued_at_ms = job->enqueued_at_ms;
    r->deadline_base_ms = job->deadline_base_ms;
    r->available_at_ms = job->available_at_ms;
    r->version = job->version;
    r->priority = job->priority;
    r->state = job->state;
    r->was_rescued = job->was_rescued;
    r->cancel = job->cancel;
    r->admission = job->admission;
    r->journaled = job->journaled;
    return r;
}

bool jobq__memory_add_delivery(const mem_job *job, jobq_batch *out, bool keys_only)
{
    jobq_record *r = jobq__memory_add_record(job, out, keys_only);

    if (r)
        r->token = jobq__memory_token(job);
    return r != NULL;
}
