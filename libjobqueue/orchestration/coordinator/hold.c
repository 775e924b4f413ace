/* SPDX-License-Identifier: MIT
 *
 * Finds the fetched jobs that must not start because of a pause or limit (a "rule") for only some
 * jobs of their queue. Workers do fetch such jobs, because producers do not know the rules.
 *
 * Suppose that the job name SendMail has a rate limit. The name, tag or argument by which a rule
 * chooses its jobs is its "selector". A SendMail job is then fetched twice:
 *
 * 1. The first time, this file marks it as "held", and the worker gives it back to the store.
 * 2. There it waits in a list, a "lane". A lane's name is the jobs' group (such as a customer, or
 *    else JOBQ__DEFAULT_GROUP) with their selectors as a suffix: here, default group + SendMail.
 * 3. When the limit has room, the job is counted against it and becomes ready again.
 * 4. At the second fetch, record->group has the name of that lane. Its suffix proves that the job
 *    has passed the SendMail limit, so the job starts.
 */
#include "orchestration/coordinator/hold.h"

#include "orchestration/limits/selectors.h"
#include "util/error.h"

/* Whether a fetched job that matches the set `selectors` must not start. */
static bool is_held(const jobq__txn *txn, const jobq__shared_rules *rules,
                    const jobq_record *record, jobq_slice selectors)
{
    /* The job has passed only the limits that its lane's suffix names. */
    if (!jobq__selectors_include(jobq__lane_suffix(record->group), selectors))
        return true;
    /* It has passed them all, but a selector or its group may have been paused since. */
    for (jobq_slice id; jobq__selectors_next(&selectors, &id);)
        if (jobq__rule_for_selector(txn, rules, id).paused_until_ms)
            return true;
    return jobq__group_is_paused(txn, rules, jobq__lane_group(record->group));
}

/* hold->lane is for a job that has no lane yet, and so no group. Any other job first returns to the
 * lane in record->group (blocking.c). */
static void mark_as_held(jobq__txn *txn, jobq_batch *fetched, jobq_record *record,
                         jobq_slice selectors)
{
    const jobq_slice lane = jobq__lane_name(txn, jobq__slice_text(JOBQ__DEFAULT_GROUP), selectors);
    struct jobq__hold *hold = jobq_batch_alloc(fetched, sizeof(*hold));

    if (hold && jobq__batch_copy_slice(fetched, &hold->lane, lane))
        record->hold = hold;
    else
        jobq__txn_fail(txn, jobq__error_nomem());
}

/* Sets `hold` in the fetched jobs of the transaction's queue that must not start. If the queue's
 * rules are unreadable, none may start. */
static void mark_held_in_queue(jobq__txn *txn, jobq_batch *fetched)
{
    jobq__shared_rules rules;
    bool are_rules_loaded = false, are_rules_readable = false;

    for (jobq_record *record = fetched->first; record && !txn->error; record = record->next) {
        jobq_slice selectors;

        if (!jobq__slice_equal(record->queue, txn->queue))
            continue;
        if (!are_rules_loaded) {
            are_rules_readable = jobq__shared_rules_load(txn, &rules);
            are_rules_loaded = true;
        }
        selectors =
            jobq__selectors_for_job(txn, &rules, record->name, record->header, record->body);
        if (!are_rules_readable || is_held(txn, &rules, record, selectors))
            mark_as_held(txn, fetched, record, selectors);
    }
}

int jobq__mark_held_jobs(jobq__store *store, const jobq_exchange *fetch)
{
    int rc = 0;

    for (size_t i = 0; fetch->status && i < fetch->queue_count && rc == 0; i++) {
        jobq__txn txn; /* only reads the queue's rules, and remembers an error */

        /* A queue without this flag has neither selectors nor paused groups. */
        if (!(fetch->status[i].flags & JOBQ_QUEUE_SELECTIVE))
            continue;
        jobq__txn_init(&txn, store, fetch->queues[i]);
        mark_held_in_queue(&txn, fetch->out);
        rc = txn.error;
        jobq__txn_free(&txn);
    }
    return rc;
}
