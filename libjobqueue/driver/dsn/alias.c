/* SPDX-License-Identifier: MIT
 *
 * Translates the DSNs of frameworks and hosting providers, so that DATABASE_URL and REDIS_URL work
 * unchanged. doc/reference/dsn.md lists the aliases.
 *
 * TLS parameters fail closed: a mode without an equivalent becomes the next stricter one, and
 * unknown values and contradictions are errors.
 */
#include <jobqueue/sys/array.h>
#include <string.h>
#include <strings.h>

#include "driver/dsn/dsn.h"
#include "util/error.h"
#include "util/str.h"

#define TRUE_VALUES "true on yes 1"
#define FALSE_VALUES "false off no 0"

enum { SQLITE = 1, REDIS = 2, PGSQL = 4, MYSQL = 8, SERVER = REDIS | PGSQL | MYSQL };

/* Maps the schemes in `names` to our `scheme`. */
typedef struct {
    int store;
    const char *names; /* separated by spaces */
    const char *scheme;
    /* Redis only: the scheme to use if an option asks for TLS, or NULL if there is none. */
    const char *tls_scheme;
} scheme_alias;

static const scheme_alias schemes[] = {
    {SQLITE, "sqlite sqlite3 pdo-sqlite pdo_sqlite", "sqlite", NULL},
    {PGSQL, "postgresql postgres pgsql psql postgis pdo-pgsql pdo_pgsql", "postgresql", NULL},
    {MYSQL, "mysql mysql2 mysqli pdo-mysql pdo_mysql", "mysql", NULL},
    {MYSQL, "mariadb", "mariadb", NULL},
    {REDIS, "redis valkey tcp", "redis", "rediss"},
    {REDIS, "rediss valkeys tls", "rediss", "rediss"},
    {REDIS, "redis+unix redis+socket unix", "redis+unix", NULL},
    {REDIS, "redis-cluster redis+cluster", "redis-cluster", "rediss-cluster"},
    {REDIS, "rediss-cluster rediss+cluster", "rediss-cluster", "rediss-cluster"},
    {REDIS, "redis-sentinel redis+sentinel", "redis-sentinel", "rediss-sentinel"},
    {REDIS, "rediss-sentinel rediss+sentinel", "rediss-sentinel", "rediss-sentinel"},
};

/* What the options say about TLS. On and off are separate bits, so that combining the flags of all
 * options reveals contradictions. TLS_PREFERRED counts only if no other flag is set. */
enum { TLS_OFF = 1, TLS_ON = 2, TLS_VERIFY = 4, TLS_NO_VERIFY = 8, TLS_PREFERRED = 16 };

/* Maps another library's query parameter (`names` and `values`) to our option, or to TLS flags. A
 * row that has neither discards the parameter. */
typedef struct {
    int stores;
    int tls;               /* the TLS_* flags that the parameter implies */
    const char *names;     /* separated by spaces */
    const char *values;    /* separated by spaces; NULL: any */
    const char *our_name;  /* the option that it sets; NULL: none */
    const char *our_value; /* NULL: use the parameter's value */
} option_alias;

#define SSL_MODE_NAMES "ssl-mode ssl_mode sslmode"
#define VERIFY_CERT_NAMES \
    "ssl_verify_cert ssl-verify-server-cert verifyServerCertificate ssl[verify_peer]"
#define VERIFY_HOST_NAMES "ssl_verify_identity ssl_check_hostname ssl[verify_peer_name]"

/* The first row that matches the store, the name and the value applies. For example, this row turns
 * "pgbouncer=yes" into "listen=false":
 *
 *      stores tls names        values       our_name  our_value
 *     {PGSQL, 0,  "pgbouncer", TRUE_VALUES, "listen", "false"}
 */
