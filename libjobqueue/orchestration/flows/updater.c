/* SPDX-License-Identifier: MIT */
#include "orchestration/flows/updater.h"

#include "util/clock.h"
#include "util/str.h"

/* The budget of jobq__updater_has_time. */
enum { SLOW_WORK_MS = 50 };

/* ---- the round's flows, events and time limit ------------------------------------------------ */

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

static void forward_event(jobq__outbox *outbox, const jobq__flow_event *event)
{
    jobq__buf *out = jobq__outbox_add(outbox, event->to);

    if (out)
        jobq__flow_event_encode(out, event);
}

static void push_encoded_job(jobq__txn *txn, jobq_slice encoded)
{
    jobq__decoder in = jobq__decoder_of(encoded);
    jobq_push push;

    jobq__decode_push(&in, &push);
    push.ignore_capacity = true; /* refusing the job would leave its flow unfinished */
    if (!in.failed)
        jobq__txn_push(txn, &push);
}

void jobq__updater_route_event(jobq__flow_updater *updater, const jobq__flow_event *event)
{
    jobq__txn *txn = updater->txn;

    if (!jobq__slice_equal(event->to, txn->queue)) {
        forward_event(updater->outbox, event);
    } else if (event->type == JOBQ__FLOW_EVENT_PUSH) {
        push_encoded_job(txn, event->data);
    } else if (event->type == JOBQ__FLOW_EVENT_CANCEL_MEMBERS) {
        /* Cancelling now would miss the jobs that this round has pushed but not committed. A timer
         * that is due at once leaves the work to a later round. event->data is the encoded task. */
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
    jobq__buf *payload = jobq__txn_encoder(updater->txn);

    jobq__buf_addc(payload, (char)task->type);
    jobq__encode_bytes(payload, task->flow->id);
    jobq__encode_int(payload, task->index);
    jobq__encode_int(payload, task->position);
    jobq__timer_set(updater->txn,
                    (jobq__timer){at_ms, JOBQ__OWNER_FLOWS, jobq__txn_encoded(updater->txn)});
}

void jobq__flow_trigger_callback(jobq__flow_updater *updater, jobq__loaded_flow *flow,
                                 jobq_flow_callback_kind which)
{
    jobq__flow_summary *summary = &flow->summary;
    const bool has_callback = summary->callback_bytes[which] != 0;
    const bool was_triggered = summary->triggered_callbacks & (1 << which);

    if (!has_callback || was_triggered)
        return;
    summary->triggered_callbacks |= 1 << which;
    summary->open_callbacks++;
    jobq__task_add(updater, (jobq__task){.type = JOBQ__TASK_CALLBACK,
                                         .flow = flow,
                                         .index = JOBQ__FIRST_CALLBACK_INDEX + which});
}

/* ---- ending a flow early --------------------------------------------------------------------- */

void jobq__flow_stop(jobq__flow_updater *updater, jobq__loaded_flow *flow, jobq_flow_state state)
{
    if (!jobq__flow_is_stopped(&flow->summary))
        flow->summary.state = state;
    /* A parent seals its flow, and retries the dead members when it is retried itself. It may never
     * run again, so the flow must finish without waiting for either. */
    if (flow->summary.parent.p)
        flow->summary.is_sealed = true;
    flow->summary.dead_to_retry = 0;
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
    const jobq_slice key = jobq__flow_damage_key(txn, flow->id);
    jobq_slice checksummed_text;

    jobq__buf_addf(jobq__txn_encoder(txn), "%s", record);
    checksummed_text = jobq__txn_sealed(txn); /* unrelated to a sealed flow */
    jobq__txn_put(txn, key, checksummed_text);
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
