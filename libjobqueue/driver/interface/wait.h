/* SPDX-License-Identifier: MIT
 *
 * The parameters of the driver operations `wait` and `watch`, with which an idle worker sleeps
 * until its queues have work.
 */
#ifndef JOBQ_DRIVER_INTERFACE_WAIT_H
#define JOBQ_DRIVER_INTERFACE_WAIT_H

#include <jobqueue/queue.h>

/* Why the operation `wait` has returned. */
enum {
    JOBQ_WAIT_TIMEOUT = 0,
    JOBQ_WAIT_JOBS = 1,   /* a job may be ready or due */
    JOBQ_WAIT_WOKEN = 2,  /* wake_fd is readable */
    JOBQ_WAIT_CONTROL = 3 /* there may be a new pause, resume, restart or cancel request */
};

/* Finds out which queues have work, for a worker that has many. The cost must not grow with the
 * number of idle queues. driver/common/watch.h has the functions that set the output. */
typedef struct {
    jobq_slice worker;
    const jobq_slice *queues; /* distinct, and sorted by jobq__slice_compare */
    size_t count;
    uint64_t hash; /* of the names, so that a driver can recognize the previous call's list */

    /* Output: */
    bool *has_work;   /* per queue: a job is ready, or a round is soon due */
    bool is_due;      /* some of that work can be done now */
    int64_t timer_ms; /* monotonic time at which further work can be done; 0 = not known */
} jobq_watch;

/* Blocks until one of the queues may have a ready job, or for another JOBQ_WAIT_* reason. */
typedef struct {
    const jobq_slice *queues;
    size_t queue_count;
    int64_t timeout_ms; /* -1 = no limit */
    int64_t poll_ms;    /* polling interval, which the driver may adjust to its needs */
    int wake_fd;        /* -1 = none; the driver polls it and does not read it */
    /* The control version as the caller last saw it. A change ends the wait with JOBQ_WAIT_CONTROL.
     * NULL = ignore. */
    const int64_t *control_version;
    /* An optional job id, for a caller that awaits that job's result. The wait also returns
     * JOBQ_WAIT_JOBS when the job may have finished. To ignore other jobs, set queue_count to 0.
     * `queues` then points to the job's queue, or is NULL if that is unknown. */
    jobq_slice job;
    /* An alternative to `queues` and `job`: wait for the queues of this jobq_watch. A driver that
     * sets watch->is_due must also fill in the other outputs, as the operation `watch` would. */
    jobq_watch *watch;
} jobq_wait;

#endif
