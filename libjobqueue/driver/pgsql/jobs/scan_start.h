/* SPDX-License-Identifier: MIT
 *
 * A connection's marks, which scan_start.c explains.
 */
#ifndef JOBQ_DRIVER_PGSQL_SCAN_START_H
#define JOBQ_DRIVER_PGSQL_SCAN_START_H

#include "driver/pgsql/client/statement.h"
#include "driver/pgsql/formats.h"

/* How an exchange looks for the jobs of a queue. */
enum {
    PG_SCAN_FROM_MARKS, /* scan only from the marks */
    PG_SCAN_MAY_RESCAN, /* scan again from the start if the marks yield too few jobs */
    PG_SCAN_CHECK_EMPTY /* like PG_SCAN_MAY_RESCAN, but first check whether the queue is empty */
};

/* The marks of one queue, one for each rank. */
typedef struct {
    size_t name_length;
    char name[PG_QUEUE_MAX];
    bool had_full_scan; /* until then, the marks are not used */
    bool had_jobs;      /* the last exchange reserved jobs here, or skipped the queue */
    bool has_backlog;   /* so did the one before it */
    int64_t epoch;

    int64_t full_scan_at_us;   /* monotonic time of the last full scan */
    int64_t full_scan_cost_us; /* duration of that scan */

    int64_t available_at[JOBQ__RANKS], seq[JOBQ__RANKS];
} pgsql_marks;

/* Adds the marks of these queues to an exchange: epochs, scan_modes, marks_at and marks_seq. */
void jobq__pgsql_add_marks(pgsql_store *store, pgsql_params *args, const jobq_slice *queues,
                           size_t count);
/* Finds or creates a queue's marks. Returns NULL if the name is too long. */
pgsql_marks *jobq__pgsql_get_marks(pgsql_store *store, jobq_slice queue);
/* Stores the queue's current epoch with its marks. `cost_us` is the duration of a full scan, or -1
 * after a scan from the marks. */
void jobq__pgsql_save_scan_result(pgsql_marks *marks, int64_t epoch, int64_t cost_us);
/* Moves the mark of a rank to a job that has just been reserved, but no closer than a second to the
 * present. */
void jobq__pgsql_advance_mark(pgsql_marks *marks, int rank, int64_t available_at, int64_t seq,
                              int64_t now_ms);
/* Called when a full scan has stopped at `rank` with enough jobs. The later ranks may still have
 * jobs before their marks, so those marks go back to the beginning. */
void jobq__pgsql_reset_marks_after(pgsql_marks *marks, int rank);
/* Forgets the marks of all queues, and the due mark. */
void jobq__pgsql_reset_marks(pgsql_store *store);
/* Returns the due time at which the scan of delayed jobs starts, or -1 for a full scan. */
int64_t jobq__pgsql_begin_due_scan(pgsql_store *store);
/* Ends a scan that started at `mark`. The due mark advances only if every due job was handled. */
void jobq__pgsql_end_due_scan(pgsql_store *store, int64_t mark, int64_t cost_us, bool all_handled,
                              int64_t now_ms);

#endif
