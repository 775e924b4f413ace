/* SPDX-License-Identifier: MIT
 *
 * Transactions, and the retry loop around every operation of the driver.
 */
#include <stdio.h>
#include <time.h>

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/session.sql.inc"
#include "util/clock.h"
#include "util/rng.h"

enum { MAX_RETRIES = 12, FEW_RETRIES = 4, SHORT_TRANSACTION_IDLE_S = 3 };

int jobq__mysql_begin(mysql_store *store)
{
    int rc;

    if (store->in_transaction)
        return 0;
    rc = jobq__mysql_query(store, "START TRANSACTION");
    store->in_transaction = rc == 0;
    return rc;
}

/* One statement turns autocommit off and lowers wait_timeout. */
int jobq__mysql_begin_short(mysql_store *store)
{
    char sql[sizeof(SQL_SHORT_TRANSACTION_BEGIN) + 16];

    snprintf(sql, sizeof(sql), SQL_SHORT_TRANSACTION_BEGIN, SHORT_TRANSACTION_IDLE_S);
    /* These are set first, so that the session's settings are also restored after a failure. */
    store->in_transaction = store->has_short_timeout = true;
    return jobq__mysql_query(store, sql);
}

/* Restores wait_timeout and autocommit. Turning autocommit on commits any open transaction. */
static int end_short_transaction(mysql_store *store)
{
    char sql[sizeof(SQL_SHORT_TRANSACTION_COMMIT) + 16];
    int rc;

    snprintf(sql, sizeof(sql), SQL_SHORT_TRANSACTION_COMMIT, MYSQL_SERVER_IDLE_S);
    rc = jobq__mysql_query(store, sql);
    store->has_short_timeout = rc < 0; /* after a failure, the rollback must restore it */
    return rc;
}

/* After a failure the transaction still counts as open, so that it is rolled back. */
int jobq__mysql_commit(mysql_store *store)
{
    int rc = jobq__mysql_flush_journal(store);

    if (rc < 0)
        return rc;
    store->in_doubt = true;
    rc = store->has_short_timeout ? end_short_transaction(store)
                                  : jobq__mysql_query(store, "COMMIT");
    store->in_doubt = false;
    store->in_transaction = rc < 0;
    return rc;
}

/* Rolls back any open transaction, and preserves the error that led to this. A broken connection
 * needs no ROLLBACK, because closing it has the same effect. */
void jobq__mysql_roll_back(mysql_store *store)
{
    const bool should_retry = store->should_retry;
    struct jobq_error saved;

    jobq__buf_free(&store->journal);
    if (!store->in_transaction)
        return;
    store->in_transaction = false;
    if (store->broken)
        return;
    jobq__error_save(&saved);
    if (jobq__mysql_query(store, "ROLLBACK") < 0 ||
        (store->has_short_timeout && end_short_transaction(store) < 0))
        store->broken = true;
    jobq__error_restore(&saved);
    store->should_retry = should_retry;
}

void jobq__mysql_restart_deadline(mysql_store *store)
{
    store->deadline_us = jobq__clock_mono_us() + store->config->read_timeout_ms * 1000;
}

static int run_attempt(mysql_store *store, int flags, int (*work)(mysql_store *, void *),
                       void *context)
{
    const bool needs_current_schema = !(flags & MYSQL_ANY_SCHEMA);
    int rc = needs_current_schema ? jobq__mysql_check_schema(store) : 0;

    if (rc == 0 && (flags & MYSQL_NEEDS_SERVER_START))
        rc = jobq__mysql_load_server_start(store);
    if (rc == 0 && (flags & MYSQL_TRANSACTION))
        rc = jobq__mysql_begin(store);
    if (rc == 0)
        rc = work(store, context);
    if (rc < 0)
        return rc;
    return store->in_transaction ? jobq__mysql_commit(store) : 0;
}

/* Cleans up after a successful or failed attempt. After a commit, there is nothing to roll back. */
static void end_attempt(mysql_store *store)
{
    jobq__mysql_roll_back(store);
    store->in_doubt = false;
    store->no_wait = false; /* the work may have turned off waiting for row locks */
    jobq__batch_free(&store->scratch);
    if (store->broken)
        jobq__mysql_disconnect(store);
    else
        jobq__mysql_free_results(store);
}

/* Sleeps before a retry, with exponential backoff and jitter. Returns false if the retry could not
 * finish before the deadline. */
static bool back_off(const mysql_store *store, int retries)
{
    enum { MAX_SLEEP_MS = 64 };
    const int64_t max_sleep_us = jobq__min(INT64_C(1) << retries, MAX_SLEEP_MS) * 1000;
    const int64_t sleep_us = (int64_t)(jobq__rng_unit() * (double)max_sleep_us);
    int64_t needed_us = sleep_us;

    /* The retry may have to wait for the same lock again: allow for that timeout plus 10%. */
    if (jobq__mysql_last_error_is(MYSQL_LOCK_WAIT_TIMEOUT))
        needed_us += jobq__mysql_lock_timeout_s(store) * INT64_C(1100000);
    if (jobq__clock_mono_us() + needed_us >= store->deadline_us)
        return false;
    nanosleep(&(struct timespec){0, sleep_us * 1000}, NULL);
    return true;
}

int jobq__mysql_run_operation(mysql_store *store, int flags, int (*work)(mysql_store *, void *),
                              void *context)
{
    const int max_retries = flags & MYSQL_FEW_RETRIES ? FEW_RETRIES : MAX_RETRIES;
    int64_t deadline_us = 0;

    store->timed_out = store->in_doubt = false;
    store->report_unknown = flags & MYSQL_REPORT_UNKNOWN;
    for (int retries = 0;; retries++) {
        int rc;

        store->should_retry = false;
        rc = jobq__mysql_connect(store);
        /* Connecting has its own timeout. All attempts share one deadline, which counts from the
         * end of the first connect. */
        if (retries == 0)
            deadline_us = jobq__clock_mono_us() + store->config->read_timeout_ms * 1000;
        store->deadline_us = deadline_us;
        if (rc == 0)
            rc = run_attempt(store, flags, work, context);
        end_attempt(store);
        if (rc == 0 || !store->should_retry || retries == max_retries)
            return rc;
        if (!back_off(store, retries))
            return rc;
    }
}

typedef struct {
    const char *sql;
    const mysql_arg *args;
    int (*read)(jobq__sql_rows *, jobq_batch *);
    jobq_batch *out;
} single_query;

static int run_single_query(mysql_store *store, void *context)
{
    const single_query *query = context;
    jobq__sql_rows *rows;
    int rc;

    if (!query->read)
        return jobq__mysql_run(store, query->sql, query->args);
    rc = jobq__mysql_select(store, query->sql, query->args, &rows);
    return rc ? rc : query->read(rows, query->out);
}

int jobq__mysql_run_query_operation(mysql_store *store, const char *sql, const mysql_arg *args,
                                    int (*read)(jobq__sql_rows *, jobq_batch *), jobq_batch *out)
{
    return jobq__mysql_run_operation(store, MYSQL_AUTOCOMMIT, run_single_query,
                                     &(single_query){sql, args, read, out});
}

static int read_clock(mysql_store *store, void *now_ms_out)
{
    return jobq__mysql_select_ints(store, SQL_NOW, NULL, now_ms_out, 1);
}

int jobq__mysql_now(void *handle, int64_t *now_ms_out)
{
    return jobq__mysql_run_operation(handle, MYSQL_AUTOCOMMIT, read_clock, now_ms_out);
}
