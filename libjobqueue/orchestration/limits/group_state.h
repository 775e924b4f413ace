/* SPDX-License-Identifier: MIT
 *
 * The stored counters of one group.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_GROUP_STATE_H
#define JOBQ_ORCHESTRATION_LIMITS_GROUP_STATE_H

#include "orchestration/limits/queue_state.h"

typedef struct {
    jobq_slice name;
    jobq__usage usage; /* how much of the group's own limit is in use */

    /* The head of the list of the group's lanes. */
    jobq__lane base;
    /* Running totals of the jobs that have entered the base lane, and of those known to have left
     * it. The difference is an upper bound of its size, because the store does not report the
     * deletion of blocked jobs. */
    int64_t arrived, taken;
    int64_t turn;

    bool was_active;        /* the group had a GROUP key when it was loaded */
    int64_t runnable_turn;  /* the turn in its stored RUNNABLE key, or 0 if it has none */
    const char *unreadable; /* NULL, or which record could not be decoded, for error messages */
} jobq__group_state;

void jobq__group_state_prefetch(jobq__txn *txn, jobq_slice name);
/* A group that is not stored loads as an idle one. */
jobq__group_state jobq__group_state_load(jobq__txn *txn, const jobq__queue_state *queue,
                                         jobq_slice name);
/* Writes the group's state and index entries, or deletes them if it has become idle. Call it at
 * most once per loaded group, because it also adjusts the counts of groups in `queue`. */
void jobq__group_state_save(jobq__txn *txn, jobq__queue_state *queue, jobq__group_state *group);

/* Whether the group's own limits allow another job. */
bool jobq__group_has_room(const jobq__group_state *group);
/* Also sets base.has_jobs. Never lower a total, because SHORTFALL entries refer to earlier
 * values. */
void jobq__group_set_counts(jobq__group_state *group, int64_t arrived, int64_t taken);
/* Corrects the totals so that their difference is `count`, after the whole base lane was read. */
void jobq__group_recount(jobq__group_state *group, int64_t count);

/* Returns the group's name in a GROUP key, or in the key of the group's configured limit. */
jobq_slice jobq__key_group(jobq_slice key);

/* Returns the range to read for the `limit` RUNNABLE keys with the lowest turns. */
jobq_kv_range jobq__runnable_range(jobq__txn *txn, size_t limit);
jobq_slice jobq__runnable_key(jobq__txn *txn, int64_t turn, jobq_slice group);
jobq_slice jobq__runnable_key_group(jobq_slice key);

/* Direct access to the record, for rebuild.c. Decoding needs out->name, and returns false if the
 * record is unreadable. */
bool jobq__group_state_decode(jobq__txn *txn, jobq_slice value, const jobq__rule *rule,
                              jobq__group_state *out);
void jobq__group_state_put(jobq__txn *txn, jobq_slice key, const jobq__group_state *group);

#endif
