/* SPDX-License-Identifier: MIT
 *
 * Decides which stored steps of a retried job are discarded, so that they run again. A step is a
 * named part of a handler whose outcome is stored among the job's attachments (key-value pairs that
 * are stored with the job). It may have an "undo", a function that compensates it.
 *
 * The functions only compute writes, from the attachments in `undos->items`. The caller must apply
 * them in order, in chunks of JOBQ_ATTACHMENT_MAX_WRITES. After an interruption, they can be
 * computed again. The functions allocate in the arena, and return 0 or an error code.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_DISCARD_H
#define JOBQ_ORCHESTRATION_STEPS_DISCARD_H

#include "orchestration/steps/undos.h"

typedef struct {
    jobq_kv *items;
    size_t count;
} jobq__attachment_writes;

/* For a job that was undone and then retried. Discards the steps after its last commit (the point
 * before which nothing is undone), except those that started child jobs and have no undo. Gives the
 * undone steps a new idempotency key, and deletes the request to undo the job. */
int jobq__discard_undone_steps(const jobq__undos *undos, jobq__arena *arena,
                               jobq__attachment_writes *out);
/* For a retry from the step `from`: makes it and the later steps run again. If `from` is NULL, all
 * steps run again, and the signals that were sent to the job are discarded too. Commits, undos and
 * idempotency keys are kept. `fence` is the number of the job's last delivery.
 *
 * Returns JOBQ_EINVAL if a step whose undo has not run would push its child jobs a second time. */
int jobq__discard_for_retry(const jobq__undos *undos, const jobq__stored_step *from, int64_t fence,
                            jobq__arena *arena, jobq__attachment_writes *out);

#endif
