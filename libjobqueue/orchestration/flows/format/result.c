/* SPDX-License-Identifier: MIT
 *
 * Stores the return values of the jobs ("members") of a chain, batch or graph. `txn` is a
 * transaction on a queue's key-value map. jobq__txn_sealed adds a checksum to each value, and
 * jobq__record_open verifies it.
 */
#include "orchestration/flows/format/result.h"

/* Returns a member's encoded result, or a NULL slice if it has none. `key` comes from
 * jobq__member_result_key. */
jobq_slice jobq__member_result_get(jobq__txn *txn, jobq_slice key)
{
    jobq__decoder in = jobq__record_open(jobq__txn_get(txn, key));
    const jobq_slice result = jobq__decode_rest(&in);

    return jobq__record_close(&in) == JOBQ__RECORD_UNREADABLE
               ? jobq__slice_text(JOBQ__RESULT_UNREADABLE)
               : result;
}

void jobq__member_result_put(jobq__txn *txn, jobq_slice key, jobq_slice result)
{
    jobq__buf_add(jobq__txn_encoder(txn), result.p, result.n);
    jobq__txn_put(txn, key, jobq__txn_sealed(txn));
}
