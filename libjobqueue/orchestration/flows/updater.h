/* SPDX-License-Identifier: MIT
 *
 * The working state with which one round updates flows, and its tasks.
 *
 * A task is follow-up work whose size has no bound. If 5000 members depend on A, the event "A is
 * done" only updates the summary and adds a NOTIFY task. That runs until the transaction is full.
 * It is then saved with its `position` in a timer, from which a later round continues.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_UPDATER_H
#define JOBQ_ORCHESTRATION_FLOWS_UPDATER_H

#include "orchestration/coordinator/txn/outbox.h"
#include "orchestration/flows/format.h"

/* ---- the state of a round -------------------------------------------------------------------- */

/* A flow that this round has loaded. Its summary is stored when the round ends. */
typedef struct jobq__loaded_flow {
    struct jobq__loaded_flow *next;
    jobq_slice id;
    bool exists;        /* `summary` is valid */
    bool is_unreadable; /* a summary is stored, but cannot be decoded; `exists` is false */
    jobq__flow_summary summary;
} jobq__loaded_flow;

/* The letter is the first byte of a saved task. */
typedef enum {
    JOBQ__TASK_NOTIFY = 'n',   /* tell the dependents of member `index` that it is done */
    JOBQ__TASK_CALLBACK = 'c', /* enqueue the callback that has this `index` */
    JOBQ__TASK_STOP = 's',     /* make each queue of a stopped flow cancel its members */
    JOBQ__TASK_ABANDON = 'a',  /* stop a partly stored flow if no more members arrive */
    JOBQ__TASK_EXPIRE = 'e',   /* delete the flow */

    /* For a flow of child jobs: */
    JOBQ__TASK_REPORT = 'p', /* give the outcomes of the members to the parent */
    JOBQ__TASK_WATCH = 'P',  /* cancel the flow if its parent no longer waits */

    /* What STOP sends to each queue: */
    JOBQ__TASK_CANCEL_MEMBERS = 'w' /* cancel its members in this queue (cancel_members.c) */
} jobq__task_type;

typedef struct jobq__task {
    struct jobq__task *next;
    jobq__task_type type;
    jobq__loaded_flow *flow;
    int64_t index; /* the number of a member or callback in the flow; see the types above */

    /* The task's progress through the jobs to enqueue: the dependents, or one callback. */
    int64_t position;       /* the next one to handle */
    int64_t prefetched_end; /* the first one whose node this round has not read */
} jobq__task;

typedef struct {
    jobq__txn *txn;
    jobq__outbox *outbox; /* collects the events for other queues */
    char *warning;        /* a buffer that receives a log line about a problem */
    size_t warning_size;
    bool has_backlog; /* the queue may have events that this round has not read */

    jobq__loaded_flow *flows;
    jobq__task *tasks, **tasks_end; /* a linked list, and the link at which to append */

    /* These bound the work of one round: */
    size_t read_nodes, read_bytes; /* how many nodes and bytes the tasks have read */
    int64_t slow_work_until_ms;    /* see jobq__updater_has_time */

    size_t woken_parents; /* output: how many got their children's outcomes */
} jobq__flow_updater;

/* ---- updating a flow ------------------------------------------------------------------------- */

/* Finds the flow, or adds it and prefetches its summary. Returns NULL after an error, and for an
 * invalid id. */
jobq__loaded_flow *jobq__updater_get_flow(jobq__flow_updater *updater, jobq_slice id);
/* Delivers a PUSH or CANCEL_MEMBERS event to the queue event->to. A round can change only its own
 * queue, so an event for another queue goes into the outbox, whatever its type. */
void jobq__updater_route_event(jobq__flow_updater *updater, const jobq__flow_event *event);
/* Enqueues a callback, unless the flow has none of this kind or has already triggered it. */
void jobq__flow_trigger_callback(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                                 jobq_flow_callback_kind which);

/* ---- ending a flow early --------------------------------------------------------------------- */

/* Gives a flow its final state, unless it is stopped already, and cancels its members. */
void jobq__flow_stop(jobq__flow_updater *updater, jobq__loaded_flow *flow, jobq_flow_state state);
/* Stops a flow whose producer has died or given up after storing only some of the members, and
 * triggers its `catch`. Does nothing if all members were stored. */
void jobq__flow_abandon(jobq__flow_updater *updater, jobq__loaded_flow *flow);
/* Cancels child jobs for which their parent no longer waits, for example after a timeout. */
void jobq__flow_withdraw(jobq__flow_updater *updater, jobq__loaded_flow *flow);

/* ---- records that cannot be decoded ---------------------------------------------------------- */

/* Logs the damage, and saves it for `jobqueue doctor`. `record` is a phrase for the message, such
 * as "the record of a callback". */
void jobq__flow_report_damage(jobq__flow_updater *updater, const jobq__loaded_flow *flow,
                              const char *record);
/* Does the same for the node of the member or callback `index`. For a member, this also triggers
 * the flow's `catch`. The caller must leave the node as it is and continue without it. */
void jobq__flow_report_damaged_node(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                                    int64_t index);

/* ---- tasks ----------------------------------------------------------------------------------- */

/* Adds a task that jobq__tasks_run starts later in this round. */
void jobq__task_add(jobq__flow_updater *updater, jobq__task task);
/* Saves a task in a timer, so that a later round runs it at `at_ms`. */
void jobq__task_defer(jobq__flow_updater *updater, const jobq__task *task, int64_t at_ms);
/* Whether the round may make another store call, such as cancelling a job. Asking for the first
 * time starts a budget of 50 ms, which is short because the worker does not fetch jobs
 * meanwhile. */
bool jobq__updater_has_time(jobq__flow_updater *updater);

/* How long a partly stored flow waits for its next chunk of members before it is abandoned. */
enum { JOBQ__ABANDON_AFTER_MS = 3600 * 1000 };

#endif
