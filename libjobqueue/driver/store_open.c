/* SPDX-License-Identifier: MIT
 *
 * Creates a store handle without connecting: resolves the DSN, selects the driver and applies the
 * options.
 */
#include <jobqueue/sys/binding.h>

#include "driver/store.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/error.h"
#include "util/str.h"

#define DEFAULT_DSN "sqlite:jobqueue.db"
#define DSN_VARIABLE "JOBQUEUE_DSN"

enum { CONNECTION_NAME_MAX = 64 };

/* A binding can replace it. */
static jobq_environment runtime = {.get_variable = getenv};

void jobq_environment_set(jobq_environment environment)
{
    runtime = environment;
}

static bool is_connection_name(const char *s)
{
    size_t n = strspn(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-");

    return n > 0 && n <= CONNECTION_NAME_MAX && s[n] == '\0';
}

/* Resolves a connection name to the DSN in its variable: "eu-mail" reads $JOBQUEUE_DSN_EU_MAIL. */
static int resolve_connection_name(const char *name, const char **dsn_out)
{
    char variable[sizeof(DSN_VARIABLE "_") + CONNECTION_NAME_MAX] = DSN_VARIABLE "_";
    size_t used = strlen(variable);
    const char *value;

    for (const char *c = name; *c; c++) {
        if (*c >= 'a' && *c <= 'z')
            variable[used++] = (char)(*c - 'a' + 'A');
        else if (*c == '-')
            variable[used++] = '_';
        else
            variable[used++] = *c;
    }

    variable[used] = '\0';
    value = runtime.get_variable(variable);
    if (!value || !*value)
        return jobq__error_config(
            "connection \"%s\" is not configured: set %s, or pass a DSN such as sqlite:FILE", name,
            variable);
    *dsn_out = value;
    return 0;
}

/* Sets *dsn_out to the DSN to use, and sets store->connection and store->is_default. `dsn` is a
 * DSN, a connection name such as "reports", or NULL for $JOBQUEUE_DSN or the default. */
static int resolve_dsn(jobq__store *store, const char *dsn, const char **dsn_out)
{
    store->connection = "default";
    if (!dsn) {
        dsn = runtime.get_variable(DSN_VARIABLE);
        store->is_default = !dsn || !*dsn;
        dsn = store->is_default ? DEFAULT_DSN : dsn;
    }
    if (store->is_default && runtime.is_web_server)
        return jobq__error_config(
            "JOBQUEUE_DSN is not set, and a web request cannot use the default file jobqueue.db; "
            "set it before the queue is created, or pass a DSN such as "
            "sqlite:/srv/app/var/queue.db");
    *dsn_out = dsn;
    if (!is_connection_name(dsn))
        return 0;
    store->connection = jobq__arena_copy(&store->arena, dsn, strlen(dsn));
    return store->connection ? resolve_connection_name(store->connection, dsn_out)
                             : jobq__error_nomem();
}

static const char *copy_string(jobq__store *store, const char *text)
{
    return text ? jobq__arena_copy(&store->arena, text, strlen(text)) : NULL;
}

static int file_dsn_error(const jobq_driver *driver, const char *problem)
{
    return jobq__error_config("%s: %s; use %s:FILE or %s:///ABSOLUTE/FILE", driver->name, problem,
                              driver->name, driver->name);
}

/* For a store that is a file, validates the path and sets store->file. The path is made absolute,
 * so that a later chdir does not select another file. */
static int resolve_file(jobq__store *store)
{
    jobq_driver_config *config = &store->config;
    const jobq_driver *driver = store->driver;
    char cwd[PATH_MAX], *full;
    size_t n;

    if (!(driver->features & JOBQ_FEATURE_FILE))
        return 0;
    if (config->host.n || config->user.n)
        return file_dsn_error(driver, "the DSN must not contain a host");
    if (config->path.n == 0)
        return file_dsn_error(driver, "the DSN has no file name");
    if (strcmp(config->path.p, ":memory:") == 0 || strcmp(config->path.p, "/:memory:") == 0)
        return file_dsn_error(
            driver,
            "in-memory databases are not supported (the DSN memory: selects an in-process store)");
    if (((const char *)config->path.p)[0] == '/') {
        store->file = config->path.p;
        return 0;
    }
    if (!getcwd(cwd, sizeof(cwd)))
        return file_dsn_error(driver, "cannot determine the working directory");

    n = strlen(cwd) + sizeof("/") + config->path.n;
    full = jobq__arena_alloc(&store->arena, n);
    if (!full)
        return jobq__error_nomem();

    snprintf(full, n, "%s/%s", cwd, (const char *)config->path.p);
    store->file = full;
    config->path = jobq__slice_text(full);
    if (runtime.is_web_server && jobq__store_file_is_missing(store))
        return jobq__error_config(
            "%s: a web request cannot create %s from a relative path; use an absolute path "
            "outside the document root",
            driver->name, full);
    return 0;
}

/* Rejects a server DSN such as "mysql:user:secret@host/app". Without "//", the password would be
 * parsed as part of the database name and could appear in messages. */
static int check_has_slashes(const jobq__store *store)
{
    const jobq_driver_config *config = &store->config;
    const bool is_in_memory = !(store->driver->features & JOBQ_FEATURE_SHARED);
    const bool is_file = store->driver->features & JOBQ_FEATURE_FILE;

    if (is_in_memory || is_file || config->host.p)
        return 0;
    return jobq__error_config("the %s DSN lacks \"//\"; use %s://HOST/...", config->scheme,
                              config->scheme);
}

static int init_store(jobq__store *store, const char *dsn, jobq_conf *conf)
{
    const char *resolved_dsn = NULL;
    int rc = resolve_dsn(store, dsn, &resolved_dsn);

    if (rc < 0)
        return rc;

    store->dsn = copy_string(store, resolved_dsn);
    store->masked_dsn = jobq__dsn_mask(resolved_dsn, &store->arena);
    if (!store->dsn)
        return jobq__error_nomem();

    /* This pass skips the options, so that a missing driver is reported first. */
    rc = jobq__dsn_parse(resolved_dsn, &store->arena, &store->config, /* option */ NULL, NULL);
    if (rc < 0)
        return rc;

    store->driver = jobq__driver_find(store->config.scheme, strlen(store->config.scheme));
    if (!store->driver)
        return jobq__error_code();
    rc = check_has_slashes(store);
    rc = rc ? rc : jobq__store_apply_options(store, conf);
    return rc < 0 ? rc : resolve_file(store);
}

int jobq__store_new(const char *dsn, jobq_conf *conf, jobq__store **store_out)
{
    jobq__store *store = jobq__zalloc(sizeof(*store));
    jobq_conf *defaults = conf ? NULL : jobq_conf_new(JOBQ_SCOPE_CONNECTION, JOBQ_STYLE_SNAKE);
    int rc;

    if (store && (conf || defaults))
        rc = init_store(store, dsn, conf ? conf : defaults);
    else
        rc = jobq__error_nomem();

    jobq_conf_free(defaults);
    if (rc < 0) {
        jobq__store_free(store);
        return rc;
    }
    *store_out = store;
    return 0;
}

/* Gives a clone the original's connection name and absolute path. The DSN alone does not determine
 * them, because the working directory may have changed. */
static int copy_location(jobq__store *copy, const jobq__store *store)
{
    copy->connection = copy_string(copy, store->connection);
    copy->is_default = store->is_default;
    if (store->file) {
        copy->file = copy_string(copy, store->file);
        copy->config.path = jobq__slice(copy->file, strlen(store->file));
    }
    return copy->connection && (copy->file || !store->file) ? 0 : jobq__error_nomem();
}

int jobq__store_clone(const jobq__store *store, jobq_conf *conf, jobq__store **clone_out)
{
    jobq__store *copy = NULL;
    int rc;

    if (!(store->driver->features & JOBQ_FEATURE_SHARED))
        return jobq__error_set(JOBQ_EUNSUPPORTED,
                               "the %s store cannot be shared between queue handles",
                               store->driver->name);
    rc = jobq__store_new(store->dsn, conf, &copy);
    rc = rc ? rc : copy_location(copy, store);
    if (rc < 0) {
        jobq__store_free(copy);
        return rc;
    }
    *clone_out = copy;
    return 0;
}

const jobq_driver *jobq__store_driver(const jobq__store *store)
{
    return store->driver;
}

const char *jobq__store_masked_dsn(const jobq__store *store)
{
    return store->masked_dsn;
}

const char *jobq__store_connection(const jobq__store *store)
{
    return store->connection;
}

const char *jobq__store_file(const jobq__store *store)
{
    return store->file;
}

bool jobq__store_file_is_missing(const jobq__store *store)
{
    return store->file && access(store->file, F_OK) != 0 && errno == ENOENT;
}
