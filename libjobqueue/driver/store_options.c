/* SPDX-License-Identifier: MIT
 *
 * Applies the connection options of a new store handle.
 *
 * Each option in the query string of the DSN is either one of ours, or a "client option", which is
 * passed on to the database's client library, such as libpq. Our options are merged with those that
 * the caller gave in code (a jobq_conf), and then copied into the plain struct that the driver
 * reads (jobq_driver_config).
 */
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/binding.h>
#include <string.h>

#include "driver/store.h"
#include "util/error.h"
#include "util/str.h"

struct query_options {
    jobq__store *store;
    jobq_conf *conf; /* receives our options */
    jobq_driver_option *client_options;
    size_t client_count;
};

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

/* Each of these options must also be part of the key in core/client/persistent.c. */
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

int jobq__store_apply_options(jobq__store *store, jobq_conf *conf)
{
    jobq_conf *scratch = jobq_conf_new(JOBQ_SCOPE_CONNECTION, JOBQ_STYLE_SNAKE);
    int rc = scratch ? merge_dsn_options(store, conf, scratch) : jobq__error_nomem();

    jobq_conf_free(scratch);
    rc = rc ? rc : fill_driver_config(store, conf);
    return rc ? rc : check_options(store->driver, conf);
}
