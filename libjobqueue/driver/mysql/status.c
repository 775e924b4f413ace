/* SPDX-License-Identifier: MIT
 *
 * Reads the store's status (mysql_status) in one query: the time, the worker's record, the next due
 * time, whether jobs are ready, and the control version, a counter of pauses, restarts and cancel
 * requests. Maintenance needs it, and so does the exchange, the call that acknowledges and reserves
 * jobs.
 *
 * On request, the query also returns a row for each queue (exchange->status). It says when a worker
 * must next run the queue's coordinator, the code that applies limits, fires schedules and advances
 * workflows.
 *
 * A read-only server returns SQL_CONTROL_READ_ONLY as its control version, so that idle workers
 * notice a failover too.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/exchange.sql.inc"

/* Formats names as a JSON array of hexadecimal strings, so that one parameter can hold any number
 * of them. For example, the queues a and bc become ["61","6263"]. */
int jobq__mysql_format_queue_list(mysql_store *store, const jobq_slice *queues, size_t count,
                                  jobq_slice *list_out)
{
    static const char digits[] = "0123456789abcdef";
    jobq__buf list = {0};

    jobq__buf_adds(&list, "[\"");
    for (size_t i = 0; i < count; i++) {
        const unsigned char *name = queues[i].p;

        jobq__buf_adds(&list, i ? "\",\"" : "");
        for (size_t k = 0; k < queues[i].n; k++) {
            jobq__buf_addc(&list, digits[name[k] >> 4]);
            jobq__buf_addc(&list, digits[name[k] & 15]);
        }
    }
    jobq__buf_adds(&list, "\"]");
    *list_out =
        list.failed ? jobq__slice(NULL, 0) : jobq_batch_copy(&store->scratch, list.p, list.n);
    jobq__buf_free(&list);
    return list_out->p ? 0 : jobq__error_nomem();
}

static bool wants_queue_status(const jobq_exchange *exchange)
{
    return exchange->status && exchange->queue_count > 0;
}

int jobq__mysql_status_queue_list(mysql_store *store, const jobq_exchange *exchange,
                                  jobq_slice *list_out)
{
    *list_out = jobq__slice(NULL, 0);
    if (!wants_queue_status(exchange))
        return 0;
    return jobq__mysql_format_queue_list(store, exchange->queues, exchange->queue_count, list_out);
}

/* Fills in one element of exchange->status from the columns that start at `first`. NUMBER is the
 * queue's position in the list, counted from 1. */
static void read_queue_status(const jobq__sql_rows *row, int first, const jobq_exchange *exchange,
                              int64_t now_ms)
{
    enum { NUMBER, FLAGS, WAKE_AT, CLAIMED_UNTIL, HAS_JOURNAL };
    const size_t index = (size_t)row->integer(row, first + NUMBER) - 1;

    if (index >= exchange->queue_count)
        return;
    exchange->status[index] =
        (jobq_queue_status){.reported = true,
                            .flags = (uint8_t)row->integer(row, first + FLAGS),
                            .due_at_ms = row->integer(row, first + WAKE_AT),
                            .claimed_until_ms = row->integer(row, first + CLAIMED_UNTIL)};
    /* The coordinator is due at once if it has unprocessed job events. */
    if (row->integer(row, first + HAS_JOURNAL))
        mark_due(&exchange->status[index], now_ms);
}

/* Reads a result that is at its first row, from the column `first` on. Every row repeats the
 * store's status. The column ANY_READY is valid only with ready_checked. */
