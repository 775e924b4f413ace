/* SPDX-License-Identifier: MIT
 *
 * The operation table of the MariaDB and MySQL driver, and the life cycle of its handles.
 */
#include <unistd.h>

#include "driver/mysql/mysql.h"
#include "util/alloc.h"

static int open_store(const jobq_driver_config *config, void **store_out)
{
    mysql_store *store = jobq__zalloc(sizeof(*store));
    int rc;

    if (!store)
        return jobq__error_nomem();
    store->config = config;
    rc = jobq__mysql_parse_options(store);
    if (rc < 0)
        jobq__free(store);
    else
        *store_out = store;
    return rc;
}

static void close_store(void *handle)
{
    if (handle)
        jobq__mysql_disconnect(handle);
    jobq__free(handle);
}

/* In a forked child, only the descriptor is closed. mysql_close() would end the parent's
 * session. */
static void close_after_fork(void *handle)
{
    mysql_store *store = handle;

    if (store && store->db)
        close(mysql_get_socket(store->db));
    jobq__free(store);
}

const jobq_driver jobq__mysql_driver = {
    .name = "mysql",
    .schemes = "mysql mariadb",
    .features = JOBQ_FEATURE_SHARED | JOBQ_FEATURE_ATOMIC_BATCH | JOBQ_FEATURE_TX_STATEMENT,
    .max_batch = MYSQL_MAX_BATCH,
    .max_body = (size_t)64 << 20,
    .options = "connect_timeout ca cert key verify",
    .client_options = jobq__mysql_option_names,
    .open = open_store,
    .close = close_store,
    .after_fork = close_after_fork,
    .diagnose = jobq__mysql_diagnose,
    .tx_statement = jobq__mysql_tx_statement,
    .tx_dialect = &jobq__mysql_tx_dialect,
    .deferred_queues = jobq__mysql_deferred_queues,
    .count_backlog = jobq__mysql_count_backlog,
    JOBQ__OPERATION_LIST(JOBQ__OPERATION_MEMBER, mysql) /* push, exchange, ... */
};
