/* SPDX-License-Identifier: MIT
 *
 * The state of one connection to MariaDB or MySQL.
 */
#ifndef JOBQ_DRIVER_MYSQL_STORE_H
#define JOBQ_DRIVER_MYSQL_STORE_H

#include <string.h>

#include "driver/common/schema.h"
#include "driver/mysql/client/client.h"
#include "util/buf.h"
#include "util/error.h"

enum { MYSQL_MAX_BATCH = 1024 }; /* the most jobs in one statement */

typedef struct {
    size_t length;
    char name[130]; /* includes the prefix byte of an internal queue and a NUL */
} mysql_queue;

/* Fields that end in _us are times on the monotonic clock. */
struct mysql_store {
    /* From the DSN. */
    const jobq_driver_config *config;
    const char *socket; /* Unix socket path; NULL for TCP */
    const char *database;
    bool requires_tls;
    bool prefers_tls; /* use TLS if the server offers it */

    /* The connection, and what is known about its server (connect.c). */
    MYSQL *db;                   /* NULL: not connected */
    mysql_statement *statements; /* the cache of prepared statements */
    int64_t last_used_us;
    int64_t session;         /* CONNECTION_ID(); 0 = unknown */
    int64_t server_id;       /* distinguishes servers behind the same address */
    int64_t server_start_ms; /* on the server's clock; 0 = not read yet */
    /* The same time, known from connecting. Calls that only report leases use it, because the
     * uptime costs the server as much as their own query. */
    int64_t estimated_start_ms;
    int64_t max_packet;     /* the server's max_allowed_packet */
    bool supports_compound; /* MariaDB's compound statements (BEGIN ... END) */
    bool supports_bulk;     /* MariaDB's execution of one statement for many rows of arguments */

    /* What the database is known to contain (schema.c, tx_statement.c). */
    jobq__schema schema; /* the version of the tables; valid if schema_is_cached */
    bool schema_is_cached;
    bool has_routines;      /* the stored procedures for applications; false until checked */
    bool use_push_function; /* with has_routines: they can push with a function instead of CALL */
    bool has_snapshot_isolation; /* with has_routines: the server has innodb_snapshot_isolation */

    /* What a failed connection leaves for the next one to do. */
    bool hit_snapshot_conflict; /* turn off innodb_snapshot_isolation, which failed a statement */
    struct {
        int64_t session; /* 0 = none */
        int64_t server_id, server_start_ms;
    } abandoned; /* kill this session, whose statement may still be executing */

    /* The current attempt of the operation. */
    int64_t deadline_us;
    jobq_batch scratch;  /* temporary memory, freed when the attempt ends */
    bool was_connected;  /* the connection was already open when the attempt began */
    bool report_unknown; /* return JOBQ_EUNKNOWN if the connection breaks while in_doubt is set */

    /* The attempt's transaction (operation.c). */
    bool in_transaction;
    bool has_short_timeout; /* the server will end the transaction after a few idle seconds */
    jobq__buf journal;      /* the entries that the commit will insert */

    /* Set before executing a statement, and cleared afterwards. */
    bool no_wait;  /* fail instead of waiting for a row lock */
    bool in_doubt; /* the statement commits, so a lost reply leaves its outcome unknown */

    /* Set by a write that succeeds. */
    size_t matched_rows;
    int64_t insert_id; /* LAST_INSERT_ID() */

    /* Set by a failure. */
    bool should_retry; /* the error is transient, such as a deadlock */
    bool broken;       /* drop the connection when the attempt ends */
    bool timed_out;    /* the deadline passed while waiting for the server */

    /* Left by the last exchange, for the next exchange or wait. */
    size_t reserved_count; /* a high count suggests a backlog */
    bool contended;        /* it met jobs that others had locked */
    struct {
        int64_t at_us;        /* 0 = jobs may be ready */
        uint64_t queues_hash; /* identifies the queues that were empty */
        int64_t due_in_ms;    /* of the next delayed job; -1 = none */
        int64_t control_version;
    } found_empty; /* the last exchange found no ready jobs, so a wait can skip its first poll */

    /* Which queues have a capacity. The database has a version number for the capacities, and the
     * INSERT of a push fails if the cached version is out of date. */
    struct {
        jobq__buf queues;     /* a mysql_queue for each queue that has a capacity, sorted by name */
        int64_t version;      /* as read when the cache was loaded */
        int64_t validated_us; /* when a push last validated the cache */
    } capacity_cache;

    /* The timing of periodic work. */
    int64_t poll_interval_ms; /* between polls for jobs; grows while idle (wait.c) */
    int64_t last_repair_us;   /* when maintenance last looked for stuck jobs (maintain.c) */
    int64_t compact_at_ms;    /* monotonic; when to next compact the size deltas */
};

#endif
