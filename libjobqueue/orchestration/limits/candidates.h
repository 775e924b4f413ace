/* SPDX-License-Identifier: MIT
 *
 * Chooses which of a group's blocked jobs may run next, when selectors or priorities hold back only
 * some of them. The candidates are the first few jobs of each lane. The structs last for one round.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_CANDIDATES_H
#define JOBQ_ORCHESTRATION_LIMITS_CANDIDATES_H

#include "orchestration/limits/state.h"

/* A blocked job that has been read from the store. */
typedef struct {
    const jobq_peeked_job *stored; /* the job as it was read */
    jobq_peeked_job job;           /* a copy, with any changes to its sort order and flags */
    jobq__lane *source, *lane;     /* the lane that it is in, and the one for its limits */
    bool is_admitted;              /* set by the caller */
} jobq__candidate;

/* The candidates of one group. */
typedef struct {
    /* Set by the caller: */
    jobq__queue_lanes *queue; /* the queue's limits and their usage */
    jobq__group_state *group;
    uint8_t min_priority; /* jobs of a lower priority are held back */
    int64_t demand;       /* how many jobs the caller expects to admit */
    int64_t lookahead;    /* how many more to read, in case the first ones are held back */

    /* Private: */
    jobq__candidate *items; /* of all lanes, in the order of admission */
    size_t count, next;     /* the items before `next` were admitted or passed over */
} jobq__candidates;

/* Step 1: reads the candidates of several groups, usually with one store call. */
void jobq__candidates_read(jobq__txn *txn, jobq__candidates *const *groups, size_t count);

/* Step 2, repeated: returns the first candidate that may start. To take it, the caller sets its
 * is_admitted.
 *
 * Returns NULL if no job may start, or if too few jobs were read to tell which one is next.
 * *is_unknown_out is true only in the second case. */
jobq__candidate *jobq__candidates_next(jobq__candidates *self, bool *is_unknown_out);

/* Step 3: moves the candidates that belong in another lane. Also records which lanes still have
 * jobs, and what those wait for.
 *
 * Returns how much was read in vain: the number of jobs that were only moved, plus the number of
 * lanes that turned out to be empty or held back. The higher it is, the larger the caller makes the
 * next `lookahead`. */
int64_t jobq__candidates_finish(jobq__candidates *self);

#endif
