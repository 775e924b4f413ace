/* SPDX-License-Identifier: MIT
 *
 * The parts of an exchange, the transaction that settles a worker's finished jobs (records their
 * outcomes) and reserves new ones. settle.c and reserve.c form the slow path, and fast_path.c does
 * the work of both in one statement.
 */
#ifndef JOBQ_DRIVER_MYSQL_EXCHANGE_H
#define JOBQ_DRIVER_MYSQL_EXCHANGE_H

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/exchange.sql.inc"

/* The columns of a reserved job, which sql/schema.sql describes. The body is NULL if it has to be
 * fetched separately. */
enum {
    JOB_SEQ,
    JOB_RANK,
    JOB_AVAILABLE_AT,
    JOB_ID,
    JOB_NAME,
    JOB_VERSION,
    JOB_UNIQUE_KEY,
    JOB_COUNTERS,
    JOB_CANCEL = JOB_COUNTERS + JOBQ__SQL_COUNTER_COLUMNS,
    JOB_GROUP,
    JOB_ADMISSION,
    JOB_JOURNALED,
    JOB_TRACKED,
    JOB_DEDUP_MS,
    JOB_HAS_ATTACHMENTS,
    JOB_HEADER,
    JOB_BODY,
    JOB_BODY_SIZE,
    JOB_COLUMN_COUNT
};

/* The jobs that one exchange has reserved so far. A nonce is a random number that identifies one
 * delivery of a job. Rescued jobs are those recovered from a worker whose lease expired. */
typedef struct {
    jobq_exchange *exchange;
    mysql_status *status;
    int64_t nonce_base; /* a job's nonce is this value plus its primary key (seq) */
    size_t count, bytes, rescued_count;
    bool more_ready; /* more jobs may be ready */
} reservation;

reservation jobq__mysql_new_reservation(jobq_exchange *exchange, mysql_status *status);
/* Appends the job in the current row to exchange->out. `queue` is not copied, so its memory must
 * belong to exchange->out already. */
int jobq__mysql_add_reserved_job(reservation *reserved, const jobq__sql_rows *row, jobq_slice queue,
                                 bool was_rescued);
/* Reserves up to exchange->want jobs into exchange->out. Must be called in a transaction. */
int jobq__mysql_reserve(mysql_store *store, jobq_exchange *exchange, mysql_status *status);

/* Stores the outcomes in exchange->settle, in the caller's transaction. Returns 0, an error, or
 * SETTLE_MISMATCH if a multi-row statement matched fewer jobs than expected. The caller must then
 * roll back and retry with `one_by_one` set. */
enum { SETTLE_MISMATCH = 1 };
int jobq__mysql_settle(mysql_store *store, jobq_exchange *exchange, mysql_status *status,
                       bool one_by_one);

enum { FAST_PATH_MAX_JOBS = 64 }; /* applies to settled and to reserved jobs */
bool jobq__mysql_can_use_fast_path(const mysql_store *store, const jobq_exchange *exchange);
/* Returns SQL_FAST_PATH_* or an error. Unless the result is SQL_FAST_PATH_OK nothing has changed,
 * and the caller must use the slow path. */
int jobq__mysql_fast_exchange(mysql_store *store, jobq_exchange *exchange, mysql_status *status);

#endif
