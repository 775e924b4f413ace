/* SPDX-License-Identifier: MIT
 *
 * Where distributions keep the files for which the bundled libraries have Debian's paths.
 */
#include "util/os/bundled.h"

#include <stdlib.h>
#include <unistd.h>

static const char *const ca_files[] = {
    "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Arch */
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora, RHEL, Amazon Linux */
    "/etc/ssl/ca-bundle.pem",                            /* SUSE */
    "/etc/ssl/cert.pem",
    NULL,
};

static const char *first_accessible(const char *const *paths, int mode)
{
    for (size_t i = 0; paths[i]; i++)
        if (access(paths[i], mode) == 0)
            return paths[i];
    return NULL;
}

const char *jobq__system_ca_file(void)
{
    if (getenv("SSL_CERT_FILE") || getenv("SSL_CERT_DIR"))
        return getenv("SSL_CERT_FILE");
    return first_accessible(ca_files, R_OK);
}

#ifdef JOBQ_BUNDLED_CLIENTS

const char *jobq__bundled_ca_file(void)
{
    return getenv("SSL_CERT_FILE") ? NULL : jobq__system_ca_file();
}

const char *jobq__bundled_mysql_socket(void)
{
    static const char *const sockets[] = {
        "/run/mysqld/mysqld.sock",   /* Debian, Ubuntu, Arch, Alpine */
        "/var/lib/mysql/mysql.sock", /* Fedora, RHEL, Amazon Linux */
        "/run/mysql/mysql.sock",     /* SUSE */
        NULL,
    };

    return getenv("MYSQL_UNIX_PORT") ? NULL : first_accessible(sockets, F_OK);
}

#else

const char *jobq__bundled_ca_file(void)
{
    return NULL;
}

const char *jobq__bundled_mysql_socket(void)
{
    return NULL;
}

#endif
