/* SPDX-License-Identifier: MIT
 *
 * Reads the coordinator's keys and journal, and commits its changes. A list of structs is sent as
 * one array per field.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/coordinator.sql.inc"

/* The parts of jobq_journal_entry.position: the id of the transaction that wrote the entry, and its
 * sequence number. */
enum { POSITION_TXID, POSITION_SEQ, POSITION_PARTS };

/* ---- journal entries and the status ---------------------------------------------------------- */

/* Reads an entry from a row of the stored function kv_read(). Returns false if out of memory. */
static bool read_entry(const PGresult *res, int row, jobq_batch *out, jobq_journal_entry *entry)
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
static void add_deleted_entries(pgsql_params *args, const jobq_kv_commit *commit)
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

/* ---- reading --------------------------------------------------------------------------------- */

static void add_read_params(pgsql_params *args, const jobq_kv_read *read)
{
    jobq__pgsql_add_text(args, read->queue);
    jobq__pgsql_add_int(args, read->claim);
    jobq__pgsql_add_int(args, read->claim_ms);
    jobq__pgsql_add_bool(args, read->force);

    jobq__pgsql_add_array(args, PG_BYTEA, read->key_count);
    for (size_t i = 0; i < read->key_count; i++)
        jobq__pgsql_append_slice(args, read->keys[i].key);

    /* A range without a lower bound starts at the empty key, which sorts first. */
    jobq__pgsql_add_array(args, PG_BYTEA, read->range_count);
    for (size_t i = 0; i < read->range_count; i++)
        jobq__pgsql_append_slice(args, read->ranges[i].from.p ? read->ranges[i].from
                                                              : jobq__slice("", 0));
    jobq__pgsql_add_array(args, PG_BYTEA, read->range_count);
    for (size_t i = 0; i < read->range_count; i++)
        jobq__pgsql_append_slice(args, read->ranges[i].to);
    jobq__pgsql_add_array(args, PG_INT8, read->range_count);
    for (size_t i = 0; i < read->range_count; i++)
        jobq__pgsql_append_int(args, (int64_t)read->ranges[i].limit);

    jobq__pgsql_add_int(args, (int64_t)read->max_entries);
    jobq__pgsql_add_int(args, (int64_t)read->max_arrivals);
    jobq__pgsql_add_bytes(args, read->arrivals_after);
    jobq__pgsql_add_int(args, (int64_t)(read->max_bytes < INT32_MAX ? read->max_bytes : INT32_MAX));
}

/* Returns the index in read->keys or read->ranges of the request that a row answers. */
static size_t index_of(const PGresult *res, int row)
{
    pgsql_array numbers = jobq__pgsql_array(res, row, PG_KV_NUMBERS);

    return (size_t)(jobq__pgsql_array_int(&numbers) - 1); /* SQL counts from 1 */
}

static int read_key(const PGresult *res, int row, jobq_kv_read *read)
{
    const size_t index = index_of(res, row);

    if (index >= read->key_count)
        return jobq__pgsql_result_error("kv_read");
    if (!jobq__pgsql_copy(res, row, PG_KV_DATA, read->out, &read->keys[index].value))
        return jobq__error_nomem();
    return 0;
}

/* Counts this row and those after it. That is an upper bound for the length of a list that starts
 * here, so each list needs only one allocation. */
static size_t rows_left(const PGresult *res, int row)
{
    return (size_t)(PQntuples(res) - row);
}

static int read_range_item(const PGresult *res, int row, jobq_kv_read *read)
{
    const size_t index = index_of(res, row);
    jobq_kv_range *range;
    jobq_kv *item;

    if (index >= read->range_count)
        return jobq__pgsql_result_error("kv_read");
    range = &read->ranges[index];
    /* A row without a key says that the range has more keys than were returned. */
    if (PQgetisnull(res, row, PG_KV_NAME)) {
        range->more = true;
        return 0;
    }
    if (!range->items)
        range->items = jobq_batch_alloc(read->out, rows_left(res, row) * sizeof(*range->items));
    if (!range->items)
        return jobq__error_nomem();
    item = &range->items[range->count++];
    if (!jobq__pgsql_copy(res, row, PG_KV_NAME, read->out, &item->key) ||
        !jobq__pgsql_copy(res, row, PG_KV_DATA, read->out, &item->value))
        return jobq__error_nomem();
    return 0;
}

