/* SPDX-License-Identifier: MIT
 *
 * How limits are stored, and which of them apply to a group of jobs. A rule is one limit as the
 * user set it: for a whole queue, for one group, or for each group whose name has a given prefix.
 *
 * A rule for one group has its own key, because there may be very many. The queue's rule and the
 * prefix rules share one key, which every round of the coordinator reads.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_RULES_H
#define JOBQ_ORCHESTRATION_LIMITS_RULES_H

#include "orchestration/coordinator/txn/txn.h"

enum { JOBQ__MAX_PREFIX_RULES = 100 };

typedef enum { JOBQ__ORDERED_UNSET, JOBQ__ORDERED_NO, JOBQ__ORDERED_YES } jobq__ordered;

/* An option that the rule does not set is 0. `rate` and `per_ms` are set together. */
typedef struct {
    int64_t concurrency, rate, per_ms, weight;
    jobq__ordered ordered;
} jobq__rule;

typedef struct {
    jobq_slice prefix; /* without the "*" */
    jobq__rule rule;
} jobq__prefix_rule;

typedef struct {
    jobq__rule queue;
    jobq__prefix_rule prefixes[JOBQ__MAX_PREFIX_RULES]; /* sorted by prefix */
    size_t prefix_count;
} jobq__shared_rules;

bool jobq__rule_is_empty(const jobq__rule *rule);
/* Decodes the value of a key from jobq__group_rule_key. Returns false if it is unreadable. The rule
 * is then empty, as it is for an absent value. */
bool jobq__rule_decode(jobq_slice value, jobq__rule *out);

jobq_slice jobq__group_rule_key(jobq__txn *txn, jobq_slice group);
/* Stores the rule for one group, or deletes it if it is empty. */
void jobq__group_rule_save(jobq__txn *txn, jobq_slice group, const jobq__rule *rule);

jobq_slice jobq__shared_rules_key(jobq__txn *txn);
/* Like jobq__rule_decode. */
bool jobq__shared_rules_load(jobq__txn *txn, jobq__shared_rules *out);
void jobq__shared_rules_save(jobq__txn *txn, const jobq__shared_rules *rules);

/* Finds the options that apply to a group. Each comes from the most specific rule that sets it.
 * The result always has a weight, and has a concurrency of 1 if the group is ordered. Returns false
 * if the group's own rule is unreadable. */
bool jobq__rule_for_group(jobq__txn *txn, const jobq__shared_rules *shared, jobq_slice group,
                          jobq__rule *out);

#endif
