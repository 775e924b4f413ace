/* SPDX-License-Identifier: MIT
 *
 * Sends commands to a Redis Cluster. Each key belongs to a hash slot, and the slot table says which
 * master owns each slot.
 */
#ifndef JOBQ_DRIVER_REDIS_CLIENT_CLUSTER_H
#define JOBQ_DRIVER_REDIS_CLIENT_CLUSTER_H

#include "driver/redis/client/connect.h"

enum { RDS_SLOTS = 16384, RDS_NO_OWNER = 0xffff };

typedef struct {
    rds_address address;
    rds_conn conn;
    bool is_master;     /* owns at least one slot */
    bool needs_scripts; /* load the scripts before the next command */

    /* Its current request. */
    bool is_connecting;     /* the request starts with the handshake */
    bool awaits_slot_table; /* the request ends with CLUSTER SLOTS */
    rds_handshake handshake;

    /* Its part in the current attempt of a round trip. */
    bool has_commands;  /* a command is assigned to it */
    size_t reply_count; /* replies that are expected from it */
    rds_reply **replies;
} rds_node;

struct rds_cluster {
    rds_node **nodes;
    size_t count;
    size_t next_to_query;      /* the node that is queried for the slot table next */
    uint16_t owner[RDS_SLOTS]; /* index into `nodes`, or RDS_NO_OWNER */
    bool has_slot_table;       /* the slot table is loaded and not known to be stale */
};

int jobq__redis_cluster_open(rds_store *store);
void jobq__redis_cluster_free(rds_cluster *cluster);
/* Loads the slot table if necessary. Masters are connected only when a command needs them. */
int jobq__redis_ensure_slot_table(rds_store *store);
bool jobq__redis_has_slot_table(const rds_store *store);
/* Sends each pipelined command to the master that owns its key, and collects the replies. */
int jobq__redis_cluster_round_trip(rds_store *store, rds_reply **replies, size_t n);
/* Finds the master that owns `key`. */
int jobq__redis_cluster_address(rds_store *store, jobq_slice key, rds_address *out);
/* Writes the addresses of up to `max` masters, and returns their number. */
size_t jobq__redis_cluster_masters(const rds_store *store, rds_address *out, size_t max);
/* If the reply indicates a topology change, invalidates the slot table and returns true. */
bool jobq__redis_cluster_check_redirect(rds_store *store, const rds_reply *reply);

/* Returns the hash slot of a key of `n` bytes. */
int jobq__redis_slot(const char *key, size_t n);
/* Returns the key of an encoded command: its first argument that starts with a brace. */
jobq_slice jobq__redis_key_of(const char *command, size_t n);
/* Consumes the next "host:port" or "[ipv6]:port" of a list. Returns false if it is invalid. */
bool jobq__redis_next_address(const char **list, int default_port, rds_address *out);
/* Does the same for the host list of a DSN. */
bool jobq__redis_next_host(const jobq_driver_config *config, const char **list, int default_port,
                           rds_address *out);

#endif
