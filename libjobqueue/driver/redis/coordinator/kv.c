/* SPDX-License-Identifier: MIT
 *
 * Reads and commits the coordinator's data, with one call of kv_read.lua or kv_commit.lua. On a
 * Cluster, separate commands update the store-wide keys.
 */
#include "driver/redis/redis.h"
#include "util/error.h"

/* Positions in the reply of kv_read.lua, after the time, the wake-up time and the flags. */
enum { VALUES_INDEX = 3, RANGES_INDEX, ENTRIES_INDEX, ARRIVALS_INDEX, READ_REPLY_SIZE };

enum {
    COMMIT_FIXED_ARGS = 6,
    LIST_LENGTH_ARGS = 7,          /* seven lists, each preceded by its length */
    PUSH_ARGS = RDS_ITEM_ARGS + 1, /* the job, and ignore_capacity */
    ADMISSION_ARGS = 4
};

enum { PUSH_RESULTS_INDEX = 5, COMMIT_REPLY_SIZE }; /* positions in kv_commit.lua's reply */

/* ---- reading --------------------------------------------------------------------------------- */

static void add_read_script(rds_store *store, const jobq_kv_read *params)
{
    enum { READ_FIXED_ARGS = 8, RANGE_ARGS = 3 };
    rds_conn *conn = &store->conn;

    jobq__redis_begin_script(store, RDS_SCRIPT_KV_READ, &params->queue, 1,
                             READ_FIXED_ARGS + RANGE_ARGS * params->range_count +
                                 params->key_count);
    jobq__redis_add_int(conn, params->claim);
    jobq__redis_add_int(conn, params->claim_ms);
    jobq__redis_add_int(conn, params->force);
    jobq__redis_add_int(conn, (int64_t)params->max_entries);
    jobq__redis_add_int(conn, (int64_t)params->max_arrivals);
    jobq__redis_add_slice(conn, params->arrivals_after);
    jobq__redis_add_int(conn,
                        params->max_bytes < INT32_MAX ? (int64_t)params->max_bytes : INT32_MAX);
    jobq__redis_add_int(conn, (int64_t)params->range_count);
    for (size_t i = 0; i < params->range_count; i++) {
        jobq__redis_add_slice(conn, params->ranges[i].from);
        jobq__redis_add_slice(conn, params->ranges[i].to);
        jobq__redis_add_int(conn, (int64_t)params->ranges[i].limit);
    }
    for (size_t i = 0; i < params->key_count; i++)
        jobq__redis_add_slice(conn, params->keys[i].key);
}

/* A nil reply becomes an absent slice. */
static int copy_string(jobq_batch *out, const rds_reply *reply, jobq_slice *to)
{
    return jobq__batch_copy_slice(out, to, jobq__slice(reply->p, reply->n)) ? 0
                                                                            : jobq__error_nomem();
}

/* The reply tells whether more keys follow, and then has pairs of key and value. */
static int read_range(const rds_reply *reply, jobq_batch *out, jobq_kv_range *range)
{
    rds_iter iter = {reply, 0};
    int rc = 0;

    range->more = jobq__redis_next_int(&iter) != 0;
    range->count = reply->count > 0 ? (reply->count - 1) / 2 : 0;
    range->items = jobq_batch_alloc(out, range->count * sizeof(*range->items));
    if (!range->items)
        return jobq__error_nomem();
    for (size_t i = 0; i < range->count && rc == 0; i++) {
        rc = copy_string(out, reply->item[1 + 2 * i], &range->items[i].key);
        rc = rc ? rc : copy_string(out, reply->item[2 + 2 * i], &range->items[i].value);
    }
    return rc;
}

static int read_data(rds_store *store, const rds_reply *reply, jobq_kv_read *params)
{
    rds_reply *const *parts = reply->item;
    int rc = 0;

    if (reply->count != READ_REPLY_SIZE || parts[VALUES_INDEX]->count != params->key_count ||
        parts[RANGES_INDEX]->count != params->range_count)
        return jobq__redis_protocol_error(store);
    for (size_t i = 0; i < params->key_count && rc == 0; i++)
        rc = copy_string(params->out, parts[VALUES_INDEX]->item[i], &params->keys[i].value);
    for (size_t i = 0; i < params->range_count && rc == 0; i++)
        rc = read_range(parts[RANGES_INDEX]->item[i], params->out, &params->ranges[i]);
    return rc ? rc
              : jobq__redis_read_journal(store, parts[ENTRIES_INDEX], parts[ARRIVALS_INDEX],
                                         params);
}

