/* SPDX-License-Identifier: MIT
 *
 * Chooses which blocked job of a group to admit (make ready) next, when that depends on the jobs'
 * names, tags, arguments or priorities. fairness.c is the caller.
 *
 * A group's blocked jobs are divided into "lanes" by the limits that they match (lanes.h). The
 * candidates are the first few jobs of each lane. The first candidate that no limit holds back is
 * admitted, and those in the wrong lane are moved. In an ordered group, whose jobs run one after
 * another, only the very first can be admitted.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_CANDIDATES_H
#define JOBQ_ORCHESTRATION_LIMITS_CANDIDATES_H

#include "orchestration/limits/state.h"

typedef struct {
    const jobq_peeked_job *stored;
    jobq_peeked_job job;       /* the same, with the position and flags that it should have */
    jobq__lane *source, *lane; /* where it is, and where it belongs */
    bool is_admitted;          /* set by the caller */
} jobq__candidate;

typedef struct {
    /* Set by the caller: */
    jobq__queue_lanes *queue;
    jobq__group_state *group;
    uint8_t min_priority;
    int64_t demand, lookahead; /* how many jobs to read for admitting, and how many more */
    /* Private: */
    jobq__candidate *items; /* sorted */
    size_t count, next;
} jobq__candidates;

/* Reads the candidates of several groups, usually with one store call. */
void jobq__candidates_read(jobq__txn *txn, jobq__candidates *const *groups, size_t count);

/* Returns the job to admit next, or NULL. In the latter case, *is_unknown_out says whether a job
 * that was not read may be the one. */
jobq__candidate *jobq__candidates_next(jobq__candidates *self, bool *is_unknown_out);

/* Call after the round's last admission. Adds the moves to the commit, and records which lanes
 * still have jobs and what those wait for. Returns how many jobs and lanes were examined only to
 * move them, to put them into a wait list or to find them empty. */
int64_t jobq__candidates_finish(jobq__candidates *self);

/* Returns an admitted job that has not started to its place among the blocked jobs. Returns false
 * for a job that its ordered group has to wait for anyway. */
bool jobq__admission_revoke(jobq__txn *txn, const jobq_peeked_job *job);

#endif
