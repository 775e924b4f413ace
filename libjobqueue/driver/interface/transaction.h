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

/* Builds a statement that pushes a job or completes a reserved one. The application executes it in
 * its own transaction. Exactly one of `push`, `done` and `sql` is set. */
typedef struct {
    const jobq_push *push;
    const jobq_settlement *done;
    const char *sql;   /* text from the jobq_tx_dialect, in which to qualify the table names */
    jobq_slice worker; /* used with `done` */
    /* Set by views (tx_dialect.h). The driver must then not connect, and on a connection to any
     * other database a push statement must store nothing and return no row. */
    const jobq_database *database;
    jobq_batch *out;
    jobq_statement statement; /* output, allocated in the batch */
} jobq_tx_params;

#endif
