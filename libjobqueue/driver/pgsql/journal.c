/* SPDX-License-Identifier: MIT
 *
 * Converts journal entries and a queue's status between their C and SQL forms.
 */
#include "driver/pgsql/pgsql.h"

/* The parts of jobq_journal_entry.position: the id of the transaction that wrote the entry, and its
 * sequence number. */
enum { POSITION_TXID, POSITION_SEQ, POSITION_PARTS };

bool jobq__pgsql_read_entry(const PGresult *res, int row, jobq_batch *out,
                            jobq_journal_entry *entry)
{
    pgsql_array numbers = jobq__pgsql_array(res, row, PG_KV_NUMBERS);

    entry->position[POSITION_TXID] = jobq__pgsql_array_int(&numbers);
    entry->position[POSITION_SEQ] = jobq__pgsql_array_int(&numbers);
    entry->kind = (uint8_t)jobq__pgsql_array_int(&numbers);
    entry->old_admission = (uint8_t)jobq__pgsql_array_int(&numbers);
    entry->new_admission = (uint8_t)jobq__pgsql_array_int(&numbers);
    entry->event = (uint8_t)jobq__pgsql_array_int(&numbers);
    entry->reason = (uint8_t)jobq__pgsql_array_int(&numbers);
    entry->count = jobq__pgsql_array_int(&numbers);
    entry->mark = jobq__pgsql_array_int(&numbers);
    return jobq__pgsql_copy(res, row, PG_KV_NAME, out, &entry->group) &&
           jobq__pgsql_copy(res, row, PG_KV_DATA, out, &entry->data) &&
           jobq__pgsql_copy(res, row, PG_KV_ID, out, &entry->id) &&
           jobq__pgsql_copy(res, row, PG_KV_HEADER, out, &entry->header);
}

/* Indexes the commit's two lists as if the arrivals followed the other entries. */
static const jobq_journal_entry *entry_at(const jobq_kv_commit *commit, size_t index)
{
    return index < commit->entry_count ? &commit->entries[index]
                                       : &commit->arrivals[index - commit->entry_count];
}

/* Adds three arrays that identify the entries to delete: their kinds, transaction ids and sequence
 * numbers. */
void jobq__pgsql_add_deleted_entries(pgsql_params *args, const jobq_kv_commit *commit)
{
    const size_t count = commit->entry_count + commit->arrival_count;

    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, entry_at(commit, i)->kind);
    for (int part = 0; part < POSITION_PARTS; part++) {
        jobq__pgsql_add_array(args, PG_INT8, count);
        for (size_t i = 0; i < count; i++)
            jobq__pgsql_append_int(args, entry_at(commit, i)->position[part]);
    }
}

/* The flags are -1 if the server did not examine the queue. */
jobq_queue_status jobq__pgsql_read_status(pgsql_array *summary)
{
    const int64_t flags = jobq__pgsql_array_int(summary);
    jobq_queue_status status = {.reported = flags >= 0, .flags = flags < 0 ? 0 : (uint8_t)flags};

    status.due_at_ms = jobq__pgsql_array_int(summary);
    status.claimed_until_ms = jobq__pgsql_array_int(summary);
    return status;
}
