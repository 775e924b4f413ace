/* SPDX-License-Identifier: MIT
 *
 * A set of strings in memory. It is an array that is sorted when it is first read after a change.
 */
#ifndef JOBQ_CORE_STRING_SET_H
#define JOBQ_CORE_STRING_SET_H

#include "util/buf.h"

typedef struct {
    jobq_slice *items;
    size_t count;
    bool is_sorted;
    jobq__arena arena;
} jobq__string_set; /* zero-initialise */

/* Copies the string. Returns 0 or JOBQ_ENOMEM. */
int jobq__string_set_add(jobq__string_set *set, jobq_slice string);
/* Sorts `items` and removes the duplicates. */
void jobq__string_set_sort(jobq__string_set *set);
bool jobq__string_set_has(jobq__string_set *set, jobq_slice string);
void jobq__string_set_free(jobq__string_set *set); /* it can be reused */

#endif
