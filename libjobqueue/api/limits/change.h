/* SPDX-License-Identifier: MIT
 *
 * Stores or removes one rule of a queue.
 */
#ifndef JOBQ_API_LIMITS_CHANGE_H
#define JOBQ_API_LIMITS_CHANGE_H

#include <jobqueue/limits.h>

#include "config/values.h"
#include "orchestration/limits/rules.h"

typedef struct {
    /* The rule and its subject, such as a job name. The subject is NULL for the queue's own limit.
     * An empty rule removes the stored one. */
    jobq__shared_rule item;
    char cleaned_tag[JOBQ__TAG_MAX_BYTES]; /* item.subject may point here */
    jobq_attribution attribution;          /* who sets the rule, and why */
    bool removes_old_note; /* a NULL note does so even if the limit is otherwise unchanged */
    bool is_pause;
    int64_t ttl_ms; /* how long a pause lasts; 0 means until it is resumed */
    /* Optional, for jobq__rule_change_apply. It runs first in the same transaction, may write to
     * it, and returns whether to change the rule. */
    bool (*condition)(jobq__txn *txn, void *condition_data);
    void *condition_data;
} jobq__rule_change;

/* Compares the options, but not who set them. */
bool jobq__limits_are_equal(const jobq__rule *a, const jobq__rule *b);
/* These return the key and the value of the stored limit that the change would replace. The value
 * is empty if there is none. */
jobq_slice jobq__limit_key(jobq__txn *txn, const jobq__rule_change *change);
jobq__rule jobq__limit_load(jobq__txn *txn, const jobq__rule_change *change);

/* Takes the claim and applies the change. Returns 1 if the stored rule was different, 0 if not, or
 * an error code. */
int jobq__rule_change_apply(jobq__store *store, jobq_slice queue, const jobq__rule_change *change);

/* Does the same, but first finds out without the claim whether there is anything to write.
 * Applications set their limits at every start or even in every request, and would otherwise hold
 * up the workers, which need the claim too. */
int jobq__rule_change_apply_if_needed(jobq__store *store, jobq_slice queue,
                                      const jobq__rule_change *change);

#endif
