/* SPDX-License-Identifier: MIT
 *
 * The two ends of a round: taking a queue's claim and reading its keys and journal, and committing
 * the changes in one transaction.
 */
#include "driver/sqlite/sql/queries/coordinator/kv.sql.inc"
#include "driver/sqlite/sqlite.h"

typedef struct {
    int64_t id;         /* 0: the queue has no row */
    int64_t claim;      /* the token; 0 = none */
    int64_t wake_at_ms; /* when the coordinator asked to run again; 0 = never */
    jobq_queue_status status;
} queue_state;

/* ---- a queue's status ------------------------------------------------------------------------ */

static int read_queue_state(sqlite_store *store, jobq_slice name, bool create, int64_t now_ms,
                            queue_state *queue)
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
        queue_state queue;
        const int rc = read_queue_state(store, exchange->queues[i], /* create */ false,
                                        exchange->now_ms, &queue);

        if (rc < 0)
            return rc;
        exchange->status[i] = queue.status;
        if (has_enough && jobq__slice_equal(exchange->queues[i], exchange->out->last->queue))
            break;
    }
    return 0;
}

/* ---- reading --------------------------------------------------------------------------------- */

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

static bool must_wait_for_claim(const jobq_kv_read *params, const queue_state *queue)
{
    const bool is_claimed = queue->status.claimed_until_ms != 0; /* 0 once a claim has expired */

    return params->claim && is_claimed && !params->force;
}

/* Reads the queue's row, and sets params->now_ms and params->claim_refused. */
static int check_claim(sqlite_store *store, jobq_kv_read *params, bool create_queue,
                       queue_state *queue)
{
    int rc;

    params->now_ms = jobq__sqlite_clock_ms(store);
    rc = read_queue_state(store, params->queue, create_queue, params->now_ms, queue);
    params->claim_refused = must_wait_for_claim(params, queue);
    return rc;
}

