/* SPDX-License-Identifier: MIT
 *
 * Encodes the arguments and decodes the results of three stored functions (sql/functions/kv.sql and
 * lanes.sql). They serve a queue's coordinator, the code that applies concurrency and rate limits,
 * fires schedules, and advances chains and batches.
 *
 * For example, a job of customer 42 ends, and a limit now lets that customer's next job run:
 *
 * 1. kv_read takes the queue's "claim", a lock that expires. It returns the coordinator's state
 *    from a key-value table, and the event "job ended" from the journal table.
 * 2. peek reads the first waiting jobs, if the coordinator has to choose between them.
 * 3. kv_commit writes the new state, deletes the event, makes the next job ready, and releases the
 *    claim.
 *
 * Arguments are added in the order of the query's parameters (sql/queries/kv.sql). A list of
 * structs is sent as one array per field.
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

/* A read asks for single keys, ranges of keys, and two lists of journal events: `arrivals` say that
 * jobs have begun to wait for a limit, and `entries` are all other events. */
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

/* Returns the index in read->keys or read->ranges of the request that a row answers. It is the
 * first element of the row's integer array, PG_KV_NUMBERS. */
static size_t index_of(const PGresult *res, int row)
{
    pgsql_array numbers = jobq__pgsql_array(res, row, PG_KV_NUMBERS);

    return (size_t)(jobq__pgsql_array_int(&numbers) - 1); /* SQL counts from 1 */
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
        return malformed_result("kv_read");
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

/* All answers come in one result set. The column PG_KV_PART says what kind of answer a row is. */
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

/* Sets the output fields of `read`. The first row is a summary. If it says "busy", another process
 * has the claim and no rows follow. */
static int read_result(const PGresult *res, jobq_kv_read *read)
{
    pgsql_array summary;
    int rc = 0;

    if (PQntuples(res) < 1)
        return malformed_result("kv_read");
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

/* ---- peek ------------------------------------------------------------------------------------ */

/* Reads the first jobs of some lanes. A lane is a line of jobs that wait for the same limits. */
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
    /* below_priority applies only to a request for ready jobs, which has a single range. */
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

/* An admission makes the first `count` waiting jobs of a group, such as one customer's, ready.
 * `flags` say how these jobs then count against limits. If the group has too few jobs, the server
 * writes a journal event, in which it returns the caller's opaque `mark`. */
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

/* Adds each job to move as peek saw it, so that the server can skip one that has changed since. */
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

/* Adds each job's new lane, its position there, and its new JOBQ_ADMISSION_* flags. */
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
    /* The journal events to delete, and the messages to append to the journal. */
    jobq__pgsql_add_deleted_entries(args, commit);
    jobq__pgsql_add_array(args, PG_BYTEA, commit->message_count);
    for (size_t i = 0; i < commit->message_count; i++)
        jobq__pgsql_append_slice(args, commit->messages[i]);
    add_admissions(args, commit->admissions, commit->admission_count);
    jobq__pgsql_add_int(args, required_room(commit));
    jobq__pgsql_add_push_batch(args, commit->pushes, commit->push_count);
    /* An optional condition: the commit is rejected if this key no longer has this value. */
    jobq__pgsql_add_bytes(args, commit->expected.key);
    jobq__pgsql_add_bytes(args, commit->expected.value);
    jobq__pgsql_add_bool(args, commit->no_wait);
    if (commit->move_count > 0) {
        add_move_sources(args, commit->moves, commit->move_count);
        add_move_targets(args, commit->moves, commit->move_count);
    }
}

/* Sets the output fields of `commit`. The results of the pushes come first, and the last row is a
 * summary. A rejected commit is reported in commit->result and is not an error. */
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

    /* The commit may make jobs ready. Forget what the last fetch found out about the queues, so
     * that the next wait checks them again without a delay (wait.c). */
    store->empty_queues.found_us = 0;
    store->locked_job.is_suspected = false;
    add_commit_params(&args, commit);
    /* If the reply is lost, the commit may have happened, so its outcome is reported as unknown. */
    rc = jobq__pgsql_call(store, commit->move_count ? SQL_KV_COMMIT_WITH_MOVES : SQL_KV_COMMIT,
                          &args, PG_REPORT_UNKNOWN, &rows);
    return rc ? rc : jobq__pgsql_free_rows(&rows, read_commit_result(rows.res, commit));
}
