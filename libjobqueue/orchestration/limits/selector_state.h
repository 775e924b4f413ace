/* SPDX-License-Identifier: MIT
 *
 * The selectors' part of a queue's state: their usages, and which wait lists exist.
 */
#ifndef JOBQ_ORCHESTRATION_LIMITS_SELECTOR_STATE_H
#define JOBQ_ORCHESTRATION_LIMITS_SELECTOR_STATE_H

#include "orchestration/limits/usage.h"
#include "orchestration/limits/wait_list.h"

/* A selector's limit and how much of it is in use, such as 1 of 2 exports. */
typedef struct jobq__selector_usage {
    struct jobq__selector_usage *next;
    jobq_slice id;
    jobq__usage usage;
} jobq__selector_usage;

/* The usages and wait lists of one queue. Set `txn` and `rules` before calling any function. */
typedef struct {
    jobq__txn *txn;
    const jobq__shared_rules *rules;
    jobq__selector_usage *usages;
    jobq__wait_list *lists;
} jobq__queue_lanes;

/* Loads the usages and the wait lists' conditions from the queue's stored record. */
void jobq__queue_lanes_decode(jobq__queue_lanes *queue, jobq__decoder *in);
/* Records this round's job starts for the rate limits, and sets timers for when those limits allow
 * more. Returns whether any selector's limit is in use. */
bool jobq__queue_lanes_end_round(jobq__queue_lanes *queue);
/* Returns the bytes that jobq__queue_lanes_decode reads. End the round first. */
jobq_slice jobq__queue_lanes_encode(const jobq__queue_lanes *queue);

jobq__usage jobq__selector_usage_get(jobq__queue_lanes *queue, jobq_slice id);
/* Calls jobq__usage_change for each selector. */
void jobq__selectors_change_usage(jobq__queue_lanes *queue, jobq_slice selectors, uint8_t old_flags,
                                  uint8_t new_flags, int64_t count);
/* Returns how many more jobs all of the selectors allow, or INT32_MAX if none has a limit or
 * pause. */
int64_t jobq__selectors_room(jobq__queue_lanes *queue, jobq_slice selectors);
bool jobq__selectors_have_rate(jobq__queue_lanes *queue, jobq_slice selectors);

/* Notes that a lane waits for the condition, and whether it has a stored key in that wait list. */
void jobq__wait_list_register(jobq__queue_lanes *queue, jobq__condition condition, bool has_key);
/* Whether the selectors allow another job, and the priority is at least `min_priority`. */
bool jobq__condition_holds(jobq__queue_lanes *queue, jobq__condition condition,
                           uint8_t min_priority);
/* Whether a lane in any wait list could have a job admitted. The lists must be up to date
 * (jobq__lanes_update_keys). */
bool jobq__wait_lists_are_runnable(jobq__queue_lanes *queue, uint8_t min_priority);

#endif
