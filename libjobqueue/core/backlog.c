/* SPDX-License-Identifier: MIT
 *
 * One count of a large SQL table would keep the worker from dispatching jobs, so each call counts
 * at most one full page. The position -1 with an empty `lane` selects the first page.
 */
#include "core/backlog.h"

#include <string.h>

/* Adds the next page to the total and saves the position after it. Returns 1 if the current part
 * may have more jobs, 0 if it is complete, or an error code. */
static int count_page(jobq__backlog_count *count, jobq__store *store, jobq_slice queue)
{
    jobq_batch batch = {0};
    jobq_backlog_page page = {.queue = queue,
                              .part = count->part,
                              .limit = JOBQ__BACKLOG_PAGE_JOBS,
                              .rank = count->has_position ? count->rank : -1,
                              .time = count->has_position ? count->time : -1,
                              .seq = count->has_position ? count->seq : -1,
                              .lane = {count->lane, count->has_position ? count->lane_size : 0},
                              .out = &batch};
    const int rc = jobq__store_count_backlog(store, &page);

    count->total += page.count;
    /* Only a full page has a successor. JOBQ_BACKLOG_OTHER is always a single page. */
    count->has_position = rc == 0 && page.part != JOBQ_BACKLOG_OTHER && page.count == page.limit &&
                          page.lane.n <= sizeof(count->lane);
    count->rank = page.rank;
    count->time = page.time;
    count->seq = page.seq;
    count->lane_size = page.lane.n;
    if (count->has_position && page.lane.n > 0)
        memcpy(count->lane, page.lane.p, page.lane.n);
    jobq__batch_free(&batch);
    return rc < 0 ? rc : count->has_position;
}

int jobq__backlog_count_step(jobq__backlog_count *count, jobq__store *store, jobq_slice queue)
{
    int rc = 0;

    if (!jobq__store_driver(store)->count_backlog) {
        jobq_counts counts = {0};

        rc = jobq__store_counts(store, queue, &counts);
        count->total = counts.ready + counts.delayed + counts.blocked + counts.reserved;
        return rc;
    }
    for (; count->part < JOBQ_BACKLOG_PARTS; count->part++) {
        rc = count_page(count, store, queue);
        if (rc != 0)
            return rc;
    }
    return 0;
}
