/* SPDX-License-Identifier: MIT
 *
 * The parameters of the optional driver operations that change a job and the application's own data
 * atomically. `execute_fenced` runs the application's statement on the store's connection.
 * Conversely, `tx_statement` builds a statement to run on the application's connection.
 */
#ifndef JOBQ_DRIVER_INTERFACE_TRANSACTION_H
#define JOBQ_DRIVER_INTERFACE_TRANSACTION_H

#include <jobqueue/queue.h>

#include "driver/interface/exchange.h"

/* ---- the dialect ----------------------------------------------------------------------------- */

/* The SQL that a driver supplies for views (core/push/view.c). To create a flow or signal a job,
 * a view writes the queue's keys and appends a message to its journal. The coordinator does the
 * rest. */

/* Identifies a server's database, so that a view can check where its connection leads. */
typedef struct {
    char id[256];           /* differs between databases and servers; "" if it is not known yet */
    int64_t version;        /* of the schema */
    bool has_push_function; /* MySQL: pushes can use its stored function */
} jobq_database;

/* Returns the text that stands for `bytes` in a parameter, allocated in `out`. Its pointer is NULL
 * if memory ran out. */
typedef jobq_slice (*jobq_tx_encoder)(jobq_batch *out, jobq_slice bytes);

/* The comments give each statement's parameters in parentheses. A statement uses each of them once
 * and in that order, and must not lock a row that another producer or a worker needs. */
typedef struct {
    int default_port;
    jobq_tx_encoder encode_bytes; /* NULL if binary parameters are sent as they are */
    bool sends_text_as_bytes;     /* names and ids are binary parameters too */

    /* --- the cheaper kinds of push (jobq_tx_kind) --- */
    int64_t max_simple_pushes; /* how many pushes after a new connection use JOBQ_TX_SIMPLE */
    bool takes_groups;         /* they also take jobs with a group */
    bool has_bulk_check;
    /* The number of the error with which JOBQ_TX_BULK can fail if an id is taken, or 0. Such a
     * statement has stored nothing, and leaves the transaction usable. */
    int64_t duplicate_error;
    /* (queue) returns a row if JOBQ_TX_SIMPLE and JOBQ_TX_MERGE may push a unique job to the queue,
     * because no deferred push must be applied first. NULL if they never may. */
    const char *unique_check;

    /* --- checking that the application is connected to the store's database --- */
    /* Returns three columns: jobq_database's id and version, and the database's name for error
     * messages (or its path, if it is a file). Must succeed even if the database has no store. */
    const char *database_get;
    /* Servers only: (name) returns a row if the connection has the database of that name selected.
     * Its one column is jobq_database's has_push_function. */
    const char *database_check;
    /* Servers only: identifies the database of the store's own connection, for comparison. */
    int (*identify)(void *store, jobq_database *database);
    /* Returns 1 if the store's tables exist. NULL for MySQL, where a statement that misses them
     * leaves the transaction usable. */
    const char *has_schema;

    /* --- checking that new jobs fit into the queue --- */
    const char *capacity_get; /* (queue) returns its capacity, NULL or no row */
    const char *size_get;     /* (queue) returns the number of jobs that occupy capacity */

    /* --- the key-value map and the journal --- */
    const char *key_get; /* (queue, key) returns the value in hexadecimal, or no row */
    /* Like key_get, but ignores the transaction's snapshot. It shows the outcome of a key_swap. */
    const char *key_get_latest;
    /* (queue, from, to) returns the first key of that jobq_kv_range in hexadecimal, or no row. */
    const char *first_key_get;
    const char *keys_add;     /* an INSERT, to which a list of keys_add_row is appended */
    const char *keys_add_row; /* (queue, key, value) */
    const char *key_swap;     /* (queue, key, value, expected) a compare-and-swap */
    /* (queue, job id or NULL, data) appends a message to the journal, with the current time as its
     * `mark`, and wakes a worker after the commit. */
    const char *message_add;
    /* (id, the same id) finds a job that is not done, or a journal message with that id. Returns
     * two columns: the queue in hexadecimal, and 1 for a dead job or else 0. */
    const char *job_queue_get;

    /* --- SQLite --- */
    /* True for SQLite, where the application's transaction blocks all other writers, including the
     * store's own connection. tx_statement must then work without a store handle, and the fields
     * below are required. */
    bool has_single_writer;
    /* SAVEPOINT, ROLLBACK TO and RELEASE. They also work outside a transaction. */
    const char *savepoint, *undo, *release;
    const char *lock; /* waits for the write lock */
    /* Begin and commit an empty transaction. This tests for an open one, in which the begin
     * fails. */
    const char *empty_begin, *empty_commit;
    const char *queue_add;   /* (queue) creates it unless it exists */
    const char *version_get; /* returns the two numbers of jobq__schema */
    /* migrations[n] has the statements that upgrade a schema of version n, or create it for 0. */
    const char *const *migrations;
    /* Returns the length of the first statement in `sql`, or 0 if there is none or no memory. */
    size_t (*statement_length)(const char *sql);
} jobq_tx_dialect;

/* ---- the operations -------------------------------------------------------------------------- */

/* Executes an application's statement atomically with a check that the lease token is still valid.
 * SQL stores use one transaction. Redis does not roll back a script that fails. */
typedef struct {
    jobq_slice worker, id, queue;
    jobq_lease_token token;
    jobq_statement statement;
    jobq_batch *out;

    /* Output: `result` is 0 or JOBQ_ELEASE. `value` is the first column of the first row, or the
     * number of changed rows if no row was returned. */
    int result;
    jobq_param value;
} jobq_fenced_params;

/* The statements that push. All but the first are cheaper for some jobs, need `database`, and may
 * decline for any reason: they then store nothing and return no row. Only the bulk kinds take
 * deferred pushes. On a server, those may have unique keys, and then all pushes are deferred. */
typedef enum {
    /* Pushes any job. Returns an id and a result, such as "stored". */
    JOBQ_TX_GENERAL,
    /* Inserts a job that is not journaled, and returns a row. It is cheap on a new connection. */
    JOBQ_TX_SIMPLE,
    /* For a job whose unique key is taken. Like JOBQ_TX_GENERAL, but it never adds a job. */
    JOBQ_TX_MERGE,
    /* Returns the store's time if the jobs can be passed to JOBQ_TX_BULK. */
    JOBQ_TX_BULK_CHECK,
    /* Pushes `push_count` jobs with distinct ids and no unique keys. Returns the position, counted
     * from 1, and the result of each job that it has refused, and at least one row with the
     * position 0. After JOBQ_TX_BULK_CHECK, it instead stores all jobs and returns no row. */
    JOBQ_TX_BULK
} jobq_tx_kind;

/* Builds a statement for the application to execute in its own transaction. Exactly one of the
 * first three fields is set, and says what the statement does. */
typedef struct {
    const jobq_push *push;       /* pushes this job */
    const jobq_settlement *done; /* completes this reserved job */
    const char *sql;             /* runs this SQL of the dialect, with qualified table names */
    jobq_slice worker;           /* used with `done` */
    /* The store's database, if the call comes from Queue::using(). The driver must then not
     * connect. If the application runs a push statement on any other database, that must store
     * nothing and return no row. */
    const jobq_database *database;
    jobq_tx_kind kind; /* used with `push` */
    size_t push_count; /* for the bulk kinds: the length of `push` */
    int64_t now_ms;    /* for JOBQ_TX_BULK: what JOBQ_TX_BULK_CHECK has returned */
    jobq_batch *out;
    jobq_statement statement; /* output, allocated in `out` */
} jobq_tx_params;

#endif
