/* SPDX-License-Identifier: MIT */
#include "orchestration/coordinator/hold.h"

#include "orchestration/limits/selectors.h"
#include "util/error.h"

/* Whether a fetched job that matches `selectors` must not start.
 *
 * If the name SendMail has a rate limit, such a job is fetched twice. The first time it is held,
 * and blocked in a lane whose suffix names SendMail. After its admission, that suffix proves that
 * it has passed the limit. */
static bool is_held(const jobq__txn *txn, const jobq__shared_rules *rules,
                    const jobq_record *record, jobq_slice selectors)
{
    if (!jobq__selectors_include(jobq__lane_suffix(record->group), selectors))
        return true;
    /* It has passed all its limits, but a selector or its group may have been paused since. */
    for (jobq_slice id; jobq__selectors_next(&selectors, &id);)
        if (jobq__rule_for_selector(txn, rules, id).paused_until_ms)
            return true;
    return jobq__group_is_paused(txn, rules, jobq__lane_group(record->group));
}

/* hold->lane is for a job that has no lane yet, and so no group. Any other job first returns to the
 * lane in record->group. */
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

/* If the queue's rules are unreadable, no job may start. */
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
        jobq__txn txn;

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
