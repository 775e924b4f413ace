/* SPDX-License-Identifier: MIT
 *
 * Creates a store handle without connecting: resolves the DSN, selects the driver and applies the
 * options.
 */
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/binding.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "config/settings.h"
#include "driver/store/store.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/str.h"

struct query_options {
    jobq__store *store;
    jobq_conf *conf; /* receives our options */
    jobq_driver_option *client_options;
    size_t client_count;
};

#define DEFAULT_DSN "sqlite:jobqueue.db"
#define DSN_VARIABLE "JOBQUEUE_DSN"

enum { CONNECTION_NAME_MAX = 64 };

/* ---- options --------------------------------------------------------------------------------- */

/* Each option in the query string of the DSN is either one of ours, or a "client option", which is
 * passed on to the database's client library, such as libpq. Our options are merged with those that
 * the caller gave in code (a jobq_conf), and then copied into the plain struct that the driver
 * reads (jobq_driver_config). */

static int add_client_option(struct query_options *query, const char *name, const char *value)
{
    jobq_driver_option *options = jobq__arena_grow(&query->store->arena, query->client_options,
                                                   query->client_count, sizeof(*options));

    if (!options)
        return jobq__error_nomem();
    query->client_options = options;
    options[query->client_count++] = (jobq_driver_option){name, value}; /* already in the arena */
    return 0;
}

/* Returns the i-th name in the list of our options followed by the client options, or NULL after
 * the last. Error messages use it to suggest names. */
static const char *option_name_at(void *user_data, size_t i)
{
    const struct query_options *query = user_data;
    const char *const *client_names = query->store->driver->client_options;
    size_t own_count = 0;

    while (jobq__conf_next_name(query->conf, own_count)) /* the name at that index, or NULL */
        own_count++;
    if (i < own_count)
        return jobq__conf_next_name(query->conf, i);
    for (size_t k = 0; client_names && client_names[k]; k++)
        if (own_count + k == i)
            return client_names[k];
    return NULL;
}

/* Those of our options that only some drivers support. */
static const struct {
    const char *name;
    size_t setting_offset; /* also the option's index in jobq_conf.is_set */
} driver_specific[] = {
    {"synchronous", offsetof(jobq__settings, synchronous)},
    {"prefix", offsetof(jobq__settings, prefix)},
    {"schema", offsetof(jobq__settings, schema)},
    {"ca", offsetof(jobq__settings, ca)},
    {"cert", offsetof(jobq__settings, cert)},
    {"key", offsetof(jobq__settings, key)},
    {"verify", offsetof(jobq__settings, verify)},
    {"listen", offsetof(jobq__settings, listen)},
    {"connect_timeout", offsetof(jobq__settings, connect_timeout_ms)},
};
enum { DRIVER_SPECIFIC_COUNT = JOBQ_ARRAY_LENGTH(driver_specific) };

/* Options that are not in driver_specific are supported by every driver. */
static bool supports_option(const jobq_driver *driver, const char *name)
{
    for (size_t i = 0; i < DRIVER_SPECIFIC_COUNT; i++)
        if (strcmp(driver_specific[i].name, name) == 0)
            return jobq__str_list_contains(driver->options, name, strlen(name));
    return true;
}

static const char *supported_option_name_at(void *user_data, size_t i)
{
    const struct query_options *query = user_data;
    const char *name;
    size_t supported = 0;

    for (size_t k = 0; (name = option_name_at(user_data, k)) != NULL; k++) {
        if (!supports_option(query->store->driver, name))
            continue;
        if (supported == i)
            return name;
        supported++;
    }
    return NULL;
}

