/* SPDX-License-Identifier: MIT
 *
 * A flow with an alias is stored only if it can take that alias, in one of two ways:
 *
 * - store_under_lock, the usual way, takes the claim, checks the alias and writes it.
 * - store_in_view would hold the claim until the application commits, so it writes the alias with a
 *   compare-and-swap instead.
 *
 * The claim thus does not keep views out. If A finds "import-42" free under the claim, the view B
 * can still take it before A commits. A's commit therefore checks that the alias is unchanged. It
 * fails, and A starts again and finds B's flow.
 */
#include "api/flows/alias.h"

#include <string.h>

#include "core/client/view.h"
#include "util/error.h"

static void handle_taken_alias(jobq__flow_alias *alias, jobq__txn *txn, jobq_slice owner,
                               bool is_abandoned)
{
    /* An abandoned owner is an error even with `idempotent`: success would hide that the other jobs
     * never run, and a new flow would repeat those that did. */
    if (!alias->is_idempotent || is_abandoned) {
        jobq__txn_fail(
            txn, jobq__error_set_subject(
                     JOBQ_EEXISTS, owner.p, owner.n, "the id \"%s\" belongs to flow \"%.*s\"%s",
                     alias->name, (int)owner.n, (const char *)owner.p,
                     is_abandoned
                         ? ", which was abandoned while it was being stored; check which of its "
                           "members ran, and use another id"
                         : ""));
        return;
    }
    memcpy(alias->flow_id, owner.p, owner.n);
    alias->is_duplicate = true;
}

void jobq__flow_alias_check(jobq__flow_alias *alias, jobq__txn *txn)
{
    jobq__flow_summary summary = {0};
    jobq_slice owner;
    const jobq__record_state state =
        jobq__flow_alias_get(txn, jobq__slice_text(alias->name), &owner);

    if (state == JOBQ__RECORD_UNREADABLE)
        jobq__txn_fail(txn,
                       jobq__error_set(JOBQ_EPAYLOAD,
                                       "cannot create a flow with the id \"%s\": the record of "
                                       "that id is damaged or was written by a later version",
                                       alias->name));
    if (state != JOBQ__RECORD_READABLE || !jobq__flow_exists(txn, owner))
        return;
    if (jobq__flow_summary_get(txn, owner, &summary) &&
        jobq__flow_is_expired(&summary, txn->now_ms))
        return;
    handle_taken_alias(alias, txn, owner, summary.state == JOBQ_FLOW_ABANDONED);
}

typedef struct {
    jobq__flow_alias *alias;
    const jobq__txn *writes;
} new_flow;

static void store_under_lock(jobq__txn *txn, void *user_data)
{
    const new_flow *flow = user_data;
    jobq__flow_alias *alias = flow->alias;
    jobq_slice key, previous;

    jobq__flow_alias_check(alias, txn);
    if (alias->is_duplicate)
        return;

    /* Make the commit fail if a view takes the alias first. "" stands for no value. */
    key = jobq__txn_key(txn, JOBQ__KEY_FLOW_ALIAS, jobq__slice_text(alias->name));
    previous = jobq__txn_get(txn, key);
    txn->commit.expected = (jobq_kv){key, previous.p ? previous : jobq__slice_text("")};
    jobq__flow_alias_put(txn, jobq__slice_text(alias->name), jobq__slice_text(alias->flow_id));
    jobq__txn_merge(txn, flow->writes);
    txn->commit.must_fit = true;
    txn->commit.no_wait = true; /* start again instead of waiting for a view's transaction */
}

/* Handles an alias that another producer has written since it was found free. `stored` is
 * that producer's record. It is put into `scratch` so that jobq__flow_alias_get can decode it. */
static void handle_lost_race(jobq__flow_alias *alias, jobq__txn *scratch, jobq_kv stored)
{
    jobq_slice owner;

    jobq__txn_put(scratch, stored.key, stored.value);
    if (jobq__flow_alias_get(scratch, jobq__slice_text(alias->name), &owner) ==
        JOBQ__RECORD_READABLE)
        handle_taken_alias(alias, scratch, owner, /* is_abandoned */ false);
    else
        jobq__flow_alias_check(alias, scratch); /* reports the unreadable record */
}

/* Writes the alias with a compare-and-swap. `scratch` only reads and encodes records and receives
 * errors. It is never committed. */
static void swap_alias(jobq__flow_alias *alias, jobq_queue *view, jobq__txn *scratch)
{
    const jobq_slice key =
        jobq__txn_key(scratch, JOBQ__KEY_FLOW_ALIAS, jobq__slice_text(alias->name));
    const jobq_slice previous = jobq__txn_get(scratch, key);
    jobq_slice ours, current = {0};

    jobq__flow_alias_put(scratch, jobq__slice_text(alias->name), jobq__slice_text(alias->flow_id));
    ours = jobq__txn_get(scratch, key); /* reads back the value that was just encoded */
    if (scratch->error || alias->is_duplicate)
        return;

    /* Replace `previous` with `ours`. `current` is the value afterwards, and shows who has won. */
    jobq__txn_fail(scratch, jobq__view_swap_key(view, scratch->queue, (jobq_kv){key, ours},
                                                previous, &scratch->batch, &current));
    if (scratch->error || jobq__slice_equal(current, ours))
        return;
    handle_lost_race(alias, scratch, (jobq_kv){key, current});
}

static int store_in_view(jobq__flow_alias *alias, jobq_queue *view, jobq__txn *flow_writes)
{
    jobq__txn scratch;
    int rc;

    jobq__txn_init(&scratch, view->store, flow_writes->queue);
    jobq__flow_alias_check(alias, &scratch);
    swap_alias(alias, view, &scratch);
    rc = scratch.error;
    jobq__txn_free(&scratch);
    if (rc < 0 || alias->is_duplicate)
        return rc;
    return jobq__txn_commit(flow_writes);
}

int jobq__flow_alias_commit(jobq__flow_alias *alias, jobq_queue *queue, jobq__txn *flow_writes)
{
    const bool is_view = queue->parent != NULL;
    new_flow flow = {alias, flow_writes};

    if (is_view)
        return store_in_view(alias, queue, flow_writes);
    return jobq__txn_run(queue->store, flow_writes->queue, store_under_lock, &flow);
}
