/* SPDX-License-Identifier: MIT
 *
 * Creates the memory that the processes of a pool share.
 */
#ifndef JOBQ_WORKER_MASTER_SHARED_MEMORY_H
#define JOBQ_WORKER_MASTER_SHARED_MEMORY_H

#include "worker/common/worker_state.h"

int jobq__pool_memory_create(jobq_worker *worker);

#endif