void jobq__mysql_read_status_rows(jobq__sql_rows *rows, int first, const jobq_exchange *exchange,
                                  bool ready_checked, mysql_status *out)
{
    enum {
        NOW,
        WORKER,
        LEASE_VALID,
        ANY_RESCUED,
        NEXT_DELAYED,
        NEXT_DONE,
        NEXT_DEAD,
        NEXT_LEASE_EXPIRY,
        CONTROL_VERSION,
        ANY_READY,
        QUEUE_STATUS
    };

    *out = (mysql_status){.now_ms = rows->integer(rows, first + NOW),
                          .worker = rows->integer(rows, first + WORKER),
                          .lease_valid = rows->integer(rows, first + LEASE_VALID),
                          .any_rescued = rows->integer(rows, first + ANY_RESCUED),
                          .any_ready = ready_checked && rows->integer(rows, first + ANY_READY),
                          .ready_checked = ready_checked,
                          .next_lease_expiry = rows->integer(rows, first + NEXT_LEASE_EXPIRY),
                          .control_version = rows->integer(rows, first + CONTROL_VERSION)};
    /* Maintenance is due when the next delay, or the retention of a done or dead job, ends. */
    for (int column = first + NEXT_DELAYED; column <= first + NEXT_DEAD; column++)
        if (!jobq__mysql_is_null(rows, column))
            jobq__keep_earliest(&out->next_due, rows->integer(rows, column));
    for (bool has_row = wants_queue_status(exchange); has_row; has_row = rows->next(rows))
        read_queue_status(rows, first + QUEUE_STATUS, exchange, out->now_ms);
}

static const char *choose_status_query(const jobq_exchange *exchange, bool check_ready)
{
    if (wants_queue_status(exchange))
        return check_ready ? SQL_STATUS_WITH_QUEUES_AND_COORDINATORS : SQL_STATUS_AND_COORDINATORS;
    return check_ready ? SQL_STATUS_WITH_QUEUES : SQL_STATUS;
}

int jobq__mysql_read_status(mysql_store *store, const jobq_exchange *exchange, bool check_ready,
                            mysql_status *out)
{
    const mysql_arg queues =
        bytes_list_arg(exchange->queues, check_ready ? exchange->queue_count : 0);
    jobq__sql_rows *rows = NULL;
    jobq_slice list;
    int rc = jobq__mysql_status_queue_list(store, exchange, &list);

    if (rc < 0)
        return rc;
    rc = jobq__mysql_select_row(
        store, choose_status_query(exchange, check_ready),
        ARGS(int_arg(store->server_start_ms), bytes_arg(exchange->worker), queues, bytes_arg(list)),
        &rows);
    if (rc <= 0)
        return rc ? rc : jobq__mysql_missing_result_error();
    jobq__mysql_read_status_rows(rows, 0, exchange, check_ready, out);
    return out->control_version == SQL_CONTROL_READ_ONLY ? jobq__mysql_fail_read_only(store) : 0;
}

/* A cheaper query for idle workers: whether the queues have ready jobs or their coordinator must
 * run, and how soon the next delayed job is due (-1 if there is none). */
int jobq__mysql_poll_queues(mysql_store *store, const jobq_slice *queues, size_t queue_count,
                            mysql_poll *out)
{
    enum { ANY_READY, ANY_NEEDS_ROUND, DUE_IN, CONTROL_VERSION };
    jobq__sql_rows *row = NULL;
    jobq_slice list;
    int64_t due_in_ms;
    int rc = jobq__mysql_format_queue_list(store, queues, queue_count, &list);

    if (rc < 0)
        return rc;
    rc = jobq__mysql_select_row(store, SQL_QUEUES_POLL,
                                ARGS(bytes_list_arg(queues, queue_count), bytes_arg(list)), &row);
    if (rc <= 0)
        return rc ? rc : jobq__mysql_missing_result_error();
    due_in_ms = jobq__max(row->integer(row, DUE_IN), 0);
    *out = (mysql_poll){.any_ready = row->integer(row, ANY_READY),
                        .any_needs_round = row->integer(row, ANY_NEEDS_ROUND),
                        .due_in_ms = jobq__mysql_is_null(row, DUE_IN) ? -1 : due_in_ms,
                        .control_version = row->integer(row, CONTROL_VERSION)};
    return out->control_version == SQL_CONTROL_READ_ONLY ? jobq__mysql_fail_read_only(store) : 0;
}
