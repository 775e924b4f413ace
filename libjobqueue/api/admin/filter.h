/* SPDX-License-Identifier: MIT
 *
 * Validates a filter, and compares jobs with it.
 */
#ifndef JOBQ_API_ADMIN_FILTER_H
#define JOBQ_API_ADMIN_FILTER_H

#include <jobqueue/filter.h>

#include "driver/driver.h"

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
    unsigned states;     /* a mask of JOBQ_STATE_BIT */
    uint8_t reason;      /* as in jobq_list_params */
    int64_t until_ms;    /* as in jobq_action, and the time at which ages are measured; 0 = none */
    bool needs_only_ids; /* a scan may leave out the parts of a job that the filter does not test */
    bool matches_short_ids; /* as in jobq_scan_options */
    bool omits_summaries;   /* of the done jobs, a scan visits only the retained ones */
    /* A member that a flow has enqueued after `until_ms` counts as pushed with that flow. This
     * excludes `needs_only_ids`. */
    bool includes_late_members;
    /* A job that has an origin (core/job/origin.h) also matches by the arguments that it inherits,
     * and even if it was pushed after `until_ms`. */
    bool follows_origins;
    /* Unless NULL, this takes the place of the filter in jobq__selection_matches. */
    int (*selects)(void *context, const jobq_info *job);
    void *context;
} jobq__selection;

/* `filter` may be NULL. Returns 0 or JOBQ_EINVAL. */
int jobq__selection_parse(const jobq_filter *filter, unsigned default_states, jobq__selection *out);
/* Whether the state is "retrying", which is a test of the waiting jobs. */
bool jobq__filter_selects_retries(const jobq_filter *filter);
/* Whether the filter has more than a queue, state and reason. */
bool jobq__filter_tests_jobs(const jobq_filter *filter);
/* Tests all but the queue, state and reason, by which the store lists jobs. A search reads the
 * job's steps from `store`, which may otherwise be NULL. Returns 1, 0 or an error code. */
int jobq__selection_matches(const jobq__selection *selection, const jobq_info *job,
                            jobq__store *store);
/* The same for a job that is in no queue. This also tests the queue. */
int jobq__selection_matches_push(const jobq__selection *selection, const jobq_push *push,
                                 int64_t pushed_at_ms);

#endif
