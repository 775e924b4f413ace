/* SPDX-License-Identifier: MIT */
#include "worker/scheduler/state.h"

#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <string.h>

#include "util/clock.h"

enum { LOG_INTERVAL_MS = 60000, WATCHDOG_MARGIN_MS = 20000, LOG_KEY_NAME_MAX = 48 };

int64_t jobq__scheduler_store_now(const jobq__scheduler *scheduler)
{
    return scheduler->store_ms + (scheduler->now_ms - scheduler->store_mono_ms);
}

void jobq__scheduler_set_clock(jobq__scheduler *scheduler, int64_t store_ms)
{
    scheduler->now_ms = jobq__clock_mono_ms();
    scheduler->store_ms = store_ms;
    scheduler->store_mono_ms = scheduler->now_ms;
}

void jobq__scheduler_extend_watchdog(jobq__scheduler *scheduler, int64_t wait_ms)
{
    const jobq__settings *connection = &scheduler->worker->queue->conf->s;
    const int64_t call_ms = 2 * (connection->read_timeout_ms + connection->connect_timeout_ms);

    atomic_store(&scheduler->control_block->watchdog_deadline_ms,
                 jobq__clock_mono_ms() + wait_ms + call_ms + WATCHDOG_MARGIN_MS);
}

void jobq__scheduler_count(jobq__scheduler *scheduler, int counter, int64_t n)
{
    atomic_fetch_add_explicit(&scheduler->control_block->counters[counter], n,
                              memory_order_relaxed);
}

void jobq__scheduler_request_fetch(jobq__scheduler *scheduler)
{
    scheduler->input.fetch.may_have_jobs = true;
}

void jobq__scheduler_record_fetch(jobq__scheduler *scheduler, bool exhausted,
                                  bool ready_jobs_locked)
{
    scheduler->input.fetch.store_empty = exhausted;
    scheduler->input.fetch.ready_jobs_locked = ready_jobs_locked;
    scheduler->input.fetch.may_have_jobs = false;
}

/* A new pair replaces the oldest entry of recent_logs. */
bool jobq__scheduler_should_log(jobq__scheduler *scheduler, const char *topic, jobq_slice name)
{
    size_t oldest = 0;
    char key[sizeof(scheduler->recent_logs[0].name)];

    snprintf(key, sizeof(key), "%s %.*s", topic, (int)jobq__min((int64_t)name.n, LOG_KEY_NAME_MAX),
             (const char *)name.p);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(scheduler->recent_logs); i++) {
        if (scheduler->recent_logs[i].at_ms && strcmp(scheduler->recent_logs[i].name, key) == 0) {
            if (scheduler->now_ms - scheduler->recent_logs[i].at_ms < LOG_INTERVAL_MS)
                return false;
            oldest = i; /* reuse the pair's own entry instead */
            break;
        }
        if (scheduler->recent_logs[i].at_ms < scheduler->recent_logs[oldest].at_ms)
            oldest = i;
    }
    memcpy(scheduler->recent_logs[oldest].name, key, sizeof(key));
    scheduler->recent_logs[oldest].at_ms = scheduler->now_ms;
    return true;
}
