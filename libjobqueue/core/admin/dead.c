/* SPDX-License-Identifier: MIT
 *
 * Lists, retries and deletes dead jobs. Each job is changed atomically, so an interrupted bulk
 * operation can safely be repeated.
 */
#include "core/admin/list.h"
#include "core/job/retry.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/str.h"

#include <stdlib.h>
#include <string.h>

enum { PAGE = 500 };

static int check_reason(const char *name, uint8_t *reason_out)
{
    int reason = name ? jobq__reason_parse(name) : 0;

    if (name && !reason)
        return jobq__error_invalid(
            "reason",
            "reason must be attempts_exhausted, timed_out, crashed, deadline_passed, expired, "
            "undecodable, unknown_name, unsupported_version, failed_by_handler, not_retryable, "
            "cancelled or released_too_often, got \"%.64s\"",
            name);
    *reason_out = (uint8_t)reason;
    return 0;
}

static int check_filter(const jobq_filter *f)
{
    int rc = 0;

    if (f->size != sizeof(*f))
        return jobq__error_set(JOBQ_EINVAL,
                               "filter: size must be sizeof(jobq_filter) = %zu, got %zu",
                               sizeof(*f), f->size);
    if (f->older_than_ms < 0)
        return jobq__error_invalid("older_than",
                                   "older_than must be 0 or more seconds, got %lld ms",
                                   (long long)f->older_than_ms);
    if (f->queue)
        rc = jobq__check_queue(f->queue, strlen(f->queue));
    if (rc == 0 && f->name)
        rc = jobq__check_name(f->name, strlen(f->name));
    return rc;
}

/* A NULL filter matches all dead jobs. */
static int build_listing(const jobq_filter *filter, size_t limit, jobq_list_params *l)
{
    int rc;

    *l = (jobq_list_params){.state = JOBQ_DEAD, .limit = limit};
    if (!filter)
        return 0;
    rc = check_filter(filter);
    if (rc == 0)
        rc = check_reason(filter->reason, &l->reason);
    l->queue = jobq__slice_text(filter->queue);
    l->name = jobq__slice_text(filter->name);
    l->older_than_ms = filter->older_than_ms;
    return rc;
}

int jobq_queue_dead(jobq_queue *queue, const jobq_filter *filter, size_t limit, const char *after,
                    jobq_list **list_out)
{
    jobq_list_params l;
    int rc;

    jobq__error_clear();
    rc = jobq__list_check(limit);
    rc = rc < 0 ? rc : build_listing(filter, limit, &l);
    if (rc < 0)
        return rc;
    l.after = jobq__slice_text(after);
    return jobq__list_load(queue, &l, list_out);
}

/* ---- retrying and deleting ------------------------------------------------------------------- */

typedef struct {
    jobq_queue *queue;
    int action;
    bool dry_run;
    int64_t done, skipped;
    char conflict[JOBQ__ID_SIZE]; /* the first job whose unique key was held */
} bulk_action;

int jobq_selection_check(bool has_ids, size_t id_count, bool has_filter)
{
    jobq__error_clear();
    if (has_ids && id_count == 0)
        return jobq__error_set(JOBQ_EINVAL,
                               "ids: the list is empty; omit it to select by a filter");
    if (has_ids && has_filter)
        return jobq__error_set(JOBQ_EINVAL, "specify either ids or a filter, not both");
    if (!has_ids && !has_filter)
        return jobq__error_set(
            JOBQ_EINVAL,
            "specify ids, a filter (queue, name, reason or age), or the option \"all\"");
    return 0;
}

static int check_action(int action)
{
    if (action == JOBQ_DEAD_RETRY || action == JOBQ_DEAD_FORGET)
        return 0;
    return jobq__error_set(JOBQ_EINVAL,
                           "action must be JOBQ_DEAD_RETRY or JOBQ_DEAD_FORGET, got %d", action);
}

/* Applies the action to a page of ids in one store call, writing one code per id to `results`. */
static int apply_to_ids(jobq_queue *queue, int action, const jobq_slice *ids, size_t n,
                        bool dry_run, int *results)
{
    jobq_update_dead_params m = {.action = action == JOBQ_DEAD_RETRY ? JOBQ_UPDATE_DEAD_RETRY
                                                                     : JOBQ_UPDATE_DEAD_DELETE,
                                 .dry_run = dry_run,
                                 .ids = ids,
                                 .count = n,
                                 .results = results};

    return jobq__queue_count_error(queue, jobq__store_update_dead(queue->store, &m));
}

/* An id and its index in the caller's list. */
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
    id_entry *list = jobq__zalloc((n ? n : 1) * sizeof(*list));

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

