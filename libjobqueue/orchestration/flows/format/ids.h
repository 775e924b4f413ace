/* SPDX-License-Identifier: MIT
 *
 * The ids of a flow and of its members. A member's job id is derived from its index.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_FORMAT_IDS_H
#define JOBQ_ORCHESTRATION_FLOWS_FORMAT_IDS_H

#include <jobqueue/flow.h>

#include "config/validate.h"
#include "orchestration/coordinator/txn/txn.h"

/* Indexes have three ranges. The producer numbers its members from 0. A running member may add
 * more members while the producer is still storing its own, so added members have a separate
 * range. The last range is for callbacks such as `catch`, which also run as jobs. */
#define JOBQ__FIRST_ADDED_INDEX INT64_C(0x80000000)
#define JOBQ__FIRST_CALLBACK_INDEX INT64_C(0xfffffff0)
#define JOBQ__MAX_MEMBERS JOBQ__FIRST_ADDED_INDEX /* in either of the first two ranges */

/* The longest queue name that a flow's records may contain. */
enum { JOBQ__FLOW_MAX_QUEUE_BYTES = sizeof(((jobq_flow_status *)NULL)->queue) - 1 };

/* A flow's id is a fixed prefix and a UUID. */
enum { JOBQ__FLOW_PREFIX_LENGTH = sizeof(JOBQ__FLOW_ID_PREFIX) - 1 };

static inline const char *jobq__flow_uuid(jobq_slice flow)
{
    return (const char *)flow.p + JOBQ__FLOW_PREFIX_LENGTH;
}

/* Generates a flow id, which contains the current time and a hash of the home queue's name. */
void jobq__flow_id_new(jobq_slice home, char out[JOBQ_FLOW_ID_SIZE]);
/* Returns the time at which the id was generated. */
int64_t jobq__flow_id_time_ms(jobq_slice flow);
/* Whether `queue` may be the flow's home. The id contains only a hash of that queue's name. */
bool jobq__flow_may_be_in(jobq_slice flow, jobq_slice queue);

enum { JOBQ__MEMBER_ID_SIZE = 37 };
/* Derives the job id of the member `index`, which runs in `queue`. */
void jobq__member_id(jobq_slice flow, int64_t index, jobq_slice queue,
                     char out[JOBQ__MEMBER_ID_SIZE]);
/* The inverse. Returns -1 if the ids are malformed or do not belong together. */
int64_t jobq__member_index(jobq_slice flow, jobq_slice job_id);

/* The application may give a member a label, such as "resize". This returns the default label:
 * "7" for the producer's member 7, or "#0" for the first added member. */
jobq_slice jobq__member_default_label(jobq__txn *txn, int64_t index);

#endif