static int append_entry(const PGresult *res, int row, jobq_batch *out, jobq_journal_entry **list,
                        size_t *count)
{
    if (!*list)
        *list = jobq_batch_alloc(out, rows_left(res, row) * sizeof(**list));
    if (!*list || !read_entry(res, row, out, *list + *count))
        return jobq__error_nomem();
    *count += 1;
    return 0;
}

static int read_row(const PGresult *res, int row, jobq_kv_read *read)
{
    switch (jobq__pgsql_integer(res, row, PG_KV_PART)) {
    case PG_KV_KEY:
        return read_key(res, row, read);
    case PG_KV_RANGE:
        return read_range_item(res, row, read);
    case PG_KV_ENTRY:
        return append_entry(res, row, read->out, &read->entries, &read->entry_count);
    case PG_KV_ARRIVAL:
        return append_entry(res, row, read->out, &read->arrivals, &read->arrival_count);
    default:
        return jobq__pgsql_result_error("kv_read");
    }
}

/* The first row is a summary. No rows follow it if the claim was refused. */
static int read_result(const PGresult *res, jobq_kv_read *read)
{
    pgsql_array summary;
    int rc = 0;

    if (PQntuples(res) < 1)
        return jobq__pgsql_result_error("kv_read");
    summary = jobq__pgsql_array(res, 0, PG_KV_NUMBERS);
    read->claim_refused = jobq__pgsql_array_int(&summary) != 0;
    read->now_ms = jobq__pgsql_array_int(&summary);
    read->entries = read->arrivals = NULL;
    read->entry_count = read->arrival_count = 0;
    if (read->claim_refused)
        return 0;

    read->wake_at_ms = jobq__pgsql_array_int(&summary);
    read->flags = (uint8_t)jobq__pgsql_array_int(&summary);
    for (size_t i = 0; i < read->key_count; i++)
        read->keys[i].value = jobq__slice(NULL, 0);
    for (size_t i = 0; i < read->range_count; i++) {
        read->ranges[i].items = NULL;
        read->ranges[i].count = 0;
        read->ranges[i].more = false;
    }
    for (int row = 1; row < PQntuples(res) && rc == 0; row++)
        rc = read_row(res, row, read);
    return rc;
}

int jobq__pgsql_kv_read(void *store, jobq_kv_read *read)
{
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    add_read_params(&args, read);
    rc = jobq__pgsql_call(store, SQL_KV_READ, &args, PG_SAFE_TO_RETRY, &rows);
    return rc ? rc : jobq__pgsql_free_rows(&rows, read_result(rows.res, read));
}

/* ---- committing ------------------------------------------------------------------------------ */

void jobq__pgsql_add_writes(pgsql_params *args, const jobq_kv *writes, size_t count)
{
    jobq__pgsql_add_array(args, PG_BYTEA, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_slice(args, writes[i].key);
    jobq__pgsql_add_array(args, PG_BYTEA, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_slice(args, writes[i].value);
}

static void add_admissions(pgsql_params *args, const jobq_admission *admissions, size_t count)
{
    jobq__pgsql_add_array(args, PG_BYTEA, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_slice(args, admissions[i].group);
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, admissions[i].count);
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, admissions[i].mark);
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, admissions[i].flags);
}

/* Adds each job to move as it was read, so that the server can skip one that has changed since. */
static void add_move_sources(pgsql_params *args, const jobq_move *moves, size_t count)
{
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, moves[i].job->sequence);
    jobq__pgsql_add_array(args, PG_BYTEA, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_slice(args, moves[i].job->lane);
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, moves[i].job->available_at_ms);
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, moves[i].job->admission);
}

