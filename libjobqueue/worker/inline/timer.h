/* SPDX-License-Identifier: MIT
 *
 * The timer that interrupts a handler. It is due at the job's timeout, or when a shutdown has
 * waited long enough for the job. It then sends a signal repeatedly, until the language binding has
 * received the interrupt.
 *
 * Times are on the monotonic clock, and 0 means never.
 */
#ifndef JOBQ_WORKER_INLINE_TIMER_H
#define JOBQ_WORKER_INLINE_TIMER_H

#include "driver/driver.h"
#include "util/clock.h"
#include "util/os/platform.h"

enum { JOBQ__INTERRUPT_REPEAT_MS = 500 };

typedef struct {
    bool exists; /* false if os_timer could not be created */
    jobq__os_timer os_timer;
    int64_t timeout_at_ms, stop_at_ms;
    bool timeout_received, stop_received; /* the handler was already interrupted for this reason */
} jobq__inline_timer;

/* Schedules the interrupt signal for the monotonic time at_ms; 0 cancels it. */
static inline void jobq__inline_timer_set(jobq__inline_timer *timer, int64_t at_ms)
{
    const int64_t delay_ms = jobq__max(at_ms - jobq__clock_mono_ms(), 0);

    if (timer->exists)
        jobq__os_timer_set(&timer->os_timer, at_ms == 0 ? -1 : delay_ms, JOBQ__INTERRUPT_REPEAT_MS);
}

/* Returns the earlier of the deadlines whose interrupt the handler has not received yet, or 0. */
static inline int64_t jobq__inline_timer_due_ms(const jobq__inline_timer *timer)
{
    const int64_t timeout_at_ms = timer->timeout_received ? 0 : timer->timeout_at_ms;
    const int64_t stop_at_ms = timer->stop_received ? 0 : timer->stop_at_ms;

    if (timeout_at_ms && stop_at_ms)
        return jobq__min(timeout_at_ms, stop_at_ms);
    return timeout_at_ms ? timeout_at_ms : stop_at_ms;
}

#endif
