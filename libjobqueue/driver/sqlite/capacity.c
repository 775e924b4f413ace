/* SPDX-License-Identifier: MIT
 *
 * Reads, sets and enforces the limit on the number of jobs in a queue.
 */
#include "driver/sqlite/sql/queries/stats.sql.inc"
#include "driver/sqlite/sqlite.h"

static int get_or_set_capacity(sqlite_store *store, jobq_capacity_params *params)
{
    int64_t queue;
    int rc = jobq__sqlite_queue_id(store, params->queue, !params->read, &queue);

    params->capacity = 0;
    if (rc < 0)
        return rc;
    if (params->read) {
        rc = jobq__sqlite_select(store, SQL_GET_CAPACITY, ARGS(INTEGER(queue)), &params->capacity,
                                 1);
        return rc < 0 ? rc : 0;
    }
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

/* jobqueue_queue.remaining is a lower bound of the free capacity, so the jobs are counted only when
 * it reaches 0. The count excludes the new job, which is not in one of the state tables yet. */
int jobq__sqlite_claim_capacity(sqlite_store *store, int64_t queue, bool force)
{
    enum { CAPACITY, REMAINING, COLUMNS };
    int64_t limit[COLUMNS] = {0}, size = 0;
    int rc;

    if (queue == store->unlimited_queue)
        return 1;
    rc = jobq__sqlite_select(store, SQL_GET_CAPACITY, ARGS(INTEGER(queue)), limit, COLUMNS);
    if (rc < 0)
        return rc;
    if (limit[CAPACITY] <= 0) {
        store->unlimited_queue = queue; /* valid while this transaction has the write lock */
        return 1;
    }
    if (limit[REMAINING] <= 0) {
        if (force)
            return 1;
        rc = jobq__sqlite_select_integer(store, SQL_GET_QUEUE_SIZE, ARGS(INTEGER(queue)), &size);
        limit[REMAINING] = limit[CAPACITY] - size;
        if (rc < 0 || limit[REMAINING] <= 0)
            return rc;
    }
    rc = jobq__sqlite_execute(store, SQL_SET_REMAINING_CAPACITY,
                              ARGS(INTEGER(queue), INTEGER(limit[REMAINING] - 1)));
    return rc < 0 ? rc : 1;
}
