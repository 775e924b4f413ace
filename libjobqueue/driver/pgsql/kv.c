/* SPDX-License-Identifier: MIT
 *
 * The storage operations of a queue's coordinator. The coordinator is the code that applies limits,
 * fires schedules and advances flows (doc/internals/coordination.md). Each operation encodes its
 * parameters, calls one stored function (sql/functions/kv.sql, lanes.sql) and decodes the rows:
 * - kv_read takes the queue's claim, a lock that expires, and reads the coordinator's keys and its
 *   journal of job events.
 * - peek reads waiting jobs.
 * - kv_commit writes the keys, pushes jobs, moves jobs between waiting lines (lanes), admits those
 *   that may now run, and releases the claim.
 *
 * A list of structs is sent as one array per field.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/kv.sql.inc"

static int malformed_result(const char *function)
{
    return jobq__error_set_driver(JOBQ_EPROTO, 0, "postgresql", 0,
                                  "postgresql: the function %s() returned unexpected rows",
                                  function);
}

/* ---- kv_read --------------------------------------------------------------------------------- */

static void add_read_params(pgsql_params *args, const jobq_kv_read *read)
{
    jobq__pgsql_add_text(args, read->queue);
    jobq__pgsql_add_int(args, read->claim);
    jobq__pgsql_add_int(args, read->claim_ms);
    jobq__pgsql_add_bool(args, read->force);
    jobq__pgsql_add_array(args, PG_BYTEA, read->key_count);
    for (size_t i = 0; i < read->key_count; i++)
        jobq__pgsql_append_slice(args, read->keys[i].key);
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

/* Returns the index of the key or range that a row belongs to. */
static size_t index_of(const PGresult *res, int row)
{
    pgsql_array numbers = jobq__pgsql_array(res, row, PG_KV_NUMBERS);

    return (size_t)(jobq__pgsql_array_int(&numbers) - 1); /* was 1-based */
}

static int read_key(const PGresult *res, int row, jobq_kv_read *read)
{
    const size_t index = index_of(res, row);

    if (index >= read->key_count)
        return malformed_result("kv_read");
    if (!jobq__pgsql_copy(res, row, PG_KV_DATA, read->out, &read->keys[index].value))
        return jobq__error_nomem();
    return 0;
}

/* A list is allocated at its first row, and has room for all remaining rows of the result. */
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
        return malformed_result("kv_read");
    range = &read->ranges[index];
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
    if (!*list || !jobq__pgsql_read_entry(res, row, out, *list + *count))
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
        return malformed_result("kv_read");
    }
}

static int read_result(const PGresult *res, jobq_kv_read *read)
{
    pgsql_array summary;
    int rc = 0;

    if (PQntuples(res) < 1)
        return malformed_result("kv_read");
    summary = jobq__pgsql_array(res, 0, PG_KV_NUMBERS);
    read->busy = jobq__pgsql_array_int(&summary) != 0;
    read->now_ms = jobq__pgsql_array_int(&summary);
    read->entries = read->arrivals = NULL;
    read->entry_count = read->arrival_count = 0;
    if (read->busy)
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

/* ---- peek ------------------------------------------------------------------------------------ */

int jobq__pgsql_peek(void *store, jobq_peek *peek)
{
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    jobq__pgsql_add_text(&args, peek->queue);
    jobq__pgsql_add_array(&args, PG_BYTEA, peek->range_count);
    for (size_t i = 0; i < peek->range_count; i++)
        jobq__pgsql_append_slice(&args, peek->ranges[i].lane);
    jobq__pgsql_add_array(&args, PG_INT8, peek->range_count);
    for (size_t i = 0; i < peek->range_count; i++)
        jobq__pgsql_append_int(&args, (int64_t)peek->ranges[i].limit);
    jobq__pgsql_add_int(&args, peek->ranges[0].below_priority);
    jobq__pgsql_add_bool(&args, peek->with_bodies);
    rc = jobq__pgsql_call(store, SQL_PEEK, &args, PG_SAFE_TO_RETRY, &rows);
    return rc ? rc : jobq__pgsql_free_rows(&rows, jobq__sql_read_peeked_jobs(&rows.base, peek));
}

/* ---- kv_commit ------------------------------------------------------------------------------- */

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

static void add_moves(pgsql_params *args, const jobq_move *moves, size_t count)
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

/* Returns the number of jobs that the queue must have room for. */
static int64_t required_room(const jobq_kv_commit *commit)
{
    int64_t room = 0;

    for (size_t i = 0; commit->must_fit && i < commit->push_count; i++)
        if (!commit->pushes[i].ignore_capacity)
            room = (int64_t)i + 1; /* the earlier pushes use capacity even if they ignore it */
    return room;
}

static void add_commit_params(pgsql_params *args, const jobq_kv_commit *commit)
{
    jobq__pgsql_add_text(args, commit->queue);
    jobq__pgsql_add_int(args, commit->claim);
    jobq__pgsql_add_int(args, commit->wake_at_ms);
    jobq__pgsql_add_int(args, commit->flags);
    jobq__pgsql_add_writes(args, commit->writes, commit->write_count);
    jobq__pgsql_add_deleted_entries(args, commit);
    jobq__pgsql_add_array(args, PG_BYTEA, commit->message_count);
    for (size_t i = 0; i < commit->message_count; i++)
        jobq__pgsql_append_slice(args, commit->messages[i]);
    add_admissions(args, commit->admissions, commit->admission_count);
    jobq__pgsql_add_int(args, required_room(commit));
    jobq__pgsql_add_push_batch(args, commit->pushes, commit->push_count);
    jobq__pgsql_add_bytes(args, commit->expected.key);
    jobq__pgsql_add_bytes(args, commit->expected.value);
    jobq__pgsql_add_bool(args, commit->no_wait);
    if (commit->move_count > 0)
        add_moves(args, commit->moves, commit->move_count);
}

static int read_commit_result(const PGresult *res, jobq_kv_commit *commit)
{
    enum { COLUMN_SUMMARY = 3 };
    pgsql_array summary;

    if (PQntuples(res) < 1)
        return malformed_result("kv_commit");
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

    /* What the last exchange found is out of date, so the next wait must check again. If that
     * exchange reserved nothing, the reason was not a locked job (wait.c). */
    store->empty_us = 0;
    store->fetch_missed = false;
    add_commit_params(&args, commit);
    rc = jobq__pgsql_call(store, commit->move_count ? SQL_KV_COMMIT_WITH_MOVES : SQL_KV_COMMIT,
                          &args, PG_REPORT_UNKNOWN, &rows);
    return rc ? rc : jobq__pgsql_free_rows(&rows, read_commit_result(rows.res, commit));
}
