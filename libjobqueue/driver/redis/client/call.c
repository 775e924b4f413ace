/* SPDX-License-Identifier: MIT
 *
 * Sends pipelined commands and Lua script calls to Redis and reads their replies. If the server has
 * not cached a script, the scripts are loaded and the call is repeated.
 */
#include <string.h>

#include "driver/redis/redis.h"
#include "util/clock.h"
#include "util/error.h"

#define NONEXISTENT_KEY "!" /* a key suffix that nothing writes */

/* ---- building commands ----------------------------------------------------------------------- */

void jobq__redis_begin_script(rds_store *store, rds_script_id id, const jobq_slice *queues,
                              size_t n, size_t argc)
{
    rds_conn *conn = &store->conn;
    const size_t key_count = (n ? n : 1) + (store->cluster ? 1 : 0);

    jobq__redis_begin_command(conn, "EVALSHA", 2 + key_count + argc);
    jobq__redis_add_string(conn, jobq__redis_script_hash(&store->script_hashes, id));
    jobq__redis_add_int(conn, (int64_t)key_count);
    for (size_t i = 0; i < n; i++)
        jobq__redis_add_buf(conn, jobq__redis_queue_key(store, queues[i], ""));
    if (n == 0)
        jobq__redis_add_buf(conn, &store->base);
    /* While a Cluster hash slot migrates, a queue's keys are split between two nodes and a script
     * must run on neither. Redis rejects a command with several keys (TRYAGAIN) if one of them is
     * missing during a migration. Declaring a second key that never exists therefore makes both
     * nodes reject the script until the migration has ended. */
    if (store->cluster)
        jobq__redis_add_buf(conn, n ? jobq__redis_queue_key(store, queues[0], NONEXISTENT_KEY)
                                    : jobq__redis_prefix_key(store, NONEXISTENT_KEY));
}

void jobq__redis_add_get(rds_store *store, const char *suffix)
{
    jobq__redis_begin_command(&store->conn, "GET", 1);
    jobq__redis_add_buf(&store->conn, jobq__redis_prefix_key(store, suffix));
}

/* ---- round trips ----------------------------------------------------------------------------- */

/* Disconnects after a failed round trip, and returns the error to report. That is JOBQ_EUNKNOWN
 * instead of `rc` if the server may have executed commands that are not safe to repeat. */
static int fail_round_trip(rds_store *store, int rc, rds_idempotency idempotency)
{
    bool sent = store->conn.out_sent > 0;
    struct jobq_error cause;

    jobq__error_save(&cause);
    jobq__redis_disconnect(store);
    jobq__error_restore(&cause);
    if (idempotency != RDS_NOT_IDEMPOTENT || !sent || rc == JOBQ_ENOMEM)
        return rc;
    return jobq__redis_unknown_outcome(RDS_MAYBE_EXECUTED);
}

static int64_t reply_deadline(const rds_store *store)
{
    return jobq__clock_mono_ms() + store->config->read_timeout_ms;
}

static bool lacks_script(const rds_reply *reply)
{
    return jobq__redis_is_error(reply, "NOSCRIPT");
}

/* Loads the scripts and resends the commands that failed with NOSCRIPT. If a command still lacks
 * its script because loading failed, that error becomes its reply. */
static int load_scripts_and_retry(rds_store *store, rds_reply **replies, size_t n)
{
    rds_conn *conn = &store->conn;
    rds_reply *load_replies[RDS_SCRIPTS];
    jobq__buf sent = conn->out;
    size_t retry_count = 0;
    size_t *starts = jobq__arena_copy(&store->arena, conn->starts, n * sizeof(*starts));
    rds_reply **retry_replies = RDS_NEW_ARRAY(store, rds_reply *, n);
    int rc;

    if (!starts || !retry_replies)
        return jobq__error_nomem();

    /* Build a new pipeline: a SCRIPT LOAD for each script, then a copy of each failed command.
     * `sent` now owns the old pipeline, and `starts` has the offsets of its commands. */
    memset(&conn->out, 0, sizeof(conn->out));
    jobq__redis_reset_pipeline(conn);
    jobq__redis_add_script_loads(conn);
    for (size_t i = 0; i < n; i++)
        if (lacks_script(replies[i])) {
            size_t end = i + 1 < n ? starts[i + 1] : sent.n;

            jobq__buf_add(&conn->out, sent.p + starts[i], end - starts[i]);
            retry_count++;
        }
    jobq__buf_free(&sent);

    rc = jobq__redis_transact(conn, RDS_SCRIPTS, load_replies, reply_deadline(store));
    rc = rc ? rc : jobq__redis_receive(conn, retry_count, retry_replies, reply_deadline(store));
    for (size_t i = 0, k = 0; i < n && rc == 0; i++)
        if (lacks_script(replies[i])) {
            replies[i] = retry_replies[k++];
            if (lacks_script(replies[i]) && load_replies[0]->type == RDS_ERROR)
                replies[i] = load_replies[0];
        }
    return rc;
}

