/* SPDX-License-Identifier: MIT
 *
 * Parses the DSN's socket and TLS options and passes them to the client library.
 */
#include <string.h>

#include "driver/mysql/mysql.h"
#include "util/os/bundled.h"
#include "util/os/fd.h"

const char *const jobq__mysql_option_names[] = {"socket", "tls", NULL};

/* The error's driver field is NULL, because the mistake is in the DSN and not on the server. */
static int config_error(const char *problem)
{
    return jobq__error_set_driver(
        JOBQ_ECONF, JOBQ__FATAL, NULL, 0,
        "mysql: %s (DSN format: mysql://USER:PASSWORD@HOST:PORT/DATABASE; "
        "driver-specific options: socket, tls)",
        problem);
}

static bool implies_tls(const jobq_driver_config *config)
{
    return config->ca || config->cert || config->key || (config->verify && config->verify_explicit);
}

int jobq__mysql_parse_options(mysql_store *store)
{
    const jobq_driver_config *config = store->config;
    const char *tls = jobq__dsn_option(config, "tls"); /* normalized to on or off */
    int rc = 0;

    store->socket = jobq__dsn_option(config, "socket");
    store->tls = tls ? strcmp(tls, "off") != 0 : implies_tls(config);
    if (!store->tls && implies_tls(config))
        rc = config_error("tls=off cannot be combined with ca, cert, key or verify=true");

    store->database = config->path.n ? config->path.p : "";
    if (store->database[0] == '/') /* mysql:///name?socket=... */
        store->database++;
    if (rc == 0 && !store->database[0])
        rc = config_error("the DSN has no database name");
    if (rc == 0 && config->host.p && memchr(config->host.p, ',', config->host.n))
        rc = config_error("the DSN lists several hosts, but only one is supported");
    return rc;
}

/* For "localhost" without a port, the client library connects to its default Unix socket. */
static bool uses_default_socket(const mysql_store *store)
{
    const jobq_driver_config *config = store->config;

    return !store->socket && !config->port && config->host.p &&
           strcmp(config->host.p, "localhost") == 0;
}

int jobq__mysql_apply_options(const mysql_store *store, MYSQL *db)
{
    const jobq_driver_config *config = store->config;
    const my_bool on = 1, verify = config->verify;
    const unsigned int protocol = store->socket ? MYSQL_PROTOCOL_SOCKET : MYSQL_PROTOCOL_TCP;
    const unsigned int disabled = 0;
    const char *default_socket = uses_default_socket(store) ? jobq__bundled_mysql_socket() : NULL;
    int failed = mysql_options(db, MYSQL_OPT_NONBLOCK, 0);

    failed |= mysql_options(db, MYSQL_SET_CHARSET_NAME, "utf8mb4");
    failed |= mysql_options(db, MYSQL_OPT_LOCAL_INFILE, &disabled);
    failed |= mysql_options(db, MYSQL_OPT_CONNECT_ATTR_RESET, NULL);
    failed |= mysql_options4(db, MYSQL_OPT_CONNECT_ATTR_ADD, "program_name", "jobqueue");
    if (!uses_default_socket(store))
        failed |= mysql_options(db, MYSQL_OPT_PROTOCOL, &protocol);
    if (default_socket)
        failed |= mysql_options(db, MARIADB_OPT_UNIXSOCKET, default_socket);
    if (store->tls) {
        const char *ca = config->ca ? config->ca : jobq__bundled_ca_file();

        failed |= mysql_ssl_set(db, config->key, config->cert, NULL, NULL, NULL);
        /* The CA is passed only with verify=true. Given a CA, libmariadb verifies the certificate
         * even if MYSQL_OPT_SSL_VERIFY_SERVER_CERT is off. */
        if (verify && ca)
            failed |= mysql_options(
                db, jobq__is_directory(ca) ? MYSQL_OPT_SSL_CAPATH : MYSQL_OPT_SSL_CA, ca);
        failed |= mysql_options(db, MYSQL_OPT_SSL_ENFORCE, &on);
        failed |= mysql_options(db, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &verify);
    }
    return failed ? jobq__error_nomem() : 0;
}
