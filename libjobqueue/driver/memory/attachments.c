/* SPDX-License-Identifier: MIT
 *
 * The memory driver's attachments: a sorted list of keys and values for each job.
 */
#include "driver/memory/memory.h"
#include "util/alloc.h"
#include "util/error.h"

static void free_list(mem_attachment *item)
{
    while (item) {
        mem_attachment *next = item->next;

        jobq__memory_drop(&item->kv.key);
        jobq__memory_drop(&item->kv.value);
        jobq__free(item);
        item = next;
    }
}

void jobq__memory_drop_attachments(mem_job *job)
{
    free_list(job->attachments);
    job->attachments = NULL;
    jobq__memory_drop(&job->awaited);
}

/* Returns the link to the first attachment whose key is not less than `key`. */
static mem_attachment **lower_bound(mem_job *job, jobq_slice key)
{
    mem_attachment **link = &job->attachments;

    while (*link && jobq__memory_compare((*link)->kv.key, key) < 0)
        link = &(*link)->next;
    return link;
}

static const jobq_kv *find(mem_job *job, jobq_slice key)
{
    const mem_attachment *item = *lower_bound(job, key);

    return item && jobq__slice_equal(item->kv.key, key) ? &item->kv : NULL;
}

static int check_access(mem_job *job, const jobq_attachments *a)
{
    if (!job || !jobq__slice_equal(job->queue, a->queue))
        return a->worker.p ? JOBQ_ELEASE : JOBQ_ENOTFOUND;
    if (a->worker.p &&
        (job->state != JOBQ_RESERVED || !jobq__slice_equal(job->worker->id, a->worker) ||
         !jobq__token_equal(jobq__memory_token(job), a->token)))
        return JOBQ_ELEASE;
    if (a->write_count > 0 && job->state == JOBQ_DONE)
        return JOBQ_ENOTFOUND;
    for (size_t i = 0; a->only_new && i < a->write_count; i++)
        if (find(job, a->writes[i].key))
            return JOBQ_EEXISTS;
    return 0;
}

static bool copy_writes(const jobq_attachments *a, mem_attachment **link)
{
    for (size_t i = 0; i < a->write_count; i++, link = &(*link)->next) {
        *link = jobq__zalloc(sizeof(**link));
        if (!*link || !jobq__memory_copy(&(*link)->kv.key, a->writes[i].key) ||
            !jobq__memory_copy(&(*link)->kv.value, a->writes[i].value))
            return false;
    }
    return true;
}

static void end_wait(const mem_store *store, mem_job *job, int64_t now_ms)
{
    jobq__memory_drop(&job->awaited);
    if (job->state != JOBQ_DELAYED)
        return;
    jobq__keep_earliest(&job->available_at_ms, now_ms);
    jobq__memory_make_available(store, job, job->admission);
}

/* Takes the memory of `write`. */
static void apply_write(mem_job *job, mem_attachment *write)
{
    mem_attachment **link = lower_bound(job, write->kv.key), *old = *link;

    if (old && jobq__slice_equal(old->kv.key, write->kv.key)) {
        *link = old->next;
        old->next = NULL;
        free_list(old);
    }
    write->next = write->kv.value.p ? *link : NULL;
    if (write->kv.value.p)
        *link = write;
    else
        free_list(write);
}

/* Allocates first, so that a failure changes nothing. Returns false if out of memory. */
static bool change(const mem_store *store, mem_job *job, const jobq_attachments *a)
{
    mem_attachment *writes = NULL;
    jobq_slice awaited;

    if (!copy_writes(a, &writes) || !jobq__memory_prepare(job, jobq__slice(NULL, 0)) ||
        !jobq__memory_copy(&awaited, a->awaited)) {
        free_list(writes);
        return false;
    }
    while (writes) {
        mem_attachment *write = writes;

        writes = write->next;
        if (job->awaited.p && jobq__slice_equal(job->awaited, write->kv.key))
            end_wait(store, job, a->now_ms);
        apply_write(job, write);
    }
    if (a->worker.p) {
        jobq__memory_drop(&job->awaited);
        job->awaited = awaited;
        if (awaited.p && find(job, awaited))
            jobq__memory_drop(&job->awaited);
    }
    return true;
}

static bool read_all(const mem_job *job, jobq_attachments *a)
{
    size_t count = 0;

    for (const mem_attachment *item = job->attachments; item; item = item->next)
        count++;
    a->items = count ? jobq_batch_alloc(a->out, count * sizeof(*a->items)) : NULL;
    for (const mem_attachment *item = job->attachments; item; item = item->next, a->item_count++)
        if (!a->items ||
            !jobq__batch_copy_slice(a->out, &a->items[a->item_count].key, item->kv.key) ||
            !jobq__batch_copy_slice(a->out, &a->items[a->item_count].value, item->kv.value))
            return false;
    return true;
}

int jobq__memory_attachments(void *handle, jobq_attachments *a)
{
    mem_job *job = jobq__memory_by_id(handle, a->id);
    const jobq_kv *awaited;

    a->now_ms = jobq__memory_now_ms(handle);
    a->result = check_access(job, a);
    if (a->result != 0)
        return 0;
    if ((a->write_count > 0 || a->awaited.p) && !change(handle, job, a))
        return jobq__error_nomem();
    awaited = a->awaited.p ? find(job, a->awaited) : NULL;
    if (awaited && !jobq__batch_copy_slice(a->out, &a->awaited_value, awaited->value))
        return jobq__error_nomem();
    return !a->read || read_all(job, a) ? 0 : jobq__error_nomem();
}
