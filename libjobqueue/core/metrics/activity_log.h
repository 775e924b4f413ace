/* SPDX-License-Identifier: MIT
 *
 * The activity log is the store's table of statistics over time, which workers write and the
 * dashboard reads.
 *
 * An entry (jobq_activity in driver/interface/) is identified by its kind, queue, time and label.
 * Its values are a few counters (`sums`), a maximum (`peak`) and some bytes (`data`). When several
 * workers write the same entry, the store adds the sums and keeps the greatest peak. The kind
 * determines what the values mean.
 *
 * An entry's `weight` is its approximate size: 1, or more if it has much data. Reading with a
 * weight of 100 thus returns the newest 100 small entries, or fewer large ones.
 */
#ifndef JOBQ_CORE_METRICS_ACTIVITY_LOG_H
#define JOBQ_CORE_METRICS_ACTIVITY_LOG_H

#include <jobqueue/inspect.h>

#include "driver/common/common.h"

/* ---- kinds of entries ------------------------------------------------------------------------ */

/* These numbers are stored, so they must not change. One more kind, JOBQ_ACTIVITY_METRICS, holds
 * each queue's metrics per minute (metrics.h). driver/interface/ defines it, so its number is
 * skipped here. */
enum {
    /* A chunk of the history (history.h). data: the summaries of its jobs. */
    JOBQ__ACTIVITY_RECENT,

    /* The attempts of one job name during JOBQ__NAME_PERIOD_MS.
     * label: the name. If a queue has more than JOBQ_NAMES_PER_QUEUE, the rest share an empty one.
     * sums: see below. peak: the longest run time in microseconds. */
    JOBQ__ACTIVITY_NAME,

    /* The size of the queue in one minute.
     * peak: the number of waiting and reserved jobs. */
    JOBQ__ACTIVITY_BACKLOG,

    /* The CPU time and memory of one job name. Time and label are as in JOBQ__ACTIVITY_NAME.
     * sums: see below. peak: the memory in KB. */
    JOBQ__ACTIVITY_USAGE = JOBQ_ACTIVITY_METRICS + 1,

    /* The number of jobs and bytes in one day's JOBQ__ACTIVITY_RECENT entries. */
    JOBQ__ACTIVITY_TOTALS,

    /* The last failure of one job name. Time and label are as in JOBQ__ACTIVITY_NAME.
     * peak: when it happened. data: the job's id, a NUL byte and the error's class. The error's
     * message is not copied here, because it must be masked and deleted together with the job. */
    JOBQ__ACTIVITY_FAILURE,

    JOBQ__ACTIVITY_KINDS
};

/* Indexes into the sums of a JOBQ__ACTIVITY_NAME entry. RUNS counts the calls of the handler. */
enum { JOBQ__SUM_DONE, JOBQ__SUM_FAILED, JOBQ__SUM_RUNS, JOBQ__SUM_RUN_US };
/* Likewise for JOBQ__ACTIVITY_USAGE: the number of measured attempts, and their CPU time. */
enum { JOBQ__SUM_MEASURED, JOBQ__SUM_CPU_US };
/* Likewise for JOBQ__ACTIVITY_RECENT and JOBQ__ACTIVITY_TOTALS: the completed jobs that were added
 * and (only in the totals) their size, and how much of each has been removed since. */
enum { JOBQ__SUM_JOBS, JOBQ__SUM_BYTES, JOBQ__SUM_REMOVED_JOBS, JOBQ__SUM_REMOVED_BYTES };

/* Not every minute has a JOBQ__ACTIVITY_BACKLOG entry. Readers fill a gap of up to this many
 * minutes with the previous value. */
enum { JOBQ__BACKLOG_GAP_MINUTES = 5 };
enum { JOBQ__NAME_PERIOD_MS = 10 * 60000 };

/* ---- the input of the statistics ------------------------------------------------------------- */

/* One finished attempt. A worker passes it to jobq__metrics_count_outcome. If it is decoded from a
 * summary, it has only what that keeps, such as `arguments` in place of `body`. */
typedef struct {
    /* The job. `header` and `group` may be absent. */
    jobq_slice queue, id, name, header, group;
    int64_t version, priority;
    int64_t tracked, dedup_ms; /* the options `track` and `idempotent_for` */
    int64_t history_mb;        /* the option `history_size` */

    /* `body` is absent if the worker no longer has it. */
    jobq_slice body, arguments;
    int64_t payload_size;

    /* The attempt. */
    jobq_slice worker, error_class; /* `error_class` may be absent */
    jobq_counters counters;
    int64_t enqueued_at_ms, ended_at_ms; /* on the store's clock */
    int64_t wait_ms;                     /* how long the job had been due at the start */
    int64_t run_us;                      /* -1 if the handler never started */
    bool has_error;                      /* an error was recorded, whatever the outcome */
    jobq_usage usage;
} jobq__ended_attempt;

/* ---- operations on entries ------------------------------------------------------------------- */

/* Sorts entries in the order that jobq__store_add_activity requires. */
void jobq__activity_sort(jobq_activity *entries, size_t count);
/* Adds an array of entries to the store, and frees it. They may be in any order, and need not be
 * distinct. Returns 0 or an error code. */
int jobq__activity_write(jobq__store *store, jobq__buf *entries);
/* Copies the entries that were read to an array in range->out. Returns NULL if out of memory. */
jobq_activity *jobq__activity_to_array(const jobq_activity_range *range, size_t *count_out);

/* Returns the start of the oldest day whose completed jobs have not expired. */
int64_t jobq__history_start_ms(int64_t now_ms);
/* Deletes a limited number of entries of this kind, in any queue, that are too old to be kept.
 * Returns 0 or an error code. */
int jobq__activity_expire(jobq__store *store, uint8_t kind, int64_t now_ms);

#endif
