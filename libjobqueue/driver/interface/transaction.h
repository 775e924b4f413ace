/* SPDX-License-Identifier: MIT
 *
 * The parameters of the optional driver operations that change a job and the application's own data
 * atomically. `execute_fenced` runs the application's statement on the store's connection.
 * Conversely, `tx_statement` builds a statement to run on the application's connection.
 */
#ifndef JOBQ_DRIVER_INTERFACE_TRANSACTION_H
#define JOBQ_DRIVER_INTERFACE_TRANSACTION_H

#include "driver/interface/settlement.h"
#include "driver/interface/tx_dialect.h"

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

/* Builds a statement for the application to execute in its own transaction. Exactly one of the
 * first three fields is set, and says what the statement does. */
typedef struct {
    const jobq_push *push;       /* pushes this job */
    const jobq_settlement *done; /* completes this reserved job */
    const char *sql;             /* runs this SQL from tx_dialect.h, with qualified table names */
    jobq_slice worker;           /* used with `done` */
    /* The store's database, if the call comes from Queue::using(). The driver must then not
     * connect. If the application runs a push statement on any other database, that must store
     * nothing and return no row. */
    const jobq_database *database;
    /* Servers only, with `database` and a `push` that is not grouped, journaled or deferred. Asks
     * for a statement that is cheap on a new connection. It returns a row if it has stored the job,
     * and may decline for any reason by returning none. */
    bool is_simple;
    jobq_batch *out;
    jobq_statement statement; /* output, allocated in `out` */
} jobq_tx_params;

#endif
