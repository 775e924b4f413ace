/* SPDX-License-Identifier: MIT
 *
 * Retries dead jobs and ends the delay of delayed ones, once retry.c or retry_filter.c has found
 * them. It first checks each job, and refuses one that would not run anyway, such as a job of a
 * cancelled batch. It then sends the others to the store, many per call.
 *
 * The "action" (jobq_action) is the operator's request. It also receives the report: how many jobs
 * were retried (`affected`), how many were skipped, and why.
 */
#ifndef JOBQ_API_ADMIN_RETRIER_H
#define JOBQ_API_ADMIN_RETRIER_H

#include "api/admin/action_run.h"
#include "api/admin/retry_check.h"
#include "api/admin/retry_list.h"

/* The caller sets at least `run` and `checker`. */
typedef struct {
    jobq__action_run *run; /* the action and the queue handle */
    jobq__retry_checker checker;
    int64_t conflicts; /* jobs that were skipped because of their unique key */
    /* Only for a single job; otherwise zero: */
    jobq_payload_edit edit; /* its new payload, if any */
    const int64_t *fence;   /* its delivery count; the store skips the job if it has run since */
} jobq__retrier;

/* Fills *out, and checks whether the job would run. If not, out->result is JOBQ_EINVAL and the
 * reason is added to the action's report. Returns 0 in both cases, or an error code. The strings in
 * *out are valid only until the next check. */
int jobq__retrier_check(jobq__retrier *retrier, const jobq_info *job, jobq__retry_item *out);
/* Checks the job, and appends it to `list` even if it is refused. `result_out` may be NULL. */
int jobq__retrier_check_and_append(jobq__retrier *retrier, jobq__retry_list *list,
                                   const jobq_info *job, int *result_out);

/* Retries as many of the `count` jobs as fit into one store call, and sets and counts their
 * results. Returns how many it has handled, including refused ones, or an error code. */
int jobq__retrier_send_batch(jobq__retrier *retrier, jobq__retry_item *jobs, size_t count);
/* Retries all jobs of the list in push order, and empties it. Returns 0 or an error code. */
int jobq__retrier_send_all(jobq__retrier *retrier, jobq__retry_list *list);

/* Whether the job counts as skipped. JOBQ_ENOTFOUND only means that it is no longer dead or
 * delayed. */
bool jobq__retry_is_refusal(int result);

#endif
