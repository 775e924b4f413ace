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
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/push.sql.inc"
#include "util/alloc.h"
#include "util/clock.h"

enum { ROW_OVERHEAD_BYTES = 512, VALIDATE_EVERY_US = 10000 };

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

void jobq__mysql_job_args(const mysql_store *store, const jobq_push *item, mysql_arg *args)
{
    memcpy(args,
           ARGS(bytes_arg(item->id), bytes_arg(item->queue), bytes_arg(item->name),
                int_arg(item->version), int_arg(jobq__sql_rank(item->priority)),
                bytes_arg(item->unique), bytes_arg(item->header), bytes_arg(item->body),
                int_arg(store->capacity_cache.version), int_arg(item->at_ms),
                int_arg(jobq__max(item->delay_ms, 0)), bytes_arg(item->group),
                int_arg(item->journaled), int_arg(item->tracked), int_arg(item->dedup_ms)),
           MYSQL_JOB_ARG_COUNT * sizeof(*args));
}

/* The validation fails on a read-only server too, so a query must tell that from a stale cache. */
int jobq__mysql_handle_insert_error(mysql_store *store, int error)
{
    struct jobq_error saved;
    int64_t read_only = 0;
    int rc;

    if (!jobq__mysql_last_error_is(MYSQL_NULL_NOT_ALLOWED))
        return error;
    jobq__error_save(&saved);
    rc = jobq__mysql_query_ints(store, SQL_IS_READ_ONLY, &read_only, 1);
    if (rc == 0)
        rc = read_only ? jobq__mysql_fail_read_only(store) : jobq__mysql_load_capacities(store);
    if (rc < 0)
        return rc;
    jobq__error_restore(&saved);
    store->should_retry = true;
    return error;
}

/* A plain job is ready at once and needs no optional columns, so its INSERT is shorter. */
static bool is_plain(const jobq_push *item)
{
    const bool is_scheduled = item->at_ms > 0 || item->delay_ms > 0;

    return !is_scheduled && !item->group.p && !item->journaled && !item->tracked && !item->dedup_ms;
}

static const char *choose_insert(const jobq_push *items, size_t count, bool validate)
{
    for (size_t i = 0; i < count; i++)
        if (!is_plain(&items[i]))
            return SQL_INSERT_JOBS;
    return validate ? SQL_INSERT_PLAIN_JOBS : SQL_INSERT_PLAIN_JOB_UNVALIDATED;
}

/* Whether a job with at_ms is due depends on the server's clock, so that takes a query. */
static int report_blocked_jobs(mysql_store *store, const jobq_push *items, size_t count)
{
    jobq_slice timed_ids[MYSQL_MAX_BATCH];
    size_t timed_count = 0;

    for (size_t i = 0; i < count; i++) {
        if (items[i].group.p && items[i].at_ms > 0)
            timed_ids[timed_count++] = items[i].id;
        else if (items[i].group.p && items[i].delay_ms <= 0)
            jobq__mysql_journal_arrival(store, items[i].queue, items[i].group, items[i].id);
    }
    return timed_count ? jobq__mysql_journal_if_blocked(store, timed_ids, timed_count) : 0;
}

int jobq__mysql_insert_jobs(mysql_store *store, jobq_push *items, size_t count)
{
    const int64_t now_us = jobq__clock_mono_us();
    /* For speed, a single plain job does not validate the capacity cache if another INSERT has just
     * done so. It can therefore miss a capacity that was set within VALIDATE_EVERY_US. */
    const bool validate =
        count > 1 || now_us - store->capacity_cache.validated_us > VALIDATE_EVERY_US;
    mysql_arg single_row[MYSQL_JOB_ARG_COUNT];
    mysql_arg *args = count == 1 ? single_row : jobq__alloc(count * sizeof(single_row));
    mysql_call call = {.sql = choose_insert(items, count, validate),
                       .args = args,
                       .repeat = count,
                       .row_size = MYSQL_JOB_ARG_COUNT,
                       .bulk = store->supports_bulk};
    int rc;

    if (!args)
        return jobq__error_nomem();
    for (size_t i = 0; i < count; i++)
        jobq__mysql_job_args(store, &items[i], args + i * MYSQL_JOB_ARG_COUNT);
    store->in_doubt = !store->in_transaction;
    rc = jobq__mysql_run_call(store, &call);
    store->in_doubt = false;
    if (args != single_row)
        jobq__free(args);
    if (rc < 0)
        return jobq__mysql_handle_insert_error(store, rc);
    if (validate)
        store->capacity_cache.validated_us = now_us;
    for (size_t i = 0; i < count; i++)
        items[i].result = JOBQ_PUSH_STORED;
    return report_blocked_jobs(store, items, count);
}

/* Inserts one item, or sets its result to the kind of conflict. It retries because the conflicting
 * job can be deleted before it is looked up. */
static int push_one(mysql_store *store, jobq_push *item)
{
    for (int attempt = 0; attempt < MYSQL_MAX_CONFLICT_ATTEMPTS; attempt++) {
        int rc = jobq__mysql_insert_jobs(store, item, 1);

        if (rc != JOBQ_EEXISTS)
            return rc;
        rc = jobq__mysql_reject_if_duplicate(store, item);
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
    int rejected;

    if (is_replacing(item))
        return jobq__mysql_push_replacing(store, item, has_room);
    if (has_room && !batch->check_keys_first)
        return push_one(store, item);

    rejected = jobq__mysql_reject_if_duplicate(store, item);
    if (rejected != 0)
        return rejected < 0 ? rejected : 0;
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
