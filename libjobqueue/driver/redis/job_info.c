/* SPDX-License-Identifier: MIT
 *
 * Converts a job's description (scripts/includes/job_info.lua) to a jobq_record.
 */
#include <string.h>

#include "driver/redis/job_info.h"
#include "driver/redis/redis.h"
#include "util/error.h"

static bool copy_details(const rds_details *details, jobq_batch *out, jobq_record *record)
{
    const size_t count = details->history_count;

    if (count > 0) {
        record->history = jobq_batch_alloc(out, count * sizeof(jobq_slice));
        if (!record->history)
            return false;
    }
    for (size_t i = 0; i < count; i++)
        if (!jobq__batch_copy_slice(out, &record->history[i], details->history[i]))
            return false;
    record->history_count = count;
    return jobq__batch_copy_slice(out, &record->error, details->error);
}

static int read_details(jobq_slice compressed, jobq_slice later_history, jobq_batch *out,
                        jobq_record *record)
{
    jobq__buf buffer = {0};
    rds_details details;
    const bool ok = jobq__redis_read_details(compressed, later_history, &buffer, &details) == 0 &&
                    copy_details(&details, out, record);

    jobq__buf_free(&buffer);
    return ok ? 0 : jobq__error_nomem();
}

/* Copies a value that may be absent. The scripts send "" for an absent value, and otherwise "="
 * followed by the value. */
static int read_optional_string(jobq_slice string, jobq_batch *out, jobq_slice *to)
{
    if (string.n == 0)
        return 0;
    *to = jobq_batch_copy(out, (const char *)string.p + 1, string.n - 1);
    return to->p ? 0 : jobq__error_nomem();
}

/* The values of a job's description that must still be copied or decoded. */
typedef struct {
    rds_stored_job stored;
    jobq_slice cursor, id, queue, history;
    jobq_slice worker; /* empty unless the job is reserved */
    int64_t lease_expires_at;
    /* These are in the form that read_optional_string() decodes. */
    jobq_slice compressed_error, result;
    /* Describes the job's attachments:
     *
     *   ""      it has none
     *   "="     it has some
     *   "=KEY"  it has some, and waits for the one with this key */
    jobq_slice awaited;
} job_info;

/* One number of the description has a meaning that depends on the job's state. */
static void set_state_value(jobq_record *record, int64_t value)
{
    if (record->state == JOBQ_DEAD)
        record->died_at_ms = value;
    else if (record->state == JOBQ_BLOCKED)
        record->goes_first = value != 0;
}

/* Splits a job's description. Plain numbers go directly into `record`, and the rest is returned. */
static job_info parse_job_info(const rds_reply *reply, jobq_record *record)
{
    rds_iter iter = {reply, 0};
    job_info info = {0};

    info.cursor = jobq__redis_next_string(&iter);
    record->state = (uint8_t)jobq__redis_next_int(&iter);
    info.queue = jobq__redis_next_string(&iter);
    info.id = jobq__redis_next_string(&iter);
    info.stored.stream = (uint8_t)jobq__redis_next_int(&iter);
    info.stored.entry_id = jobq__redis_next_string(&iter);
    info.stored.deliveries = jobq__redis_next_int(&iter);
    info.worker = jobq__redis_next_string(&iter);
    info.lease_expires_at = jobq__redis_next_int(&iter);
    info.stored.meta = jobq__redis_next_string(&iter);
    record->reason = (uint8_t)jobq__redis_next_int(&iter);
    set_state_value(record, jobq__redis_next_int(&iter));
    info.stored.job = jobq__redis_next_string(&iter);
    info.stored.rescue_counters = jobq__redis_next_string(&iter);
    info.compressed_error = jobq__redis_next_string(&iter);
    info.history = jobq__redis_next_string(&iter);
    info.stored.cancel_request = jobq__redis_next_string(&iter);
    record->keep_until_ms = jobq__redis_next_int(&iter);
    info.result = jobq__redis_next_string(&iter);
    record->unique_role = (uint8_t)jobq__redis_next_int(&iter);
    info.awaited = jobq__redis_next_string(&iter);
    record->omitted_bytes = (uint32_t)jobq__redis_next_int(&iter);
    info.stored.has_attachments = info.awaited.n > 0;
    return info;
}

int jobq__redis_read_job_info(const rds_reply *reply, bool keys_only, jobq_batch *out,
                              jobq_slice *cursor)
{
    jobq_record *record = jobq_batch_add(out);
    jobq_slice compressed_error = {0};
    job_info info;
    uint8_t unused_flags;
    int rc;

    if (!record)
        return jobq__error_nomem();

    info = parse_job_info(reply, record);
    *cursor = info.cursor;
    record->id = jobq_batch_copy(out, info.id.p, info.id.n);
    record->queue = jobq_batch_copy(out, info.queue.p, info.queue.n);
    if (!record->id.p || !record->queue.p)
        return jobq__error_nomem();

    rc = jobq__redis_read_job(&info.stored, keys_only, out, record, &unused_flags);
    if (rc == 0 && info.worker.n) {
        record->reserved_until_ms = info.lease_expires_at;
        record->reserved_by = jobq_batch_copy(out, info.worker.p, info.worker.n);
        rc = record->reserved_by.p ? 0 : jobq__error_nomem();
    }
    if (rc == 0 && info.awaited.n > strlen("="))
        rc = read_optional_string(info.awaited, out, &record->awaited);
    rc = rc ? rc : read_optional_string(info.result, out, &record->stored_result);
    rc = rc ? rc : read_optional_string(info.compressed_error, out, &compressed_error);
    return rc ? rc : read_details(compressed_error, info.history, out, record);
}
