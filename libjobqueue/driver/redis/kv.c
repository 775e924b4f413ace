/* SPDX-License-Identifier: MIT
 *
 * The Redis operations of the coordinator: the code in each worker that applies concurrency and
 * rate limits, fires schedules and advances batches and chains. Each run of the coordinator makes
 * two script calls:
 *
 * 1. kv_read.lua takes the claim, an expiring lock on the queue. It returns the coordinator's
 *    key-value data and the journal, the queue's log of job events.
 * 2. kv_commit.lua applies the coordinator's decisions atomically and releases the claim.
 *
 * For example, with a limit of 2 running jobs per customer, each customer's jobs form a group. The
 * read reports that 5 jobs have joined one group (an "arrival"). The commit deletes the arrival,
 * makes the first 2 jobs ready (an "admission"), and stores the limit's new state.
 *
 * This file builds the scripts' arguments and parses their replies, both of which are listed at the
 * top of each script. The entry points are jobq__redis_kv_read and jobq__redis_kv_commit. Their
 * parameter `claim` is the lock's token, or 0 to work without the lock.
 */
#include "driver/redis/redis.h"
#include "util/error.h"

/* Reads from a reply when the coordinator must next run for a queue, and until when it is
 * claimed. */
jobq_queue_status jobq__redis_next_status(rds_iter *iter)
{
    jobq_queue_status status = {.reported = true};

    status.flags = (uint8_t)jobq__redis_next_int(iter);
    status.due_at_ms = jobq__redis_next_int(iter);
    status.claimed_until_ms = jobq__redis_next_int(iter);
    return status;
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Positions in the reply of kv_read.lua, after the time, the wake-up time and the flags. */
enum { VALUES_INDEX = 3, RANGES_INDEX, ENTRIES_INDEX, ARRIVALS_INDEX, READ_REPLY_SIZE };

static void add_read_script(rds_store *store, const jobq_kv_read *params)
{
    enum { READ_FIXED_ARGS = 8, RANGE_ARGS = 3 };
    rds_conn *conn = &store->conn;

    jobq__redis_begin_script(store, RDS_SCRIPT_KV_READ, &params->queue, 1,
                             READ_FIXED_ARGS + RANGE_ARGS * params->range_count +
                                 params->key_count);
    jobq__redis_add_int(conn, params->claim);
    jobq__redis_add_int(conn, params->claim_ms);
    jobq__redis_add_int(conn, params->force); /* take over another process's claim */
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
    range->items = jobq_batch_alloc(out, (range->count + 1) * sizeof(*range->items));
    if (!range->items)
        return jobq__error_nomem();
    for (size_t i = 0; i < range->count && rc == 0; i++) {
        rc = copy_string(out, reply->item[1 + 2 * i], &range->items[i].key);
        rc = rc ? rc : copy_string(out, reply->item[2 + 2 * i], &range->items[i].value);
    }
    return rc;
}

/* Copies the values, key ranges and journal from the reply to `params`. */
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

    params->wake_at_ms = jobq__redis_next_int(&iter);     /* when the coordinator must next run */
    params->flags = (uint8_t)jobq__redis_next_int(&iter); /* JOBQ_QUEUE_* */
    return read_data(store, iter.array, params);
}

/* ---- the arguments of a commit --------------------------------------------------------------- */

enum { PUSH_RESULTS_INDEX = 5, COMMIT_REPLY_SIZE }; /* positions in kv_commit.lua's reply */
enum {
    COMMIT_FIXED_ARGS = 6,
    LIST_LENGTH_ARGS = 7,          /* seven lists, each preceded by its length */
    PUSH_ARGS = RDS_ITEM_ARGS + 1, /* the job, and ignore_capacity */
    ADMISSION_ARGS = 4
};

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

/* Adds a request to make the first `count` waiting jobs of a group ready. The group may have fewer
 * by now, for example after a deletion. The script then tells the coordinator in a journal entry,
 * into which it copies the opaque number `mark`. */
static void add_admission(rds_store *store, const jobq_admission *admission)
{
    jobq__redis_add_slice(&store->conn, admission->group);
    jobq__redis_add_int(&store->conn, admission->count);
    jobq__redis_add_int(&store->conn, admission->flags);
    add_little_endian(store, (uint64_t)admission->mark);
}

