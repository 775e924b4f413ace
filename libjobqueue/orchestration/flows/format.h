/* SPDX-License-Identifier: MIT
 *
 * How flows (chains, batches and graphs) are stored. See also doc/internals/flows.md.
 *
 * The jobs of a flow are its "members". Every queue has a key-value map in the store. A flow's
 * records are in the map of its "home" queue, the queue of its first member. This header
 * includes them all:
 *
 *     summary.h    the flow's state and counters
 *     node.h       the members that wait for others, and their dependencies
 *     result.h     the members' return values
 *     outline.h    the list of members, for display
 *     alias.h      the id that the application has chosen for the flow
 *     event.h      the messages that change a flow, such as "member 3 is done"
 *     ids.h        the ids of flows and members
 *     keys.h       the keys of the records
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_FORMAT_H
#define JOBQ_ORCHESTRATION_FLOWS_FORMAT_H

#include "orchestration/flows/format/alias.h"
#include "orchestration/flows/format/event.h"
#include "orchestration/flows/format/ids.h"
#include "orchestration/flows/format/keys.h"
#include "orchestration/flows/format/node.h"
#include "orchestration/flows/format/outline.h"
#include "orchestration/flows/format/result.h"
#include "orchestration/flows/format/summary.h"

#endif
