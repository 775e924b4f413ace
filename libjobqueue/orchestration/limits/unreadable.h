/* SPDX-License-Identifier: MIT
 *
 * Keeps one unreadable record from stopping the whole queue.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_UNREADABLE_H
#define JOBQ_ORCHESTRATION_LIMITS_UNREADABLE_H

#include "orchestration/limits/loaded_groups.h"

/* A journal entry updates the counts of both the queue and a group. If only the group is
 * unreadable, the entry is postponed after the queue has counted it. This value in the entry's
 * `reason`, a field that it no longer needs, keeps the retry from counting it there again. */
enum { JOBQ__ALREADY_APPLIED_TO_QUEUE = 0xff };

/* Sets aside the round's inputs that need an unreadable record. */
void jobq__limits_set_aside_inputs(const jobq__round *round, const jobq__queue_state *queue,
                                   const jobq__loaded_groups *groups);

/* Makes later rounds return to a group (or the queue, for "") whose record is unreadable. It sets a
 * timer that is due at once, and is then set aside and retried until the record can be read. */
void jobq__limits_examine_later(jobq__txn *txn, jobq_slice group);

#endif
