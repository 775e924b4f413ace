/* SPDX-License-Identifier: MIT
 *
 * Turns a settlement into journal entries.
 */
#include "driver/mysql/settle.h"

/* A job that has ended (DONE or DEAD) gets an event, and flags of 0. Any other entry has only the
 * flags, and is not written if they are unchanged. */
static jobq_journal_entry journal_entry_for(const jobq_settlement *settlement,
                                            const mysql_journal_job *job, bool is_cancelled)
{
    jobq_journal_entry entry = {.new_admission = job->admission};

    if (settlement->op == JOBQ_OP_DONE)
        return (jobq_journal_entry){.event = JOBQ_JOB_EVENT_DONE,
                                    .data = settlement->stored_result};
    if (settlement->op == JOBQ_OP_DEAD)
        return (jobq_journal_entry){.event = JOBQ_JOB_EVENT_DEAD,
                                    .reason =
                                        is_cancelled ? JOBQ_REASON_CANCELLED : settlement->reason};

    /* A retry keeps ORDERED, so that no later job of its group overtakes it during the delay. */
    if (settlement->op == JOBQ_OP_RETRY)
        entry.new_admission &= JOBQ_ADMISSION_ORDERED;
    else if (settlement->op == JOBQ_OP_STARTED && job->admission)
        entry.new_admission |= JOBQ_ADMISSION_STARTED;
    return entry;
}

/* A job that moves to another group first frees its slot in the old one. */
void jobq__mysql_journal_settlement(mysql_store *store, const jobq_settlement *settlement,
                                    mysql_journal_job *job, bool is_cancelled,
                                    int64_t retry_delay_ms)
{
    const bool changes_group =
        (settlement->op == JOBQ_OP_BLOCK || has_new_payload(settlement)) && settlement->group.p;
    const bool needs_new_slot_now =
        settlement->op == JOBQ_OP_BLOCK || (settlement->op == JOBQ_OP_RETRY && retry_delay_ms == 0);

    if (changes_group) {
        jobq__mysql_journal_end_admission(store, job);
        job->group = settlement->group;
    }
    if (needs_new_slot_now)
        jobq__mysql_journal_available(store, job);
    else
        jobq__mysql_journal_change(store, job, journal_entry_for(settlement, job, is_cancelled));
}
