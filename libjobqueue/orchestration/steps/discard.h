/* SPDX-License-Identifier: MIT
 *
 * Computes the writes that discard a job's steps, so that they run again. They must be applied in
 * order, in chunks of JOBQ_ATTACHMENT_MAX_WRITES. After any chunk, they can be computed again.
 *
 * The functions allocate in the arena, and return 0 or an error code.
 */
#ifndef JOBQ_ORCHESTRATION_STEPS_DISCARD_H
#define JOBQ_ORCHESTRATION_STEPS_DISCARD_H

#include "orchestration/steps/undos.h"

typedef struct {
    jobq_kv *items;
    size_t count;
} jobq__attachment_writes;

/* For a job that begins again: discards the steps since the last commit except calls without an
 * undo, gives the undone ones a new idempotency key, and deletes the request. */
int jobq__discard_undone_steps(const jobq__undos *undos, jobq__arena *arena,
                               jobq__attachment_writes *out);
/* For a retry from the step `from`, which it reopens with the job's `fence`. If `from` is NULL, for
 * a fresh retry, which also discards the signals. Both keep commits, undos and idempotency keys.
 * Returns JOBQ_EINVAL if a call that has an undo would push its child jobs a second time. */
int jobq__discard_for_retry(const jobq__undos *undos, const jobq__stored_step *from, int64_t fence,
                            jobq__arena *arena, jobq__attachment_writes *out);

#endif
