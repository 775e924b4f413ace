/* SPDX-License-Identifier: MIT
 *
 * Stores jobs with multi-row INSERTs. Unique indexes detect conflicts; the queries that distinguish
 * a duplicate id from a duplicate unique key run only after an INSERT has failed. A job is stored
 * individually if it replaces another job or goes to a nearly full queue. A rejected job is not an
 * error of the call, and only gets the reason in its `result`.
 *
 * A queue can have a capacity, a maximum number of jobs. During a push, a quota tracks how many
 * more fit. Each connection caches which queues have a capacity. To save a round trip, the INSERT
 * itself validates that cache: if it is stale, the INSERT fails, and the push is retried after
 * reloading it.
 *
 * The entry point is jobq__mysql_push, at the end. store_batch chooses how each job is stored.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/push.sql.inc"
#include "util/alloc.h"
#include "util/clock.h"

enum {
    MAX_HEADROOM_BYTES = 256 << 10,
    ROW_OVERHEAD_BYTES = 512,
    MAX_CONFLICT_ATTEMPTS = 5,
    VALIDATE_EVERY_US = 10000
};

/* ---- splitting a batch into statements ------------------------------------------------------- */

static int64_t job_bytes(const jobq_push *item)
{
    return (int64_t)(item->id.n + item->queue.n + item->name.n + item->unique.n + item->header.n +
                     item->body.n + item->group.n + ROW_OVERHEAD_BYTES);
}

/* Leaves headroom below max_allowed_packet for the error and history that a job may get later. */
int64_t jobq__mysql_max_job_bytes(int64_t max_packet)
{
    return max_packet - jobq__min(max_packet / 4, MAX_HEADROOM_BYTES);
}

/* Returns the free capacity of the queue, or NULL if it is unlimited. */
static mysql_quota *find_quota(const mysql_push_batch *batch, jobq_slice queue)
{
    for (size_t i = 0; i < batch->quota_count; i++)
        if (jobq__slice_equal(batch->quotas[i].queue, queue))
            return &batch->quotas[i];
    return NULL;
}

static bool is_replacing(const jobq_push *item)
{
    return item->on_duplicate == JOBQ_DUPLICATE_REPLACE && item->unique.p;
}

/* Whether the item needs checks of its own, and so cannot be part of a multi-row INSERT.
 *
 * kv_commit.c sets check_keys_first because it must not block. An INSERT would wait if an
 * application's transaction has locked the job that owns the unique key, whereas a lookup does
 * not. */
