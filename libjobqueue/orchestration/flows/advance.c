/* SPDX-License-Identifier: MIT
 *
 * The chain Resize -> Upload takes two rounds:
 *
 *                        round 1: "Resize is done"   round 2: "Upload is done"
 *     load_flow          started = 1, done = 0       started = 2, done = 1
 *     dispatch_event     done = 1                    done = 2
 *     jobq__tasks_run    pushes Upload; started = 2  finds no successor
 *     update_state       RUNNING                     DONE
 *     jobq__tasks_run                                pushes the callbacks `then` and `finally`
 *     store_flow         saves the summary           saves the summary
 */
#include "orchestration/flows/advance.h"

#include "orchestration/flows/cancel_members.h"
#include "orchestration/flows/job_events.h"
#include "orchestration/flows/journal.h"
#include "orchestration/flows/requests.h"
#include "orchestration/flows/tasks.h"
#include "util/str.h"

static void load_flow(jobq__flow_updater *updater, jobq__loaded_flow *flow)
{
    jobq__txn *txn = updater->txn;

    flow->exists = jobq__flow_summary_get(txn, flow->id, &flow->summary);
    flow->is_unreadable = !flow->exists && jobq__flow_exists(txn, flow->id);
    if (flow->is_unreadable)
        jobq__format(updater->warning, updater->warning_size,
                     "flow \"%.*s\" in queue \"%.*s\" is damaged or was written by a later "
                     "version; upgrade, or cancel the flow",
                     (int)flow->id.n, (const char *)flow->id.p, (int)txn->queue.n,
                     (const char *)txn->queue.p);
}

static void apply_event(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                        const jobq__flow_event *event)
{
    const bool is_request = event->type >= JOBQ__FLOW_EVENT_CHUNK;

    if (flow->summary.is_discarded) /* the flow was damaged */
        return;
    if (is_request)
        jobq__flow_apply_request(updater, flow, event);
    else
        jobq__flow_apply_job_event(updater, flow, event);
}

/* Applies or forwards an event. The journal is consumed in order, so keeping the event of an
 * unreadable flow for later would hold up all of the queue's background work. Such an event is
 * dropped, and the flow's counts are reported as damaged. */
static void dispatch_event(jobq__flow_updater *updater, const jobq__pending_flow_event *pending)
{
    jobq__loaded_flow *flow = pending->flow;

    if (!flow) /* the event does not change a flow that this queue stores */
        jobq__updater_route_event(updater, &pending->event);
    else if (flow->is_unreadable)
        jobq__flow_report_damage(updater, flow, "its count of members");
    else if (flow->exists)
        apply_event(updater, flow, &pending->event);
}

/* Derives the state from the counters, once all events of the round have been applied. A stopped
 * flow keeps its state. */
static void update_state(jobq__flow_updater *updater, jobq__loaded_flow *flow)
{
    jobq__flow_summary *summary = &flow->summary;
    /* Even if no member is queued or running, more can follow. The producer may still be storing
     * them (!is_sealed), a task may have yet to push the successors of a done one (notifying), or
     * dead ones may be about to run again (dead_to_retry). */
    const bool is_finished = summary->is_sealed && !jobq__flow_has_active_members(summary) &&
                             summary->notifying <= 0 && summary->dead_to_retry <= 0 &&
                             jobq__flow_pending_cancelled(summary) <= 0;
    const int64_t member_count = summary->created + summary->added;
    const bool is_complete = summary->done >= member_count;

    if (!jobq__flow_is_stopped(summary)) {
        if (is_finished)
            summary->state = is_complete ? JOBQ_FLOW_DONE : JOBQ_FLOW_FAILED;
        else
            summary->state = JOBQ_FLOW_RUNNING;
    }

    if (!is_finished) {
        summary->finished_at_ms = 0;
        return;
    }

    if (summary->finished_at_ms == 0) { /* it has finished in this round */
        /* Reporting to the parent cannot be undone, so it waits for the commit of this round. */
        if (summary->parent.p)
            jobq__task_defer(updater, &(jobq__task){.type = JOBQ__TASK_REPORT, .flow = flow},
                             updater->txn->now_ms);
        summary->finished_at_ms = updater->txn->now_ms;
    }
    /* A callback that was triggered before does not run again. */
    if (summary->state == JOBQ_FLOW_DONE)
        jobq__flow_trigger_callback(updater, flow, JOBQ_FLOW_THEN);
    jobq__flow_trigger_callback(updater, flow, JOBQ_FLOW_FINALLY);
}

