/* SPDX-License-Identifier: MIT
 *
 * A minimal SQL client that stands in for the application's own database connection.
 */
#ifndef JOBQ_TESTS_INTEGRATION_APP_DB_H
#define JOBQ_TESTS_INTEGRATION_APP_DB_H

#include <jobqueue/statement.h>
#include <stdbool.h>
#include <stdint.h>

typedef struct app_db app_db;

/* Connects to the database of a jobqueue DSN. Aborts on failure, because job handlers cannot use
 * assertions. */
app_db *app_db_open(const char *dsn);
void app_db_close(app_db *db);
void app_db_execute(app_db *db, const char *sql); /* without parameters; aborts when it fails */
bool app_db_try_execute(app_db *db, const jobq_statement *statement); /* returns true on success */
int64_t app_db_query_int(app_db *db, const char *sql); /* for a query with one row and column */

#endif
