/* SPDX-License-Identifier: MIT
 *
 * Tells rounds, through a journal message, that a rule has changed.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_CHANGES_H
#define JOBQ_ORCHESTRATION_LIMITS_CHANGES_H

#include "orchestration/limits/rules.h"

/* Makes the next round apply a changed limit to the jobs that are waiting. `group` says whose limit
 * it is: that of one group ("customer-7") or of many ("customer-*"). It is empty for a limit on
 * anything else, such as the queue or a tag. */
void jobq__limits_announce_change(jobq__txn *txn, jobq_slice group);

/* Returns the group in a message from jobq__limits_announce_change, or a NULL slice if the entry is
 * something else. */
jobq_slice jobq__limits_announced_group(const jobq_journal_entry *entry);

/* Removes the pauses that have ended from `rules`. If a pause has an end in the future, requests a
 * round for that time. */
void jobq__limits_expire_pauses(jobq__txn *txn, jobq__shared_rules *rules);

#endif
