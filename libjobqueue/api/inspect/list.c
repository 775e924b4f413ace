/* SPDX-License-Identifier: MIT */
#include "api/inspect/list.h"

#include <jobqueue/sys/step_summary.h>
#include <string.h>

#include "api/inspect/blocked.h"
#include "driver/common/common.h"
#include "orchestration/coordinator/catch_up.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/str.h"

struct jobq_list {
    jobq__page *page;
    jobq_info **infos;
    size_t count;
    const char *next; /* the cursor of the next page, or NULL */
};

/* ---- finding --------------------------------------------------------------------------------- */

/* Reads a job into `out`, from any queue if queue_name.p is NULL.
 *
 * Deferred pushes are applied first, so that the application finds the job that it has just pushed.
 * A caller that names the queue has seen the job stored, and does not need this. */
static int read_job(jobq__store *store, jobq_slice queue_name, jobq_slice id, jobq_batch *out)
{
    if (!queue_name.p) {
        const int rc = jobq__deferred_apply(store, queue_name);

        if (rc < 0)
            return rc;
    }
    return jobq__store_find(store, queue_name, id, out);
}

/* The library's own jobs are in internal queues, and are hidden from the application. */
static bool is_application_job(const jobq_record *record)
{
    return record && !jobq__queue_is_internal(record->queue);
}

int jobq__info_find(jobq_queue *queue, jobq_slice queue_name, const char *id, size_t n,
                    jobq_info **info_out)
{
    jobq_info *info = NULL;
    jobq__page *page;
    int rc;

    if (jobq__check_id(id, n) < 0) /* no job can have an invalid id */
        return jobq__error_job_not_found(id ? jobq__slice(id, n) : jobq__slice_text(""));
    page = jobq__page_new();
    if (!page)
        return JOBQ_ENOMEM;

    rc = read_job(queue->store, queue_name, jobq__slice(id, n), &page->batch);
    rc = jobq__count_if_failed(queue, rc);
    if (rc == 0 && is_application_job(page->batch.first)) {
        info = jobq__info_new(page, page->batch.first);
        rc = info ? 0 : JOBQ_ENOMEM;
    } else if (rc == 0 || rc == JOBQ_ENOTFOUND) {
        rc = jobq__error_job_not_found(jobq__slice(id, n));
    }
    jobq__page_release(page);
    if (rc == 0)
        *info_out = info;
    return rc;
}

int jobq__info_reload(jobq_queue *queue, const jobq_record *job, bool omits_large,
                      jobq_info **info_out)
{
    jobq__page *page = jobq__page_new();
    int rc;

    *info_out = NULL;
    if (!page)
        return JOBQ_ENOMEM;
    if (omits_large)
        rc = jobq__store_find_brief(queue->store, job->queue, job->id, &page->batch);
    else
        rc = jobq__store_find(queue->store, job->queue, job->id, &page->batch);
    if (rc == 0 && page->batch.first && page->batch.first->state == job->state) {
        *info_out = jobq__info_new(page, page->batch.first);
        if (!*info_out)
            rc = JOBQ_ENOMEM;
    }
    jobq__page_release(page);
    return rc == JOBQ_ENOTFOUND ? 0 : jobq__count_if_failed(queue, rc);
}

int jobq_queue_find(jobq_queue *queue, const char *id, size_t n, jobq_info **info_out)
{
    jobq_info *info = NULL;
    int rc;

    jobq__error_clear();
    rc = jobq__info_find(queue, (jobq_slice){0}, id, n, &info);
    if (rc == 0)
        rc = jobq__explain_blocked_jobs(queue, &info, 1);
    if (rc == 0)
        rc = jobq_queue_explain_wait(queue, info);
    if (rc < 0) {
        jobq_info_free(info);
        return rc;
    }
    *info_out = info;
    return 0;
}

/* ---- lists ----------------------------------------------------------------------------------- */

void jobq_list_free(jobq_list *list)
{
    if (!list)
        return;
    for (size_t i = 0; i < list->count; i++)
        jobq_info_free(list->infos[i]);
    jobq__free(list->infos);
    jobq__page_release(list->page);
    jobq__free(list);
}

static int fill_list(jobq_list *list, jobq_slice next)
{
    if (next.p) {
        list->next = jobq__arena_copy(&list->page->batch.arena, next.p, next.n);
        if (!list->next)
            return jobq__error_nomem();
    }

    list->infos = jobq__zalloc(list->page->batch.count * sizeof(jobq_info *));
    if (!list->infos)
        return jobq__error_nomem();
    for (const jobq_record *record = list->page->batch.first; record; record = record->next) {
        list->infos[list->count] = jobq__info_new(list->page, record);
        if (!list->infos[list->count])
            return JOBQ_ENOMEM;
        list->count++;
    }
    return 0;
}

