/* SPDX-License-Identifier: MIT
 *
 * Declares the tests in redis_coordination.c, which run on both a single Redis server and a
 * Cluster, and their helpers. All helpers use the queue "q".
 */
#ifndef JOBQ_TESTS_REDIS_COORDINATION_H
#define JOBQ_TESTS_REDIS_COORDINATION_H

#include "contract/shared/contract.h"
#include "orchestration/coordinator/txn/txn.h"

void test_tokens_and_marks_keep_all_bits(void **state);
void test_largest_commit(void **state);
void test_largest_round_of_grouped_jobs(void **state);
void test_jobs_of_a_commit_are_found(void **state);
void test_queue_with_only_keys_is_kept(void **state);

/* Pushes jobs with generated ids to a group, in one batch of at most 1000. */
void redis_push_grouped(const char *group, size_t count);
/* Takes the claim, reads the journal and commits `commit` together with the deletion of everything
 * that was read. Returns the read, which is valid until the next call. */
jobq_kv_read redis_run_round(jobq_kv_commit *commit);
/* Runs a round that admits jobs of a group. */
jobq_kv_read redis_admit(const char *group, int64_t count);
/* For jobq__txn_run: stores a message for the queue "destination" in the outbox. */
void redis_add_outbox_message(jobq__txn *txn, void *user_data);
/* Runs the coordinator for "q" through `handle`. Returns whether that emptied the outbox. */
bool redis_deliver_outbox(jobq__store *handle);

#define REDIS_COORDINATION_TESTS                                                                  \
    cmocka_unit_test(test_tokens_and_marks_keep_all_bits), cmocka_unit_test(test_largest_commit), \
        cmocka_unit_test(test_largest_round_of_grouped_jobs),                                     \
        cmocka_unit_test(test_jobs_of_a_commit_are_found),                                        \
        cmocka_unit_test(test_queue_with_only_keys_is_kept)

#endif
