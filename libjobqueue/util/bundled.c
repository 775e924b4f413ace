/* SPDX-License-Identifier: MIT
 *
 * Finds the CA certificates and other files for the libraries that the self-contained Python wheel
 * bundles (JOBQ_BUNDLED_CLIENTS). Their built-in paths are those of the build machine, and may not
 * exist where the wheel is installed.
 */
#include "util/bundled.h"

#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *const ca_files[] = {
    "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Arch */
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora, RHEL, Amazon Linux */
    "/etc/ssl/ca-bundle.pem",                            /* SUSE */
    "/etc/ssl/cert.pem",
    NULL,
};

/* Returns the file of trusted CA certificates, or NULL. OpenSSL's environment variables take
 * precedence, so there is no file if only SSL_CERT_DIR is set. */
const char *jobq__system_ca_file(void)
{
    if (getenv("SSL_CERT_FILE") || getenv("SSL_CERT_DIR"))
        return getenv("SSL_CERT_FILE");
    for (size_t i = 0; ca_files[i]; i++)
        if (access(ca_files[i], R_OK) == 0)
            return ca_files[i];
    return NULL;
}

#ifdef JOBQ_BUNDLED_CLIENTS

/* Returns the file that the bundled OpenSSL must be given, or NULL. It reads SSL_CERT_FILE
 * itself. */
const char *jobq__bundled_ca_file(void)
{
    return getenv("SSL_CERT_FILE") ? NULL : jobq__system_ca_file();
}

/* Returns the path of `name` in the directory of this shared library, or NULL. dladdr finds the
 * library from the address of any of its variables. "$ORIGIN/name" would be simpler, but the dlopen
 * of musl does not expand it. */
const char *jobq__bundled_path(const char *name, char *path, size_t size)
{
    Dl_info module;
    const char *slash = dladdr(ca_files, &module) ? strrchr(module.dli_fname, '/') : NULL;
    int length;

    if (!slash)
        return NULL;
    length =
        snprintf(path, size, "%.*s/%s", (int)(slash - module.dli_fname), module.dli_fname, name);
    return length > 0 && (size_t)length < size ? path : NULL;
}

#else

const char *jobq__bundled_ca_file(void)
{
    return NULL;
}

const char *jobq__bundled_path(const char *name, char *path, size_t size)
{
    (void)name;
    (void)path;
    (void)size;
    return NULL;
}

#endif
