/* SPDX-License-Identifier: MIT
 *
 * The store has no total of its dead jobs' sizes. A check therefore lists them, newest first, and
 * adds them up. It needs no lock and stores nothing, so any number of workers may run one.
 */
#include "api/actions/dead_budget.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "api/inspect/list.h"
#include "core/metrics/history_budget.h"
#include "core/record/failure_hook.h"
#include "util/rng.h"

enum {
    BUDGET_MB = 32, /* the default of history_size, which users may set to 0 for other reasons */
    CHECKS_PER_BUDGET = 16,
    OVERHEAD_BYTES = 600, /* of a job's id, counters and entries in Redis's indexes */
    PAGE_SIZE = 200,

    /* These end a check early, because its worker starts no job meanwhile. */
    MAX_EXCESS_JOBS = 10000,
    MAX_OTHER_JOBS = 100000
};

bool jobq__dead_budget_applies(const jobq__store *store)
{
    return jobq__store_driver(store)->memory_limit != NULL;
}

/* `job` must be dead. It may have been read without its large body. */
static int64_t stored_bytes(const jobq_record *job)
{
    size_t bytes = OVERHEAD_BYTES + job->header.n + job->body.n + job->omitted_bytes +
                   job->error.n + job->stored_result.n;

    for (size_t i = 0; i < job->history_count; i++)
        bytes += job->history[i].n;
    return (int64_t)bytes;
}

static bool is_plain_failure(const jobq_record *job)
{
    return job->state == JOBQ_DEAD && job->reason != JOBQ_REASON_CANCELLED && !job->tracked &&
           job->dedup_ms == 0 && !job->journaled && !job->has_attachments;
}

static jobq_list_params dead_listing(jobq_slice queue, size_t limit)
{
    return (jobq_list_params){.queue = queue,
                              .state = JOBQ_DEAD,
                              .reason = JOBQ_REASON_ANY_FAILURE,
                              .limit = limit,
                              .omits_large = true};
}

/* ---- whether a check is due ------------------------------------------------------------------ */

/* Choosing at random gives one check per step, however many processes fail jobs and however soon
 * they exit. The failed job may not be stored yet, so the newest dead job stands in for it. */
static int is_due_after_failure(jobq__store *store, jobq_slice queue, int64_t budget_bytes,
                                bool *is_due_out)
{
    const uint64_t step_bytes = (uint64_t)(budget_bytes / CHECKS_PER_BUDGET) + 1;
    jobq_batch newest = {0};
    jobq_list_params listing = dead_listing(queue, /* limit */ 1);
    int rc;

    listing.out = &newest;
    rc = jobq__store_list(store, &listing);
    if (rc == 0 && newest.first)
        *is_due_out = (int64_t)(jobq__rng_u64() % step_bytes) < stored_bytes(newest.first);
    jobq__batch_free(&newest);
    return rc;
}

/* A full server accepts no jobs, so none would fail and cause a check. */
static int is_due_at_start(jobq__store *store, bool *is_due_out)
{
    jobq_batch findings = {0};
    jobq_diagnose_params params = {.out = &findings, .memory_only = true};
    const int rc = jobq__store_diagnose(store, &params);

    if (rc == 0)
        *is_due_out = params.findings != NULL;
    jobq__batch_free(&findings);
    return rc;
}

/* ---- finding the excess ---------------------------------------------------------------------- */

typedef struct {
    jobq__expendable_jobs *expendable;
    int64_t budget_bytes, newer_bytes, other_jobs;
    jobq__string_set *excess;
} check;

static bool allows(jobq__string_set *set, jobq_slice value)
{
    return set->count == 0 || jobq__string_set_has(set, value);
}

static bool is_expendable(jobq__expendable_jobs *expendable, const jobq_record *job)
{
    const jobq_slice prefix = expendable->name_prefix;
    const int64_t keep_ms = job->keep_until_ms ? job->keep_until_ms - job->died_at_ms : 0;

    return is_plain_failure(job) && keep_ms == expendable->keep_dead_ms &&
           job->name.n >= prefix.n && (!prefix.n || !memcmp(job->name.p, prefix.p, prefix.n)) &&
           allows(&expendable->queues, job->queue) && allows(&expendable->names, job->name);
}

/* Returns 1 to end the check. */
static int measure_page(void *context, const jobq_batch *page)
{
    check *run = context;
    int rc = 0;

    for (const jobq_record *job = page->first; job && rc == 0; job = job->next) {
        const int64_t bytes = stored_bytes(job);
        /* Such a job cannot stay in any case, and must not displace all the older ones. */
        const bool is_too_large = bytes > run->budget_bytes;

        if (!is_expendable(run->expendable, job)) {
            run->other_jobs++;
            continue;
        }
        run->newer_bytes += is_too_large ? 0 : bytes;
        if (is_too_large || run->newer_bytes > run->budget_bytes)
            rc = jobq__string_set_add(run->excess, job->id);
    }
    return rc < 0 ? rc : run->excess->count >= MAX_EXCESS_JOBS || run->other_jobs >= MAX_OTHER_JOBS;
}

