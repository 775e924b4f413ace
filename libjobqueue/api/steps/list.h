/* SPDX-License-Identifier: MIT
 *
 * Reads a job's steps for inspection from outside its handler.
 */
#ifndef JOBQ_API_STEPS_LIST_H
#define JOBQ_API_STEPS_LIST_H

#include "orchestration/steps/undos.h"

typedef struct {
    jobq_step_info info;
    int64_t tie_breaker; /* orders the steps that began in the same millisecond */
} jobq__listed_step;

typedef struct {
    jobq_batch batch; /* the list's memory arena; batch.first is the job's record */
    jobq__undos undos;
    jobq__listed_step *steps; /* in the order in which they began */
    size_t count;
} jobq__step_list;

/* Reads the job `id` and its stored steps. Returns 0, JOBQ_ENOTFOUND or a store error. The caller
 * frees list->batch in every case. */
int jobq__step_list_read(jobq_queue *queue, const char *id, jobq__step_list *list);

/* Fills in the fields of `info` that come from other attachments than the step's record. */
void jobq__step_list_add_undo_and_key(const jobq__step_list *list, jobq_step_info *info);

/* Whether the job has stored a step (JOBQ__KEY_STEP) or an undo (JOBQ__KEY_UNDO) for `info`. */
bool jobq__step_list_has_record(const jobq__step_list *list, char key_kind,
                                const jobq_step_info *info);

/* Returns "charge" for the first step of that name and "charge #2" for the second, or NULL if out
 * of memory. */
const char *jobq__step_list_title(jobq__step_list *list, const char *name, int64_t occurrence);

#endif
