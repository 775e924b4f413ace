/* SPDX-License-Identifier: MIT
 *
 * Opens and closes a store, and manages its connections and their handshake.
 */
#include "driver/redis/redis.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/str.h"

enum { DEFAULT_PORT = 6379, CONNECT_TIMEOUT_MS = 5000 };

/* ---- opening --------------------------------------------------------------------------------- */

/* The error has no driver name because it does not come from the server. */
static int config_error(const char *what)
{
    return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, NULL, 0, "redis: %s", what);
}

static const char *extra(const jobq_driver_config *config, const char *name)
{
    for (size_t i = 0; i < config->extra_count; i++)
        if (strcmp(config->extra[i].name, name) == 0)
            return config->extra[i].value;
    return NULL;
}

static bool is_cluster(const jobq_driver_config *config)
{
    return strstr(config->scheme, "-cluster") != NULL;
}

static bool is_sentinel(const jobq_driver_config *config)
{
    return strstr(config->scheme, "-sentinel") != NULL;
}

/* The database number is the DSN's path. With Sentinel it follows the master name, and with a Unix
 * socket it is the option db. */
static int read_database(const jobq_driver_config *config, int *database_out)
{
    bool is_unix = strcmp(config->scheme, "redis+unix") == 0;
    jobq_slice text = jobq__slice_text(extra(config, "db"));
    int64_t number = 0;

    if (is_unix && config->path.n == 0)
        return config_error("the dsn names no socket: write redis+unix:///run/redis.sock");
    if (is_sentinel(config)) {
        const char *slash = strchr(config->path.p, '/');

        text = jobq__slice_text(slash ? slash + 1 : NULL);
    } else if (!is_unix && config->path.n) {
        text = config->path;
    }
    if (text.n && (!jobq__str_int(text.p, text.n, &number) || number < 0 || number > 1000000))
        return config_error("the database is not a number (allowed: redis://host:6379/0)");
    if (is_cluster(config) && number != 0)
        return config_error("a Redis Cluster has no other database than 0");
    *database_out = (int)number;
    return 0;
}

static int read_wait_replicas(rds_store *store)
{
    const char *text = extra(store->config, "wait_replicas");
    int64_t *count = &store->wait_replicas;

    if (!text || (jobq__str_int(text, strlen(text), count) && *count >= 0 && *count <= 100))
        return 0;
    return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, NULL, 0,
                                  "redis: wait_replicas is \"%.20s\" (allowed: 0 to 100)", text);
}

static bool has_tls_options(const jobq_driver_config *config)
{
    return config->ca || config->cert || config->key || (config->verify_explicit && config->verify);
}

static int check_scheme(const jobq_driver_config *config)
{
    if (config->prefix && !config->prefix[0])
        return config_error("the prefix is empty (allowed: 1 byte and more)");
    if (has_tls_options(config) && strncmp(config->scheme, "rediss", 6) != 0)
        return config_error("TLS options were given, but the scheme of the dsn is unencrypted: use "
                            "rediss://, rediss-sentinel:// or rediss-cluster://");
    if (is_sentinel(config))
        return jobq__redis_check_sentinels(config);
    if (!is_cluster(config) && config->host.p && memchr(config->host.p, ',', config->host.n))
        return config_error("the dsn names several hosts (allowed: one)");
    return 0;
}

int jobq__redis_open(const jobq_driver_config *config, void **store_out)
{
    rds_store *store;
    int database = 0, rc = check_scheme(config);

    rc = rc ? rc : read_database(config, &database);
    if (rc < 0)
        return rc;
    store = jobq__zalloc(sizeof(*store));
    if (!store)
        return jobq__error_nomem();
    store->config = config;
    store->database = database;
    store->sentinel = is_sentinel(config) ? jobq__redis_sentinels_new(config) : NULL;
    store->link.fd = store->ends.link.fd = -1;
    jobq__redis_add_base(store, &store->base,
                         jobq__slice_text(config->prefix ? config->prefix : "jobqueue"));
    rc = store->base.failed || (is_sentinel(config) && !store->sentinel) ? jobq__error_nomem() : 0;
    rc = rc ? rc : read_wait_replicas(store);
    if (rc == 0 && is_cluster(config))
        rc = jobq__redis_cluster_open(store);
    if (rc < 0)
        jobq__redis_close(store);
    else
        *store_out = store;
    return rc;
}

void jobq__redis_free_link(rds_link *link)
{
    jobq__redis_close_link(link);
    jobq__arena_free(&link->arena);
    jobq__buf_free(&link->out);
    jobq__free(link->starts);
}

