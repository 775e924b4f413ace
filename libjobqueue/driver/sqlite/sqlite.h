/* SPDX-License-Identifier: MIT
 *
 * The header that each file of the SQLite driver includes.
 *
 * Unless stated otherwise, a function of the driver returns 0, or sets the last error and returns
 * its code.
 */
#ifndef JOBQ_DRIVER_SQLITE_SQLITE_H
#define JOBQ_DRIVER_SQLITE_SQLITE_H

#include "driver/sqlite/client/file.h"
#include "driver/sqlite/client/statement.h"
#include "driver/sqlite/client/transaction.h"
#include "driver/sqlite/coordinator/journal.h"
#include "driver/sqlite/jobs/job.h"
#include "driver/sqlite/jobs/worker.h"
#include "driver/sqlite/sql/queries/common.sql.inc"
#include "driver/sqlite/store.h"

extern const jobq_driver jobq__sqlite_driver, jobq__sqlite_memory_driver;

/* ---- schema.c -------------------------------------------------------------------------------- */

int jobq__sqlite_migrate(sqlite_store *store);
/* Fails if this library cannot use the schema's version. */
int jobq__sqlite_check_schema(sqlite_store *store);
/* Deletes what an application's ANALYZE has recorded about the queue's tables. After a failure, a
 * later call tries again. */
void jobq__sqlite_discard_statistics(sqlite_store *store);
int jobq__sqlite_read_version(sqlite_store *store, int64_t *version_out);
/* For `jobqueue doctor`: returns 1 if the schema is current. Otherwise it adds a finding to the
 * report and returns 0, or returns an error. */
int jobq__sqlite_diagnose_version(sqlite_store *store, jobq_diagnose_params *report);

/* ---- the operations of jobq_driver, which driver/interface.h documents ----------------------- */

bool jobq__sqlite_can_persist(void *store);
int jobq__sqlite_count_backlog(void *store, jobq_backlog_page *page);
int jobq__sqlite_deferred_queues(void *store, jobq_batch *out);
int jobq__sqlite_diagnose(void *store, jobq_diagnose_params *report);
int jobq__sqlite_label_writes(void *store, int64_t label);
int jobq__sqlite_undo_writes(void *store, int64_t label);
extern const jobq_tx_dialect jobq__sqlite_tx_dialect;
int jobq__sqlite_tx_statement(void *store, jobq_tx_params *params);

/* Declares jobq__sqlite_NAME for each operation that all drivers have. */
JOBQ__OPERATION_LIST(JOBQ__OPERATION_PROTOTYPE, sqlite)

#endif
