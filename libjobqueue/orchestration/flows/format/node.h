/* SPDX-License-Identifier: MIT
 *
 * Stores the dependencies between the members of a flow.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_FORMAT_NODE_H
#define JOBQ_ORCHESTRATION_FLOWS_FORMAT_NODE_H

#include "orchestration/flows/format/keys.h"

typedef struct {
    jobq_slice dependents; /* the encoded jobq__dependent entries */
    jobq_slice push;       /* the encoded job; empty once it has been enqueued */
    bool is_damaged;       /* the slices are then empty */
} jobq__node;

/* A member that depends on the node. `bytes` is the size of that member's node, which lets a
 * transaction limit the amount of data that it reads. */
typedef struct {
    int64_t index, bytes;
} jobq__dependent;
enum { JOBQ__DEPENDENT_SIZE = 16 }; /* the bytes of an encoded entry */

/* Reads the node of the member or callback `index`. */
jobq__node jobq__node_get(jobq__txn *txn, jobq_slice flow, int64_t index);
/* Stores the node, or deletes it if it has neither a job nor dependents. */
void jobq__node_put(jobq__txn *txn, jobq_slice flow, int64_t index, jobq__node node);
/* These append an entry to, and read entry `i` from, a node's `dependents`. */
void jobq__dependent_encode(jobq__buf *out, jobq__dependent dependent);
jobq__dependent jobq__dependent_at(jobq_slice dependents, int64_t i);

/* Returns a member's number of unfinished dependencies, or 0 if the record is unreadable. */
int64_t jobq__member_unmet_get(jobq__txn *txn, jobq_slice flow, int64_t index);
void jobq__member_unmet_put(jobq__txn *txn, jobq_slice flow, int64_t index, int64_t count);

#endif
