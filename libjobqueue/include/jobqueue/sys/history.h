/* SPDX-License-Identifier: MIT
 *
 * What the commands and the dashboard show about recent activity (rule N9 in
 * doc/internals/rules/). The history has a short record of each done job. When it exceeds the
 * option `history_size`, the oldest records of the largest queue are evicted.
 *
 * In these functions, `name` is the name of a queue, or NULL for all. They return 0 or an error
 * code.
 */
#ifndef JOBQUEUE_SYS_HISTORY_H
#define JOBQUEUE_SYS_HISTORY_H

#include <jobqueue/filter.h>

JOBQ_BEGIN_DECLS

/* How large the history is, and how far back it goes. A time that does not apply is 0. */
typedef struct {
    int64_t queues, jobs, bytes;
    /* The budget for all queues that the workers last applied: their `history_size` or, with
     * `is_limited_by_memory`, a tenth of Redis's maxmemory. */
    int64_t max_bytes;
    bool is_limited_by_memory;
    int64_t oldest_at_ms; /* how far back the longest history reaches */
    /* The finish time and the queue of the newest evicted job. Jobs before that time may be
     * missing. */
    int64_t evicted_until_ms;
    char evicted_queue[JOBQ_SCAN_QUEUE_SIZE];
} jobq_history;
/* Measures the history. This is cheap: it reads one entry per queue and day, not the jobs.
 * @since 0.1 */
JOBQ_API int jobq_queue_history(jobq_queue *queue, const char *name, jobq_history *history_out);

/* Finds a job by id or, if it is no longer stored, its record in the history of the queue `name`.
 * Free *info_out with jobq_info_free. Returns JOBQ_EINCOMPLETE if the search takes longer than
 * `budget_ms` (0 = no limit). @since 0.1 */
JOBQ_API int jobq_queue_find_within(jobq_queue *queue, const char *name, const char *id,
                                    int64_t budget_ms, jobq_info **info_out);

/* A job name with failed attempts, and the details of its latest failure. Each string may be
 * NULL. */
typedef struct {
    const jobq_name_metrics *metrics;
    int64_t failed_at_ms;
    const char *error_class;
    const char *job_id, *error_message; /* only while the job is stored */
} jobq_failing_name;
typedef void (*jobq_failing_visitor)(void *user_data, const jobq_failing_name *failing);
/* Calls `visit` for the `limit` job names with the most failed attempts in the last 10 to 20
 * minutes. *span_ms_out receives the exact length of that time. The visitor's argument is valid
 * only during the call. @since 0.1 */
JOBQ_API int jobq_queue_failing(jobq_queue *queue, const char *name, size_t limit,
                                jobq_failing_visitor visit, void *user_data, int64_t *span_ms_out);

/* The metrics of one job name in consecutive periods. The last one is the current period. */
typedef struct {
    int64_t first_at_ms, step_ms; /* the start of the first period, and the length of each */
    size_t count;
    /* Has room for a day of 10-minute periods and the current one. The members `queue`, `name` and
     * `usage` are not set. */
    jobq_name_metrics points[24 * 6 + 1];
} jobq_name_series;
/* Reads the series of `job_name` for the last `minutes` (1 to 1440). The name may lack its
 * "laravel:" or "symfony:" prefix. @since 0.1 */
JOBQ_API int jobq_queue_name_series(jobq_queue *queue, const char *name, const char *job_name,
                                    int64_t minutes, jobq_name_series *series_out);

JOBQ_END_DECLS

#endif
