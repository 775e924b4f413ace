/* SPDX-License-Identifier: MIT
 *
 * Pushes that replace the owner of a unique key. If the owner is reserved, the new job becomes its
 * successor and receives the key when the owner releases it. The owner's has_successor column tells
 * the settling transaction to pass the key on. The owner's row is always locked before the
 * successor's.
 */
#include <time.h>

#include "driver/mysql/mysql.h"
#include "driver/retention_flags.h"
#include "util/error.h"
#include "util/rng.h"

/* The last column is how long the job has been ready. */
#define JOBS_WITH_KEY                                                            \
    "SELECT seq, key_state, state_or_worker, id, enqueued_at, "                  \
    "IF(state_or_worker<>5 AND state_or_worker<16, " NOW_MS "-available_at, 0) " \
    "FROM jobqueue_job FORCE INDEX (jobqueue_job_unique) "                       \
    "WHERE queue=?1 AND unique_key=?2 AND key_state IN (1, 2) ORDER BY key_state"
#define LOCK "SELECT state_or_worker FROM jobqueue_job WHERE seq=?1 AND key_state=1 FOR UPDATE"
/* ?7 due time, ?8 delay, ?9 maximum wait after the original push */
#define DUE                                                    \
    "GREATEST(" NOW_MS ", LEAST(IF(?7>0, ?7, " NOW_MS "+?8), " \
    "IF(?9>0, enqueued_at+?9, " DUE_DONE ")))"
#define HEADER MERGED_HEADER("CAST(?5 AS BINARY)")
#define REPLACE                                                         \
    "UPDATE jobqueue_job FORCE INDEX (PRIMARY) "                        \
    "SET name=?2, version=?3, ranking=?4, header=" HEADER ", body=?6, " \
    "available_at=" DUE ", " RESET_JOB
#define ALIAS_ADD                                                                               \
    "INSERT INTO jobqueue_job SET id=?1, queue=?2, name=?3, version=?4, ranking=?5, " RESET_JOB \
    ", " ALIAS("?6", "?a", DUE, "?b")
/* Makes the job ready or delayed, depending on its due time. */
#define SET_WAITING_STATE                                 \
    "state_or_worker=IF(available_at>" NOW_MS ", 2, 0), " \
    "due=IF(available_at>" NOW_MS ", available_at, NULL) "
/* These match nothing if the job's state has changed since the lookup. */
#define REPLACE_SUCCESSOR REPLACE " WHERE seq=?1 AND key_state=2"
#define REPLACE_WAITING \
    REPLACE ", " SET_WAITING_STATE "WHERE seq=?1 AND key_state=1 AND state_or_worker<3"
/* Like any other push, this fails if the cached capacities are stale. */
#define ADD_SUCCESSOR                                                                           \
    "INSERT INTO jobqueue_job(id, queue, name, version, ranking, unique_key, header, body, "    \
    "key_state, enqueued_at, deadline_base, available_at, state_or_worker) VALUES(?1, ?2, ?3, " \
    "?4, ?5, ?6, ?7, ?8, 2, " NOW_MS ", enqueued_at, "                                          \
    "GREATEST(enqueued_at, IF(?9>0, ?9, enqueued_at+?a)), "                                     \
    "IF(" CAPACITY_VERSION "=?b, 5, NULL))"
#define MARK "UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET has_successor=1 WHERE seq=?1"
#define FIND_SUCCESSOR                                                              \
    "SELECT seq, available_at FROM jobqueue_job FORCE INDEX (jobqueue_job_unique) " \
    "WHERE queue=?1 AND unique_key=?2 AND key_state=2"
#define PASS                                                                        \
    "UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET key_state=1, " SET_WAITING_STATE \
    "WHERE seq=?1 AND key_state=2"
#define ORPHANS                                                                                \
    "SELECT f.queue, f.unique_key FROM jobqueue_job f FORCE INDEX (jobqueue_job_state) WHERE " \
    "f.state_or_worker=5 AND (SELECT 1 FROM jobqueue_job h FORCE INDEX (jobqueue_job_unique) " \
    "WHERE h.queue=f.queue AND h.unique_key=f.unique_key AND h.key_state=1) IS NULL LIMIT 32"

enum { MAX_LOOKUPS = 8, ORPHANS_MAX = 32, MAX_YIELD_MS = 20 };

typedef struct {
    int64_t seq, state, enqueued_at_ms, overdue_ms; /* seq 0 = no such job */
    char id[129];
} keyed_job;

