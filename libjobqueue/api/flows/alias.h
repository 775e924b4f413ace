/* SPDX-License-Identifier: MIT
 *
 * Prevents a flow (a chain, batch or graph of jobs) from being created twice.
 *
 * With the option `id`, the application gives a flow a unique name, such as "import-42". The name
 * is stored as an "alias": a key whose value is the flow's generated id. A second flow with that
 * alias fails with JOBQ_EEXISTS. With the option `idempotent`, it is instead a "duplicate": nothing
 * is stored, and the application gets the first flow's id.
 */
#ifndef JOBQ_API_FLOWS_ALIAS_H
#define JOBQ_API_FLOWS_ALIAS_H

#include "core/queue.h"
#include "orchestration/flows/format.h"

typedef struct {
    char name[JOBQ_ID_SIZE]; /* the option `id`, or "" */
    bool is_idempotent;
    char *flow_id; /* the new flow's id; for a duplicate, it is overwritten with the earlier one */
    bool is_duplicate; /* set by the functions below */
} jobq__flow_alias;

/* Looks the alias up without taking it. If it belongs to a flow that has not expired, this either
 * sets is_duplicate or records an error in the transaction `txn`. */
void jobq__flow_alias_check(jobq__flow_alias *alias, jobq__txn *txn);

/* Atomically takes the alias and commits `flow_writes`, the transaction that creates the flow. For
 * a duplicate, it does neither. Returns 0 or an error code. */
int jobq__flow_alias_commit(jobq__flow_alias *alias, jobq_queue *queue, jobq__txn *flow_writes);

#endif
