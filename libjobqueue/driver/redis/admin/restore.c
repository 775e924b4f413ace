/* SPDX-License-Identifier: MIT
 *
 * Stores jobs and journal entries exactly as another store has returned them. Each takes one script
 * call, and all calls share one round trip.
 */
#include <jobqueue/sys/array.h>

#include "driver/redis/redis.h"
#include "util/error.h"

/* The encoder expects a settlement, so the error is passed as one. */
static int compress_error(rds_store *store, const jobq_record *job, jobq_slice *field_out)
{
    const jobq_settlement failure = {.error = job->error};
    rds_details details = {.history_count = job->history_count};

    for (size_t i = 0; i < job->history_count; i++)
        details.history[i] = job->history[i];
    return jobq__redis_compress_details(store, &details, &failure, field_out);
}

static int add_job(rds_store *store, const jobq_record *job)
{
    enum { FIXED_ARGS = 14 };
    const size_t history_count = job->error.p ? 0 : job->history_count;
    const int64_t numbers[] = {job->state,      job->priority,      job->reason,
                               job->died_at_ms, job->keep_until_ms, job->unique_role,
                               job->goes_first, job->was_rescued,   (int64_t)history_count};
    const jobq_push item = {.id = job->id,
                            .name = job->name,
                            .header = job->header,
                            .body = job->body,
                            .unique = job->unique,
                            .group = job->group,
                            .version = job->version,
                            .tracked = job->tracked,
                            .journaled = job->journaled,
                            .dedup_ms = job->dedup_ms};
    rds_conn *conn = &store->conn;
    jobq_slice error = {0};

    if (job->error.p && compress_error(store, job, &error) < 0)
        return JOBQ_ENOMEM;

    jobq__redis_begin_script(store, RDS_SCRIPT_RESTORE_JOB, &job->queue, 1,
                             FIXED_ARGS + history_count + 2 * job->attachment_count);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(numbers); i++)
        jobq__redis_add_int(conn, numbers[i]);
    jobq__redis_write_job(jobq__redis_scratch(store), &item);
    jobq__redis_add_buf(conn, &store->scratch);
    jobq__redis_write_metadata(jobq__redis_scratch(store), job);
    jobq__redis_add_buf(conn, &store->scratch);

    jobq__redis_add_slice(conn, error);
    /* The "=" distinguishes an empty result from none. */
    jobq__buf_adds(jobq__redis_scratch(store), job->stored_result.p ? "=" : "");
    jobq__buf_add(&store->scratch, job->stored_result.p, job->stored_result.n);
    jobq__redis_add_buf(conn, &store->scratch);
    jobq__redis_add_slice(conn, job->awaited);

    for (size_t i = 0; i < history_count; i++)
        jobq__redis_add_slice(conn, job->history[i]);
    for (size_t i = 0; i < job->attachment_count; i++) {
        jobq__redis_add_slice(conn, job->attachments[i].key);
        jobq__redis_add_slice(conn, job->attachments[i].value);
    }
    return 0;
}

static void add_journal_entry(rds_store *store, jobq_slice queue, const jobq_journal_entry *entry)
{
    jobq__redis_begin_script(store, RDS_SCRIPT_RESTORE_ENTRY, &queue, 1, /* argc */ 1);
    jobq__redis_write_journal_entry(jobq__redis_scratch(store), entry);
    jobq__redis_add_buf(&store->conn, &store->scratch);
}

int jobq__redis_restore(void *handle, const jobq_restore *params)
{
    rds_store *store = handle;
    int rc = jobq__redis_begin_operation(store);

    for (size_t i = 0; i < params->job_count && rc == 0; i++)
        rc = add_job(store, &params->jobs[i]);
    for (size_t i = 0; i < params->entry_count && rc == 0; i++)
        add_journal_entry(store, params->queue, &params->entries[i]);
    /* On a Cluster the scripts cannot reach the store-wide keys. */
    if (rc == 0 && store->cluster) {
        jobq__redis_begin_register(store, 1 + params->job_count);
        jobq__redis_add_registration(store, params->queue, /* no job id */ jobq__slice(NULL, 0));
        for (size_t i = 0; i < params->job_count; i++)
            jobq__redis_add_registration(store, params->queue, params->jobs[i].id);
        jobq__redis_schedule_maintenance(store, params->queue);
    }
    return rc ? rc : jobq__redis_flush(store, NULL, RDS_NOT_IDEMPOTENT);
}
