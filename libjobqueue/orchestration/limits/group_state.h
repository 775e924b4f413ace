/* SPDX-License-Identifier: MIT
 *
 * Loads and saves the counters behind the concurrency and rate limits of one group of jobs. A job
 * with a limit starts out "blocked". A "round" is one transaction that loads this state, admits
 * (makes ready) the jobs that the limits allow, and saves the state again.
 *
 * Suppose that each customer's jobs are a group with a concurrency of 2, and that "acme" has one
 * running job and five blocked ones. The queue's sorted key-value map then has:
 *
 *     GROUP, "acme"            its usage (1 of 2 slots), its 5 blocked jobs, and its turn, say 70
 *     RUNNABLE, 70, "acme"     an index entry, present while the group could start another job
 *
 * The group with the lowest turn is served next (stride.h), so a round reads only the start of
 * the index. The keys of an idle group are deleted.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_GROUP_STATE_H
#define JOBQ_ORCHESTRATION_LIMITS_GROUP_STATE_H

#include "orchestration/limits/queue_state.h"

typedef struct {
    jobq_slice name;
    jobq__usage usage; /* how much of the group's own limit is in use */

    /* The group's blocked jobs wait in a linked list of "lanes" (lanes.h), and all start in this
     * first one. If the job name Export has its own limit, for example, blocked exports move to
     * another lane so that they do not hold up the rest. */
    jobq__lane base;
    /* Running totals of the jobs that have entered the base lane, and of those known to have left
     * it. The difference is an upper bound of its size, because the store does not report the
     * deletion of blocked jobs. */
    int64_t arrived, taken;
    int64_t turn; /* the group's place in line */

    bool was_active;        /* the group had a GROUP key when it was loaded */
    int64_t runnable_turn;  /* the turn in its stored RUNNABLE key, or 0 if it has none */
    const char *unreadable; /* NULL, or which record could not be decoded, for error messages */
} jobq__group_state;

/* Adds the keys that loading needs to the transaction's next read, to save a round trip. */
void jobq__group_state_prefetch(jobq__txn *txn, jobq_slice name);
/* A group that is not stored loads as an idle one. */
jobq__group_state jobq__group_state_load(jobq__txn *txn, const jobq__queue_state *queue,
                                         jobq_slice name);
/* Writes the group's state and index entries, or deletes them if it has become idle. Call it at
 * most once per loaded group, because it also adjusts the counts of groups in `queue`. */
void jobq__group_state_save(jobq__txn *txn, jobq__queue_state *queue, jobq__group_state *group);

/* Whether the group's own limits allow another job. */
bool jobq__group_has_room(const jobq__group_state *group);
/* Sets both totals, and base.has_jobs from their difference. Never lower a total, because the
 * store's reports refer to earlier values. For example, a later round may learn "the lane was empty
 * when `arrived` was 10", and then raises `taken` to 10. */
void jobq__group_set_counts(jobq__group_state *group, int64_t arrived, int64_t taken);
/* Corrects the totals so that their difference is `count`, after the whole base lane was read. */
void jobq__group_recount(jobq__group_state *group, int64_t count);

/* Returns the group's name in a GROUP key, or in the key of the group's configured limit. */
jobq_slice jobq__key_group(jobq_slice key);

/* Returns the range to read for the `limit` RUNNABLE keys with the lowest turns. */
jobq_kv_range jobq__runnable_range(jobq__txn *txn, size_t limit);
/* Builds a group's RUNNABLE key. */
jobq_slice jobq__runnable_key(jobq__txn *txn, int64_t turn, jobq_slice group);
/* Returns the group's name in a RUNNABLE key. */
jobq_slice jobq__runnable_key_group(jobq_slice key);

/* Direct access to the record, for rebuild.c. Decoding needs out->name, and returns false if the
 * record is unreadable. */
bool jobq__group_state_decode(jobq__txn *txn, jobq_slice value, const jobq__rule *rule,
                              jobq__group_state *out);
void jobq__group_state_put(jobq__txn *txn, jobq_slice key, const jobq__group_state *group);

#endif
