/* SPDX-License-Identifier: MIT
 *
 * Declares the tests in redis_common.c, which run on both a single Redis server and a Cluster.
 */
#ifndef JOBQ_TESTS_REDIS_COMMON_H
#define JOBQ_TESTS_REDIS_COMMON_H

#include "contract/shared/contract.h"

void test_capacity_is_exact_with_concurrent_producers(void **state);
void test_set_capacity_during_pushes(void **state);
void test_wakeups_with_a_capacity(void **state);
void test_successor_runs_after_any_outcome(void **state);
void test_replace_job_with_generated_id(void **state);
void test_any_outcome_wakes_the_waiter(void **state);
void test_progress_and_outcome_together(void **state);
void test_guard_runs_between_id_and_key_checks(void **state);
void test_guards_of_a_batch(void **state);
void test_fenced_script_needs_the_current_token(void **state);
void test_guard_works_in_a_comma_locale(void **state);
void test_fenced_script_works_in_a_comma_locale(void **state);
void test_expired_jobs_deleted_in_batches(void **state);
void test_next_due_while_paused(void **state);
void test_audit_under_load(void **state);
void test_unique_keys_with_worker_kills(void **state);
void test_every_id_is_found(void **state);
void test_unused_queues_are_deleted(void **state);
void test_rescue_in_a_queue_used_later(void **state);

/* Pushes a job to each of `count` queues and clears them. */
void use_queues_once(int count);

#define REDIS_COMMON_TESTS                                                                     \
    cmocka_unit_test(test_capacity_is_exact_with_concurrent_producers),                        \
        cmocka_unit_test(test_set_capacity_during_pushes),                                     \
        cmocka_unit_test(test_wakeups_with_a_capacity),                                        \
        cmocka_unit_test(test_successor_runs_after_any_outcome),                               \
        cmocka_unit_test(test_replace_job_with_generated_id),                                  \
        cmocka_unit_test(test_any_outcome_wakes_the_waiter),                                   \
        cmocka_unit_test(test_progress_and_outcome_together),                                  \
        cmocka_unit_test(test_guard_runs_between_id_and_key_checks),                           \
        cmocka_unit_test(test_guards_of_a_batch),                                              \
        cmocka_unit_test(test_fenced_script_needs_the_current_token),                          \
        cmocka_unit_test(test_guard_works_in_a_comma_locale),                                  \
        cmocka_unit_test(test_fenced_script_works_in_a_comma_locale),                          \
        cmocka_unit_test(test_expired_jobs_deleted_in_batches),                                \
        cmocka_unit_test(test_next_due_while_paused), cmocka_unit_test(test_audit_under_load), \
        cmocka_unit_test(test_unique_keys_with_worker_kills),                                  \
        cmocka_unit_test(test_every_id_is_found),                                              \
        cmocka_unit_test(test_unused_queues_are_deleted),                                      \
        cmocka_unit_test(test_rescue_in_a_queue_used_later)

#endif