/* This is safe in a forked child, because it sends nothing to the server. */
void jobq__redis_close(void *handle)
{
    rds_store *store = handle;

    if (!store)
        return;
    jobq__redis_free_link(&store->link);
    jobq__redis_free_link(&store->ends.link);
    jobq__redis_waiter_free(store->waiter);
    jobq__redis_sentinels_free(store->sentinel);
    jobq__redis_known_free(store->known);
    jobq__redis_cluster_free(store->cluster);
    jobq__buf_free(&store->base);
    jobq__buf_free(&store->scratch);
    jobq__arena_free(&store->arena);
    jobq__free(store);
}

void jobq__redis_disconnect(rds_store *store)
{
    jobq__redis_close_link(&store->link);
    if (store->cluster)
        jobq__redis_cluster_disconnect(store);
    store->current.known = false;
}

bool jobq__redis_is_connected(const rds_store *store)
{
    return store->cluster ? jobq__redis_cluster_is_up(store) : store->link.fd >= 0;
}

/* ---- handshake ------------------------------------------------------------------------------- */

static size_t add_auth(const jobq_driver_config *config, rds_link *link)
{
    /* A user without a password still authenticates, to avoid running as "default". */
    if (!config->password.p && !config->user.n)
        return 0;
    jobq__redis_begin_command(link, config->user.n ? 3 : 2);
    jobq__redis_add_string(link, "AUTH");
    if (config->user.n)
        jobq__redis_add_arg(link, config->user.p, config->user.n);
    jobq__redis_add_arg(link, config->password.p ? config->password.p : "", config->password.n);
    return 1;
}

/* The sentinels can be out of date, so the server has to confirm that it is the master. */
static size_t add_role(const rds_store *store, rds_link *link)
{
    if (!store->sentinel)
        return 0;
    jobq__redis_begin_command(link, 1);
    jobq__redis_add_string(link, "ROLE");
    return 1;
}

static int check_role(const rds_value *value)
{
    rds_walk walk = {value, 0};

    if (jobq__slice_equal(jobq__redis_next_string(&walk), jobq__slice_text("master")))
        return 0;
    return jobq__error_set_driver(JOBQ_ECONNECT, JOBQ__RETRYABLE, "redis", 0,
                                  "redis: the server the sentinels name is not the master yet");
}

static size_t add_handshake(rds_store *store, rds_link *link, bool first)
{
    size_t n = add_auth(store->config, link) + add_role(store, link);

    jobq__redis_begin_command(link, 2);
    jobq__redis_add_string(link, "SELECT");
    jobq__redis_add_int(link, store->database);
    jobq__redis_begin_command(link, 3);
    jobq__redis_add_string(link, "CLIENT");
    jobq__redis_add_string(link, "SETNAME");
    jobq__redis_add_string(link, "jobqueue");
    if (!first)
        return n + 2;
    jobq__redis_begin_command(link, 2);
    jobq__redis_add_string(link, "INFO");
    jobq__redis_add_string(link, "server");
    jobq__redis_begin_command(link, 1);
    jobq__redis_add_string(link, "TIME");
    jobq__redis_begin_command(link, 2);
    if (store->cluster) { /* the schema key may be on another node */
        jobq__redis_add_string(link, "ECHO");
        jobq__redis_add_string(link, "0");
        return n + 5;
    }
    jobq__redis_add_string(link, "GET");
    jobq__buf_reset(&store->scratch);
    jobq__buf_add(&store->scratch, store->base.p, store->base.n);
    jobq__buf_adds(&store->scratch, ":schema");
    if (store->scratch.failed)
        link->out.failed = true;
    jobq__redis_add_arg(link, store->scratch.p, store->scratch.n);
    return n + 5;
}

/* Adds the user or the database number to the error message. */
static int handshake_error(rds_store *store, const rds_value *value, bool account)
{
    const jobq_slice user = store->config->user;
    struct jobq_error cause;

    jobq__redis_reply_error(store, value);
    jobq__error_save(&cause);
    if (account)
        return jobq__error_set_driver(cause.code, cause.flags, "redis", cause.native,
                                      "%s (user \"%.*s\")", cause.message, user.n ? (int)user.n : 7,
                                      user.n ? (const char *)user.p : "default");
    return jobq__error_set_driver(cause.code, cause.flags, "redis", cause.native,
                                  "%s (database %d)", cause.message, store->database);
}

