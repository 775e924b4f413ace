/* SPDX-License-Identifier: MIT
 *
 * Private servers for tests (see tools/server). Each listens on loopback, has its own data
 * directory and is removed when the program exits or crashes. Any error fails the current test.
 */
#ifndef JOBQ_TESTS_SERVER_H
#define JOBQ_TESTS_SERVER_H

#include "harness/harness.h"

#include <stdbool.h>

typedef struct server server;

/* Starts a "redis", "postgres" or "mariadb" server. `shiftable_clock` enables server_shift(). */
server *server_start(const char *kind, bool shiftable_clock);
/* Like server_start(), with extra command-line arguments such as "--maxmemory 3mb". */
server *server_start_with(const char *kind, bool shiftable_clock, const char *arguments);

const char *server_dsn(const server *s);       /* "redis://127.0.0.1:23309" */
const char *server_socket(const server *s);    /* path of its Unix socket */
const char *server_directory(const server *s); /* contains its data and its log */
int server_port(const server *s);
/* Returns the DSN of the server that `./dev test` starts for all test programs. If there is none,
 * starts a private server on the first call. */
const char *server_shared_dsn(const char *kind);

void server_stop(server *s);    /* clean shutdown; keeps the data */
void server_kill(server *s);    /* sends SIGKILL to all its processes; keeps the data */
void server_restart(server *s); /* stops it if running, then starts it on the same port */
void server_freeze(server *s);  /* suspends its processes */
void server_thaw(server *s);    /* resumes them */
void server_remove(server *s);  /* stops it, deletes its data and invalidates s */

/* Shifts the server's wall clock by `ms`, which may be negative. Shifts accumulate and survive a
 * restart. Other clocks are unaffected. */
void server_shift(server *s, int64_t ms);

/* Returns a loopback port that is currently unused. */
int server_free_port(void);
/* Creates key.pem and a self-signed cert.pem for localhost. */
void server_make_certificate(const char *directory);

#endif
