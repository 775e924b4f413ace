/* SPDX-License-Identifier: MIT
 *
 * The parameters of `control`, which pauses queues and restarts workers.
 */
#ifndef JOBQ_DRIVER_INTERFACE_CONTROL_H
#define JOBQ_DRIVER_INTERFACE_CONTROL_H

#include "driver/interface/record.h"

enum { JOBQ_CONTROL_READ, JOBQ_CONTROL_PAUSE, JOBQ_CONTROL_RESUME, JOBQ_CONTROL_RESTART };

/* A pause that is in force. */
typedef struct jobq_pause {
    struct jobq_pause *next;
    jobq_slice queue;       /* absent = all */
    int64_t until_ms;       /* store clock, 0 = until resumed */
    jobq_slice attribution; /* as in jobq_control; absent or empty if there is none */
} jobq_pause;

/* Reads or changes pauses and restart requests. The output describes the state after the change. */
typedef struct {
    int action;       /* JOBQ_CONTROL_* */
    jobq_slice queue; /* PAUSE, RESUME: absent = the global pause, separate from per-queue ones */
    int64_t ttl_ms;   /* PAUSE: 0 = until resumed */
    jobq_slice attribution; /* PAUSE: who paused and why (opaque), or absent */
    jobq_batch *out;

    /* Output: */
    jobq_pause *pauses; /* unexpired pauses, allocated in `out` */
    int64_t generation; /* grows with each restart request; 0 = there was none */
    int64_t control_version;
    int64_t now_ms;
} jobq_control;

#endif
