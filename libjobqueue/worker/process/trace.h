/* SPDX-License-Identifier: MIT
 *
 * Takes the application's stack trace in a process that has crashed or is being killed, so that the
 * job's error can say where its handler was.
 */
#ifndef JOBQ_WORKER_PROCESS_TRACE_H
#define JOBQ_WORKER_PROCESS_TRACE_H

#include "worker/application/worker_state.h"

/* In a child: records the trace at a kill or crash, if the binding can take traces. */
void jobq__trace_install(jobq_worker *worker);
/* Adds the location and the trace, if there is one, to `error`, which then points into `trace`. */
void jobq__trace_attach(const jobq_trace *trace, jobq__job_error *error);
/* Returns this process's trace, whose strings are empty until it is recorded. */
jobq_trace *jobq__trace_of(const jobq_worker *worker);

#endif
