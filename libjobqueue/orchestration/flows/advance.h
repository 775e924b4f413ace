/* SPDX-License-Identifier: MIT
 *
 * The part of a round that advances flows.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_ADVANCE_H
#define JOBQ_ORCHESTRATION_FLOWS_ADVANCE_H

#include "orchestration/coordinator/txn/outbox.h"
#include "orchestration/flows/updater.h"

/* A member that is done, and whose event is probably in the journal. */
typedef struct {
    char flow[JOBQ_FLOW_ID_SIZE]; /* "" = none */
    int64_t index;
} jobq__done_member;

/* Fills *out if `job` is a member of a flow whose home is the job's own queue. */
void jobq__flows_note_done_member(const jobq_record *job, jobq__arena *arena,
                                  jobq__done_member *out);

/* Requests the keys that the member's event needs, so that the read which takes the claim returns
 * them. The round is correct without this, and if another round has handled the event. */
void jobq__flows_prefetch(jobq__txn *txn, const jobq__done_member *member);

/* Keeps a round's transaction small. One entry can contain many events, so a round has a maximum
 * number of events and of bytes.
 *
 * Returns how many of the `count` entries fit, from the first on. The first is taken whatever its
 * size. If the entries exceed a maximum, *is_full_out is set to true, so that the caller knows that
 * more work may remain. It is never set to false. */
size_t jobq__flows_limit_entries(const jobq_journal_entry *entries, size_t count,
                                 bool *is_full_out);

/* Handles the round's entries and timers that concern flows: counts the jobs that have ended, and
 * pushes the jobs and callbacks that waited for them.
 *
 * Events for other queues go into `outbox`, and a problem to log into `warning`. Returns the number
 * of parents that were woken.
 *
 * Call it before firing the round's schedules. A transaction can push only a limited number of
 * jobs, and the flows may need half of that number. */
size_t jobq__flows_run(const jobq__round *round, jobq__outbox *outbox, char *warning, size_t size);

#endif