int jobq__list_from_batch(jobq_batch *batch, jobq_slice next, jobq_list **list_out)
{
    jobq_list *list = jobq__zalloc(sizeof(*list));
    jobq__page *page = list ? jobq__page_new() : NULL;

    if (!page) {
        jobq__free(list);
        jobq__batch_free(batch);
        return jobq__error_nomem();
    }
    page->batch = *batch;
    *batch = (jobq_batch){0};
    list->page = page;
    if (fill_list(list, next) < 0) {
        jobq_list_free(list);
        return jobq__error_nomem();
    }
    *list_out = list;
    return 0;
}

int jobq__list_read(jobq_queue *queue, const jobq_list_params *params, jobq_list **list_out)
{
    jobq_list_params listing = *params;
    jobq_batch batch = {0};
    int rc;

    listing.out = &batch;
    rc = jobq__count_if_failed(queue, jobq__store_list(queue->store, &listing));
    rc = rc < 0 ? rc : jobq__list_from_batch(&batch, listing.next, list_out);
    jobq__batch_free(&batch);
    return rc;
}

int jobq__list_by_ids(jobq_queue *queue, const jobq_slice *ids, size_t count, bool omits_large,
                      jobq_list **list_out)
{
    jobq_batch batch = {0};
    int rc = count ? jobq__store_find_many(queue->store, ids, count, omits_large, &batch) : 0;

    rc = rc < 0 ? jobq__count_if_failed(queue, rc)
                : jobq__list_from_batch(&batch, /* next */ jobq__slice(NULL, 0), list_out);
    jobq__batch_free(&batch);
    return rc;
}

int jobq__list_for_display(jobq_queue *queue, const jobq_list_params *params, jobq_list **list_out)
{
    jobq_list *list = NULL;
    int rc = 0;

    if (params->limit < 1 || params->limit > 1000)
        return jobq__error_invalid("limit", "limit must be 1 to 1000, got %lld",
                                   (long long)params->limit);
    /* Deferred pushes are applied only before the first page. A push cannot add a dead job. */
    if (params->state != JOBQ_DEAD && !params->after.p)
        rc = jobq__count_if_failed(queue, jobq__deferred_apply(queue->store, params->queue));
    rc = rc < 0 ? rc : jobq__list_read(queue, params, &list);
    rc = rc < 0 ? rc : jobq__explain_blocked_jobs(queue, list->infos, list->count);
    if (rc < 0) {
        jobq_list_free(list);
        return rc;
    }
    *list_out = list;
    return 0;
}

int jobq__list_each_page(jobq__store *store, jobq_list_params params,
                         int (*visit)(void *context, const jobq_batch *page), void *context)
{
    jobq_batch previous = {0}; /* owns the cursor */
    int rc;

    do {
        jobq_batch page = {0};
        jobq_list_params listing = params;

        listing.out = &page;
        rc = jobq__store_list(store, &listing);
        rc = rc < 0 ? rc : visit(context, &page);
        jobq__batch_free(&previous);
        previous = page;
        params.after = listing.next;
    } while (rc == 0 && params.after.p);
    jobq__batch_free(&previous);
    return rc;
}

int jobq__report_progress(int (*progress)(void *user_data, int64_t done), void *user_data,
                          int64_t done)
{
    if (!progress || progress(user_data, done) == 0)
        return 0;
    return jobq__error_set(JOBQ_ECALLBACK, "stopped after %lld job%s", (long long)done,
                           jobq__plural(done));
}

int jobq_queue_jobs(jobq_queue *queue, const char *name, size_t n, jobq_state state, size_t limit,
                    const char *after, jobq_list **list_out)
{
    jobq_list_params listing = {.queue = jobq__slice(name, n),
                                .state = (uint8_t)state,
                                .reason = JOBQ_REASON_ANY_FAILURE,
                                .limit = limit,
                                .after = jobq__slice_text(after)};
    jobq_list *list = NULL;
    int rc;

    jobq__error_clear();
    if ((unsigned)state >= JOBQ_STATES)
        return jobq__error_invalid(
            "state", "state must be ready, delayed, blocked, reserved, done or dead, got %d",
            (int)state);
    rc = jobq__check_queue(name, n);
    rc = rc < 0 ? rc : jobq__list_for_display(queue, &listing, &list);
    for (size_t i = 0; rc == 0 && i < jobq_list_count(list); i++)
        rc = jobq_queue_explain_wait(queue, list->infos[i]);
    if (rc < 0) {
        jobq_list_free(list);
        return rc;
    }
    *list_out = list;
    return 0;
}

size_t jobq_list_count(const jobq_list *list)
{
    return list ? list->count : 0;
}

const jobq_info *jobq_list_get(const jobq_list *list, size_t i)
{
    return list && i < list->count ? list->infos[i] : NULL;
}

jobq_info *jobq_list_take(jobq_list *list, size_t i)
{
    jobq_info *info = list && i < list->count ? list->infos[i] : NULL;

    if (info)
        list->infos[i] = NULL;
    return info;
}

const char *jobq_list_next(const jobq_list *list)
{
    return list ? list->next : NULL;
}