static int claim_and_read(sqlite_store *store, jobq_kv_read *params)
{
    queue_state queue;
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
    queue_state queue;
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

/* ---- committing ------------------------------------------------------------------------------ */

/* A successor that has acquired its unique key stays delayed until the next maintenance, although
 * it is due. Only blocked jobs can be admitted, so a later job would overtake it. */
static int end_elapsed_delays(sqlite_store *store, int64_t now_ms)
{
    jobq_maintenance params = {.now_ms = now_ms, .limit = JOBQ_KV_MAX_ITEMS};
    int64_t due_ms;
    const int rc = jobq__sqlite_next_due(store, /* include_leases */ false, /* except_worker */ 0,
                                         now_ms, &due_ms);

    if (rc < 0 || due_ms == 0 || due_ms > now_ms)
        return rc;
    return jobq__sqlite_promote_due_jobs(store, &params);
}

/* Returns JOBQ_EFULL if must_fit is violated, so that the transaction is rolled back. */
static int push_jobs(sqlite_store *store, jobq_kv_commit *commit)
{
    int rc = jobq__sqlite_push_all(store, commit->pushes, commit->push_count, commit->now_ms);

    for (size_t i = 0; i < commit->push_count && rc == 0; i++)
        if (commit->must_fit && commit->pushes[i].result == JOBQ_EFULL) {
            commit->result = JOBQ_EFULL;
            return JOBQ_EFULL;
        }
    return rc;
}

static int apply_changes(sqlite_store *store, int64_t queue_id, jobq_kv_commit *commit)
{
    int rc = push_jobs(store, commit);

    for (size_t i = 0; i < commit->write_count && rc == 0; i++) {
        const jobq_kv *write = &commit->writes[i];

        rc = jobq__sqlite_execute(store, write->value.p ? SQL_SET_KEY : SQL_DELETE_KEY,
                                  ARGS(INTEGER(queue_id), BLOB(write->key), BLOB(write->value)));
    }
    rc = rc ? rc : jobq__sqlite_update_journal(store, queue_id, commit);

    for (size_t i = 0; i < commit->move_count && rc == 0; i++)
        rc = jobq__sqlite_move_to_lane(store, queue_id, &commit->moves[i]);
    for (size_t i = 0; i < commit->admission_count && rc == 0; i++)
        rc = jobq__sqlite_admit(store, queue_id, &commit->admissions[i], commit->now_ms);
    return rc;
}

static int release_claim(sqlite_store *store, int64_t queue_id, jobq_kv_commit *commit)
{
    queue_state after = {0};
    int rc = jobq__sqlite_execute(
        store, SQL_RELEASE_CLAIM,
        ARGS(INTEGER(queue_id), INTEGER(commit->wake_at_ms), INTEGER(commit->flags)));

    rc = rc ? rc
            : read_queue_state(store, commit->queue, /* create */ false, commit->now_ms, &after);
    commit->status = after.status;
    return rc;
}

/* The claim also counts as lost if commit->expected has changed. For example, the caller saw that a
 * batch's id was free, but an application has since used it in its own transaction, which needs no
 * claim. */
static int apply_unless_claim_lost(sqlite_store *store, jobq_kv_commit *commit)
{
    queue_state queue;
    int64_t expected_key_changed = 0;
    int rc;

    commit->now_ms = jobq__sqlite_clock_ms(store);
    /* Taking a claim has created the queue's row. A commit without one may be the queue's first
     * use. */
    rc =
        read_queue_state(store, commit->queue, /* create */ !commit->claim, commit->now_ms, &queue);
    if (rc == 0 && commit->expected.key.p)
        rc = jobq__sqlite_select_integer(
            store, SQL_KEY_HAS_CHANGED,
            ARGS(INTEGER(queue.id), BLOB(commit->expected.key), BLOB(commit->expected.value)),
            &expected_key_changed);
    if (rc < 0)
        return rc;
    if (expected_key_changed || (commit->claim && commit->claim != queue.claim)) {
        commit->result = JOBQ_COMMIT_CLAIM_LOST;
        return 0;
    }

    if (commit->admission_count > 0)
        rc = end_elapsed_delays(store, commit->now_ms);
    if (rc == 0)
        rc = apply_changes(store, queue.id, commit);
    if (rc == 0 && commit->claim)
        rc = release_claim(store, queue.id, commit);
    return rc;
}

/* Whether the commit does more than release the claim. Only then is it worth a sync to disk. */
static bool has_changes(const jobq_kv_commit *commit)
{
    const size_t journal_changes =
        commit->entry_count + commit->arrival_count + commit->message_count;
    const size_t job_changes = commit->push_count + commit->move_count + commit->admission_count;

    return commit->write_count + journal_changes + job_changes > 0;
}

/* A nearly full disk rejects new work. It must accept the commits that only advance stored work,
 * such as admitting a blocked job, or the queue could never drain. */
static bool adds_new_work(const jobq_kv_commit *commit)
{
    if (commit->helps_to_drain)
        return false;
    if (commit->must_fit) /* only new jobs have to fit into the queue */
        return true;
    return commit->claim == 0; /* not a round */
}

int jobq__sqlite_kv_commit(void *store, jobq_kv_commit *commit)
{
    int rc = jobq__sqlite_enter(store);

    if (rc < 0)
        return rc;
    commit->result = 0;
    rc = jobq__sqlite_begin_low_latency(store, /* sync */ has_changes(commit));
    rc = rc ? rc : apply_unless_claim_lost(store, commit);
    if (rc == 0 && adds_new_work(commit))
        rc = jobq__sqlite_require_disk_space(store);
    rc = jobq__sqlite_end_transaction(store, rc);
    /* A full queue (see push_jobs) is reported in commit->result, and not as an error. */
    return jobq__sqlite_leave(store, commit->result == JOBQ_EFULL ? 0 : rc);
}
