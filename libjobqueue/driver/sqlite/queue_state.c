/* SPDX-License-Identifier: MIT */
#include "driver/sqlite/queue_state.h"
#include "driver/sqlite/sql/queries/kv.sql.inc"

int jobq__sqlite_read_queue_state(sqlite_store *store, jobq_slice name, bool create, int64_t now_ms,
                                  sqlite_queue_state *queue)
{
    enum { CLAIM, CLAIMED_UNTIL, WAKE_AT, FLAGS, HAS_JOURNAL, COLUMNS };
    int64_t row[COLUMNS] = {0};
    int rc = jobq__sqlite_queue_id(store, name, create, &queue->id);

    if (rc == 0 && queue->id)
        rc = jobq__sqlite_select(store, SQL_GET_STATUS, ARGS(INTEGER(queue->id), INTEGER(now_ms)),
                                 row, COLUMNS);
    queue->claim = row[CLAIM];
    queue->wake_at_ms = row[WAKE_AT];
    queue->status = (jobq_queue_status){.reported = true,
                                        .flags = (uint8_t)row[FLAGS],
                                        .due_at_ms = row[WAKE_AT],
                                        .claimed_until_ms = row[CLAIMED_UNTIL]};
    if (row[HAS_JOURNAL] && (row[WAKE_AT] == 0 || row[WAKE_AT] > now_ms))
        queue->status.due_at_ms = now_ms;
    return rc < 0 ? rc : 0;
}

int jobq__sqlite_read_queue_statuses(sqlite_store *store, jobq_exchange *exchange, size_t reserved)
{
    const bool has_enough = reserved > 0 && reserved == exchange->want;

    for (size_t i = 0; exchange->status && i < exchange->queue_count; i++) {
        sqlite_queue_state queue;
        const int rc = jobq__sqlite_read_queue_state(store, exchange->queues[i], /* create */ false,
                                                     exchange->now_ms, &queue);

        if (rc < 0)
            return rc;
        exchange->status[i] = queue.status;
        if (has_enough && jobq__slice_equal(exchange->queues[i], exchange->out->last->queue))
            break;
    }
    return 0;
}