static int unknown_option_error(struct query_options *query, const char *name)
{
    const char *suggestion = jobq__str_nearest(name, option_name_at, query);
    char allowed[700];

    /* It may come from a framework's settings, where our option names would not help. */
    if (!suggestion && strncmp(name, "ssl", 3) == 0)
        return jobq__error_set_subject(
            JOBQ_ECONF, name, strlen(name),
            "the TLS setting \"%.64s\" is not supported; give jobqueue a DSN without it", name);
    if (!suggestion) {
        jobq__str_list(allowed, sizeof(allowed), supported_option_name_at, query);
        return jobq__error_set_subject(JOBQ_ECONF, name, strlen(name),
                                       "unknown option \"%.64s\" (allowed: %s)", name, allowed);
    }
    return jobq__error_set_subject(JOBQ_ECONF, name, strlen(name),
                                   "unknown option \"%.64s\", did you mean \"%s\"?", name,
                                   suggestion);
}

static bool is_client_option(const jobq_driver *driver, const char *name)
{
    for (const char *const *known = driver->client_options; known && *known; known++)
        if (strcmp(*known, name) == 0)
            return true;
    return driver->accepts_option && driver->accepts_option(name);
}

/* Our option takes precedence over a client option of the same name. */
static int apply_option(void *user_data, const char *name, const char *value, size_t n)
{
    struct query_options *query = user_data;
    const jobq_driver *driver = query->store->driver;

    if (jobq_conf_check(query->conf, name) == 0)
        return jobq_conf_set(query->conf, name, value, n);
    if (is_client_option(driver, name)) {
        jobq__error_clear();
        return add_client_option(query, name, value);
    }
    /* For one of our options that does not belong in a DSN, such as a worker's, jobq_conf_check has
     * already set the error. */
    return jobq__conf_is_option(name) ? jobq__error_code() : unknown_option_error(query, name);
}

/* Adds the options of the query string to `conf`, whose own values take precedence. In
 * jobq_conf_merge(to, from), the values of `from` win. The DSN is therefore parsed into the empty
 * `scratch`, `conf` is merged over it, and the result is copied back. */
static int merge_dsn_options(jobq__store *store, jobq_conf *conf, jobq_conf *scratch)
{
    struct query_options query = {.store = store, .conf = scratch};
    int rc = jobq__dsn_parse(store->dsn, &store->arena, &store->config, apply_option, &query);

    store->config.extra = query.client_options;
    store->config.extra_count = query.client_count;
    rc = rc ? rc : jobq_conf_merge(scratch, conf);
    if (rc < 0)
        return rc;
    jobq_conf_reset(conf);
    return jobq_conf_merge(conf, scratch);
}

/* Rejects options that the driver does not support, rather than ignoring them. */
static int check_options(const jobq_driver *driver, const jobq_conf *conf)
{
    for (size_t i = 0; i < DRIVER_SPECIFIC_COUNT; i++)
        if (conf->is_set[driver_specific[i].setting_offset] &&
            !supports_option(driver, driver_specific[i].name))
            return jobq__error_config(
                "the %s driver has no option \"%s\" (driver-specific options: %s)", driver->name,
                driver_specific[i].name, driver->options[0] ? driver->options : "none");
    return 0;
}

/* Copies a string that may be NULL. Returns false if out of memory. */
static bool copy_option(jobq__store *store, const char *value, const char **copy_out)
{
    *copy_out = value ? jobq__arena_copy(&store->arena, value, strlen(value)) : NULL;
    return !value || *copy_out;
}

/* Each of these options must also be part of the key in core/persistent.c. */
static int fill_driver_config(jobq__store *store, const jobq_conf *conf)
{
    jobq_driver_config *config = &store->config;
    const jobq__settings *settings = &conf->s;

    config->migrate = settings->migrate;
    /* The DSN parser has set a default, which is false if the DSN only asks for encryption, as
     * ssl-mode=REQUIRED does. The default applies unless the user has given `ca` or `verify`. */
    if (settings->ca || jobq__conf_is_set(conf, verify))
        config->verify = settings->verify;
    config->verify_explicit = jobq__conf_is_set(conf, verify);
    config->listen = settings->listen;
    config->read_timeout_ms = settings->read_timeout_ms;
    config->connect_timeout_ms = settings->connect_timeout_ms;
    if (!copy_option(store, settings->synchronous, &config->synchronous) ||
        !copy_option(store, settings->prefix, &config->prefix) ||
        !copy_option(store, settings->schema, &config->schema) ||
        !copy_option(store, settings->ca, &config->ca) ||
        !copy_option(store, settings->cert, &config->cert) ||
        !copy_option(store, settings->key, &config->key))
        return jobq__error_nomem();
    return 0;
}

