/* SPDX-License-Identifier: MIT
 *
 * The operations on a pass (pass.h) that both events and tasks need.
 */
#include "orchestration/flows/pass.h"

#include "util/clock.h"
#include "util/str.h"

enum { SLOW_WORK_MS = 50 };

jobq__live_flow *jobq__pass_flow(jobq__flow_pass *pass, jobq_slice id)
{
    jobq__live_flow *flow = pass->flows;

    while (flow && !jobq__slice_equal(flow->id, id))
        flow = flow->next;
    if (flow || !jobq_id_is_flow(id.p, id.n))
        return flow;
    flow = jobq__txn_alloc(pass->txn, sizeof(*flow));
    if (!flow)
        return NULL;
    *flow = (jobq__live_flow){.next = pass->flows, .id = id};
    pass->flows = flow;
    jobq__txn_prefetch(pass->txn, jobq__flow_summary_key(pass->txn, id));
    jobq__txn_prefetch(pass->txn, jobq__flow_unfinished_key(pass->txn, id));
    return flow;
}

void jobq__pass_send(jobq__flow_pass *pass, const jobq__flow_event *event)
{
    jobq__txn *txn = pass->txn;

    if (!jobq__slice_equal(event->to, txn->queue)) {
        jobq__buf *out = jobq__outbox_add(pass->outbox, event->to);

        if (out)
            jobq__flow_event_encode(out, event);
    } else if (event->type == JOBQ__FLOW_EVENT_PUSH) {
        jobq__decoder in = jobq__decoder_of(event->data);
        jobq_push push;

        jobq__decode_push(&in, &push);
        push.ignore_capacity = true; /* refusing the job would leave its flow unfinished */
        if (!in.failed)
            jobq__txn_push(txn, &push);
    } else if (event->type == JOBQ__FLOW_EVENT_SWEEP) {
        /* A later round sweeps, so that it finds the jobs that this one pushes. */
        jobq__timer_set(txn, (jobq__timer){txn->now_ms, JOBQ__OWNER_FLOWS, event->data});
    }
}

bool jobq__pass_has_time(jobq__flow_pass *pass)
{
    const int64_t now_ms = jobq__clock_mono_ms();

    if (pass->slow_work_until_ms == 0)
        pass->slow_work_until_ms = now_ms + SLOW_WORK_MS;
    return !pass->txn->error && now_ms < pass->slow_work_until_ms;
}

/* ---- adding tasks ---------------------------------------------------------------------------- */

void jobq__task_add(jobq__flow_pass *pass, jobq__task task)
{
    jobq__task *copy = jobq__txn_alloc(pass->txn, sizeof(*copy));

    if (!copy)
        return;
    *copy = task;
    *pass->tasks_end = copy;
    pass->tasks_end = &copy->next;
}

void jobq__task_defer(jobq__flow_pass *pass, const jobq__task *task, int64_t at_ms)
{
    jobq__buf *subject = jobq__txn_encoder(pass->txn);

    jobq__buf_addc(subject, (char)task->type);
    jobq__encode_bytes(subject, task->flow->id);
    jobq__encode_int(subject, task->index);
    jobq__encode_int(subject, task->position);
    jobq__timer_set(pass->txn,
                    (jobq__timer){at_ms, JOBQ__OWNER_FLOWS, jobq__txn_encoded(pass->txn)});
}

/* ---- callbacks and stopping ------------------------------------------------------------------ */

void jobq__pass_trigger(jobq__flow_pass *pass, jobq__live_flow *flow, jobq_flow_callback_kind which)
{
    jobq__flow_summary *summary = &flow->summary;

    if (summary->callback_bytes[which] == 0 || summary->triggered & 1 << which)
        return;
    summary->triggered |= 1 << which;
    if (flow->withholds_callbacks)
        return;
    summary->open_callbacks++;
    jobq__task_add(pass, (jobq__task){.type = JOBQ__TASK_CALLBACK,
                                      .flow = flow,
                                      .index = JOBQ__FIRST_CALLBACK_INDEX + which});
}

void jobq__pass_stop(jobq__flow_pass *pass, jobq__live_flow *flow, jobq_flow_state state)
{
    if (!jobq__flow_is_stopped(&flow->summary))
        flow->summary.state = state;
    if (flow->summary.parent.p) /* the parent may never run again to store the other members */
        flow->summary.is_sealed = true;
    flow->summary.retrying = 0;
    jobq__task_add(pass, (jobq__task){.type = JOBQ__TASK_STOP, .flow = flow});
}

void jobq__pass_withdraw(jobq__flow_pass *pass, jobq__live_flow *flow)
{
    if (flow->summary.is_reported && flow->summary.finished_at_ms > 0)
        return;
    flow->summary.is_withdrawn = true;
    if (flow->summary.finished_at_ms == 0)
        jobq__pass_stop(pass, flow, JOBQ_FLOW_CANCELLED);
}

void jobq__pass_abandon(jobq__flow_pass *pass, jobq__live_flow *flow)
{
    if (flow->summary.is_sealed)
        return;
    flow->summary.is_sealed = true;
    if (jobq__flow_is_stopped(&flow->summary))
        return;
    jobq__pass_trigger(pass, flow, JOBQ_FLOW_CATCH);
    jobq__pass_stop(pass, flow, JOBQ_FLOW_ABANDONED);
}

/* ---- damaged records ------------------------------------------------------------------------- */

void jobq__pass_report_damage(jobq__flow_pass *pass, const jobq__live_flow *flow,
                              const char *record)
{
    jobq__txn *txn = pass->txn;

    jobq__buf_addf(jobq__txn_encoder(txn), "%s", record);
    jobq__txn_put(txn, jobq__flow_damage_key(txn, flow->id), jobq__txn_sealed(txn));
    jobq__format(pass->warning, pass->warning_size,
                 "flow \"%.*s\" in queue \"%.*s\" cannot complete: %s is damaged", (int)flow->id.n,
                 (const char *)flow->id.p, (int)txn->queue.n, (const char *)txn->queue.p, record);
}

void jobq__pass_set_aside(jobq__flow_pass *pass, jobq__live_flow *flow, int64_t index)
{
    char record[64];

    if (index >= JOBQ__FIRST_CALLBACK_INDEX) {
        jobq__pass_report_damage(pass, flow, "the record of a callback");
        return;
    }
    jobq__format(record, sizeof(record), "the record of the member at position %lld",
                 (long long)index);
    jobq__pass_report_damage(pass, flow, record);
    if (!jobq__flow_is_stopped(&flow->summary))
        jobq__pass_trigger(pass, flow, JOBQ_FLOW_CATCH);
}
