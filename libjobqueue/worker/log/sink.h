/* SPDX-License-Identifier: MIT
 *
 * Log destinations that the `output` option cannot express: a descriptor or a callback.
 */
#ifndef JOBQ_WORKER_LOG_SINK_H
#define JOBQ_WORKER_LOG_SINK_H

#include <jobqueue/worker.h>

void jobq__sink_clear(jobq_worker *worker);
bool jobq__sink_is_active(const jobq_worker *worker);

#endif
