/* SPDX-License-Identifier: MIT
 *
 * Every connection starts with a handshake, one pipeline that logs in and selects the database.
 * Connections for ordinary commands set `check_server`, which also verifies the server's version
 * and reads the schema version. Auxiliary connections, such as subscriptions, skip that.
 */
#include "driver/redis/redis.h"
#include "util/error.h"

/* Positions of the handshake's replies, counted from the reply to SELECT. */
enum { SELECT_REPLY, SETNAME_REPLY, INFO_REPLY, TIME_REPLY, SCHEMA_REPLY };

/* A user without a password still authenticates, to avoid running as "default". */
void jobq__redis_add_login(rds_conn *conn, jobq_slice user, jobq_slice password)
{
    if (!password.p && !user.n)
        return;
    jobq__redis_begin_command(conn, "AUTH", user.n ? 2 : 1);
    if (user.n)
        jobq__redis_add_slice(conn, user);
    jobq__redis_add_slice(conn, password);
}

/* Pipelines the handshake and returns the index of SELECT in it. */
static size_t add_handshake(rds_store *store, rds_conn *conn, bool check_server)
{
    size_t select_index;

    jobq__redis_add_login(conn, store->config->user, store->config->password);
    /* The sentinels can be out of date, so the server has to confirm that it is the master. */
    if (store->sentinel)
        jobq__redis_begin_command(conn, "ROLE", 0);
    select_index = conn->commands;
    jobq__redis_begin_command(conn, "SELECT", 1);
    jobq__redis_add_int(conn, store->database);
    jobq__redis_begin_command(conn, "CLIENT SETNAME jobqueue", 0);
    if (check_server) {
        jobq__redis_begin_command(conn, "INFO server", 0);
        jobq__redis_begin_command(conn, "TIME", 0);
    }
    if (check_server && !store->cluster) { /* on a Cluster the key may be on another node */
        jobq__redis_begin_command(conn, "GET", 1);
        jobq__redis_add_buf(conn, jobq__redis_prefix_key(store, ":schema"));
    }
    return select_index;
}

static int check_role(const rds_reply *reply)
{
    rds_iter iter = {reply, 0};

    if (jobq__slice_equal(jobq__redis_next_string(&iter), jobq__slice_text("master")))
        return 0;
    return jobq__error_set_driver(
        JOBQ_ECONNECT, JOBQ__RETRYABLE, "redis", 0,
        "redis: the server reported by the sentinels is not the master yet");
}

/* Adds the user or the database number to the error message. */
static int handshake_error(rds_store *store, const rds_reply *reply, bool is_login)
{
    const jobq_slice user =
        store->config->user.n ? store->config->user : jobq__slice_text("default");
    struct jobq_error cause;

    jobq__redis_reply_error(store, reply);
    jobq__error_save(&cause);
    if (is_login)
        return jobq__error_set_driver(cause.code, cause.flags, "redis", cause.native,
                                      "%s (user \"%.*s\")", cause.message, (int)user.n,
                                      (const char *)user.p);
    return jobq__error_set_driver(cause.code, cause.flags, "redis", cause.native,
                                  "%s (database %d)", cause.message, store->database);
}

/* `replies` starts at the reply to SELECT. */
static int read_server_info(rds_store *store, rds_reply **replies)
{
    if (!store->cluster) {
        if (replies[SCHEMA_REPLY]->type == RDS_ERROR)
            return jobq__redis_reply_error(store, replies[SCHEMA_REPLY]);
        store->schema = jobq__redis_parse_schema(replies[SCHEMA_REPLY]);
    }
    return jobq__redis_check_server(store, replies[INFO_REPLY], replies[TIME_REPLY]);
}

/* Checks the replies to add_handshake(). AUTH and ROLE, if they were sent, come before SELECT. */
static int read_handshake(rds_store *store, rds_reply **replies, size_t select_index,
                          bool check_server)
{
    for (size_t i = 0; i <= select_index; i++) {
        const bool is_role_reply = store->sentinel && i + 1 == select_index;

        if (replies[i]->type == RDS_ERROR)
            return handshake_error(store, replies[i], /* is_login */ i < select_index);
        if (is_role_reply && check_role(replies[i]) < 0)
            return jobq__error_code();
    }
    return check_server ? read_server_info(store, &replies[select_index]) : 0;
}

int jobq__redis_handshake_start(rds_store *store, rds_conn *conn, const rds_address *address,
                                rds_handshake *handshake)
{
    const int rc = jobq__redis_open_conn(store->tls, address, conn);

    if (rc == 0)
        handshake->select_index = add_handshake(store, conn, handshake->check_server);
    return rc;
}

int jobq__redis_handshake_finish(rds_store *store, rds_conn *conn, const rds_handshake *handshake)
{
    const int rc = read_handshake(store, conn->request.replies, handshake->select_index,
                                  handshake->check_server);

    if (rc < 0)
        jobq__redis_close_conn(conn);
    else if (handshake->check_server)
        store->connection_count++; /* tells the auxiliary connections to reconnect too */
    return jobq__redis_as_connect_error(rc);
}
