/* SPDX-License-Identifier: MIT
 *
 * All library allocations use these wrappers, so that tests can inject failures. They return NULL
 * when out of memory and do not set the thread's error.
 */
#ifndef JOBQ_UTIL_ALLOC_H
#define JOBQ_UTIL_ALLOC_H

#include <stddef.h>
#include <stdint.h>

void *jobq__alloc(size_t n);  /* uninitialised */
void *jobq__zalloc(size_t n); /* zeroed */
void *jobq__realloc(void *p, size_t n);
void *jobq__memdup(const void *p, size_t n); /* appends a NUL */
char *jobq__strdup(const char *s);
void jobq__free(void *p); /* accepts NULL */

/* For tests: makes the n-th allocation from now fail (1 is the next, 0 disables this). With
 * `sticky`, all later allocations fail too. */
void jobq__alloc_fail_at(int64_t n, int sticky);
int64_t jobq__alloc_count(void); /* allocations attempted by this thread */

#endif
