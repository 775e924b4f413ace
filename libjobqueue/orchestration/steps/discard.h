/* SPDX-License-Identifier: MIT
 *
 * Makes steps of a retried job run again, by discarding their stored outcomes.
 *
 * A step is a named part of a handler, such as "charge" or "ship". Its outcome is stored in the
 * job's attachments (key-value pairs), and later runs get that outcome instead of repeating the
 * work. A step may have an "undo", a function that reverses it, such as a refund.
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

/* For a job that was undone and is now retried. Suppose that "ship" failed and "charge" was
 * refunded. The retry must charge again, so both outcomes are discarded. "charge" also gets a new
 * idempotency key, or the payment provider would ignore it as a duplicate. The stored request to
 * undo the job is deleted.
 *
 * Two kinds of steps are kept, because their work is still in effect:
 * - steps that the handler has declared final by calling commit() after them, and that were
 *   therefore not undone;
 * - steps that have pushed child jobs and have no undo. */
int jobq__discard_undone_steps(const jobq__undos *undos, jobq__arena *arena,
                               jobq__attachment_writes *out);

/* For a user who retries a job from the step `from`: makes that step and the later ones run again.
 * If `from` is NULL, all steps run again. The job then also loses its "signals", the messages such
 * as "approved" that the application has sent for a step to wait for.
 *
 * Nothing was refunded here. "charge" therefore keeps its idempotency key and its pending undo, and
 * an earlier commit() still holds.
 *
 * If `from` has failed and was not undone, it keeps its progress. A stored failure has two forms:
 *
 *     failed_in_fence   the handler                      after a retry, the step
 *     3                 did not get past it in run 3     runs again
 *     0                 caught it and went on            throws the stored error again
 *
 * To make `from` run again, a 0 is replaced by `fence`, the number of the job's last run.
 *
 * Returns JOBQ_EINVAL if a step whose undo has not run would push its child jobs a second time. */
int jobq__discard_for_retry(const jobq__undos *undos, const jobq__stored_step *from, int64_t fence,
                            jobq__arena *arena, jobq__attachment_writes *out);

#endif
