/* SPDX-License-Identifier: MIT
 *
 * Handles a push whose id or unique key is in use, and passes released keys to their successors.
 */
#include <string.h>
#include <time.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/coordinator/journal.sql.inc"
#include "driver/mysql/sql/queries/jobs/unique.sql.inc"
#include "util/rng.h"

enum { MAX_LOOKUPS = 8 };

/* The owner or the successor of a unique key. */
typedef struct {
    int64_t seq; /* 0 = no such job */
    int64_t ready_for_ms;
    bool is_reserved, has_group, has_attachments;
    char id[JOBQ_ID_SIZE];
} keyed_job;

/* ---- conflicts ------------------------------------------------------------------------------- */

/* The cases are:
 *
 *     another job has                       what happens                 item->result
 *     the id                                the item is rejected         JOBQ_EEXISTS
 *     the id, but its retention has ended   that job is deleted          not set yet
 *     the unique key                        the item is rejected         JOBQ_PUSH_CONFLICT
 *     the key, but is ending                the item is its successor    JOBQ_PUSH_STORED
 *     the key, and on_duplicate=replace     the item replaces that job   JOBQ_PUSH_REPLACED
 *
 * As a return value, JOBQ_EEXISTS means that an INSERT has hit either unique index. */

/* The journal entry and the DELETE need a transaction, which is started and committed here if none
 * is open. */
static int delete_expired_job(mysql_store *store, int64_t seq, bool uses_journal)
{
    const bool own_transaction = uses_journal && !store->in_transaction;
    int rc = own_transaction ? jobq__mysql_begin(store) : 0;

    if (rc == 0 && uses_journal)
        rc = jobq__mysql_journal_expiries(store, &seq, 1);
    rc = rc ? rc : jobq__mysql_run(store, SQL_EXPIRED_JOB_DELETE, ARGS(int_arg(seq)));
    return rc == 0 && own_transaction ? jobq__mysql_commit(store) : rc;
}

/* If the item's id is in use, sets its result to JOBQ_EEXISTS and returns 1. If the id belongs to a
 * finished job whose retention has ended, deletes that job instead. */
static int reject_or_free_id(mysql_store *store, jobq_push *item)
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

/* ---- replacing ------------------------------------------------------------------------------- */

/* An owner that is still waiting is overwritten. If it has started, that is, it is reserved or has
 * attachments, the push creates or overwrites its successor instead.
 *
 * The owner's has_successor column tells the transaction that ends it to pass the key on. The
 * owner's row is always locked before the successor's. */

static bool has_started(const keyed_job *job)
{
    return job->is_reserved || job->has_attachments;
}

/* Looks up the owner and the successor of the item's key. It locks nothing, because locks taken
 * through the index on the unique key could deadlock with other transactions. */
static int find_keyed_jobs(mysql_store *store, const jobq_push *item, keyed_job *owner,
                           keyed_job *successor)
{
    enum { SEQ, KEY_STATE, STATE_OR_WORKER, ID, HAS_GROUP, HAS_ATTACHMENTS, READY_FOR };
    jobq__sql_rows *rows;
    const int rc = jobq__mysql_select(store, SQL_KEY_JOBS_GET,
                                      ARGS(bytes_arg(item->queue), bytes_arg(item->unique)), &rows);

    while (rc == 0 && rows->next(rows)) {
        keyed_job *job = rows->integer(rows, KEY_STATE) == SQL_KEY_OWNER ? owner : successor;

        job->seq = rows->integer(rows, SEQ);
        job->is_reserved = rows->integer(rows, STATE_OR_WORKER) >= SQL_FIRST_WORKER;
        job->has_group = rows->integer(rows, HAS_GROUP);
        job->has_attachments = rows->integer(rows, HAS_ATTACHMENTS);
        job->ready_for_ms = rows->integer(rows, READY_FOR);
        jobq__mysql_read_string(rows, ID, job->id, sizeof(job->id));
    }
    return rc;
}

static int request_retry(mysql_store *store)
{
    store->should_retry = true;
    return jobq__error_set_driver(JOBQ_EBUSY, JOBQ__RETRYABLE, "mysql", 0,
                                  "mysql: too many concurrent changes to the unique key");
}

