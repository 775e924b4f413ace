/* SPDX-License-Identifier: MIT
 *
 * Warns about matching jobs that a cancellation or deletion by filter cannot reach. The later jobs
 * ("members") of a chain or graph (a "flow") are in no queue yet; the flow stores them until their
 * turn. This file compares them with the filter and counts the matches as skipped, so that the
 * command does not claim success while such jobs may still run.
 */
#include "api/admin/future_members.h"

#include "core/queue.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/txn/index.h"
#include "orchestration/flows/format.h"
#include "util/error.h"
#include "util/str.h"

enum { PAGE_ITEMS = 100 /* flows or members per read; a member's record includes its payload */ };

typedef struct {
    jobq_slice flow;
    int64_t index, created_at_ms;
} future_member;

typedef struct {
    jobq__action_run *run;
    jobq__txn flows;                   /* reads the queue in which the flows are stored */
    future_member pending[PAGE_ITEMS]; /* their records have not been read yet */
    size_t pending_count;
    int64_t flow_count; /* running chains and graphs */
} search;

/* Returns 1, 0 or JOBQ_ENOMEM. */
static int matches_filter(const search *self, const future_member *member, jobq_slice encoded_push)
{
    jobq__decoder in = jobq__decoder_of(encoded_push);
    jobq_push push = {0};

    jobq__decode_push(&in, &push);
    /* A member is as old as its flow. */
    return in.failed
               ? 0
               : jobq__selection_matches_push(&self->run->selection, &push, member->created_at_ms);
}

static void skip_member(jobq__action_run *run, jobq_slice flow)
{
    jobq__action_skip(
        run,
        "members of running flows are not enqueued yet and may still run; cancel each "
        "flow by its id, starting with \"%.*s\"",
        (int)flow.n, (const char *)flow.p);
}

static void check_pending(search *self)
{
    const future_member *end = self->pending + self->pending_count;
    jobq__txn txn;

    jobq__txn_init(&txn, self->flows.store, self->flows.queue);
    jobq__txn_fail(&txn, self->flows.error);
    for (const future_member *member = self->pending; member < end; member++)
        jobq__txn_prefetch(&txn, jobq__member_node_key(&txn, member->flow, member->index));
    for (const future_member *member = self->pending; member < end; member++) {
        const jobq_slice push = jobq__node_get(&txn, member->flow, member->index).push;
        const int matches = push.n > 0 ? matches_filter(self, member, push) : 0;

        jobq__txn_fail(&txn, matches);
        if (matches > 0)
            skip_member(self->run, member->flow);
    }
    jobq__txn_fail(&self->flows, txn.error);
    jobq__txn_free(&txn);
    self->pending_count = 0;
}

static void add_members(search *self, jobq_slice flow)
{
    jobq__flow_summary summary;

    if (!jobq__flow_summary_get(&self->flows, flow, &summary) ||
        summary.state != JOBQ_FLOW_RUNNING || summary.kind == JOBQ_FLOW_BATCH)
        return;
    self->flow_count++;
    for (int64_t index = 0; index < summary.created && !self->flows.error; index++) {
        self->pending[self->pending_count++] = (future_member){flow, index, summary.created_at_ms};
        if (self->pending_count == PAGE_ITEMS)
            check_pending(self);
    }
}

/* Returns the id in the key of an unfinished flow, or an absent slice if the key is damaged. */
static jobq_slice flow_of_key(jobq_slice key)
{
    const jobq_slice id = jobq__slice((const char *)key.p + 1, key.n - 1);

    return jobq_id_is_flow(id.p, id.n) ? id : jobq__slice(NULL, 0);
}

static int search_queue(search *self, jobq_slice home)
{
    const int64_t earlier_flows = self->flow_count;
    jobq__txn *txn = &self->flows;
    jobq_kv_range page;
    jobq_slice flow;
    int rc;

    jobq__txn_init(txn, self->run->queue->store, home);
    page = jobq__txn_prefix_range(txn, jobq__flow_unfinished_key(txn, jobq__slice(NULL, 0)),
                                  PAGE_ITEMS);
    while (jobq__txn_next_page(txn, &page)) {
        for (size_t i = 0; i < page.count; i++) {
            flow = flow_of_key(page.items[i].key);
            if (flow.p)
                jobq__txn_prefetch(txn, jobq__flow_summary_key(txn, flow));
        }
        for (size_t i = 0; i < page.count; i++) {
            flow = flow_of_key(page.items[i].key);
            if (flow.p)
                add_members(self, flow);
        }
    }

    check_pending(self);
    rc = txn->error;
    jobq__txn_free(txn);
    /* A member that has left its flow may still be on the way to another queue (txn/outbox.h). */
    if (rc == 0 && self->flow_count > earlier_flows)
        jobq__coordinator_catch_up(self->run->queue->store, home, JOBQ__CATCH_UP_MS);
    return rc;
}

int jobq__skip_future_members(jobq__action_run *run, bool *has_flows_out)
{
    search self = {.run = run};
    jobq_batch homes = {0};
    int rc = jobq__index_queues(run->queue->store, JOBQ__KEY_FLOW, &homes);

    for (const jobq_record *home = homes.first; home && rc == 0; home = home->next)
        rc = search_queue(&self, home->queue);
    *has_flows_out = self.flow_count > 0;
    jobq__batch_free(&homes);
    return jobq__count_if_failed(run->queue, rc);
}
