/* SPDX-License-Identifier: MIT
 *
 * The facts about a queue that "status", "stats", the dashboard and Prometheus report (rule N12 in
 * doc/internals/rules/). All strings are static.
 */
#ifndef JOBQUEUE_SYS_HEALTH_H
#define JOBQUEUE_SYS_HEALTH_H

#include <jobqueue/schedule.h>
#include <jobqueue/sys/fields.h>

JOBQ_BEGIN_DECLS

enum {
    JOBQ_RECENT_MINUTES = 15,     /* how long a job counts as recently dead */
    JOBQ_RECENTLY_DEAD_MAX = 1000 /* where counting usually stops, as it reads each job's key */
};

/* The job that has waited longest since it became due. Throttled jobs count, paused ones not. */
typedef struct {
    int64_t age_ms;    /* -1 if there is none */
    const char *cause; /* "no_handler" or a value of JOBQ_INFO_BLOCKED_BY ("turn" if ready) */
} jobq_oldest_due;

typedef struct {
    int64_t stats[JOBQ_STATS];
    jobq_oldest_due oldest_due;
    int64_t recently_dead;        /* the jobs that failed for good, wherever they are kept */
    int64_t recently_handed_over; /* those of them that left no dead job (rule N13) */
} jobq_health;

/* Reads the facts about the queue `name`, counting up to `max_dead` recently dead jobs. Returns 0
 * or an error code. @since 0.1 */
JOBQ_API int jobq_queue_health(jobq_queue *queue, const char *name, int64_t max_dead,
                               jobq_health *out);

/* A number of workers that are neither paused nor stopping. `total` includes the others. */
typedef struct {
    int64_t total, in_maintenance, unresponsive;
} jobq_worker_count;

/* Counts one worker, unless it is paused or stopping. @since 0.1 */
JOBQ_API void jobq_worker_count_add(jobq_worker_count *count, const jobq_worker_info *worker);
/* Counts the workers of a queue, or all of them if `queue` is NULL. @since 0.1 */
JOBQ_API jobq_worker_count jobq_workers_count_running(const jobq_workers *workers,
                                                      const char *queue);

/* Given the queue's workers, returns "paused", "maintenance", "active", "no_worker", or "idle"
 * (neither jobs nor workers). @since 0.1 */
JOBQ_API const char *jobq_health_status(const jobq_health *health, jobq_worker_count workers);
/* Returns why the oldest due job waits: "no_worker", "maintenance" or its own cause. Returns NULL
 * if there is no such job. @since 0.1 */
JOBQ_API const char *jobq_health_waiting_for(const jobq_health *health, jobq_worker_count workers);
/* Visits the fields of jobq_stats_fields and the facts above. @since 0.1 */
JOBQ_API void jobq_health_fields(const char *name, const jobq_health *health,
                                 jobq_worker_count workers, const jobq_field_visitor *v);

/* Whether the schedule is overdue, unless that is because the code no longer declares it.
 * @since 0.1 */
JOBQ_API bool jobq_schedule_is_late(const jobq_schedule_info *schedule);

JOBQ_END_DECLS

#endif
