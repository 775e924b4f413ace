/* SPDX-License-Identifier: MIT
 *
 * Decides who may use the server: the access token, and the Host and Origin headers.
 */
#ifndef JOBQ_SERVER_HTTP_ACCESS_H
#define JOBQ_SERVER_HTTP_ACCESS_H

#include "server/request.h"

/* Splits "HOST", "HOST:PORT" or "[IPV6]:PORT". *port_out is "" if there is no port. Returns false
 * if the address is malformed. */
bool jobq__address_split(const char *address, char host_out[JOBQ__HOST_MAX + 1],
                         const char **port_out);

/* Reads server->token from the file given by --token-file. Returns 0, or reports an error and
 * returns its code. */
int jobq__access_read_token(jobq__server *server);

/* Whether the Authorization header (NULL if missing) has the server's bearer token. */
bool jobq__access_has_token(const jobq__server *server, const char *authorization);
/* Checks that the Host and Origin headers (NULL if missing) name this server and not another site.
 * Returns 0, or records an error reply and returns a negative value. */
int jobq__access_check_site(jobq__request *request, const char *host, const char *origin);

#endif
