/* SPDX-License-Identifier: MIT
 *
 * Validates the arguments that define a schedule.
 */
#ifndef JOBQ_API_SCHEDULES_MANAGE_H
#define JOBQ_API_SCHEDULES_MANAGE_H

#include "core/queue.h"
#include "orchestration/schedules/schedule.h"

/* Validates the arguments of jobq_queue_schedule and builds the definition, which borrows from
 * them. Returns 0 or an error code. */
int jobq__schedule_prepare(const jobq_queue *queue, jobq_slice name, jobq_message *message,
                           const jobq_conf *conf, jobq__schedule *schedule_out);

#endif
