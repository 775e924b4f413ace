/* SPDX-License-Identifier: MIT
 *
 * Publishes whether the worker is connected and accepts jobs: in the flag behind jobq_worker_ready,
 * in the ready_file that exists while it is set, and to systemd. The dispatcher or inline worker
 * updates the flag and the file. The master clears them if the dispatcher dies.
 */
#ifndef JOBQ_WORKER_PROCESS_READINESS_H
#define JOBQ_WORKER_PROCESS_READINESS_H

#include <jobqueue/sys/worker.h>

#include "worker/ipc/control_block.h"

/* Call before a run. Returns JOBQ_EINVAL if ready_file cannot be created. */
int jobq__ready_begin(jobq_worker *worker);
bool jobq__ready_set(jobq_worker *worker, bool ready); /* returns whether it changed */

/* ---- systemd --------------------------------------------------------------------------------- */

/* Readiness, watchdog and shutdown notifications for systemd (Type=notify). The process that
 * started the worker sends them, because systemd ignores other senders by default. */

typedef struct {
    const char *socket;             /* $NOTIFY_SOCKET; NULL if systemd expects no notifications */
    int64_t keep_alive_interval_ms; /* half of the unit's WatchdogSec; 0 without a watchdog */
    int64_t next_keep_alive_ms;     /* when to send WATCHDOG=1 */
    bool sent_ready, sent_stopping;
} jobq__notifier;

typedef struct {
    /* READY=1 is sent once the worker has registered in the store. */
    bool registered;
    /* STOPPING=1 starts systemd's stop timeout, at whose end the running jobs are killed. It is
     * therefore not sent for a restart or at a limit. */
    bool stop_requested;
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
