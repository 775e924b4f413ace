/* SPDX-License-Identifier: MIT
 *
 * Detects forks without a system call.
 */
#ifndef JOBQ_UTIL_FORK_GENERATION_H
#define JOBQ_UTIL_FORK_GENERATION_H

#include <stdint.h>

/* Returns a value that is constant within a process and different in each forked child. */
int64_t jobq__fork_generation(void);

#endif
