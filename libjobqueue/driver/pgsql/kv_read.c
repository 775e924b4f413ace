/* SPDX-License-Identifier: MIT
 *
 * Reads the coordinator's keys and journal.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/kv.sql.inc"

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