int jobq__redis_kv_read(void *store, jobq_kv_read *params)
{
    rds_iter iter;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;

    add_read_script(store, params);
    /* If the reply is lost after the claim was taken, the claim simply expires. */
    rc = jobq__redis_call_array(store, &iter, RDS_IDEMPOTENT);
    if (rc != 0)
        return rc;

    params->now_ms = jobq__redis_next_int(&iter);
    /* If another process has the claim, the script reads nothing and returns only the time. */
    params->claim_refused = iter.array->count == 1;
    params->entry_count = params->arrival_count = 0;
    if (params->claim_refused)
        return 0;

    params->wake_at_ms = jobq__redis_next_int(&iter);
    params->flags = (uint8_t)jobq__redis_next_int(&iter);
    return read_data(store, iter.array, params);
}

/* ---- the arguments of a commit --------------------------------------------------------------- */

static size_t count_deletions(const jobq_kv_commit *commit)
{
    size_t count = 0;

    for (size_t i = 0; i < commit->write_count; i++)
        count += !commit->writes[i].value.p;
    return count;
}

/* Adds two lists, each preceded by its number of arguments: the keys to set with their values, and
 * the keys to delete (the writes without a value). */
static void add_writes(rds_conn *conn, const jobq_kv_commit *commit, size_t deletions)
{
    jobq__redis_add_int(conn, 2 * (int64_t)(commit->write_count - deletions));
    for (size_t i = 0; i < commit->write_count; i++)
        if (commit->writes[i].value.p) {
            jobq__redis_add_slice(conn, commit->writes[i].key);
            jobq__redis_add_slice(conn, commit->writes[i].value);
        }
    jobq__redis_add_int(conn, (int64_t)deletions);
    for (size_t i = 0; i < commit->write_count; i++)
        if (!commit->writes[i].value.p)
            jobq__redis_add_slice(conn, commit->writes[i].key);
}

static void add_little_endian(rds_store *store, uint64_t value)
{
    jobq__redis_write_le(jobq__redis_scratch(store), value, sizeof(value));
    jobq__redis_add_buf(&store->conn, &store->scratch);
}

static void add_admission(rds_store *store, const jobq_admission *admission)
{
    jobq__redis_add_slice(&store->conn, admission->group);
    jobq__redis_add_int(&store->conn, admission->count);
    jobq__redis_add_int(&store->conn, admission->flags);
    add_little_endian(store, (uint64_t)admission->mark);
}

static void add_move(rds_conn *conn, const jobq_move *move)
{
    /* The job as the coordinator saw it. The script skips the move if the job has changed. */
    jobq__redis_add_slice(conn, move->job->id);
    jobq__redis_add_slice(conn, move->job->lane);
    jobq__redis_add_int(conn, move->job->available_at_ms);
    jobq__redis_add_int(conn, move->job->admission);

    /* The destination. */
    jobq__redis_add_slice(conn, move->lane);
    jobq__redis_add_int(conn, move->available_at_ms);
    jobq__redis_add_int(conn, move->admission);
    jobq__redis_add_int(conn, move->goes_first);
}

static void add_messages(rds_conn *conn, const jobq_kv_commit *commit)
{
    jobq__redis_add_int(conn, (int64_t)commit->message_count);
    for (size_t i = 0; i < commit->message_count; i++)
        jobq__redis_add_slice(conn, commit->messages[i]);
}

static void add_pushes(rds_store *store, const jobq_kv_commit *commit)
{
    jobq__redis_add_int(&store->conn, PUSH_ARGS * (int64_t)commit->push_count);
    for (size_t i = 0; i < commit->push_count; i++) {
        jobq__redis_add_item(store, &commit->pushes[i], /* may_replace */ false);
        jobq__redis_add_int(&store->conn, commit->pushes[i].ignore_capacity);
    }
}

