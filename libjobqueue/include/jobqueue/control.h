/* SPDX-License-Identifier: MIT
 *
 * Remote control: pause and resume queues, restart workers and clear queues. Requests go through
 * the store, and workers on any host react within a second.
 */
#ifndef JOBQUEUE_CONTROL_H
#define JOBQUEUE_CONTROL_H

#include <jobqueue/limits.h>
#include <jobqueue/queue.h>

JOBQ_BEGIN_DECLS

/* Pauses the queue `name`, or all queues if `name` is NULL. Running jobs finish normally and pushes
 * are still accepted. The pause lasts `ttl_ms` (at most ten years), or until it is resumed if that
 * is 0. Pausing again replaces the expiry time.
 *
 * The pause of all queues is called the global pause. It is independent of per-queue pauses.
 * Resuming it leaves them in place, and the worker option `force` ignores only the global pause.
 *
 * Returns 0, JOBQ_EINVAL or a store error. @since 0.1 */
JOBQ_API int jobq_queue_pause(jobq_queue *queue, const char *name, size_t n, int64_t ttl_ms);
/* Ends the pause of the queue `name`, or the global pause if `name` is NULL. Returns 0, even if
 * there was no such pause, or an error code. JOBQ_EINCOMPLETE means that this pause has ended, but
 * another remains: the global pause after resuming one queue, or some queue's own pause after
 * resuming all. @since 0.1 */
JOBQ_API int jobq_queue_resume(jobq_queue *queue, const char *name, size_t n);
/* Returns 1 if the queue is paused individually or globally, 0 if it is not, or an error code. If
 * it is paused, `until_ms_out` (may be NULL) receives the timestamp at which the longer pause ends,
 * or 0 for an indefinite pause. @since 0.1 */
JOBQ_API int jobq_queue_is_paused(jobq_queue *queue, const char *name, size_t n,
                                  int64_t *until_ms_out);

/* Asks existing workers to restart. They finish their running jobs and exit with code 0, so
 * that a process manager can start them again. While a long job delays that, a worker with several
 * processes executes its command line again, so that the new code takes the other jobs.
 *
 * Only the workers that serve the queue `queue_name` and whose option `name` is `worker_name` are
 * asked. NULL matches any queue or name. The call does not wait for the workers.
 *
 * Returns 0, JOBQ_ENOTFOUND if a queue or name is given and no live worker matches, or another
 * error code. The request is stored even with JOBQ_ENOTFOUND, so a matching worker that was still
 * starting obeys it. @since 0.1 */
JOBQ_API int jobq_queue_restart_selected(jobq_queue *queue, const char *queue_name, size_t queue_n,
                                         const char *worker_name, size_t worker_n);

/* In the next three functions, `worker` is a host's name or a worker's id, which may be shortened
 * as in jobq_filter. They do not wait for the workers. They fail with JOBQ_ENOTFOUND if it matches
 * nothing, and with JOBQ_EINVAL if a part of an id matches several workers. Rule L6 in
 * doc/internals/rules/ has the details. */

/* Keeps a live worker from taking jobs. Given a host, it pauses all present and future workers
 * there. `ttl_ms` is as in jobq_queue_pause, and `attribution` records who asked and why. Returns 0
 * or an error code. @since 0.1 */
JOBQ_API int jobq_queue_pause_worker(jobq_queue *queue, const char *worker, int64_t ttl_ms,
                                     jobq_attribution attribution);
/* Ends that pause. Returns 0, JOBQ_EINCOMPLETE if another pause still holds one of the live
 * workers, or another error code. @since 0.1 */
JOBQ_API int jobq_queue_resume_worker(jobq_queue *queue, const char *worker);
/* Asks the live workers to shut down as at SIGTERM. Returns their number, or an error code. A
 * process that fetches jobs itself with jobq_queue_reserve is listed as a worker, but cannot be
 * stopped. If one matches, the result is JOBQ_EINCOMPLETE. @since 0.1 */
JOBQ_API int jobq_queue_stop_worker(jobq_queue *queue, const char *worker);

/* Deletes all waiting jobs of a queue, page by page. Running and dead jobs are kept. Also deletes
 * the queue's internal timers and messages that workers have set aside because they cannot read
 * them.
 *
 * `progress` receives the number of jobs deleted so far. If it returns anything but 0, the call
 * ends with JOBQ_ECALLBACK.
 *
 * Returns the number of deleted jobs or an error code, which is JOBQ_EINCOMPLETE if jobs remain,
 * such as those with pending undos (see jobq_queue_apply). @since 0.1 */
JOBQ_API int64_t jobq_queue_clear(jobq_queue *queue, const char *name, size_t n,
                                  int (*progress)(void *user_data, int64_t done), void *user_data);

JOBQ_END_DECLS
#endif
