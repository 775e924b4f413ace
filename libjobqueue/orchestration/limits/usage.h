/* SPDX-License-Identifier: MIT
 *
 * Counts how much of its limits a queue, group or selector is using. An admitted job uses:
 *
 * - a "slot" of the concurrency limit, until its attempt ends;
 * - a "permit" of the rate limit. At 5 jobs a minute there are 5 permits. Each returns a minute
 *   after its job starts, or at once if the job is withdrawn before it starts.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_USAGE_H
#define JOBQ_ORCHESTRATION_LIMITS_USAGE_H

#include "orchestration/limits/rules.h"

typedef struct {
    jobq__rule rule; /* the options that apply; not stored with the usage */

    /* The slots in use are the sum of these two. */
    int64_t admitted; /* jobs that are ready or reserved */
    int64_t retrying; /* failed jobs that keep their slot because their group must run in order */

    /* The permits in use are the sum of these two. */
    int64_t unstarted; /* admitted jobs that have a permit and have not started */
    int64_t started;   /* jobs that have started within the last period */

    /* When the `started` jobs started, as a log of sliding_log.h. */
    jobq_slice start_log;
    int64_t unlogged_starts; /* starts that this round has counted, but not logged yet */

    int64_t timer_at_ms; /* when the timer from jobq__usage_end_round fires; 0 if there is none */
    /* Corrupt counts are reset to 0. A job that was admitted before the reset would make them
     * negative when it ends, so with this flag they stop at 0. */
    bool may_undercount;
} jobq__usage;

/* ---- a round, in the order of the calls ------------------------------------------------------ */

/* Decodes a usage from all that remains of `in`. Permits that have returned by `now_ms` are no
 * longer counted. */
jobq__usage jobq__usage_decode(jobq__decoder *in, const jobq__rule *rule, int64_t now_ms);
/* Updates the counts after `count` jobs were admitted, have started or have ended. The store keeps
 * JOBQ_ADMISSION_* flags with each job, which say whether it has a slot or a permit. A job thus
 * gives back exactly what it took, even if the limits have changed meanwhile. */
void jobq__usage_change(jobq__usage *usage, uint8_t old_flags, uint8_t new_flags, int64_t count);
/* Adds this round's starts to start_log, and sets a timer for another round in two cases:
 * - Jobs are waiting (`has_waiting`) and no permit is free. It fires when the next one returns.
 * - No jobs are left. It fires when the last permit returns, so that the usage can be deleted.
 * `subject` identifies the timer. It is the name of a group, for example, or empty for the
 * queue. */
void jobq__usage_end_round(jobq__txn *txn, jobq__usage *usage, jobq_slice subject,
                           bool has_waiting);
/* Appends the usage to `out`. Nothing may follow it, because start_log is stored without a
 * length. */
void jobq__usage_encode(jobq__buf *out, const jobq__usage *usage);

/* ---- queries --------------------------------------------------------------------------------- */

/* Whether a slot or a permit is free. Each is true if there is no such limit. */
bool jobq__usage_has_slot(const jobq__usage *usage);
bool jobq__usage_has_permit(const jobq__usage *usage);
/* Returns how many more jobs may be admitted: 0 during a pause, and INT32_MAX without a limit. */
int64_t jobq__usage_room(const jobq__usage *usage);
/* Whether no slot and no permit is in use. */
bool jobq__usage_is_zero(const jobq__usage *usage);
/* Returns when the next permit becomes free. Call it only if none is free now. Returns 0 if the
 * time is not known yet, because the job that has that permit has not started. */
int64_t jobq__usage_next_permit_at(const jobq__usage *usage);

#endif
