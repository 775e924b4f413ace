/* SPDX-License-Identifier: MIT
 *
 * The two ends of a round: taking a queue's claim and reading its keys and journal, and committing
 * the changes in one transaction. The claim is stored in a row, so no transaction stays open while
 * the coordinator computes.
 *
 * A commit releases the claim first, because that fails if another process has taken over, and its
 * row lock makes the next round wait for the commit.
 *
 * All rows are locked by their primary key. A commit therefore never waits for the jobs and journal
 * entries that an open transaction of the application has inserted.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/coordinator/kv.sql.inc"

/* To save round trips, SQL_KEYS_GET returns three kinds of row, which the column PART tells apart:
 *
 *     PART                  the row is                   its columns
 *     SQL_PART_STATUS (-2)  the coordinator's status     NOW, CLAIM, WAKE_AT, FLAGS
 *     SQL_PART_KEY (-1)     a requested key              NAME, VALUE
 *     0, 1, ...             an item of that key range    NAME, VALUE, VALUE_SIZE
 *
 * A large VALUE in a range is returned as NULL, because it may exceed request->max_bytes. If the
 * item turns out to be wanted, a further query requests it as a key. */
enum {
    COLUMN_PART,
    COLUMN_NAME,
    COLUMN_VALUE,
    COLUMN_VALUE_SIZE,
    COLUMN_NOW,
    COLUMN_CLAIM,
    COLUMN_WAKE_AT,
    COLUMN_FLAGS
};

typedef struct {
    jobq_kv_read *request;
    /* The keys whose values are fetched by name: request->keys, and then the items of ranges whose
     * values were too large to come with the range. */
    jobq_kv **wanted;
    size_t wanted_count;
    size_t fetched_count;                   /* how many of them have been queried so far */
    size_t range_bytes[JOBQ_KV_MAX_RANGES]; /* the size of each range's items so far */
} read_call;

/* ---- reading --------------------------------------------------------------------------------- */

static void read_status(const jobq__sql_rows *row, jobq_kv_read *request)
{
    request->claim_refused = request->claim && row->integer(row, COLUMN_CLAIM) != request->claim;
    request->now_ms = row->integer(row, COLUMN_NOW);
    request->wake_at_ms = request->claim_refused ? 0 : row->integer(row, COLUMN_WAKE_AT);
    request->flags = request->claim_refused ? 0 : (uint8_t)row->integer(row, COLUMN_FLAGS);
}

/* A key may have been requested more than once. */
static int read_value(const jobq__sql_rows *row, jobq_kv **keys, size_t count, jobq_batch *out)
{
    char buffer[JOBQ_KV_MAX_KEY + 1];
    const jobq_slice name = {buffer,
                             jobq__mysql_read_string(row, COLUMN_NAME, buffer, sizeof(buffer))};

    for (size_t i = 0; i < count; i++)
        if (jobq__slice_equal(keys[i]->key, name) &&
            !row->copy(row, COLUMN_VALUE, out, &keys[i]->value))
            return jobq__error_nomem();
    return 0;
}

static int read_range_item(const jobq__sql_rows *row, read_call *call, size_t index)
{
    jobq_kv_range *range = &call->request->ranges[index];
    jobq_kv *item;

    if (range->count == range->limit ||
        (range->count > 0 && call->range_bytes[index] >= call->request->max_bytes)) {
        range->more = true;
        return 0;
    }
    item = &range->items[range->count++];
    if (!row->copy(row, COLUMN_NAME, call->request->out, &item->key) ||
        !row->copy(row, COLUMN_VALUE, call->request->out, &item->value))
        return jobq__error_nomem();
    call->range_bytes[index] += item->key.n + (size_t)row->integer(row, COLUMN_VALUE_SIZE);
    if (!item->value.p) /* too large to come with the range */
        call->wanted[call->wanted_count++] = item;
    return 0;
}

static int select_keys(mysql_store *store, const jobq_kv_read *request, jobq_kv **keys,
                       size_t key_count, size_t range_count, jobq__sql_rows **rows_out)
{
    jobq_slice names[MYSQL_KEYS_PER_QUERY], starts[JOBQ_KV_MAX_RANGES], ends[JOBQ_KV_MAX_RANGES];
    int64_t indexes[JOBQ_KV_MAX_RANGES], limits[JOBQ_KV_MAX_RANGES];
    const mysql_call query = {
        .sql = SQL_KEYS_GET,
        .args = ARGS(bytes_arg(request->queue), bytes_list_arg(names, key_count),
                     int_list_arg(indexes, range_count), bytes_list_arg(starts, range_count),
                     bytes_list_arg(ends, range_count), int_list_arg(limits, range_count)),
        .repeat = range_count}; /* the query has one UNION branch per range */

    for (size_t i = 0; i < key_count; i++)
        names[i] = keys[i]->key;
    for (size_t i = 0; i < range_count; i++) {
        indexes[i] = (int64_t)i;
        starts[i] = request->ranges[i].from.p ? request->ranges[i].from : jobq__slice("", 0);
        ends[i] = request->ranges[i].to;
        limits[i] = (int64_t)request->ranges[i].limit + 1; /* reveals whether there are more */
    }
    return jobq__mysql_select_call(store, &query, rows_out);
}

