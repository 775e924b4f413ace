/* SPDX-License-Identifier: MIT */
#include "worker/engine/state.h"

#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <string.h>

#include "config/settings.h"
#include "util/clock.h"

enum { LOG_INTERVAL_MS = 60000, WATCHDOG_MARGIN_MS = 20000, LOG_KEY_NAME_MAX = 48 };

int64_t jobq__engine_store_now(const jobq__engine *engine)
{
    return engine->store_ms + (engine->now_ms - engine->store_mono_ms);
}

void jobq__engine_set_clock(jobq__engine *engine, int64_t store_ms)
{
    engine->now_ms = jobq__clock_mono_ms();
    engine->store_ms = store_ms;
    engine->store_mono_ms = engine->now_ms;
}

void jobq__engine_extend_watchdog(jobq__engine *engine, int64_t wait_ms)
{
    const jobq__settings *connection = &engine->worker->queue->conf->s;
    const int64_t call_ms = 2 * (connection->read_timeout_ms + connection->connect_timeout_ms);

    atomic_store(&engine->control_block->watchdog_deadline_ms,
                 jobq__clock_mono_ms() + wait_ms + call_ms + WATCHDOG_MARGIN_MS);
}

void jobq__engine_count(jobq__engine *engine, int counter, int64_t n)
{
    atomic_fetch_add_explicit(&engine->control_block->counters[counter], n, memory_order_relaxed);
}

void jobq__engine_request_fetch(jobq__engine *engine)
{
    engine->input.fetch.may_have_jobs = true;
}

void jobq__engine_record_fetch(jobq__engine *engine, bool exhausted, bool ready_jobs_locked)
{
    engine->input.fetch.store_empty = exhausted;
    engine->input.fetch.ready_jobs_locked = ready_jobs_locked;
    engine->input.fetch.may_have_jobs = false;
}

/* A new pair replaces the oldest entry of recent_logs. */
bool jobq__engine_should_log(jobq__engine *engine, const char *topic, jobq_slice name)
{
    size_t oldest = 0;
    char key[sizeof(engine->recent_logs[0].name)];

    snprintf(key, sizeof(key), "%s %.*s", topic, (int)jobq__min((int64_t)name.n, LOG_KEY_NAME_MAX),
             (const char *)name.p);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(engine->recent_logs); i++) {
        if (engine->recent_logs[i].at_ms && strcmp(engine->recent_logs[i].name, key) == 0) {
            if (engine->now_ms - engine->recent_logs[i].at_ms < LOG_INTERVAL_MS)
                return false;
            oldest = i; /* reuse the pair's own entry instead */
            break;
        }
        if (engine->recent_logs[i].at_ms < engine->recent_logs[oldest].at_ms)
            oldest = i;
    }
    memcpy(engine->recent_logs[oldest].name, key, sizeof(key));
    engine->recent_logs[oldest].at_ms = engine->now_ms;
    return true;
}
