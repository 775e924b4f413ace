/* SPDX-License-Identifier: MIT */
#include "orchestration/flows/format/alias.h"

jobq__record_state jobq__flow_alias_get(jobq__txn *txn, jobq_slice alias, jobq_slice *flow_out)
{
    jobq__decoder in =
        jobq__record_open(jobq__txn_get(txn, jobq__txn_key(txn, JOBQ__KEY_FLOW_ALIAS, alias)));

    *flow_out = jobq__decode_bytes(&in);
    in.failed |= !jobq_id_is_flow(flow_out->p, flow_out->n);
    return jobq__record_close(&in);
}

void jobq__flow_alias_put(jobq__txn *txn, jobq_slice alias, jobq_slice flow)
{
    jobq__encode_bytes(jobq__txn_encoder(txn), flow);
    jobq__txn_put(txn, jobq__txn_key(txn, JOBQ__KEY_FLOW_ALIAS, alias), jobq__txn_sealed(txn));
}

void jobq__flow_alias_release(jobq__txn *txn, const jobq__flow_summary *summary)
{
    jobq_slice owner;

    if (summary->alias.p &&
        jobq__flow_alias_get(txn, summary->alias, &owner) == JOBQ__RECORD_READABLE &&
        jobq__slice_equal(owner, summary->id))
        jobq__txn_delete(txn, jobq__txn_key(txn, JOBQ__KEY_FLOW_ALIAS, summary->alias));
}
