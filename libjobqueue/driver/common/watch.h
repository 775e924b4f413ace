/* SPDX-License-Identifier: MIT
 *
 * Fills in the output of a jobq_watch. A driver calls jobq__watch_clear, and then
 * jobq__watch_report for each queue in which it finds work.
 */
#ifndef JOBQ_DRIVER_WATCH_H
#define JOBQ_DRIVER_WATCH_H

#include "driver/common/common.h"

/* Work that is due this soon counts already, so that a busy worker can set a timer for it. */
enum { JOBQ__WATCH_AHEAD_MS = 1000 };

/* Returns the queue's index, or watch->count if it is not watched. */
size_t jobq__watch_find(const jobq_watch *watch, jobq_slice queue);
void jobq__watch_clear(jobq_watch *watch);
/* Reports work that is due in `due_in_ms`, and that another process has claimed for another
 * `claimed_ms`. Both may be negative. A queue that is not watched is ignored. */
void jobq__watch_report(jobq_watch *watch, jobq_slice queue, int64_t due_in_ms, int64_t claimed_ms);

#endif
