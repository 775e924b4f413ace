/* SPDX-License-Identifier: MIT
 *
 * What the dashboard shows of a flow, besides its status.
 */
#ifndef JOBQUEUE_SYS_FLOW_VIEW_H
#define JOBQUEUE_SYS_FLOW_VIEW_H

#include <jobqueue/flow.h>

JOBQ_BEGIN_DECLS

/* Free it with jobq_flow_view_free, also after an error. */
typedef struct {
    /* Dead members come first, then the first member that failed if its job is gone, then cancelled
     * members, and then the others by position. A cancelled job has the state "cancelled". A child
     * job has the key that its parent gave it. */
    jobq_flow_members *members;
    /* Their keys are "then", "catch" and "finally". A callback whose job is no longer stored has
     * the state "gone", because the flow does not record whether it was done or deleted. */
    jobq_flow_members *callbacks;
    int64_t read_at_ms; /* on the store's clock */
} jobq_flow_view;

/* Reads the callbacks and up to `limit` members (0 to 1000) of a flow. Its duration does not
 * depend on the number of members that have succeeded or are waiting. Both lists of an unreadable
 * flow are empty. Returns 0 or an error code. @since 0.2 */
JOBQ_API int jobq_queue_view_flow(jobq_queue *queue, const jobq_flow_status *flow, size_t limit,
                                  jobq_flow_view *view_out);
JOBQ_API void jobq_flow_view_free(jobq_flow_view *view);

JOBQ_END_DECLS

#endif
