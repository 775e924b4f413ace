/* SPDX-License-Identifier: MIT
 *
 * Checks a queue's capacity during a push, and reports full queues.
 */
#ifndef JOBQ_CORE_PUSH_CAPACITY_H
#define JOBQ_CORE_PUSH_CAPACITY_H

#include "core/queue.h"

#define JOBQ__CAPACITY_MAX 1000000000000

/* Caches the capacity of a full queue during one push call. Zero-initialise it. */
typedef struct {
    jobq_slice queue;
    int64_t capacity;
} jobq__full_queue;

/* Sets and returns a JOBQ_EFULL error that names the queue and its capacity. */
int jobq__capacity_error(jobq_queue *queue, jobq_slice name, jobq__full_queue *cache);
/* Returns 0 if the queue has room for `added` jobs at the moment, JOBQ_EFULL or a store error. */
int jobq__capacity_check(jobq__store *store, jobq_slice name, int64_t added);
/* Finds how many more jobs fit at the moment: INT64_MAX without a capacity, and less than 0 if it
 * is exceeded. Returns 0 or a store error. */
int jobq__capacity_room(jobq__store *store, jobq_slice name, int64_t *room_out);

#endif
