/* SPDX-License-Identifier: MIT
 *
 * Readiness, watchdog and shutdown notifications for systemd (Type=notify). The process that
 * started the worker sends them, because systemd ignores other senders by default.
 */
#ifndef JOBQ_WORKER_COMMON_SD_NOTIFY_H
#define JOBQ_WORKER_COMMON_SD_NOTIFY_H

#include "worker/ipc/control_block.h"

typedef struct {
    const char *socket;   /* $NOTIFY_SOCKET; NULL = disabled */
    int64_t watchdog_ms;  /* keep-alive interval; 0 = disabled */
    int64_t alive_at_ms;  /* next keep-alive */
    bool ready, stopping; /* already sent */
} jobq__notifier;

typedef struct {
    bool registered, stopping; /* registered: the worker has reached the store */
    bool hung;                 /* withholds the keep-alives */
} jobq__service_state;

void jobq__notify_begin(jobq__notifier *notifier, int64_t now_ms);
/* Sends pending notifications. Returns the deadline for the next call, or INT64_MAX. */
int64_t jobq__notify_report(jobq__notifier *notifier, jobq__service_state state, int64_t now_ms);
/* The same, with the state from the worker's shared memory. */
int64_t jobq__notify_tick(jobq__notifier *notifier, const jobq__control_block *control_block,
                          int64_t now_ms);

#endif
