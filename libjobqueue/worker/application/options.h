/* SPDX-License-Identifier: MIT
 *
 * Checks the worker options that depend on each other.
 */
#ifndef JOBQ_WORKER_APPLICATION_OPTIONS_H
#define JOBQ_WORKER_APPLICATION_OPTIONS_H

#include "config/settings.h"

/* Returns 0 or JOBQ_EINVAL. */
int jobq__worker_check_options(const jobq_conf *conf, size_t queue_count);

#endif
