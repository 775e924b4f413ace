/* SPDX-License-Identifier: MIT
 *
 * The tests of doc/internals/coordination.md, and their helpers. That page explains the terms: key,
 * journal, claim, group, admission, arrival and shortfall. The helpers use the queue "q" of the
 * current test's store. JOBQUEUE_TEST_ONLY='test_coordination_*' selects these tests.
 */
#ifndef JOBQ_TESTS_CONTRACT_COORDINATION_H
#define JOBQ_TESTS_CONTRACT_COORDINATION_H

#include "contract/shared/contract.h"

/* The test cases of each coordination*.c file, attachments.c, updates.c, reschedule_races.c and
 * restore.c. An element whose name is NULL ends each array. */
extern const struct CMUnitTest coordination_tests[], coordination_job_tests[],
    coordination_lane_tests[], coordination_process_tests[], coordination_replay_tests[],
    attachment_tests[], update_tests[], reschedule_race_tests[], restore_tests[];

enum {
    ADMITTED = JOBQ_ADMISSION_ADMITTED,
    ORDERED = JOBQ_ADMISSION_ORDERED,
    RATE_LIMITED = JOBQ_ADMISSION_RATE_LIMITED,
    STARTED = JOBQ_ADMISSION_STARTED,
    WATCHED = JOBQ_ADMISSION_WATCHED
};

/* Returns the parameters that read the whole journal without a claim. The output of a read is valid
 * until the next call of this function or of a helper below. */
jobq_kv_read journal_read(void);
/* Takes the claim by force, for a minute, and reads the whole journal. */
jobq_kv_read take_claim(void);
/* Returns a commit that releases the read's claim and deletes the entries that it returned. */
jobq_kv_commit commit_for(const jobq_kv_read *read);
int run_commit(jobq_kv_commit *commit); /* sets the queue if it is absent; returns commit->result */
void append_message(const char *text);
void discard_journal(void);
/* Stores the status in a commit that leaves the journal alone, and returns the commit's report. */
jobq_queue_status store_status(uint8_t flags, int64_t wake_at_ms);
/* Admits jobs in a commit that leaves the journal alone. */
void admit(const char *group, int64_t count, uint8_t flags);

/* Returns the first `limit` blocked jobs of a lane. They are valid until the next peek. */
jobq_peek_range peek_lane(const char *lane, size_t limit);
jobq_peek_range peek_admitted(uint8_t below_priority, size_t limit);
/* Returns a move that keeps the job's position. */
jobq_move move_to(const jobq_peeked_job *job, const char *lane, uint8_t flags);
/* Moves jobs in a commit that leaves the journal alone. */
void commit_moves(const jobq_move *moves, size_t count);
void move_first(const char *from, const char *to, uint8_t flags);
/* Blocks one of the ready jobs that are admitted again, in `lane`. */
void move_admitted(const char *lane);
/* `count_rows` counts the rows of the view jobqueue_jobs that match a condition. */
void expect_view_hides_lanes(int64_t (*count_rows)(const char *where));

/* `group` may be NULL. A journaled job gets its id as its header. */
jobq_push grouped_item(const char *id, const char *group, bool journaled);
void push_grouped(const char *id, const char *group);
int cancel_job(const char *id, int64_t keep_ms); /* returns jobq_cancel_params.result */
void set_queue_capacity(int64_t capacity);

/* Empties the journal and compares it with three lists, whose elements are separated by spaces:
 *
 *     arrivals   "g:2"     two jobs of group g became blocked, in any number of entries
 *     changes    "g:1>0"   the admission flags of a job in group g changed from 1 to 0
 *     events     "a:done"  job a had this event; "=DATA" or "=REASON" follows if there is one
 *
 * A shortfall is listed among the changes as "g:-COUNT", and a message among the events. */
#define expect_journal(arrivals, changes, events) \
    expect_journal_at((arrivals), (changes), (events), __FILE__, __LINE__)
void expect_journal_at(const char *arrivals, const char *changes, const char *events,
                       const char *file, int line);

/* Waits for up to `timeout_ms`, and polls only if the store has no notifications. */
int wait_for_queue(int64_t timeout_ms);
/* Checks that a wait times out. Earlier operations may first cause spurious wake-ups. */
void expect_idle(void);

/* Runs `body(index)` in a child process, where a failed assertion aborts. */
void start_child(void (*body)(int index), int index);
void join_children(void); /* fails the test if a child has failed */

#endif
