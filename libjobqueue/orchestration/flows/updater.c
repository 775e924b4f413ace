/* SPDX-License-Identifier: MIT
 *
 * The operations on flows (chains, batches and graphs of jobs, their "members") that advance.c and
 * tasks.c share: routing events, adding tasks (follow-up work), triggering callbacks and stopping
 * flows. They run within a "round", one transaction of a queue's background work, and change either
 * that transaction or the flow's summary (its state and counters) in memory. updater.h documents
 * each of them.
 *
 * A flow stops in one of three ways. It is cancelled; or it is "abandoned", because its producer
 * never stored ("sealed") the last of its jobs; or it is "withdrawn", because the parent job that
 * started it no longer waits.
 */
#include "orchestration/flows/updater.h"

#include "util/clock.h"
#include "util/str.h"

/* How long a round may spend on extra store calls. The worker fetches no jobs meanwhile. */
enum { SLOW_WORK_MS = 50 };

jobq__loaded_flow *jobq__updater_get_flow(jobq__flow_updater *updater, jobq_slice id)
{
    jobq__loaded_flow *flow = updater->flows;

    while (flow && !jobq__slice_equal(flow->id, id))
        flow = flow->next;
    if (flow || !jobq_id_is_flow(id.p, id.n))
        return flow;

    flow = jobq__txn_alloc(updater->txn, sizeof(*flow));
    if (!flow)
        return NULL;
    *flow = (jobq__loaded_flow){.next = updater->flows, .id = id};
    updater->flows = flow;
    jobq__txn_prefetch(updater->txn, jobq__flow_summary_key(updater->txn, id));
    jobq__txn_prefetch(updater->txn, jobq__flow_unfinished_key(updater->txn, id));
    return flow;
}

void jobq__updater_route_event(jobq__flow_updater *updater, const jobq__flow_event *event)
{
    jobq__txn *txn = updater->txn;

    if (!jobq__slice_equal(event->to, txn->queue)) {
        jobq__buf *out = jobq__outbox_add(updater->outbox, event->to);

        if (out)
            jobq__flow_event_encode(out, event);
    } else if (event->type == JOBQ__FLOW_EVENT_PUSH) {
        jobq__decoder in = jobq__decoder_of(event->data);
        jobq_push push;

        jobq__decode_push(&in, &push);
        push.ignore_capacity = true; /* refusing the job would leave its flow unfinished */
        if (!in.failed)
            jobq__txn_push(txn, &push);
    } else if (event->type == JOBQ__FLOW_EVENT_CANCEL_MEMBERS) {
        /* The timer leaves the cancelling to a later round, which also sees the jobs that this
         * round pushes. */
        jobq__timer_set(txn, (jobq__timer){txn->now_ms, JOBQ__OWNER_FLOWS, event->data});
    }
}

bool jobq__updater_has_time(jobq__flow_updater *updater)
{
    const int64_t now_ms = jobq__clock_mono_ms();

    if (updater->slow_work_until_ms == 0)
        updater->slow_work_until_ms = now_ms + SLOW_WORK_MS;
    return !updater->txn->error && now_ms < updater->slow_work_until_ms;
}

/* ---- adding tasks ---------------------------------------------------------------------------- */

void jobq__task_add(jobq__flow_updater *updater, jobq__task task)
{
    jobq__task *copy = jobq__txn_alloc(updater->txn, sizeof(*copy));

    if (!copy)
        return;
    *copy = task;
    *updater->tasks_end = copy;
    updater->tasks_end = &copy->next;
}

void jobq__task_defer(jobq__flow_updater *updater, const jobq__task *task, int64_t at_ms)
{
    jobq__buf *subject = jobq__txn_encoder(updater->txn);

    jobq__buf_addc(subject, (char)task->type);
    jobq__encode_bytes(subject, task->flow->id);
    jobq__encode_int(subject, task->index);
    jobq__encode_int(subject, task->position);
    jobq__timer_set(updater->txn,
                    (jobq__timer){at_ms, JOBQ__OWNER_FLOWS, jobq__txn_encoded(updater->txn)});
}

/* ---- callbacks and stopping ------------------------------------------------------------------ */

void jobq__flow_trigger_callback(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                                 jobq_flow_callback_kind which)
{
    jobq__flow_summary *summary = &flow->summary;
    const bool has_callback = summary->callback_bytes[which] != 0;
    const bool was_triggered = summary->triggered & (1 << which);

    if (!has_callback || was_triggered)
        return;
    summary->triggered |= 1 << which;
    if (flow->withholds_callbacks) /* the flow's data was erased, so the callback never runs */
        return;
    summary->open_callbacks++;
    jobq__task_add(updater, (jobq__task){.type = JOBQ__TASK_CALLBACK,
                                         .flow = flow,
                                         .index = JOBQ__FIRST_CALLBACK_INDEX + which});
}

void jobq__flow_stop(jobq__flow_updater *updater, jobq__loaded_flow *flow, jobq_flow_state state)
{
    if (!jobq__flow_is_stopped(&flow->summary))
        flow->summary.state = state;
    /* A stopped flow must be able to finish even if its parent never runs again. It therefore stops
     * waiting for the parent to store more members, or to retry the dead ones. */
    if (flow->summary.parent.p)
        flow->summary.is_sealed = true;
    flow->summary.retrying = 0;
    jobq__task_add(updater, (jobq__task){.type = JOBQ__TASK_STOP, .flow = flow});
}

void jobq__flow_withdraw(jobq__flow_updater *updater, jobq__loaded_flow *flow)
{
    /* There is nothing to cancel if the flow has finished and the parent has its outcomes. */
    if (flow->summary.is_reported && flow->summary.finished_at_ms > 0)
        return;
    flow->summary.is_withdrawn = true;
    if (flow->summary.finished_at_ms == 0)
        jobq__flow_stop(updater, flow, JOBQ_FLOW_CANCELLED);
}

void jobq__flow_abandon(jobq__flow_updater *updater, jobq__loaded_flow *flow)
{
    if (flow->summary.is_sealed)
        return;
    flow->summary.is_sealed = true;
    if (jobq__flow_is_stopped(&flow->summary))
        return;
    jobq__flow_trigger_callback(updater, flow, JOBQ_FLOW_CATCH);
    jobq__flow_stop(updater, flow, JOBQ_FLOW_ABANDONED);
}

/* ---- damaged records ------------------------------------------------------------------------- */

void jobq__flow_report_damage(jobq__flow_updater *updater, const jobq__loaded_flow *flow,
                              const char *record)
{
    jobq__txn *txn = updater->txn;

    jobq__buf_addf(jobq__txn_encoder(txn), "%s", record);
    jobq__txn_put(txn, jobq__flow_damage_key(txn, flow->id), jobq__txn_sealed(txn));
    jobq__format(updater->warning, updater->warning_size,
                 "flow \"%.*s\" in queue \"%.*s\" cannot complete: %s is damaged", (int)flow->id.n,
                 (const char *)flow->id.p, (int)txn->queue.n, (const char *)txn->queue.p, record);
}

void jobq__flow_report_damaged_node(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                                    int64_t index)
{
    char record[64];

    if (index >= JOBQ__FIRST_CALLBACK_INDEX) {
        jobq__flow_report_damage(updater, flow, "the record of a callback");
        return;
    }
    jobq__format(record, sizeof(record), "the record of the member at position %lld",
                 (long long)index);
    jobq__flow_report_damage(updater, flow, record);
    if (!jobq__flow_is_stopped(&flow->summary))
        jobq__flow_trigger_callback(updater, flow, JOBQ_FLOW_CATCH);
}
