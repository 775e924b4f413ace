/* SPDX-License-Identifier: MIT
 *
 * An alias is an id that the application has chosen for a flow (a chain, batch or graph), such
 * as "import-42". These functions store its mapping to the generated id.
 *
 * `flow` is a flow's id, and `txn` is a transaction on the key-value map that holds its records.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_FORMAT_ALIAS_H
#define JOBQ_ORCHESTRATION_FLOWS_FORMAT_ALIAS_H

#include "orchestration/flows/format/summary.h"

/* The result says whether the mapping is absent, readable or damaged. */
jobq__record_state jobq__flow_alias_get(jobq__txn *txn, jobq_slice alias, jobq_slice *flow_out);
void jobq__flow_alias_put(jobq__txn *txn, jobq_slice alias, jobq_slice flow);
/* Deletes the flow's alias, unless a later flow has it. */
void jobq__flow_alias_release(jobq__txn *txn, const jobq__flow_summary *summary);

#endif
