/* SPDX-License-Identifier: MIT
 *
 * Opens and closes a store (the client for the jobs in one Redis database), and manages its
 * connections. Opening only validates the DSN; the first operation connects. "Master" means the
 * primary Redis server.
 *
 * Every connection starts with a handshake, one pipeline that logs in and selects the database.
 * Connections for ordinary commands set `check_server`, which also verifies the server's version
 * and reads the schema version. Auxiliary connections, such as subscriptions, skip that.
 */
#include "driver/redis/redis.h"

#include <stdio.h>
#include <string.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"

enum { CONNECT_TIMEOUT_MS = 5000, MAX_DATABASE = 1000000 };

/* ---- opening --------------------------------------------------------------------------------- */

static bool is_cluster(const jobq_driver_config *config)
{
    return strstr(config->scheme, "-cluster") != NULL;
}

static bool uses_tls(const jobq_driver_config *config)
{
    return strncmp(config->scheme, "rediss", 6) == 0;
}

static bool is_sentinel(const jobq_driver_config *config)
{
    return strstr(config->scheme, "-sentinel") != NULL;
}

static bool is_unix_socket(const jobq_driver_config *config)
{
    return strcmp(config->scheme, "redis+unix") == 0;
}

/* The database number is the DSN's path. With Sentinel it follows the master name, and with a Unix
 * socket it is the option db. */
static int read_database(const jobq_driver_config *config, int *database_out)
{
    jobq_slice value = jobq__slice_text(jobq__dsn_option(config, "db"));
    int64_t database = 0;

    if (is_sentinel(config)) {
        const char *slash = strchr(config->path.p, '/');

        value = jobq__slice_text(slash ? slash + 1 : NULL);
    } else if (!is_unix_socket(config) && config->path.n) {
        value = config->path;
    }
    if (value.n &&
        (!jobq__str_int(value.p, value.n, &database) || database < 0 || database > MAX_DATABASE))
        return jobq__redis_config_error(
            "the database is not a number (allowed: redis://host:6379/0)");
    if (is_cluster(config) && database != 0)
        return jobq__redis_config_error("a Redis Cluster supports only database 0");
    *database_out = (int)database;
    return 0;
}

static int read_wait_replicas(rds_store *store)
{
    const char *value = jobq__dsn_option(store->config, "wait_replicas");
    int64_t *count = &store->wait_replicas;

    if (!value || (jobq__str_int(value, strlen(value), count) && *count >= 0 && *count <= 100))
        return 0;
    return jobq__redis_config_error("wait_replicas is \"%.20s\" (allowed: 0 to 100)", value);
}

static bool has_tls_options(const jobq_driver_config *config)
{
    return config->ca || config->cert || config->key || (config->verify_explicit && config->verify);
}

static int validate_config(const jobq_driver_config *config)
{
    if (config->prefix && !config->prefix[0])
        return jobq__redis_config_error("the prefix must not be empty");
    if (has_tls_options(config) && !uses_tls(config))
        return jobq__redis_config_error(
            "TLS options were given, but the DSN scheme does not use TLS: use "
            "rediss://, rediss-sentinel:// or rediss-cluster://");
    if (!is_sentinel(config) && !is_cluster(config) && config->host.p &&
        memchr(config->host.p, ',', config->host.n))
        return jobq__redis_config_error(
            "the DSN lists several hosts, which requires redis-sentinel:// "
            "or redis-cluster://");
    if (is_unix_socket(config) && config->path.n == 0)
        return jobq__redis_config_error(
            "the DSN has no socket path: use redis+unix:///run/redis.sock");
    return 0;
}