/* Runs one query for the next wanted keys. The first also reads the status and the ranges. */
static int read_next_keys(mysql_store *store, read_call *call, bool is_first)
{
    jobq_kv_read *request = call->request;
    jobq_kv **keys = call->wanted + call->fetched_count;
    const size_t left = call->wanted_count - call->fetched_count;
    const size_t count = left < MYSQL_KEYS_PER_QUERY ? left : MYSQL_KEYS_PER_QUERY;
    jobq__sql_rows *rows = NULL;
    int rc = select_keys(store, request, keys, count, is_first ? request->range_count : 0, &rows);

    if (rc < 0)
        return rc;
    call->fetched_count += count;
    while (rc == 0 && !request->claim_refused && rows->next(rows)) {
        const int64_t part = rows->integer(rows, COLUMN_PART);

        if (part == SQL_PART_STATUS && is_first)
            read_status(rows, request);
        else if (part == SQL_PART_KEY)
            rc = read_value(rows, keys, count, request->out);
        else if (part >= 0 && (size_t)part < request->range_count)
            rc = read_range_item(rows, call, (size_t)part);
    }
    return rc;
}

/* Resets the output, which a failed attempt may have written, and lists the requested keys as
 * wanted. Each array has a spare element, to avoid an empty allocation. */
static int prepare_output(mysql_store *store, read_call *call)
{
    jobq_kv_read *request = call->request;
    size_t max_wanted = request->key_count + 1;

    request->claim_refused = false;
    request->entry_count = request->arrival_count = 0;
    for (size_t i = 0; i < request->range_count; i++) {
        jobq_kv_range *range = &request->ranges[i];

        range->count = 0;
        range->more = false;
        range->items = jobq_batch_alloc(request->out, (range->limit + 1) * sizeof(*range->items));
        if (!range->items)
            return jobq__error_nomem();
        max_wanted += range->limit;
    }
    call->wanted = jobq_batch_alloc(&store->scratch, max_wanted * sizeof(jobq_kv *));
    if (!call->wanted)
        return jobq__error_nomem();
    for (size_t i = 0; i < request->key_count; i++) {
        request->keys[i].value = jobq__slice(NULL, 0);
        call->wanted[call->wanted_count++] = &request->keys[i];
    }
    return 0;
}

static int read_keys(mysql_store *store, jobq_kv_read *request)
{
    read_call call = {.request = request};
    int rc = prepare_output(store, &call);

    rc = rc ? rc : read_next_keys(store, &call, /* is_first */ true);
    while (rc == 0 && !request->claim_refused && call.fetched_count < call.wanted_count)
        rc = read_next_keys(store, &call, /* is_first */ false);

    /* A key of a range has no value if it was deleted between two of the queries. */
    for (size_t i = request->key_count; i < call.wanted_count && rc == 0; i++)
        if (!call.wanted[i]->value.p)
            rc = jobq__mysql_fail_and_retry_read(store);
    return rc;
}

/* SQL_CLAIM_TAKE does nothing if another process holds the claim. read_keys() finds that out and
 * sets request->claim_refused. */
static int claim_and_read(mysql_store *store, void *context)
{
    jobq_kv_read *request = context;
    int rc = 0;

    if (request->claim)
        rc = jobq__mysql_run(store, SQL_CLAIM_TAKE,
                             ARGS(bytes_arg(request->queue), int_arg(request->claim),
                                  int_arg(request->claim_ms), int_arg(request->force)));
    /* A lock timeout means that the claim's holder is stuck in its commit. The store itself works,
     * so the read goes on and reports the claim as refused. */
    if (rc < 0 && jobq__mysql_last_error_is(MYSQL_LOCK_WAIT_TIMEOUT) && !store->broken) {
        jobq__error_clear();
        store->should_retry = false;
        rc = 0;
    }
    rc = rc ? rc : read_keys(store, request);
    return rc < 0 || request->claim_refused ? rc : jobq__mysql_read_journal(store, request);
}

int jobq__mysql_kv_read(void *handle, jobq_kv_read *request)
{
    return jobq__mysql_run_operation(handle, MYSQL_AUTOCOMMIT, claim_and_read, request);
}

/* ---- keys and messages ----------------------------------------------------------------------- */

