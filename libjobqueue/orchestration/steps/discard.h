/* SPDX-License-Identifier: MIT
 *
 * Makes steps of a retried job run again, by discarding their stored outcomes.
 *
 * Neither function accesses the store. Their input is `undos`, from jobq__undos_read, which holds
 * both the state of the job's undos and all of its attachments. Their output is a list of writes,
 * allocated in `arena`. They return 0 or an error code.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_DISCARD_H
#define JOBQ_ORCHESTRATION_STEPS_DISCARD_H

#include "orchestration/steps/undos.h"

/* The caller must apply the writes in order, at most JOBQ_ATTACHMENT_MAX_WRITES at a time. If that
 * is interrupted, it can read the attachments again and compute a new list. */
typedef struct {
    jobq_kv *items; /* an item without a value deletes its key */
    size_t count;
} jobq__attachment_writes;

/* For a job that was undone and is now retried: discards its steps and the undo request, and gives
 * the undone steps new idempotency keys. Two kinds of steps are kept, because their work is still
 * in effect: those before a commit(), and calls that have no undo. */
int jobq__discard_undone_steps(const jobq__undos *undos, jobq__arena *arena,
                               jobq__attachment_writes *out);

/* Makes the step `from` and the later ones run again. If `from` is NULL, all steps run again, and
 * the job also loses its signals. Steps keep their idempotency keys and pending undos, and an
 * earlier commit() still holds.
 *
 * If `from` has failed and was not undone, it keeps its progress. To make it run again even if that
 * failure was caught, its failed_in_fence becomes `fence`, that of the job's last run.
 *
 * Returns JOBQ_EINVAL if a step whose undo has not run would push its child jobs a second time. */
int jobq__discard_for_retry(const jobq__undos *undos, const jobq__stored_step *from, int64_t fence,
                            jobq__arena *arena, jobq__attachment_writes *out);

#endif
