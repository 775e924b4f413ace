/* SPDX-License-Identifier: MIT */
#include "api/steps/child_deadlock.h"

#include "driver/common/lane.h"
#include "orchestration/limits/rules.h"
#include "util/error.h"

/* Returns the parent's group if it is ordered, or else "". */
static jobq_slice read_ordered_group(jobq__txn *txn, const jobq_job *parent)
{
    jobq_slice ordered_group = jobq__slice_text("");
    jobq_batch found = {0};
    const int rc =
        jobq__store_find(txn->store, parent->queue, jobq__slice_text(parent->id), &found);
    jobq__shared_rules shared;
    jobq__rule rule;

    if (rc < 0 && rc != JOBQ_ENOTFOUND)
        jobq__txn_fail(txn, rc);
    if (rc >= 0 && found.first && found.first->group.n > 0) {
        const jobq_slice group = jobq__txn_copy(txn, jobq__lane_group(found.first->group));

        if (jobq__shared_rules_load(txn, &shared) &&
            jobq__rule_for_group(txn, &shared, group, &rule) && rule.ordered == JOBQ__ORDERED_YES)
            ordered_group = group;
    }
    jobq__batch_free(&found);
    return ordered_group;
}

void jobq__child_check_deadlock(jobq__txn *txn, const jobq_job *parent, jobq_slice group,
                                jobq_slice *cache)
{
    if (!cache->p)
        *cache = read_ordered_group(txn, parent);
    if (!txn->error && jobq__slice_equal(group, *cache))
        jobq__txn_fail(txn, jobq__error_set(JOBQ_EINVAL,
                                            "job \"%s\" cannot call a child job in its own ordered "
                                            "group \"%.*s\", because each would wait for the "
                                            "other; give the child job another group or none",
                                            parent->id, (int)group.n, (const char *)group.p));
}
