/* SPDX-License-Identifier: MIT
 *
 * A list of jobs to retry, which can be sorted by the order of their pushes. The jobs of a "group",
 * such as one customer's, may have to run in that order, and a worker can start each job as soon as
 * it is retried.
 */
#ifndef JOBQ_API_ADMIN_RETRY_LIST_H
#define JOBQ_API_ADMIN_RETRY_LIST_H

#include "driver/driver.h"
#include "util/buf.h"

typedef struct {
    int64_t enqueued_at_ms, sequence; /* the latter orders the pushes of one millisecond */
    const char *id;
    const char *required_ancestor; /* the id of a (grand)parent job to retry first, or NULL */
    int *result_out;               /* receives the final `result`; may be NULL */
    int result;       /* 0, or the code with which the check or the store has refused the job */
    uint8_t state;    /* JOBQ_DEAD or JOBQ_DELAYED */
    bool keeps_undos; /* even --fresh must keep its saga compensations (retry_check.h) */
} jobq__retry_item;

typedef struct {
    jobq__buf items; /* an array of jobq__retry_item */
    size_t count;
    jobq__arena ids; /* owns the items' strings */
} jobq__retry_list;  /* zero-initialise */

/* The item borrows the record's id. */
jobq__retry_item jobq__retry_item_of(const jobq_record *job);
/* Compares two items by push order, as for qsort. */
int jobq__retry_item_compare(const void *left, const void *right);

/* Copies the item and its strings. Returns 0 or JOBQ_ENOMEM. */
int jobq__retry_list_append(jobq__retry_list *list, jobq__retry_item item);
/* Returns the items in push order. */
jobq__retry_item *jobq__retry_list_sort(jobq__retry_list *list);
/* Frees the items. The list can be reused. */
void jobq__retry_list_clear(jobq__retry_list *list);

#endif
