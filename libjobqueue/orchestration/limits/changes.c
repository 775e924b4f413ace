/* SPDX-License-Identifier: MIT
 *
 * Tells workers that a queue's limit or pause has changed, so that they look again at the jobs
 * that wait for it. The notice is a message in the journal, the queue's event log. A worker
 * reads it in its next "round", a transaction (`txn`) that decides which waiting jobs may run
 * (admission.h).
 */
#include "orchestration/limits/changes.h"

#include "orchestration/coordinator/txn/timers.h"

/* Adds a message to the journal, so that the next round applies a changed limit. `group` is a name,
 * a prefix such as "customer-*", or empty. The first byte addresses the message to this module. */
void jobq__limits_announce_change(jobq__txn *txn, jobq_slice group)
{
    jobq__buf *message = jobq__txn_encoder(txn);

    jobq__buf_addc(message, JOBQ__OWNER_LIMITS);
    if (group.n > 0)
        jobq__buf_add(message, group.p, group.n);
    jobq__txn_append(txn, jobq__txn_sealed(txn));
}

/* Returns the group in a message from jobq__limits_announce_change, or a NULL slice if the entry is
 * something else. */
jobq_slice jobq__limits_announced_group(const jobq_journal_entry *entry)
{
    jobq__decoder in = jobq__decoder_of(entry->data);

    if (entry->kind != JOBQ_JOURNAL_MESSAGE || jobq__decode_byte(&in) != JOBQ__OWNER_LIMITS)
        return jobq__slice(NULL, 0);
    return jobq__decode_rest(&in);
}

/* Removes the pauses that have ended from `rules`, the queue's list of limits and pauses. If a
 * pause has an end in the future, requests a round for that time. */
void jobq__limits_expire_pauses(jobq__txn *txn, jobq__shared_rules *rules)
{
    const size_t count = rules->count;
    size_t kept = 0;

    for (size_t i = 0; i < count; i++) {
        const int64_t until_ms = rules->items[i].rule.paused_until_ms;

        if (jobq__rule_has_ended(txn, &rules->items[i].rule))
            jobq__limits_announce_change(txn, jobq__rule_group(txn, &rules->items[i]));
        else
            rules->items[kept++] = rules->items[i];
        if (until_ms > txn->now_ms && until_ms < JOBQ__UNTIL_RESUMED)
            jobq__txn_wake_by(txn, until_ms);
    }
    rules->count = kept;
    if (kept < count)
        jobq__shared_rules_save(txn, rules);
}
