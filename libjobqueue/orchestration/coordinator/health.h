/* SPDX-License-Identifier: MIT
 *
 * Tells `doctor` what the coordinator of a queue has been unable to do.
 */
#ifndef JOBQ_ORCHESTRATION_COORDINATOR_HEALTH_H
#define JOBQ_ORCHESTRATION_COORDINATOR_HEALTH_H

#include <jobqueue/inspect.h>

#include "driver/driver.h"

/* Calls `found` for the error of the queue's last round, and for the first few items that are set
 * aside (txn/aside.h). Returns the number of findings. A read that fails is one of them. */
int jobq__coordinator_check(jobq__store *store, const char *queue,
                            void (*found)(void *user_data, const jobq_finding *finding),
                            void *user_data);

#endif
