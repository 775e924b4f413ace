/* SPDX-License-Identifier: MIT
 *
 * A flow with the UUID U can have these keys. FLOW, NODE and so on are one byte each.
 *
 *     FLOW, U inverted                      the summary
 *     DAMAGED_FLOW, flow~U                  which of its records is damaged
 *     UNFINISHED_FLOW, flow~U               exists until it has finished
 *     FLOW_DATA, U, NODE, 2                 the job of member 2, which waits for other members
 *     FLOW_DATA, U, UNMET_DEPENDENCIES, 2   for how many it still waits
 *     FLOW_DATA, U, DEAD_JOB, a job's id    exists while that job is dead
 *     FLOW_DATA, U, CHILD_FAILURE, 2        member 2's error, for a job that awaits the flow
 *     FLOW_DATA, U, RESULT, "resize"        the result of the member with the label "resize"
 *     FLOW_DATA, U, OUTLINE, 0              page 0 of the list of members, for display
 */
#include "orchestration/flows/format/keys.h"

#include <string.h>

#include "driver/common/queue_tag.h"

jobq_slice jobq__flow_summary_key(jobq__txn *txn, jobq_slice flow)
{
    unsigned char inverted[JOBQ__TAGGED_ID_LENGTH];

    /* Keys can only be listed in ascending order. Inverting the UUID puts the newest flow first. */
    for (size_t i = 0; i < sizeof(inverted); i++)
        inverted[i] = (unsigned char)~jobq__flow_uuid(flow)[i];
    return jobq__txn_key(txn, JOBQ__KEY_FLOW, jobq__slice(inverted, sizeof(inverted)));
}

bool jobq__flow_id_of_summary_key(jobq_slice key, char out[JOBQ_FLOW_ID_SIZE])
{
    if (key.n != 1 + JOBQ__TAGGED_ID_LENGTH)
        return false;
    memcpy(out, JOBQ__FLOW_ID_PREFIX, sizeof(JOBQ__FLOW_ID_PREFIX));
    for (size_t i = 0; i < JOBQ__TAGGED_ID_LENGTH; i++)
        out[JOBQ__FLOW_PREFIX_LENGTH + i] = (char)~((const unsigned char *)key.p)[1 + i];
    out[JOBQ_FLOW_ID_SIZE - 1] = '\0';
    return strspn(out + JOBQ__FLOW_PREFIX_LENGTH, "0123456789abcdef-") == JOBQ__TAGGED_ID_LENGTH;
}

jobq_slice jobq__flow_damage_key(jobq__txn *txn, jobq_slice flow)
{
    return jobq__txn_key(txn, JOBQ__KEY_DAMAGED_FLOW, flow);
}

jobq_slice jobq__flow_unfinished_key(jobq__txn *txn, jobq_slice flow)
{
    return jobq__txn_key(txn, JOBQ__KEY_UNFINISHED_FLOW, flow);
}

jobq_slice jobq__flow_data_prefix(jobq__txn *txn, jobq_slice flow)
{
    return jobq__txn_key(txn, JOBQ__KEY_FLOW_DATA,
                         jobq__slice(jobq__flow_uuid(flow), JOBQ__TAGGED_ID_LENGTH));
}

static jobq__buf *begin_data_key(jobq__txn *txn, jobq_slice flow, char kind)
{
    jobq__buf *key = jobq__txn_encoder(txn);

    jobq__buf_addc(key, JOBQ__KEY_FLOW_DATA);
    jobq__buf_add(key, jobq__flow_uuid(flow), JOBQ__TAGGED_ID_LENGTH);
    jobq__buf_addc(key, kind);
    return key;
}

jobq_slice jobq__member_node_key(jobq__txn *txn, jobq_slice flow, int64_t index)
{
    jobq__encode_int(begin_data_key(txn, flow, JOBQ__DATA_NODE), index);
    return jobq__txn_encoded(txn);
}

jobq_slice jobq__member_unmet_key(jobq__txn *txn, jobq_slice flow, int64_t index)
{
    jobq__encode_int(begin_data_key(txn, flow, JOBQ__DATA_UNMET_DEPENDENCIES), index);
    return jobq__txn_encoded(txn);
}

jobq_slice jobq__member_dead_key(jobq__txn *txn, jobq_slice flow, jobq_slice job_id)
{
    jobq__buf *key = begin_data_key(txn, flow, JOBQ__DATA_DEAD_JOB);

    if (job_id.p)
        jobq__buf_add(key, job_id.p, job_id.n);
    return jobq__txn_encoded(txn);
}

jobq_slice jobq__member_failure_key(jobq__txn *txn, jobq_slice flow, int64_t index)
{
    jobq__encode_int(begin_data_key(txn, flow, JOBQ__DATA_CHILD_FAILURE), index);
    return jobq__txn_encoded(txn);
}

jobq_slice jobq__member_result_key(jobq__txn *txn, jobq_slice flow, jobq_slice custom_label,
                                   int64_t index)
{
    const jobq_slice label = custom_label.p ? custom_label : jobq__member_default_label(txn, index);

    jobq__buf_add(begin_data_key(txn, flow, JOBQ__DATA_RESULT), label.p, label.n);
    return jobq__txn_encoded(txn);
}

jobq_slice jobq__outline_key(jobq__txn *txn, jobq_slice flow, int64_t index)
{
    jobq__encode_int(begin_data_key(txn, flow, JOBQ__DATA_OUTLINE), index / JOBQ__OUTLINE_PAGE);
    return jobq__txn_encoded(txn);
}
