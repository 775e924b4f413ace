/* SPDX-License-Identifier: MIT
 *
 * A push cuts its batch into chunks, with one multi-row INSERT each. To save round trips, it
 * normally checks nothing beforehand, and lets the INSERT fail in the rare cases:
 *
 * - A duplicate id or unique key violates a unique index. A chunk of 16 is then repeated as four
 *   chunks of 4, and the one that fails again as single rows, which isolates the duplicate.
 * - A queue's capacity has changed since the connection cached it. The INSERT "validates" the
 *   cache: if it is given version 5 and the server has 6, it fails on purpose by writing NULL to a
 *   NOT NULL column. The push reloads the cache and starts again.
 *
 * An item is instead checked first and stored alone (push_with_checks) if:
 *
 * - it is to replace the job that has its unique key;
 * - it has a unique key and the caller sets check_keys_first;
 * - its queue is nearly full.
 */
#include "driver/mysql/mysql.h"
#include "util/alloc.h"
#include "util/clock.h"

enum { ROW_OVERHEAD_BYTES = 512 };

/* ---- splitting a batch into statements ------------------------------------------------------- */

static int64_t job_bytes(const jobq_push *item)
{
    return (int64_t)(item->id.n + item->queue.n + item->name.n + item->unique.n + item->header.n +
                     item->body.n + item->group.n + ROW_OVERHEAD_BYTES);
}

static bool queue_has_room(const mysql_push_batch *batch, const jobq_push *item, size_t job_count)
{
    if (batch->quotas.count == 0 || item->ignore_capacity)
        return true;
    return jobq__mysql_quotas_allow(&batch->quotas, item->queue, job_count);
}

static bool is_replacing(const jobq_push *item)
{
    return item->on_duplicate == JOBQ_DUPLICATE_REPLACE && item->unique.p;
}

/* Whether the item needs checks of its own, and so cannot be part of a multi-row INSERT. Such an
 * INSERT may take all the remaining items, so the queue must have room for that many. */
static bool needs_single_push(const mysql_push_batch *batch, size_t index)
{
    const jobq_push *item = &batch->items[index];
    const size_t remaining = batch->count - index;
    const bool may_not_fit = !queue_has_room(batch, item, remaining);

    return is_replacing(item) || (batch->check_keys_first && item->unique.p) || may_not_fit;
}

/* The number of items in the INSERT that starts at `first`. */
static size_t chunk_size(const mysql_store *store, const mysql_push_batch *batch, size_t first)
{
    const size_t max_rows = jobq__mysql_rows_per_insert(store, batch->count - first);
    const int64_t max_bytes = jobq__mysql_max_statement_bytes(store);
    int64_t bytes = job_bytes(&batch->items[first]);
    size_t size = 1;

    for (; size < max_rows; size++) {
        bytes += job_bytes(&batch->items[first + size]);
        if (bytes > max_bytes || needs_single_push(batch, first + size))
            break;
    }
    return jobq__mysql_rows_per_insert(store, size);
}

/* ---- inserting ------------------------------------------------------------------------------- */

/* Inserts one item, or sets its result to the kind of conflict. It retries because the conflicting
 * job can be deleted before it is looked up. */
static int push_one(mysql_store *store, jobq_push *item)
{
    for (int attempt = 0; attempt < MYSQL_MAX_CONFLICT_ATTEMPTS; attempt++) {
        int rc = jobq__mysql_insert_jobs(store, item, 1);

        if (rc != JOBQ_EEXISTS)
            return rc;
        rc = jobq__mysql_resolve_conflict(store, item, /* has_room */ true);
        if (rc != 0)
            return rc < 0 ? rc : 0;
    }
    return JOBQ_EEXISTS;
}

/* Inserts the items with one statement, or in quarters if one of them is a duplicate. */
static int push_chunk(mysql_store *store, jobq_push *items, size_t count)
{
    const size_t quarter = (count + 3) / 4;
    int rc;

    if (count == 1)
        return push_one(store, items);
    rc = jobq__mysql_insert_jobs(store, items, count);
    if (rc != JOBQ_EEXISTS)
        return rc;
    rc = 0;
    for (size_t i = 0; i < count && rc == 0; i += quarter)
        rc = push_chunk(store, items + i, count - i < quarter ? count - i : quarter);
    return rc;
}

/* Stores one item and sets its result, or returns a negative error code. If there are several
 * reasons to reject the item, its result is the first of these: its id exists, its unique key is in
 * use, the queue is full. */