/* Sleeps briefly before a ready job is replaced. A replacement locks the job's row, and workers
 * skip locked rows, so a job that is replaced continuously might never be reserved. The sleep gives
 * workers a chance, and grows over time: a job that has been ready for 80 ms gets up to 10 ms. */
static void yield_to_workers(const mysql_store *store, const keyed_job *job)
{
    enum { MAX_YIELD_MS = 20, YIELD_DIVISOR = 8 };
    const int64_t max_ms = jobq__min(job->ready_for_ms / YIELD_DIVISOR, MAX_YIELD_MS);

    if (max_ms > 1 && !store->in_transaction)
        nanosleep(&(struct timespec){0, (long)(jobq__rng_unit() * (double)max_ms * 1e6)}, NULL);
}

/* For a job that has or gets a group. Returns 1, 0 if no row matched, or an error. */
static int update_with_journal(mysql_store *store, int64_t seq, const char *sql,
                               const mysql_arg *args)
{
    mysql_journal_job job;
    jobq__sql_rows *row = NULL;
    int rc = jobq__mysql_begin(store);

    if (rc == 0)
        rc =
            jobq__mysql_select_row(store, SQL_JOURNAL_JOBS_LOCK, ARGS(int_list_arg(&seq, 1)), &row);
    if (rc <= 0)
        return rc;
    rc = jobq__mysql_read_journal_job(store, row, 0, &job);
    rc = rc ? rc : jobq__mysql_run(store, sql, args);
    if (rc < 0 || store->matched_rows == 0)
        return rc;
    jobq__mysql_journal_end_admission(store, &job);
    rc = jobq__mysql_journal_if_blocked(store, &job.id, 1);
    return rc < 0 ? rc : 1;
}

static int update_without_journal(mysql_store *store, const char *sql, const mysql_arg *args)
{
    int rc;

    store->in_doubt = !store->in_transaction;
    rc = jobq__mysql_run(store, sql, args);
    store->in_doubt = false;
    return rc < 0 ? rc : store->matched_rows > 0;
}

/* Runs `sql`, an UPDATE that gives `job` the item's payload and options. Returns 1, 0 if the job
 * has changed since the lookup, or an error. */
static int update_job(mysql_store *store, const jobq_push *item, const keyed_job *job,
                      const char *sql)
{
    const bool uses_journal = job->has_group || item->group.p;
    const mysql_arg *args = ARGS(
        int_arg(job->seq), bytes_arg(item->name), int_arg(item->version),
        int_arg(jobq__sql_rank(item->priority)), bytes_arg(item->header), bytes_arg(item->body),
        int_arg(item->at_ms), int_arg(item->delay_ms > 0 ? item->delay_ms : 0),
        int_arg(item->max_wait_ms), bytes_arg(item->group), int_arg(uses_journal),
        int_arg(job->has_attachments), int_arg(item->tracked), bytes_arg(item->queue));

    return uses_journal ? update_with_journal(store, job->seq, sql, args)
                        : update_without_journal(store, sql, args);
}

static int update_job_and_delete_attachments(mysql_store *store, const jobq_push *item,
                                             const keyed_job *job, const char *sql)
{
    int rc = jobq__mysql_begin(store);

    if (rc < 0)
        return rc;
    rc = update_job(store, item, job, sql);
    if (rc <= 0)
        return rc;
    rc = jobq__mysql_delete_attachments(store, job->seq);
    return rc < 0 ? rc : 1;
}

/* Replaces `job` with the item. Returns 1 if item->result is final, 0 if a concurrent change
 * requires another lookup, or an error. */
static int overwrite(mysql_store *store, jobq_push *item, const keyed_job *job, const char *sql)
{
    int rc;

    yield_to_workers(store, job);
    rc = job->has_attachments ? update_job_and_delete_attachments(store, item, job, sql)
                              : update_job(store, item, job, sql);
    if (rc <= 0)
        return rc;
    memcpy(item->key_owner, job->id, sizeof(item->key_owner));
    item->result = JOBQ_PUSH_REPLACED;
    return 1;
}

/* Begins a transaction and locks the owner, so that it cannot end before its successor is stored.
 * Returns 1, 0 if the job has released the key or is waiting again since the lookup, or an
 * error. */
