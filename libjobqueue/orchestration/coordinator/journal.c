/* SPDX-License-Identifier: MIT */
#include "orchestration/coordinator/journal.h"

enum { MAX_GROUP_BYTES = JOBQ_LANE_MAX };

static jobq_slice arrival_cursor_key(jobq__txn *txn)
{
    return jobq__txn_key(txn, JOBQ__KEY_ARRIVAL_CURSOR, jobq__slice(NULL, 0));
}

void jobq__journal_prefetch_cursor(jobq__txn *txn)
{
    jobq__txn_prefetch(txn, arrival_cursor_key(txn));
}

/* Lets groups take turns when there are many arrivals. Arrivals are sorted by group, and `read` has
 * their first page. If group "a" filled that page in every round, group "b" would never be seen. A
 * full first page is therefore replaced by the page after the stored cursor, which is the group at
 * which the last round stopped. */
void jobq__journal_resume_at_cursor(jobq__txn *txn, jobq_kv_read *read)
{
    jobq_kv_read next = {.queue = txn->queue,
                         .max_arrivals = JOBQ__ARRIVAL_PAGE,
                         .arrivals_after = jobq__txn_get(txn, arrival_cursor_key(txn)),
                         .max_bytes = read->max_bytes,
                         .out = read->out};
    const bool has_valid_cursor =
        next.arrivals_after.n > 0 && next.arrivals_after.n <= MAX_GROUP_BYTES;

    if (read->arrival_count < JOBQ__ARRIVAL_PAGE || !has_valid_cursor)
        return;
    jobq__txn_fail(txn, jobq__store_kv_read(txn->store, &next));
    if (!txn->error && next.arrival_count > 0) {
        read->arrivals = next.arrivals;
        read->arrival_count = next.arrival_count;
    }
}

void jobq__journal_consume(jobq__txn *txn, const jobq_kv_read *read, size_t count)
{
    jobq_kv_commit *commit = &txn->commit;

    commit->arrivals = read->arrivals;
    commit->arrival_count = count < read->arrival_count ? count : read->arrival_count;
    commit->entries = read->entries;
    commit->entry_count = count - commit->arrival_count;

    /* After a full page of arrivals, the next round continues with the following groups. */
    if (commit->arrival_count == JOBQ__ARRIVAL_PAGE)
        jobq__txn_put(txn, arrival_cursor_key(txn), read->arrivals[JOBQ__ARRIVAL_PAGE - 1].group);
    else
        jobq__txn_delete(txn, arrival_cursor_key(txn));
}

static bool has_field_out_of_range(const jobq_journal_entry *entry)
{
    /* MESSAGE and DEAD_DELETED are the highest values of their enumerations. */
    return entry->kind > JOBQ_JOURNAL_MESSAGE || entry->event > JOBQ_JOB_EVENT_DEAD_DELETED ||
           entry->group.n > MAX_GROUP_BYTES || entry->count < 0 || entry->count > INT32_MAX ||
           entry->mark < 0 || entry->mark > JOBQ__RECORD_NUMBER_MAX;
}

bool jobq__journal_decode_entry(const jobq_journal_entry *entry, jobq_journal_entry *copy_out)
{
    jobq__decoder in;
    jobq__owner owner;

    *copy_out = *entry;
    if (has_field_out_of_range(entry))
        return false;
    if (entry->kind != JOBQ_JOURNAL_MESSAGE)
        return true;

    /* A message's first byte must name a known owner. */
    in = jobq__record_open(entry->data); /* if the checksum is wrong, the owner reads as 0 */
    copy_out->data = jobq__slice(in.p, in.n);
    owner = (jobq__owner)jobq__decode_byte(&in);
    return jobq__owner_can_have_timers(owner) || owner == JOBQ__OWNER_PUSHES ||
           owner == JOBQ__OWNER_SIGNALS;
}
