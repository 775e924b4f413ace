/* SPDX-License-Identifier: MIT
 *
 * Keeps a worker with very many queues fast, by letting it ignore the idle ones. The queues that it
 * does fetch from are called active. With up to 64 queues, all are always active. With more,
 * exchange.c calls jobq__active_select before each fetch, which takes these steps:
 *
 * 1. Ask the store which queues have work, or reuse a recent answer. `watch` holds the sorted queue
 *    names and the answer.
 * 2. Set `selected` for those queues, and for one more per second, round robin. Other modules have
 *    already set it for the queues that they still need.
 * 3. Make the selected and the paused queues active, and all others inactive.
 * 4. List the names of the active queues for the fetch.
 *
 * Each queue has an internal "hook queue", whose jobs run the `failed` callbacks of dead jobs. A
 * paused queue is not fetched from. It stays active so that its hook queue and its timers are still
 * served.
 *
 * `i` and `index` are positions in scheduler->queues.
 */
#include "worker/scheduler/active.h"

#include <stdlib.h>
#include <string.h>

#include "driver/watch.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/hash.h"

enum {
    MAX_UNWATCHED_QUEUES = 64,
    /* An answer that took the store at least SLOW_ANSWER_MS is reused for REUSE_FACTOR times its
     * duration, unless a fetch empties the queues first. */
    SLOW_ANSWER_MS = 2,
    REUSE_FACTOR = 10,
    MAX_REUSE_MS = 100,
    ROTATION_INTERVAL_MS = 1000, /* see select_round_robin */
    MAX_ROTATIONS_PER_FETCH = 10
};
_Static_assert((int)JOBQ__WEIGHTS_MAX <= (int)MAX_UNWATCHED_QUEUES,
               "weights.c needs all queues to be active");

int jobq__active_init(jobq__scheduler *scheduler, const jobq_slice *hook_queues)
{
    const size_t n = scheduler->worker->queue_count + 1; /* never 0 */
    jobq__active *active = scheduler->active;

    *active = (jobq__active){.indexes = jobq__zalloc(n * sizeof(size_t)),
                             .since_ms = jobq__zalloc(n * sizeof(int64_t)),
                             .queues = jobq__zalloc(n * sizeof(jobq_slice)),
                             .hook_queues = jobq__zalloc(n * sizeof(jobq_slice)),
                             .is_watching = scheduler->worker->queue_count > MAX_UNWATCHED_QUEUES,
                             .watch = {.worker = scheduler->id,
                                       .queues = jobq__zalloc(2 * n * sizeof(jobq_slice)),
                                       .has_work = jobq__zalloc(2 * n * sizeof(bool))},
                             .queue_indexes = jobq__zalloc(2 * n * sizeof(size_t)),
                             .selected = jobq__zalloc(n * sizeof(bool)),
                             .all_hook_queues = hook_queues,
                             .rotation = (size_t)scheduler->now_ms, /* differs after a restart */
                             .rotated_ms = scheduler->now_ms};
    if (!active->indexes || !active->since_ms || !active->queues || !active->hook_queues ||
        !active->watch.queues || !active->watch.has_work || !active->queue_indexes ||
        !active->selected)
        return jobq__error_nomem();
    return 0;
}

void jobq__active_free(jobq__scheduler *scheduler)
{
    jobq__active *active = scheduler->active;

    jobq__free(active->indexes);
    jobq__free(active->since_ms);
    jobq__free(active->queues);
    jobq__free(active->hook_queues);
    jobq__free((void *)active->watch.queues);
    jobq__free(active->watch.has_work);
    jobq__free(active->queue_indexes);
    jobq__free(active->selected);
}

/* ---- the lists ------------------------------------------------------------------------------- */

/* Returns the first position from `start` on that has the value, or `count`. */
static size_t find_flag(const bool *flags, bool value, size_t start, size_t count)
{
    const bool *found = memchr(flags + start, value, count - start);

    return found ? (size_t)(found - flags) : count;
}