static size_t count_commit_args(const jobq_kv_commit *commit, size_t deletions)
{
    size_t count = COMMIT_FIXED_ARGS + LIST_LENGTH_ARGS;

    count += 2 * (commit->write_count - deletions); /* key, value */
    count += deletions;                             /* key */
    count += commit->entry_count;                   /* id of a processed journal entry */
    count += 2 * commit->arrival_count;             /* group, number of jobs */
    count += commit->message_count;
    count += PUSH_ARGS * commit->push_count;
    count += ADMISSION_ARGS * commit->admission_count;
    count += RDS_MOVE_ARGS * commit->move_count;
    return count;
}

/* A server that is out of memory should refuse new work. But it must accept the commits that let
 * stored jobs run, or it could never drain. Those are:
 * - the commits that the caller has marked with helps_to_drain;
 * - the commits with a claim, unless they bring new work, such as a new batch. New work is
 *   recognized by must_fit, which asks to check the queue's capacity. */
static bool is_allowed_at_maxmemory(const jobq_kv_commit *commit)
{
    return commit->helps_to_drain || (commit->claim != 0 && !commit->must_fit);
}

/* `registered` says that the caller has just registered the queue. */
static void add_commit_script(rds_store *store, const jobq_kv_commit *commit, bool registered)
{
    const size_t deletions = count_deletions(commit);
    rds_conn *conn = &store->conn;

    jobq__redis_begin_script(store, RDS_SCRIPT_KV_COMMIT, &commit->queue, 1,
                             count_commit_args(commit, deletions));
    jobq__redis_add_int(conn, commit->claim);
    jobq__redis_add_int(conn, commit->wake_at_ms);
    jobq__redis_add_int(conn, commit->flags);
    jobq__redis_add_int(conn, commit->must_fit);
    jobq__redis_add_int(conn, registered);
    jobq__redis_add_int(conn, is_allowed_at_maxmemory(commit));

    add_writes(conn, commit, deletions);
    jobq__redis_add_journal_deletions(conn, commit);
    add_messages(conn, commit);
    add_pushes(store, commit);
    jobq__redis_add_int(conn, ADMISSION_ARGS * (int64_t)commit->admission_count);
    for (size_t i = 0; i < commit->admission_count; i++)
        add_admission(store, &commit->admissions[i]);
    /* The moves are the last list, so they need no length. */
    for (size_t i = 0; i < commit->move_count; i++)
        add_move(conn, &commit->moves[i]);
}

/* ---- committing ------------------------------------------------------------------------------ */

/* The reply lists only the rejected pushes. */
static int read_push_results(rds_store *store, const rds_reply *reply, jobq_kv_commit *commit)
{
    jobq_push **items = RDS_NEW_ARRAY(store, jobq_push *, commit->push_count);

    if (!items)
        return jobq__error_nomem();
    for (size_t i = 0; i < commit->push_count; i++) {
        items[i] = &commit->pushes[i];
        items[i]->result = 0;
    }
    return jobq__redis_read_push_results(store, reply, items, commit->push_count);
}

/* Returns 0 with the outcome in commit->result, or an error. Returns RDS_NOT_STORED if the script
 * has done nothing because the queue must be registered first. */
static int read_commit_reply(rds_store *store, const rds_reply *reply, jobq_kv_commit *commit)
{
    rds_iter iter = {reply, 0};
    int64_t result;

    /* The script would fail again. An unknown outcome would make the coordinator repeat the round
     * for ever, instead of setting aside the item that causes the failure (rule K10). */
    if (reply->type == RDS_ERROR && jobq__redis_is_script_failure(reply))
        return jobq__redis_reply_error(store, reply);
    if (reply->type == RDS_ERROR)
        return jobq__redis_write_error(store, reply);
    if (reply->type == RDS_NIL)
        return RDS_NOT_STORED;

    commit->now_ms = jobq__redis_next_int(&iter);
    result = jobq__redis_next_int(&iter);
    if (result != RDS_COMMIT_OK) {
        commit->result = result == RDS_COMMIT_CLAIM_LOST ? JOBQ_COMMIT_CLAIM_LOST : JOBQ_EFULL;
        return 0;
    }
    if (reply->count != COMMIT_REPLY_SIZE)
        return jobq__redis_protocol_error(store);

    commit->result = 0;
    commit->status = jobq__redis_next_status(&iter);
    return read_push_results(store, reply->item[PUSH_RESULTS_INDEX], commit);
}

