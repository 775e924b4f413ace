/* SPDX-License-Identifier: MIT
 *
 * A group of client processes that push, modify and inspect jobs while a worker runs. They record
 * their results in the ledger, the text file to which the test handlers also write (see pool.h).
 */
#ifndef JOBQ_TESTS_INTEGRATION_CLIENTS_H
#define JOBQ_TESTS_INTEGRATION_CLIENTS_H

#include "integration/pool.h"

enum { MAX_CLIENTS = 16 };
typedef struct {
    pool *pool;
    pid_t pids[MAX_CLIENTS];
    int count;
    void (*run)(pool *p, int index);
} client_group;

/* Forks n processes that each call run() with their index and their own store connection. A failed
 * assertion in any of them makes clients_wait() fail. */
void clients_start(client_group *group, pool *p, int n, void (*run)(pool *p, int index));
void clients_wait(client_group *group);
/* Kills a random client and starts a replacement with the same index. */
void clients_kill_one(client_group *group);

/* Set and check the stop flag, which is the line "stop clients" in the ledger. */
void clients_stop(pool *p);
bool clients_should_stop(const pool *p);

/* Kills a random child of the worker every `interval_ms` for `duration_ms`. With also_dispatcher,
 * every fifth kill hits the dispatcher instead. Returns the number of children killed. */
int kill_random_children(pool *p, int64_t duration_ms, int interval_ms, bool also_dispatcher);

/* Like pool_push(), but returns the result code. id_out has JOBQ_ID_SIZE bytes or is NULL. */
int client_push(pool *p, const char *name, int arg, const char *options, char *id_out);

/* Returns rc, or prints the last error and aborts if rc is negative. */
int64_t abort_on_error(int64_t rc);
/* Counts pairs of waiting or running jobs that share a unique key, other than a cancelled owner and
 * its successor. With undelivered_only, jobs that have already been delivered are ignored. */
int count_unique_key_violations(pool *p, bool undelivered_only);
/* Counts the distinct job ids (third column) in ledger lines with this prefix. */
int count_ledger_job_ids(const pool *p, const char *prefix);
bool is_consistent(pool *p); /* runs the audit, and prints what it reports */

#endif
