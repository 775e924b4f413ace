/* SPDX-License-Identifier: MIT
 *
 * Decides from two DSNs whether a queue's store is in the application's database. The framework
 * adapters ask, because only then can a push be part of the application's transaction.
 */
#include <jobqueue/sys/view.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "core/client/view.h"
#include "driver/store.h"
#include "util/error.h"

/* Returns a query parameter of the DSN, or else `otherwise`, or else "". */
static const char *option_or(const jobq__store *store, const char *name, jobq_slice otherwise)
{
    const char *value = jobq__dsn_option(&store->config, name);

    if (value)
        return value;
    return otherwise.n ? otherwise.p : "";
}

/* Returns "localhost" for every local address, including a Unix socket. */
static const char *host_of(const jobq__store *store)
{
    const char *host = option_or(store, "host", store->config.host);
    const bool is_local = !host[0] || host[0] == '/' || strcmp(host, "127.0.0.1") == 0 ||
                          strcmp(host, "::1") == 0 || strcmp(host, "[::1]") == 0;

    return is_local ? "localhost" : host;
}

static long port_of(const jobq__store *store)
{
    const long port = strtol(option_or(store, "port", jobq__slice(NULL, 0)), NULL, 10);

    if (port)
        return port;
    return store->config.port ? store->config.port : store->driver->tx_dialect->default_port;
}

/* Strips the leading slash, which the path still has if the DSN has no host. */
static const char *database_name_of(const jobq__store *store)
{
    const char *name = option_or(store, "dbname", store->config.path);

    return name + (name[0] == '/');
}

bool jobq__is_same_file(const char *a, const char *b)
{
    struct stat x, y;

    return strcmp(a, b) == 0 ||
           (stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino);
}

static bool is_same_database(const jobq__store *a, const jobq__store *b)
{
    /* Only SQL drivers have a tx_dialect, and each has its own. */
    if (!a->driver->tx_dialect || a->driver->tx_dialect != b->driver->tx_dialect)
        return false;
    if (a->file || b->file)
        return a->file && b->file && jobq__is_same_file(a->file, b->file);
    return strcasecmp(host_of(a), host_of(b)) == 0 && port_of(a) == port_of(b) &&
           strcmp(database_name_of(a), database_name_of(b)) == 0;
}

/* Returns 1 or 0, or JOBQ_ENOMEM. The temporary handle only parses `dsn` and never connects. */
int jobq_queue_uses_database(const jobq_queue *queue, const char *dsn)
{
    jobq_queue *other = NULL;
    bool is_same;
    int rc;

    jobq__error_clear();
    /* Without a colon it would be the name of a connection. */
    if (!queue || !dsn || !strchr(dsn, ':'))
        return 0;
    rc = jobq_queue_new(dsn, NULL, &other);
    if (rc == JOBQ_ENOMEM)
        return rc;
    is_same = rc == 0 && is_same_database(queue->store, other->store);
    jobq_queue_free(other);
    jobq__error_clear();
    return is_same;
}
