/* SPDX-License-Identifier: MIT
 *
 * The store records two kinds of restart requests:
 *
 * - A request for all workers increments the counter `generation`.
 * - A "targeted" request, for certain queues or worker names, is stored with the current control
 *   version.
 *
 * The worker restarts for any request after the restart mark at which it started. If that is
 * (generation 2, version 40), it restarts for generation 3, or for a request for one of its queues
 * with version 41.
 */
#include "worker/scheduler/restart_check.h"

#include "api/control/restarts.h"

/* Returns the mark at which the worker started, and sets it if it is unknown. If the store has
 * been emptied, its counters are below the mark. The mark is then lowered, or the worker would miss
 * the next request. */
static jobq_restart_mark update_start_mark(jobq__scheduler *scheduler, const jobq_control *current)
{
    jobq__shared_mark *shared = &scheduler->control_block->restart_mark;
    jobq_restart_mark mark = jobq__shared_mark_get(shared);

    if (mark.generation == JOBQ__RESTART_MARK_UNKNOWN || current->generation < mark.generation)
        mark.generation = current->generation;
    if (mark.control_version < 0 || current->control_version < mark.control_version)
        mark.control_version = current->control_version;
    jobq__shared_mark_set(shared, mark);
    return mark;
}

/* Returns the control version of the latest restart request for this worker's queues or name, 0 if
 * there is none, or an error code. */
static int64_t find_targeted_restart(jobq__scheduler *scheduler, int64_t start_version,
                                     int64_t current_version, const int64_t *cached)
{
    const char *name = scheduler->settings->name;

    if (current_version == start_version) /* no request since the worker started */
        return 0;
    if (cached)
        return *cached;
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    return jobq__restart_latest(scheduler->store, scheduler->queues, scheduler->worker->queue_count,
                                jobq__slice_text(name ? name : ""));
}

int64_t jobq__restart_check(jobq__scheduler *scheduler, const jobq_control *current,
                            const int64_t *cached)
{
    jobq_restart_mark start;
    int64_t request_version;

    start = update_start_mark(scheduler, current);
    request_version =
        find_targeted_restart(scheduler, start.control_version, current->control_version, cached);
    if (request_version < 0)
        return request_version;
    if (current->generation > start.generation || request_version > start.control_version)
        scheduler->input.control.restart = true;
    return request_version;
}
