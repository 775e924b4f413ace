/* SPDX-License-Identifier: MIT
 *
 * The lanes of a group, which keep jobs whose limit is full from holding up the others.
 *
 * Suppose that at most 2 Export jobs may run at once, and that jobs are grouped by customer.
 * Alice's mails can pass her exports:
 *
 *     group   lane       jobs             condition (what the lane waits for)
 *     alice   (base)     Mail, Mail       none
 *     alice   {Export}   Export, Export   room in the limit of Export
 *     bob     {Export}   Export           room in the limit of Export
 *
 * The lanes are stored in their group's record. A lane with a condition also has a key in that
 * condition's wait list, so that the next export can be found without reading every group.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_LANES_H
#define JOBQ_ORCHESTRATION_LIMITS_LANES_H

#include "orchestration/limits/selector_state.h"

#define JOBQ__MAX_TURN (INT64_MAX / 2)

typedef struct jobq__lane {
    struct jobq__lane *next;
    jobq_slice selectors; /* empty for the base lane */
    bool has_jobs;        /* false if the lane is known to be empty; it is then not stored */
    /* The group's turn when the lane began to wait, or 0 before that. The lane keeps it, because
     * each of Alice's mails would otherwise send her exports to the back of their wait list. */
    int64_t turn;
    jobq_slice key;                   /* the lane's stored key in a wait list, or a NULL slice */
    jobq__condition stored_condition; /* what the lane waited for at the end of the last round */

    /* The remaining fields last for one round. */

    /* What the lane waits for now. Each round works this out again, because a more urgent job may
     * have arrived. Until its jobs are read, the lane waits only for its own selectors. */
    jobq__condition condition;
    const jobq_peek_range *peeked; /* its first jobs, if this round has read them */
    int64_t admitting;             /* jobs that this round makes ready */
} jobq__lane;

/* Initializes a lane without jobs. */
void jobq__lane_init(jobq__lane *lane, jobq_slice selectors);
/* These read and write the lanes in a group's stored record. In memory, they are a linked list that
 * starts with the base lane. Decoding initializes `base`. */
void jobq__lanes_decode(jobq__txn *txn, jobq__decoder *in, jobq_slice group, jobq__lane *base);
void jobq__lanes_encode(jobq__buf *out, const jobq__lane *base);
/* Finds a lane, or adds one without jobs. After an error, returns the base lane. */
jobq__lane *jobq__lane_get(jobq__txn *txn, jobq__lane *base, jobq_slice selectors);
/* Whether the lane waits for a selector's limit or for more urgent jobs, and so belongs in a wait
 * list. Alice's mails do neither. A round finds them in the runnable index. */
bool jobq__lane_is_conditional(const jobq__lane *lane);
/* Puts a group's lanes into the wait lists for their current conditions. While the group's own
 * limits are full, its lanes are in no list. */
void jobq__lanes_update_keys(jobq__queue_lanes *queue, jobq__lane *base, jobq_slice group,
                             int64_t group_turn, bool group_has_room);

#endif
