/* SPDX-License-Identifier: MIT
 *
 * Waits until a flow has finished.
 */
#include "api/flows/flows.h"
#include "orchestration/coordinator/catch_up.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/os/fd.h"

enum { MIN_POLL_MS = 5, MAX_POLL_MS = 250 };

/* Refreshes *status until the flow has finished. It polls, because the store does not announce such
 * changes. Returns 0, an error code, or JOBQ_EPENDING at `until_ms` on the monotonic clock. */
static int poll_flow(jobq__store *store, int64_t until_ms, jobq_flow_status *status)
{
    const jobq_flow_status found = *status; /* a copy, because each read overwrites *status */
    const jobq_slice home = jobq__slice_text(found.queue), id = jobq__slice_text(found.id);
    int64_t pause_ms = MIN_POLL_MS;
    int rc = 0;

    /* The caller may have just retried the failed job. The stored state still says "failed" until
     * the queue's pending flow events have been applied, so apply them and read it again. */
    if (status->state == JOBQ_FLOW_FAILED) {
        jobq__coordinator_catch_up(store, home, /* timeout_ms */ 0);
        rc = jobq__flow_status_read(store, home, id, status);
    }
    while (rc == 0 && status->finished_at_ms == 0) {
        const int64_t left_ms = until_ms - jobq__clock_mono_ms();

        if (left_ms <= 0)
            return JOBQ_EPENDING;
        if (jobq__fd_wait(/* only sleep */ -1, pause_ms < left_ms ? pause_ms : left_ms) < 0)
            return jobq__error_set(JOBQ_EINTR, "the wait for flow \"%s\" was interrupted",
                                   found.id);
        pause_ms = 2 * pause_ms < MAX_POLL_MS ? 2 * pause_ms : MAX_POLL_MS;
        rc = jobq__flow_status_read(store, home, id, status);
    }
    return rc;
}

int jobq_queue_wait_flow(jobq_queue *queue, const char *id, size_t n, int64_t timeout_ms,
                         jobq_flow_status *status_out)
{
    const int64_t started_ms = jobq__clock_mono_ms();
    jobq_flow_status status = {0};
    int rc;

    jobq__error_clear();
    if (!queue || !status_out)
        return jobq__error_set(JOBQ_EINVAL, "queue and status_out must not be NULL");
    if (timeout_ms < 0 || timeout_ms > JOBQ__TEN_YEARS_MS)
        return jobq__error_invalid("timeout", "timeout must be 0 to 315619200 seconds, got %lld ms",
                                   (long long)timeout_ms);
    rc = jobq__flow_find(queue, jobq__slice(id, n), &status);
    rc = rc < 0 ? rc : poll_flow(queue->store, started_ms + timeout_ms, &status);
    if (rc == JOBQ_EPENDING) {
        jobq__error_set_subject(rc, id, n, "flow \"%s\" did not finish within %.10g s", status.id,
                                (double)timeout_ms / 1000);
        return jobq__error_mark_retryable(/* native code */ 0);
    }
    if (rc < 0)
        return rc;

    *status_out = status;
    if (status.state == JOBQ_FLOW_DONE)
        return 0;
    return jobq__error_set_subject(
        JOBQ_EDEAD, id, n, "flow \"%s\" %s%s: %lld done, %lld failed, %lld skipped", status.id,
        status.state == JOBQ_FLOW_FAILED ? "" : "was ", jobq_flow_state_name(status.state),
        (long long)status.done, (long long)status.failed, (long long)status.skipped);
}
