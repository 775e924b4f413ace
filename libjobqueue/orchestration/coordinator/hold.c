/* SPDX-License-Identifier: MIT
 *
 * Marks the fetched jobs that a pause or limit for particular jobs keeps from starting. Such a job
 * is "held", and the worker gives it back to the store. There it waits until it is "admitted":
 * counted against its limits and made ready.
 *
 * A pause or limit (a "rule") can apply to only the jobs with some name, tag or argument, its
 * "selector". Suppose that the name SendMail has a limit. The SendMail jobs of customer 42 must not
 * delay that customer's other jobs, so they wait in a list of their own, called a "lane". Its name
 * is the group "42" with the selectors as a suffix, and is stored in record->group. Jobs that were
 * pushed without a group use JOBQ__DEFAULT_GROUP.
 */
#include "orchestration/coordinator/hold.h"

#include "orchestration/limits/selectors.h"
#include "util/error.h"

/* Whether a fetched job that matches `selectors` must not start. Admitted jobs are checked too,
 * because a limit or pause may have been added since their admission. */
static bool is_held(const jobq__txn *txn, const jobq__shared_rules *rules,
                    const jobq_record *record, jobq_slice selectors)
{
    /* An admission counts a job only against the selectors in its lane's name. If the job matches
     * any other selector, it has yet to pass that limit. */
    if (!jobq__selectors_include(jobq__lane_suffix(record->group), selectors))
        return true;
    for (jobq_slice id; jobq__selectors_next(&selectors, &id);)
        if (jobq__rule_for_selector(txn, rules, id).paused_until_ms)
            return true;
    return jobq__group_is_paused(txn, rules, jobq__lane_group(record->group));
}

/* hold->lane is used only if the job has no group. Any other job returns to the lane that
 * record->group already names (blocking.c). */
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
