/* SPDX-License-Identifier: MIT
 *
 * Warns about matching jobs that a cancellation or deletion by filter cannot reach. The later jobs
 * ("members") of a chain or graph (a "flow") are in no queue yet; the flow stores them until their
 * turn. This file compares them with the filter and counts the matches as skipped, so that the
 * command does not claim success while such jobs may still run.
 *
 * A flow is stored as key-value records of one queue, its "home": a summary with its state, and a
 * "node" for each member. They are read through a jobq__txn, which fetches all prefetched keys in
 * one store call, and remembers the first error.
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
    jobq_slice flow; /* the flow's id */
    int64_t index;   /* the member's position in it */
    int64_t flow_created_at_ms;
} future_member;

typedef struct {
    jobq__action_run *run;            /* the operator's request, its filter and its results */
    jobq__txn home_txn;               /* reads the queue in which the flows are stored */
    future_member unread[PAGE_ITEMS]; /* their records have not been read yet */
    size_t unread_count;
    bool home_has_flows; /* the current home has a running chain or graph */
} search;

/* Returns 1 if the encoded job matches, 0 if it does not or is damaged, or JOBQ_ENOMEM. */
static int matches_filter(const search *self, const future_member *member, jobq_slice encoded_push)
{
    jobq__decoder in = jobq__decoder_of(encoded_push);
    jobq_push push = {0};

    jobq__decode_push(&in, &push);
    if (in.failed)
        return 0;
    /* For a filter such as --older-than, a member is as old as its flow. */
    return jobq__selection_matches_push(&self->run->selection, &push, member->flow_created_at_ms);
}

static void report_skipped_member(jobq__action_run *run, jobq_slice flow)
{
    jobq__action_skip(
        run,
        "members of running flows are not enqueued yet and may still run; cancel each "
        "flow by its id, starting with \"%.*s\"",
        (int)flow.n, (const char *)flow.p);
}

/* Reads the nodes of the members in `unread`, reports those that match, and empties the list. It
 * uses a transaction of its own, so that the payloads are freed after each page. Errors are passed
 * on to `home_txn`. */
static void flush_unread(search *self)
{
    const future_member *end = self->unread + self->unread_count;
    jobq__txn txn;

    jobq__txn_init(&txn, self->home_txn.store, self->home_txn.queue);
    if (self->home_txn.error)
        jobq__txn_fail(&txn, self->home_txn.error); /* prevents further reads */
    for (const future_member *member = self->unread; member < end; member++)
        jobq__txn_prefetch(&txn, jobq__member_node_key(&txn, member->flow, member->index));
    for (const future_member *member = self->unread; member < end; member++) {
        /* `push` is the encoded job. It is empty if the member has already been enqueued. */
        const jobq_slice push = jobq__node_get(&txn, member->flow, member->index).push;
        const int matches = push.n > 0 ? matches_filter(self, member, push) : 0;

        if (matches < 0)
            jobq__txn_fail(&txn, matches);
        if (matches > 0)
            report_skipped_member(self->run, member->flow);
    }
    if (txn.error)
        jobq__txn_fail(&self->home_txn, txn.error);
    jobq__txn_free(&txn);
    self->unread_count = 0;
}

/* Adds the members of a running chain or graph to `unread`, which is flushed whenever it is full.
 * Batches are left out, because they enqueue all their jobs at once. */
static void add_members(search *self, jobq_slice flow)
{
    jobq__flow_summary summary;
    int64_t member_count;

    if (!jobq__flow_summary_get(&self->home_txn, flow, &summary) ||
        summary.state != JOBQ_FLOW_RUNNING || summary.kind == JOBQ_FLOW_BATCH)
        return;
    self->home_has_flows = true;
    member_count = summary.created;
    for (int64_t index = 0; index < member_count && !self->home_txn.error; index++) {
        self->unread[self->unread_count++] = (future_member){flow, index, summary.created_at_ms};
        if (self->unread_count == PAGE_ITEMS)
            flush_unread(self);
    }
}

/* Each unfinished flow has a key that consists of a type byte and its id. Returns that id, or a
 * NULL slice if the key is damaged. */
static jobq_slice flow_of_key(jobq_slice key)
{
    const jobq_slice id = jobq__slice((const char *)key.p + 1, key.n - 1);

    return jobq_id_is_flow(id.p, id.n) ? id : jobq__slice(NULL, 0);
}

/* Reports the matching members of all unfinished flows that are stored in the queue `home`. */
static int search_queue(search *self, jobq_slice home)
{
    const jobq_slice any_flow = {0};
    jobq__txn *txn = &self->home_txn;
    jobq_kv_range page;
    jobq_slice flow;
    int rc;

    self->home_has_flows = false;
    jobq__txn_init(txn, self->run->queue->store, home);
    page = jobq__txn_prefix_range(txn, jobq__flow_unfinished_key(txn, any_flow), PAGE_ITEMS);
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

    flush_unread(self);
    rc = txn->error;
    jobq__txn_free(txn);
    /* A flow sends a member to another queue as a message, so the job is briefly in neither place.
     * Deliver those messages now, so that the caller's next scan of the queues finds the jobs. */
    if (rc == 0 && self->home_has_flows)
        jobq__coordinator_catch_up(self->run->queue->store, home, JOBQ__CATCH_UP_MS);
    return rc;
}

int jobq__skip_future_members(jobq__action_run *run, bool *has_flows_out)
{
    search self = {.run = run};
    jobq_batch homes = {0};
    int rc = jobq__index_queues(run->queue->store, JOBQ__KEY_FLOW, &homes);

    *has_flows_out = false;
    for (const jobq_record *home = homes.first; home && rc == 0; home = home->next) {
        rc = search_queue(&self, home->queue);
        *has_flows_out |= self.home_has_flows;
    }
    jobq__batch_free(&homes);
    return jobq__count_if_failed(run->queue, rc);
}
