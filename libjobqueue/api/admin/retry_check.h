/* SPDX-License-Identifier: MIT
 *
 * Decides whether a dead or delayed job would run if it were retried, so that "jobqueue retry" can
 * skip it with a reason instead of reporting a success. One checker serves all jobs of a command.
 */
#ifndef JOBQ_API_ADMIN_RETRY_CHECK_H
#define JOBQ_API_ADMIN_RETRY_CHECK_H

#include <jobqueue/flow.h>

#include "api/admin/cancelled_batches.h"
#include "core/queue.h"

typedef struct {
    jobq_queue *queue;
    unsigned flags; /* JOBQ_RETRY_* */
    /* A child job runs only while its parent waits for it. If the parent is dead, the checker calls
     * this to ask whether the same command retries the parent too. */
    bool (*is_selected)(const void *context, const jobq_info *parent);
    const void *context;

    /* Initially zero: */
    int64_t now_ms;                             /* on the store's clock; read when first needed */
    char last_accepted_flow[JOBQ_FLOW_ID_SIZE]; /* its members need no further check */
    int depth;                                  /* how many ancestors of a job are being checked */
    jobq__cancelled_batch_cache batch;          /* the framework's batch that was looked up last */

    /* Output of a successful check: "", or the id of a dead parent (or further ancestor) with a
     * unique key. Its retry fails if that key is in use, and the caller must then skip this job
     * too. */
    char ancestor_with_unique_key[JOBQ_ID_SIZE];
    /* Output: the retry discards the job's stored steps (JOBQ_RETRY_FRESH), but some have undos
     * (functions that compensate them), whose records the caller must keep. */
    bool keeps_undos;
} jobq__retry_checker;

/* Returns JOBQ_EINVAL, with an error that names the reason and the remedy, if the job would not
 * run. Otherwise returns 0 or another error code. Only members of flows or batches and jobs with
 * steps cost store calls. The store itself checks the unique key and the retention. */
int jobq__retry_check(jobq__retry_checker *checker, const jobq_info *job);

#endif
