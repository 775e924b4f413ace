/* SPDX-License-Identifier: MIT
 *
 * A member's result is an encoded jobq__stored_result. For a member that has ended without a
 * result, it is a marker that says why: JOBQ__RESULT_OF_SKIPPED or one of the strings below.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_FORMAT_RESULT_H
#define JOBQ_ORCHESTRATION_FLOWS_FORMAT_RESULT_H

#include "core/job/result.h"
#include "orchestration/flows/format/keys.h"

#define JOBQ__RESULT_OF_FAILED "failed"
#define JOBQ__RESULT_UNKNOWN "unknown"       /* the job is done, but its worker stored no result */
#define JOBQ__RESULT_UNREADABLE "unreadable" /* never stored; returned for a damaged record */

#define JOBQ__MSGPACK_NIL "\xc0" /* the body of a null result */

/* `key` is from jobq__member_result_key. The result is a NULL slice if there is none. */
jobq_slice jobq__member_result_get(jobq__txn *txn, jobq_slice key);
void jobq__member_result_put(jobq__txn *txn, jobq_slice key, jobq_slice result);

#endif
