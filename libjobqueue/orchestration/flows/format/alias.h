/* SPDX-License-Identifier: MIT
 *
 * Maps an alias to the generated id of its flow.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_FORMAT_ALIAS_H
#define JOBQ_ORCHESTRATION_FLOWS_FORMAT_ALIAS_H

#include "orchestration/flows/format/summary.h"

/* These read and write the mapping from an alias to the flow's generated id. */
jobq__record_state jobq__flow_alias_get(jobq__txn *txn, jobq_slice alias, jobq_slice *flow_out);
void jobq__flow_alias_put(jobq__txn *txn, jobq_slice alias, jobq_slice flow);
/* Deletes the flow's alias, unless a later flow has it. */
void jobq__flow_alias_release(jobq__txn *txn, const jobq__flow_summary *summary);

#endif
