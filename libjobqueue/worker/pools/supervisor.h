/* SPDX-License-Identifier: MIT
 *
 * The supervisor of several pools (rules W5 to W8). It starts each pool's master as a successor
 * (master/rolling.h), so it receives the same reports and passes signals on in the same way.
 *
 * The supervisor never loads new code, and knows only the names of the pools. Each process that it
 * starts reads the configuration itself, and sends the names in it before its first report.
 */
#ifndef JOBQ_WORKER_POOLS_SUPERVISOR_H
#define JOBQ_WORKER_POOLS_SUPERVISOR_H

#include "worker/master/rolling.h"

enum { JOBQ__POOLS_MAX = 64, JOBQ__POOL_NAME_SIZE = 65 };

/* Follows a report whose flags are JOBQ__REPORT_POOLS. Unused entries are empty. */
typedef struct {
    char names[JOBQ__POOLS_MAX][JOBQ__POOL_NAME_SIZE];
} jobq__pool_list;

/* Runs the pools until all have ended. Returns 0 and the exit code, or an error code. */
int jobq__supervisor_run(const jobq__pool_list *list, int *code_out);

#endif
