/* SPDX-License-Identifier: MIT
 *
 * Keeps a store connected to the right server: the one in the DSN, the master that the sentinels
 * name, or a node of a Cluster.
 */
#include <stdio.h>

#include "driver/redis/redis.h"
#include "util/clock.h"
#include "util/error.h"

/* The address in a DSN that names a single server. */
static int read_dsn_address(const jobq_driver_config *config, rds_address *out)
{
    const char *host;
    bool needs_slash = false;

    if (jobq__redis_is_unix_socket(config)) {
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

bool jobq__redis_is_connected(const rds_store *store)
{
    return store->cluster ? jobq__redis_has_slot_table(store) : store->conn.fd >= 0;
}

/* Drops the connection if the sentinels report another master. A working connection is kept while
 * no sentinel is reachable. */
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