static void add_move_targets(pgsql_params *args, const jobq_move *moves, size_t count)
{
    jobq__pgsql_add_array(args, PG_BYTEA, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_slice(args, moves[i].lane);
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, moves[i].available_at_ms);
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, moves[i].admission);
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, moves[i].goes_first);
}

/* Returns the number of jobs that the queue must have room for, or 0 for no check. If only the
 * second of three pushes respects the queue's capacity, the result is 2: the first push takes room
 * before it, and the third may exceed the capacity. */
static int64_t required_room(const jobq_kv_commit *commit)
{
    int64_t room = 0;

    if (!commit->must_fit)
        return 0;
    for (size_t i = 0; i < commit->push_count; i++)
        if (!commit->pushes[i].ignore_capacity)
            room = (int64_t)i + 1;
    return room;
}

static void add_commit_params(pgsql_params *args, const jobq_kv_commit *commit)
{
    jobq__pgsql_add_text(args, commit->queue);
    jobq__pgsql_add_int(args, commit->claim);
    jobq__pgsql_add_int(args, commit->wake_at_ms);
    jobq__pgsql_add_int(args, commit->flags);
    jobq__pgsql_add_writes(args, commit->writes, commit->write_count);
    add_deleted_entries(args, commit);
    jobq__pgsql_add_array(args, PG_BYTEA, commit->message_count);
    for (size_t i = 0; i < commit->message_count; i++)
        jobq__pgsql_append_slice(args, commit->messages[i]);
    add_admissions(args, commit->admissions, commit->admission_count);
    jobq__pgsql_add_int(args, required_room(commit));
    jobq__pgsql_add_push_batch(args, commit->pushes, commit->push_count);
    jobq__pgsql_add_bytes(args, commit->expected.key);
    jobq__pgsql_add_bytes(args, commit->expected.value);
    jobq__pgsql_add_bool(args, commit->no_wait);
    if (commit->move_count > 0) {
        add_move_sources(args, commit->moves, commit->move_count);
        add_move_targets(args, commit->moves, commit->move_count);
    }
}

/* The results of the pushes come first, and the last row is a summary. A rejected commit is
 * reported in commit->result and is not an error. */
static int read_commit_result(const PGresult *res, jobq_kv_commit *commit)
{
    enum { COLUMN_SUMMARY = 3 };
    pgsql_array summary;

    if (PQntuples(res) < 1)
        return jobq__pgsql_result_error("kv_commit");
    summary = jobq__pgsql_array(res, PQntuples(res) - 1, COLUMN_SUMMARY);
    commit->result = (int)jobq__pgsql_array_int(&summary);
    commit->now_ms = jobq__pgsql_array_int(&summary);
    if (commit->result != 0)
        return 0;
    if (commit->claim)
        commit->status = jobq__pgsql_read_status(&summary);
    jobq__pgsql_read_push_batch(res, commit->pushes, commit->push_count);
    return 0;
}

int jobq__pgsql_kv_commit(void *handle, jobq_kv_commit *commit)
{
    pgsql_store *store = handle;
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    /* The commit may make jobs ready. Forget that the last fetch found the queues empty or their
     * jobs locked, so that the next wait checks them again without a delay (wait.c). */
    store->empty_queues.found_us = 0;
    store->locked_job.is_suspected = false;
    add_commit_params(&args, commit);
    rc = jobq__pgsql_call(store, commit->move_count ? SQL_KV_COMMIT_WITH_MOVES : SQL_KV_COMMIT,
                          &args, PG_REPORT_UNKNOWN, &rows);
    if (rc != 0)
        return rc;
    jobq__pgsql_receive_own_wakeups(store);
    return jobq__pgsql_free_rows(&rows, read_commit_result(rows.res, commit));
}
