/* SPDX-License-Identifier: MIT
 *
 * A sink is a log destination that the application sets through the API instead of the `output`
 * option: a descriptor or a callback.
 */
#ifndef JOBQ_WORKER_LOG_SINK_H
#define JOBQ_WORKER_LOG_SINK_H

#include <jobqueue/sys/worker.h>

/* Removes the sink, and closes its descriptor or destroys its callback's data. */
void jobq__sink_clear(jobq_worker *worker);
/* Whether a sink is set and this run was not given an `output` option, which takes precedence. */
bool jobq__sink_is_active(const jobq_worker *worker);

#endif