static int lock_started_owner(mysql_store *store, int64_t seq, jobq_slice queue)
{
    int64_t is_started_owner = 0;
    int rc = jobq__mysql_begin(store);

    if (rc == 0)
        rc = jobq__mysql_select_ints(store, SQL_KEY_OWNER_LOCK,
                                     ARGS(int_arg(seq), bytes_arg(queue)), &is_started_owner, 1);
    return rc < 0 ? rc : is_started_owner != 0;
}

/* Returns 1 if item->result is final, 0 if a concurrent change requires another lookup, or an
 * error. */
static int add_successor(mysql_store *store, jobq_push *item, int64_t owner_seq, bool has_room)
{
    mysql_arg args[MYSQL_JOB_ARG_COUNT + 1] = {[MYSQL_JOB_ARG_COUNT] = {.type = ARG_END}};
    int rc;

    if (!has_room) { /* unlike overwriting, adding a job needs room in the queue */
        item->result = JOBQ_EFULL;
        return 1;
    }
    rc = lock_started_owner(store, owner_seq, item->queue);
    if (rc <= 0)
        return rc;

    jobq__mysql_job_args(store, item, args);
    rc = jobq__mysql_run(store, SQL_INSERT_SUCCESSOR, args);
    /* A concurrent push has stored the same id or another successor. If the id is in use, the item
     * is rejected. Otherwise the lookup is repeated. */
    if (rc == JOBQ_EEXISTS)
        return reject_or_free_id(store, item);
    if (rc < 0)
        return jobq__mysql_handle_insert_error(store, rc);
    rc = jobq__mysql_run(store, SQL_KEY_OWNER_FLAG_SUCCESSOR, ARGS(int_arg(owner_seq)));
    if (rc < 0)
        return rc;
    memcpy(item->key_owner, item->id.p, item->id.n);
    item->key_owner[item->id.n] = '\0';
    item->result =
        item->on_duplicate == JOBQ_DUPLICATE_REPLACE ? JOBQ_PUSH_REPLACED : JOBQ_PUSH_STORED;
    return 1;
}

/* Returns 1 after setting item->result, 0 if the key is free and the caller must insert the job, or
 * an error. The lookup is repeated if the jobs change before they are written.
 * With JOBQ_PUSH_REPLACED, item->key_owner is the id of the job that now has the item's payload,
 * even if that is a successor. */
static int replace_job(mysql_store *store, jobq_push *item, bool has_room)
{
    int rc = 0;

    for (int i = 0; i < MAX_LOOKUPS && rc == 0; i++) {
        keyed_job owner = {0}, successor = {0};

        rc = find_keyed_jobs(store, item, &owner, &successor);
        if (rc < 0 || (!successor.seq && !owner.seq))
            return rc;
        if (successor.seq)
            rc = overwrite(store, item, &successor, SQL_SUCCESSOR_REPLACE);
        else if (has_started(&owner))
            rc = add_successor(store, item, owner.seq, has_room);
        else
            rc = overwrite(store, item, &owner, SQL_KEY_OWNER_REPLACE);
    }
    return rc ? rc : request_retry(store);
}

/* Returns 1 if the item now has its result, 0 if no job owns the key, or an error. */
static int reject_or_replace(mysql_store *store, jobq_push *item, bool id_may_exist, bool has_room)
{
    const int rejected = id_may_exist ? reject_or_free_id(store, item) : 0;

    return rejected != 0 ? rejected : replace_job(store, item, has_room);
}

/* Replaces the job that owns the item's unique key, or inserts the item if the key is free. Returns
 * 0 once the item has its result. If the INSERT finds the id or key taken after all, as by a
 * concurrent push, the loop looks them up again.
 *
 * `has_room` is false if the queue has reached its capacity. The item can then still overwrite a
 * waiting job, but cannot be added as a new one. */
int jobq__mysql_push_replacing(mysql_store *store, jobq_push *item, bool has_room)
{
    int rc = JOBQ_EEXISTS;

    for (int attempt = 0; attempt < MYSQL_MAX_CONFLICT_ATTEMPTS && rc == JOBQ_EEXISTS; attempt++) {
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
        rc = jobq__mysql_insert_jobs(store, item, 1);
    }
    return rc;
}

/* ---- keeping --------------------------------------------------------------------------------- */