static const option_alias aliases[] = {
    /* These configure the application's own client or pool, and are ignored. */
    {SQLITE | PGSQL | MYSQL, 0, "serverVersion charset collation encoding", NULL, NULL, NULL},
    {SQLITE, 0, "check_same_thread foreign_key_constraints", NULL, NULL, NULL},
    {PGSQL | MYSQL, 0, "pool pool_timeout connection_limit reconnect", NULL, NULL, NULL},
    {PGSQL, 0, "supa client_encoding statement_cache_size prepared_statement_cache_size", NULL,
     NULL, NULL},
    {PGSQL, 0, "replication", FALSE_VALUES, NULL, NULL},
    {MYSQL, 0, "use_unicode binary_prefix parseTime serverTimezone", NULL, NULL, NULL},
    {REDIS, 0,
     "decode_responses health_check_interval retry_on_timeout retry_interval socket_keepalive "
     "tcp_keepalive max_connections persistent_id protocol family lazy client_name lib_name "
     "lib_version encoding encoding_errors socket_read_size retry_on_error name max_retries "
     "backoff_algorithm backoff_base backoff_cap serializer compression compression_level "
     "heartbeat",
     NULL, NULL, NULL},

    /* Other names for our options. */
    {SERVER, 0, "socket_timeout", NULL, "read_timeout", NULL},
    {REDIS, 0, "read_write_timeout", NULL, "read_timeout", NULL},
    {PGSQL, 0, "pgbouncer", TRUE_VALUES, "listen", "false"},
    {PGSQL, 0, "pgbouncer", FALSE_VALUES, NULL, NULL},
    {MYSQL, 0, "unix_socket socketPath", NULL, "socket", NULL},
    {REDIS, 0, "timeout socket_connect_timeout", NULL, "connect_timeout", NULL},
    {REDIS, 0, "database dbindex virtual_host", NULL, "db", NULL},
    {REDIS, 0, "auth", NULL, "password", NULL},
    {SERVER, 0, "username", NULL, "user", NULL},

    /* TLS on PostgreSQL, where everything becomes libpq's sslmode. */
    {PGSQL, 0, "ssl requiressl", TRUE_VALUES, "sslmode", "require"},
    {PGSQL, 0, "requiressl", FALSE_VALUES, "sslmode", "prefer"},
    {PGSQL, 0, "ssl", FALSE_VALUES, "sslmode", "disable"},
    {PGSQL, 0, "ssl sslmode", "no-verify", "sslmode", "require"},
    {PGSQL, 0, "ssl sslmode", NULL, "sslmode", NULL}, /* libpq validates the value */

    /* TLS on MySQL and Redis. apply_tls acts on the combined flags. */
    {MYSQL | REDIS, TLS_ON, "tls ssl useSSL requireSSL", TRUE_VALUES, NULL, NULL},
    {MYSQL | REDIS, TLS_OFF, "tls ssl useSSL", FALSE_VALUES, NULL, NULL},
    {REDIS, TLS_ON, "scheme", "tls rediss", NULL, NULL},
    {REDIS, TLS_OFF, "scheme", "tcp redis", NULL, NULL},
    {MYSQL, TLS_ON | TLS_NO_VERIFY, "tls", "skip-verify", NULL, NULL},
    {MYSQL, TLS_PREFERRED, "tls " SSL_MODE_NAMES, "preferred prefer", NULL, NULL},
    {MYSQL, TLS_OFF, SSL_MODE_NAMES, "disabled disable", NULL, NULL},
    {MYSQL, TLS_ON | TLS_NO_VERIFY, SSL_MODE_NAMES, "required require", NULL, NULL},
    {MYSQL, TLS_ON | TLS_VERIFY, SSL_MODE_NAMES, "verify_ca verify-ca verify_identity verify-full",
     NULL, NULL},
    {MYSQL, TLS_ON | TLS_VERIFY, "sslaccept", "strict", NULL, NULL},
    {MYSQL, TLS_ON | TLS_NO_VERIFY, "sslaccept", "accept_invalid_certs", NULL, NULL},
    {MYSQL, TLS_ON | TLS_VERIFY, "ssl", "{\"rejectUnauthorized\":true}", NULL, NULL},
    {MYSQL, TLS_ON | TLS_NO_VERIFY, "ssl", "{\"rejectUnauthorized\":false}", NULL, NULL},
    {REDIS, TLS_ON | TLS_NO_VERIFY, "ssl_cert_reqs", "none cert_none", NULL, NULL},
    {REDIS, TLS_ON | TLS_VERIFY, "ssl_cert_reqs", "optional cert_optional required cert_required",
     NULL, NULL},
    {MYSQL | REDIS, TLS_ON | TLS_VERIFY, VERIFY_CERT_NAMES " " VERIFY_HOST_NAMES, TRUE_VALUES, NULL,
     NULL},
    {MYSQL | REDIS, TLS_ON | TLS_NO_VERIFY, VERIFY_CERT_NAMES, FALSE_VALUES, NULL, NULL},
    /* We cannot skip only the check of the host name, so verification stays on. */
    {MYSQL | REDIS, TLS_ON, VERIFY_HOST_NAMES, FALSE_VALUES, NULL, NULL},
    {MYSQL | REDIS, TLS_ON, "ssl-ca ssl_ca sslca ssl_ca_certs ssl[cafile]", NULL, "ca", NULL},
    {MYSQL | REDIS, TLS_ON, "ssl_capath ssl_ca_path", NULL, "ca", NULL},
    {MYSQL | REDIS, TLS_ON, "ssl-cert ssl_cert ssl_certfile ssl[local_cert]", NULL, "cert", NULL},
    {MYSQL | REDIS, TLS_ON, "ssl-key ssl_key ssl_keyfile ssl[local_pk]", NULL, "key", NULL},
};

