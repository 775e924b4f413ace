/* SPDX-License-Identifier: MIT
 *
 * The facts about a queue that "status", "stats", the dashboard and Prometheus report (rule N12).
 */
#ifndef JOBQ_API_ADMIN_HEALTH_H
#define JOBQ_API_ADMIN_HEALTH_H

#include <jobqueue/schedule.h>
#include <jobqueue/sys/fields.h>

#include "core/workers.h"

enum {
    JOBQ__RECENT_MINUTES = 15,     /* how long a job counts as recently dead */
    JOBQ__RECENTLY_DEAD_MAX = 1000 /* where counting usually stops, as it reads each job's key */
};

/* The job that has waited longest since it became due, leaving out paused jobs. */
typedef struct {
    int64_t age_ms;    /* -1 if there is none */
    const char *cause; /* a static value of JOBQ_INFO_BLOCKED_BY; "turn" for a ready job */
} jobq__oldest_due;

typedef struct {
    int64_t stats[JOBQ_STATS];
    jobq__oldest_due oldest_due;
    int64_t recently_dead;
} jobq__queue_health;

/* Reads the facts, counting up to `max_dead` recently dead jobs. Returns 0 or an error code. */
int jobq__health_read(jobq_queue *queue, const char *name, int64_t max_dead,
                      jobq__queue_health *out);

/* Whether the schedule is overdue, unless that is because the code no longer declares it. */
bool jobq__schedule_is_late(const jobq_schedule_info *schedule);

/* `workers` are the queue's, from jobq__workers_count_running. */

/* Returns "paused", "maintenance", "active", "no_worker", or "idle" (neither jobs nor workers). */
const char *jobq__health_status(const jobq__queue_health *health, jobq__worker_count workers);
/* Returns why the oldest due job waits: "no_worker", "maintenance" or its own cause. Returns NULL
 * if there is no such job. */
const char *jobq__health_waiting_for(const jobq__queue_health *health, jobq__worker_count workers);
/* Emits the fields of jobq_stats_fields and the facts above. */
void jobq__emit_health(const jobq_field_visitor *v, const char *name,
                       const jobq__queue_health *health, jobq__worker_count workers);

#endif
