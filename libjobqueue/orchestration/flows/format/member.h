/* SPDX-License-Identifier: MIT
 *
 * The records that a flow keeps for its members.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_FORMAT_MEMBER_H
#define JOBQ_ORCHESTRATION_FLOWS_FORMAT_MEMBER_H

#include "core/record/result.h"
#include "orchestration/flows/format/keys.h"

/* ---- nodes ----------------------------------------------------------------------------------- */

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

/* ---- results --------------------------------------------------------------------------------- */

/* A member's result is an encoded jobq__stored_result. For a member that has ended without a
 * result, it is a marker that says why: JOBQ__RESULT_OF_SKIPPED or one of the strings below. */

#define JOBQ__RESULT_OF_FAILED "failed"
#define JOBQ__RESULT_UNKNOWN "unknown"       /* the job is done, but its worker stored no result */
#define JOBQ__RESULT_UNREADABLE "unreadable" /* never stored; returned for a damaged record */

#define JOBQ__MSGPACK_NIL "\xc0" /* the body of a null result */

/* `key` is from jobq__member_result_key. The result is a NULL slice if there is none. */
jobq_slice jobq__member_result_get(jobq__txn *txn, jobq_slice key);
void jobq__member_result_put(jobq__txn *txn, jobq_slice key, jobq_slice result);

/* ---- the outline ----------------------------------------------------------------------------- */

/* The outline of a chain or graph lists its members for display. It never changes, whereas the jobs
 * disappear as they run. One record, a page, holds the entries of JOBQ__OUTLINE_PAGE consecutive
 * members. */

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
