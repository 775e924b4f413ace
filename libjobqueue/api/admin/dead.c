/* SPDX-License-Identifier: MIT
 *
 * Lists, retries and deletes dead jobs. Each job is changed atomically, so an interrupted bulk
 * operation can safely be repeated.
 */
#include <jobqueue/sys/binding.h>

#include "api/admin/list.h"
#include "api/admin/retry_steps.h"
#include "api/flows/flows.h"
#include "core/job/retry.h"
#include "util/alloc.h"
#include "util/error.h"

#include <stdlib.h>
#include <string.h>

enum { PAGE_LIMIT = 500 };

typedef struct {
    jobq_queue *queue;
    jobq_update_dead_params update; /* without the ids */
    bool checks_steps;              /* see jobq__steps_check_retry */
    int64_t done;
} bulk_action;

/* Applies the action to a page of ids in one store call, writing one code per id to `results`. */
static int apply_to_ids(const bulk_action *bulk, const jobq_slice *ids, size_t n, int *results)
{
    jobq_update_dead_params params = bulk->update;

    params.ids = ids;
    params.count = n;
    params.results = results;
    return jobq__store_update_dead(bulk->queue->store, &params);
}

typedef struct {
    const char *id;
    size_t index;
    bool duplicate;
} id_entry;

static int compare_ids(const void *a, const void *b)
{
    const id_entry *x = a, *y = b;
    const int order = strcmp(x->id, y->id);

    return order ? order : x->index < y->index ? -1 : x->index > y->index;
}

static int compare_indexes(const void *a, const void *b)
{
    const id_entry *x = a, *y = b;

    return x->index < y->index ? -1 : x->index > y->index;
}

/* Flags repeated ids, preserving the caller's order. Returns NULL if out of memory. */
static id_entry *mark_duplicates(const char *const *ids, size_t n)
{
    id_entry *list = jobq__zalloc(n * sizeof(*list));

    if (!list)
        return NULL;
    for (size_t i = 0; i < n; i++)
        list[i] = (id_entry){.id = ids[i] ? ids[i] : "", .index = i};
    qsort(list, n, sizeof(*list), compare_ids);
    for (size_t i = 1; i < n; i++)
        list[i].duplicate = strcmp(list[i - 1].id, list[i].id) == 0;
    qsort(list, n, sizeof(*list), compare_indexes);
    return list;
}

static bool is_flow(const id_entry *entry)
{
    return jobq_id_is_flow(entry->id, strlen(entry->id));
}

/* A flow id stands for the dead jobs of that flow. */
static int apply_to_flows(bulk_action *bulk, const id_entry *list, size_t n, int *results)
{
    for (size_t i = 0; i < n; i++) {
        int64_t affected;

        if (list[i].duplicate || !is_flow(&list[i]))
            continue;
        affected = jobq__flow_update_dead(bulk->queue, jobq__slice_text(list[i].id), bulk->update);
        if (affected < 0)
            return (int)affected;
        bulk->done += affected;
        if (results)
            results[i] = affected > 0 ? 0 : JOBQ_ENOTFOUND;
    }
    return 0;
}

/* Processes one page of ids starting at *position, and advances *position. */
static int apply_to_next_ids(bulk_action *bulk, const id_entry *list, size_t n, size_t *position,
                             int *results)
{
    jobq_slice ids[PAGE_LIMIT];
    int page_results[PAGE_LIMIT];
    size_t indexes[PAGE_LIMIT], count = 0;
    int rc;

    for (; *position < n && count < PAGE_LIMIT; ++*position) {
        const bool is_job = !list[*position].duplicate && !is_flow(&list[*position]);

        ids[count] = jobq__slice_text(list[*position].id);
        rc = is_job && bulk->checks_steps
                 ? jobq__steps_check_retry(bulk->queue->store, ids[count], NULL)
                 : 0;
        if (rc < 0 && rc != JOBQ_EINVAL)
            return jobq__count_if_failed(bulk->queue, rc);
        if (is_job && rc == 0)
            indexes[count++] = *position;
        else if (results)
            results[*position] = rc;
    }
    rc = jobq__count_if_failed(bulk->queue, apply_to_ids(bulk, ids, count, page_results));
    for (size_t i = 0; i < count && rc == 0; i++) {
        bulk->done += page_results[i] == 0;
        if (results)
            results[indexes[i]] = page_results[i];
    }
    return rc;
}

static bulk_action retry_with(jobq_queue *queue, unsigned flags)
{
    return (bulk_action){.queue = queue,
                         .update = {.action = JOBQ_UPDATE_DEAD_RETRY,
                                    .dry_run = flags & JOBQ_RETRY_DRY_RUN,
                                    .fresh = flags & JOBQ_RETRY_FRESH},
                         .checks_steps = !(flags & (JOBQ_RETRY_FRESH | JOBQ_RETRY_FORCE))};
}

static bulk_action deletion(jobq_queue *queue, bool dry_run)
{
    return (bulk_action){.queue = queue,
                         .update = {.action = JOBQ_UPDATE_DEAD_DELETE, .dry_run = dry_run}};
}

static int64_t update_by_ids(bulk_action bulk, const char *const *ids, size_t n, int *results)
{
    id_entry *list;
    int rc = 0;

    jobq__error_clear();
    list = mark_duplicates(ids, n);
    if (!list)
        return jobq__error_nomem();
    for (size_t position = 0; position < n && rc == 0;)
        rc = apply_to_next_ids(&bulk, list, n, &position, results);
    rc = rc < 0 ? rc : apply_to_flows(&bulk, list, n, results);
    jobq__free(list);
    return rc < 0 ? rc : bulk.done;
}

int64_t jobq_queue_retry_dead_ids(jobq_queue *queue, const char *const *ids, size_t n,
                                  unsigned flags, int *results)
{
    return update_by_ids(retry_with(queue, flags), ids, n, results);
}

int64_t jobq_queue_delete_ids(jobq_queue *queue, const char *const *ids, size_t n, unsigned states,
                              bool dry_run, int *results)
{
    if (!(states & JOBQ_STATE_BIT(JOBQ_DEAD)))
        return jobq__error_set(JOBQ_EINVAL, "only dead jobs can be deleted");
    return update_by_ids(deletion(queue, dry_run), ids, n, results);
}

int64_t jobq_queue_run_now(jobq_queue *queue, const char *const *ids, size_t n, bool dry_run,
                           int *results)
{
    (void)queue, (void)ids, (void)n, (void)dry_run, (void)results;
    return jobq__error_set(JOBQ_EINVAL, "the store cannot run a delayed job now");
}
