/* SPDX-License-Identifier: MIT
 *
 * Decides whether a queue is "served", which means that some worker takes jobs from it.
 */
#ifndef JOBQ_SERVER_SERVED_H
#define JOBQ_SERVER_SERVED_H

#include "server/request.h"
#include "server/snapshot.h"

/* Whether jobs have waited for over a minute without any sign of a worker. `jobqueue doctor` uses
 * the same rule. */
bool jobq__is_unserved(const jobq__queue_sample *queue);

/* Writes the field `served` for the queue `name`: true, false, or null if that is unknown. */
void jobq__write_served(jobq__json *json, const jobq__snapshot *snapshot, const char *name);

#endif