size_t jobq__active_find(const jobq__scheduler *scheduler, jobq_slice name)
{
    const jobq__active *active = scheduler->active;
    const size_t k = jobq__watch_find(&active->watch, name);

    return k < active->watch.count ? active->queue_indexes[k] : SIZE_MAX;
}

void jobq__active_add(jobq__scheduler *scheduler, size_t index)
{
    jobq__active *active = scheduler->active;
    size_t k;

    /* A since_ms of 0 means inactive. */
    if (active->since_ms[index])
        return;
    active->since_ms[index] = scheduler->now_ms > 0 ? scheduler->now_ms : 1;

    /* Insert the index in ascending order, which is the order of priority. */
    for (k = active->count++; k > 0 && active->indexes[k - 1] > index; k--)
        active->indexes[k] = active->indexes[k - 1];
    active->indexes[k] = index;
}

static void build_fetch_lists(jobq__scheduler *scheduler)
{
    jobq__active *active = scheduler->active;

    active->queue_count = active->hook_count = 0;
    for (size_t k = 0; k < active->count; k++) {
        const size_t i = active->indexes[k];

        if (!active->paused[i])
            active->queues[active->queue_count++] = scheduler->queues[i];
        active->hook_queues[active->hook_count++] = active->all_hook_queues[i];
    }
}

/* Makes the selected queues active, clears the selection, and rebuilds the lists for a fetch. A
 * fetch needs at least one queue, so the first unpaused one is activated if there is no other. */
static void activate_selected(jobq__scheduler *scheduler)
{
    jobq__active *active = scheduler->active;
    const size_t n = scheduler->worker->queue_count;
    const size_t first_unpaused = find_flag(active->paused, false, 0, n);

    for (size_t i = find_flag(active->selected, true, 0, n); i < n;
         i = find_flag(active->selected, true, i + 1, n)) {
        active->selected[i] = false;
        jobq__active_add(scheduler, i);
    }
    build_fetch_lists(scheduler);
    if (active->queue_count == 0 && first_unpaused < n) {
        jobq__active_add(scheduler, first_unpaused);
        build_fetch_lists(scheduler);
    }
}

static void deactivate_unselected(jobq__active *active)
{
    size_t count = 0;

    for (size_t k = 0; k < active->count; k++) {
        const size_t i = active->indexes[k];

        if (active->selected[i] || active->paused[i])
            active->indexes[count++] = i;
        else
            active->since_ms[i] = 0;
    }
    active->count = count;
}

/* Builds the sorted list of queue names to ask the store about, a hash by which the driver
 * recognizes an unchanged list, and the map from each name back to its queue. */
static void build_watch(jobq__scheduler *scheduler)
{
    jobq__active *active = scheduler->active;
    jobq_watch *watch = &active->watch;
    jobq_slice *names = (jobq_slice *)watch->queues;

    watch->count = 0;
    for (size_t i = 0; i < scheduler->worker->queue_count; i++) {
        names[watch->count++] = active->all_hook_queues[i];
        if (!active->paused[i])
            names[watch->count++] = scheduler->queues[i];
    }
    qsort(names, watch->count, sizeof(*names), jobq__compare_slices);

    watch->hash = JOBQ__HASH64_START;
    for (size_t k = 0; k < watch->count; k++)
        watch->hash = jobq__hash64(jobq__hash64(watch->hash, names[k].p, names[k].n), "\n", 1);
    for (size_t i = 0; i < scheduler->worker->queue_count; i++) {
        active->queue_indexes[jobq__watch_find(watch, active->all_hook_queues[i])] = i;
        if (!active->paused[i])
            active->queue_indexes[jobq__watch_find(watch, scheduler->queues[i])] = i;
    }
    active->reuse_until_ms = 0;
}

void jobq__active_set_pauses(jobq__scheduler *scheduler, const bool *paused)
{
    jobq__active *active = scheduler->active;

    active->paused = paused;
    if (active->is_watching)
        build_watch(scheduler);
    for (size_t i = 0; i < scheduler->worker->queue_count; i++)
        active->selected[i] = paused[i] || !active->is_watching;
    activate_selected(scheduler);
}

