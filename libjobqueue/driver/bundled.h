/* SPDX-License-Identifier: MIT
 *
 * Finds files for bundled client libraries. The self-contained Python wheel has its own copies of
 * OpenSSL and libmariadb, whose built-in paths are those of the machine that built them. That
 * build defines JOBQ_BUNDLED_CLIENTS. In other builds, both functions return NULL.
 */
#ifndef JOBQ_DRIVER_BUNDLED_H
#define JOBQ_DRIVER_BUNDLED_H

#include <stddef.h>

/* Returns the system's file of trusted CA certificates. Returns NULL if OpenSSL's defaults apply,
 * which is also the case when SSL_CERT_FILE or SSL_CERT_DIR is set. */
const char *jobq__bundled_ca_file(void);

/* Writes the directory of libmariadb's authentication plugins to `path` and returns it. Returns
 * NULL if libmariadb's default applies. */
const char *jobq__bundled_mysql_plugins(char *path, size_t size);

#endif
