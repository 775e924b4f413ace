/* SPDX-License-Identifier: MIT
 *
 * A Redis Cluster for tests: three master nodes without replicas, started through harness/server.h.
 * A slot is a Redis Cluster hash slot.
 */
#ifndef JOBQ_TESTS_CLUSTER_H
#define JOBQ_TESTS_CLUSTER_H

#include "harness/server.h"

enum { CLUSTER_MASTERS = 3 };

typedef struct {
    server *nodes[CLUSTER_MASTERS];
    char dsn[200]; /* "redis-cluster://127.0.0.1:23309,127.0.0.1:..." */
} cluster;

/* Starts the cluster. An unresponsive node counts as failed after `node_timeout_ms`.
 * `shiftable_clock` enables cluster_shift(). In that case, choose a timeout longer than any shift,
 * or the nodes take the jump in time for a failure. `arguments` is passed to each server. */
void cluster_start(cluster *c, bool shiftable_clock, int node_timeout_ms, const char *arguments);
void cluster_remove(cluster *c);
void cluster_shift(cluster *c, int64_t ms); /* shifts the wall clock of every node */
/* Waits until every node reports a healthy cluster. */
void cluster_wait_healthy(const cluster *c);

/* Runs a command on a node with redis-cli and returns the output, like store_admin(). */
const char *cluster_command(const cluster *c, size_t node, const char *fmt, ...) JOBQ_PRINTF(3, 4);
int cluster_slot(const cluster *c, const char *key); /* returns the key's hash slot */
size_t cluster_owner(const cluster *c, int slot);    /* returns the node's index */
/* The three steps of a slot migration: mark the slot as migrating, move up to `max_keys`
 * keys (returning the number moved), and set the new owner on all nodes. */
void cluster_begin_migration(const cluster *c, int slot, size_t from, size_t to);
int cluster_migrate_keys(const cluster *c, int slot, size_t from, size_t to, int max_keys);
void cluster_finish_migration(const cluster *c, int slot, size_t to);

#endif
