/* SPDX-License-Identifier: MIT
 *
 * What the commands and the dashboard show about recent activity (rule N9 in
 * doc/reference/behaviour.md). In these functions, `name` is the name of a queue, or NULL for all.
 * They return 0 or an error code.
 */
#ifndef JOBQUEUE_SYS_HISTORY_H
#define JOBQUEUE_SYS_HISTORY_H

#include <jobqueue/filter.h>

JOBQ_BEGIN_DECLS

/* The size and reach of the history of done jobs. Times are 0 if there is none. */
typedef struct {
    int64_t queues, jobs, bytes;
    int64_t max_bytes;    /* the sum of the `history_size` that each queue's workers last used */
    int64_t oldest_at_ms; /* how far back the longest history reaches */
    /* When the newest job finished that was evicted for lack of space, and its queue. */
    int64_t evicted_until_ms;
    char evicted_queue[JOBQ_SCAN_QUEUE_SIZE];
} jobq_history;
/* Reads an entry per queue and day, and no job. @since 0.1 */
JOBQ_API int jobq_queue_history(jobq_queue *queue, const char *name, jobq_history *history_out);

/* Like jobq_queue_find_recent, but reads only the history of `name`. Returns JOBQ_EINCOMPLETE if
 * that takes longer than `budget_ms`, unless that is 0. @since 0.1 */
JOBQ_API int jobq_queue_find_within(jobq_queue *queue, const char *name, const char *id,
                                    int64_t budget_ms, jobq_info **info_out);

/* A job name with failed attempts, and the last of them. Each string may be NULL. */
typedef struct {
    const jobq_name_metrics *metrics;
    int64_t failed_at_ms;
    const char *error_class;
    const char *job_id, *error_message; /* only while the job is stored */
} jobq_failing_name;
typedef void (*jobq_failing_visitor)(void *user_data, const jobq_failing_name *failing);
/* Calls `visit` for the `limit` names with the most failed attempts in the last *span_ms_out, which
 * is 10 to 20 minutes. Its argument is valid only during the call. @since 0.1 */
JOBQ_API int jobq_queue_failing(jobq_queue *queue, const char *name, size_t limit,
                                jobq_failing_visitor visit, void *user_data, int64_t *span_ms_out);

/* The metrics of one job name in consecutive periods. The last one is the current period. */
typedef struct {
    int64_t first_at_ms, step_ms;
    size_t count;
    jobq_name_metrics points[24 * 6 + 1]; /* without the queue, name and usage */
} jobq_name_series;
/* Covers the last `minutes` (1 to 1440). `job_name` may be a display name. @since 0.1 */
JOBQ_API int jobq_queue_name_series(jobq_queue *queue, const char *name, const char *job_name,
                                    int64_t minutes, jobq_name_series *series_out);

JOBQ_END_DECLS

#endif
