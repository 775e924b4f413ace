/* SPDX-License-Identifier: MIT
 *
 * jobq__active_select takes these steps:
 *
 * 1. Ask the store which queues have work. The answer is one flag in watch.has_work for each name
 *    in watch.queues.
 * 2. Set `selected` for those queues, and for one more per second, round robin. The caller has
 *    already selected some, such as the queues of jobs that have just ended.
 * 3. Make the selected and the paused queues active, and all others inactive.
 * 4. List the names of the active queues for the fetch.
 */
#include "worker/engine/fetch/active.h"

#include <stdlib.h>
#include <string.h>

#include "driver/common/watch.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/hash.h"

enum {
    MAX_UNWATCHED_QUEUES = 64,
    SLOW_ANSWER_MS = 2, /* faster answers are not reused */
    REUSE_FACTOR = 10,  /* a slow answer is reused for this many times its duration */
    MAX_REUSE_MS = 100,
    ROTATION_INTERVAL_MS = 1000, /* see select_round_robin */
    MAX_ROTATIONS_PER_FETCH = 10
};
_Static_assert((int)JOBQ__WEIGHTS_MAX <= (int)MAX_UNWATCHED_QUEUES,
               "weights.c needs all queues to be active");

int jobq__active_init(jobq__engine *engine, const jobq_slice *hook_queues)
{
    const size_t n = engine->worker->queue_count + 1; /* avoids allocating 0 bytes */
    const size_t max_watched = 2 * n;                 /* each queue and its hook queue */
    jobq__active *active = engine->active;

    *active = (jobq__active){.indexes = jobq__zalloc(n * sizeof(size_t)),
                             .since_ms = jobq__zalloc(n * sizeof(int64_t)),
                             .queues = jobq__zalloc(n * sizeof(jobq_slice)),
                             .hook_queues = jobq__zalloc(n * sizeof(jobq_slice)),
                             .is_watching = engine->worker->queue_count > MAX_UNWATCHED_QUEUES,
                             .watch = {.worker = engine->id,
                                       .queues = jobq__zalloc(max_watched * sizeof(jobq_slice)),
                                       .has_work = jobq__zalloc(max_watched * sizeof(bool))},
                             .watch_to_queue = jobq__zalloc(max_watched * sizeof(size_t)),
                             .selected = jobq__zalloc(n * sizeof(bool)),
                             .all_hook_queues = hook_queues,
                             .rotation = (size_t)engine->now_ms, /* differs after a restart */
                             .rotated_ms = engine->now_ms};
    if (!active->indexes || !active->since_ms || !active->queues || !active->hook_queues ||
        !active->watch.queues || !active->watch.has_work || !active->watch_to_queue ||
        !active->selected)
        return jobq__error_nomem();
    return 0;
}

void jobq__active_free(jobq__engine *engine)
{
    jobq__active *active = engine->active;

    jobq__free(active->indexes);
    jobq__free(active->since_ms);
    jobq__free(active->queues);
    jobq__free(active->hook_queues);
    jobq__free((void *)active->watch.queues);
    jobq__free(active->watch.has_work);
    jobq__free(active->watch_to_queue);
    jobq__free(active->selected);
}

/* ---- the lists ------------------------------------------------------------------------------- */

/* Returns the first position from `start` on that has the value, or `count`. With thousands of
 * queues and few flags set, memchr is much faster than testing each flag. */
static size_t find_flag(const bool *flags, bool value, size_t start, size_t count)
{
    const bool *found = memchr(flags + start, value ? 1 : 0, count - start);

    return found ? (size_t)(found - flags) : count;
}

size_t jobq__active_find(const jobq__engine *engine, jobq_slice name)
{
    const jobq__active *active = engine->active;
    const size_t position = jobq__watch_find(&active->watch, name);

    return position < active->watch.count ? active->watch_to_queue[position] : SIZE_MAX;
}

void jobq__active_add(jobq__engine *engine, size_t index)
{
    jobq__active *active = engine->active;
    size_t k;

    if (jobq__active_contains(engine, index))
        return;
    /* The time must not be 0, which marks an inactive queue. */
    active->since_ms[index] = engine->now_ms > 0 ? engine->now_ms : 1;

    /* Insert the index in ascending order, which is the order of priority. */
    for (k = active->count++; k > 0 && active->indexes[k - 1] > index; k--)
        active->indexes[k] = active->indexes[k - 1];
    active->indexes[k] = index;
}

static void build_fetch_lists(jobq__engine *engine)
{
    jobq__active *active = engine->active;

    active->queue_count = active->hook_count = 0;
    for (size_t k = 0; k < active->count; k++) {
        const size_t i = active->indexes[k];

        if (!active->paused[i])
            active->queues[active->queue_count++] = engine->queues[i];
        active->hook_queues[active->hook_count++] = active->all_hook_queues[i];
    }
}

/* Also clears the selection. */
static void activate_selected(jobq__engine *engine)
{
    jobq__active *active = engine->active;
    const size_t n = engine->worker->queue_count;
    const size_t first_unpaused = find_flag(active->paused, false, 0, n);

    for (size_t i = find_flag(active->selected, true, 0, n); i < n;
         i = find_flag(active->selected, true, i + 1, n)) {
        active->selected[i] = false;
        jobq__active_add(engine, i);
    }
    build_fetch_lists(engine);
    if (active->queue_count == 0 && first_unpaused < n) {
        jobq__active_add(engine, first_unpaused);
        build_fetch_lists(engine);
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
            active->since_ms[i] = 0; /* inactive */
    }
    active->count = count;
}

