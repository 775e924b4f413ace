/* SPDX-License-Identifier: MIT
 *
 * The last step of a round of the coordinator: delivering its messages to other queues.
 */
#ifndef JOBQ_CORE_COORDINATOR_DELIVERY_H
#define JOBQ_CORE_COORDINATOR_DELIVERY_H

#include "core/coordinator/round.h"
#include "core/txn/outbox.h"

/* After the commit: delivers the messages and runs the rounds of their destinations, which may have
 * no worker. Updates the output in `round`. Whatever fails is repeated by a later round. */
void jobq__outbox_deliver(jobq__outbox *outbox, jobq__round_params *round);

#endif
