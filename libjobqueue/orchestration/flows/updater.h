/* SPDX-License-Identifier: MIT
 *
 * The working state for updating flows (chains, batches and graphs of jobs, their "members") during
 * one "round", which is one transaction of a queue's background work (coordinator/round.h). It
 * consists of the flows that were loaded, and a list of tasks.
 *
 * advance.c applies events, such as "this job is done", to the counters of flows. That takes a
 * bounded amount of work per event. Everything else, such as pushing the job's dependents, is a
 * task (tasks.c), which is saved in a timer for a later round if the commit is full. format.h
 * describes the stored records.
 *
 * A flow's "creator" is the process that stores it, in several chunks if it is large. Its "parent",
 * if it has one, is the job that has started the members as its child jobs.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_UPDATER_H
#define JOBQ_ORCHESTRATION_FLOWS_UPDATER_H

#include "orchestration/coordinator/txn/outbox.h"
#include "orchestration/flows/format.h"

/* A flow that this round has loaded. Its summary (state and counters) is stored at the end. */
typedef struct jobq__loaded_flow {
    struct jobq__loaded_flow *next;
    jobq_slice id;
    bool exists;              /* `summary` is valid */
    bool is_unreadable;       /* a summary is stored, but cannot be decoded; `exists` is false */
    bool withholds_callbacks; /* run no callbacks: the flow ends because its data was erased */
    jobq__flow_summary summary;
} jobq__loaded_flow;

/* The type of a task. It is also the first byte of the timer's payload when the task is saved. */
typedef enum {
    JOBQ__TASK_NOTIFY = 'n',        /* tell the dependents of member `index` that it is done */
    JOBQ__TASK_CALLBACK = 'c',      /* enqueue the callback that has this `index` */
    JOBQ__TASK_STOP = 's',          /* make each queue of a stopped flow cancel its members */
    JOBQ__TASK_ABANDON = 'a',       /* stop the flow if its creator has gone silent */
    JOBQ__TASK_EXPIRE = 'e',        /* delete the flow */
    JOBQ__TASK_REPORT = 'p',        /* give the outcomes of the members to the parent */
    JOBQ__TASK_WATCH = 'P',         /* cancel the flow if its parent no longer waits */
    JOBQ__TASK_CANCEL_MEMBERS = 'w' /* cancel_members.c, which has its own format */
} jobq__task_type;

typedef struct jobq__task {
    struct jobq__task *next;
    jobq__task_type type;
    jobq__loaded_flow *flow;
    int64_t index;
    /* The task's progress through the jobs to enqueue: the dependents, or one callback. */
    int64_t position;       /* the next one to handle */
    int64_t prefetched_end; /* the first one that this round has not read */
} jobq__task;

typedef struct {
    jobq__txn *txn;
    jobq__outbox *outbox; /* collects the events for other queues */
    char *warning;        /* for the log */
    size_t warning_size;
    bool has_backlog; /* the queue may have events that this round has not read */
    jobq__loaded_flow *flows;
    jobq__task *tasks, **tasks_end;
    size_t read_nodes, read_bytes; /* how many records and bytes the tasks have read */
    int64_t slow_work_until_ms;    /* see jobq__updater_has_time */
    size_t woken;                  /* how many parents were given their children's outcomes */
} jobq__flow_updater;

/* Finds the flow, or adds it and prefetches its summary. Returns NULL after an error, and for an
 * invalid id. */
jobq__loaded_flow *jobq__updater_get_flow(jobq__flow_updater *updater, jobq_slice id);
/* Executes a PUSH or CANCEL_MEMBERS event, or forwards any event for another queue. */
void jobq__updater_route_event(jobq__flow_updater *updater, const jobq__flow_event *event);
/* Enqueues a callback, unless the flow has none of this kind or has already triggered it. */
void jobq__flow_trigger_callback(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                                 jobq_flow_callback_kind which);
/* Gives a flow its final state, unless it is stopped already, and cancels its members. */
void jobq__flow_stop(jobq__flow_updater *updater, jobq__loaded_flow *flow, jobq_flow_state state);
/* Stops a flow whose creator has given up. Does nothing if all members were stored. */
void jobq__flow_abandon(jobq__flow_updater *updater, jobq__loaded_flow *flow);
/* Stops a flow that its parent no longer wants. */
void jobq__flow_withdraw(jobq__flow_updater *updater, jobq__loaded_flow *flow);
/* Stores and logs that `record`, which is a description, is damaged. */
void jobq__flow_report_damage(jobq__flow_updater *updater, const jobq__loaded_flow *flow,
                              const char *record);
/* Reports that the record ("node") of the member or callback `index` is damaged. For a member, it
 * also triggers the flow's `catch`. The caller must leave the node as it is and continue without
 * it. */
void jobq__flow_report_damaged_node(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                                    int64_t index);

/* Adds a task for jobq__tasks_run. */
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
