/* SPDX-License-Identifier: MIT
 *
 * Reads the first jobs of lanes, or admitted jobs that are still ready, without changing them.
 */
#include "driver/redis/redis.h"
#include "util/error.h"

enum { FIXED_ARGS = 2, ARGS_PER_RANGE = 2, VALUES_PER_JOB = 4 };

static int read_job(rds_iter *iter, jobq_batch *out, jobq_peeked_job *job)
{
    rds_stored_job stored = {.entry_id = jobq__slice_text("")};
    jobq_record record = {0};
    const jobq_counters *counters = &record.counters;
    uint8_t unused_flags;
    bool goes_first;
    int rc;

    stored.job = jobq__redis_next_string(iter);
    stored.meta = jobq__redis_next_string(iter);
    stored.stream = (uint8_t)jobq__redis_next_int(iter); /* becomes record.priority */
    goes_first = jobq__redis_next_int(iter) != 0;

    rc = jobq__redis_read_job(&stored, /* omits_payload */ false, out, &record, &unused_flags);
    *job = (jobq_peeked_job){.id = record.id,
                             .name = record.name,
                             .header = record.header,
                             .lane = record.group,
                             .body = record.body,
                             .admission = record.admission,
                             .was_attempted = counters->failures || counters->crashes ||
                                              counters->releases || counters->suspensions,
                             .enqueued_at_ms = record.enqueued_at_ms,
                             .due_since_ms = counters->due_since_ms,
                             .goes_first = goes_first,
                             .priority = record.priority,
                             .available_at_ms = record.available_at_ms,
                             .sequence = record.sequence};
    return rc;
}

static int read_range(const rds_reply *reply, jobq_batch *out, jobq_peek_range *range)
{
    const size_t count = reply->count / VALUES_PER_JOB;
    rds_iter iter = {reply, 0};
    int rc = 0;

    if (count == 0)
        return 0;
    range->jobs = jobq_batch_alloc(out, count * sizeof(*range->jobs));
    if (!range->jobs)
        return jobq__error_nomem();
    while (range->count < count && rc == 0)
        rc = read_job(&iter, out, &range->jobs[range->count++]);
    return rc;
}

int jobq__redis_peek(void *handle, jobq_peek *peek)
{
    rds_store *store = handle;
    rds_iter iter;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;

    jobq__redis_begin_script(store, RDS_SCRIPT_PEEK, &peek->queue, 1,
                             FIXED_ARGS + ARGS_PER_RANGE * peek->range_count);
    /* Only a range without a lane has a priority bound, and such a range is always the only one. */
    jobq__redis_add_int(&store->conn, peek->ranges[0].below_priority);
    jobq__redis_add_int(&store->conn, peek->with_bodies);
    for (size_t i = 0; i < peek->range_count; i++) {
        jobq__redis_add_slice(&store->conn, peek->ranges[i].lane);
        jobq__redis_add_int(&store->conn, (int64_t)peek->ranges[i].limit);
    }
    rc = jobq__redis_call_array(store, &iter, RDS_IDEMPOTENT);
    if (rc == 0 && iter.array->count != peek->range_count)
        return jobq__redis_protocol_error(store);

    for (size_t i = 0; i < peek->range_count && rc == 0; i++)
        rc = read_range(iter.array->item[i], peek->out, &peek->ranges[i]);
    return rc;
}
