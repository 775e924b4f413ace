/* SPDX-License-Identifier: MIT
 *
 * Reports failed rounds and set-aside inputs to `jobqueue doctor`.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_HEALTH_H
#define JOBQ_ORCHESTRATION_COORDINATOR_HEALTH_H

#include <jobqueue/inspect.h>

#include "driver/driver.h"

/* Calls `found` if the last round has failed, and for the first few set-aside inputs. An error in
 * reading the store is a finding too. Returns the number of findings. */
int jobq__coordinator_check(jobq__store *store, const char *queue,
                            void (*found)(void *user_data, const jobq_finding *finding),
                            void *user_data);

#endif