/* Schedules the deletion of a finished flow that no job needs any more. */
static void schedule_expiry(jobq__flow_updater *updater, jobq__loaded_flow *flow)
{
    jobq__flow_summary *summary = &flow->summary;

    if (summary->expires_at_ms == 0 && jobq__flow_may_expire(summary)) {
        summary->expires_at_ms = updater->txn->now_ms + summary->keep_for_ms;
        jobq__task_defer(updater, &(jobq__task){.type = JOBQ__TASK_EXPIRE, .flow = flow},
                         summary->expires_at_ms);
    }
}

static void store_flow(jobq__flow_updater *updater, jobq__loaded_flow *flow)
{
    jobq__txn *txn = updater->txn;
    const bool is_unfinished =
        flow->is_unreadable || (flow->exists && flow->summary.finished_at_ms == 0);

    /* NULL deletes the key. */
    jobq__txn_put(txn, jobq__flow_unfinished_key(txn, flow->id),
                  jobq__slice_text(is_unfinished ? "" : NULL));
    if (!flow->exists)
        return;
    schedule_expiry(updater, flow);
    flow->summary.changed_at_ms = txn->now_ms;
    jobq__flow_summary_put(txn, &flow->summary);
}

static bool is_flow_timer(const jobq__timer *timer)
{
    return timer->owner == JOBQ__OWNER_FLOWS && timer->subject.n > 0;
}

/* The first byte of a flow timer's subject is the type of its task. */
static bool is_cancellation_timer(const jobq__timer *timer)
{
    return is_flow_timer(timer) && *(const char *)timer->subject.p == JOBQ__TASK_CANCEL_MEMBERS;
}

static void resume_tasks(jobq__flow_updater *updater, const jobq__round *round)
{
    for (size_t i = 0; i < round->timer_count; i++)
        if (is_flow_timer(&round->timers[i]) && !is_cancellation_timer(&round->timers[i]))
            jobq__task_resume(updater, round->timers[i].subject);
}

size_t jobq__flows_run(const jobq__round *round, jobq__outbox *outbox, char *warning, size_t size)
{
    jobq__txn *txn = round->txn;
    jobq__flow_updater updater = {.txn = txn, .outbox = outbox, .has_backlog = round->has_backlog};
    const jobq__pending_flow_event *events;

    updater.warning = warning;
    updater.warning_size = size;
    updater.tasks_end = &updater.tasks;

    resume_tasks(&updater, round);
    events = jobq__flows_collect_events(&updater, round);
    for (jobq__loaded_flow *flow = updater.flows; flow; flow = flow->next)
        load_flow(&updater, flow);
    for (; events; events = events->next)
        dispatch_event(&updater, events);
    jobq__tasks_run(&updater);

    for (jobq__loaded_flow *flow = updater.flows; flow; flow = flow->next)
        if (flow->exists)
            update_state(&updater, flow);
    jobq__tasks_run(&updater); /* the callbacks of the flows that have just finished */

    for (jobq__loaded_flow *flow = updater.flows; flow; flow = flow->next)
        store_flow(&updater, flow);
    for (size_t i = 0; i < round->timer_count; i++)
        if (is_cancellation_timer(&round->timers[i]))
            jobq__cancel_members_continue(&updater, round->timers[i].subject);
    return updater.woken_parents;
}
