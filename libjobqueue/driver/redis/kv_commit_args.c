/* SPDX-License-Identifier: MIT
 *
 * Encodes a commit as the arguments of kv_commit.lua.
 */
#include "driver/redis/kv_commit_args.h"
#include "driver/redis/redis.h"

enum {
    COMMIT_FIXED_ARGS = 6,
    LIST_LENGTH_ARGS = 7,          /* seven lists, each preceded by its length */
    PUSH_ARGS = RDS_ITEM_ARGS + 1, /* the job, and ignore_capacity */
    ADMISSION_ARGS = 4
};

static size_t count_deletions(const jobq_kv_commit *commit)
{
    size_t count = 0;

    for (size_t i = 0; i < commit->write_count; i++)
        count += !commit->writes[i].value.p;
    return count;
}

/* Adds two lists, each preceded by its number of arguments: the keys to set with their values, and
 * the keys to delete (the writes without a value). */
static void add_writes(rds_conn *conn, const jobq_kv_commit *commit, size_t deletions)
{
    jobq__redis_add_int(conn, 2 * (int64_t)(commit->write_count - deletions));
    for (size_t i = 0; i < commit->write_count; i++)
        if (commit->writes[i].value.p) {
            jobq__redis_add_slice(conn, commit->writes[i].key);
            jobq__redis_add_slice(conn, commit->writes[i].value);
        }
    jobq__redis_add_int(conn, (int64_t)deletions);
    for (size_t i = 0; i < commit->write_count; i++)
        if (!commit->writes[i].value.p)
            jobq__redis_add_slice(conn, commit->writes[i].key);
}

static void add_little_endian(rds_store *store, uint64_t value)
{
    jobq__redis_write_le(jobq__redis_scratch(store), value, sizeof(value));
    jobq__redis_add_buf(&store->conn, &store->scratch);
}

static void add_admission(rds_store *store, const jobq_admission *admission)
{
    jobq__redis_add_slice(&store->conn, admission->group);
    jobq__redis_add_int(&store->conn, admission->count);
    jobq__redis_add_int(&store->conn, admission->flags);
    add_little_endian(store, (uint64_t)admission->mark);
}

static void add_move(rds_conn *conn, const jobq_move *move)
{
    /* The job as the coordinator saw it. The script skips the move if the job has changed. */
    jobq__redis_add_slice(conn, move->job->id);
    jobq__redis_add_slice(conn, move->job->lane);
    jobq__redis_add_int(conn, move->job->available_at_ms);
    jobq__redis_add_int(conn, move->job->admission);

    /* The destination. */
    jobq__redis_add_slice(conn, move->lane);
    jobq__redis_add_int(conn, move->available_at_ms);
    jobq__redis_add_int(conn, move->admission);
    jobq__redis_add_int(conn, move->goes_first);
}

static void add_messages(rds_conn *conn, const jobq_kv_commit *commit)
{
    jobq__redis_add_int(conn, (int64_t)commit->message_count);
    for (size_t i = 0; i < commit->message_count; i++)
        jobq__redis_add_slice(conn, commit->messages[i]);
}

static void add_pushes(rds_store *store, const jobq_kv_commit *commit)
{
    jobq__redis_add_int(&store->conn, PUSH_ARGS * (int64_t)commit->push_count);
    for (size_t i = 0; i < commit->push_count; i++) {
        jobq__redis_add_item(store, &commit->pushes[i], /* may_replace */ false);
        jobq__redis_add_int(&store->conn, commit->pushes[i].ignore_capacity);
    }
}

static size_t count_commit_args(const jobq_kv_commit *commit, size_t deletions)
{
    size_t count = COMMIT_FIXED_ARGS + LIST_LENGTH_ARGS;

    count += 2 * (commit->write_count - deletions); /* key, value */
    count += deletions;                             /* key */
    count += commit->entry_count;                   /* id of a processed journal entry */
    count += 2 * commit->arrival_count;             /* group, number of jobs */
    count += commit->message_count;
    count += PUSH_ARGS * commit->push_count;
    count += ADMISSION_ARGS * commit->admission_count;
    count += RDS_MOVE_ARGS * commit->move_count;
    return count;
}

/* A server that is out of memory should refuse new work. But it must accept the commits that let
 * stored jobs run, or it could never drain. Those are:
 * - the commits that the caller has marked with helps_to_drain;
 * - the commits with a claim, unless they bring new work, such as a new batch. New work is
 *   recognized by must_fit, which asks to check the queue's capacity. */
static bool is_allowed_at_maxmemory(const jobq_kv_commit *commit)
{
    return commit->helps_to_drain || (commit->claim != 0 && !commit->must_fit);
}

void jobq__redis_add_commit_script(rds_store *store, const jobq_kv_commit *commit, bool registered)
{
    const size_t deletions = count_deletions(commit);
    rds_conn *conn = &store->conn;

    jobq__redis_begin_script(store, RDS_SCRIPT_KV_COMMIT, &commit->queue, 1,
                             count_commit_args(commit, deletions));
    jobq__redis_add_int(conn, commit->claim);
    jobq__redis_add_int(conn, commit->wake_at_ms);
    jobq__redis_add_int(conn, commit->flags);
    jobq__redis_add_int(conn, commit->must_fit);
    jobq__redis_add_int(conn, registered);
    jobq__redis_add_int(conn, is_allowed_at_maxmemory(commit));

    add_writes(conn, commit, deletions);
    jobq__redis_add_journal_deletions(conn, commit);
    add_messages(conn, commit);
    add_pushes(store, commit);
    jobq__redis_add_int(conn, ADMISSION_ARGS * (int64_t)commit->admission_count);
    for (size_t i = 0; i < commit->admission_count; i++)
        add_admission(store, &commit->admissions[i]);
    /* The moves are the last list, so they need no length. */
    for (size_t i = 0; i < commit->move_count; i++)
        add_move(conn, &commit->moves[i]);
}
