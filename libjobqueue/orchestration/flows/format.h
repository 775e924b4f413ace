/* SPDX-License-Identifier: MIT
 *
 * Includes everything about the stored form of flows.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_FORMAT_H
#define JOBQ_ORCHESTRATION_FLOWS_FORMAT_H

#include "orchestration/flows/format/event.h"
#include "orchestration/flows/format/ids.h"
#include "orchestration/flows/format/keys.h"
#include "orchestration/flows/format/member.h"
#include "orchestration/flows/format/summary.h"

#endif