static bool needs_single_push(const mysql_push_batch *batch, size_t index)
{
    const jobq_push *item = &batch->items[index];
    const mysql_quota *quota = find_quota(batch, item->queue);
    const bool may_not_fit =
        quota && !item->ignore_capacity && quota->remaining < (int64_t)(batch->count - index);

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

/* A validating INSERT signals a stale capacity cache or a read-only server by writing NULL to a NOT
 * NULL column. This finds out which of the two it was. It reloads a stale cache and requests a
 * retry of the operation. It always returns an error. */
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

/* A plain job can use a shorter INSERT. It is ready at once, has no group for limits, need not
 * report its end to a batch or chain (journaled), and has neither of the options `track` and
 * `idempotent_for` (dedup_ms). */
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

/* A job with a group, such as a customer's name, is blocked from when it is due until the group's
 * limits let it run. This announces such jobs in the journal, the table of events that the code for
 * limits reads. Jobs with an absolute due time need a query, because only the server knows whether
 * that time has passed. */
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

/* Stores all of the items or none. Returns JOBQ_EEXISTS if an id or a unique key is in use. */
static int insert(mysql_store *store, jobq_push *items, size_t count)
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
    /* Outside a transaction the INSERT commits by itself, so a lost reply leaves it in doubt. */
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

/* ---- conflicts ------------------------------------------------------------------------------- */

/* Deletes a finished job whose retention has ended, by its primary key `seq`. With uses_journal,
 * the job's batch or chain must learn of the deletion. The journal event and the DELETE then need a
 * transaction, which is started and committed here if none is open. */
static int delete_expired_job(mysql_store *store, int64_t seq, bool uses_journal)
{
    const bool own_transaction = uses_journal && !store->in_transaction;
    int rc = own_transaction ? jobq__mysql_begin(store) : 0;

    if (rc == 0 && uses_journal)
        rc = jobq__mysql_journal_expiries(store, &seq, 1);
    rc = rc ? rc : jobq__mysql_run(store, SQL_EXPIRED_JOB_DELETE, ARGS(int_arg(seq)));
    return rc == 0 && own_transaction ? jobq__mysql_commit(store) : rc;
}

/* If the item's id is in use, sets its result and returns 1. Returns 0 if the id is free, or has
 * been freed by deleting a job whose retention has ended. */
int jobq__mysql_reject_or_free_id(mysql_store *store, jobq_push *item)
{
    enum { EXPIRED_SEQ, USES_JOURNAL }; /* the columns; the first is 0 unless the job has expired */
    jobq__sql_rows *row;
    const int rc = jobq__mysql_select_row(store, SQL_ID_LOOKUP, ARGS(bytes_arg(item->id)), &row);

    if (rc <= 0)
        return rc;
    if (row->integer(row, EXPIRED_SEQ))
        return delete_expired_job(store, row->integer(row, EXPIRED_SEQ),
                                  row->integer(row, USES_JOURNAL));
    item->result = JOBQ_EEXISTS;
    return 1;
}

/* If another job has the item's id or unique key, sets the item's result and returns 1. */
static int reject_if_duplicate(mysql_store *store, jobq_push *item)
{
    jobq__sql_rows *row;
    int rc = jobq__mysql_reject_or_free_id(store, item);

    if (rc != 0 || !item->unique.p)
        return rc;
    rc = jobq__mysql_select_row(store, SQL_KEY_OWNER_GET,
                                ARGS(bytes_arg(item->queue), bytes_arg(item->unique)), &row);
    if (rc > 0) {
        jobq__mysql_read_string(row, 0, item->key_owner, sizeof(item->key_owner));
        item->result = JOBQ_PUSH_CONFLICT;
    }
    return rc;
}

/* Inserts one item, or sets its result to the kind of conflict. It retries because the conflicting
 * job can be deleted before it is looked up. */
static int push_one(mysql_store *store, jobq_push *item)
{
    for (int attempt = 0; attempt < MAX_CONFLICT_ATTEMPTS; attempt++) {
        int rc = insert(store, item, 1);

        if (rc != JOBQ_EEXISTS)
            return rc;
        rc = reject_if_duplicate(store, item);
        if (rc != 0)
            return rc < 0 ? rc : 0;
    }
    return JOBQ_EEXISTS;
}

/* One conflicting row fails the whole INSERT, so the chunk is split into quarters until that row is
 * isolated. */
static int push_chunk(mysql_store *store, jobq_push *items, size_t count)
{
    const size_t quarter = (count + 3) / 4;
    int rc;

    if (count == 1)
        return push_one(store, items);
    rc = insert(store, items, count);
    if (rc != JOBQ_EEXISTS)
        return rc;
    rc = 0;
    for (size_t i = 0; i < count && rc == 0; i += quarter)
        rc = push_chunk(store, items + i, count - i < quarter ? count - i : quarter);
    return rc;
}

/* Rejects the item if its id is in use, and otherwise tries to replace the owner of its unique key.
 * Returns 1 if the item now has its result, 0 if no job owns the key, or an error. */
static int reject_or_replace(mysql_store *store, jobq_push *item, bool id_may_exist, bool has_room)
{
    const int rejected = id_may_exist ? jobq__mysql_reject_or_free_id(store, item) : 0;

    return rejected != 0 ? rejected : jobq__mysql_replace(store, item, has_room);
}

/* Replaces the job that owns the item's unique key, or inserts the item if the key is free. It
 * retries because the owner can change between the lookup and the INSERT. */
static int push_replacing(mysql_store *store, jobq_push *item, bool has_room)
{
    int rc = JOBQ_EEXISTS;

    for (int attempt = 0; attempt < MAX_CONFLICT_ATTEMPTS && rc == JOBQ_EEXISTS; attempt++) {
        /* An id that was generated for this push is looked up only after an INSERT has failed. */
        const bool id_may_exist = attempt > 0 || !item->fresh_id;
        const int handled = reject_or_replace(store, item, id_may_exist, has_room);

        if (handled != 0)
            return handled < 0 ? handled : 0;

        /* The key is free, so this is an ordinary push. */
        if (!has_room) {
            item->result = JOBQ_EFULL;
            return 0;
        }
        rc = insert(store, item, 1);
    }
    return rc;
}

/* Stores one item and sets its result, or returns a negative error code. If there are several
 * reasons to reject the item, its result is the first of these: its id exists, its unique key is in
 * use, the queue is full. */
static int push_with_checks(mysql_store *store, const mysql_push_batch *batch, jobq_push *item)
{
    const mysql_quota *quota = find_quota(batch, item->queue);
    const bool has_room = !quota || quota->remaining > 0 || item->ignore_capacity;
    int rejected;

    if (is_replacing(item))
        return push_replacing(store, item, has_room);
    if (has_room && !batch->check_keys_first)
        return push_one(store, item);

    item->result = JOBQ_EFULL; /* remains if the item is neither a duplicate nor inserted */
    rejected = reject_if_duplicate(store, item);
    if (rejected != 0)
        return rejected;
    return has_room ? push_one(store, item) : 0;
}

/* ---- the batch ------------------------------------------------------------------------------- */

/* Returns whether the item has increased the number of jobs. A push with on_duplicate=replace
 * usually overwrites a waiting job, which adds nothing. If the job that owns the unique key is
 * reserved, the item is stored as a new job that waits for the key. That case is recognized by
 * key_owner being the item's own id. */
static bool has_added_job(const jobq_push *item)
{
    if (item->result == JOBQ_PUSH_REPLACED)
        return jobq__slice_equal(item->id, jobq__slice_text(item->key_owner));
    return item->result == JOBQ_PUSH_STORED;
}

static void count_against_quota(const mysql_push_batch *batch, const jobq_push *item)
{
    mysql_quota *quota = find_quota(batch, item->queue);

    if (quota && has_added_job(item)) {
        if (quota->remaining < INT64_MAX) /* INT64_MAX means unlimited */
            quota->remaining--;
        quota->added++;
    }
}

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

static int store_batch(mysql_store *store, const mysql_push_batch *batch)
{
    int rc = 0;

    for (size_t first = 0, count; first < batch->count; first += count) {
        jobq_push *items = batch->items + first;

        count = 1;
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
        for (size_t i = 0; i < count; i++)
            count_against_quota(batch, &items[i]);
    }
    /* Record how much each queue with a capacity has grown. Later pushes estimate the queue's size
     * from these "deltas" instead of counting its jobs (capacity.c). */
    for (size_t i = 0; i < batch->quota_count && rc >= 0; i++)
        rc = jobq__mysql_add_size_delta(store, &batch->quotas[i]);
    return rc < 0 ? rc : 0;
}

/* Reads the queue's quota into the batch, unless it has no capacity or was read already. */
static int add_quota(mysql_store *store, mysql_push_batch *batch, jobq_slice queue)
{
    if (!jobq__mysql_has_capacity_limit(store, queue) || find_quota(batch, queue))
        return 0;
    if (!batch->quotas)
        batch->quotas = jobq__alloc(batch->count * sizeof(*batch->quotas));
    if (!batch->quotas)
        return jobq__error_nomem();
    batch->quotas[batch->quota_count] = (mysql_quota){.queue = queue};
    return jobq__mysql_read_quota(store, (int64_t)batch->count,
                                  &batch->quotas[batch->quota_count++]);
}

int jobq__mysql_push_batch(mysql_store *store, mysql_push_batch *batch)
{
    bool has_group = false;
    int rc = 0;

    batch->quota_count = 0;
    for (size_t i = 0; i < batch->count && rc == 0; i++) {
        jobq_push *item = &batch->items[i];

        item->result = JOBQ_PUSH_STORED;
        has_group |= item->group.p != NULL;
        rc = add_quota(store, batch, item->queue);
    }
    /* A transaction is needed if there may be several writes: more jobs, the queue's size estimate,
     * or a journal entry. */
    if (rc == 0 && (batch->count > 1 || batch->quota_count > 0 || has_group))
        rc = jobq__mysql_begin(store);
    return rc ? rc : store_batch(store, batch);
}

/* Stores the internal jobs that run the `failed` callbacks of dead jobs. No capacity applies. */
int jobq__mysql_push_failure_hooks(mysql_store *store, jobq_push *hooks, size_t count)
{
    const mysql_push_batch batch = {.items = hooks, .count = count, .fail_if_oversized = true};
    const int rc = store_batch(store, &batch);

    if (rc == 0 && count > 0)
        jobq__error_clear(); /* a duplicate failure-hook job is not an error */
    return rc;
}

/* Cleans up after a push operation that returned `rc`: compacts the size deltas of the queues that
 * need it, and frees the quotas. */
void jobq__mysql_end_push(mysql_store *store, mysql_push_batch *batch, int rc)
{
    for (size_t i = 0; i < batch->quota_count && rc == 0; i++)
        if (batch->quotas[i].needs_compaction)
            jobq__mysql_compact_deltas(store, batch->quotas[i].queue);
    jobq__free(batch->quotas);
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
