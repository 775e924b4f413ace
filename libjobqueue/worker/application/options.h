/* SPDX-License-Identifier: MIT
 *
 * The worker options that depend on each other, or on what a binding has set.
 */
#ifndef JOBQ_WORKER_APPLICATION_OPTIONS_H
#define JOBQ_WORKER_APPLICATION_OPTIONS_H

#include <jobqueue/worker.h>
#include <stdbool.h>

/* Returns 0 or JOBQ_EINVAL. */
int jobq__worker_check_options(const jobq_conf *conf, size_t queue_count);
/* Whether a second SIGTERM or SIGINT interrupts the jobs. Frameworks have their own rules. */
bool jobq__worker_forces_stop(const jobq_worker *worker);

#endif