int jobq__dead_budget_find_excess(jobq__store *store, jobq_slice failed_queue,
                                  jobq__expendable_jobs *expendable, jobq__string_set *ids_out)
{
    const jobq_slice all_queues = {0};
    jobq__history_budget budget = {.history_mb = BUDGET_MB};
    check run = {.expendable = expendable, .excess = ids_out};
    bool is_due = false;
    int rc;

    if (!jobq__dead_budget_applies(store))
        return 0;
    rc = jobq__store_memory_limit(store, &budget.memory_limit);
    if (rc < 0)
        return rc;
    run.budget_bytes = jobq__history_budget_bytes(&budget);
    rc = failed_queue.p ? is_due_after_failure(store, failed_queue, run.budget_bytes, &is_due)
                        : is_due_at_start(store, &is_due);
    if (rc == 0 && is_due)
        rc = jobq__list_each_page(store, dead_listing(all_queues, PAGE_SIZE), measure_page, &run);
    return rc < 0 ? rc : 0;
}

/* ---- discarding ------------------------------------------------------------------------------ */

typedef struct {
    jobq__store *store;
    jobq__string_set *ids;
    bool needs_hooks;
    jobq__string_set visited_queues; /* whose failure hooks have been read */
    jobq__string_set unreported;     /* the ids of the jobs that stay for their hooks */
    int64_t deleted;
} discarding;

/* Workers such as Laravel's queue:work run no hooks, which would then wait for a day. */
static int visit_hooks(void *context, const jobq_batch *page)
{
    discarding *run = context;
    jobq_slice hook_ids[PAGE_SIZE];
    int results[PAGE_SIZE], rc = 0;
    jobq_update_params update = {.action = JOBQ_UPDATE_DELETE,
                                 .states = JOBQ_STATE_BIT(JOBQ_READY),
                                 .ids = hook_ids,
                                 .results = results};
    jobq__arena arena = {0};

    for (const jobq_record *hook = page->first; hook && rc == 0; hook = hook->next) {
        jobq__dead_job job = {0};

        if (!jobq__failure_hook_read(hook->body, &arena, &job) ||
            !jobq__string_set_has(run->ids, job.id))
            continue;
        if (run->needs_hooks)
            rc = jobq__string_set_add(&run->unreported, job.id);
        else if (update.count < PAGE_SIZE)
            hook_ids[update.count++] = hook->id;
    }
    jobq__arena_free(&arena);
    return rc == 0 && update.count > 0 ? jobq__store_update_jobs(run->store, &update) : rc;
}

static int visit_hooks_of_queue(discarding *run, jobq_slice queue)
{
    /* In the order in which a hook passes them, so that one that moves on is not missed. */
    static const uint8_t states[] = {JOBQ_DELAYED, JOBQ_READY, JOBQ_RESERVED};
    char name[JOBQ__QUEUE_SIZE + 1];
    jobq_list_params listing = {.limit = PAGE_SIZE};
    int rc;

    if (queue.n >= JOBQ__QUEUE_SIZE || jobq__string_set_has(&run->visited_queues, queue))
        return 0;
    listing.queue = jobq__failure_hook_queue(name, queue);
    rc = jobq__string_set_add(&run->visited_queues, queue);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(states) && rc == 0; i++) {
        listing.state = states[i];
        rc = jobq__list_each_page(run->store, listing, visit_hooks, run);
    }
    return rc;
}

/* The store skips a job that has been retried since it was read. */
static int delete_page(discarding *run, const jobq_batch *page)
{
    jobq_slice ids[PAGE_SIZE];
    int64_t fences[PAGE_SIZE];
    int results[PAGE_SIZE], rc;
    jobq_update_params update = {.action = JOBQ_UPDATE_DELETE,
                                 .states = JOBQ_STATE_BIT(JOBQ_DEAD),
                                 .only_plain = true,
                                 .ids = ids,
                                 .fences = fences,
                                 .results = results};

    for (const jobq_record *job = page->first; job && update.count < PAGE_SIZE; job = job->next) {
        if (!is_plain_failure(job) || jobq__string_set_has(&run->unreported, job->id))
            continue;
        fences[update.count] = job->fence;
        ids[update.count++] = job->id;
    }
    rc = update.count > 0 ? jobq__store_update_jobs(run->store, &update) : 0;
    for (size_t i = 0; i < update.count && rc == 0; i++)
        run->deleted += results[i] == 0;
    return rc;
}

int jobq__dead_budget_discard(jobq__store *store, jobq__string_set *ids, bool needs_hooks,
                              int64_t *deleted_out)
{
    discarding run = {.store = store, .ids = ids, .needs_hooks = needs_hooks};
    int rc = 0;

    jobq__string_set_sort(ids);
    for (size_t done = 0; done < ids->count && rc == 0; done += PAGE_SIZE) {
        const size_t count = (size_t)jobq__min((int64_t)(ids->count - done), PAGE_SIZE);
        jobq_batch page = {0};

        rc = jobq__store_find_many(store, ids->items + done, count, /* omits_large */ true, &page);
        for (const jobq_record *job = page.first; job && rc == 0; job = job->next)
            rc = visit_hooks_of_queue(&run, job->queue);
        rc = rc ? rc : delete_page(&run, &page);
        jobq__batch_free(&page);
    }
    jobq__string_set_free(&run.visited_queues);
    jobq__string_set_free(&run.unreported);
    if (rc == 0)
        *deleted_out = run.deleted;
    return rc;
}
