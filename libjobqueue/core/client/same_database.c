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
#include "driver/store/store.h"
#include "util/error.h"
#include "util/str.h"

typedef struct {
    const char *host, *database;
    long port;
} location;

/* These options of libpq override the parts of the URL. */
static int read_option(void *user_data, const char *name, const char *value, size_t n)
{
    location *where = user_data;

    (void)n;
    if (strcmp(name, "host") == 0)
        where->host = value;
    else if (strcmp(name, "dbname") == 0)
        where->database = value;
    else if (strcmp(name, "port") == 0)
        where->port = strtol(value, NULL, 10);
    return 0;
}

/* Fills in what read_option has not. Every local address, including a socket, is "localhost". */
static void complete_location(location *where, const jobq_driver_config *config, int default_port)
{
    const char *host = where->host ? where->host : config->host.p;
    const char *database = where->database ? where->database : config->path.p;
    const bool is_local = !host || !host[0] || host[0] == '/' ||
                          jobq__str_list_contains("127.0.0.1 ::1 [::1]", host, strlen(host));

    where->host = is_local ? "localhost" : host;
    where->database = database + (database[0] == '/'); /* a DSN without a host keeps the slash */
    if (!where->port)
        where->port = config->port ? config->port : default_port;
}

bool jobq__is_same_file(const char *a, const char *b)
{
    struct stat x, y;

    return strcmp(a, b) == 0 ||
           (stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino);
}

static bool is_same_database(const jobq__store *store, const jobq_driver_config *config,
                             location other)
{
    const jobq_driver *driver = jobq__driver_find(config->scheme, strlen(config->scheme));
    location own = {0};

    /* Only SQL drivers have a tx_dialect, and each has its own. */
    if (!driver || !driver->tx_dialect || driver->tx_dialect != store->driver->tx_dialect)
        return false;
    if (store->file)
        return jobq__is_same_file(store->file, config->path.p);
    for (size_t i = 0; i < store->config.extra_count; i++)
        read_option(&own, store->config.extra[i].name, store->config.extra[i].value, 0);
    complete_location(&own, &store->config, driver->tx_dialect->default_port);
    complete_location(&other, config, driver->tx_dialect->default_port);
    return strcasecmp(own.host, other.host) == 0 && own.port == other.port &&
           strcmp(own.database, other.database) == 0;
}

/* The options are not validated, because the application may use some that we do not support. */
int jobq_queue_uses_database(const jobq_queue *queue, const char *dsn)
{
    jobq__arena arena = {0};
    jobq_driver_config config;
    location other = {0};
    const int rc =
        queue && dsn ? jobq__dsn_parse(dsn, &arena, &config, read_option, &other) : JOBQ_EINVAL;
    const bool is_same = rc == 0 && is_same_database(queue->store, &config, other);

    jobq__arena_free(&arena);
    if (rc == JOBQ_ENOMEM)
        return rc;
    jobq__error_clear();
    return is_same;
}