int jobq__redis_open(const jobq_driver_config *config, void **store_out)
{
    rds_store *store = jobq__zalloc(sizeof(*store));
    int rc;

    if (!store)
        return jobq__error_nomem();

    store->config = config;
    store->conn.fd = store->finished_reader.conn.fd = -1;
    /* This builds the start of all key names in the buffer store->base. */
    jobq__redis_set_prefix(store, config->prefix ? config->prefix : "jobqueue");
    rc = store->base.failed ? jobq__error_nomem() : validate_config(config);
    if (rc == 0 && uses_tls(config))
        rc = jobq__redis_tls_settings_new(config, &store->tls);
    if (rc == 0 && is_sentinel(config))
        rc = jobq__redis_sentinels_open(config, store->tls, &store->sentinel);
    rc = rc ? rc : read_database(config, &store->database);
    rc = rc ? rc : read_wait_replicas(store);
    if (rc == 0 && is_cluster(config))
        rc = jobq__redis_cluster_open(store);
    if (rc < 0)
        jobq__redis_close(store);
    else
        *store_out = store;
    return rc;
}

/* This is safe in a forked child, because it sends nothing to the server. */
void jobq__redis_close(void *handle)
{
    rds_store *store = handle;

    if (!store)
        return;
    jobq__redis_free_conn(&store->conn);
    jobq__redis_free_conn(&store->finished_reader.conn);
    jobq__redis_waiter_free(store->waiter);
    jobq__redis_watcher_free(store->watcher);
    jobq__redis_sentinels_free(store->sentinel);
    jobq__redis_free_local_workers(&store->local);
    jobq__redis_cluster_free(store->cluster);
    jobq__redis_tls_settings_free(store->tls);
    jobq__buf_free(&store->base);
    jobq__buf_free(&store->scratch);
    jobq__arena_free(&store->arena);
    jobq__free(store);
}

void jobq__redis_disconnect(rds_store *store)
{
    jobq__redis_close_conn(&store->conn);
    if (store->cluster)
        jobq__redis_cluster_disconnect(store);
    /* As a shortcut, a worker reads directly from the stream that last had jobs (exchange.c).
     * After reconnecting, it must search all streams again. */
    store->direct.is_chosen = false;
}

bool jobq__redis_is_connected(const rds_store *store)
{
    return store->cluster ? jobq__redis_has_slot_table(store) : store->conn.fd >= 0;
}

/* ---- handshake ------------------------------------------------------------------------------- */

static int check_role(const rds_reply *reply)
{
    rds_iter iter = {reply, 0};

    if (jobq__slice_equal(jobq__redis_next_string(&iter), jobq__slice_text("master")))
        return 0;
    return jobq__error_set_driver(
        JOBQ_ECONNECT, JOBQ__RETRYABLE, "redis", 0,
        "redis: the server reported by the sentinels is not the master yet");
}

/* Positions of the handshake's replies, counted from the reply to SELECT. */
enum { SELECT_REPLY, SETNAME_REPLY, INFO_REPLY, TIME_REPLY, SCHEMA_REPLY };

/* Pipelines AUTH if there are credentials. A user without a password still authenticates, to avoid
 * running as "default". */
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

/* Reads the schema version and verifies the server. `replies` starts at the reply to SELECT. */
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

/* Reads the address of a single server from the DSN. For a Unix socket, the port is 0 and the host
 * is the absolute path. */
static int read_dsn_address(const jobq_driver_config *config, rds_address *out)
{
    const char *host;
    bool needs_slash = false;

    if (is_unix_socket(config)) {
        host = config->path.p;
        needs_slash = host[0] != '/';
        out->port = 0;
    } else {
        host = config->host.n ? config->host.p : "127.0.0.1";
        out->port = config->port ? config->port : RDS_DEFAULT_PORT;
    }
    if (strlen(host) >= sizeof(out->host) - 1)
        return jobq__redis_config_error("the host name is too long (allowed: 254 bytes)");
    snprintf(out->host, sizeof(out->host), "%s%s", needs_slash ? "/" : "", host);
    return 0;
}

/* Finds the server to connect to. On a Cluster, that is the node that has `key`. */
int jobq__redis_address_of(rds_store *store, jobq_slice key, rds_address *out)
{
    if (store->cluster)
        return jobq__redis_cluster_address(store, key, out);
    if (store->sentinel) {
        *out = store->master;
        return 0;
    }
    return read_dsn_address(store->config, out);
}

