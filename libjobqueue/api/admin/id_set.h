/* SPDX-License-Identifier: MIT
 *
 * A set of ids in memory. It is an array that is sorted when it is first read after a change.
 */
#ifndef JOBQ_API_ADMIN_ID_SET_H
#define JOBQ_API_ADMIN_ID_SET_H

#include "util/buf.h"

typedef struct {
    jobq_slice *ids;
    size_t count;
    bool is_sorted;
    jobq__arena arena;
} jobq__id_set; /* zero-initialise */

/* Copies the id. Returns 0 or JOBQ_ENOMEM. */
int jobq__id_set_add(jobq__id_set *set, jobq_slice id);
/* Sorts `ids` and removes the duplicates. */
void jobq__id_set_sort(jobq__id_set *set);
bool jobq__id_set_has(jobq__id_set *set, jobq_slice id);
void jobq__id_set_free(jobq__id_set *set); /* it can be reused */

#endif
