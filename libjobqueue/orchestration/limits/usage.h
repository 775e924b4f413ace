/* SPDX-License-Identifier: MIT
 *
 * Counts how much of its limits a group, a job name, a tag or a whole queue is using.
 *
 * To admit a blocked job is to make it ready. From then until its attempt ends, the job occupies a
 * slot of the concurrency limit. Under a rate limit it also takes one of `rate` permits. The permit
 * returns one period after the job starts, or at once if the job does not start. No period can
 * therefore contain more than `rate` starts.
 *
 * The counts follow the JOBQ_ADMISSION_* flags that the store keeps with each job, so they stay
 * right when the limits change. They are updated in each iteration ("round") of the coordinator.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_USAGE_H
#define JOBQ_ORCHESTRATION_LIMITS_USAGE_H

#include "orchestration/limits/rules.h"

typedef struct {
    jobq__rule rule;     /* the options that apply; not stored with the usage */
    int64_t admitted;    /* jobs that are ready or reserved */
    int64_t retrying;    /* jobs of an ordered group that keep their slot until their retry */
    int64_t unstarted;   /* admitted jobs that have a permit and have not started */
    int64_t started;     /* permits of started jobs that have not returned yet */
    jobq_slice starts;   /* those starts as encoded pairs of time and count, oldest first */
    int64_t new_starts;  /* the part of `started` that is not in `starts` yet */
    int64_t timer_at_ms; /* the timer that was set for this group or queue, or 0 */
    /* The counts may have been reset after damage. Jobs that they do not include may then end, so
     * they are kept from falling below 0. */
    bool is_rebuilt;
} jobq__usage;

/* Consumes the rest of `in`, and drops the starts whose permits have returned by `now_ms`. */
jobq__usage jobq__usage_decode(jobq__decoder *in, const jobq__rule *rule, int64_t now_ms);
/* Must be the last part of a value. Call jobq__usage_end_round first. */
void jobq__usage_encode(jobq__buf *out, const jobq__usage *usage);

/* Records that the JOBQ_ADMISSION_* flags of `count` jobs have changed. */
void jobq__usage_change(jobq__usage *usage, uint8_t old_flags, uint8_t new_flags, int64_t count);

bool jobq__usage_has_slot(const jobq__usage *usage);
bool jobq__usage_has_permit(const jobq__usage *usage);
/* Returns how many more jobs may be admitted: 0 during a pause, and INT32_MAX without a limit. */
int64_t jobq__usage_room(const jobq__usage *usage);
bool jobq__usage_is_zero(const jobq__usage *usage);
/* For a usage without a free permit: returns when it will have one, or 0 if that depends on when
 * the admitted jobs start. */
int64_t jobq__usage_next_permit_at(const jobq__usage *usage);

/* Adds the new starts to `starts`. Then sets a timer if the passing of time alone will let a
 * blocked job start, or will make the usage zero. `subject` identifies the timer, and is the name
 * of a group, for example, or empty for the queue. `has_waiting` says whether blocked jobs
 * exist. */
void jobq__usage_end_round(jobq__txn *txn, jobq__usage *usage, jobq_slice subject,
                           bool has_waiting);

#endif
