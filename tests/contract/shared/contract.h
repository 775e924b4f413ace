/* SPDX-License-Identifier: MIT
 *
 * The contract suite: tests shared by all drivers. Each driver's test program supplies a
 * contract_driver and may add its own tests.
 */
#ifndef JOBQ_TESTS_CONTRACT_H
#define JOBQ_TESTS_CONTRACT_H

#include "harness/harness.h"

#include "driver/driver.h"

typedef struct {
    const char *name;
    /* Returns the borrowed DSN of an empty store. It is called before each test and should be
     * cheap, such as a new prefix, schema or database on a running server. */
    const char *(*fresh_dsn)(void);
    uint64_t features; /* the exact JOBQ_FEATURE_* set that the driver must report */
    bool polls;        /* wait detects a push by polling, because the store has no notifications */
    /* Advances the database server's clock. NULL if the store uses the host's clock. */
    void (*shift)(int64_t ms);
    /* Checks the internal consistency of the most recently created store. May be NULL. */
    void (*check)(void);
    /* Required with JOBQ_FEATURE_TX_STATEMENT. On a connection of its own, begins a transaction,
     * executes the statement, calls `meanwhile` unless it is NULL, and commits or rolls back. */
    void (*run_in_transaction)(const jobq_statement *statement, void (*meanwhile)(void),
                               bool commit);
} contract_driver;

/* The JOBQ_FEATURE_* sets that a store must have, and must not have, for a test to apply. */
typedef struct {
    uint64_t with, without;
} contract_condition;

/* Like cmocka_unit_test(), for a test that applies only to some stores. The further arguments
 * initialize a contract_condition. */
#define TEST_ON_STORES(test, ...) \
    cmocka_unit_test_prestate(test, (&(contract_condition){__VA_ARGS__}))

/* Runs the shared tests, then the driver's own. Returns the exit code. */
int contract_main(const contract_driver *driver, const struct CMUnitTest *own, size_t own_count);
/* Runs only `tests`, each with a new store. Returns the exit code. */
int contract_run(const char *name, const contract_driver *driver, const struct CMUnitTest *tests,
                 size_t count);

/* ---- helpers --------------------------------------------------------------------------------- */

/* Values of jobq_record.state, jobq_push.result and jobq_record.reason. */
enum { JOB_READY, JOB_DELAYED, JOB_RESERVED, JOB_DONE, JOB_DEAD, JOB_BLOCKED };
enum { ITEM_CONFLICT = 1, ITEM_REPLACED = 2 };
enum { REASON_CANCELLED = 11 };

/* The current test's store. */
extern jobq__store *store;
jobq__store *contract_open(const char *dsn);
const char *contract_fresh_dsn(void);
bool contract_has(uint64_t feature); /* whether the current store has the feature */
bool contract_polls(void);           /* see contract_driver.polls */
/* Waits while another process calls cause(arg), and asserts that this ends the wait. The waiter's
 * clock stands still, so that no periodic check can make up for a missing notification. */
void expect_wake_up(jobq_wait wait, void (*cause)(int arg), int arg);
void contract_check(void); /* runs the driver's consistency check */
/* See contract_driver.run_in_transaction. */
void contract_run_in_transaction(const jobq_statement *statement, void (*meanwhile)(void),
                                 bool commit);

/* Advances the store's time. The host's wall clock (for delays) and boot clock (for leases) are
 * shifted separately. A server has one clock, which advances by the larger value. */
void pass_time(int64_t wall_ms, int64_t boot_ms);
int64_t store_now(void);
/* Skips the test and prints the reason. */
void skip_because(const char *reason);

/* Tests defined in other files. */
void test_model(void **state);                       /* model.c */
void test_push_wakes_a_waiting_worker(void **state); /* from here: concurrency.c */
void test_idle_wait_uses_little_cpu(void **state);
void test_wait_for_a_job(void **state);
void test_finished_job_wakes_its_waiter(void **state);
void test_signal_interrupts_wait(void **state);
void test_forked_child_opens_its_own_connection(void **state);
void test_schema_race(void **state);
void test_batch_is_atomic(void **state);
void test_concurrent_workers_complete_each_job_once(void **state);
void test_large_batch_with_rejected_items(void **state); /* from here: large_batches.c */
void test_large_batch_of_duplicates(void **state);
void test_large_batch_order(void **state);
void test_large_delayed_batch_order(void **state);
void test_replacement_within_a_batch(void **state);
void test_stale_token_in_a_large_batch(void **state);
void test_duplicate_settlement_in_a_batch(void **state);
void test_only_started_jobs_count_as_crashed(void **state);

/* Converts a C string to a slice. */
#define TEXT(s) jobq__slice((s), strlen(s))

jobq_push job_item(const char *id, const char *queue); /* name "test", priority 0, body "body" */
void push_job(const char *id, const char *queue);      /* fails the test if it is rejected */
int push_item(jobq_push *item);                        /* returns item->result */
/* Registers a worker, or renews its lease. */
void begin_worker(const char *worker, int64_t lease_ms);
/* The jobs returned by the last reserve_jobs() or reserve_one(). */
extern jobq_batch got;
size_t reserve_jobs(const char *worker, const char *queue, size_t want);
/* Reserves and returns one job. Fails the test if there is none, or if `id` is given and
 * differs. */
jobq_record *reserve_one(const char *worker, const char *queue, const char *id);
/* A settlement records the outcome `op` (JOBQ_OP_*) of a reserved job. settlement() builds one,
 * settle_with() applies it, and settle_op() does both. */
jobq_settlement settlement(const jobq_record *record, int op);
int settle_with(const char *worker, jobq_settlement *s); /* returns s->result */
int settle_op(const char *worker, const jobq_record *record, int op);
/* Retries or deletes one dead job and returns its result code. */
int update_dead_job(jobq__store *target, int action, const char *id, bool dry_run);
void expect_ids(const char *ids);    /* checks the ids in `got`, in order: "a b c" */
jobq_maintenance maintain_all(void); /* also rescues the jobs of expired leases */
/* Runs maintenance without rescuing jobs, that is, without making the jobs of expired leases ready
 * again. */
jobq_maintenance maintain_without_rescue(void);
/* Rule C5: a reserved job is rescued after its worker's record was deleted manually.
 * `delete_records` deletes the record, and `make_scan_due` makes the next scan for orphaned jobs
 * due. */
void expect_ownerless_jobs_rescued(void (*delete_records)(void), void (*make_scan_due)(void));
const jobq_record *find_job(const char *id); /* NULL: not found */
jobq_counts count_jobs(const char *queue);
int64_t count_all_jobs(const char *queue); /* the number that counts towards the capacity */
/* Stores `json` (ready, with a JSON body), "later" (delayed), "held" (reserved by worker-1) and
 * "dead" (reason 1). */
void store_one_of_each(jobq_push *json);
/* rule N6: jobqueue_jobs.reason shows the names from core/record/reason.h, and unknown reasons as
 * numbers. `count_rows` counts the view's rows that match a condition. */
void expect_reason_names(int64_t (*count_rows)(const char *where));

#endif
