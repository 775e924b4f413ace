/* SPDX-License-Identifier: MIT
 *
 * Stores jobs with multi-row INSERTs. Unique indexes detect conflicts; the queries that distinguish
 * a duplicate id from a duplicate unique key run only after an INSERT has failed. A job is stored
 * individually if it has a guard, replaces another job, or goes to a nearly full queue.
 *
 * The INSERT also validates the connection's cached capacities. If they are stale it fails, and the
 * push is retried after reloading them. Single pushes do this check at most once per CHECK_US.
 */
#include <stdio.h>

#include "driver/mysql/mysql.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"

enum {
    COLUMNS = MYSQL_ITEM_ARGS + 4,
    ROWS_MAX = 1024,
    COPIES_MAX = 256,
    CONFLICT_TRIES = 5,
    ROW_BYTES = 512,
    CHECK_US = 10000
};
#define STATEMENT_BYTES ((int64_t)4 << 20)

/* A value expression can refer to columns assigned earlier in the row. */
#define INSERT                                                                               \
    "INSERT INTO jobqueue_job(id, queue, name, version, ranking, unique_key, header, body, " \
    "key_state, enqueued_at, deadline_base, available_at"
#define ROW                                         \
    ") VALUES {(?, ?, ?, ?, ?, ?, ?, ?, "           \
    "IF(unique_key IS NULL, NULL, 1), " NOW_MS ", " \
    "enqueued_at, "
#define TIMES ", state_or_worker, due"
/* at, at, delay */
#define DUE "GREATEST(enqueued_at, IF(? > 0, ?, enqueued_at + ?)), "
#define NOW_OR_LATER "IF(available_at > enqueued_at, 2, 0)"
#define WHEN_LATER ", IF(available_at > enqueued_at, available_at, NULL))}"
/* Fails the INSERT with MYSQL_NULL_REFUSED if a capacity has changed or the server is read-only. */
#define CHECKED(state) "IF(" CAPACITY_VERSION "=? AND NOT " IS_READ_ONLY ", " state ", NULL)"
#define ID_EXISTS "SELECT IF(" IS_EXPIRED ", seq, 0) FROM jobqueue_job WHERE id=?1"
#define ID_FREE "DELETE FROM jobqueue_job WHERE seq=?1 AND " IS_EXPIRED
#define KEY_OWNER "SELECT id FROM jobqueue_job WHERE queue=?1 AND unique_key=?2 AND key_state=1"

/* [timed][checked] */
static const char *const inserts[2][2] = {
    {INSERT ROW "enqueued_at)}", INSERT ", state_or_worker" ROW "enqueued_at, " CHECKED("0") ")}"},
    {INSERT TIMES ROW DUE NOW_OR_LATER WHEN_LATER,
     INSERT TIMES ROW DUE CHECKED(NOW_OR_LATER) WHEN_LATER}};

typedef struct {
    jobq_push *items;
    size_t n;
    mysql_quota *quotas; /* one for each queue in the batch that has a capacity */
    size_t quota_count, quotas_allocated;
} push_params;

static bool is_timed(const jobq_push *item)
{
    return item->at_ms > 0 || item->delay_ms > 0;
}

/* ---- sizes ----------------------------------------------------------------------------------- */

static int64_t bytes_of(const jobq_push *item)
{
    return (int64_t)(item->id.n + item->queue.n + item->name.n + item->unique.n + item->header.n +
                     item->body.n) +
           ROW_BYTES;
}

/* Leaves headroom below max_allowed_packet for the error and history that a job may get later. */
int64_t jobq__mysql_row_limit(const mysql_store *store)
{
    int64_t spare = store->max_packet / 4 < 262144 ? store->max_packet / 4 : 262144;

    return store->max_packet - spare;
}

/* Rejects only this item; the rest of the batch is still stored. */
static int reject_oversized(const mysql_store *store, jobq_push *item)
{
    item->result = JOBQ_ELIMIT;
    return jobq__error_set_driver(JOBQ_ELIMIT, 0, "mysql", 0,
                                  "mysql: the body has %zu bytes, the server takes at most %lld "
                                  "(max_allowed_packet is %lld)",
                                  item->body.n,
                                  (long long)(jobq__mysql_row_limit(store) - ROW_BYTES),
                                  (long long)store->max_packet);
}

static mysql_quota *find_quota(const push_params *p, jobq_slice queue)
{
    for (size_t i = 0; i < p->quota_count; i++)
        if (jobq__slice_equal(p->quotas[i].queue, queue))
            return &p->quotas[i];
    return NULL;
}

/* `left` is the number of items still to be stored, including this one. */
static bool needs_single_push(const push_params *p, const jobq_push *item, size_t left)
{
    const mysql_quota *quota = p->quota_count ? find_quota(p, item->queue) : NULL;

    return item->guard || (item->on_duplicate == JOBQ_DUPLICATE_REPLACE && item->unique.p) ||
           (quota && quota->left < (int64_t)left);
}