static int read_handshake(rds_store *store, rds_value **values, size_t n, bool first)
{
    size_t base = first ? n - 5 : n - 2; /* index of the reply to SELECT */
    size_t role = store->sentinel ? base - 1 : n;

    for (size_t i = 0; i <= base; i++)
        if (values[i]->type == RDS_ERROR)
            return handshake_error(store, values[i], i < base);
        else if (i == role && check_role(values[i]) < 0)
            return jobq__error_code();
    if (!first)
        return 0;
    if (values[n - 1]->type == RDS_ERROR)
        return jobq__redis_reply_error(store, values[n - 1]);
    if (!store->cluster)
        store->version = jobq__redis_read_version(values[n - 1]);
    return jobq__redis_check_server(store, values[n - 3], values[n - 2]);
}

int jobq__redis_address_of(rds_store *store, jobq_slice key, rds_address *out)
{
    const jobq_driver_config *config = store->config;
    const char *path = config->path.p, *host = config->host.n ? config->host.p : "127.0.0.1";

    if (store->cluster)
        return jobq__redis_cluster_address(store, key, out);
    if (store->sentinel) {
        *out = store->master;
        return 0;
    }
    out->port = config->port ? config->port : DEFAULT_PORT;
    if (strcmp(config->scheme, "redis+unix") == 0) {
        out->port = 0;
        host = path;
    }
    if (strlen(host) >= sizeof(out->host) - 1)
        return config_error("the name of the host is too long (allowed: 254 bytes)");
    snprintf(out->host, sizeof(out->host), "%s%s", out->port == 0 && *path != '/' ? "/" : "", host);
    return 0;
}

/* An I/O error or a timeout during the handshake counts as a failure to connect. */
static int as_connect_error(int rc)
{
    struct jobq_error cause;

    if (rc != JOBQ_EIO && rc != JOBQ_ETIMEOUT)
        return rc;
    jobq__error_save(&cause);
    return jobq__error_set_driver(JOBQ_ECONNECT, cause.flags, "redis", cause.native, "%s",
                                  cause.message);
}

int jobq__redis_connect_to(rds_store *store, rds_link *link, bool first, const rds_address *address,
                           int64_t deadline_ms)
{
    rds_value *values[7];
    size_t n;
    int rc = jobq__redis_dial(store->config, address, link, deadline_ms);

    if (rc < 0)
        return rc;
    jobq__arena_reset(&link->arena);
    n = add_handshake(store, link, first);
    rc = jobq__redis_send(link, deadline_ms);
    if (rc == 0)
        rc = jobq__redis_receive(link, n, values, deadline_ms);
    if (rc == 0)
        rc = read_handshake(store, values, n, first);
    jobq__redis_reset_pipeline(link);
    if (rc < 0)
        jobq__redis_close_link(link);
    store->connection_count += first && rc == 0;
    return rc < 0 ? as_connect_error(rc) : 0;
}

int jobq__redis_connect(rds_store *store, rds_link *link, bool first, jobq_slice key,
                        int64_t deadline_ms)
{
    rds_address address;
    int rc = jobq__redis_address_of(store, key, &address);

    return rc ? rc : jobq__redis_connect_to(store, link, first, &address, deadline_ms);
}

int64_t jobq__redis_connect_deadline(const rds_store *store)
{
    int64_t limit = store->config->connect_timeout_ms;

    return jobq__clock_mono_ms() + (limit > 0 ? limit : CONNECT_TIMEOUT_MS);
}

/* Drops the connection if the sentinels name another master. A working connection is kept while no
 * sentinel answers. */
static int follow_sentinels(rds_store *store, int64_t deadline_ms)
{
    const rds_address previous = store->master;
    const bool connected = store->link.fd >= 0;
    int rc;

    if (connected && !jobq__redis_master_needs_check(store->sentinel))
        return 0;
    rc = jobq__redis_find_master(store->sentinel, &store->master, deadline_ms);
    if (!connected)
        return as_connect_error(rc);
    jobq__error_clear();
    if (!jobq__redis_same_address(&previous, &store->master))
        jobq__redis_disconnect(store);
    return 0;
}

int jobq__redis_ensure_connected(rds_store *store)
{
    const jobq_slice none = {0};
    const int64_t deadline_ms = jobq__redis_connect_deadline(store);
    int rc;

    jobq__arena_reset(&store->arena);
    if (store->cluster) {
        jobq__redis_reset_pipeline(&store->link);
        return jobq__redis_cluster_ready(store);
    }
    if (store->link.fd >= 0 && jobq__redis_is_stale(&store->link))
        jobq__redis_disconnect(store);
    jobq__redis_reset_pipeline(&store->link);
    rc = store->sentinel ? follow_sentinels(store, deadline_ms) : 0;
    if (rc < 0 || store->link.fd >= 0)
        return rc;
    return jobq__redis_connect(store, &store->link, true, none, deadline_ms);
}
