/* SPDX-License-Identifier: MIT
 *
 * Reads, in one query, what is needed before acknowledging and reserving jobs or running
 * maintenance: the time, the worker's record, the next due time and whether jobs are ready. It also
 * reads the control version, a counter of pauses, restarts and cancel requests.
 */
#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/common.sql.inc"
#include "driver/mysql/sql/queries/exchange.sql.inc"

void jobq__mysql_read_status_row(const jobq__sql_rows *row, bool ready_checked, mysql_status *out)
{
    enum { NOW, WORKER, LEASE_VALID, ANY_RESCUED, NEXT_DELAYED, NEXT_DONE, NEXT_DEAD };
    enum { NEXT_LEASE_EXPIRY = NEXT_DEAD + 1, CONTROL_VERSION, ANY_READY };

    *out = (mysql_status){.now_ms = row->integer(row, NOW),
                          .worker = row->integer(row, WORKER),
                          .lease_valid = row->integer(row, LEASE_VALID),
                          .any_rescued = row->integer(row, ANY_RESCUED),
                          .any_ready = ready_checked && row->integer(row, ANY_READY),
                          .ready_checked = ready_checked,
                          .next_lease_expiry = row->integer(row, NEXT_LEASE_EXPIRY),
                          .control_version = row->integer(row, CONTROL_VERSION)};
    for (int column = NEXT_DELAYED; column <= NEXT_DEAD; column++)
        if (!jobq__mysql_is_null(row, column))
            keep_earliest(&out->next_due, row->integer(row, column));
}

int jobq__mysql_read_status(mysql_store *store, jobq_slice worker, const jobq_slice *queues,
                            size_t queue_count, mysql_status *out)
{
    jobq__sql_rows *row;
    const int rc = jobq__mysql_select_row(store, queue_count ? SQL_STATUS_WITH_QUEUES : SQL_STATUS,
                                          ARGS(int_arg(store->server_start_ms), bytes_arg(worker),
                                               bytes_list_arg(queues, queue_count)),
                                          &row);

    if (rc <= 0)
        return rc ? rc : jobq__mysql_missing_result_error();
    jobq__mysql_read_status_row(row, queue_count > 0, out);
    return out->control_version == SQL_CONTROL_READ_ONLY ? jobq__mysql_fail_read_only(store) : 0;
}

int jobq__mysql_poll_queues(mysql_store *store, const jobq_slice *queues, size_t queue_count,
                            int64_t *due_in_ms_out, int64_t *control_version_out)
{
    enum { ANY_READY, DUE_IN, CONTROL_VERSION };
    jobq__sql_rows *row;
    int64_t due_in_ms;
    const int rc = jobq__mysql_select_row(store, SQL_QUEUES_POLL,
                                          ARGS(bytes_list_arg(queues, queue_count)), &row);

    if (rc <= 0)
        return rc ? rc : jobq__mysql_missing_result_error();
    due_in_ms = row->integer(row, DUE_IN);
    *due_in_ms_out = jobq__mysql_is_null(row, DUE_IN) ? -1 : due_in_ms > 0 ? due_in_ms : 0;
    *control_version_out = row->integer(row, CONTROL_VERSION);
    if (*control_version_out == SQL_CONTROL_READ_ONLY)
        return jobq__mysql_fail_read_only(store);
    return row->integer(row, ANY_READY) != 0;
}