static uint64_t hash_names(const jobq_slice *names, size_t count)
{
    uint64_t hash = JOBQ__HASH64_START;

    for (size_t i = 0; i < count; i++)
        hash = jobq__hash64(jobq__hash64(hash, names[i].p, names[i].n), "\n", 1);
    return hash;
}

static void discard_answer(jobq__active *active)
{
    active->reuse_until_ms = 0;
}

static void build_watch(jobq__engine *engine)
{
    jobq__active *active = engine->active;
    jobq_watch *watch = &active->watch;
    jobq_slice *names = (jobq_slice *)watch->queues; /* const only for the driver */

    watch->count = 0;
    for (size_t i = 0; i < engine->worker->queue_count; i++) {
        names[watch->count++] = active->all_hook_queues[i];
        if (!active->paused[i])
            names[watch->count++] = engine->queues[i];
    }
    qsort(names, watch->count, sizeof(*names), jobq__compare_slices);
    watch->hash = hash_names(names, watch->count); /* lets the driver recognize an unchanged list */

    for (size_t i = 0; i < engine->worker->queue_count; i++) {
        active->watch_to_queue[jobq__watch_find(watch, active->all_hook_queues[i])] = i;
        if (!active->paused[i])
            active->watch_to_queue[jobq__watch_find(watch, engine->queues[i])] = i;
    }
    discard_answer(active);
}

void jobq__active_set_pauses(jobq__engine *engine, const bool *paused)
{
    jobq__active *active = engine->active;

    active->paused = paused;
    if (active->is_watching)
        build_watch(engine);
    for (size_t i = 0; i < engine->worker->queue_count; i++)
        active->selected[i] = paused[i] || !active->is_watching;
    activate_selected(engine);
}

/* ---- watching -------------------------------------------------------------------------------- */

/* Selects one more queue for each second that has passed, whether or not it has work.
 *
 * Suppose that the store's clock was a day ahead when a schedule's timer was set. After the clock
 * is corrected, the store reports no work in that queue for a day. The worker repairs such a
 * timer, but only in an active queue, so every queue must be active now and then. */
static void select_round_robin(jobq__engine *engine)
{
    jobq__active *active = engine->active;
    int64_t rotations = jobq__min((engine->now_ms - active->rotated_ms) / ROTATION_INTERVAL_MS,
                                  MAX_ROTATIONS_PER_FETCH);

    for (; rotations > 0; rotations--) {
        active->selected[active->rotation++ % engine->worker->queue_count] = true;
        active->rotated_ms = engine->now_ms;
    }
}

/* Updates watch->has_work, unless the previous answer can be reused. Returns 0 or an error
 * code. */
static int ask_store(jobq__engine *engine, bool allow_reuse)
{
    jobq__active *active = engine->active;
    jobq_watch *watch = &active->watch;
    const int64_t start_ms = jobq__clock_mono_ms();
    int64_t duration_ms;
    int rc;

    active->is_reused = allow_reuse && start_ms < active->reuse_until_ms;
    if (active->is_reused)
        return 0;

    discard_answer(active);
    active->is_from_wait = false;
    /* While the store is failing, do not ask, and assume that all queues have work. An error here
     * would cancel the fetch, and the fetch also stores the outcomes of finished jobs. */
    if (engine->input.outage.failures > 0) {
        memset(watch->has_work, true, watch->count * sizeof(bool));
        return 0;
    }

    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    rc = jobq__store_watch(engine->store, watch);
    duration_ms = jobq__clock_mono_ms() - start_ms;
    if (rc == 0 && allow_reuse && duration_ms >= SLOW_ANSWER_MS)
        active->reuse_until_ms =
            start_ms + duration_ms + jobq__min(REUSE_FACTOR * duration_ms, MAX_REUSE_MS);
    return rc;
}

static void select_queues_with_work(jobq__active *active)
{
    const bool *has_work = active->watch.has_work;
    const size_t count = active->watch.count;

    for (size_t position = find_flag(has_work, true, 0, count); position < count;
         position = find_flag(has_work, true, position + 1, count))
        active->selected[active->watch_to_queue[position]] = true;
}

int jobq__active_select(jobq__engine *engine, bool is_fetch)
{
    jobq__active *active = engine->active;
    const int rc = ask_store(engine, /* allow_reuse */ is_fetch);

    if (rc < 0)
        return rc;

    select_queues_with_work(active);
    if (is_fetch)
        select_round_robin(engine);
    deactivate_unselected(active);
    activate_selected(engine);
    return 0;
}

void jobq__active_record_fetch(jobq__engine *engine, size_t fetched)
{
    jobq__active *active = engine->active;

    if (engine->input.fetch.store_empty || active->is_from_wait)
        discard_answer(active);
    /* An inactive queue may have received a job since the reused answer, so the worker must fetch
     * again before it treats all queues as empty. */
    if (active->is_reused && fetched == 0)
        engine->input.fetch.store_empty = false;
}

/* If the wait also reports which queues have work (watch.is_due), the next fetch uses that answer
 * instead of asking. */
int jobq__active_wait(jobq__engine *engine, jobq_wait params)
{
    jobq__active *active = engine->active;
    int rc;

    params.watch = &active->watch;
    active->watch.is_due = false;
    rc = jobq__store_wait(engine->store, &params);
    active->is_from_wait = rc == JOBQ_WAIT_JOBS && active->watch.is_due;
    active->reuse_until_ms = active->is_from_wait ? jobq__clock_mono_ms() + MAX_REUSE_MS : 0;
    return rc;
}
