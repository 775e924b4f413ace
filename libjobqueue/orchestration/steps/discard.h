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
 * - steps before the handler's last call of commit(), which are never undone;
 * - steps that have pushed child jobs and have no undo. */
int jobq__discard_undone_steps(const jobq__undos *undos, jobq__arena *arena,
                               jobq__attachment_writes *out);

/* For a user who retries a job from the step `from`: makes that step and the later ones run again.
 * If `from` is NULL, all steps run again, and the signals sent to the job are discarded too.
 *
 * The work of these steps is not reversed, so their idempotency keys, their pending undos and the
 * handler's commits remain.
 *
 * `fence` is the number of the job's last run. If `from` has failed, the failure is recorded as
 * being from that run, which makes the next run try the step again.
 *
 * Returns JOBQ_EINVAL if a step whose undo has not run would push its child jobs a second time. */
int jobq__discard_for_retry(const jobq__undos *undos, const jobq__stored_step *from, int64_t fence,
                            jobq__arena *arena, jobq__attachment_writes *out);

#endif
