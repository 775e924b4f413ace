/* SPDX-License-Identifier: MIT
 *
 * Validates a limit before it is set or declared.
 */
#ifndef JOBQ_API_LIMITS_SET_H
#define JOBQ_API_LIMITS_SET_H

#include "api/limits/change.h"

/* Takes the arguments of jobq_queue_limit_as, whose strings *out borrows. Returns 0 or
 * JOBQ_EINVAL. */
int jobq__limit_parse(const char *name, size_t n, jobq_selector jobs, const jobq_conf *options,
                      jobq_attribution attribution, jobq__rule_change *out);

#endif
