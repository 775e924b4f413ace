/* SPDX-License-Identifier: MIT
 *
 * Finds files for bundled libraries. The self-contained wheel and PHP modules have their own copies
 * of OpenSSL and libmariadb, whose built-in paths are those of the machine that built them. These
 * builds define JOBQ_BUNDLED_CLIENTS. In other builds, jobq__bundled_* return NULL.
 */
#ifndef JOBQ_UTIL_BUNDLED_H
#define JOBQ_UTIL_BUNDLED_H

/* Returns SSL_CERT_FILE or the system's file of trusted CA certificates, in any build. Returns NULL
 * if there is none, or if only SSL_CERT_DIR is set. */
const char *jobq__system_ca_file(void);

/* Returns the CA file that the bundled OpenSSL must be given in place of its built-in path. Returns
 * NULL if none is found, or if SSL_CERT_FILE or SSL_CERT_DIR is set, which OpenSSL reads itself. */
const char *jobq__bundled_ca_file(void);

/* Returns the local server's socket, for the bundled libmariadb to use in place of its built-in
 * path. Returns NULL if none is found, or if MYSQL_UNIX_PORT is set, which it reads itself. */
const char *jobq__bundled_mysql_socket(void);

#endif
