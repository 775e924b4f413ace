/* SPDX-License-Identifier: MIT
 *
 * The parameters of `find`, `list`, `counts` and `count_backlog`.
 */
#ifndef JOBQ_DRIVER_INTERFACE_INSPECT_H
#define JOBQ_DRIVER_INTERFACE_INSPECT_H

#include "driver/interface/record.h"

/* Appends the jobs that exist to `out`, in any order. */
typedef struct {
    jobq_slice queue;      /* absent = any */
    const jobq_slice *ids; /* distinct */
    size_t count;          /* 1 to max_batch */
    bool omits_large;      /* leave out values above JOBQ_LARGE_BYTES */
    jobq_batch *out;
} jobq_find_params;

enum { JOBQ_LIST_CURSOR_MAX = 800 }; /* bytes */

/* Lists one page of the jobs in a state. Only dead jobs can be listed across queues. */
typedef struct {
    jobq_slice queue; /* absent = all (dead only) */
    jobq_slice group; /* blocked only; absent = any */
    uint8_t state;    /* a jobq_state */
    uint8_t reason;   /* why the jobs are dead: one reason, JOBQ_REASON_ANY_FAILURE, or 0 = any */
    /* With JOBQ_DELAYED: list the jobs of jobq_counts.retrying instead, in any fixed order. */
    bool retrying;
    int64_t older_than_ms; /* dead: died_at <= now - this; 0 = any */
    size_t limit;
    jobq_slice after; /* cursor from the previous page; absent = first page */
    bool keys_only;   /* leave out header, body, error, history */
    bool omits_large; /* leave out values above JOBQ_LARGE_BYTES; not with keys_only */
    jobq_batch *out;

    /* Output: `next` is the cursor of the next page and is absent on the last page. `last` is the
     * cursor of the last job returned and is absent if the page is empty. */
    jobq_slice next, last;
} jobq_list_params;

/* The number of a queue's jobs in each state. */
typedef struct {
    int64_t ready, delayed, blocked, reserved, dead;
    int64_t capacity;  /* the most jobs that the queue may hold; 0 = no limit */
    int64_t cancelled; /* those of the dead jobs that have JOBQ_REASON_CANCELLED */
    /* The jobs that wait for another try, and not for a value such as a signal. Two cases count:
     * - The job is ready, delayed or blocked, and has failures or crashes.
     * - The job is delayed, and has an error, suspensions and no releases. That combination means
     *   that one of its steps will be retried. */
    int64_t retrying;
    int64_t oldest_ready_at_ms; /* when the oldest ready job became ready; 0 = none */
    int64_t now_ms;
} jobq_counts;

enum {
    JOBQ_BACKLOG_READY,
    JOBQ_BACKLOG_DELAYED,
    JOBQ_BACKLOG_BLOCKED,
    JOBQ_BACKLOG_OTHER, /* reserved and rescued jobs, which are few and form a single page */
    JOBQ_BACKLOG_PARTS
};

/* Counts a queue's backlog in pages, so that no call takes long. Each call counts the next page of
 * one JOBQ_BACKLOG_* part. */
typedef struct {
    jobq_slice queue;
    int part;      /* JOBQ_BACKLOG_* */
    int64_t limit; /* the size of a page */

    /* The sort key after which the page starts. The driver moves it to the page's last job. For the
     * first page, the numbers are -1 and the lane is empty. */
    int64_t rank;
    int64_t time; /* the due time */
    int64_t seq;
    jobq_slice lane; /* sorts before the numbers */

    jobq_batch *out; /* owns the memory of the new `lane` */
    int64_t count;   /* output */
} jobq_backlog_page;

#endif