/* Starts to connect, without blocking. The caller waits for the replies with
 * jobq__redis_request_wait(), and then checks them with jobq__redis_handshake_finish(). */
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

int jobq__redis_connect_to(rds_store *store, rds_conn *conn, bool check_server,
                           const rds_address *address, int64_t deadline_ms)
{
    rds_handshake handshake = {.check_server = check_server};
    size_t unused_index;
    int rc = jobq__redis_handshake_start(store, conn, address, &handshake);

    jobq__arena_reset(&conn->arena);
    rc = rc ? rc : jobq__redis_request_wait(&conn, 1, deadline_ms, &unused_index);
    if (jobq__redis_has_request(conn)) /* the handshake is still unfinished at the deadline */
        return jobq__redis_request_time_out(conn);
    return rc ? rc : jobq__redis_handshake_finish(store, conn, &handshake);
}

int jobq__redis_connect(rds_store *store, rds_conn *conn, bool check_server, jobq_slice key,
                        int64_t deadline_ms)
{
    rds_address address;
    int rc = jobq__redis_address_of(store, key, &address);

    return rc ? rc : jobq__redis_connect_to(store, conn, check_server, &address, deadline_ms);
}

int64_t jobq__redis_connect_deadline(const rds_store *store)
{
    int64_t limit = store->config->connect_timeout_ms;

    return jobq__clock_mono_ms() + (limit > 0 ? limit : CONNECT_TIMEOUT_MS);
}

/* Updates store->master from the sentinels if a check is due. Drops the connection if the sentinels
 * report another master. A working connection is kept while no sentinel is reachable. */
static int follow_sentinels(rds_store *store, int64_t deadline_ms)
{
    const rds_address previous = store->master;
    const bool connected = store->conn.fd >= 0;
    int rc;

    if (connected && !jobq__redis_master_needs_check(store->sentinel))
        return 0;
    rc = jobq__redis_find_master(store->sentinel, connected, &store->master, deadline_ms);
    if (!connected)
        return jobq__redis_as_connect_error(rc);
    jobq__error_clear();
    if (!jobq__redis_same_address(&previous, &store->master))
        jobq__redis_disconnect(store);
    return 0;
}

/* Called after a write that must not be lost. Returns JOBQ_EUNKNOWN if the sentinels have replaced
 * the master that acknowledged it. */
int jobq__redis_confirm_master(rds_store *store)
{
    if (!store->sentinel || store->conn.fd < 0)
        return 0;
    follow_sentinels(store, jobq__redis_connect_deadline(store));
    if (store->conn.fd >= 0) /* follow_sentinels() disconnects if the master has changed */
        return 0;
    return jobq__error_set_driver(JOBQ_EUNKNOWN, 0, "redis", 0,
                                  "redis: the sentinels replaced the master during the call, so "
                                  "the new master may not have the change");
}

/* Prepares for an operation: frees the previous one's memory and pipeline, and connects if
 * needed. */
int jobq__redis_ensure_connected(rds_store *store)
{
    const int64_t deadline_ms = jobq__redis_connect_deadline(store);
    int rc;

    jobq__arena_reset(&store->arena);
    if (store->cluster) {
        jobq__redis_reset_pipeline(&store->conn);
        return jobq__redis_ensure_slot_table(store);
    }
    if (store->conn.fd >= 0 && jobq__redis_is_stale(&store->conn))
        jobq__redis_disconnect(store);
    jobq__redis_reset_pipeline(&store->conn);
    rc = store->sentinel ? follow_sentinels(store, deadline_ms) : 0;
    if (rc < 0 || store->conn.fd >= 0)
        return rc;
    return jobq__redis_connect(store, &store->conn, /* check_server */ true, jobq__slice(NULL, 0),
                               deadline_ms);
}
