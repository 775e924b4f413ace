/* SPDX-License-Identifier: MIT
 *
 * Keeps the history within its budget, by evicting the oldest chunks of the largest queue.
 *
 * Reading the history's size is cheap, but finding the largest queue reads the totals of all
 * queues. To make that rare, a process that finds the budget exceeded frees a tenth of it.
 */
#include "core/metrics/history_budget.h"

#include "core/metrics/history.h"
#include "util/clock.h"
#include "util/rng.h"

enum {
    MEMORY_LIMIT_DIVISOR = 10,
    FREED_DIVISOR = 10,
    STEP_DIVISOR = 128,
    MIN_STEP_BYTES = 16 << 10,
    CHECK_INTERVAL_MS = 600000, /* so that a quiet store also notices a changed limit */
    EVICTION_MAX_MS = 1000      /* a worker starts no jobs meanwhile */
};

int64_t jobq__history_budget_bytes(const jobq__history_budget *budget)
{
    const int64_t bytes = budget->history_mb << 20;

    if (budget->memory_limit <= 0)
        return bytes;
    return jobq__min(bytes, budget->memory_limit / MEMORY_LIMIT_DIVISOR);
}

/* Returns about how much is added or evicted between two readings of the size. */
static int64_t step_bytes(const jobq__history_budget *budget)
{
    return jobq__max(jobq__history_budget_bytes(budget) / STEP_DIVISOR, MIN_STEP_BYTES);
}

/* ---- eviction -------------------------------------------------------------------------------- */

typedef struct {
    jobq__store *store;
    const jobq__history_budget *budget;
    jobq__queue_sizes sizes; /* less what this process has evicted since reading them */
    int64_t deadline_ms;     /* monotonic */
} eviction;

/* Returns the largest queue, or NULL if all are empty or the time is up. */
static jobq__queue_size *choose_queue(const eviction *run)
{
    jobq__queue_size *largest = NULL;

    if (jobq__clock_mono_ms() >= run->deadline_ms)
        return NULL;
    for (size_t i = 0; i < run->sizes.count; i++)
        if (run->sizes.queues[i].bytes > (largest ? largest->bytes : 0))
            largest = &run->sizes.queues[i];
    return largest;
}

/* Deletes some of the queue's oldest chunks, subtracts their size from *bytes_left, and appends the
 * change of the totals to `totals`. */
static int evict_from_queue(eviction *run, jobq__queue_size *queue, int64_t *bytes_left,
                            jobq__buf *totals)
{
    /* Among very many queues even the largest is small, and should keep its newest jobs. */
    const int64_t bytes = jobq__min(*bytes_left, queue->bytes / 2);
    jobq_activity_range range = {.kind = JOBQ__ACTIVITY_RECENT,
                                 .queue = queue->name,
                                 .weight = jobq__max(bytes / JOBQ__BYTES_PER_WEIGHT, 1),
                                 .out = &run->sizes.memory};
    const int rc = jobq__store_pop_activity(run->store, &range);

    if (rc < 0)
        return rc;
    if (!range.entries) /* another process was faster, or the totals are inexact */
        queue->bytes = 0;
    for (const jobq_activity *chunk = range.entries; chunk; chunk = chunk->next) {
        jobq__history_count_evicted(totals, chunk);
        queue->bytes -= chunk->weight * JOBQ__BYTES_PER_WEIGHT;
        *bytes_left -= chunk->weight * JOBQ__BYTES_PER_WEIGHT;
    }
    return 0;
}

static int evict_step(eviction *run, int64_t bytes)
{
    jobq__buf totals = {0};
    jobq__queue_size *queue;
    int rc = 0, write_rc;

    while (rc == 0 && bytes > 0 && (queue = choose_queue(run)) != NULL)
        rc = evict_from_queue(run, queue, &bytes, &totals);
    /* The chunks that were deleted before an error must be subtracted too. */
    write_rc = jobq__activity_write(run->store, &totals);
    return rc ? rc : write_rc;
}

/* The size is read before each step, because other processes may be evicting too. */
static int evict_down_to(eviction *run, int64_t target_bytes, int64_t now_ms)
{
    int rc = 0;

    while (rc == 0 && choose_queue(run)) {
        jobq_history history;

        rc = jobq__history_read_store_totals(run->store, now_ms, &history);
        if (rc < 0 || history.bytes <= target_bytes)
            break;
        rc = evict_step(run, jobq__min(history.bytes - target_bytes, step_bytes(run->budget)));
    }
    return rc;
}

static int evict_excess(jobq__history_budget *budget, jobq__store *store, int64_t now_ms)
{
    const int64_t max_bytes = jobq__history_budget_bytes(budget);
    eviction run = {.store = store, .budget = budget};
    int rc = jobq__history_read_queue_sizes(store, now_ms, &run.sizes);

    run.deadline_ms = jobq__clock_mono_ms() + EVICTION_MAX_MS;
    rc = rc ? rc : evict_down_to(&run, max_bytes - max_bytes / FREED_DIVISOR, now_ms);
    if (jobq__clock_mono_ms() >= run.deadline_ms) /* continue after the next write */
        budget->check_at_ms = 0;
    jobq__batch_free(&run.sizes.memory);
    return rc;
}

/* ---- checking -------------------------------------------------------------------------------- */

static bool is_check_due(const jobq__history_budget *budget, const jobq__store *store,
                         int64_t added_bytes, int64_t now_ms)
{
    /* A store may be full because its limit was lowered. */
    if (now_ms >= budget->check_at_ms || jobq__store_was_full(store))
        return true;
    /* Choosing at random gives one check per step, however many processes write. With a counter in
     * each, 50 workers could add 50 steps unnoticed, and then all evict at once. */
    return (int64_t)(jobq__rng_u64() % (uint64_t)step_bytes(budget)) < added_bytes;
}

int jobq__history_budget_enforce(jobq__history_budget *budget, jobq__store *store,
                                 int64_t added_bytes, int64_t now_ms)
{
    jobq_history stored;
    int64_t max_bytes;
    bool is_limited_by_memory;
    int rc;

    if (!is_check_due(budget, store, added_bytes, now_ms))
        return 0;
    rc = jobq__store_memory_limit(store, &budget->memory_limit);
    rc = rc ? rc : jobq__history_read_store_totals(store, now_ms, &stored);
    if (rc != 0)
        return rc;
    budget->check_at_ms = now_ms + CHECK_INTERVAL_MS;

    max_bytes = jobq__history_budget_bytes(budget);
    is_limited_by_memory = max_bytes < budget->history_mb << 20;
    if (stored.max_bytes != max_bytes || stored.is_limited_by_memory != is_limited_by_memory)
        rc = jobq__history_write_budget(store, now_ms, max_bytes, is_limited_by_memory);
    return rc == 0 && stored.bytes > max_bytes ? evict_excess(budget, store, now_ms) : rc;
}