static bool has_delayed_pushes(const jobq_kv_commit *commit)
{
    for (size_t i = 0; i < commit->push_count; i++)
        if (jobq__redis_is_delayed(&commit->pushes[i]))
            return true;
    return false;
}

/* Runs kv_commit.lua, and returns the result of read_commit_reply. */
static int run_commit(rds_store *store, jobq_kv_commit *commit, bool registered)
{
    rds_reply *replies[2]; /* of the commit, and of the optional command after it */
    int rc;

    add_commit_script(store, commit, registered);
    /* Delayed jobs become ready only when maintenance runs, which a shared key schedules. */
    if (store->cluster && has_delayed_pushes(commit))
        jobq__redis_schedule_maintenance(store, commit->queue);
    rc = jobq__redis_round_trip(store, replies, store->conn.commands, RDS_NOT_IDEMPOTENT);
    return rc ? rc : read_commit_reply(store, replies[0], commit);
}

static bool needs_routes(const jobq_kv_commit *commit)
{
    for (size_t i = 0; i < commit->push_count; i++)
        if (!jobq__id_has_queue_tag(commit->pushes[i].id, commit->queue))
            return true;
    return false;
}

static int register_and_commit(rds_store *store, jobq_kv_commit *commit)
{
    int rc;

    jobq__redis_begin_register(store, 1 + commit->push_count);
    jobq__redis_add_registration(store, commit->queue, /* no job id */ jobq__slice(NULL, 0));
    for (size_t i = 0; i < commit->push_count; i++)
        jobq__redis_add_registration(store, commit->queue, commit->pushes[i].id);
    rc = jobq__redis_flush(store, NULL, RDS_IDEMPOTENT);
    rc = rc ? rc : run_commit(store, commit, /* registered */ true);
    return rc == RDS_NOT_STORED ? jobq__redis_protocol_error(store) : rc;
}

/* Waits for replicas to acknowledge the commit, as commit->replicas requests:
 *
 *   LIKE_PUSH            Waits as long as a push does, and fails on a timeout.
 *   BEFORE_OTHER_QUEUES  This commit to queue A must not be lost if a later commit to queue B
 *                        survives. Only a Cluster needs the wait, because A's master can fail over
 *                        without B's. The wait is short, because the worker starts no jobs
 *                        meanwhile. A failure only sets `unreplicated`, and the coordinator tries
 *                        again later. */
static int wait_for_commit_replicas(rds_store *store, jobq_kv_commit *commit)
{
    enum { SHORT_WAIT_DIVISOR = 20 };
    const int64_t short_wait_ms = store->config->read_timeout_ms / SHORT_WAIT_DIVISOR;

    if (commit->replicas == JOBQ_REPLICAS_LIKE_PUSH)
        return jobq__redis_wait_for_replicas(store, commit->queue,
                                             jobq__redis_replica_timeout_ms(store));
    if (commit->replicas == JOBQ_REPLICAS_BEFORE_OTHER_QUEUES && store->cluster &&
        jobq__redis_wait_for_replicas(store, commit->queue, short_wait_ms) < 0) {
        commit->unreplicated = true;
        jobq__error_clear();
    }
    return 0;
}

int jobq__redis_kv_commit(void *handle, jobq_kv_commit *commit)
{
    rds_store *store = handle;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;
    if (store->cluster && needs_routes(commit)) {
        rc = register_and_commit(store, commit);
    } else {
        rc = run_commit(store, commit, /* registered */ false);
        if (rc == RDS_NOT_STORED) /* the queue is new */
            rc = register_and_commit(store, commit);
    }

    if (rc != 0 || commit->result != 0)
        return rc;

    if (store->wait_replicas > 0)
        rc = wait_for_commit_replicas(store, commit);
    if (rc == 0 && commit->replicas == JOBQ_REPLICAS_LIKE_PUSH)
        return jobq__redis_confirm_master(store);
    return rc;
}
