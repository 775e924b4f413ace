/* SPDX-License-Identifier: MIT */
#include "orchestration/limits/revoke.h"

#include "driver/common/common.h"
#include "orchestration/limits/selectors.h"

/* If a job was due at 10:00 and admitted at 10:05, available_at_ms is now 10:05, which would put it
 * behind a job from 10:01. */
int64_t jobq__time_before_admission(const jobq_peeked_job *job)
{
    return jobq__min(job->enqueued_at_ms, job->available_at_ms);
}

bool jobq__admission_revoke(jobq__txn *txn, const jobq_peeked_job *job)
{
    const bool is_ordered_job = job->admission & JOBQ_ADMISSION_ORDERED;
    const jobq_move move = {.job = job,
                            .lane = job->lane,
                            .available_at_ms = jobq__time_before_admission(job),
                            .goes_first = is_ordered_job};

    if (is_ordered_job && job->was_attempted)
        return false;
    jobq__txn_move(txn, &move);
    return true;
}

/* A limit without a subject is that of the whole queue.
 *
 * When a job name or tag gets its first limit, no lane has that selector yet, so the result is
 * false. Workers block such jobs when they fetch them. */
static bool covers_lane(jobq__txn *txn, const jobq__shared_rule *limit, jobq_slice lane)
{
    if (jobq__rule_has_selector(limit))
        return jobq__selectors_include(jobq__lane_suffix(lane), jobq__selector_id(txn, limit));
    return !limit->subject.p || jobq__rule_covers_group(limit, jobq__lane_group(lane));
}

bool jobq__limits_revoke_admissions(jobq__txn *txn, const jobq__shared_rule *limit)
{
    /* A range without a lane selects admitted jobs that are still ready, here of any priority. */
    jobq_peek_range ready = {.below_priority = JOBQ__TOP_PRIORITY + 1, .limit = JOBQ_KV_MAX_ITEMS};

    if (txn->flags & JOBQ_QUEUE_HAS_ADMITTED)
        jobq__txn_peek(txn, &ready, 1, /* with_bodies */ false);
    for (size_t i = 0; i < ready.count; i++)
        if (covers_lane(txn, limit, ready.jobs[i].lane))
            jobq__admission_revoke(txn, &ready.jobs[i]);
    /* Every call reads the first page, so repeating it helps only if this call has moved jobs out
     * of that page. */
    return ready.count == ready.limit && txn->commit.move_count > 0;
}
