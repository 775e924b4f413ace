/* SPDX-License-Identifier: MIT
 *
 * Detects forks, and suspends a client library whose connections must not be open during a fork
 * (SQLite).
 */
#ifndef JOBQ_UTIL_FORK_H
#define JOBQ_UTIL_FORK_H

#include <stdint.h>

/* Returns a value that is constant within a process and different in each forked child. */
int64_t jobq__fork_generation(void);
/* Registers the functions that run before and after every fork. Call at most once. */
void jobq__fork_register(void (*suspend)(void), void (*resume)(void));
/* Calls `inspect` between the registered `suspend` and `resume`, so that it sees only the open
 * files that a forked child would inherit. Returns its result. */
int jobq__fork_inspect(int (*inspect)(const void *user_data), const void *user_data);

#endif
