/* SPDX-License-Identifier: MIT
 *
 * Result batches, and comparisons of slices.
 */
#include <string.h>

#include "driver/driver.h"

jobq_record *jobq_batch_add(jobq_batch *batch)
{
    jobq_record *record = jobq__arena_alloc(&batch->arena, sizeof(*record));

    if (!record)
        return NULL;
    if (batch->last)
        batch->last->next = record;
    else
        batch->first = record;
    batch->last = record;
    batch->count++;
    return record;
}

jobq_worker_record *jobq_batch_add_worker(jobq_batch *batch)
{
    jobq_worker_record *record = jobq__arena_alloc(&batch->arena, sizeof(*record));

    if (!record)
        return NULL;
    if (batch->last_worker)
        batch->last_worker->next = record;
    else
        batch->first_worker = record;
    batch->last_worker = record;
    batch->count++;
    return record;
}

jobq_slice jobq_batch_copy(jobq_batch *batch, const void *p, size_t n)
{
    return jobq__arena_slice(&batch->arena, p, n);
}

bool jobq__batch_copy_slice(jobq_batch *batch, jobq_slice *to, jobq_slice from)
{
    *to = from.p ? jobq_batch_copy(batch, from.p, from.n) : (jobq_slice){0};
    return to->p || !from.p;
}

void *jobq_batch_alloc(jobq_batch *batch, size_t n)
{
    return jobq__arena_alloc(&batch->arena, n);
}

void jobq__batch_reset(jobq_batch *batch)
{
    jobq__arena_reset(&batch->arena);
    *batch = (jobq_batch){.arena = batch->arena};
}

void jobq__batch_free(jobq_batch *batch)
{
    jobq__arena_free(&batch->arena);
    memset(batch, 0, sizeof(*batch));
}

jobq_slice jobq__slice_text(const char *s)
{
    return jobq__slice(s, s ? strlen(s) : 0);
}

bool jobq__lines_contain(jobq_slice lines, const char *line, size_t n)
{
    const char *p = lines.p, *end = p ? p + lines.n : p;

    while (p && p < end) {
        const char *stop = memchr(p, '\n', (size_t)(end - p));
        size_t length = (size_t)((stop ? stop : end) - p);

        if (length == n && memcmp(p, line, n) == 0)
            return true;
        p += length + 1;
    }
    return false;
}

bool jobq__slice_equal(jobq_slice a, jobq_slice b)
{
    return a.n == b.n && (a.n == 0 || memcmp(a.p, b.p, a.n) == 0);
}

int jobq__slice_compare(jobq_slice a, jobq_slice b)
{
    const size_t common = a.n < b.n ? a.n : b.n;
    const int order = common > 0 ? memcmp(a.p, b.p, common) : 0;

    return order ? order : (a.n > b.n) - (a.n < b.n);
}

int jobq__compare_slices(const void *a, const void *b)
{
    return jobq__slice_compare(*(const jobq_slice *)a, *(const jobq_slice *)b);
}

int jobq__compare_kv_keys(const void *a, const void *b)
{
    return jobq__slice_compare(((const jobq_kv *)a)->key, ((const jobq_kv *)b)->key);
}
