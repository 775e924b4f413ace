/* SPDX-License-Identifier: MIT
 *
 * Reads and edits single limits and pauses, for forms. `name` is the queue (`n` bytes).
 */
#ifndef JOBQUEUE_SYS_RULES_H
#define JOBQUEUE_SYS_RULES_H

#include <jobqueue/control.h>
#include <jobqueue/limits.h>

JOBQ_BEGIN_DECLS

/* These list the one limit or pause that was set with exactly this selector, or nothing. They do
 * not report usage. Free the list with jobq_limits_free. Return 0 or an error code. @since 0.2 */
JOBQ_API int jobq_queue_find_limit(jobq_queue *queue, const char *name, size_t n,
                                   jobq_selector jobs, jobq_limits **limit_out);
JOBQ_API int jobq_queue_find_pause(jobq_queue *queue, const char *name, size_t n,
                                   jobq_selector jobs, jobq_limits **pause_out);

typedef struct {
    const jobq_conf *options; /* those to set, with the scope JOBQ_SCOPE_LIMIT */
    const char *unset;        /* the options to remove, or "note", separated by commas; or NULL */
    /* The period for a rate or quota if neither `options` nor the limit has one, or 0. A rate that
     * was entered beside "60 seconds" must not count per second if that period is gone by now. */
    int64_t default_per_ms;
    jobq_attribution attribution; /* a NULL note keeps the limit's own */
} jobq_limit_edit;

/* Atomically changes some options of a limit, and keeps the others (rule U6). Creates the limit if
 * there is none. The result must be valid for jobq_queue_limit. Returns 1, 0 if the limit already
 * had these values, or an error code. @since 0.2 */
JOBQ_API int jobq_queue_edit_limit(jobq_queue *queue, const char *name, size_t n,
                                   jobq_selector jobs, const jobq_limit_edit *edit);

/* Whether a pause from jobq_queue_paused_workers applies to the worker. @since 0.2 */
JOBQ_API bool jobq_pause_covers_worker(const jobq_limit *pause, const jobq_worker_info *worker);

JOBQ_END_DECLS
#endif
