/* SPDX-License-Identifier: MIT
 *
 * Decides which jobs match an operator's filter (jobqueue/filter.h), for listings and for bulk
 * actions such as `jobqueue retry --queue=mail --tag=vip`.
 *
 * The caller parses the filter into a jobq__selection. A scan (scan.c) then has the store list the
 * jobs by queue, state and reason of death, and tests the other conditions, such as the tag, with
 * jobq__selection_matches.
 */
#ifndef JOBQ_API_INSPECT_FILTER_H
#define JOBQ_API_INSPECT_FILTER_H

#include <jobqueue/filter.h>

#include "driver/driver.h"

/* Bit masks of job states. */
enum {
    JOBQ__ONLY_DEAD = JOBQ_STATE_BIT(JOBQ_DEAD),
    JOBQ__ONLY_DELAYED = JOBQ_STATE_BIT(JOBQ_DELAYED),
    JOBQ__ONLY_RESERVED = JOBQ_STATE_BIT(JOBQ_RESERVED),
    JOBQ__ONLY_DONE = JOBQ_STATE_BIT(JOBQ_DONE),
    JOBQ__ANY_WAITING =
        JOBQ_STATE_BIT(JOBQ_READY) | JOBQ_STATE_BIT(JOBQ_DELAYED) | JOBQ_STATE_BIT(JOBQ_BLOCKED)
};

/* A valid filter with its defaults applied. The fields from `until_ms` on are options that the
 * caller may set after parsing. */
typedef struct {
    jobq_filter filter;
    unsigned states; /* a mask of JOBQ_STATE_BIT */
    uint8_t reason;  /* why the jobs died; 0 = any, JOBQ_REASON_ANY_FAILURE = not cancelled */

    /* The cutoff, usually the time at which the command began, or 0 for none. Newer jobs do not
     * match, so that a bulk action ends even while jobs keep arriving. Conditions on the age of a
     * job are also measured at this time. */
    int64_t until_ms;

    /* As in jobq_action. */
    bool (*includes)(void *includes_data, const char *id);
    void *includes_data;

    /* Lets a scan save time by not loading payloads and errors, unless the filter tests them. */
    bool needs_only_ids;

    /* An optional custom test and its argument. If it is set, jobq__selection_matches returns its
     * result and ignores the filter. */
    int (*custom_test)(void *context, const jobq_info *job);
    void *context;
} jobq__selection;

/* ---- parsing and examining a filter ---------------------------------------------------------- */

/* Validates `filter`, which may be NULL. `default_states` applies if it names no state. Returns 0
 * or JOBQ_EINVAL. */
int jobq__selection_parse(const jobq_filter *filter, unsigned default_states, jobq__selection *out);
/* Whether the filter has the state "retrying", which selects the waiting jobs that have failed. */
bool jobq__filter_selects_retries(const jobq_filter *filter);
/* Whether the filter has a condition that the store cannot apply, so that each job must be read and
 * tested. The store can only select by queue, state and reason. */
bool jobq__filter_tests_jobs(const jobq_filter *filter);
/* Whether the filter tests a job's options, payload, error or history. The cheapest kind of page
 * (keys_only) leaves those out. */
bool jobq__filter_tests_details(const jobq_filter *filter);

/* ---- testing a job --------------------------------------------------------------------------- */

/* Returns 1 if the job matches, 0 if not, or an error code. The queue, state and reason are not
 * tested, because the store has listed the job by them. Nor is `signal`, which the scan tests last.
 * `store` lets a text search read the job's steps, and may otherwise be NULL. */
int jobq__selection_matches(const jobq__selection *selection, const jobq_info *job,
                            jobq__store *store);

#endif
