/* SPDX-License-Identifier: MIT
 *
 * Keeps a worker with very many queues fast, by letting it ignore the idle ones. The queues that it
 * does fetch from and check are called active.
 *
 * With up to 64 queues, all are always active. With more, the worker "watches" them: before a
 * fetch, jobq__active_select asks the store in one call which queues have work. For example:
 *
 *     index   queue      state     in `indexes`   in `queues`   in `hook_queues`
 *     0       tenant-0   idle      no             no            no
 *     1       tenant-1   has jobs  yes            yes           yes
 *     2       tenant-2   paused    yes            no            yes
 *
 * A paused queue stays active so that its hook queue and its timers are still served. A fetch needs
 * at least one queue, so if all are idle, the first unpaused one is active anyway.
 */
#ifndef JOBQ_WORKER_ENGINE_FETCH_ACTIVE_H
#define JOBQ_WORKER_ENGINE_FETCH_ACTIVE_H

#include "worker/engine/state.h"

/* A queue is identified by its index in engine->queues. Times are monotonic. */
typedef struct jobq__active {
    /* The set of active queues: */
    size_t *indexes, count; /* in ascending order */
    int64_t *since_ms;      /* per queue: when it became active, or 0 if it is inactive */

    /* The names to fetch from, in priority order: */
    jobq_slice *queues; /* the active queues that are not paused; empty only if all are paused */
    jobq_slice *hook_queues; /* the hook queues of all active queues */
    size_t queue_count, hook_count;

    bool is_watching; /* the worker has more than 64 queues */
    /* The question to the store (the sorted names of the unpaused queues and of all hook queues),
     * and its answer (a has_work flag for each name). */
    jobq_watch watch;
    size_t *watch_to_queue; /* maps a position in `watch` to the index of its queue */

    /* One element per queue: */
    bool *selected; /* the next jobq__active_select must make it active */
    const bool *paused;
    const jobq_slice *all_hook_queues;

    /* A fetch reuses the last answer in two cases. If the store was slow, an answer that took 5 ms
     * serves for up to 50 ms. If jobq__active_wait woke up with an answer, it serves one fetch. */
    int64_t reuse_until_ms; /* 0 if the next fetch must ask again */
    bool is_reused;         /* the current fetch relies on an earlier answer */
    bool is_from_wait;      /* the answer came with a wake-up */

    /* See select_round_robin. */
    size_t rotation;    /* the next such queue, modulo the number of queues */
    int64_t rotated_ms; /* when `rotation` last advanced */
} jobq__active;

/* ---- in every worker ------------------------------------------------------------------------- */

static inline bool jobq__active_contains(const jobq__engine *engine, size_t index)
{
    return engine->active->since_ms[index] != 0;
}

/* `hook_queues` has one name per queue, and is borrowed. Returns 0 or JOBQ_ENOMEM. */
int jobq__active_init(jobq__engine *engine, const jobq_slice *hook_queues);
void jobq__active_free(jobq__engine *engine);

/* Call initially and when the pauses change. `paused` has one flag per queue, and is borrowed. */
void jobq__active_set_pauses(jobq__engine *engine, const bool *paused);

/* Activates a queue without asking the store, as when a job's end has left its chain to advance.
 * This does not rebuild the names to fetch from. */
void jobq__active_add(jobq__engine *engine, size_t index);

/* ---- watching -------------------------------------------------------------------------------- */

/* Returns a queue's index, given its name or its hook queue's, or SIZE_MAX if not in `watch`. */
size_t jobq__active_find(const jobq__engine *engine, jobq_slice name);

/* Asks the store which queues have work, and rebuilds the active set and the names to fetch from.
 * `is_fetch` is false if the worker is only about to read the queues' status or to fetch from the
 * hook queues; no answer is reused then. Returns 0 or an error code. */
int jobq__active_select(jobq__engine *engine, bool is_fetch);

/* Stops reusing the store's answer once it is used up, for example because a fetch has emptied the
 * active queues. Call it after jobq__engine_record_fetch, which notes whether they are empty. */
void jobq__active_record_fetch(jobq__engine *engine, size_t fetched);

/* Blocks an idle worker until any watched queue has work. Returns as jobq__store_wait does. */
int jobq__active_wait(jobq__engine *engine, jobq_wait params);

#endif
