/* SPDX-License-Identifier: MIT
 *
 * Finds the selectors that a job matches. The job may start only when the rules of all of them
 * allow it.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_SELECTORS_H
#define JOBQ_ORCHESTRATION_LIMITS_SELECTORS_H

#include "driver/common/lane.h"
#include "orchestration/limits/rules.h"

/* A selector is identified by a short hash, such as "Ab3dEf9". A set of selectors is a string of
 * their sorted ids, such as "Ab3dEf9Kk2LmN0". */
enum {
    JOBQ__SELECTOR_ID_SIZE = 7,
    /* The maximum size of a set in bytes, so that it fits into the result of jobq__lane_name. */
    JOBQ__SELECTOR_SET_SIZE = JOBQ_LANE_MAX - JOBQ_GROUP_MAX - 1
};

/* ---- from a job to its selectors ------------------------------------------------------------- */

/* Whether any rule is for a name, tag or argument. If none is, jobs need not be matched at all. */
bool jobq__rules_have_selectors(const jobq__shared_rules *rules);
/* Whether any rule is for an argument. If none is, the jobs' bodies need not be read. */
bool jobq__rules_need_bodies(const jobq__shared_rules *rules);
/* Returns the set of selectors that a job matches, which may be empty. The stored `header` has its
 * tags, and the `body` its arguments. */
jobq_slice jobq__selectors_for_job(jobq__txn *txn, const jobq__shared_rules *rules, jobq_slice name,
                                   jobq_slice header, jobq_slice body);

/* Returns the group, followed by JOBQ_LANE_SEPARATOR and the set unless that is empty. */
jobq_slice jobq__lane_name(jobq__txn *txn, jobq_slice group, jobq_slice selectors);

/* ---- sets of selectors ----------------------------------------------------------------------- */

/* Iterates over a set: moves its first id to *id_out. Returns false if the set is empty. */
bool jobq__selectors_next(jobq_slice *selectors, jobq_slice *id_out);
/* Whether `selectors` has every id that `other` has. */
bool jobq__selectors_include(jobq_slice selectors, jobq_slice other);

/* ---- selectors and their rules --------------------------------------------------------------- */

/* Returns the id of the name, tag or argument that a rule is for. */
jobq_slice jobq__selector_id(jobq__txn *txn, const jobq__shared_rule *item);
/* Returns the selector's limit and its current pause, merged into one rule. The user may have
 * removed both while jobs were waiting for them. The result is then empty, and restricts
 * nothing. */
jobq__rule jobq__rule_for_selector(const jobq__txn *txn, const jobq__shared_rules *rules,
                                   jobq_slice id);
/* Returns whether the selector is a name, a tag or an argument. One of the rules must be for it. */
jobq__rule_kind jobq__selector_kind(const jobq__shared_rules *rules, jobq_slice id);

#endif
