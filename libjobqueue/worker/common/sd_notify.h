/* SPDX-License-Identifier: MIT
 *
 * Readiness, watchdog and shutdown notifications for systemd (Type=notify). The process that
 * started the worker sends them, because systemd ignores other senders by default.
 */
#ifndef JOBQ_WORKER_COMMON_SD_NOTIFY_H
#define JOBQ_WORKER_COMMON_SD_NOTIFY_H

#include "worker/ipc/control_block.h"

typedef struct {
    const char *socket;             /* $NOTIFY_SOCKET; NULL if systemd expects no notifications */
    int64_t keep_alive_interval_ms; /* half of the unit's WatchdogSec; 0 without a watchdog */
    int64_t next_keep_alive_ms;     /* when to send WATCHDOG=1 */
    bool sent_ready, sent_stopping;
} jobq__notifier;

typedef struct {
    /* READY=1 is sent once the worker has registered in the store, and STOPPING=1 when it stops. */
    bool registered, stopping;
    /* A hung worker sends no keep-alives, so that systemd's watchdog ends it. */
    bool hung;
} jobq__service_state;

/* Initialises the notifier from systemd's environment variables. Sends nothing. */
void jobq__notify_begin(jobq__notifier *notifier, int64_t now_ms);

/* Sends the notifications that are due. Returns when to call it again for the next keep-alive, or
 * INT64_MAX if none is planned. */
int64_t jobq__notify_report(jobq__notifier *notifier, jobq__service_state state, int64_t now_ms);

/* Calls jobq__notify_report with the control block's state. It never reports the worker as hung. */
int64_t jobq__notify_tick(jobq__notifier *notifier, const jobq__control_block *control_block,
                          int64_t now_ms);

#endif