/* The number of items in the next INSERT. Without bulk execution it is a power of four, to limit
 * the number of prepared statements. */
static size_t chunk_size(const mysql_store *store, const push_params *p, const jobq_push *items,
                         size_t n)
{
    int64_t bytes = 0, limit = jobq__mysql_row_limit(store);
    const size_t max_rows = store->arrays ? ROWS_MAX : COPIES_MAX;
    size_t size = 1, fit = 0;

    limit = limit < STATEMENT_BYTES ? limit : STATEMENT_BYTES;
    while (fit < n && fit < max_rows && !needs_single_push(p, &items[fit], n - fit) &&
           (fit == 0 || bytes + bytes_of(&items[fit]) <= limit))
        bytes += bytes_of(&items[fit++]);
    while (size * 4 <= fit)
        size *= 4;
    return store->arrays ? fit : size;
}

/* ---- inserting ------------------------------------------------------------------------------- */

void jobq__mysql_item_args(mysql_arg args[MYSQL_ITEM_ARGS], const jobq_push *item)
{
    const mysql_arg row[MYSQL_ITEM_ARGS] = {bytes_arg(item->id),
                                            bytes_arg(item->queue),
                                            bytes_arg(item->name),
                                            number_arg(item->version),
                                            number_arg(JOBQ__TOP_PRIORITY - item->priority),
                                            bytes_arg(item->unique),
                                            bytes_arg(item->header),
                                            bytes_arg(item->body)};

    memcpy(args, row, sizeof(row));
}

/* Returns the number of arguments. `generation` is NULL if the capacity version is not checked. */
static size_t fill_row(mysql_arg *args, const jobq_push *item, bool timed,
                       const int64_t *generation)
{
    size_t n = MYSQL_ITEM_ARGS;

    jobq__mysql_item_args(args, item);
    if (timed) {
        args[n] = args[n + 1] = number_arg(item->at_ms);
        args[n + 2] = number_arg(item->delay_ms > 0 ? item->delay_ms : 0);
        n += 3;
    }
    if (generation)
        args[n++] = number_arg(*generation);
    return n;
}

int64_t jobq__mysql_handle_insert_error(mysql_store *store, int64_t failed)
{
    struct jobq_error saved;
    int64_t read_only = 0;
    int rc;

    if (jobq_error_native(jobq_error_last()) != MYSQL_NULL_REFUSED)
        return failed;
    jobq__error_save(&saved);
    store->in_doubt = false; /* the INSERT is known to have failed */
    rc = jobq__mysql_query_numbers(store, "SELECT " IS_READ_ONLY, &read_only, 1);
    if (rc == 0)
        rc = read_only ? jobq__mysql_fail_read_only(store) : jobq__mysql_load_capacities(store);
    if (rc < 0)
        return rc;
    jobq__error_restore(&saved);
    store->transient = true;
    return failed;
}

static int64_t insert(mysql_store *store, const jobq_push *items, size_t n)
{
    mysql_arg few[4 * COLUMNS];
    mysql_arg *args = n <= 4 ? few : jobq__alloc(n * COLUMNS * sizeof(*args));
    const int64_t now_us = jobq__clock_mono_us();
    const bool check = n > 1 || now_us - store->limits.checked_us > CHECK_US;
    mysql_call call = {.list = {{args, 0}}};
    bool timed = false;
    int64_t rc;

    if (!args)
        return jobq__error_nomem();
    for (size_t i = 0; i < n; i++)
        timed |= is_timed(&items[i]);
    call.sql = inserts[timed][check];
    call.copies = store->arrays ? 1 : n;
    call.rows = store->arrays ? n : 1;
    for (size_t i = 0; i < n; i++)
        call.list[0].count += fill_row(args + call.list[0].count, &items[i], timed,
                                       check ? &store->limits.generation : NULL);
    rc = jobq__mysql_run_call(store, &call);
    if (args != few)
        jobq__free(args);
    if (rc < 0)
        return jobq__mysql_handle_insert_error(store, rc);
    if (check)
        store->limits.checked_us = now_us;
    return rc;
}

/* ---- conflicts ------------------------------------------------------------------------------- */

static int find_key_owner(mysql_store *store, jobq_push *item, bool *found_out)
{
    const mysql_arg args[] = {bytes_arg(item->queue), bytes_arg(item->unique)};
    mysql_statement *rows = NULL;
    int rc = jobq__mysql_select(store, KEY_OWNER, args, &rows);
    size_t n;

    if (rc < 0)
        return rc;
    *found_out = jobq__mysql_next_row(rows);
    if (*found_out) {
        n = jobq__mysql_length(rows, 0);
        n = n < sizeof(item->key_owner) ? n : sizeof(item->key_owner) - 1;
        jobq__mysql_read(rows, 0, item->key_owner, n);
        item->key_owner[n] = '\0';
        item->result = 1;
    }
    jobq__mysql_free_rows(rows);
    return 0;
}

