/* SPDX-License-Identifier: MIT
 *
 * Keeps a worker with very many queues fast, by letting it ignore the idle ones. The queues that it
 * does fetch from and check are called active.
 *
 * With up to 64 queues, all are always active. With more, the worker watches them: before a fetch,
 * one store call (jobq__store_watch) tells it which have work. active.c lists the steps.
 *
 * Each queue has an internal failure-hook queue, whose jobs run the `failed` callbacks of dead
 * jobs. The two are active together.
 */
#ifndef JOBQ_WORKER_SCHEDULER_ACTIVE_H
#define JOBQ_WORKER_SCHEDULER_ACTIVE_H

#include "worker/scheduler/state.h"

/* An index refers to scheduler->queues. Times are monotonic. */
typedef struct jobq__active {
    size_t *indexes, count; /* of the active queues, ascending */
    int64_t *since_ms;      /* by index: when the queue became active, or 0 if it is not */
    /* The lists for a fetch, as of the last selection and in priority order: */
    jobq_slice *queues; /* the active queues that are not paused; empty only if all are paused */
    jobq_slice *hook_queues; /* the failure-hook queues of all active queues */
    size_t queue_count, hook_count;

    bool is_watching;      /* the worker has more than 64 queues */
    jobq_watch watch;      /* the queues that are not paused, and all failure-hook queues */
    size_t *queue_indexes; /* for each name in `watch`, the index of its queue */
    bool *selected;        /* by index: to be active after the next selection */
    const bool *paused;    /* by index */
    const jobq_slice *all_hook_queues; /* by index */
    int64_t reuse_until_ms; /* until then, a fetch may reuse the last answer in `watch` */
    bool is_reused;         /* the current fetch reuses that answer */
    bool is_from_wait;      /* the answer came from a wait, and is used only once */
    size_t rotation;        /* the next queue to activate round robin */
    int64_t rotated_ms;     /* when `rotation` last advanced */
} jobq__active;

static inline bool jobq__active_contains(const jobq__scheduler *scheduler, size_t index)
{
    return scheduler->active->since_ms[index] != 0;
}

/* `hook_queues` is parallel to scheduler->queues, and is borrowed. */
int jobq__active_init(jobq__scheduler *scheduler, const jobq_slice *hook_queues);
void jobq__active_free(jobq__scheduler *scheduler);
/* Call initially and when the pauses change. `paused` has one flag per queue, and is borrowed. */
void jobq__active_set_pauses(jobq__scheduler *scheduler, const bool *paused);
/* Returns the index for a watched queue or failure-hook queue, or SIZE_MAX. */
size_t jobq__active_find(const jobq__scheduler *scheduler, jobq_slice name);
/* Makes a queue active at once, without changing the lists for a fetch. */
void jobq__active_add(jobq__scheduler *scheduler, size_t index);

/* Only in a worker that watches: asks the store, and selects the active queues. `is_fetch` says
 * that a fetch from the ordinary queues follows. Returns 0 or an error code. */
int jobq__active_select(jobq__scheduler *scheduler, bool is_fetch);
/* Decides whether the store's answer can still be reused after a fetch. Call it after
 * jobq__scheduler_record_fetch. */
void jobq__active_record_fetch(jobq__scheduler *scheduler, size_t fetched);
/* Waits on the store for the watched queues. */
int jobq__active_wait(jobq__scheduler *scheduler, jobq_wait params);

#endif
