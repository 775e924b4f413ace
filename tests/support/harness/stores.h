/* SPDX-License-Identifier: MIT
 *
 * Runs tests on each kind of store (the database that holds the queues) that the library was built
 * with. Redis, PostgreSQL and MariaDB are the server stores. JOBQUEUE_TEST_STORES selects a subset,
 * such as "redis mariadb".
 */
#ifndef JOBQ_TESTS_STORES_H
#define JOBQ_TESTS_STORES_H

#include "harness/harness.h"
#include "harness/server.h"

#include <stdbool.h>

typedef enum { STORE_REDIS, STORE_POSTGRES, STORE_MARIADB, SERVER_STORE_KINDS } store_kind;
enum { STORE_SQLITE = SERVER_STORE_KINDS, ALL_STORE_KINDS }; /* SQLite has no server */

const char *store_name(store_kind kind); /* the name to pass to server_start() */
bool store_is_enabled(store_kind kind);  /* built, and not excluded by JOBQUEUE_TEST_STORES */
/* Starts a server whose acknowledged writes survive server_kill(). `shiftable_clock` enables
 * server_shift(). */
server *store_start_durable(store_kind kind, bool shiftable_clock);
/* Runs a Redis command or SQL with the server's command-line client. Returns the output, valid
 * until the next call. */
const char *store_admin(const server *s, store_kind kind, const char *command);
bool store_admin_try(const server *s, store_kind kind, const char *command); /* true on success */
/* Returns `dsn` with "name=value&…" appended, in one of four rotating static buffers. */
const char *dsn_with_options(const char *dsn, const char *options);

typedef struct {
    const char *name;
    void (*run)(void **state);
    unsigned skipped_stores; /* bit mask of stores to skip (1 << kind) */
    bool smoke;              /* ./dev test --fast runs it on the servers too, not only on SQLite */
} store_test;

/* Runs the tests on all server stores in parallel, since they mostly wait. In `set_up`, *state
 * points to the store_kind. Returns the exit code. */
int stores_run_on_servers(const char *group, const store_test *tests, size_t n,
                          int (*set_up)(void **state), int (*tear_down)(void **state));
/* Like stores_run_on_servers(), but includes SQLite. Tests get their DSN from store_fresh(). */
int stores_run_on_all(const char *group, const store_test *tests, size_t n,
                      int (*set_up)(void **state), int (*tear_down)(void **state));
/* Returns the DSN of a new, empty store of the kind under test (SQLite by default), isolated by
 * file, prefix, schema or database. The string is valid until the next call. */
const char *store_fresh(void);
int store_under_test(void); /* store_kind or STORE_SQLITE */

/* Entries for a table of tests: on every store, except on a bit mask of stores, or on one store. */
#define STORE_TEST(f) STORE_TEST_EXCEPT(f, 0)
#define STORE_TEST_EXCEPT(f, kinds)                     \
    {                                                   \
        .name = #f, .run = f, .skipped_stores = (kinds) \
    }
#define STORE_TEST_ONLY(f, kind) STORE_TEST_EXCEPT(f, ~(1u << (kind)))
#define STORE_SMOKE_TEST(f) STORE_SMOKE_TEST_EXCEPT(f, 0)
#define STORE_SMOKE_TEST_EXCEPT(f, kinds)                              \
    {                                                                  \
        .name = #f, .run = f, .skipped_stores = (kinds), .smoke = true \
    }

#endif
