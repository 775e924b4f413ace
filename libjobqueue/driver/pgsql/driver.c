/* SPDX-License-Identifier: MIT
 *
 * The PostgreSQL driver's operation table, and the creation of a store handle. The handle connects
 * on first use.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "driver/pgsql/pgsql.h"
#include "util/alloc.h"
#include "util/rng.h"

enum { MAX_BATCH = 4096, MAX_BODY = 64 << 20, DEFAULT_TIMEOUT_MS = 5000 };

static void free_store(pgsql_store *store)
{
    for (int i = 0; i < store->statement_count; i++)
        jobq__free(store->statements[i].expanded);
    jobq__free(store);
}

static int open_store(const jobq_driver_config *config, void **store_out)
{
    const char *schema = config->schema ? config->schema : "jobqueue";
    pgsql_store *store = jobq__zalloc(sizeof(*store));
    const size_t length = strlen(schema), max_suffix = PG_SCHEMA_MAX - strlen("jobqueue_");

    if (!store)
        return jobq__error_nomem();
    store->config = config;
    snprintf(store->schema, sizeof(store->schema), "\"%s\"", schema);
    /* Channel names, like all identifiers, are limited to 63 bytes. */
    snprintf(store->channel, sizeof(store->channel), "jobqueue_%s",
             length > max_suffix ? schema + length - max_suffix : schema);
    store->connect_timeout_ms =
        config->connect_timeout_ms > 0 ? config->connect_timeout_ms : DEFAULT_TIMEOUT_MS;
    store->read_timeout_ms =
        config->read_timeout_ms > 0 ? config->read_timeout_ms : DEFAULT_TIMEOUT_MS;
    /* It must not be negative, because the table `listener` gives negative keys another meaning. */
    store->listener_key = (int64_t)(jobq__rng_u64() >> 1);
    *store_out = store;
    return 0;
}

static void close_store(void *store)
{
    if (!store)
        return;
    jobq__pgsql_disconnect(store);
    free_store(store);
}

/* PQfinish would terminate the parent's session, so this closes only the child's descriptor and
 * leaks libpq's memory. */
static void close_after_fork(void *handle)
{
    pgsql_store *store = handle;

    if (store->conn && PQsocket(store->conn) >= 0)
        close(PQsocket(store->conn));
    free_store(store);
}

const jobq_driver jobq__pgsql_driver = {
    .name = "postgresql",
    .schemes = "postgresql postgres",
    .features = JOBQ_FEATURE_SHARED | JOBQ_FEATURE_ATOMIC_BATCH | JOBQ_FEATURE_TX_STATEMENT,
    .max_batch = MAX_BATCH,
    .max_body = MAX_BODY,
    .options = "schema ca cert key verify listen connect_timeout",
    .accepts_option = jobq__pgsql_accepts_option,
    .client_options = jobq__pgsql_client_options,
    .open = open_store,
    .close = close_store,
    .after_fork = close_after_fork,
    .diagnose = jobq__pgsql_diagnose,
    .tx_statement = jobq__pgsql_tx_statement,
    .tx_dialect = &jobq__pgsql_tx_dialect,
    .deferred_queues = jobq__pgsql_deferred_queues,
    .count_backlog = jobq__pgsql_count_backlog,
    JOBQ__OPERATION_LIST(JOBQ__OPERATION_MEMBER, pgsql) /* push, exchange, ... */
};