/* Adds a request to move a job to another position or lane. A lane is a waiting list within a
 * group: a customer's paused emails get their own, so that the customer's other jobs can pass. The
 * flags in `admission` say how the job counts against limits. */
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

/* Messages are opaque data that is appended to the journal, for a later run of the coordinator. */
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

/* The Redis protocol needs the number of arguments before the arguments themselves. */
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

/* Pipelines kv_commit.lua. `registered` says that the caller has just added the queue to the list
 * of all queues (see register_and_commit). */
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
    jobq__redis_add_journal_deletions(conn, commit); /* the processed entries and arrivals */
    add_messages(conn, commit);
    add_pushes(store, commit);
    jobq__redis_add_int(conn, ADMISSION_ARGS * (int64_t)commit->admission_count);
    for (size_t i = 0; i < commit->admission_count; i++)
        add_admission(store, &commit->admissions[i]);
    /* The moves are the last list, so they need no length. */
    for (size_t i = 0; i < commit->move_count; i++)
        add_move(conn, &commit->moves[i]);
}

/* ---- the reply to a commit ------------------------------------------------------------------- */

/* Sets the result of each pushed job. The reply lists only the rejected ones. */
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

    if (reply->type == RDS_ERROR)
        return jobq__redis_reply_error(store, reply);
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

/* ---- running a commit ------------------------------------------------------------------------ */

/* On a single server, a commit is one script call. On a Redis Cluster, the script can reach only
 * the keys of its own queue, so separate commands must update the keys that all queues share. */

static bool has_delayed_pushes(const jobq_kv_commit *commit)
{
    for (size_t i = 0; i < commit->push_count; i++)
        if (commit->pushes[i].at_ms > 0 || commit->pushes[i].delay_ms > 0)
            return true;
    return false;
}

/* Runs kv_commit.lua, and returns the result of read_commit_reply. */
static int run_commit(rds_store *store, jobq_kv_commit *commit, bool registered)
{
    rds_reply *replies[2];
    int rc;

    add_commit_script(store, commit, registered);
    /* Delayed jobs become ready only when maintenance runs, which a shared key schedules. */
    if (store->cluster && has_delayed_pushes(commit))
        jobq__redis_schedule_maintenance(store, commit->queue);
    rc = jobq__redis_round_trip(store, replies, store->conn.commands, RDS_NOT_IDEMPOTENT);
    return rc ? rc : read_commit_reply(store, replies[0], commit);
}

/* A lookup by id must find the job's queue. A generated id contains a hash of the queue's name. Any
 * other id needs a route: a store-wide entry that maps the id to the queue. */
static bool needs_routes(const jobq_kv_commit *commit)
{
    for (size_t i = 0; i < commit->push_count; i++)
        if (!jobq__id_has_queue_tag(commit->pushes[i].id, commit->queue))
            return true;
    return false;
}

/* For a Cluster: adds the queue to the list of all queues, stores the routes, and then commits. */
static int register_and_commit(rds_store *store, jobq_kv_commit *commit)
{
    int rc;

    jobq__redis_begin_register(store, 1 + commit->push_count);
    jobq__redis_add_registration(store, commit->queue, jobq__slice(NULL, 0));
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
    const int64_t timeout_ms = store->config->read_timeout_ms;

    if (commit->replicas == JOBQ_REPLICAS_LIKE_PUSH)
        return jobq__redis_wait_for_replicas(store, commit->queue,
                                             jobq__redis_replica_timeout_ms(store));
    if (commit->replicas == JOBQ_REPLICAS_BEFORE_OTHER_QUEUES && store->cluster &&
        jobq__redis_wait_for_replicas(store, commit->queue, timeout_ms / SHORT_WAIT_DIVISOR) < 0) {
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
    /* Like a push, fail if Sentinel has meanwhile replaced the master that took the write. */
    if (rc == 0 && commit->replicas == JOBQ_REPLICAS_LIKE_PUSH)
        return jobq__redis_confirm_master(store);
    return rc;
}