/* Reads without locking, because locking through this index would break the lock order. */
static int find_keyed_jobs(mysql_store *store, const jobq_push *item, keyed_job *owner,
                           keyed_job *successor)
{
    const mysql_arg args[] = {bytes_arg(item->queue), bytes_arg(item->unique)};
    mysql_statement *rows = NULL;
    int rc = jobq__mysql_select(store, JOBS_WITH_KEY, args, &rows);

    owner->seq = successor->seq = 0;
    while (rc == 0 && jobq__mysql_next_row(rows)) {
        keyed_job *k = jobq__mysql_number(rows, 1) == 1 ? owner : successor;
        size_t n = jobq__mysql_length(rows, 3);

        n = n < sizeof(k->id) ? n : sizeof(k->id) - 1;
        jobq__mysql_read(rows, 3, k->id, n);
        k->id[n] = '\0';
        k->seq = jobq__mysql_number(rows, 0);
        k->state = jobq__mysql_number(rows, 2);
        k->enqueued_at_ms = jobq__mysql_number(rows, 4);
        k->overdue_ms = jobq__mysql_number(rows, 5);
    }
    jobq__mysql_free_rows(rows);
    return rc;
}

static int request_retry(mysql_store *store)
{
    store->transient = true;
    return jobq__error_set_driver(JOBQ_EBUSY, JOBQ__RETRYABLE, "mysql", 0,
                                  "mysql: the unique key changes hands all the time");
}

/* Reservations skip locked rows, so continuous replacement could starve a job. The pause before
 * replacing it grows with the time that the job has been ready. */
static void yield_to_workers(const mysql_store *store, const keyed_job *k)
{
    const int64_t max_ms = k->overdue_ms / 8 < MAX_YIELD_MS ? k->overdue_ms / 8 : MAX_YIELD_MS;
    const struct timespec span = {0, (long)(jobq__rng_unit() * (double)max_ms * 1e6)};

    if (max_ms > 1 && !store->in_transaction)
        nanosleep(&span, NULL);
}

/* If a concurrent push has stored the same id, the operation restarts and then finds the
 * duplicate. */
static int64_t add_alias(mysql_store *store, const jobq_push *item, const keyed_job *k,
                         int64_t remember_ms)
{
    const mysql_arg args[] = {bytes_arg(item->id),
                              bytes_arg(item->queue),
                              bytes_arg(item->name),
                              number_arg(item->version),
                              number_arg(JOBQ__TOP_PRIORITY - item->priority),
                              bytes_arg(jobq__slice_text(k->id)),
                              number_arg(item->at_ms),
                              number_arg(item->delay_ms > 0 ? item->delay_ms : 0),
                              number_arg(item->max_wait_ms),
                              number_arg(k->enqueued_at_ms),
                              number_arg(remember_ms)};
    const int64_t rc = jobq__mysql_run(store, ALIAS_ADD, args);

    return rc == JOBQ_EEXISTS ? request_retry(store) : rc;
}

/* Returns 1 if the job was replaced, 0 if its state has changed, or an error. */
static int rewrite(mysql_store *store, jobq_push *item, const keyed_job *k, const char *sql)
{
    const mysql_arg args[] = {
        number_arg(k->seq),           bytes_arg(item->name),
        number_arg(item->version),    number_arg(JOBQ__TOP_PRIORITY - item->priority),
        bytes_arg(item->header),      bytes_arg(item->body),
        number_arg(item->at_ms),      number_arg(item->delay_ms > 0 ? item->delay_ms : 0),
        number_arg(item->max_wait_ms)};
    const int64_t remember_ms = jobq__retention_dedup_ms(item->header);
    int64_t rc;

    yield_to_workers(store, k);
    if (remember_ms > 0 && !store->in_transaction && (rc = jobq__mysql_begin(store)) < 0)
        return (int)rc;
    store->in_doubt = !store->in_transaction;
    rc = jobq__mysql_run(store, sql, args);
    store->in_doubt = false;
    if (rc > 0 && remember_ms > 0)
        rc = add_alias(store, item, k, remember_ms);
    if (rc <= 0)
        return (int)rc;
    memcpy(item->key_owner, k->id, sizeof(item->key_owner));
    item->result = 2;
    return 1;
}

/* Keeps the owner from being settled until its successor is stored. Returns 1 if it is still
 * reserved. */
static int lock_owner(mysql_store *store, const keyed_job *k)
{
    const mysql_arg seq = number_arg(k->seq);
    int64_t state = 0;
    bool found = false;
    int rc = store->in_transaction ? 0 : jobq__mysql_begin(store);

    rc = rc ? rc : jobq__mysql_select_int(store, LOCK, &seq, &found, &state);
    return rc ? rc : found && state >= MIN_WORKER_KEY;
}

/* Distinguishes a concurrent push of the same id (1) from a concurrent successor (0). */
static int id_exists(mysql_store *store, jobq_push *item)
{
    bool found = false;
    const int rc = jobq__mysql_check_duplicate_id(store, item, &found);

    return rc ? rc : found;
}

