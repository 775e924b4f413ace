/* SPDX-License-Identifier: MIT
 *
 * The Redis driver's handle on one store: its connections, and what it remembers between
 * operations.
 *
 * A handle has one connection for commands, and one for waiting until jobs arrive. On a Cluster it
 * has both for each master that it uses.
 */
#ifndef JOBQ_DRIVER_REDIS_STORE_H
#define JOBQ_DRIVER_REDIS_STORE_H

#include "driver/common/common.h"
#include "driver/common/schema.h"
#include "driver/redis/client/conn.h"
#include "driver/redis/client/scripts.h"
#include "driver/redis/constants.h"

typedef struct {
    jobq_slice *names;
    size_t count;
} rds_names;

/* What a handle remembers about a worker's lease. */
typedef struct {
    char *id;
    size_t id_length;
    int64_t lease_ms;      /* the duration of the lease at its last renewal; 0 = none */
    int64_t until_ms;      /* when that lease expires, on the server's clock */
    bool knows_all_queues; /* rds_local_workers.queues has every queue with jobs of this worker */
    /* The length of that list when it was last written to Redis, to tell whether it has changed. */
    size_t stored_queue_count;
} rds_worker;

/* The workers that use a handle, and the queues from which they have reserved jobs. */
enum { RDS_LOCAL_WORKERS = 8 };
typedef struct {
    rds_worker workers[RDS_LOCAL_WORKERS]; /* a further worker replaces the oldest */
    size_t added;                          /* workers added so far */
    rds_names queues;
} rds_local_workers;

/* The stream of the next direct read. */
typedef struct {
    bool is_chosen;
    size_t queue; /* index into the list of queues from which the worker fetches */
    uint8_t stream;
    /* The length and hash of that list. If they change, `queue` is no longer valid. */
    size_t queue_count;
    uint32_t queues_hash;
    int64_t body_bytes; /* mean body size in the last reservation */
    /* A direct read cannot limit bytes or let other jobs go first. It is not used while a queue
     * has large, requeued or rescued jobs. */
    bool script_only;
} rds_direct_stream;

/* The connection on which a client waits for a job's result. It blocks on the queue's stream of
 * finished jobs. */
typedef struct {
    rds_conn conn;
    bool read_pending;         /* an XREAD is outstanding */
    uint32_t queue_hash;       /* of the queue being read */
    uint32_t connection_count; /* rds_store.connection_count when `conn` was opened */
    int64_t until_ms;          /* monotonic deadline for the reply */
} rds_finished_reader;

typedef struct rds_waiter rds_waiter;
typedef struct rds_watcher rds_watcher;
typedef struct rds_cluster rds_cluster;
typedef struct rds_sentinels rds_sentinels;

/* A handle on one store. The driver's operations receive it as `void *`. */
typedef struct {
    const jobq_driver_config *config;
    jobq__buf base; /* "{prefix}", from which all key names are built */

    /* Connections, and the workers that use them: */
    rds_conn conn;        /* for commands; on a Cluster it only buffers the pipeline */
    rds_waiter *waiter;   /* the subscriptions that wake an idle worker; NULL until used */
    int64_t last_job_ms;  /* monotonic; when it last reserved or settled a job, or first waited */
    rds_watcher *watcher; /* tracks which of very many queues have work (watch.c) */
    rds_cluster *cluster; /* NULL for a single server */
    rds_finished_reader finished_reader;
    rds_local_workers local;

    /* Where and how to connect: */
    rds_tls_settings *tls;   /* NULL without TLS */
    rds_sentinels *sentinel; /* NULL without Sentinel */
    rds_address master;      /* as last reported by the sentinels */
    int64_t wait_replicas;   /* replicas that must acknowledge a push */
    int database;            /* the number for SELECT */

    /* Learned when connecting: */
    jobq__schema schema;
    bool schema_checked;       /* this library was found to support that version */
    uint32_t connection_count; /* number of command connections opened so far */
    int64_t started_at_ms;     /* server start time, on the server's clock */

    /* Remembered from one operation to the next: */
    int64_t control_version;
    int64_t next_due_ms; /* last known time of the next maintenance; 0 = none */
    rds_direct_stream direct;
    bool maintenance_overdue; /* store-wide maintenance is behind schedule */
    /* Maintenance periodically restores leases that Redis may have lost. This is when it last did
     * so (monotonic), or 0. */
    int64_t leases_restored_at_ms;
    rds_script_hashes script_hashes; /* for EVALSHA */

    /* Temporary memory: */
    jobq__buf scratch; /* for building one key or argument at a time */
    jobq__arena arena; /* reset at the start of each operation */
} rds_store;

/* Allocates a zeroed array that lasts until the next operation. It has one extra element, so that
 * an array of pointers ends with NULL. Returns NULL if memory runs out. */
#define RDS_NEW_ARRAY(store, type, count) \
    jobq__arena_alloc(&(store)->arena, ((count) + 1) * sizeof(type))

#endif
