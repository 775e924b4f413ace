/* SPDX-License-Identifier: MIT
 *
 * Chooses which blocked job of a group to admit (make ready) next, when that depends on the jobs'
 * names, tags, arguments or priorities. fairness.c is the caller.
 *
 * A group's blocked jobs are divided into "lanes" by the limits that they match (lanes.h). The
 * candidates are the first few jobs of each lane. The first candidate that no limit holds back is
 * admitted, and those in the wrong lane are moved. In an ordered group, whose jobs run one after
 * another, only the very first can be admitted.
 *
 * A group is a set of jobs that share limits, and a blocked job is one that waits for them. The
 * structs last for one "round", an iteration of the coordinator (coordinator/round.h).
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_CANDIDATES_H
#define JOBQ_ORCHESTRATION_LIMITS_CANDIDATES_H

#include "orchestration/limits/state.h"

typedef struct {
    const jobq_peeked_job *stored; /* the job as it was read */
    jobq_peeked_job job;           /* the same, with the position and flags that it should have */
    jobq__lane *source, *lane;     /* where it is, and where it belongs */
    bool is_admitted;              /* set by the caller */
} jobq__candidate;

/* The candidates of one group. */
typedef struct {
    /* Set by the caller: */
    jobq__queue_lanes *queue;
    jobq__group_state *group;
    uint8_t min_priority; /* jobs of a lower priority are held back */
    int64_t demand;       /* how many jobs the caller expects to admit */
    int64_t lookahead;    /* how many more to read, in case the first ones are held back */
    /* Private: */
    jobq__candidate *items; /* sorted */
    size_t count, next;
} jobq__candidates;

/* Reads the candidates of several groups, usually with one store call. */
void jobq__candidates_read(jobq__txn *txn, jobq__candidates *const *groups, size_t count);

/* Returns the job to admit next, or NULL. In the latter case, *is_unknown_out says whether a job
 * that was not read may be the one. */
jobq__candidate *jobq__candidates_next(jobq__candidates *self, bool *is_unknown_out);

/* Call after the round's last admission. Adds the moves to the commit, and updates which lanes
 * still have jobs and what those wait for. Returns a measure of the reading that led to no
 * admission: the jobs that were only moved, plus the lanes that were found empty or held back. The
 * caller sizes the next lookahead from it. */
int64_t jobq__candidates_finish(jobq__candidates *self);

/* Makes the commit block an admitted job again, at its old position. Returns false and does nothing
 * for a retry in an ordered group, because no other job of the group may run before it. */
bool jobq__admission_revoke(jobq__txn *txn, const jobq_peeked_job *job);

#endif
