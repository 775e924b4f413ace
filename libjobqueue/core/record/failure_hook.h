/* SPDX-License-Identifier: MIT
 *
 * Failure-hook jobs. When a job becomes dead, a second job is pushed atomically to run its failure
 * hook. Each queue has an internal queue for these jobs, with a name that users cannot specify.
 *
 * The hook job has the dead job's name and version, so that it reaches a worker with the same
 * handler, and inherits the tags and a timeout given at push. Its body omits fields that have no
 * value:
 *
 *     msgpack map {id, reason, died (ms since 1970), class, message}
 */
#ifndef JOBQ_CORE_RECORD_FAILURE_HOOK_H
#define JOBQ_CORE_RECORD_FAILURE_HOOK_H

#include "core/record/job_error.h"
#include "driver/interface.h"
#include "util/buf.h"

enum { JOBQ__FAILURE_HOOK_MESSAGE_MAX = 1024 };

typedef struct {
    jobq_slice id, queue, name, header; /* `queue` is the job's own, not the internal queue */
    int32_t version;
    int reason; /* JOBQ__REASON_* */
    int64_t died_at_ms;
    jobq_slice class_name, message; /* the last error; absent if there is none */
} jobq__dead_job;

/* Builds the hook job in the arena. Returns NULL if out of memory. */
const jobq_push *jobq__failure_hook_build(jobq__arena *arena, const jobq__dead_job *dead_job);
/* Decodes a hook's body into the arena. Fields that the body does not contain are left unchanged.
 * Returns false if it is malformed. */
bool jobq__failure_hook_read(jobq_slice body, jobq__arena *arena, jobq__dead_job *out);
/* Writes the name of the queue's internal hook queue to `out`, which needs queue.n + 1 bytes. */
jobq_slice jobq__failure_hook_queue(char *out, jobq_slice queue);
/* Returns the queue that an internal hook queue belongs to. Other names are returned unchanged. */
jobq_slice jobq__failure_hook_source_queue(jobq_slice hook_queue);

#endif
