/* SPDX-License-Identifier: MIT
 *
 * The parts of an exchange. In all of them, `status` is what the exchange has read first.
 */
#ifndef JOBQ_DRIVER_MYSQL_JOBS_EXCHANGE_H
#define JOBQ_DRIVER_MYSQL_JOBS_EXCHANGE_H

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/jobs/fast_path.sql.inc"
#include "driver/mysql/sql/queries/jobs/reserve.sql.inc"

static inline bool wants_jobs(const jobq_exchange *exchange)
{
    return exchange->want > 0 && exchange->queue_count > 0;
}

/* Whether settling must fail at once if another transaction has locked a job's row.
 *
 * Setting store->no_wait does that, with NOWAIT on MySQL and a lock timeout of 0 on MariaDB. The
 * slow path clears it again before reserving: with a timeout of 0, MariaDB fails the commit of a
 * transaction in which SKIP LOCKED has skipped a row. */
static inline bool settles_without_lock_wait(const jobq_exchange *exchange)
{
    return exchange->skip_locked && exchange->settle_count > 0;
}

/* ---- reading reserved jobs, for both paths (reserve.c) --------------------------------------- */

/* The positions of the columns in the row of a reserved job. */
enum {
    JOB_SEQ,
    JOB_RANK,
    JOB_AVAILABLE_AT,
    JOB_ID,
    JOB_NAME,
    JOB_VERSION,
    JOB_UNIQUE_KEY,
    JOB_COUNTERS, /* the first of several columns: deliveries, failures and so on */
    JOB_CANCEL = JOB_COUNTERS + JOBQ__SQL_COUNTER_COLUMNS,
    JOB_GROUP,
    JOB_ADMISSION,
    JOB_JOURNALED,
    JOB_TRACKED,
    JOB_DEDUP_MS,
    JOB_HAS_ATTACHMENTS,
    JOB_HEADER,
    JOB_BODY, /* NULL for a large body, which is fetched separately */
    JOB_BODY_SIZE,
    JOB_COLUMN_COUNT
};

/* Keeps count of the jobs that one exchange has reserved so far. */
typedef struct {
    jobq_exchange *exchange;
    mysql_status *status;
    /* A random number. Adding a job's seq gives its nonce. */
    int64_t nonce_base;
    size_t count, bytes, rescued_count;
    bool more_ready; /* more jobs may be ready */
} reservation;

reservation jobq__mysql_new_reservation(jobq_exchange *exchange, mysql_status *status);
/* Appends the job in the current row to exchange->out, and counts it in `reserved`. The name
 * `queue` is not copied, so its memory must belong to exchange->out. Returns 0 or an error code. */
int jobq__mysql_add_reserved_job(reservation *reserved, const jobq__sql_rows *row, jobq_slice queue,
                                 bool was_rescued);

/* ---- the slow path (reserve.c, settle.c) ----------------------------------------------------- */

/* Reserves up to exchange->want jobs into exchange->out. Must be called in a transaction. */
int jobq__mysql_reserve(mysql_store *store, jobq_exchange *exchange, mysql_status *status);

enum { SETTLE_MISMATCH = 1 };

/* Stores the outcomes in exchange->settle, in the caller's transaction. Returns 0, SETTLE_MISMATCH
 * or an error code.
 *
 * Without `one_by_one`, it assumes that the jobs need no special handling, and settles many with
 * one statement. If that matches only 9 of 10 jobs, for example because the worker has lost one,
 * the result is SETTLE_MISMATCH. The caller must then roll back and retry with `one_by_one`. */
int jobq__mysql_settle(mysql_store *store, jobq_exchange *exchange, mysql_status *status,
                       bool one_by_one);

/* ---- the fast path (fast_path.c) ------------------------------------------------------------- */

enum { FAST_PATH_MAX_JOBS = 64 }; /* applies to settled and to reserved jobs */

/* Whether the server supports the fast path, and the exchange is small and simple enough. */
bool jobq__mysql_can_use_fast_path(const mysql_store *store, const jobq_exchange *exchange);
/* Runs the whole exchange, commits, and returns SQL_FAST_PATH_OK. After SQL_FAST_PATH_DECLINED or
 * SQL_FAST_PATH_MISMATCH, nothing has changed, and the caller must use the slow path. After an
 * error code, it must roll back. */
int jobq__mysql_fast_exchange(mysql_store *store, jobq_exchange *exchange, mysql_status *status);

#endif
