/* SPDX-License-Identifier: MIT
 *
 * Declares the driver tests in guarantees.c (capacity, unique keys, retention, results, metrics and
 * the audit), so that contract.c can run them.
 */
#ifndef JOBQ_TESTS_GUARANTEES_H
#define JOBQ_TESTS_GUARANTEES_H

#include "contract/shared/contract.h"

void test_full_queue_rejects_and_never_evicts(void **state);
void test_successor_needs_capacity(void **state);
void test_capacity_of_a_batch(void **state);
void test_replace_waiting_job(void **state);
void test_replace_rescued_job(void **state);
void test_replacement_postpones_by_at_most_max_wait(void **state);
void test_pushes_merge_into_one_successor(void **state);
void test_successor_acquires_the_key(void **state);
void test_cancel_and_clear_successor(void **state);
void test_key_released_at_start(void **state);
void test_finished_jobs_expire_after_retention(void **state);
void test_progress_and_result(void **state);
void test_progress_keeps_the_token(void **state);
void test_tombstone_has_no_body(void **state);
void test_id_is_free_after_retention(void **state);
void test_header_and_retention_are_returned_unchanged(void **state);
void test_replace_keeps_retention(void **state);
void test_successor_has_its_own_retention(void **state);
void test_push_becomes_the_successor_of_an_ending_owner(void **state);
void test_metrics_keep_a_queue_listed(void **state);
void test_added_activity_accumulates(void **state);
void test_activity_is_paged_by_time_and_popped_oldest_first(void **state);
void test_activity_is_read_and_trimmed_by_weight_and_age(void **state);
void test_each_job_is_in_one_state(void **state);
void test_job_is_in_one_state_after_lease_expiry(void **state);
void test_findings_have_a_description_and_advice(void **state);
void test_find_with_a_queue(void **state);
void test_find_returns_each_existing_job_once(void **state);

/* Helpers for driver-specific tests. The returned strings are valid until the next call. */

/* Audits a queue of the store under test (audit/audit.h). */
const char *audit_orphans(const char *queue);
/* Returns "check: text; " for each finding of the given severity (JOBQ_DIAGNOSE_*). */
const char *diagnose_findings(int severity);

#endif
