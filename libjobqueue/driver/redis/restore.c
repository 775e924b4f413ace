/* SPDX-License-Identifier: MIT
 *
 * Restores jobs and journal entries from another store (jobq_restore in driver/interface.h), with
 * one pipelined script for each.
 */
#include <jobqueue/sys/array.h>

#include "driver/redis/redis.h"
#include "util/error.h"

/* scripts/includes/metadata.lua describes the format. */
static void write_metadata(jobq__buf *out, const jobq_record *job)
{
    const jobq_counters *c = &job->counters;
    const bool has_detail = job->error.p || job->stored_result.p || job->history_count;
    const int64_t fields[] = {
        c->deliveries,        job->fence,       job->enqueued_at_ms, job->deadline_base_ms,
        job->available_at_ms, /* sequence */ 0, c->failures,         c->crashes,
        c->releases,          c->stalls,        c->snoozes,          c->snoozed_since_ms,
        c->snoozed_for_ms,    c->suspensions};

    jobq__buf_addc(out, (char)(has_detail + 2 * job->cancel + 8 * job->admission));
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(fields); i++)
        jobq__redis_write_le(out, (uint64_t)fields[i], 8);
    jobq__buf_addc(out, (char)job->has_attachments);
}

static int add_job(rds_store *store, const jobq_record *job)
{
    enum { FIXED_ARGS = 14 };
    const size_t entry_count = job->error.p ? 0 : job->history_count; /* see details.c */
    const int64_t numbers[] = {job->state,      job->priority,      job->reason,
                               job->died_at_ms, job->keep_until_ms, job->unique_role,
                               job->goes_first, job->was_rescued,   (int64_t)entry_count};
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
    const jobq_settlement failure = {.error = job->error};
    rds_details details = {.history_count = job->history_count};
    rds_conn *conn = &store->conn;
    jobq_slice error = {0};

    for (size_t i = 0; i < job->history_count; i++)
        details.history[i] = job->history[i];
    if (job->error.p && jobq__redis_compress_details(store, &details, &failure, &error) < 0)
        return JOBQ_ENOMEM;
    jobq__redis_begin_script(store, RDS_SCRIPT_RESTORE_JOB, &job->queue, 1,
                             FIXED_ARGS + entry_count + 2 * job->attachment_count);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(numbers); i++)
        jobq__redis_add_int(conn, numbers[i]);
    jobq__redis_write_job(jobq__redis_scratch(store), &item);
    jobq__redis_add_buf(conn, &store->scratch);
    write_metadata(jobq__redis_scratch(store), job);
    jobq__redis_add_buf(conn, &store->scratch);
    jobq__redis_add_slice(conn, error);
    jobq__buf_adds(jobq__redis_scratch(store), job->stored_result.p ? "=" : "");
    jobq__buf_add(&store->scratch, job->stored_result.p, job->stored_result.n);
    jobq__redis_add_buf(conn, &store->scratch);
    jobq__redis_add_slice(conn, job->awaited);
    for (size_t i = 0; i < entry_count; i++)
        jobq__redis_add_slice(conn, job->history[i]);
    for (size_t i = 0; i < job->attachment_count; i++) {
        jobq__redis_add_slice(conn, job->attachments[i].key);
        jobq__redis_add_slice(conn, job->attachments[i].value);
    }
    return 0;
}

/* scripts/includes/journal.lua describes the format. */
static void add_entry(rds_store *store, jobq_slice queue, const jobq_journal_entry *e)
{
    const uint8_t bytes[] = {e->kind, e->old_admission, e->new_admission, e->event, e->reason};
    const jobq_slice strings[] = {e->group, e->id, e->header, e->data};
    jobq__buf *out;

    jobq__redis_begin_script(store, RDS_SCRIPT_RESTORE_ENTRY, &queue, 1, /* argc */ 1);
    out = jobq__redis_scratch(store);
    jobq__buf_add(out, bytes, sizeof(bytes));
    jobq__redis_write_le(out, (uint64_t)e->count, 4);
    jobq__redis_write_le(out, (uint64_t)e->mark, 8);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++) {
        jobq__redis_write_le(out, strings[i].p ? strings[i].n : UINT32_MAX, 4);
        jobq__buf_add(out, strings[i].p, strings[i].n);
    }
    jobq__redis_add_buf(&store->conn, out);
}

int jobq__redis_restore(void *handle, const jobq_restore *params)
{
    rds_store *store = handle;
    int rc = jobq__redis_begin_operation(store);

    for (size_t i = 0; i < params->job_count && rc == 0; i++)
        rc = add_job(store, &params->jobs[i]);
    for (size_t i = 0; i < params->entry_count && rc == 0; i++)
        add_entry(store, params->queue, &params->entries[i]);
    if (rc == 0 && store->cluster) { /* the scripts cannot write the store-wide keys */
        jobq__redis_begin_register(store, 1 + params->job_count);
        jobq__redis_add_registration(store, params->queue, jobq__slice(NULL, 0));
        for (size_t i = 0; i < params->job_count; i++)
            jobq__redis_add_registration(store, params->queue, params->jobs[i].id);
        jobq__redis_schedule_maintenance(store, params->queue);
    }
    return rc ? rc : jobq__redis_flush(store, NULL, RDS_NOT_IDEMPOTENT);
}
