/* SPDX-License-Identifier: MIT
 *
 * Read-only checks for work, which let a worker skip statements that would find nothing.
 */
#ifndef JOBQ_DRIVER_MYSQL_JOBS_STATUS_H
#define JOBQ_DRIVER_MYSQL_JOBS_STATUS_H

#include "driver/mysql/store.h"

/* What one query reads before an exchange or before maintenance. */
typedef struct {
    int64_t now_ms;
    int64_t worker; /* key of the worker's record, 0 = none */
    bool lease_valid;
    bool any_rescued;
    bool any_ready;            /* in the requested queues */
    bool ready_checked;        /* any_ready is valid */
    int64_t next_due;          /* earliest due or expiry time of a job; 0 = none */
    int64_t next_lease_expiry; /* earliest lease expiry of another worker; 0 = none */
    int64_t control_version;
} mysql_status;
/* Fills *out for the exchange's worker and queues, and also exchange->status unless it is NULL. */
int jobq__mysql_read_status(mysql_store *store, const jobq_exchange *exchange, bool check_ready,
                            mysql_status *out);
/* Does the same from the result of a query that the caller has run. `rows` must be at its first
 * row, in which the status starts at the column `first`. */
void jobq__mysql_read_status_rows(jobq__sql_rows *rows, int first, const jobq_exchange *exchange,
                                  bool ready_checked, mysql_status *out);

/* Packs queue names into one query parameter, a JSON array of hexadecimal strings: a and bc become
 * ["61","6263"]. An empty list gets one empty name, so that a join with it still has a row. */
int jobq__mysql_format_queue_list(mysql_store *store, const jobq_slice *queues, size_t count,
                                  jobq_slice *list_out);
/* Formats the exchange's queues in that way. The list is NULL if exchange->status is not wanted. */
int jobq__mysql_format_coordinator_list(mysql_store *store, const jobq_exchange *exchange,
                                        jobq_slice *list_out);

/* What an idle worker learns from one poll of its queues. */
typedef struct {
    bool any_ready;
    bool any_coordinator_due;
    int64_t due_in_ms; /* of the next delayed job, -1 = none */
    int64_t control_version;
} mysql_poll;
int jobq__mysql_poll_queues(mysql_store *store, const jobq_slice *queues, size_t queue_count,
                            mysql_poll *out);
/* `context` is a jobq_watch. */
int jobq__mysql_find_work(mysql_store *store, void *context);

static inline void mark_due(jobq_queue_status *status, int64_t now_ms)
{
    jobq__keep_earliest(&status->due_at_ms, now_ms);
}

/* Remembers whether an exchange found the queues empty, so that a wait immediately after it can
 * skip its first poll. `active` says that it settled or reserved jobs. */
void jobq__mysql_prepare_next_wait(mysql_store *store, const jobq_exchange *exchange, int rc,
                                   bool active);

#endif
