/* SPDX-License-Identifier: MIT
 *
 * A minimal SQL client that stands in for the application's own database connection.
 */
#ifndef JOBQ_TESTS_INTEGRATION_APP_DB_H
#define JOBQ_TESTS_INTEGRATION_APP_DB_H

#include <jobqueue/statement.h>
#include <stdbool.h>
#include <stdint.h>

typedef struct own own;

/* Connects to the pool's DSN. Aborts on failure, because handlers cannot use assertions. */
own *own_open(const char *dsn);
void own_close(own *o);
void own_execute(own *o, const char *sql); /* without parameters; aborts when it fails */
bool own_run(own *o, const jobq_statement *statement); /* returns true on success */
int64_t own_number(own *o, const char *sql);           /* first column of the first row */

#endif
