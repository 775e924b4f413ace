/* SPDX-License-Identifier: MIT
 *
 * Keeps the history of all queues within one budget (rule N9).
 */
#ifndef JOBQ_CORE_METRICS_HISTORY_BUDGET_H
#define JOBQ_CORE_METRICS_HISTORY_BUDGET_H

#include "driver/common/common.h"

/* One process's knowledge of the budget. Zero-initialise it, and set `history_mb`. */
typedef struct {
    int64_t history_mb;   /* the option `history_size` */
    int64_t memory_limit; /* of the server, in bytes; 0 if it has none or it is unknown */
    int64_t check_at_ms;  /* a write from this time on is always followed by a check */
} jobq__history_budget;

int64_t jobq__history_budget_bytes(const jobq__history_budget *budget);

/* Call this after adding `added_bytes` to the history. Now and then, it checks the history's size
 * and evicts any excess. Returns 0 or an error code. */
int jobq__history_budget_enforce(jobq__history_budget *budget, jobq__store *store,
                                 int64_t added_bytes, int64_t now_ms);

#endif
