/* SPDX-License-Identifier: MIT
 *
 * Commits the coordinator's changes with one call of kv_commit.lua. On a Cluster, separate commands
 * update the store-wide keys.
 */
#include "driver/redis/kv_commit_args.h"
#include "driver/redis/redis.h"
#include "util/error.h"

enum { PUSH_RESULTS_INDEX = 5, COMMIT_REPLY_SIZE }; /* positions in kv_commit.lua's reply */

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

    jobq__redis_add_commit_script(store, commit, registered);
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
