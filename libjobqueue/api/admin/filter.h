/* SPDX-License-Identifier: MIT
 *
 * Validates the filter with which an operator selects jobs (jobqueue/filter.h), and compares jobs
 * with it. Its parsed form is a "selection", and a "scan" iterates over the selected jobs.
 */
#ifndef JOBQ_API_ADMIN_FILTER_H
#define JOBQ_API_ADMIN_FILTER_H

#include <jobqueue/filter.h>

#include "driver/driver.h"

/* Bit masks of job states. A reserved job is one that a worker has fetched. */
enum {
    JOBQ__ONLY_DEAD = JOBQ_STATE_BIT(JOBQ_DEAD),
    JOBQ__ONLY_DELAYED = JOBQ_STATE_BIT(JOBQ_DELAYED),
    JOBQ__ONLY_RESERVED = JOBQ_STATE_BIT(JOBQ_RESERVED),
    JOBQ__ONLY_DONE = JOBQ_STATE_BIT(JOBQ_DONE),
    JOBQ__ANY_WAITING =
        JOBQ_STATE_BIT(JOBQ_READY) | JOBQ_STATE_BIT(JOBQ_DELAYED) | JOBQ_STATE_BIT(JOBQ_BLOCKED)
};

/* A valid filter, with its defaults applied. */
typedef struct {
    jobq_filter filter;
    unsigned states; /* a mask of JOBQ_STATE_BIT */
    uint8_t reason;  /* why the jobs died; 0 = any, JOBQ_REASON_ANY_FAILURE = not cancelled */
    /* The cutoff: newer jobs do not match, and ages are measured at this time. 0 = no cutoff. */
    int64_t until_ms;
    bool needs_only_ids; /* a scan may leave out the parts of a job that the filter does not test */
    bool matches_short_ids; /* the search text may also be an abbreviated job id */
    bool omits_summaries;   /* a scan skips the done jobs of which only a history entry is left */
    /* A job that its chain, batch or graph has enqueued after the cutoff counts as pushed when that
     * was created. This cannot be combined with `needs_only_ids`. */
    bool includes_late_members;
    /* A job that derives from another (its "origin", such as the previous job of a Laravel chain)
     * also matches by the arguments that it inherits, and even if it was pushed after the
     * cutoff. */
    bool follows_origins;
    /* Unless NULL, this takes the place of the filter in jobq__selection_matches. */
    int (*selects)(void *context, const jobq_info *job);
    void *context;
} jobq__selection;

/* Validates `filter`, which may be NULL. `default_states` applies if it names no state. Returns 0
 * or JOBQ_EINVAL. */
int jobq__selection_parse(const jobq_filter *filter, unsigned default_states, jobq__selection *out);
/* Whether the filter has the state "retrying", which selects the waiting jobs that have failed. */
bool jobq__filter_selects_retries(const jobq_filter *filter);
/* Whether each job has to be compared with the filter, because that has more conditions than the
 * store can apply: a queue, a state and a reason. */
bool jobq__filter_tests_jobs(const jobq_filter *filter);
/* Returns 1 if the job matches, 0 if not, or an error code. The queue, state and reason are not
 * tested, because the store has listed the job by them. `store` lets a text search read the job's
 * stored intermediate results (steps), and may otherwise be NULL. */
int jobq__selection_matches(const jobq__selection *selection, const jobq_info *job,
                            jobq__store *store);
/* The same for a job that is not enqueued, such as a later job of a chain. Also tests the queue. */
int jobq__selection_matches_push(const jobq__selection *selection, const jobq_push *push,
                                 int64_t pushed_at_ms);

#endif