typedef struct {
    const scheme_alias *scheme;
    jobq_driver_config *config;
    jobq__dsn_options options;
    int tls; /* TLS_* of all parameters */
} translation;

/* Searches a space-separated list, ignoring case. */
static bool list_contains(const char *list, const char *item)
{
    while (*list) {
        const size_t n = strcspn(list, " ");

        if (strncasecmp(list, item, n) == 0 && item[n] == '\0')
            return true;
        list += n + (list[n] == ' ');
    }
    return false;
}

/* Ignores the client library that SQLAlchemy appends (postgresql+psycopg), and the db+ or sqla+
 * that Celery prepends. */
static const scheme_alias *find_scheme(const char *name)
{
    const bool has_prefix = strncmp(name, "db+", 3) == 0 || strncmp(name, "sqla+", 5) == 0;
    const char *dialect = has_prefix ? strchr(name, '+') + 1 : name;
    const size_t dialect_length = strcspn(dialect, "+");

    if (strstr(name, "+ssl") || strstr(name, "+tls") || strstr(name, "cipher"))
        return NULL; /* a suffix that asks for encryption must not be ignored */
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(schemes); i++) {
        const scheme_alias *alias = &schemes[i];
        /* In a Redis scheme the part after "+" is significant, as in redis+sentinel. */
        const bool matches = alias->store == REDIS
                                 ? list_contains(alias->names, name)
                                 : jobq__str_list_contains(alias->names, dialect, dialect_length);

        if (matches)
            return alias;
    }
    return NULL;
}

static int conflict_error(const translation *state, const char *option)
{
    return jobq__error_config("the %s DSN has contradictory settings for \"%s\"; remove one",
                              state->config->scheme, option);
}

/* For other clients, a timeout of 0 or less means none. Our calls always have one, so the default
 * applies. */
static bool is_unlimited_timeout(const char *name, const char *value)
{
    const bool is_negative = value[0] == '-';
    const char *number = is_negative ? value + 1 : value;

    return list_contains("connect_timeout read_timeout", name) && number[0] &&
           !number[strspn(number, is_negative ? "0123456789." : "0.")];
}

/* Adds a translated option, and fails if it already has another value. `user` and `password`
 * instead override the credentials before the host. */
static int add_option(translation *state, const char *name, const char *value)
{
    jobq__dsn_options *options = &state->options;
    const bool is_server = state->scheme->store & SERVER;

    if (is_server && is_unlimited_timeout(name, value))
        return 0;
    if (is_server && strcmp(name, "user") == 0) {
        state->config->user = jobq__slice_text(value);
        return 0;
    }
    if (is_server && strcmp(name, "password") == 0) {
        state->config->password = jobq__slice_text(value);
        return 0;
    }

    for (size_t i = 0; i < options->count; i++)
        if (strcmp(options->items[i].name, name) == 0)
            return strcmp(options->items[i].value, value) == 0 ? 0 : conflict_error(state, name);
    options->items[options->count++] = (jobq_driver_option){name, value};
    return 0;
}

/* Applies the first matching row of `aliases`. If no row has the name, the option is kept
 * unchanged. If some have the name but none has the value, the error lists the allowed values.
 *
 * An option that `is_overridden` contributes only its TLS flags. */
