/* SPDX-License-Identifier: MIT
 *
 * The event loop, which connects libevent's HTTP server to the router.
 */
#ifndef JOBQ_SERVER_HTTP_HTTP_H
#define JOBQ_SERVER_HTTP_HTTP_H

#include "server/server.h"

/* Reports `url` and serves the listening socket until a stop signal arrives. It always closes the
 * socket. Returns 0, or reports an error and returns its code. */
int jobq__http_run(jobq__server *server, int listener, const char *url);

#endif