/* Returns 1 if the item has its result, 0 to repeat the lookup, or an error. */
static int add_successor(mysql_store *store, jobq_push *item, const keyed_job *owner, bool fits)
{
    mysql_arg args[MYSQL_ITEM_ARGS + 3];
    const mysql_arg seq = number_arg(owner->seq);
    int64_t rc;

    jobq__mysql_item_args(args, item);
    args[MYSQL_ITEM_ARGS] = number_arg(item->at_ms);
    args[MYSQL_ITEM_ARGS + 1] = number_arg(item->delay_ms > 0 ? item->delay_ms : 0);
    args[MYSQL_ITEM_ARGS + 2] = number_arg(store->limits.generation);
    item->result = JOBQ_EFULL;
    if (!fits)
        return 1;
    rc = lock_owner(store, owner);
    if (rc <= 0)
        return (int)rc;
    rc = jobq__mysql_run(store, ADD_SUCCESSOR, args);
    if (rc == JOBQ_EEXISTS)
        return id_exists(store, item);
    if (rc < 0)
        return (int)jobq__mysql_handle_insert_error(store, rc);
    rc = jobq__mysql_run(store, MARK, &seq);
    if (rc < 0)
        return (int)rc;
    memcpy(item->key_owner, item->id.p, item->id.n);
    item->key_owner[item->id.n] = '\0';
    item->result = 2;
    return 1;
}

int jobq__mysql_replace(mysql_store *store, jobq_push *item, bool fits, bool *resolved_out)
{
    keyed_job owner = {0}, successor = {0};
    int rc = 0;

    *resolved_out = false;
    for (int i = 0; i < MAX_LOOKUPS && rc == 0; i++) {
        rc = find_keyed_jobs(store, item, &owner, &successor);
        if (rc < 0 || (!successor.seq && !owner.seq))
            return rc;
        if (successor.seq)
            rc = rewrite(store, item, &successor, REPLACE_SUCCESSOR);
        else if (owner.state >= MIN_WORKER_KEY)
            rc = add_successor(store, item, &owner, fits);
        else
            rc = rewrite(store, item, &owner, REPLACE_WAITING);
    }
    *resolved_out = rc > 0;
    if (rc == 0)
        return request_retry(store);
    return rc < 0 ? rc : 0;
}

int jobq__mysql_pass_key(mysql_store *store, jobq_slice queue, jobq_slice key, int64_t *due)
{
    const mysql_arg args[] = {bytes_arg(queue), bytes_arg(key)};
    mysql_statement *rows = NULL;
    mysql_arg seq = number_arg(0);
    int64_t at_ms = 0, rc = jobq__mysql_select(store, FIND_SUCCESSOR, args, &rows);

    if (rc == 0 && jobq__mysql_next_row(rows)) {
        seq.number = jobq__mysql_number(rows, 0);
        at_ms = jobq__mysql_number(rows, 1);
    }
    jobq__mysql_free_rows(rows);
    if (rc < 0 || seq.number == 0)
        return (int)rc;
    if (*due == 0 || at_ms < *due)
        *due = at_ms;
    rc = jobq__mysql_run(store, PASS, &seq);
    return rc < 0 ? (int)rc : 0;
}

typedef struct {
    jobq_batch strings;
    jobq_slice queues[ORPHANS_MAX], keys[ORPHANS_MAX];
    size_t count;
} orphans;

static int find_orphans(mysql_store *store, void *payload)
{
    orphans *o = payload;
    mysql_statement *rows = NULL;
    int rc = jobq__mysql_select(store, ORPHANS, NULL, &rows);

    o->count = 0;
    for (; rc == 0 && o->count < ORPHANS_MAX && jobq__mysql_next_row(rows); o->count++)
        if (!jobq__mysql_copy(rows, 0, &o->strings, &o->queues[o->count]) ||
            !jobq__mysql_copy(rows, 1, &o->strings, &o->keys[o->count]))
            rc = jobq__error_nomem();
    jobq__mysql_free_rows(rows);
    return rc;
}

/* JOBQ_EEXISTS means that a new job has taken the key in the meantime. */
static int pass_orphaned_keys(mysql_store *store, void *payload)
{
    const orphans *o = payload;
    int64_t ignored = 0;
    int rc = 0;

    for (size_t i = 0; i < o->count && (rc == 0 || rc == JOBQ_EEXISTS); i++)
        rc = jobq__mysql_pass_key(store, o->queues[i], o->keys[i], &ignored);
    return rc;
}

void jobq__mysql_repair_successors(mysql_store *store)
{
    orphans o = {.count = 0};

    if (jobq__mysql_run_operation(store, 0, find_orphans, &o) == 0 && o.count)
        jobq__mysql_run_operation(store, 0, pass_orphaned_keys, &o);
    jobq__error_clear();
    jobq__batch_free(&o.strings);
}