static int translate_option(translation *state, const char *name, const char *value,
                            bool is_overridden)
{
    char allowed[256] = "";

    for (const option_alias *alias = aliases; alias < aliases + JOBQ_ARRAY_LENGTH(aliases);
         alias++) {
        const size_t used = strlen(allowed);

        if (!(alias->stores & state->scheme->store) || !list_contains(alias->names, name))
            continue;
        if (state->scheme->store == REDIS && !value[0])
            return 0; /* as in redis-py and kombu */
        if (!alias->values || list_contains(alias->values, value)) {
            state->tls |= alias->tls;
            if (!alias->our_name || is_overridden)
                return 0;
            return add_option(state, alias->our_name, alias->our_value ? alias->our_value : value);
        }
        jobq__format(allowed + used, sizeof(allowed) - used, " %s", alias->values);
    }
    if (!allowed[0])
        return is_overridden ? 0 : add_option(state, name, value);
    return jobq__error_config("invalid value \"%.64s\" for option \"%s\" (allowed:%s)", value, name,
                              allowed);
}

/* The last value of a repeated option counts, as in libpq, kombu and PHP. That must not turn
 * verification off, so two values of `verify` contradict each other. */
static bool is_overridden_later(const jobq__dsn_options *options, size_t index)
{
    const char *name = options->items[index].name;

    for (size_t i = index + 1; i < options->count; i++)
        if (strcmp(options->items[i].name, name) == 0)
            return strcmp(name, "verify") != 0;
    return false;
}

/* Expresses the collected TLS flags in our terms: the option `tls` for MySQL, and the scheme for
 * Redis. */
static int apply_tls(translation *state)
{
    const scheme_alias *scheme = state->scheme;
    const bool uses_tls = (state->tls & TLS_ON) || strncmp(scheme->scheme, "rediss", 6) == 0;
    int rc = 0;

    if (state->tls == TLS_PREFERRED) {
        state->config->verify = false;
        return add_option(state, "tls", "preferred");
    }
    if (uses_tls && (state->tls & TLS_OFF))
        return conflict_error(state, "tls");
    if (scheme->store == MYSQL)
        rc = add_option(state, "tls", uses_tls ? "on" : "off");
    else if (uses_tls && scheme->tls_scheme)
        state->config->scheme = scheme->tls_scheme;
    else if (uses_tls)
        rc = jobq__error_config("the %s DSN cannot use TLS; use rediss://", scheme->scheme);
    /* If one parameter asks for verification and another does not, verification stays on. */
    if (state->tls & TLS_VERIFY)
        return rc ? rc : add_option(state, "verify", "true");
    state->config->verify = !(state->tls & TLS_NO_VERIFY);
    return rc;
}

/* In Doctrine and SQLAlchemy, pdo-sqlite:///app.db is a relative path, and an absolute one needs a
 * fourth slash. Their paths therefore lose one slash. Our own sqlite:///app.db is absolute. */
static void translate_sqlite_path(jobq_driver_config *config)
{
    const bool is_our_scheme = strcmp(config->scheme, "sqlite") == 0;
    const bool has_double_slash = config->host.p != NULL;

    if (!has_double_slash || config->path.n == 0)
        return;
    if (is_our_scheme)
        config->path_looks_relative = ((const char *)config->path.p)[1] != '/';
    else
        config->path = jobq__slice((const char *)config->path.p + 1, config->path.n - 1);
}

int jobq__dsn_translate(jobq_driver_config *config, jobq__dsn_options *options)
{
    translation state = {.scheme = find_scheme(config->scheme), .config = config};
    const jobq_slice url_user = config->user;
    int rc = 0;

    config->verify = true;
    if (!state.scheme)
        return 0;

    if (state.scheme->store == SQLITE)
        translate_sqlite_path(config);
    config->scheme = state.scheme->scheme;
    for (size_t i = 0; i < options->count && rc == 0; i++)
        rc = translate_option(&state, options->items[i].name, options->items[i].value,
                              is_overridden_later(options, i));
    /* In redis://SECRET@host, the apparent user name is the password, as in Symfony and redis-cli.
     * With "?user=me", add_option has replaced the user name, and that one is kept. */
    if (state.scheme->store == REDIS && url_user.n && !config->password.p) {
        config->password = url_user;
        if (config->user.p == url_user.p)
            config->user = jobq__slice("", 0);
    }
    if (rc == 0 && state.tls)
        rc = apply_tls(&state);
    *options = state.options;
    return rc;
}