int jobq__mysql_check_duplicate_id(mysql_store *store, jobq_push *item, bool *found_out)
{
    const mysql_arg id = bytes_arg(item->id);
    mysql_arg expired_seq = number_arg(0);
    int64_t rc = jobq__mysql_select_int(store, ID_EXISTS, &id, found_out, &expired_seq.number);

    if (rc < 0 || !*found_out)
        return (int)rc;
    *found_out = expired_seq.number == 0;
    if (*found_out)
        item->result = JOBQ_EEXISTS;
    else
        rc = jobq__mysql_run(store, ID_FREE, &expired_seq);
    return rc < 0 ? (int)rc : 0;
}

/* Finds the job that caused a duplicate key error. It may have been deleted in the meantime. */
static int find_conflict(mysql_store *store, jobq_push *item, bool *found_out)
{
    int rc = jobq__mysql_check_duplicate_id(store, item, found_out);

    if (rc == 0 && !*found_out && item->unique.p)
        rc = find_key_owner(store, item, found_out);
    return rc;
}

/* Outside a transaction the INSERT commits by itself, so a lost reply leaves it in doubt. */
static int64_t insert_one(mysql_store *store, const jobq_push *item)
{
    int64_t rc;

    store->in_doubt = !store->in_transaction;
    rc = insert(store, item, 1);
    store->in_doubt = false;
    return rc;
}

static int push_one(mysql_store *store, jobq_push *item)
{
    bool resolved = false;
    int64_t rc = JOBQ_EEXISTS;

    for (int i = 0; i < CONFLICT_TRIES && rc == JOBQ_EEXISTS && !resolved; i++) {
        int failed = 0;

        rc = insert_one(store, item);
        if (rc == JOBQ_EEXISTS)
            failed = find_conflict(store, item, &resolved);
        if (failed < 0)
            return failed;
    }
    if (rc >= 0)
        item->result = 0;
    return rc < 0 && !resolved ? (int)rc : 0;
}

/* One conflicting row fails the whole INSERT, so the chunk is split into quarters until that row is
 * isolated. */
static int push_chunk(mysql_store *store, jobq_push *items, size_t n)
{
    const size_t quarter = (n + 3) / 4;
    int64_t rc;
    int failed = 0;

    if (n == 1)
        return push_one(store, items);
    rc = insert(store, items, n);
    for (size_t i = 0; i < n && rc >= 0; i++)
        items[i].result = 0;
    if (rc != JOBQ_EEXISTS)
        return rc < 0 ? (int)rc : 0;
    for (size_t i = 0; i < n && failed == 0; i += quarter)
        failed = push_chunk(store, items + i, n - i < quarter ? n - i : quarter);
    return failed;
}

/* Charges the stored jobs to their queues' capacities. */
static void charge_quotas(const push_params *p, const jobq_push *items, size_t n)
{
    for (size_t i = 0; i < n && p->quota_count; i++) {
        mysql_quota *quota = find_quota(p, items[i].queue);
        const bool stored = items[i].result == 0 ||
                            (items[i].result == 2 &&
                             jobq__slice_equal(items[i].id, jobq__slice_text(items[i].key_owner)));

        if (!quota || !stored)
            continue;
        quota->left -= quota->left < INT64_MAX;
        quota->added++;
    }
}

/* Retries, because the key's owner can change between the lookup and the INSERT. */
static int push_replacing(mysql_store *store, jobq_push *item, bool fits)
{
    int64_t rc = JOBQ_EEXISTS;
    bool resolved = false;

    for (int i = 0; i < CONFLICT_TRIES && rc == JOBQ_EEXISTS && !resolved; i++) {
        int failed =
            i == 0 && item->fresh_id ? 0 : jobq__mysql_check_duplicate_id(store, item, &resolved);

        if (failed == 0 && !resolved)
            failed = jobq__mysql_replace(store, item, fits, &resolved);
        if (failed < 0 || resolved)
            return failed;
        item->result = fits ? 0 : JOBQ_EFULL;
        rc = fits ? insert_one(store, item) : 0;
    }
    return rc < 0 && !resolved ? (int)rc : 0;
}

/* A duplicate id takes precedence over a failed guard, and a unique key conflict over a full
 * queue. */
