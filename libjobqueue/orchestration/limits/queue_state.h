/* SPDX-License-Identifier: MIT
 *
 * The stored totals of a queue's groups.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_QUEUE_STATE_H
#define JOBQ_ORCHESTRATION_LIMITS_QUEUE_STATE_H

#include "orchestration/limits/lanes.h"

typedef struct {
    jobq__shared_rules rules;
    jobq__usage usage;        /* how much of the queue's limit all groups use together */
    int64_t last_served_turn; /* the clock of stride.c */

    /* The numbers of GROUP and of RUNNABLE keys. A group is active, and so has a GROUP key, while
     * it has blocked jobs or uses part of a limit. */
    int64_t active_groups, runnable_groups;
    /* Whether the default group is active. */
    bool has_default_group;
    /* The state of the selectors, whose limits apply across groups. */
    jobq__queue_lanes lanes;

    /* How many extra groups and jobs the next round reads. A round raises this if the first jobs in
     * line were held back or deleted, so that the next one gets past them. */
    int64_t lookahead;
    /* After a limit for a prefix such as "customer-*" has changed, the active groups are examined
     * page by page. This is the name at which the next page starts, or NULL outside such a scan. */
    jobq_slice scan_from;

    /* Index entries may be missing, so rounds check the entries of the groups that they load. */
    bool has_damaged_index;
    /* NULL, or a description of the record that could not be decoded, for error messages. The state
     * must then not be used or saved. */
    const char *unreadable;
} jobq__queue_state;

void jobq__queue_state_prefetch(jobq__txn *txn);
/* Reads the state and the configured limits. Check out->unreadable afterwards. */
void jobq__queue_state_load(jobq__txn *txn, jobq__queue_state *out);
/* Writes the state, or deletes it if the queue has become idle. Save the groups first. */
void jobq__queue_state_save(jobq__txn *txn, jobq__queue_state *queue);

/* Like jobq__usage_change, for the queue and each of the selectors. */
void jobq__queue_change_usage(jobq__queue_state *queue, jobq_slice selectors, uint8_t old_flags,
                              uint8_t new_flags, int64_t count);
/* Whether there may be a blocked job of at least that priority that could be admitted if the
 * queue's own limit has room. Save the groups first. */
bool jobq__queue_has_runnable(jobq__queue_state *queue, uint8_t min_priority);
/* Returns how many of the `demand` wanted jobs fit into the queue's own limit and one commit. */
int64_t jobq__queue_admissible(const jobq__queue_state *queue, size_t demand);

/* Direct access to the record, for rebuild.c. Decoding needs out->rules, and returns false if the
 * record is unreadable. */
jobq_slice jobq__queue_state_key(jobq__txn *txn);
bool jobq__queue_state_decode(jobq__txn *txn, jobq_slice value, jobq__queue_state *out);
void jobq__queue_state_put(jobq__txn *txn, const jobq__queue_state *queue);

#endif
