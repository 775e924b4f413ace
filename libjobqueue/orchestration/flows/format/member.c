/* SPDX-License-Identifier: MIT */
#include "orchestration/flows/format/member.h"

/* ---- nodes ----------------------------------------------------------------------------------- */

/* Dependencies take up to two records per member, keyed by the flow's id and its own index. Its
 * "node" lists the members that wait for it, and holds its job until that can be pushed. Its
 * "unmet" count says how many members it still waits for. If C needs A and B, and D needs C, the
 * flow starts with:
 *
 *     member   index   node.dependents   node.push        unmet
 *     A        0       C                 already pushed
 *     B        1       C                 already pushed
 *     C        2       D                 C's job          2
 *     D        3       none              D's job          1 (the default, so not stored)
 *
 * When A is done, C's count drops to 1. When B is done too, C's job is pushed. Callbacks such as
 * `catch` also wait in nodes. */

jobq__node jobq__node_get(jobq__txn *txn, jobq_slice flow, int64_t index)
{
    const jobq_slice value = jobq__txn_get(txn, jobq__member_node_key(txn, flow, index));
    jobq__decoder in = jobq__record_open(value);
    jobq__node node = {0};

    node.dependents = jobq__decode_bytes(&in);
    node.push = jobq__decode_rest(&in);
    if (value.p && (in.failed || node.dependents.n % JOBQ__DEPENDENT_SIZE != 0))
        return (jobq__node){.is_damaged = true};
    return node;
}

void jobq__node_put(jobq__txn *txn, jobq_slice flow, int64_t index, jobq__node node)
{
    const jobq_slice key = jobq__member_node_key(txn, flow, index);
    jobq__buf *value = jobq__txn_encoder(txn);

    if (node.dependents.n == 0 && node.push.n == 0) {
        jobq__txn_delete(txn, key);
        return;
    }
    jobq__encode_bytes(value, node.dependents);
    if (node.push.n > 0)
        jobq__buf_add(value, node.push.p, node.push.n);
    jobq__txn_put(txn, key, jobq__txn_sealed(txn));
}

void jobq__dependent_encode(jobq__buf *out, jobq__dependent dependent)
{
    jobq__encode_int(out, dependent.index);
    jobq__encode_int(out, dependent.bytes);
}

jobq__dependent jobq__dependent_at(jobq_slice dependents, int64_t i)
{
    const char *entry = (const char *)dependents.p + i * JOBQ__DEPENDENT_SIZE;
    jobq__decoder in = jobq__decoder_of(jobq__slice(entry, JOBQ__DEPENDENT_SIZE));
    jobq__dependent dependent;

    dependent.index = jobq__decode_int_in(&in, 0, JOBQ__MAX_MEMBERS - 1);
    dependent.bytes = jobq__decode_int_in(&in, 0, INT32_MAX);
    return dependent;
}

/* 0 is never stored, so it can stand for an unreadable record. */
int64_t jobq__member_unmet_get(jobq__txn *txn, jobq_slice flow, int64_t index)
{
    jobq__decoder in =
        jobq__record_open(jobq__txn_get(txn, jobq__member_unmet_key(txn, flow, index)));
    const int64_t count = jobq__decode_int_in(&in, 1, JOBQ__MAX_MEMBERS);
    const jobq__record_state state = jobq__record_close(&in);

    if (state == JOBQ__RECORD_ABSENT)
        return 1;
    return state == JOBQ__RECORD_READABLE ? count : 0;
}

/* At 0, the member waits no longer, so its record is deleted. */
void jobq__member_unmet_put(jobq__txn *txn, jobq_slice flow, int64_t index, int64_t count)
{
    const jobq_slice key = jobq__member_unmet_key(txn, flow, index);

    jobq__encode_int(jobq__txn_encoder(txn), count);
    jobq__txn_put(txn, key, count > 0 ? jobq__txn_sealed(txn) : jobq__slice(NULL, 0));
}

/* ---- results --------------------------------------------------------------------------------- */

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

/* ---- the outline ----------------------------------------------------------------------------- */

void jobq__outline_encode(jobq__buf *out, const jobq__outline_entry *entry)
{
    jobq__encode_bytes(out, entry->key);
    jobq__encode_bytes(out, entry->name);
    jobq__encode_bytes(out, entry->queue);
    jobq__encode_bytes(out, entry->dependencies);
}

jobq__outline_entry jobq__outline_get(jobq__txn *txn, jobq_slice flow, int64_t index)
{
    jobq__decoder in = jobq__record_open(jobq__txn_get(txn, jobq__outline_key(txn, flow, index)));
    jobq__outline_entry entry = {0};

    /* Entries vary in length, so the page is decoded up to the wanted one. */
    for (int64_t i = 0; i <= index % JOBQ__OUTLINE_PAGE; i++) {
        entry.key = jobq__decode_bytes(&in);
        entry.name = jobq__decode_bytes(&in);
        entry.queue = jobq__decode_bytes(&in);
        entry.dependencies = jobq__decode_bytes(&in);
    }
    if (in.failed)
        entry = (jobq__outline_entry){.is_damaged = !in.is_absent};
    return entry;
}
