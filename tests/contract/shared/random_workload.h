/* SPDX-License-Identifier: MIT
 *
 * Runs random operations, drains the store, and checks that no jobs, unique keys or capacity were
 * leaked.
 */
#ifndef JOBQ_TESTS_RANDOM_WORKLOAD_H
#define JOBQ_TESTS_RANDOM_WORKLOAD_H

#include "contract/shared/contract.h"

void test_random_workload_leaks_nothing(void **state);
/* Runs `steps` random operations on the current store, then drains it. */
void run_random_workload(int steps);

#endif
