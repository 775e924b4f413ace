/* SPDX-License-Identifier: MIT
 *
 * Matches jobs with the pauses and limits of job names, tags and arguments.
 *
 * A selector is a job name, tag or argument that has such a rule. It is identified by a short hash.
 * A lane holds the jobs of one group that match the same selectors, and its suffix is the sorted
 * list of their ids. The lane in a journal entry thus tells which limits its job was using.
 *
 * A suffix may still list a selector whose rules were removed. That selector holds nothing back.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_SELECTORS_H
#define JOBQ_ORCHESTRATION_LIMITS_SELECTORS_H

#include "driver/lane.h"
#include "orchestration/limits/rules.h"

enum {
    JOBQ__SELECTOR_ID_SIZE = 7,
    JOBQ__SUFFIX_MAX = JOBQ_LANE_MAX - JOBQ_GROUP_MAX - 1 /* bytes */
};

/* Returns the id of a rule's selector. */
jobq_slice jobq__selector_id(jobq__txn *txn, const jobq__shared_rule *item);
/* Returns the selector's limit, together with its pause unless that has ended. */
jobq__rule jobq__rule_for_selector(const jobq__txn *txn, const jobq__shared_rules *rules,
                                   jobq_slice id);
bool jobq__rules_have_selectors(const jobq__shared_rules *rules);
/* Whether a rule selects by argument. Otherwise, jobq__suffix_for_job ignores the body. */
bool jobq__rules_need_bodies(const jobq__shared_rules *rules);
/* Returns what the selector with this id selects by. It must be among the rules. */
jobq__rule_kind jobq__selector_kind(const jobq__shared_rules *rules, jobq_slice id);

/* Returns the suffix of the lane in which a job with this stored name, header and body belongs. */
jobq_slice jobq__suffix_for_job(jobq__txn *txn, const jobq__shared_rules *rules, jobq_slice name,
                                jobq_slice header, jobq_slice body);
/* Takes the first id off *suffix. Returns false if there is none. */
bool jobq__suffix_next(jobq_slice *suffix, jobq_slice *id_out);
/* Whether `suffix` has every id that `other` has. */
bool jobq__suffix_includes(jobq_slice suffix, jobq_slice other);

/* Returns the name under which the store knows a lane. */
jobq_slice jobq__lane_name(jobq__txn *txn, jobq_slice group, jobq_slice suffix);

#endif
