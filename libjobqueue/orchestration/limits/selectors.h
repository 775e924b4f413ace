/* SPDX-License-Identifier: MIT
 *
 * Matches jobs with the pauses and limits of job names, tags and arguments.
 *
 * A "selector" is a job name, tag or argument that has such a rule. Its id is a hash of 7
 * characters. A set of selectors is the concatenation of their sorted ids.
 *
 * The jobs of one group that match the same set wait together in a "lane", whose name is the group,
 * a separator and that set. When a job ends, its lane thus tells which limits it was using.
 *
 * A set may still have a selector whose rules were removed. That selector holds nothing back.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_SELECTORS_H
#define JOBQ_ORCHESTRATION_LIMITS_SELECTORS_H

#include "driver/lane.h"
#include "orchestration/limits/rules.h"

enum {
    JOBQ__SELECTOR_ID_SIZE = 7,
    JOBQ__SELECTOR_SET_SIZE = JOBQ_LANE_MAX - JOBQ_GROUP_MAX - 1 /* bytes */
};

/* Returns the id of a rule's selector. */
jobq_slice jobq__selector_id(jobq__txn *txn, const jobq__shared_rule *item);
/* Returns the selector's limit, together with its pause unless that has ended. */
jobq__rule jobq__rule_for_selector(const jobq__txn *txn, const jobq__shared_rules *rules,
                                   jobq_slice id);
bool jobq__rules_have_selectors(const jobq__shared_rules *rules);
/* Whether a rule selects by argument. Otherwise, jobq__selectors_for_job ignores the body. */
bool jobq__rules_need_bodies(const jobq__shared_rules *rules);
/* Returns what the selector with this id selects by. It must be among the rules. */
jobq__rule_kind jobq__selector_kind(const jobq__shared_rules *rules, jobq_slice id);

/* Returns the set of selectors that match a job with this stored name, header and body. */
jobq_slice jobq__selectors_for_job(jobq__txn *txn, const jobq__shared_rules *rules, jobq_slice name,
                                   jobq_slice header, jobq_slice body);
/* Takes the first id off *selectors. Returns false if there is none. */
bool jobq__selectors_next(jobq_slice *selectors, jobq_slice *id_out);
/* Whether `selectors` has every id that `other` has. */
bool jobq__selectors_include(jobq_slice selectors, jobq_slice other);

/* Returns the name under which the store knows a lane. */
jobq_slice jobq__lane_name(jobq__txn *txn, jobq_slice group, jobq_slice selectors);

#endif
