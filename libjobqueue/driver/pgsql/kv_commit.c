/* SPDX-License-Identifier: MIT
 *
 * Stores the decisions of a queue's coordinator, the code that applies concurrency and rate limits,
 * fires schedules, and advances chains and batches.
 *
 * The coordinator takes the queue's "claim", a lock, and reads its journal, a table of job events
 * (kv_read.c). Jobs that a limit holds back wait in "lanes", usually one for each group of jobs,
 * such as a customer's. One call of the stored function kv_commit() releases the claim, and applies
 * these lists of a jobq_kv_commit atomically:
 *
 *     list         effect                         example
 *     writes       set or delete key-value pairs  customer 42's count of running jobs
 *     entries      are deleted from the journal   "a job of customer 42 has ended", now processed
 *     messages     are appended to the journal    work for a later run of the coordinator
 *     admissions   make waiting jobs ready        the next job in customer 42's lane
 *     pushes       add jobs                       the next job of a chain
 *     moves        put jobs into another lane     a paused job, which must not hold up the others
 *
 * Arguments are added in the order of the query's parameters (sql/queries/kv.sql). A list of
 * structs is sent as one array per field.
 */
#include "driver/pgsql/pgsql.h"
#include "driver/pgsql/sql/queries/kv.sql.inc"

void jobq__pgsql_add_writes(pgsql_params *args, const jobq_kv *writes, size_t count)
{
    jobq__pgsql_add_array(args, PG_BYTEA, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_slice(args, writes[i].key);
    jobq__pgsql_add_array(args, PG_BYTEA, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_slice(args, writes[i].value);
}

/* An admission makes the first `count` jobs of the lane `group` ready. Their new `flags` say how
 * they count against limits. If the lane has too few jobs, the server reports that in the journal,
 * with `mark`, the number of jobs that have arrived so far. The coordinator needs that number to
 * correct its count of waiting jobs. */
static void add_admissions(pgsql_params *args, const jobq_admission *admissions, size_t count)
{
    jobq__pgsql_add_array(args, PG_BYTEA, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_slice(args, admissions[i].group);
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, admissions[i].count);
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, admissions[i].mark);
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, admissions[i].flags);
}

/* Adds each job to move as it was read, so that the server can skip one that has changed since. */
static void add_move_sources(pgsql_params *args, const jobq_move *moves, size_t count)
{
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, moves[i].job->sequence);
    jobq__pgsql_add_array(args, PG_BYTEA, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_slice(args, moves[i].job->lane);
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, moves[i].job->available_at_ms);
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, moves[i].job->admission);
}

/* Adds each job's new lane, its position there, and its new JOBQ_ADMISSION_* flags. */
static void add_move_targets(pgsql_params *args, const jobq_move *moves, size_t count)
{
    jobq__pgsql_add_array(args, PG_BYTEA, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_slice(args, moves[i].lane);
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, moves[i].available_at_ms);
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, moves[i].admission);
    jobq__pgsql_add_array(args, PG_INT8, count);
    for (size_t i = 0; i < count; i++)
        jobq__pgsql_append_int(args, moves[i].goes_first);
}

/* Returns the number of jobs that the queue must have room for, or 0 for no check. If only the
 * second of three pushes respects the queue's capacity, the result is 2: the first push takes room
 * before it, and the third may exceed the capacity. */
static int64_t required_room(const jobq_kv_commit *commit)
{
    int64_t room = 0;

    if (!commit->must_fit)
        return 0;
    for (size_t i = 0; i < commit->push_count; i++)
        if (!commit->pushes[i].ignore_capacity)
            room = (int64_t)i + 1;
    return room;
}

static void add_commit_params(pgsql_params *args, const jobq_kv_commit *commit)
{
    jobq__pgsql_add_text(args, commit->queue);
    jobq__pgsql_add_int(args, commit->claim);      /* 0 for a commit that holds no claim */
    jobq__pgsql_add_int(args, commit->wake_at_ms); /* when the coordinator must next run */
    jobq__pgsql_add_int(args, commit->flags);      /* JOBQ_QUEUE_*, such as "has a limit" */
    jobq__pgsql_add_writes(args, commit->writes, commit->write_count);
    jobq__pgsql_add_deleted_entries(args, commit);
    jobq__pgsql_add_array(args, PG_BYTEA, commit->message_count);
    for (size_t i = 0; i < commit->message_count; i++)
        jobq__pgsql_append_slice(args, commit->messages[i]);
    add_admissions(args, commit->admissions, commit->admission_count);
    jobq__pgsql_add_int(args, required_room(commit));
    jobq__pgsql_add_push_batch(args, commit->pushes, commit->push_count);
    /* An optional condition: the commit is rejected if this key no longer has this value. */
    jobq__pgsql_add_bytes(args, commit->expected.key);
    jobq__pgsql_add_bytes(args, commit->expected.value);
    jobq__pgsql_add_bool(args, commit->no_wait); /* fail on a row that stays locked */
    if (commit->move_count > 0) {
        add_move_sources(args, commit->moves, commit->move_count);
        add_move_targets(args, commit->moves, commit->move_count);
    }
}

/* Sets the output fields of `commit`. The results of the pushes come first, and the last row is a
 * summary. A rejected commit is reported in commit->result and is not an error. */
static int read_commit_result(const PGresult *res, jobq_kv_commit *commit)
{
    enum { COLUMN_SUMMARY = 3 };
    pgsql_array summary;

    if (PQntuples(res) < 1)
        return jobq__pgsql_result_error("kv_commit");
    summary = jobq__pgsql_array(res, PQntuples(res) - 1, COLUMN_SUMMARY);
    commit->result = (int)jobq__pgsql_array_int(&summary);
    commit->now_ms = jobq__pgsql_array_int(&summary);
    if (commit->result != 0)
        return 0;
    if (commit->claim)
        commit->status = jobq__pgsql_read_status(&summary);
    jobq__pgsql_read_push_batch(res, commit->pushes, commit->push_count);
    return 0;
}

int jobq__pgsql_kv_commit(void *handle, jobq_kv_commit *commit)
{
    pgsql_store *store = handle;
    pgsql_params args = {0};
    pgsql_rows rows;
    int rc;

    /* The commit may make jobs ready. Forget that the last fetch found the queues empty or their
     * jobs locked, so that the next wait checks them again without a delay (wait.c). */
    store->empty_queues.found_us = 0;
    store->locked_job.is_suspected = false;
    add_commit_params(&args, commit);
    /* If the reply is lost, the commit may have happened, so its outcome is reported as unknown. */
    rc = jobq__pgsql_call(store, commit->move_count ? SQL_KV_COMMIT_WITH_MOVES : SQL_KV_COMMIT,
                          &args, PG_REPORT_UNKNOWN, &rows);
    if (rc != 0)
        return rc;
    jobq__pgsql_receive_own_wakeups(store);
    return jobq__pgsql_free_rows(&rows, read_commit_result(rows.res, commit));
}
