/* SPDX-License-Identifier: MIT
 *
 * Reads, sets and enforces a queue's capacity. The jobs are counted only when
 * jobqueue_queue.remaining, a lower bound of the free capacity, reaches 0.
 */
#include "driver/sqlite/sql/queries/admin/capacity.sql.inc"
#include "driver/sqlite/sqlite.h"

static int get_or_set_capacity(sqlite_store *store, jobq_capacity_params *params)
{
    int64_t queue;
    int rc = jobq__sqlite_queue_id(store, params->queue, /* create */ !params->read, &queue);

    params->capacity = 0;
    if (rc < 0)
        return rc;
    if (params->read)
        return jobq__sqlite_select_integer(store, SQL_GET_CAPACITY, ARGS(INTEGER(queue)),
                                           &params->capacity);
    params->capacity = params->value;
    return jobq__sqlite_execute(store, SQL_SET_CAPACITY,
                                ARGS(INTEGER(queue), INTEGER(params->value)));
}

int jobq__sqlite_capacity(void *store, jobq_capacity_params *params)
{
    int rc = params->read ? jobq__sqlite_enter(store) : jobq__sqlite_enter_transaction(store);

    if (rc < 0)
        return rc;
    rc = get_or_set_capacity(store, params);
    return params->read ? jobq__sqlite_leave(store, rc) : jobq__sqlite_leave_transaction(store, rc);
}

int jobq__sqlite_take_capacity(sqlite_store *store, int64_t queue, bool force)
{
    enum { CAPACITY, REMAINING, COLUMNS };
    int64_t row[COLUMNS] = {0}, size = 0, remaining;
    int rc;

    /* A bulk push need not look up again that its queue has no limit. */
    if (queue == store->unlimited_queue_id)
        return 0;
    rc = jobq__sqlite_select(store, SQL_GET_CAPACITY, ARGS(INTEGER(queue)), row, COLUMNS);
    if (rc < 0)
        return rc;
    if (row[CAPACITY] <= 0) {
        store->unlimited_queue_id = queue; /* valid while this transaction has the write lock */
        return 0;
    }

    remaining = row[REMAINING];
    if (remaining <= 0) {
        if (force)
            return 0;
        rc = jobq__sqlite_select_integer(store, SQL_GET_QUEUE_SIZE, ARGS(INTEGER(queue)), &size);
        if (rc < 0)
            return rc;
        remaining = row[CAPACITY] - size;
        if (remaining <= 0)
            return JOBQ_EFULL;
    }
    return jobq__sqlite_execute(store, SQL_SET_REMAINING_CAPACITY,
                                ARGS(INTEGER(queue), INTEGER(remaining - 1)));
}
