/* SPDX-License-Identifier: MIT
 *
 * Prevents a flow with the option `id` from being created twice.
 */
#ifndef JOBQ_API_FLOWS_ALIAS_H
#define JOBQ_API_FLOWS_ALIAS_H

#include "core/queue.h"
#include "orchestration/flows/format.h"

typedef struct {
    char name[JOBQ_ID_SIZE]; /* the option `id`, or "" */
    bool is_idempotent;
    char *flow_id; /* the new flow's id; for a duplicate, it is overwritten with the earlier one */
    bool is_duplicate; /* with `idempotent`, the alias was taken, so nothing is stored */
} jobq__flow_alias;

/* Looks the alias up without taking it. If it belongs to a flow that has not expired, this either
 * sets is_duplicate or fails `txn`. */
void jobq__flow_alias_check(jobq__flow_alias *alias, jobq__txn *txn);

/* Atomically takes the alias and commits `flow_writes`, the transaction that creates the flow. For
 * a duplicate, it does neither. */
int jobq__flow_alias_commit(jobq__flow_alias *alias, jobq_queue *queue, jobq__txn *flow_writes);

#endif
