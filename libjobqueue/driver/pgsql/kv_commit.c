/* SPDX-License-Identifier: MIT
 *
 * Commits the coordinator's changes.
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
    jobq__pgsql_add_int(args, commit->claim);
    jobq__pgsql_add_int(args, commit->wake_at_ms);
    jobq__pgsql_add_int(args, commit->flags);
    jobq__pgsql_add_writes(args, commit->writes, commit->write_count);
    jobq__pgsql_add_deleted_entries(args, commit);
    jobq__pgsql_add_array(args, PG_BYTEA, commit->message_count);
    for (size_t i = 0; i < commit->message_count; i++)
        jobq__pgsql_append_slice(args, commit->messages[i]);
    add_admissions(args, commit->admissions, commit->admission_count);
    jobq__pgsql_add_int(args, required_room(commit));
    jobq__pgsql_add_push_batch(args, commit->pushes, commit->push_count);
    jobq__pgsql_add_bytes(args, commit->expected.key);
    jobq__pgsql_add_bytes(args, commit->expected.value);
    jobq__pgsql_add_bool(args, commit->no_wait);
    if (commit->move_count > 0) {
        add_move_sources(args, commit->moves, commit->move_count);
        add_move_targets(args, commit->moves, commit->move_count);
    }
}

/* The results of the pushes come first, and the last row is a summary. A rejected commit is
 * reported in commit->result and is not an error. */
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
    rc = jobq__pgsql_call(store, commit->move_count ? SQL_KV_COMMIT_WITH_MOVES : SQL_KV_COMMIT,
                          &args, PG_REPORT_UNKNOWN, &rows);
    if (rc != 0)
        return rc;
    jobq__pgsql_receive_own_wakeups(store);
    return jobq__pgsql_free_rows(&rows, read_commit_result(rows.res, commit));
}
