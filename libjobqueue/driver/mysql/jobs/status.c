/* SPDX-License-Identifier: MIT
 *
 * The status query, which tells a worker in one round trip what needs doing. It takes the queue
 * names twice: as an SQL list to look for ready jobs, and as a JSON array from which it makes one
 * "coordinator row" per queue.
 *
 * A read-only server returns SQL_CONTROL_READ_ONLY as its control version, so that idle workers
 * notice a failover too.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/jobs/status.sql.inc"

int jobq__mysql_format_queue_list(mysql_store *store, const jobq_slice *queues, size_t count,
                                  jobq_slice *list_out)
{
    jobq__buf list = {0};

    jobq__buf_adds(&list, "[\"");
    for (size_t i = 0; i < count; i++) {
        jobq__buf_adds(&list, i ? "\",\"" : "");
        jobq__tx_add_hex(&list, queues[i]);
    }
    jobq__buf_adds(&list, "\"]");
    *list_out =
        list.failed ? jobq__slice(NULL, 0) : jobq_batch_copy(&store->scratch, list.p, list.n);
    jobq__buf_free(&list);
    return list_out->p ? 0 : jobq__error_nomem();
}

static bool wants_coordinator_rows(const jobq_exchange *exchange)
{
    return exchange->status && exchange->queue_count > 0;
}

int jobq__mysql_format_coordinator_list(mysql_store *store, const jobq_exchange *exchange,
                                        jobq_slice *list_out)
{
    *list_out = jobq__slice(NULL, 0);
    if (!wants_coordinator_rows(exchange))
        return 0;
    return jobq__mysql_format_queue_list(store, exchange->queues, exchange->queue_count, list_out);
}

static void read_coordinator_row(const jobq__sql_rows *row, int first,
                                 const jobq_exchange *exchange, int64_t now_ms)
{
    enum {
        POSITION, /* of the queue in the JSON array, counted from 1 */
        FLAGS,
        WAKE_AT,
        CLAIMED_UNTIL,
        HAS_EVENTS
    };
    jobq_queue_status *coordinators = exchange->status;
    const size_t index = (size_t)row->integer(row, first + POSITION) - 1;

    if (index >= exchange->queue_count)
        return;
    coordinators[index] =
        (jobq_queue_status){.reported = true,
                            .flags = (uint8_t)row->integer(row, first + FLAGS),
                            .due_at_ms = row->integer(row, first + WAKE_AT),
                            .claimed_until_ms = row->integer(row, first + CLAIMED_UNTIL)};
    if (row->integer(row, first + HAS_EVENTS))
        mark_due(&coordinators[index], now_ms);
}

void jobq__mysql_read_status_rows(jobq__sql_rows *rows, int first, const jobq_exchange *exchange,
                                  bool ready_checked, mysql_status *out)
{
    enum {
        NOW,
        WORKER,
        LEASE_VALID,
        ANY_RESCUED,
        NEXT_DELAYED,      /* when the next delayed job is due */
        NEXT_DONE,         /* when the retention of a done job next ends */
        NEXT_DEAD,         /* the same for a dead job */
        NEXT_LEASE_EXPIRY, /* among the other workers */
        CONTROL_VERSION,
        ANY_READY,          /* valid only with ready_checked */
        COORDINATOR_COLUMNS /* only the columns from here on differ between rows */
    };

    *out = (mysql_status){.now_ms = rows->integer(rows, first + NOW),
                          .worker = rows->integer(rows, first + WORKER),
                          .lease_valid = rows->integer(rows, first + LEASE_VALID),
                          .any_rescued = rows->integer(rows, first + ANY_RESCUED),
                          .any_ready = ready_checked && rows->integer(rows, first + ANY_READY),
                          .ready_checked = ready_checked,
                          .next_lease_expiry = rows->integer(rows, first + NEXT_LEASE_EXPIRY),
                          .control_version = rows->integer(rows, first + CONTROL_VERSION)};

    /* Maintenance is due at the earliest of these three times. */
    for (int column = first + NEXT_DELAYED; column <= first + NEXT_DEAD; column++)
        if (!jobq__mysql_is_null(rows, column))
            jobq__keep_earliest(&out->next_due, rows->integer(rows, column));

    if (!wants_coordinator_rows(exchange))
        return;
    do {
        read_coordinator_row(rows, first + COORDINATOR_COLUMNS, exchange, out->now_ms);
    } while (rows->next(rows));
}

static const char *choose_status_query(const jobq_exchange *exchange, bool check_ready)
{
    if (wants_coordinator_rows(exchange))
        return check_ready ? SQL_STATUS_WITH_READY_CHECK_AND_COORDINATORS
                           : SQL_STATUS_AND_COORDINATORS;
    return check_ready ? SQL_STATUS_WITH_READY_CHECK : SQL_STATUS;
}

int jobq__mysql_read_status(mysql_store *store, const jobq_exchange *exchange, bool check_ready,
                            mysql_status *out)
{
    const mysql_arg queues_to_check =
        bytes_list_arg(exchange->queues, check_ready ? exchange->queue_count : 0);
    jobq__sql_rows *rows = NULL;
    jobq_slice queues_json;
    int rc = jobq__mysql_format_coordinator_list(store, exchange, &queues_json);

    if (rc < 0)
        return rc;
    rc = jobq__mysql_select_row(store, choose_status_query(exchange, check_ready),
                                ARGS(int_arg(store->server_start_ms), bytes_arg(exchange->worker),
                                     queues_to_check, bytes_arg(queues_json)),
                                &rows);
    if (rc <= 0)
        return rc ? rc : jobq__mysql_missing_result_error();
    jobq__mysql_read_status_rows(rows, /* first */ 0, exchange, check_ready, out);
    return out->control_version == SQL_CONTROL_READ_ONLY ? jobq__mysql_fail_read_only(store) : 0;
}

int jobq__mysql_poll_queues(mysql_store *store, const jobq_slice *queues, size_t queue_count,
                            mysql_poll *out)
{
    enum { ANY_READY, ANY_COORDINATOR_DUE, DUE_IN, CONTROL_VERSION };
    jobq__sql_rows *row = NULL;
    jobq_slice queues_json;
    int64_t due_in_ms;
    int rc = jobq__mysql_format_queue_list(store, queues, queue_count, &queues_json);

    if (rc < 0)
        return rc;
    rc = jobq__mysql_select_row(store, SQL_QUEUES_POLL,
                                ARGS(bytes_list_arg(queues, queue_count), bytes_arg(queues_json)),
                                &row);
    if (rc <= 0)
        return rc ? rc : jobq__mysql_missing_result_error();
    due_in_ms = jobq__max(row->integer(row, DUE_IN), 0);
    *out = (mysql_poll){.any_ready = row->integer(row, ANY_READY),
                        .any_coordinator_due = row->integer(row, ANY_COORDINATOR_DUE),
                        .due_in_ms = jobq__mysql_is_null(row, DUE_IN) ? -1 : due_in_ms,
                        .control_version = row->integer(row, CONTROL_VERSION)};
    return out->control_version == SQL_CONTROL_READ_ONLY ? jobq__mysql_fail_read_only(store) : 0;
}
