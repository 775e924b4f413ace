/* SPDX-License-Identifier: MIT
 *
 * Takes a queue's claim, and reads its keys and its journal.
 */
#include "driver/sqlite/queue_state.h"
#include "driver/sqlite/sql/queries/kv.sql.inc"

/* Copies the next row into the batch. Returns 1, 0 after the last row, or an error code. */
static int read_next_pair(sqlite_rows *rows, jobq_batch *out, jobq_kv *item)
{
    enum { KEY, VALUE };
    const int rc = jobq__sqlite_next(rows);

    if (rc <= 0)
        return rc;
    if (!jobq__sqlite_copy(rows->stmt, KEY, out, &item->key) ||
        !jobq__sqlite_copy(rows->stmt, VALUE, out, &item->value))
        return jobq__error_nomem();
    return 1;
}

/* The first pair is read whatever its size. */
static int read_range(sqlite_store *store, int64_t queue_id, const jobq_kv_read *params,
                      jobq_kv_range *range)
{
    sqlite_rows rows = jobq__sqlite_query(
        store, SQL_GET_KEY_RANGE, ARGS(INTEGER(queue_id), BLOB(range->from), BLOB(range->to)));
    jobq__buf items = {0};
    size_t bytes = 0;
    int rc = 0;

    range->count = 0;
    range->more = true;
    while (range->count < range->limit && (bytes == 0 || bytes < params->max_bytes)) {
        jobq_kv item = {0};
        const int found = read_next_pair(&rows, params->out, &item);

        if (found <= 0) {
            range->more = false;
            rc = found;
            break;
        }
        jobq__buf_add(&items, &item, sizeof(item));
        bytes += item.key.n + item.value.n;
        range->count++;
    }
    range->items = jobq__sql_move_to_batch(&items, params->out, &rc);
    return jobq__sqlite_end_query(&rows, rc);
}

static bool must_wait_for_claim(const jobq_kv_read *params, const sqlite_queue_state *queue)
{
    const bool is_claimed = queue->status.claimed_until_ms != 0; /* 0 once a claim has expired */

    return params->claim && is_claimed && !params->force;
}

/* Reads the queue's row, and sets params->now_ms and params->claim_refused. */
static int check_claim(sqlite_store *store, jobq_kv_read *params, bool create_queue,
                       sqlite_queue_state *queue)
{
    int rc;

    params->now_ms = jobq__sqlite_clock_ms(store);
    rc = jobq__sqlite_read_queue_state(store, params->queue, create_queue, params->now_ms, queue);
    params->claim_refused = must_wait_for_claim(params, queue);
    return rc;
}

static int claim_and_read(sqlite_store *store, jobq_kv_read *params)
{
    sqlite_queue_state queue;
    int rc = check_claim(store, params, /* create_queue */ params->claim != 0, &queue);

    if (rc < 0 || params->claim_refused)
        return rc;

    if (params->claim)
        rc = jobq__sqlite_execute(store, SQL_TAKE_CLAIM,
                                  ARGS(INTEGER(queue.id), INTEGER(params->claim),
                                       INTEGER(params->claim_ms), INTEGER(params->now_ms)));

    params->wake_at_ms = queue.wake_at_ms;
    params->flags = queue.status.flags;

    for (size_t i = 0; i < params->key_count && rc == 0; i++)
        rc = jobq__sqlite_select_bytes(store, SQL_GET_KEY,
                                       ARGS(INTEGER(queue.id), BLOB(params->keys[i].key)),
                                       params->out, &params->keys[i].value);
    for (size_t i = 0; i < params->range_count && rc == 0; i++)
        rc = read_range(store, queue.id, params, &params->ranges[i]);
    return rc ? rc : jobq__sqlite_read_journal(store, queue.id, params);
}

int jobq__sqlite_kv_read(void *store, jobq_kv_read *params)
{
    sqlite_queue_state queue;
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;

    params->entry_count = params->arrival_count = 0;
    if (!params->claim) {
        rc = jobq__sqlite_begin_read(store);
    } else {
        /* Look at the claim before taking SQLite's write lock, which the claim's holder needs for
         * its commit. claim_and_read checks again under the lock. */
        rc = check_claim(store, params, /* create_queue */ false, &queue);
        if (rc < 0 || params->claim_refused)
            return jobq__sqlite_leave(store, rc);
        rc = jobq__sqlite_begin_low_latency(store, /* sync */ false);
    }
    return jobq__sqlite_leave_transaction(store, rc ? rc : claim_and_read(store, params));
}
