/* SPDX-License-Identifier: MIT
 *
 * Reads a job's steps (the named parts of its handler whose outcomes are stored), for inspection
 * from outside the handler.
 */
#ifndef JOBQ_API_STEPS_LIST_H
#define JOBQ_API_STEPS_LIST_H

#include "orchestration/steps/undos.h"

typedef struct {
    jobq_step_info info;
    int64_t tie_breaker; /* orders the steps that began in the same millisecond */
} jobq__listed_step;

typedef struct {
    jobq_batch batch;         /* owns all memory of the list; batch.first is the job */
    jobq__undos undos;        /* the state of the functions that compensate the steps */
    jobq__listed_step *steps; /* in the order in which they began */
    size_t count;
} jobq__step_list;

/* Returns 0, JOBQ_ENOTFOUND or a store error. The caller frees list->batch in every case. */
int jobq__step_list_read(jobq_queue *queue, const char *id, jobq__step_list *list);
/* Sets info->has_pending_undo, and info->key to the step's idempotency key. */
void jobq__step_list_add_undo_and_key(const jobq__step_list *list, jobq_step_info *info);

#endif
