/* SPDX-License-Identifier: MIT
 *
 * Reads the events of flows from a round's journal entries.
 */
#ifndef JOBQ_ORCHESTRATION_FLOWS_JOURNAL_H
#define JOBQ_ORCHESTRATION_FLOWS_JOURNAL_H

#include "orchestration/flows/updater.h"

typedef struct jobq__pending_flow_event {
    struct jobq__pending_flow_event *next;
    jobq__flow_event event;
    /* NULL unless this queue is the flow's home and must apply the event. */
    jobq__loaded_flow *flow;
} jobq__pending_flow_event;

/* Keeps a round's transaction small. One entry can contain many events, so a round has a maximum
 * number of events and of bytes.
 *
 * Returns how many of the `count` entries fit, from the first on. The first is taken whatever its
 * size. If the entries exceed a maximum, *is_full_out is set to true, so that the caller knows that
 * more work may remain. It is never set to false. */
size_t jobq__flows_limit_entries(const jobq_journal_entry *entries, size_t count,
                                 bool *is_full_out);

/* Returns the events of the round's entries, in order, as a list that the transaction owns. Adds
 * their flows to updater->flows, for the caller to load. */
jobq__pending_flow_event *jobq__flows_collect_events(jobq__flow_updater *updater,
                                                     const jobq__round *round);

#endif
