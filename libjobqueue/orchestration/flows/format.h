/* SPDX-License-Identifier: MIT
 *
 * Includes everything about the stored form of flows.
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
