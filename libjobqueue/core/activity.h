/* SPDX-License-Identifier: MIT
 *
 * Writes the store's activity log (jobq_activity in driver/interface.h): the recently completed
 * jobs, the metrics per job name and the past backlogs of each queue. Entries are buffered and
 * written after those of the per-minute metrics (metrics.h), and like those they are best effort.
 * admin/activity.c reads them.
 */
#ifndef JOBQ_CORE_ACTIVITY_H
#define JOBQ_CORE_ACTIVITY_H

#include <jobqueue/inspect.h>

#include "driver/common.h"

/* The kinds of entries. */
enum {
    /* The summaries of some completed jobs, oldest first. The time is when the last one finished,
     * the label is random, and the weight is their number. */
    JOBQ__ACTIVITY_RECENT,
    /* The attempts of one job name, which is the label, in the period that starts at the entry's
     * time. The peak is the longest run time in microseconds. An empty label stands for the names
     * beyond the limit. */
    JOBQ__ACTIVITY_NAME,
    /* The peak is the backlog in the minute that starts at the entry's time. */
    JOBQ__ACTIVITY_BACKLOG,
    /* Accompanies a JOBQ__ACTIVITY_NAME entry. The peak is the memory in KB. The kind before this
     * one is described in metrics.h. */
    JOBQ__ACTIVITY_USAGE = JOBQ_ACTIVITY_METRICS + 1,
    JOBQ__ACTIVITY_KINDS
};
/* The sums of a JOBQ__ACTIVITY_NAME entry. */
enum { JOBQ__SUM_DONE, JOBQ__SUM_FAILED, JOBQ__SUM_RUNS, JOBQ__SUM_RUN_US };
/* The sums of a JOBQ__ACTIVITY_USAGE entry. */
enum { JOBQ__SUM_MEASURED, JOBQ__SUM_CPU_US };

/* A backlog stands for this many minutes after its own, unless there is a newer one. */
enum { JOBQ__BACKLOG_GAP_MINUTES = 5 };
enum { JOBQ__NAME_PERIOD_MS = 10 * 60000 };

/* An attempt whose outcome the store has confirmed. Without its queue, this is also the summary of
 * a completed job. */
typedef struct {
    jobq_slice queue, id, name, header, group; /* the last two may be absent */
    /* An attempt has the body, unless that was lost, and a summary has only the arguments, as
     * jobq__arguments_encode writes them. */
    jobq_slice body, arguments;
    jobq_counters counters;
    int64_t version, priority, tracked, dedup_ms;
    int64_t enqueued_at_ms, ended_at_ms; /* on the store's clock */
    int64_t wait_ms;                     /* how long the job had been ready at the start */
    int64_t run_us;                      /* -1 if the handler never started */
    bool has_error;                      /* an error was recorded, whatever the outcome */
    jobq_usage usage;
} jobq__ended_attempt;

typedef struct jobq__queue_activity jobq__queue_activity;
typedef struct {
    jobq__queue_activity **queues; /* sorted by name */
    size_t count;
    int64_t now_ms;              /* when the last attempt ended */
    int64_t period;              /* the number of the period of the last flush */
    jobq__arena arena;           /* temporary memory for decoding a header */
    jobq__buf header, arguments; /* likewise for encoding a summary */
} jobq__activity;                /* zero-initialise */

/* Nothing is recorded if memory runs out. */
void jobq__activity_add(jobq__activity *activity, const jobq__ended_attempt *attempt, bool is_done,
                        bool is_failure);
/* Sorts entries in the order that jobq__store_add_activity requires. */
void jobq__activity_sort(jobq_activity *entries, size_t count);
/* Writes the buffered entries and discards them, even if that fails. Returns 0 or an error code. */
int jobq__activity_flush(jobq__activity *activity, jobq__store *store);
/* Records the queue's backlog if that is due, which it is about once a minute, and first a few
 * seconds after the first call. Returns when it is due next. Times are on the monotonic clock.
 * Errors are ignored and do not change the last error. */
int64_t jobq__activity_sample_backlog(jobq__activity *activity, jobq__store *store,
                                      jobq_slice queue, int64_t mono_ms);
void jobq__activity_free(jobq__activity *activity); /* it can be reused */

/* Decodes the first summary in `data`, without the queue, and advances `data`. The slices point
 * into it. Returns false at the end, or if the data is damaged. */
bool jobq__summary_read(jobq_slice *data, jobq__ended_attempt *out);
/* Deletes the summaries for which `selects` returns 1, in `queue` or in all queues if that is
 * absent. Returns 0, or the error code of the store or of `selects`. */
int jobq__summaries_delete(jobq__store *store, jobq_slice queue,
                           int (*selects)(void *context, const jobq__ended_attempt *summary),
                           void *context);

#endif
