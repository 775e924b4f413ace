/* SPDX-License-Identifier: MIT
 *
 * Lets a framework adapter keep a job from starting until the application's transaction has ended,
 * on a store that cannot join that transaction. The adapter pushes the job with a long delay, its
 * "hold", and releases it later. See rule B15.
 */
#ifndef JOBQUEUE_SYS_HOLDS_H
#define JOBQUEUE_SYS_HOLDS_H

#include <jobqueue/queue.h>

JOBQ_BEGIN_DECLS

typedef struct jobq_hold {
    const char *id;
    int64_t hold_ms;  /* the delay with which the job was pushed */
    int64_t delay_ms; /* its own delay, which also counts from the push */
    /* For a debounced job, which is held without it: its max_wait, or 0. */
    int64_t max_wait_ms;
} jobq_hold;

/* Gives the held jobs of one queue their own delays. Those that are due become ready in the order
 * of `holds`. A job that does not exist or is no longer held is skipped, so the call is safe to
 * repeat. Returns 0, JOBQ_EUNSUPPORTED unless the store is Redis, or a store error. @since 0.2 */
JOBQ_API int jobq_queue_release_holds(jobq_queue *queue, const char *name, const jobq_hold *holds,
                                      size_t count);

JOBQ_END_DECLS
#endif
