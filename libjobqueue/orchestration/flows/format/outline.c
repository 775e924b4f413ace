/* SPDX-License-Identifier: MIT */
#include "orchestration/flows/format/outline.h"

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