static int push_with_checks(mysql_store *store, const mysql_push_batch *batch, jobq_push *item)
{
    const bool has_room = queue_has_room(batch, item, 1);
    int resolved;

    if (is_replacing(item))
        return jobq__mysql_push_replacing(store, item, has_room);
    if (has_room && !batch->check_keys_first)
        return push_one(store, item);

    resolved = jobq__mysql_resolve_conflict(store, item, has_room);
    if (resolved != 0)
        return resolved < 0 ? resolved : 0;
    if (has_room)
        return push_one(store, item);
    item->result = JOBQ_EFULL;
    return 0;
}

/* ---- the batch ------------------------------------------------------------------------------- */

static int reject_oversized(const mysql_store *store, const mysql_push_batch *batch,
                            jobq_push *item)
{
    const int64_t max_bytes = jobq__mysql_max_job_bytes(store->max_packet) - ROW_OVERHEAD_BYTES;

    item->result = JOBQ_ELIMIT;
    if (!batch->fail_if_oversized)
        return 0;
    return jobq__error_set_driver(JOBQ_ELIMIT, 0, "mysql", 0,
                                  "mysql: the payload has %zu bytes, but the server accepts at "
                                  "most %lld (max_allowed_packet is %lld)",
                                  item->body.n, (long long)max_bytes, (long long)store->max_packet);
}

static int store_batch(mysql_store *store, mysql_push_batch *batch)
{
    const bool has_quotas = batch->quotas.count > 0;
    size_t first = 0;

    while (first < batch->count) {
        jobq_push *items = batch->items + first;
        size_t count = 1;
        int rc;

        if (job_bytes(items) > jobq__mysql_max_job_bytes(store->max_packet)) {
            rc = reject_oversized(store, batch, items);
        } else if (needs_single_push(batch, first)) {
            rc = push_with_checks(store, batch, items);
        } else {
            count = chunk_size(store, batch, first);
            rc = push_chunk(store, items, count);
        }
        if (rc < 0)
            return rc;
        for (size_t i = 0; has_quotas && i < count; i++)
            jobq__mysql_quotas_charge(&batch->quotas, &items[i]);
        first += count;
    }
    return has_quotas ? jobq__mysql_quotas_save(store, &batch->quotas) : 0;
}

int jobq__mysql_push_batch(mysql_store *store, mysql_push_batch *batch)
{
    bool has_group = false;
    int rc = 0;

    batch->quotas.count = 0;
    for (size_t i = 0; i < batch->count && rc == 0; i++) {
        jobq_push *item = &batch->items[i];

        item->result = JOBQ_PUSH_STORED;
        has_group |= item->group.p != NULL;
        if (jobq__mysql_has_capacity_limit(store, item->queue))
            rc = jobq__mysql_quotas_read(store, &batch->quotas, item->queue, batch->count);
    }
    /* A transaction is needed if there may be several writes: more jobs, the queue's size estimate,
     * or a journal entry. */
    if (rc == 0 && (batch->count > 1 || batch->quotas.count > 0 || has_group))
        rc = jobq__mysql_begin(store);
    return rc ? rc : store_batch(store, batch);
}

int jobq__mysql_push_failure_hooks(mysql_store *store, jobq_push *hooks, size_t count)
{
    mysql_push_batch batch = {.items = hooks, .count = count, .fail_if_oversized = true};
    const int rc = store_batch(store, &batch);

    if (rc == 0 && count > 0)
        jobq__error_clear(); /* a duplicate failure-hook job is not an error */
    return rc;
}

void jobq__mysql_end_push(mysql_store *store, mysql_push_batch *batch, int rc)
{
    if (batch->quotas.list)
        jobq__mysql_quotas_finish(store, &batch->quotas, rc == 0);
    if (rc == 0)
        jobq__error_clear(); /* rejections are reported in the items' results */
}

static int push(mysql_store *store, void *batch)
{
    return jobq__mysql_push_batch(store, batch);
}

int jobq__mysql_push(void *handle, jobq_push *items, size_t count)
{
    mysql_push_batch batch = {.items = items, .count = count, .fail_if_oversized = count == 1};
    const int rc = jobq__mysql_run_operation(handle, MYSQL_REPORT_UNKNOWN, push, &batch);

    jobq__mysql_end_push(handle, &batch, rc);
    return rc;
}
