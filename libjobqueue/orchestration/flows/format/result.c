/* SPDX-License-Identifier: MIT */
#include "orchestration/flows/format/result.h"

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