/* Fails if the value is too large to send. The server would just close the connection, without
 * saying which value it was. */
static int check_size(const mysql_store *store, const char *what, jobq_slice value)
{
    const int64_t max_bytes = jobq__mysql_max_job_bytes(store->max_packet);

    if ((int64_t)value.n <= max_bytes)
        return 0;
    return jobq__error_set_driver(JOBQ_ELIMIT, 0, "mysql", 0,
                                  "mysql: a %s for the coordinator has %zu bytes, but the server "
                                  "accepts at most %lld (max_allowed_packet is %lld)",
                                  what, value.n, (long long)max_bytes,
                                  (long long)store->max_packet);
}

static int set_keys(mysql_store *store, const jobq_kv_commit *commit)
{
    enum { QUEUE, NAME, VALUE, ROW_SIZE };
    mysql_arg *args =
        jobq_batch_alloc(&store->scratch, commit->write_count * ROW_SIZE * sizeof(*args));
    size_t count = 0;
    int rc = 0;

    if (!args)
        return jobq__error_nomem();
    for (size_t i = 0; i < commit->write_count && rc == 0; i++) {
        const jobq_kv *write = &commit->writes[i];
        mysql_arg *row = args + count * ROW_SIZE;

        rc = check_size(store, "value", write->value);
        if (!write->value.p)
            continue;
        row[QUEUE] = bytes_arg(commit->queue);
        row[NAME] = bytes_arg(write->key);
        row[VALUE] = bytes_arg(write->value);
        count++;
    }
    return rc ? rc : jobq__mysql_insert_rows(store, SQL_KEYS_SET, args, ROW_SIZE, count);
}

static int delete_keys(mysql_store *store, const jobq_kv_commit *commit)
{
    jobq_slice names[MYSQL_KEYS_PER_QUERY];
    size_t count = 0;
    int rc = 0;

    for (size_t i = 0; i < commit->write_count && rc == 0; i++) {
        const bool is_last = i + 1 == commit->write_count;

        if (!commit->writes[i].value.p)
            names[count++] = commit->writes[i].key;
        if (count == MYSQL_KEYS_PER_QUERY || (is_last && count > 0)) {
            rc = jobq__mysql_run(store, SQL_KEYS_DELETE,
                                 ARGS(bytes_arg(commit->queue), bytes_list_arg(names, count)));
            count = 0;
        }
    }
    return rc;
}

static int add_messages(mysql_store *store, const jobq_kv_commit *commit)
{
    int rc = 0;

    for (size_t i = 0; i < commit->message_count && rc == 0; i++) {
        rc = check_size(store, "message", commit->messages[i]);
        jobq__mysql_journal_add(
            store, commit->queue,
            (jobq_journal_entry){.kind = JOBQ_JOURNAL_MESSAGE, .data = commit->messages[i]});
    }
    return rc;
}

/* ---- the commit ------------------------------------------------------------------------------ */

typedef struct {
    jobq_kv_commit *commit;
    mysql_push_batch pushes;
} commit_call;

/* A rejected commit is not an error: it is rolled back, and commit->result gives the reason. */
static bool is_rejected(const jobq_kv_commit *commit)
{
    return commit->result != 0;
}

static bool has_changes(const jobq_kv_commit *commit)
{
    return commit->write_count || commit->entry_count || commit->arrival_count ||
           commit->message_count || commit->push_count || commit->move_count ||
           commit->admission_count;
}

/* Releases the claim, or sets commit->result if another process has taken it over. A commit without
 * changes needs only this statement, and so no transaction. */
static int begin_and_release_claim(mysql_store *store, jobq_kv_commit *commit)
{
    int rc = has_changes(commit) ? jobq__mysql_begin_short(store) : 0;

    if (rc < 0)
        return rc;
    store->in_doubt = !store->in_transaction;
    rc = jobq__mysql_run(store, SQL_CLAIM_RELEASE,
                         ARGS(bytes_arg(commit->queue), int_arg(commit->claim),
                              int_arg(commit->wake_at_ms), int_arg(commit->flags)));
    store->in_doubt = false;
    if (rc == 0 && store->matched_rows == 0)
        commit->result = JOBQ_COMMIT_CLAIM_LOST;
    return rc;
}

/* A commit that only changes keys gets the short idle timeout too, because later rounds may need
 * the same keys. For example, a round stores a message for another queue under a key, and such a
 * commit deletes that key once the message is delivered. */
static int begin_without_claim(mysql_store *store, const jobq_kv_commit *commit)
{
    const bool only_changes_keys = commit->push_count == 0 && commit->message_count == 0;

    return only_changes_keys ? jobq__mysql_begin_short(store) : jobq__mysql_begin(store);
}