/* Processes one page of ids starting at *at, and advances *at. */
static int apply_to_next_ids(bulk_action *m, const id_entry *list, size_t n, size_t *at,
                             int *results)
{
    jobq_slice ids[PAGE];
    int page_results[PAGE];
    size_t indexes[PAGE], count = 0;
    int rc;

    for (; *at < n && count < PAGE; ++*at) {
        if (!list[*at].duplicate) {
            indexes[count] = *at;
            ids[count++] = jobq__slice_text(list[*at].id);
        } else if (results) {
            results[*at] = 0;
        }
    }
    rc = apply_to_ids(m->queue, m->action, ids, count, m->dry_run, page_results);
    for (size_t i = 0; i < count && rc == 0; i++) {
        m->done += page_results[i] == 0;
        if (results)
            results[indexes[i]] = page_results[i];
    }
    return rc;
}

int64_t jobq_queue_resolve_dead_ids(jobq_queue *queue, int action, const char *const *ids, size_t n,
                                    bool dry_run, int *results)
{
    bulk_action m = {.queue = queue, .action = action, .dry_run = dry_run};
    id_entry *list;
    int rc;

    jobq__error_clear();
    if ((rc = check_action(action)) < 0)
        return rc;
    list = mark_duplicates(ids, n);
    if (!list)
        return jobq__error_nomem();
    for (size_t at = 0; at < n && rc == 0;)
        rc = apply_to_next_ids(&m, list, n, &at, results);
    jobq__free(list);
    return rc < 0 ? rc : m.done;
}

static int apply_to_page(bulk_action *m, const jobq_batch *batch)
{
    jobq_slice ids[PAGE];
    int results[PAGE];
    size_t n = 0;
    int rc;

    for (const jobq_record *r = batch->first; r && n < PAGE; r = r->next)
        ids[n++] = r->id;
    rc = apply_to_ids(m->queue, m->action, ids, n, m->dry_run, results);
    for (size_t i = 0; i < n && rc == 0; i++) {
        m->done += results[i] == 0;
        /* JOBQ_ENOTFOUND is not counted: another client has already handled that job. */
        m->skipped += results[i] == JOBQ_EEXISTS || results[i] == JOBQ_ELIMIT;
        if (results[i] == JOBQ_EEXISTS && !m->conflict[0] && ids[i].n < sizeof(m->conflict))
            memcpy(m->conflict, ids[i].p, ids[i].n);
    }
    return rc;
}

/* Pages run from newest to oldest, so a retried job that fails again is not visited twice. */
static int apply_to_all_pages(bulk_action *m, jobq_list_params *l,
                              int (*progress)(void *payload, int64_t done), void *payload)
{
    jobq_batch batch = {0}, previous = {0};
    int rc;

    l->keys_only = true;
    do {
        jobq_batch old = previous;

        previous = batch; /* the cursor points into this batch */
        batch = old;
        jobq__batch_reset(&batch);
        /* cppcheck-suppress autoVariables ; read inside of this function only */
        l->out = &batch;
        l->next = (jobq_slice){0};
        rc = jobq__queue_count_error(m->queue, jobq__store_list(m->queue->store, l));
        rc = rc < 0 ? rc : apply_to_page(m, &batch);
        l->after = l->next;
        if (rc == 0 && progress && progress(payload, m->done) != 0)
            rc = jobq__error_set(JOBQ_ECALLBACK, "stopped by the caller after %lld job%s",
                                 (long long)m->done, jobq__plural(m->done));
    } while (rc == 0 && l->after.p);
    jobq__batch_free(&batch);
    jobq__batch_free(&previous);
    return rc;
}

int64_t jobq_queue_resolve_dead(jobq_queue *queue, int action, const jobq_filter *filter,
                                bool dry_run, int64_t *skipped_out,
                                int (*progress)(void *payload, int64_t done), void *payload)
{
    bulk_action m = {.queue = queue, .action = action, .dry_run = dry_run};
    jobq_list_params l;
    int rc;

    jobq__error_clear();
    rc = check_action(action);
    rc = rc < 0 ? rc : build_listing(filter, PAGE, &l);
    rc = rc < 0 ? rc : apply_to_all_pages(&m, &l, progress, payload);
    if (rc < 0)
        return rc;
    if (skipped_out)
        *skipped_out = m.skipped;
    else if (m.conflict[0])
        return jobq_queue_partial_error(queue, &(const char *){m.conflict}, 1,
                                        &(int){JOBQ_EEXISTS});
    jobq__error_clear();
    return m.done;
}
