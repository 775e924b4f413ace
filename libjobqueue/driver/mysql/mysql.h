/* SPDX-License-Identifier: MIT
 *
 * Internal interface of the driver for MariaDB and MySQL. Unless stated otherwise, a function of
 * the driver returns 0 or a negative error code.
 */
#ifndef JOBQ_DRIVER_MYSQL_MYSQL_H
#define JOBQ_DRIVER_MYSQL_MYSQL_H

#include "driver/mysql/admin/capacity.h"
#include "driver/mysql/client/operation.h"
#include "driver/mysql/coordinator/journal.h"
#include "driver/mysql/jobs/push.h"
#include "driver/mysql/jobs/status.h"
#include "driver/mysql/store.h"

/* The most keys of the key-value table in one statement, which thus stays below 256 KiB. */
enum { MYSQL_KEYS_PER_QUERY = 256 };

/* Increments a job's counter without overflow, exactly as the queries do. */
static inline int64_t saturating_increment(int64_t value)
{
    return value < INT64_MAX ? value + 1 : value;
}

/* ---- tables and stored routines (schema.c) --------------------------------------------------- */

enum { MYSQL_TABLE_COUNT = 12 };
#define PROCEDURES_MISSING "stored procedures for transactional statements are missing"
#define PROCEDURES_ADVICE \
    "grant CREATE ROUTINE, ALTER ROUTINE and EXECUTE on the database, and run `jobqueue migrate`"

const char *jobq__mysql_table_name(size_t index); /* index < MYSQL_TABLE_COUNT */

int jobq__mysql_has_procedures(mysql_store *store);  /* 1, 0 or an error */
int jobq__mysql_create_routines(mysql_store *store); /* as far as the user's privileges allow */
/* An operation that fails if the server would reject a push. Stores nothing. */
int jobq__mysql_check_push(mysql_store *store);

/* ---- attachments (attachments.c) ------------------------------------------------------------- */

/* The current transaction must have locked the job. */
int jobq__mysql_delete_attachments(mysql_store *store, int64_t seq);

/* ---- blocked jobs (admit.c, lanes.c) --------------------------------------------------------- */

/* These run in the current transaction. */
int jobq__mysql_admit(mysql_store *store, const jobq_kv_commit *commit);
int jobq__mysql_move_jobs(mysql_store *store, jobq_slice queue, const jobq_move *moves,
                          size_t count);

/* ---- workers (lease.c, rescue.c) ------------------------------------------------------------- */

/* Creates the worker's record, or restarts its lease if it has expired. */
int jobq__mysql_ensure_worker(mysql_store *store, jobq_slice id, int64_t lease_ms,
                              mysql_status *status);
/* Counts the rescued jobs in params->handled, and stops when that reaches max_handled, which must
 * not exceed MYSQL_MAX_BATCH. */
int jobq__mysql_rescue_expired(mysql_store *store, jobq_maintenance *params, size_t max_handled);

/* ---- entry points (driver.c) ----------------------------------------------------------------- */

extern const jobq_driver jobq__mysql_driver;

int jobq__mysql_diagnose(void *handle, jobq_diagnose_params *report);
int jobq__mysql_count_backlog(void *handle, jobq_backlog_page *page);
int jobq__mysql_deferred_queues(void *handle, jobq_batch *out);
extern const jobq_tx_dialect jobq__mysql_tx_dialect;
int jobq__mysql_tx_statement(void *handle, jobq_tx_params *params);

/* Declares those that every driver has, such as jobq__mysql_push and jobq__mysql_exchange. */
JOBQ__OPERATION_LIST(JOBQ__OPERATION_PROTOTYPE, mysql)

#endif
