/* SPDX-License-Identifier: MIT
 *
 * Declares the tests in redis_holds.c, which run on both a single Redis server and a Cluster.
 */
#ifndef JOBQ_TESTS_REDIS_HOLDS_H
#define JOBQ_TESTS_REDIS_HOLDS_H

#include "contract/shared/contract.h"

void test_released_jobs_keep_their_order(void **state);
void test_released_jobs_of_a_group_keep_their_order(void **state);
void test_released_job_keeps_its_own_delay(void **state);
void test_release_skips_jobs_that_are_not_held(void **state);
void test_release_does_not_shorten_a_backoff(void **state);
void test_released_successor_waits_for_its_key(void **state);
void test_job_listed_twice_is_released_once(void **state);

#define REDIS_HOLD_TESTS                                                  \
    cmocka_unit_test(test_released_jobs_keep_their_order),                \
        cmocka_unit_test(test_released_jobs_of_a_group_keep_their_order), \
        cmocka_unit_test(test_released_job_keeps_its_own_delay),          \
        cmocka_unit_test(test_release_skips_jobs_that_are_not_held),      \
        cmocka_unit_test(test_release_does_not_shorten_a_backoff),        \
        cmocka_unit_test(test_released_successor_waits_for_its_key),      \
        cmocka_unit_test(test_job_listed_twice_is_released_once)

#endif
