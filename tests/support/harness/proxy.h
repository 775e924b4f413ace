/* SPDX-License-Identifier: MIT
 *
 * A TCP proxy that injects network faults between a test and a server. It runs in a child process
 * that exits with the test program. Each call returns once the proxy has applied the command.
 */
#ifndef JOBQ_TESTS_PROXY_H
#define JOBQ_TESTS_PROXY_H

#include "harness/harness.h"

#include <stdbool.h>

typedef struct proxy proxy;

typedef enum { TO_SERVER, TO_CLIENT } proxy_direction;

/* Forwards to `port` on 127.0.0.1, or to the Unix socket `socket` if `port` is 0. */
proxy *proxy_start(int port, const char *socket);
void proxy_stop(proxy *p);
int proxy_port(const proxy *p);
/* `dsn` with the server's port replaced by the proxy's. Borrowed until the next call. */
const char *proxy_dsn(const proxy *p, const char *dsn, int server_port);

void proxy_clear_faults(proxy *p); /* clears all faults; closed connections stay closed */
void proxy_delay(proxy *p, proxy_direction direction, int ms); /* delays each chunk */
void proxy_discard(proxy *p, proxy_direction direction);       /* discards data in that direction */
/* Forwards `bytes` more bytes in that direction, then closes both ends of the connection that
 * reached the limit. Triggers once. */
void proxy_cut(proxy *p, proxy_direction direction, int64_t bytes);
/* Like proxy_cut(), but closes only that direction (FIN). */
void proxy_half_close(proxy *p, proxy_direction direction, int64_t bytes);
void proxy_freeze(proxy *p); /* stops forwarding but keeps connections open */
void proxy_drop(proxy *p);   /* resets all connections and accepts new ones */
void proxy_refuse(proxy *p); /* resets all connections and refuses new ones */

int64_t proxy_bytes(proxy *p, proxy_direction direction); /* bytes received so far */
int proxy_connections(proxy *p);                          /* connections accepted so far */
int proxy_cuts(proxy *p); /* cuts and half closes triggered so far */

#endif