/* For a key whose owner is ending. Returns 1 after setting item->result, 0 if the jobs have changed
 * since the lookup, or an error. */
static int keep_or_add_successor(mysql_store *store, jobq_push *item, bool has_room)
{
    keyed_job owner = {0}, successor = {0};
    const int rc = find_keyed_jobs(store, item, &owner, &successor);

    /* item->key_owner is the ending job. It may have passed the key on in the meantime. */
    if (rc < 0 || strcmp(owner.id, item->key_owner) != 0)
        return rc;
    if (!successor.seq)
        return add_successor(store, item, owner.seq, has_room);
    memcpy(item->key_owner, successor.id, sizeof(item->key_owner));
    item->result = JOBQ_PUSH_CONFLICT;
    return 1;
}

int jobq__mysql_resolve_conflict(mysql_store *store, jobq_push *item, bool has_room)
{
    enum { ID, IS_ENDING };
    jobq__sql_rows *row;
    int rc = reject_or_free_id(store, item);

    if (rc != 0 || !item->unique.p)
        return rc;
    rc = jobq__mysql_select_row(store, SQL_KEY_OWNER_GET,
                                ARGS(bytes_arg(item->queue), bytes_arg(item->unique)), &row);
    if (rc <= 0)
        return rc;
    jobq__mysql_read_string(row, ID, item->key_owner, sizeof(item->key_owner));
    if (row->integer(row, IS_ENDING))
        return keep_or_add_successor(store, item, has_room);
    item->result = JOBQ_PUSH_CONFLICT;
    return 1;
}

/* ---- passing a key on ------------------------------------------------------------------------ */

/* The first UPDATE matches only a job without a group. For any other, it is repeated in a
 * transaction that also writes the journal entry. The enclosing operation commits that. */
static int promote_successor(mysql_store *store, int64_t seq, jobq_slice id)
{
    int rc = jobq__mysql_run(store, SQL_SUCCESSOR_PROMOTE,
                             ARGS(int_arg(seq), int_arg(/* uses_journal */ false)));

    if (rc < 0 || store->matched_rows > 0)
        return rc;
    rc = jobq__mysql_begin(store);
    if (rc == 0)
        rc = jobq__mysql_run(store, SQL_SUCCESSOR_PROMOTE,
                             ARGS(int_arg(seq), int_arg(/* uses_journal */ true)));
    return rc < 0 || store->matched_rows == 0 ? rc : jobq__mysql_journal_if_blocked(store, &id, 1);
}

int jobq__mysql_pass_key(mysql_store *store, jobq_slice queue, jobq_slice key, int64_t *next_due)
{
    enum { SEQ, AVAILABLE_AT, ID };
    jobq_slice id;
    jobq__sql_rows *row;
    const int rc = jobq__mysql_select_row(store, SQL_SUCCESSOR_GET,
                                          ARGS(bytes_arg(queue), bytes_arg(key)), &row);

    if (rc <= 0)
        return rc;
    if (next_due)
        jobq__keep_earliest(next_due, row->integer(row, AVAILABLE_AT));
    if (!row->copy(row, ID, &store->scratch, &id))
        return jobq__error_nomem();
    return promote_successor(store, row->integer(row, SEQ), id);
}

/* JOBQ_EEXISTS means that a new job has taken the key in the meantime. */
static int pass_ownerless_keys(mysql_store *store, void *unused)
{
    enum { QUEUE, KEY };
    jobq__sql_rows *rows;
    int rc = jobq__mysql_select(store, SQL_SUCCESSORS_WITHOUT_OWNER, NULL, &rows);

    (void)unused;
    while ((rc == 0 || rc == JOBQ_EEXISTS) && rows->next(rows)) {
        jobq_slice queue, key;

        if (!rows->copy(rows, QUEUE, &store->scratch, &queue) ||
            !rows->copy(rows, KEY, &store->scratch, &key))
            return jobq__error_nomem();
        rc = jobq__mysql_pass_key(store, queue, key, NULL);
    }
    return rc;
}

void jobq__mysql_repair_successors(mysql_store *store)
{
    jobq__mysql_run_operation(store, MYSQL_AUTOCOMMIT, pass_ownerless_keys, NULL);
    jobq__error_clear();
}
