/* SPDX-License-Identifier: MIT
 *
 * The state that the files of core/flows share during one round of the coordinator. advance.c
 * updates the counters of flows from their events. That takes a bounded amount of work per event.
 * Everything else is a task (tasks.c), which continues in a later round if the commit is full.
 */
#ifndef JOBQ_CORE_FLOWS_PASS_H
#define JOBQ_CORE_FLOWS_PASS_H

#include "core/flows/format.h"
#include "core/txn/outbox.h"

/* A flow that this round has loaded. Its summary is stored at the end. */
typedef struct jobq__live_flow {
    struct jobq__live_flow *next;
    jobq_slice id;
    bool exists; /* and is readable */
    bool is_unreadable;
    int64_t postponed_count; /* see jobq__postponed_count_key */
    jobq__flow_summary summary;
} jobq__live_flow;

/* The type of a task, and the first byte of the subject of its timer. */
typedef enum {
    JOBQ__TASK_NOTIFY = 'n',   /* tell the dependents of member `index` that it is done */
    JOBQ__TASK_CALLBACK = 'c', /* enqueue the callback that has this `index` */
    JOBQ__TASK_STOP = 's',     /* start a sweep in each queue of a stopped flow */
    JOBQ__TASK_ABANDON = 'a',  /* check whether the creator is still storing chunks */
    JOBQ__TASK_EXPIRE = 'e',   /* delete the flow */
    JOBQ__TASK_REPLAY = 'r',   /* load the flow again while it has postponed events */
    JOBQ__TASK_REPORT = 'p',   /* give the outcomes of the members to the parent */
    JOBQ__TASK_WATCH = 'P',    /* check whether the parent still waits */
    JOBQ__TASK_SWEEP = 'w'     /* see sweep.c; its subject has a different format */
} jobq__task_type;

typedef struct jobq__task {
    struct jobq__task *next;
    jobq__task_type type;
    jobq__live_flow *flow;
    int64_t index;
    int64_t position, end; /* the next dependent, and the first that was not prefetched */
} jobq__task;

typedef struct {
    jobq__txn *txn;
    jobq__outbox *outbox;
    char *warning; /* for the log */
    size_t warning_size;
    bool has_backlog;  /* the journal may have entries that this round has not read */
    bool has_replayed; /* a round applies postponed events of only one flow */
    jobq__live_flow *flows;
    jobq__task *tasks, **tasks_end;
    size_t read_nodes, read_bytes; /* what the tasks have prefetched */
    int64_t slow_work_until_ms;    /* see jobq__pass_has_time */
    size_t woken;                  /* the parents that have got their report */
} jobq__flow_pass;

/* ---- advance.c ------------------------------------------------------------------------------- */

/* Finds the flow, or adds it and prefetches its summary. Returns NULL after an error, and for an
 * invalid id. */
jobq__live_flow *jobq__pass_flow(jobq__flow_pass *pass, jobq_slice id);
/* Executes a PUSH or SWEEP event, or forwards any event that is meant for another queue. */
void jobq__pass_send(jobq__flow_pass *pass, const jobq__flow_event *event);
/* Stops a flow whose creator has given up. Does nothing if the flow is sealed. */
void jobq__pass_abandon(jobq__flow_pass *pass, jobq__live_flow *flow);
/* Stops a flow that its parent no longer wants. */
void jobq__pass_withdraw(jobq__flow_pass *pass, jobq__live_flow *flow);
/* Reports a damaged node, and triggers the flow's `catch`. The caller must leave the node as it is
 * and continue without it. */
void jobq__pass_set_aside(jobq__flow_pass *pass, jobq__live_flow *flow, int64_t index);

/* ---- tasks.c --------------------------------------------------------------------------------- */

/* Adds a task for jobq__tasks_run. */
void jobq__task_add(jobq__flow_pass *pass, jobq__task task);
/* Stores a task in a timer, and adds the task of a timer that is due. */
void jobq__task_defer(jobq__flow_pass *pass, const jobq__task *task, int64_t at_ms);
void jobq__task_resume(jobq__flow_pass *pass, jobq_slice subject);
/* Runs or defers all tasks, including those that are added meanwhile. */
void jobq__tasks_run(jobq__flow_pass *pass);
/* Whether the round may make another store call for cancelling or deleting. It spends at most 50 ms
 * on those, because the worker does not fetch jobs meanwhile. The first call returns true. */
bool jobq__pass_has_time(jobq__flow_pass *pass);

/* ---- postponed.c ----------------------------------------------------------------------------- */

/* How often the tasks of an unreadable flow are tried again. */
enum { JOBQ__UNREADABLE_RETRY_MS = 10000 };

/* Stores an event that cannot be applied yet. */
void jobq__event_postpone(jobq__flow_pass *pass, jobq__live_flow *flow,
                          const jobq__flow_event *event);
/* Sets `postponed_count`. If the flow is readable, passes its oldest postponed events to `apply`
 * and deletes them. Returns false if a record was damaged. */
bool jobq__events_replay(jobq__flow_pass *pass, jobq__live_flow *flow,
                         void (*apply)(jobq__flow_pass *, jobq__live_flow *,
                                       const jobq__flow_event *));

/* ---- parent.c -------------------------------------------------------------------------------- */

/* Returns the stored result of a child, or one with an error if the report has no room. */
jobq_slice jobq__child_result_limit(jobq__txn *txn, jobq__flow_summary *summary, jobq_slice stored);
/* Copies the cause of a DEAD or CLEARED event, because the dead job may be deleted. */
void jobq__child_failure_store(jobq__txn *txn, jobq__flow_summary *summary,
                               const jobq__flow_event *event);
/* These run the tasks REPORT and WATCH. They return false if the round has no time for them. */
bool jobq__parent_report(jobq__flow_pass *pass, const jobq__task *task);
bool jobq__parent_watch(jobq__flow_pass *pass, jobq__live_flow *flow);

/* ---- sweep.c --------------------------------------------------------------------------------- */

/* Makes each queue of a stopped flow cancel the members that it has. */
void jobq__sweeps_start(jobq__flow_pass *pass, const jobq__flow_summary *summary);
/* Continues the sweep of a timer that is due. Call it after the summaries have been stored. */
void jobq__sweep_continue(jobq__flow_pass *pass, jobq_slice subject);

/* ---- retention ------------------------------------------------------------------------------- */

/* How long a flow may remain unsealed without a new chunk. */
enum { JOBQ__ABANDON_AFTER_MS = 3600 * 1000 };

#endif
