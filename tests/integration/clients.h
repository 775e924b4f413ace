/* SPDX-License-Identifier: MIT
 *
 * A group of client processes that push, modify and inspect jobs while a worker runs. They record
 * their results in the pool's ledger.
 */
#ifndef JOBQ_TESTS_INTEGRATION_CLIENTS_H
#define JOBQ_TESTS_INTEGRATION_CLIENTS_H

#include "integration/pool.h"

enum { CROWD_MAX = 16 };
typedef struct {
    pool *pool;
    pid_t pids[CROWD_MAX];
    int count;
    void (*run)(pool *p, int number);
} crowd;

/* Forks n processes that each call run() with their index and their own store connection. A failed
 * assertion in any of them makes crowd_wait() fail. */
void crowd_start(crowd *c, pool *p, int n, void (*run)(pool *p, int number));
void crowd_wait(crowd *c, int seconds);
/* Kills a random client and starts a replacement with the same index. */
void crowd_kill_one(crowd *c, unsigned *seed);

/* Set and check the stop flag, which is the line "said stop" in the ledger. */
void crowd_stop(pool *p);
bool crowd_is_stopped(const pool *p);

/* Kills a random child every `ms` for `for_ms`. If `dispatcher` is set, every fifth kill hits the
 * dispatcher instead. Returns the number of children killed. */
int crowd_kill_children(pool *p, unsigned seed, int64_t for_ms, int ms, bool dispatcher);

/* Like pool_push(), but returns the result code. Copies the id to id_out (129 bytes, or NULL). */
int crowd_push(pool *p, const char *name, int arg, const char *options, char *id_out);

/* Returns rc, or prints the last error and aborts if rc is negative. */
int64_t crowd_must(int64_t rc);
/* Counts pairs of waiting or running jobs that share a unique key. With fresh_only, jobs that have
 * already been delivered are ignored. */
int crowd_count_pairs(pool *p, bool fresh_only);
/* Counts the distinct job ids (third column) in ledger lines with this prefix. */
int crowd_count_ids(const pool *p, const char *prefix);
int64_t crowd_audit(pool *p); /* runs an audit and returns the number of problems */

#endif
