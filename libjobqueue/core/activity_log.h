/* SPDX-License-Identifier: MIT
 *
 * The activity log is the store's table of statistics over time, which workers write and the
 * dashboard reads. This file defines its kinds of entries.
 *
 * An entry (jobq_activity in driver/interface.h) is identified by its kind, queue, time and label.
 * Its values are a few counters (`sums`), a maximum (`peak`) and some bytes (`data`). When several
 * workers write the same entry, the store adds the sums and keeps the greatest peak. The kind
 * determines what the values mean.
 */
#ifndef JOBQ_CORE_ACTIVITY_LOG_H
#define JOBQ_CORE_ACTIVITY_LOG_H

#include <jobqueue/inspect.h>

#include "driver/common.h"

/* The kinds of entries. The numbers are stored. They skip JOBQ_ACTIVITY_METRICS, the kind of the
 * per-minute metrics (metrics.h), which driver/interface.h defines because drivers use it. */
enum {
    /* Recently completed jobs. The data is a list of their summaries (history.h). */
    JOBQ__ACTIVITY_RECENT,
    /* The attempts of one job name, which is the label, in the period that starts at the entry's
     * time. The peak is the longest run time in microseconds. An empty label stands for the names
     * beyond JOBQ_NAMES_PER_QUEUE. */
    JOBQ__ACTIVITY_NAME,
    /* The peak is the number of waiting and reserved jobs in the minute that starts at the entry's
     * time. */
    JOBQ__ACTIVITY_BACKLOG,
    /* The CPU time and memory of one job name, with the same time and label as its
     * JOBQ__ACTIVITY_NAME entry. The peak is the memory in KB. */
    JOBQ__ACTIVITY_USAGE = JOBQ_ACTIVITY_METRICS + 1,
    /* The number of jobs and bytes in one day's JOBQ__ACTIVITY_RECENT entries (history.c). */
    JOBQ__ACTIVITY_TOTALS,
    /* Accompanies a JOBQ__ACTIVITY_NAME entry that has failures. The peak is the time of the last
     * one. The data is its job's id, a NUL byte and the error's class. The message stays with the
     * job, so that it is masked and erased like the job. */
    JOBQ__ACTIVITY_FAILURE,
    JOBQ__ACTIVITY_KINDS
};
/* Indexes into the sums of a JOBQ__ACTIVITY_NAME entry. RUNS counts the calls of the handler. */
enum { JOBQ__SUM_DONE, JOBQ__SUM_FAILED, JOBQ__SUM_RUNS, JOBQ__SUM_RUN_US };
/* Likewise for JOBQ__ACTIVITY_USAGE: the number of measured attempts, and their CPU time. */
enum { JOBQ__SUM_MEASURED, JOBQ__SUM_CPU_US };

/* Readers assume that a backlog sample holds for this many minutes, unless there is a newer one. */
enum { JOBQ__BACKLOG_GAP_MINUTES = 5 };
/* The length of the period that a JOBQ__ACTIVITY_NAME entry covers. */
enum { JOBQ__NAME_PERIOD_MS = 10 * 60000 };

/* An attempt whose outcome the store has confirmed. The history uses the same struct for its
 * summaries of completed jobs. A slice is absent if its pointer is NULL. */
typedef struct {
    jobq_slice queue, id, name, header, group; /* the last two may be absent */
    /* A worker passes the encoded payload in `body`, if it still has it. A summary instead has
     * `arguments`, the payload's named values (jobq__arguments_encode). */
    jobq_slice body, arguments;
    jobq_slice worker, error_class; /* the latter may be absent */
    jobq_counters counters;
    int64_t version, priority;
    int64_t tracked, dedup_ms; /* the options `track` and `idempotent_for` */
    int64_t payload_size;
    int64_t history_mb;                  /* the option `history_size` */
    int64_t enqueued_at_ms, ended_at_ms; /* on the store's clock */
    int64_t wait_ms;                     /* how long the job had been ready at the start */
    int64_t run_us;                      /* -1 if the handler never started */
    bool has_error;                      /* an error was recorded, whatever the outcome */
    jobq_usage usage;
} jobq__ended_attempt;

/* Sorts entries in the order that jobq__store_add_activity requires. */
void jobq__activity_sort(jobq_activity *entries, size_t count);
/* Adds an array of entries to the store, and frees it. They may be in any order, and need not be
 * distinct. Returns 0 or an error code. */
int jobq__activity_write(jobq__store *store, jobq__buf *entries);

#endif