static int single_server_round_trip(rds_store *store, rds_reply **replies, size_t n)
{
    const int rc = jobq__redis_transact(&store->conn, n, replies, reply_deadline(store));

    if (rc != 0)
        return rc;
    for (size_t i = 0; i < n; i++)
        if (lacks_script(replies[i]))
            return load_scripts_and_retry(store, replies, n);
    return 0;
}

int jobq__redis_round_trip(rds_store *store, rds_reply **replies, size_t n,
                           rds_idempotency idempotency)
{
    int rc;

    jobq__arena_reset(&store->conn.arena);
    rc = store->cluster ? jobq__redis_cluster_round_trip(store, replies, n)
                        : single_server_round_trip(store, replies, n);
    if (rc < 0)
        return fail_round_trip(store, rc, idempotency);
    jobq__redis_reset_pipeline(&store->conn);
    return 0;
}

static int check_replies(rds_store *store, rds_reply **replies, size_t n,
                         rds_idempotency idempotency)
{
    for (size_t i = 0; i < n; i++)
        if (replies[i]->type == RDS_ERROR)
            return idempotency == RDS_IDEMPOTENT ? jobq__redis_reply_error(store, replies[i])
                                                 : jobq__redis_write_error(store, replies[i]);
    return 0;
}

int jobq__redis_flush(rds_store *store, rds_reply ***replies_out, rds_idempotency idempotency)
{
    const size_t n = store->conn.commands;
    rds_reply **replies = RDS_NEW_ARRAY(store, rds_reply *, n);
    int rc;

    if (!replies || store->conn.out.failed)
        return jobq__error_nomem();
    if (replies_out)
        *replies_out = replies;
    rc = n ? jobq__redis_round_trip(store, replies, n, idempotency) : 0;
    return rc ? rc : check_replies(store, replies, n, idempotency);
}

int jobq__redis_call(rds_store *store, rds_reply **reply_out, rds_idempotency idempotency)
{
    int rc = jobq__redis_round_trip(store, reply_out, 1, idempotency);

    return rc ? rc : check_replies(store, reply_out, 1, idempotency);
}

int jobq__redis_call_array(rds_store *store, rds_iter *iter_out, rds_idempotency idempotency)
{
    rds_reply *reply = NULL;
    int rc = jobq__redis_call(store, &reply, idempotency);

    *iter_out = (rds_iter){reply, 0};
    return rc;
}

/* ---- waiting for replicas -------------------------------------------------------------------- */

/* WAIT covers the replication stream only up to the connection's last write. A repeated push that
 * found its id already stored has written nothing, so WAIT could succeed before the job is
 * replicated. A dummy write before each WAIT prevents that. */
int jobq__redis_wait_for_replicas(rds_store *store, jobq_slice queue, int64_t timeout_ms)
{
    const uint32_t connection_count = store->connection_count;
    rds_conn *conn = &store->conn;
    rds_reply **replies;
    int rc;

    jobq__redis_begin_command(conn, "PSETEX", 3);
    jobq__redis_add_buf(conn, jobq__redis_queue_key(store, queue, ":noop"));
    jobq__redis_add_string(conn, "1000"); /* lifetime in milliseconds */
    jobq__redis_add_string(conn, "");
    jobq__redis_begin_command(conn, "WAIT", 2);
    jobq__redis_add_int(conn, store->wait_replicas);
    jobq__redis_add_int(conn, timeout_ms + 1); /* 0 would wait forever */
    rc = jobq__redis_flush(store, &replies, RDS_IDEMPOTENT);
    if (rc == 0 && store->connection_count != connection_count)
        rc = jobq__error_set(
            JOBQ_EIO, "redis: the connection changed before replicas acknowledged the write");
    if (rc == 0 && replies[1]->integer < store->wait_replicas)
        rc = jobq__error_set(JOBQ_ETIMEOUT,
                             "redis: %lld of %lld replicas acknowledged the write in time",
                             (long long)replies[1]->integer, (long long)store->wait_replicas);
    return rc ? jobq__redis_unknown_outcome("wait_replicas: a failover may lose it") : 0;
}
