/* SPDX-License-Identifier: MIT
 *
 * The state of one connection to MariaDB or MySQL. Nearly every function of the driver takes it as
 * its first parameter.
 */
#ifndef JOBQ_DRIVER_MYSQL_STORE_H
#define JOBQ_DRIVER_MYSQL_STORE_H

#include <string.h>

#include "driver/mysql/client/client.h"
#include "driver/schema.h"
#include "util/buf.h"
#include "util/error.h"

enum { MYSQL_MAX_BATCH = 1024 };

typedef struct {
    size_t length;
    char name[130]; /* includes the prefix byte of an internal queue and a NUL */
} mysql_queue;

/* One connection to the database, and what the driver remembers between calls. Fields that end in
 * _us are times on the monotonic clock. */
struct mysql_store {
    const jobq_driver_config *config;
    const char *socket; /* Unix socket path; NULL for TCP */
    const char *database;
    bool tls;

    /* The connection. */
    MYSQL *db; /* NULL: not connected */
    mysql_statement *statements;
    int64_t last_used_us;
    int64_t max_packet;      /* the server's max_allowed_packet */
    int64_t server_start_ms; /* on the server's clock; 0 = not read yet */
    int64_t server_id;       /* distinguishes servers behind the same address */
    int64_t session;         /* CONNECTION_ID(); 0 = unknown */
    jobq__schema schema;     /* valid if schema_is_cached */
    bool schema_is_cached;   /* the schema version was read on this connection */
    bool no_wait;            /* statements fail instead of waiting for a row lock */
    bool supports_compound;  /* compound statements (BEGIN ... END) */
    bool supports_bulk;      /* bulk execution (client/bulk.c) */
    bool has_routines;       /* the stored procedures exist */
    bool use_push_function;  /* applications can push with a stored function instead of CALL */
    /* innodb_snapshot_isolation has made a statement fail, so the next connection turns it off. */
    bool hit_snapshot_conflict;
    struct {
        int64_t session; /* 0 = none */
        int64_t server_id, server_start_ms;
    } abandoned; /* a dropped connection whose statement may still be executing */

    /* Each call of the driver is an "operation", which is attempted again after a transient error
     * (jobq__mysql_run_operation). These fields describe the current attempt. */
    int64_t deadline_us;
    jobq_batch scratch;  /* temporary memory, freed when the attempt ends */
    size_t matched_rows; /* by the last write */
    int64_t insert_id;   /* LAST_INSERT_ID() of the last write */
    bool timed_out;      /* the deadline passed while waiting for the server */
    bool broken;         /* drop the connection when the attempt ends */
    bool should_retry;   /* the last error is transient, such as a deadlock */
    bool was_connected;  /* the connection was already open when the attempt began */
    bool in_transaction;
    bool has_short_timeout; /* jobq__mysql_begin_short has lowered wait_timeout */
    /* If the connection breaks during a statement that commits, its outcome is unknown. */
    bool in_doubt;       /* such a statement is under way */
    bool report_unknown; /* the caller wants JOBQ_EUNKNOWN in that case */
    jobq__buf journal;   /* job events that the commit will insert (journal.c) */

    /* What a wait for jobs needs to know about the worker's last "exchange", the call that stores
     * (settles) the outcomes of jobs and reserves new ones. */
    size_t reserved_count;    /* by the last exchange */
    bool contended;           /* the last exchange met jobs that others had locked */
    int64_t poll_interval_ms; /* grows while idle */
    int64_t last_active_us;   /* when an exchange last settled or reserved a job */
    struct {
        int64_t at_us;                      /* 0 = jobs may be ready */
        uint64_t queues_hash;               /* identifies the queues that were empty */
        int64_t due_in_ms, control_version; /* as in mysql_poll */
    } found_empty; /* the last exchange found no ready jobs, so a wait can skip its first poll */

    /* Which queues have a capacity, a maximum number of jobs. The database has a version number for
     * the capacities, and the INSERT of a push fails if the cached version is out of date. */
    struct {
        jobq__buf queues;     /* a mysql_queue for each queue that has a capacity, sorted by name */
        int64_t version;      /* as read when the cache was loaded */
        int64_t validated_us; /* when a push last validated the cache */
    } capacity_cache;
    int64_t last_repair_us; /* when maintenance last looked for stuck jobs (maintain.c) */
    int64_t compact_at_ms;  /* monotonic; when jobq__mysql_compact_all_deltas is next due */
};

#endif
