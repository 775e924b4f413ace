/* SPDX-License-Identifier: MIT
 *
 * Compares a job with what the caller of an action saw of it (jobq_expectation, rule F16).
 */
#ifndef JOBQ_API_ACTIONS_EXPECTATION_H
#define JOBQ_API_ACTIONS_EXPECTATION_H

#include <jobqueue/filter.h>

#include "driver/driver.h"

/* Validates action->expected. Returns 0 or JOBQ_EINVAL. */
int jobq__expectation_check(const jobq_action *action, bool is_one_job);

/* Sets *difference_out to a static text that says how the job has moved on, or to NULL if it is as
 * expected. Returns 0 or a store error. */
int jobq__expectation_compare(jobq__store *store, const jobq_expectation *expected,
                              const jobq_record *job, const char **difference_out);

#endif