/* Locks commit->expected.key, and rejects the commit if the key has changed since it was read. The
 * claim alone does not protect it: an application's transaction takes none, and may have created a
 * batch under the same id meanwhile. */
static int check_expected_key(mysql_store *store, jobq_kv_commit *commit)
{
    const mysql_arg queue = bytes_arg(commit->queue), name = bytes_arg(commit->expected.key),
                    value = bytes_arg(commit->expected.value);
    const int rc = jobq__mysql_run(store, SQL_KEY_LOCK, ARGS(queue, name, value));
    int matches;

    if (rc < 0)
        return rc;
    matches = jobq__mysql_select_row(store, SQL_KEY_HAS_VALUE, ARGS(queue, name, value), NULL);
    if (matches == 0)
        commit->result = JOBQ_COMMIT_CLAIM_LOST;
    return matches < 0 ? matches : 0;
}

/* With must_fit, one job that exceeds the queue's capacity rejects the whole commit. */
static int push_jobs(mysql_store *store, commit_call *call)
{
    jobq_kv_commit *commit = call->commit;
    const int rc = jobq__mysql_push_batch(store, &call->pushes);

    for (size_t i = 0; i < commit->push_count && commit->must_fit && rc == 0; i++)
        if (commit->pushes[i].result == JOBQ_EFULL)
            commit->result = JOBQ_EFULL;
    return rc;
}

/* Runs the two steps that can meet a row which an application's open transaction has locked. */
static int check_key_and_push(mysql_store *store, commit_call *call)
{
    jobq_kv_commit *commit = call->commit;
    int rc = 0;

    store->no_wait = commit->no_wait;
    if (commit->expected.key.p)
        rc = check_expected_key(store, commit);
    if (rc == 0 && !is_rejected(commit))
        rc = push_jobs(store, call);
    store->no_wait = false;
    return rc;
}

/* Returns the server's time in `commit` and, after a successful round, when the next one is due. */
static int read_commit_status(mysql_store *store, jobq_kv_commit *commit)
{
    enum { NOW, HAS_JOURNAL };
    jobq__sql_rows *row;
    const int rc =
        jobq__mysql_select_row(store, SQL_COMMIT_STATUS, ARGS(bytes_arg(commit->queue)), &row);

    if (rc <= 0)
        return rc ? rc : jobq__mysql_missing_result_error();
    commit->now_ms = row->integer(row, NOW);
    if (!commit->claim || is_rejected(commit))
        return 0;
    commit->status = (jobq_queue_status){
        .reported = true, .flags = commit->flags, .due_at_ms = commit->wake_at_ms};
    /* Unprocessed journal entries, including those of this commit, need another round at once. */
    if (row->integer(row, HAS_JOURNAL) || jobq__mysql_journal_is_pending(store, commit->queue))
        mark_due(&commit->status, commit->now_ms);
    return 0;
}

static int apply_changes(mysql_store *store, const jobq_kv_commit *commit)
{
    int rc = set_keys(store, commit);

    rc = rc ? rc : delete_keys(store, commit);
    rc = rc ? rc : jobq__mysql_delete_entries(store, commit);
    rc = rc ? rc : add_messages(store, commit);
    rc = rc ? rc : jobq__mysql_move_jobs(store, commit->queue, commit->moves, commit->move_count);
    return rc == 0 && commit->admission_count ? jobq__mysql_admit(store, commit) : rc;
}

static int run_commit(mysql_store *store, void *context)
{
    commit_call *call = context;
    jobq_kv_commit *commit = call->commit;
    int rc;

    commit->result = 0;
    if (commit->claim)
        rc = begin_and_release_claim(store, commit);
    else
        rc = begin_without_claim(store, commit);
    if (rc == 0 && !is_rejected(commit))
        rc = check_key_and_push(store, call);
    if (rc == 0 && !is_rejected(commit))
        rc = apply_changes(store, commit);
    if (is_rejected(commit))
        jobq__mysql_roll_back(store);
    return rc ? rc : read_commit_status(store, commit);
}

int jobq__mysql_kv_commit(void *handle, jobq_kv_commit *commit)
{
    mysql_store *store = handle;
    commit_call call = {.commit = commit,
                        .pushes = {.items = commit->pushes,
                                   .count = commit->push_count,
                                   .fail_if_oversized = commit->must_fit,
                                   .check_keys_first = true}};
    const int flags = MYSQL_REPORT_UNKNOWN | (commit->no_wait ? MYSQL_FEW_RETRIES : 0);
    const int rc = jobq__mysql_run_operation(store, flags, run_commit, &call);

    jobq__mysql_end_push(store, &call.pushes, rc);
    store->found_empty.at_us = 0; /* the next wait must poll, because the queue has changed */
    return rc;
}
