/* SPDX-License-Identifier: MIT
 *
 * Encodes and decodes the keys of a "wait list", a stored index of the jobs that wait for the same
 * limits.
 *
 * Suppose that at most 2 Export jobs may run at once. Each customer's waiting exports form a "lane"
 * (lanes.h), and each lane has a key in the queue's sorted key-value map:
 *
 *                 |---- condition ----|
 *     key type    selectors    priority   turn   lane
 *     WAIT_LIST   {Export}     5          70     Alice's exports
 *     WAIT_LIST   {Export}     5          85     Bob's exports
 *
 * The selectors are hashes of the job names, tags or arguments whose limits the lane waits for. The
 * priority is that of its most urgent job, and the turn is its place in line.
 *
 * The keys with the same condition are one wait list. When another export may start, a worker reads
 * the first keys with that prefix, and finds that Alice is next.
 */
#include "orchestration/limits/wait_list.h"

#include "driver/common/common.h"

void jobq__condition_encode(jobq__buf *out, jobq__condition condition)
{
    jobq__encode_bytes(out, condition.selectors);
    jobq__buf_addc(out, (char)condition.priority);
}

jobq_slice jobq__decode_selectors(jobq__decoder *in)
{
    const jobq_slice selectors = jobq__decode_bytes(in);

    in->failed |= !selectors.p || selectors.n > JOBQ__SELECTOR_SET_SIZE;
    return in->failed ? jobq__slice_text("") : selectors;
}

jobq__condition jobq__condition_decode(jobq__decoder *in)
{
    jobq__condition condition = {.selectors = jobq__decode_selectors(in)};

    condition.priority = jobq__decode_byte(in);
    in->failed |= condition.priority > JOBQ__TOP_PRIORITY;
    return condition;
}

/* Writes the prefix that all keys of a wait list share to the transaction's encoding buffer, and
 * returns that buffer. jobq__txn_encoded then returns a copy of the buffer's contents. */
static jobq__buf *begin_wait_list_key(jobq__txn *txn, jobq__condition condition)
{
    jobq__buf *key = jobq__txn_encoder(txn);

    jobq__buf_addc(key, JOBQ__KEY_WAIT_LIST);
    jobq__condition_encode(key, condition);
    return key;
}

jobq_slice jobq__wait_list_key(jobq__txn *txn, jobq__condition condition, int64_t turn,
                               jobq_slice name)
{
    jobq__buf *key = begin_wait_list_key(txn, condition);

    jobq__encode_int(key, turn);
    jobq__buf_add(key, name.p, name.n);
    return jobq__txn_encoded(txn);
}

/* Returns a request for the list's first `limit` keys, for the caller to read into list->page. */
jobq_kv_range jobq__wait_list_range(jobq__txn *txn, const jobq__wait_list *list, size_t limit)
{
    jobq_slice prefix;

    begin_wait_list_key(txn, list->condition);
    prefix = jobq__txn_encoded(txn);
    return jobq__txn_prefix_range(txn, prefix, limit);
}

/* Returns the lane's name in the i-th key that was read from the list. */
jobq_slice jobq__wait_list_lane(const jobq__wait_list *list, size_t i, int64_t *turn_out)
{
    jobq__decoder in = jobq__decoder_of(list->page.items[i].key);
    int64_t turn;

    jobq__decode_byte(&in); /* JOBQ__KEY_WAIT_LIST */
    jobq__condition_decode(&in);
    turn = jobq__decode_int(&in);
    if (turn_out)
        *turn_out = turn;
    return jobq__decode_rest(&in);
}
