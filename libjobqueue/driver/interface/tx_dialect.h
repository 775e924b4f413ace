/* SPDX-License-Identifier: MIT
 *
 * The SQL that a driver supplies for views (core/client/view.c). To create a flow or signal a job,
 * a view writes the queue's keys and appends a message to its journal. The coordinator does the
 * rest.
 */
#ifndef JOBQ_DRIVER_INTERFACE_TX_DIALECT_H
#define JOBQ_DRIVER_INTERFACE_TX_DIALECT_H

#include <jobqueue/queue.h>

/* Identifies a server's database, so that a view can check where its connection leads. */
typedef struct {
    char id[256];           /* differs between databases and servers; "" if it is not known yet */
    int64_t version;        /* of the schema */
    bool has_push_function; /* MySQL: pushes can use its stored function */
} jobq_database;

/* The comments give each statement's parameters in parentheses. A statement uses each of them once
 * and in that order, and must not lock a row that another producer or a worker needs. */
typedef struct {
    int default_port;
    bool sends_hex; /* binary parameters are text of the form \x00ff */
    /* How many pushes after a new connection use the simple statement (transaction.h). */
    int64_t max_simple_pushes;

    /* --- checking that the application is connected to the store's database --- */
    /* Returns three columns: jobq_database's id and version, and the database's name for error
     * messages (or its path, if it is a file). Must succeed even if the database has no store. */
    const char *database_get;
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
    const char *keys_add;     /* an INSERT, to which a list of keys_add_row is appended */
    const char *keys_add_row; /* (queue, key, value) */
    const char *key_swap;     /* (queue, key, value, expected) a compare-and-swap */
    /* (queue, job id or NULL, data) appends a message to the journal, with the current time as its
     * `mark`, and wakes a worker after the commit. */
    const char *message_add;
    /* (id, the same id) finds a job that is not done, or a journal message with that id. Returns
     * two columns: the queue, and 1 for a dead job or else 0. */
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
    int version;             /* the version that `schema` creates */
    const char *schema;      /* the statements that create the schema */
    /* Returns the length of the first statement in `sql`, or 0 if there is none or no memory. */
    size_t (*statement_length)(const char *sql);
} jobq_tx_dialect;

#endif
