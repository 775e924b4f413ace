/* SPDX-License-Identifier: MIT
 *
 * Keeps the events of a flow whose summary is unreadable, so that the journal can move on. A round
 * that can read the summary, after an upgrade or a repair, applies them in their original order.
 */
#include "core/flows/pass.h"

enum { REPLAY_PAGE = 100 };

void jobq__event_postpone(jobq__flow_pass *pass, jobq__live_flow *flow,
                          const jobq__flow_event *event)
{
    jobq__txn *txn = pass->txn;
    const jobq_slice count_key = jobq__postponed_count_key(txn, flow->id);
    const jobq_slice key = jobq__postponed_event_key(txn, flow->id, flow->postponed_count);

    if (flow->postponed_count++ == 0)
        jobq__task_defer(pass, &(jobq__task){.type = JOBQ__TASK_REPLAY, .flow = flow},
                         txn->now_ms + JOBQ__UNREADABLE_RETRY_MS);
    jobq__flow_event_encode(jobq__txn_encoder(txn), event);
    jobq__txn_put(txn, key, jobq__txn_sealed(txn));
    jobq__encode_int(jobq__txn_encoder(txn), flow->postponed_count);
    jobq__txn_put(txn, count_key, jobq__txn_sealed(txn));
}

bool jobq__events_replay(jobq__flow_pass *pass, jobq__live_flow *flow,
                         void (*apply)(jobq__flow_pass *, jobq__live_flow *,
                                       const jobq__flow_event *))
{
    jobq__txn *txn = pass->txn;
    const jobq_slice count_key = jobq__postponed_count_key(txn, flow->id);
    jobq__decoder count = jobq__record_open(jobq__txn_get(txn, count_key));
    bool is_intact = true;
    jobq_kv_range page;

    flow->postponed_count = jobq__decode_int_in(&count, 1, INT64_MAX / 2);
    if (flow->postponed_count == 0 || !flow->exists || pass->has_replayed)
        return jobq__record_close(&count) != JOBQ__RECORD_UNREADABLE;
    pass->has_replayed = true;
    page = jobq__txn_prefix_range(txn, jobq__postponed_event_key(txn, flow->id, -1), REPLAY_PAGE);
    jobq__txn_next_page(txn, &page);
    for (size_t i = 0; i < page.count; i++) {
        jobq__decoder in = jobq__record_open(page.items[i].value);
        jobq__flow_event event;

        jobq__flow_event_decode(&in, &event);
        if (jobq__record_close(&in) != JOBQ__RECORD_READABLE ||
            !jobq__slice_equal(event.flow, flow->id))
            is_intact = false;
        else
            apply(pass, flow, &event);
        jobq__txn_delete(txn, page.items[i].key);
    }
    if (!page.more) {
        flow->postponed_count = 0;
        jobq__txn_delete(txn, count_key);
    }
    return is_intact;
}
