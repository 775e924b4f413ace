/* SPDX-License-Identifier: MIT
 *
 * Reads, in one query, what an exchange or maintenance needs first: the time, the worker's record,
 * the next due time and whether jobs are ready.
 */
#include "driver/mysql/state.h"
#include "util/alloc.h"
#include "util/error.h"

#define POLL_QUEUES "SELECT " ANY_READY ", " FIRST_DELAYED "-" NOW_MS ", " CONTROL

static void keep_earliest(int64_t *due, int64_t candidate)
{
    if (*due == 0 || candidate < *due)
        *due = candidate;
}

void jobq__mysql_read_state_row(const mysql_statement *rows, bool ready_checked, mysql_state *out)
{
    out->now_ms = jobq__mysql_number(rows, 0);
    out->worker = jobq__mysql_number(rows, 1);
    out->alive = jobq__mysql_number(rows, 2);
    out->any_rescued = jobq__mysql_number(rows, 3);
    out->next_due = 0;
    for (unsigned int i = 4; i < 7; i++)
        if (!jobq__mysql_is_null(rows, i))
            keep_earliest(&out->next_due, jobq__mysql_number(rows, i));
    out->next_lease_expiry = jobq__mysql_number(rows, 7);
    out->control = jobq__mysql_number(rows, 8);
    out->ready_checked = ready_checked;
    out->any_ready = ready_checked && jobq__mysql_number(rows, 9);
}

/* The caller frees the returned array. */
static mysql_arg *queue_args(const jobq_slice *queues, size_t count)
{
    mysql_arg *args = jobq__alloc((count + 1) * sizeof(*args));

    for (size_t i = 0; i < count && args; i++)
        args[i] = bytes_arg(queues[i]);
    return args;
}

int jobq__mysql_read_state(mysql_store *store, jobq_slice worker, const jobq_slice *queues,
                           size_t queue_count, mysql_state *out)
{
    mysql_arg args[2] = {number_arg(0), bytes_arg(worker)}, *names;
    mysql_statement *rows = NULL;
    int rc = jobq__mysql_started_at(store, &args[0].number);

    if (rc < 0)
        return rc;
    if (queue_count == 0) {
        rc = jobq__mysql_select(store, STATE RECORD, args, &rows);
    } else {
        names = queue_args(queues, queue_count);
        rc = names ? jobq__mysql_select_list(store, STATE ", " ANY_READY RECORD, args,
                                             (mysql_list){names, queue_count}, &rows)
                   : jobq__error_nomem();
        jobq__free(names);
    }
    if (rc < 0)
        return rc;
    if (jobq__mysql_next_row(rows))
        jobq__mysql_read_state_row(rows, queue_count > 0, out);
    else
        rc = jobq__error_set_driver(JOBQ_EPROTO, 0, "mysql", 0, "mysql: a state without a row");
    jobq__mysql_free_rows(rows);
    return rc == 0 && out->control == CONTROL_READ_ONLY ? jobq__mysql_fail_read_only(store) : rc;
}

int jobq__mysql_poll_queues(mysql_store *store, const jobq_slice *queues, size_t queue_count,
                            int64_t *due_in_out, int64_t *control_out)
{
    mysql_arg *names = queue_args(queues, queue_count);
    mysql_statement *rows = NULL;
    int rc = names ? jobq__mysql_select_list(store, POLL_QUEUES, NULL,
                                             (mysql_list){names, queue_count}, &rows)
                   : jobq__error_nomem();

    jobq__free(names);
    if (rc < 0)
        return rc;
    *due_in_out = -1;
    *control_out = 0;
    if (jobq__mysql_next_row(rows)) {
        rc = jobq__mysql_number(rows, 0) != 0;
        if (!jobq__mysql_is_null(rows, 1))
            *due_in_out = jobq__mysql_number(rows, 1) > 0 ? jobq__mysql_number(rows, 1) : 0;
        *control_out = jobq__mysql_number(rows, 2);
    }
    jobq__mysql_free_rows(rows);
    return *control_out == CONTROL_READ_ONLY ? jobq__mysql_fail_read_only(store) : rc;
}
