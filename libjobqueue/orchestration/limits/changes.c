/* SPDX-License-Identifier: MIT */
#include "orchestration/limits/changes.h"

#include "orchestration/coordinator/txn/timers.h"

void jobq__limits_announce_change(jobq__txn *txn, jobq_slice group)
{
    jobq__buf *message = jobq__txn_encoder(txn);

    jobq__buf_addc(message, JOBQ__OWNER_LIMITS);
    if (group.n > 0)
        jobq__buf_add(message, group.p, group.n);
    jobq__txn_append(txn, jobq__txn_sealed(txn));
}

jobq_slice jobq__limits_announced_group(const jobq_journal_entry *entry)
{
    jobq__decoder in = jobq__decoder_of(entry->data);

    if (entry->kind != JOBQ_JOURNAL_MESSAGE || jobq__decode_byte(&in) != JOBQ__OWNER_LIMITS)
        return jobq__slice(NULL, 0);
    return jobq__decode_rest(&in);
}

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
