/* SPDX-License-Identifier: MIT
 *
 * Tells `jobqueue doctor` about failures of a queue's coordinator, the code that applies its
 * limits, schedules and flows.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_HEALTH_H
#define JOBQ_ORCHESTRATION_COORDINATOR_HEALTH_H

#include <jobqueue/inspect.h>

#include "driver/driver.h"

/* Calls `found` if the coordinator's last run has failed, and for the first few timers and events
 * that it could not process (txn/aside.h). An error in reading the store is a finding too. Returns
 * the number of findings. */
int jobq__coordinator_check(jobq__store *store, const char *queue,
                            void (*found)(void *user_data, const jobq_finding *finding),
                            void *user_data);

#endif