static int push_with_checks(mysql_store *store, const push_params *p, jobq_push *item)
{
    const mysql_quota *quota = find_quota(p, item->queue);
    const bool fits = !quota || quota->left > 0;
    bool resolved = false;
    int rc = 1;

    if (item->guard && item->result == JOBQ_EEXISTS)
        return 0;
    if (item->guard)
        rc = jobq__mysql_evaluate_guard(store, item->guard);
    if (rc <= 0) {
        item->result = JOBQ_EGUARD;
        return rc;
    }
    if (item->on_duplicate == JOBQ_DUPLICATE_REPLACE && item->unique.p)
        return push_replacing(store, item, fits);
    if (fits)
        return push_one(store, item);
    item->result = JOBQ_EFULL;
    return find_conflict(store, item, &resolved);
}

static int push_some(mysql_store *store, const push_params *p, size_t done, size_t *n_out)
{
    jobq_push *items = p->items + done;
    int rc = 0;

    *n_out = 1;
    if (bytes_of(items) > jobq__mysql_row_limit(store)) {
        if (reject_oversized(store, items) < 0 && p->n == 1)
            rc = JOBQ_ELIMIT; /* a single push reports the detailed message */
    } else if (needs_single_push(p, items, p->n - done)) {
        rc = push_with_checks(store, p, items);
    } else {
        *n_out = chunk_size(store, p, items, p->n - done);
        rc = push_chunk(store, items, *n_out);
    }
    if (rc == 0)
        charge_quotas(p, items, *n_out);
    return rc;
}

static int push_all(mysql_store *store, const push_params *p)
{
    int rc = 0;

    for (size_t done = 0, n; done < p->n && rc == 0; done += n)
        rc = push_some(store, p, done, &n);
    for (size_t i = 0; i < p->quota_count && rc == 0; i++)
        rc = jobq__mysql_add_size_delta(store, &p->quotas[i]);
    return rc;
}

/* ---- before the transaction ------------------------------------------------------------------ */

static int add_quota(mysql_store *store, push_params *p, jobq_slice queue)
{
    mysql_quota *quota;

    if (find_quota(p, queue))
        return 0;
    if (p->quota_count == p->quotas_allocated) {
        const size_t size = p->quotas_allocated ? p->quotas_allocated * 2 : 4;
        mysql_quota *grown = jobq__realloc(p->quotas, size * sizeof(*grown));

        if (!grown)
            return jobq__error_nomem();
        p->quotas = grown;
        p->quotas_allocated = size;
    }
    quota = &p->quotas[p->quota_count++];
    *quota = (mysql_quota){.queue = queue};
    return jobq__mysql_read_quota(store, (int64_t)p->n, quota);
}

/* Reads capacities and checks the ids of guarded items. This precedes the transaction, because with
 * a guard it is serializable and locks everything that it reads. */
static int prepare(mysql_store *store, push_params *p, bool *needs_transaction, bool *guarded)
{
    int rc = 0;

    p->quota_count = 0;
    for (size_t i = 0; i < p->n && rc == 0; i++) {
        jobq_push *item = &p->items[i];
        bool found = false;

        item->result = 0;
        *guarded |= item->guard != NULL;
        if (item->guard && !item->fresh_id)
            rc = jobq__mysql_check_duplicate_id(store, item, &found);
        if (rc == 0 && jobq__mysql_is_limited(store, item->queue))
            rc = add_quota(store, p, item->queue);
    }
    *needs_transaction = p->n > 1 || p->quota_count > 0 || *guarded;
    return rc;
}

static int push(mysql_store *store, void *payload)
{
    push_params *p = payload;
    bool needs_transaction = false, guarded = false;
    int rc = prepare(store, p, &needs_transaction, &guarded);

    /* The rows that a guard reads must not change until the job is stored. */
    if (rc == 0 && guarded)
        rc = jobq__mysql_query(store, "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE");
    if (rc == 0 && needs_transaction)
        rc = jobq__mysql_begin(store);
    return rc ? rc : push_all(store, p);
}

int jobq__mysql_push_failure_hook(mysql_store *store, const jobq_push *hook)
{
    jobq_push item;
    const push_params p = {.items = &item, .n = 1};
    int rc;

    if (!hook)
        return 0;
    item = *hook;
    rc = push_all(store, &p);
    if (rc == 0)
        jobq__error_clear(); /* a duplicate hook is not an error */
    return rc;
}

int jobq__mysql_push(void *handle, jobq_push *items, size_t n)
{
    push_params p = {.items = items, .n = n};
    int rc = jobq__mysql_run_operation(handle, MYSQL_REPORT_UNKNOWN, push, &p);

    for (size_t i = 0; i < p.quota_count && rc == 0; i++)
        if (p.quotas[i].needs_compaction)
            jobq__mysql_compact_deltas(handle, p.quotas[i].queue);
    jobq__free(p.quotas);
    if (rc == 0)
        jobq__error_clear(); /* rejections are reported in the items' results */
    return rc;
}
