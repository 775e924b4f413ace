/* SPDX-License-Identifier: MIT
 *
 * Builds the keys of a flow's records, in the transaction's memory.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_FORMAT_KEYS_H
#define JOBQ_ORCHESTRATION_FLOWS_FORMAT_KEYS_H

#include "orchestration/flows/format/ids.h"

/* The key of the summary. These keys sort from the newest flow to the oldest. */
jobq_slice jobq__flow_summary_key(jobq__txn *txn, jobq_slice flow);
/* The inverse. Returns false if no flow has that key. */
bool jobq__flow_id_of_summary_key(jobq_slice key, char out[JOBQ_FLOW_ID_SIZE]);
/* The key whose value tells `jobqueue doctor` which record of the flow is damaged. An absent `flow`
 * gives the common prefix of these keys. */
jobq_slice jobq__flow_damage_key(jobq__txn *txn, jobq_slice flow);

/* A marker that exists while the flow is unfinished or unreadable, so that `doctor` need not
 * read all summaries. These keys sort from the oldest flow to the newest. */
jobq_slice jobq__flow_unfinished_key(jobq__txn *txn, jobq_slice flow);

/* All other keys of a flow start with this prefix. */
jobq_slice jobq__flow_data_prefix(jobq__txn *txn, jobq_slice flow);

/* One of these bytes follows the prefix. If the record is about one member, that member's index, id
 * or label comes last. The functions below build and describe these keys, in the same order. */
enum {
    JOBQ__DATA_NODE = 'n',
    JOBQ__DATA_UNMET_DEPENDENCIES = 'u',
    JOBQ__DATA_DEAD_JOB = 'd',
    JOBQ__DATA_CHILD_FAILURE = 'e',
    JOBQ__DATA_RESULT = 'r',
    JOBQ__DATA_OUTLINE = 'o'
};

jobq_slice jobq__member_node_key(jobq__txn *txn, jobq_slice flow, int64_t index);
/* The number of members for which the member `index` still waits. */
jobq_slice jobq__member_unmet_key(jobq__txn *txn, jobq_slice flow, int64_t index);

/* A marker that exists while a job is dead. Its value is "c" if the summary counts the job in
 * `cancelled`, and otherwise empty. An absent `job_id` gives the common prefix of these keys. */
jobq_slice jobq__member_dead_key(jobq__txn *txn, jobq_slice flow, jobq_slice job_id);
/* A failed member's error. It is kept only if the flow has a parent. */
jobq_slice jobq__member_failure_key(jobq__txn *txn, jobq_slice flow, int64_t index);

/* A member's result. It is stored under the application's label for the member, such as "resize".
 * If `custom_label` is absent, the label is derived from `index`. */
jobq_slice jobq__member_result_key(jobq__txn *txn, jobq_slice flow, jobq_slice custom_label,
                                   int64_t index);

/* The page of the outline that has the member `index`. */
jobq_slice jobq__outline_key(jobq__txn *txn, jobq_slice flow, int64_t index);
enum { JOBQ__OUTLINE_PAGE = 64 }; /* members per page */

#endif
