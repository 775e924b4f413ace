/* SPDX-License-Identifier: MIT
 *
 * The outline of a chain or graph lists its members for display. It never changes, whereas the jobs
 * disappear as they run. One record, a page, holds the entries of JOBQ__OUTLINE_PAGE consecutive
 * members.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_FORMAT_OUTLINE_H
#define JOBQ_ORCHESTRATION_FLOWS_FORMAT_OUTLINE_H

#include "orchestration/flows/format/keys.h"

typedef struct {
    jobq_slice key; /* the member's label; absent in a chain */
    jobq_slice name, queue;
    jobq_slice dependencies; /* the encoded indexes of up to JOBQ__OUTLINE_DEPENDENCIES members */
    bool is_damaged;         /* the slices are then absent */
} jobq__outline_entry;
enum { JOBQ__OUTLINE_DEPENDENCIES = 100 };

/* Appends an entry to the page in `out`. */
void jobq__outline_encode(jobq__buf *out, const jobq__outline_entry *entry);
/* Reads the entry of the member `index`. Its slices are absent if it has not been stored. */
jobq__outline_entry jobq__outline_get(jobq__txn *txn, jobq_slice flow, int64_t index);

#endif