/* Adds the options in store->dsn to `conf`, whose own values take precedence, and fills
 * store->config. Returns 0, or an error code if an option is invalid for store->driver. */
static int apply_options(jobq__store *store, jobq_conf *conf)
{
    jobq_conf *scratch = jobq_conf_new(JOBQ_SCOPE_CONNECTION, JOBQ_STYLE_SNAKE);
    int rc = scratch ? merge_dsn_options(store, conf, scratch) : jobq__error_nomem();

    jobq_conf_free(scratch);
    rc = rc ? rc : fill_driver_config(store, conf);
    return rc ? rc : check_options(store->driver, conf);
}

/* ---- creating the handle --------------------------------------------------------------------- */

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

/* Copies a DSN without the spaces or the line end that a file leaves around it. They would become
 * part of the name of a file or a database. NULL gives "". Returns NULL if out of memory. */
static const char *copy_trimmed(jobq__store *store, const char *dsn)
{
    const jobq_slice text = dsn ? jobq__str_trim(dsn, strlen(dsn)) : jobq__slice_text("");

    return jobq__arena_copy(&store->arena, text.p, text.n);
}

/* Resolves a connection name to the DSN in its variable: "eu-mail" reads $JOBQUEUE_DSN_EU_MAIL. */
static int resolve_connection_name(jobq__store *store, const char *name)
{
    char variable[sizeof(DSN_VARIABLE "_") + CONNECTION_NAME_MAX] = DSN_VARIABLE "_";
    size_t used = strlen(variable);

    for (const char *c = name; *c; c++) {
        if (*c >= 'a' && *c <= 'z')
            variable[used++] = (char)(*c - 'a' + 'A');
        else if (*c == '-')
            variable[used++] = '_';
        else
            variable[used++] = *c;
    }

    variable[used] = '\0';
    store->connection = name;
    store->dsn = copy_trimmed(store, runtime.get_variable(variable));
    if (!store->dsn)
        return jobq__error_nomem();
    if (!*store->dsn)
        return jobq__error_config(
            "connection \"%s\" is not configured: set %s, or pass a DSN such as sqlite:FILE", name,
            variable);
    return 0;
}

/* Sets store->dsn, store->connection and store->is_default. `dsn` is a DSN, a connection name such
 * as "reports", or NULL for $JOBQUEUE_DSN or the default. */
static int resolve_dsn(jobq__store *store, const char *dsn)
{
    const char *given = copy_trimmed(store, dsn ? dsn : runtime.get_variable(DSN_VARIABLE));

    if (!given)
        return jobq__error_nomem();
    store->connection = "default";
    store->is_default = !dsn && !*given;
    store->dsn = store->is_default ? DEFAULT_DSN : given;
    if (store->is_default && runtime.is_web_server)
        return jobq__error_config(
            "JOBQUEUE_DSN is not set, and a web request cannot use the default file jobqueue.db; "
            "set it before the queue is created, or pass a DSN such as "
            "sqlite:/srv/app/var/queue.db");
    return is_connection_name(given) ? resolve_connection_name(store, given) : 0;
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
    int rc = resolve_dsn(store, dsn);

    if (rc < 0)
        return rc;
    store->masked_dsn = jobq__dsn_mask(store->dsn, &store->arena);

    /* This pass skips the options, so that a missing driver is reported first. */
    rc = jobq__dsn_parse(store->dsn, &store->arena, &store->config, /* option */ NULL, NULL);
    if (rc < 0)
        return rc;

    store->driver = jobq__driver_find(store->config.scheme, strlen(store->config.scheme));
    if (!store->driver)
        return jobq__error_code();
    rc = check_has_slashes(store);
    rc = rc ? rc : apply_options(store, conf);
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
    copy->may_create_default = store->may_create_default;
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