/* ---- watching -------------------------------------------------------------------------------- */

/* Selects one more queue for each second that has passed, whether or not it has work. Even idle
 * queues must be active now and then. If the store's clock was once ahead, a queue's timer (for a
 * schedule, for example) may be set too late, and only active queues get their timers corrected
 * (coordination.c). */
static void select_round_robin(jobq__scheduler *scheduler)
{
    jobq__active *active = scheduler->active;
    int64_t rotations = jobq__min((scheduler->now_ms - active->rotated_ms) / ROTATION_INTERVAL_MS,
                                  MAX_ROTATIONS_PER_FETCH);

    for (; rotations > 0; rotations--) {
        active->selected[active->rotation++ % scheduler->worker->queue_count] = true;
        active->rotated_ms = scheduler->now_ms;
    }
}

/* Updates watch->has_work, unless the previous answer can be reused. `is_fetch` is true before a
 * fetch from the ordinary queues, and only then are answers reused. Returns 0 or an error code. */
static int ask_store(jobq__scheduler *scheduler, bool is_fetch)
{
    jobq__active *active = scheduler->active;
    jobq_watch *watch = &active->watch;
    const int64_t start_ms = jobq__clock_mono_ms();
    int64_t duration_ms;
    int rc;

    active->is_reused = is_fetch && start_ms < active->reuse_until_ms;
    if (active->is_reused)
        return 0;

    active->reuse_until_ms = 0;
    active->is_from_wait = false;
    /* During an outage, assume that all queues have work. If this extra call failed, the worker
     * would skip the next one, which stores the outcomes of its finished jobs. */
    if (scheduler->input.outage.failures > 0) {
        memset(watch->has_work, true, watch->count * sizeof(bool));
        return 0;
    }

    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    rc = jobq__store_watch(scheduler->store, watch);
    duration_ms = jobq__clock_mono_ms() - start_ms;
    if (rc == 0 && is_fetch && duration_ms >= SLOW_ANSWER_MS)
        active->reuse_until_ms =
            start_ms + duration_ms + jobq__min(REUSE_FACTOR * duration_ms, MAX_REUSE_MS);
    return rc;
}

int jobq__active_select(jobq__scheduler *scheduler, bool is_fetch)
{
    jobq__active *active = scheduler->active;
    const bool *has_work = active->watch.has_work;
    const size_t n = active->watch.count;
    const int rc = ask_store(scheduler, is_fetch);

    if (rc < 0)
        return rc;

    for (size_t k = find_flag(has_work, true, 0, n); k < n; k = find_flag(has_work, true, k + 1, n))
        active->selected[active->queue_indexes[k]] = true;
    if (is_fetch)
        select_round_robin(scheduler);
    deactivate_unselected(active);
    activate_selected(scheduler);
    return 0;
}

/* Discards the store's answer after a fetch that has emptied the active queues. An answer that came
 * from jobq__active_wait is discarded after any fetch. */
void jobq__active_record_fetch(jobq__scheduler *scheduler, size_t fetched)
{
    jobq__active *active = scheduler->active;

    if (scheduler->input.fetch.store_empty || active->is_from_wait)
        active->reuse_until_ms = 0;
    /* An inactive queue may have received a job since the reused answer, so the worker must fetch
     * again before it treats all queues as empty. */
    if (active->is_reused && fetched == 0)
        scheduler->input.fetch.store_empty = false;
}

/* Blocks until a queue has work, and returns as jobq__store_wait does. If the wait also reports
 * which queues have work (watch.is_due), the next fetch uses that answer instead of asking. */
int jobq__active_wait(jobq__scheduler *scheduler, jobq_wait params)
{
    jobq__active *active = scheduler->active;
    int rc;

    params.watch = &active->watch;
    active->watch.is_due = false;
    rc = jobq__store_wait(scheduler->store, &params);
    active->is_from_wait = rc == JOBQ_WAIT_JOBS && active->watch.is_due;
    active->reuse_until_ms = active->is_from_wait ? jobq__clock_mono_ms() + MAX_REUSE_MS : 0;
    return rc;
}
