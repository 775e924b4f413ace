/* SPDX-License-Identifier: MIT
 *
 * How limits and pauses of jobs are stored, and which of them apply to a group of jobs. A rule is
 * one limit or pause as the user set it.
 *
 * A group is a set of jobs that share limits, such as those of one customer. A limit for one group
 * has its own key in the queue's key-value map, because there may be very many. All other rules of
 * a queue are called "shared", because they are stored together under one key.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_RULES_H
#define JOBQ_ORCHESTRATION_LIMITS_RULES_H

#include "orchestration/coordinator/txn/txn.h"

enum { JOBQ__MAX_SHARED_LIMITS = 100, JOBQ__MAX_PAUSES = 200 };
/* The paused_until_ms of a pause without an end. */
#define JOBQ__UNTIL_RESUMED JOBQ__RECORD_NUMBER_MAX

typedef enum { JOBQ__ORDERED_UNSET, JOBQ__ORDERED_NO, JOBQ__ORDERED_YES } jobq__ordered;

/* An option that the rule does not set is 0. `rate` and `per_ms` are set together. */
typedef struct {
    int64_t concurrency;
    int64_t rate, per_ms;    /* at most `rate` starts in any period of per_ms */
    int64_t weight;          /* a group's share of the queue, relative to other groups */
    jobq__ordered ordered;   /* whether a group's jobs run strictly one after another */
    int64_t paused_until_ms; /* a stored rule has either this or the options above */
    jobq_slice attribution;  /* who set the rule (core/attribution.h) */
} jobq__rule;

typedef enum {
    JOBQ__BY_NAME,
    JOBQ__BY_TAG,
    JOBQ__BY_ARGUMENT,
    JOBQ__BY_PREFIX,
    JOBQ__BY_GROUP
} jobq__rule_kind;

typedef struct {
    jobq__rule_kind kind;
    /* A display name, a tag, NAME=VALUE, a prefix of groups without its "*", or a group. */
    jobq_slice subject;
    jobq__rule rule;
} jobq__shared_rule;

typedef struct {
    jobq__rule queue; /* the limit of the whole queue */
    /* The pauses and then the limits, each sorted by kind and subject. */
    jobq__shared_rule items[JOBQ__MAX_PAUSES + JOBQ__MAX_SHARED_LIMITS];
    size_t count;
} jobq__shared_rules;

bool jobq__rule_is_empty(const jobq__rule *rule);
/* Whether the rule is a pause that is over, but has not been removed yet. */
bool jobq__rule_has_ended(const jobq__txn *txn, const jobq__rule *rule);
/* Whether the rule is for a "selector": a job name, a tag or an argument. */
bool jobq__rule_has_selector(const jobq__shared_rule *item);
/* Replaces the options that `specific` sets, and keeps the longer pause. */
void jobq__rule_override(jobq__rule *rule, const jobq__rule *specific);
/* Decodes the value of a key from jobq__group_rule_key. Returns false if it is unreadable. The rule
 * is then empty, as it is for an absent value. */
bool jobq__rule_decode(jobq_slice value, jobq__rule *out);

jobq_slice jobq__group_rule_key(jobq__txn *txn, jobq_slice group);
/* Stores the rule for one group, or deletes it if it is empty. */
void jobq__group_rule_save(jobq__txn *txn, jobq_slice group, const jobq__rule *rule);

jobq_slice jobq__shared_rules_key(jobq__txn *txn);
/* Returns false if the stored rules are unreadable. `out` is then empty, as it is if none exist. */
bool jobq__shared_rules_load(jobq__txn *txn, jobq__shared_rules *out);
/* Stores the rules, and updates JOBQ_QUEUE_LIMITED and JOBQ_QUEUE_SELECTIVE in txn->flags. */
void jobq__shared_rules_save(jobq__txn *txn, const jobq__shared_rules *rules);

/* Returns the rule's group, its prefix followed by "*", or "" for a selector. */
jobq_slice jobq__rule_group(jobq__txn *txn, const jobq__shared_rule *item);
/* Whether the rule is for this group or a prefix of it. Not even "*" covers the hidden group in
 * which jobs without a group wait. */
bool jobq__rule_covers_group(const jobq__shared_rule *item, jobq_slice group);
bool jobq__group_is_paused(const jobq__txn *txn, const jobq__shared_rules *shared,
                           jobq_slice group);

/* Finds the options that apply to a group. Each comes from the most specific rule that sets it.
 * The result always has a weight, and has a concurrency of 1 if the group is ordered. Returns false
 * if the group's own rule is unreadable. */
bool jobq__rule_for_group(jobq__txn *txn, const jobq__shared_rules *shared, jobq_slice group,
                          jobq__rule *out);

#endif
