/* SPDX-License-Identifier: MIT
 *
 * Computes retry delays, either from a list whose last entry repeats or by exponential backoff.
 */
#ifndef JOBQ_CORE_JOB_BACKOFF_H
#define JOBQ_CORE_JOB_BACKOFF_H

#include "config/settings.h"

/* Returns the delay after the given number of failures (at least 1), without jitter. */
int64_t jobq__backoff_ms(const jobq__backoff *backoff, int64_t failures);
/* Lengthens a delay by up to the fraction `jitter`, so that jobs that failed together are not
 * retried together. `random` is in [0, 1). */
int64_t jobq__backoff_add_jitter(int64_t delay_ms, double jitter, double random);

#endif
