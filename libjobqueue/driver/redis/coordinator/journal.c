/* SPDX-License-Identifier: MIT
 *
 * Encodes and decodes a queue's journal. Arrivals are stored as a counter per group. Any other
 * entry is one binary string in the stream :journal. driver/interface/journal.h says which kinds
 * use which fields.
 *
 *     offset
 *     0    kind
 *     1    old_admission, new_admission
 *     3    event, reason
 *     5    count, mark                    4 and 8 bytes
 *     17   group, id, header, data        strings, each after its length
 */
#include <jobqueue/sys/array.h>

#include "driver/redis/redis.h"
#include "util/error.h"

/* Offsets in an encoded entry, and the size of a string's length. */
enum { COUNT_AT = 5, MARK_AT = 9, STRINGS_AT = 17, LENGTH_SIZE = 4 };
enum { UNKNOWN_KIND = UINT8_MAX };
#define ABSENT_LENGTH UINT32_MAX /* in place of the length of a NULL string */

void jobq__redis_write_journal_entry(jobq__buf *out, const jobq_journal_entry *entry)
{
    const uint8_t bytes[] = {entry->kind, entry->old_admission, entry->new_admission, entry->event,
                             entry->reason};
    const jobq_slice strings[] = {entry->group, entry->id, entry->header, entry->data};

    jobq__buf_add(out, bytes, sizeof(bytes));
    jobq__redis_write_le(out, (uint64_t)entry->count, 4);
    jobq__redis_write_le(out, (uint64_t)entry->mark, 8);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++) {
        jobq__redis_write_le(out, strings[i].p ? strings[i].n : ABSENT_LENGTH, LENGTH_SIZE);
        jobq__buf_add(out, strings[i].p, strings[i].n);
    }
}

/* Points the entry's strings into `encoded`. Returns false if that is truncated. */
static bool decode_entry(jobq_slice encoded, jobq_journal_entry *entry)
{
    jobq_slice *const strings[] = {&entry->group, &entry->id, &entry->header, &entry->data};
    const uint8_t *p = encoded.p;
    size_t offset = STRINGS_AT;

    if (encoded.n < STRINGS_AT)
        return false;

    entry->kind = p[0];
    entry->old_admission = p[1];
    entry->new_admission = p[2];
    entry->event = p[3];
    entry->reason = p[4];
    entry->count = (int64_t)jobq__redis_read_le(p + COUNT_AT, 4);
    entry->mark = (int64_t)jobq__redis_read_le(p + MARK_AT, 8);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++) {
        uint64_t length;

        if (encoded.n - offset < LENGTH_SIZE)
            return false;
        length = jobq__redis_read_le(p + offset, LENGTH_SIZE);
        offset += LENGTH_SIZE;
        if (length == ABSENT_LENGTH)
            continue;
        if (length > encoded.n - offset)
            return false;
        *strings[i] = jobq__slice(p + offset, (size_t)length);
        offset += (size_t)length;
    }
    return true;
}

static int read_entry(rds_store *store, rds_iter *iter, jobq_batch *out, jobq_journal_entry *entry)
{
    const jobq_slice entry_id = jobq__redis_next_string(iter);
    jobq_slice encoded = jobq__redis_next_string(iter);
    rds_entry_id position;

    encoded = jobq_batch_copy(out, encoded.p, encoded.n);
    if (!encoded.p)
        return jobq__error_nomem();
    if (!jobq__redis_parse_entry_id(entry_id, &position))
        return jobq__redis_protocol_error(store);
    /* A corrupt entry must not block the journal. The caller sets entries of unknown kind aside. */
    if (!decode_entry(encoded, entry))
        *entry = (jobq_journal_entry){.kind = UNKNOWN_KIND, .data = encoded};
    entry->position[0] = (int64_t)position.ms;
    entry->position[1] = (int64_t)position.seq;
    return 0;
}

/* `entries` has pairs of stream id and encoded entry, and `arrivals` pairs of group and count. */
int jobq__redis_read_journal(rds_store *store, const rds_reply *entries, const rds_reply *arrivals,
                             jobq_kv_read *params)
{
    const size_t entry_count = entries->count / 2, arrival_count = arrivals->count / 2;
    rds_iter entry_iter = {entries, 0}, arrival_iter = {arrivals, 0};
    jobq_journal_entry *all;
    int rc = 0;

    if (entry_count + arrival_count == 0)
        return 0;

    all = jobq_batch_alloc(params->out, (entry_count + arrival_count) * sizeof(*all));
    if (!all)
        return jobq__error_nomem();

    params->entries = all;
    params->entry_count = entry_count;
    params->arrivals = all + entry_count;
    params->arrival_count = arrival_count;
    for (size_t i = 0; i < entry_count && rc == 0; i++)
        rc = read_entry(store, &entry_iter, params->out, &params->entries[i]);
    for (size_t i = 0; i < arrival_count && rc == 0; i++) {
        jobq_journal_entry *arrival = &params->arrivals[i];

        if (!jobq__batch_copy_slice(params->out, &arrival->group,
                                    jobq__redis_next_string(&arrival_iter)))
            return jobq__error_nomem();
        arrival->kind = JOBQ_JOURNAL_ARRIVAL;
        arrival->count = jobq__redis_next_int(&arrival_iter);
    }
    return rc;
}

void jobq__redis_add_journal_deletions(rds_conn *conn, const jobq_kv_commit *commit)
{
    jobq__redis_add_int(conn, (int64_t)commit->entry_count);
    for (size_t i = 0; i < commit->entry_count; i++) {
        const int64_t *position = commit->entries[i].position;

        jobq__redis_add_entry_id(conn,
                                 (rds_entry_id){(uint64_t)position[0], (uint64_t)position[1]});
    }
    jobq__redis_add_int(conn, 2 * (int64_t)commit->arrival_count);
    for (size_t i = 0; i < commit->arrival_count; i++) {
        jobq__redis_add_slice(conn, commit->arrivals[i].group);
        jobq__redis_add_int(conn, commit->arrivals[i].count);
    }
}

jobq_queue_status jobq__redis_next_status(rds_iter *iter)
{
    jobq_queue_status status = {.reported = true};

    status.flags = (uint8_t)jobq__redis_next_int(iter);
    status.due_at_ms = jobq__redis_next_int(iter);
    status.claimed_until_ms = jobq__redis_next_int(iter);
    return status;
}
