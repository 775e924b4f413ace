/* SPDX-License-Identifier: MIT
 *
 * Declares the driver tests in control.c (pausing, restart requests, cancellation, clearing and
 * failure callbacks), so that contract.c can run them.
 */
#ifndef JOBQ_TESTS_CONTRACT_CONTROL_H
#define JOBQ_TESTS_CONTRACT_CONTROL_H

#include "contract/shared/contract.h"

void test_pause_and_resume(void **state);
void test_paused_queue_accepts_pushes(void **state);
void test_restart_increases_the_generation(void **state);
void test_control_version_is_reported(void **state);
void test_cancel_waiting_job(void **state);
void test_cancel_many_jobs(void **state);
void test_retention_of_cancelled_job(void **state);
void test_cancel_running_job(void **state);
void test_cancel_only_reserved_leaves_waiting_jobs(void **state);
void test_cancel_can_skip_jobs_with_attachments(void **state);
void test_cancel_request_can_be_withdrawn(void **state);
void test_cancel_request_survives_redelivery(void **state);
void test_clear(void **state);
void test_failure_hook_is_stored_atomically(void **state);
void test_internal_queue_is_not_listed(void **state);

#endif
