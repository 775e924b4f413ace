/* SPDX-License-Identifier: MIT
 *
 * Reads a queue's job counts, the list of queue names and the server's clock.
 */
#include <stdlib.h>

#include "driver/redis/redis.h"
#include "util/error.h"

int jobq__redis_counts(void *store, jobq_slice queue, jobq_counts *counts_out)
{
    rds_iter iter;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;

    jobq__redis_begin_script(store, RDS_SCRIPT_COUNTS, &queue, 1, /* argc */ 0);
    rc = jobq__redis_call_array(store, &iter, RDS_IDEMPOTENT);
    if (rc < 0)
        return rc;

    counts_out->now_ms = jobq__redis_next_bounded(&iter);
    counts_out->ready = jobq__redis_next_bounded(&iter);
    counts_out->delayed = jobq__redis_next_bounded(&iter);
    counts_out->blocked = jobq__redis_next_bounded(&iter);
    counts_out->reserved = jobq__redis_next_bounded(&iter);
    counts_out->dead = jobq__redis_next_bounded(&iter);
    counts_out->oldest_ready_at_ms = jobq__redis_next_bounded(&iter);
    counts_out->capacity = jobq__redis_next_int(&iter);
    counts_out->cancelled = jobq__redis_next_bounded(&iter);
    counts_out->retrying = jobq__redis_next_bounded(&iter);
    return 0;
}

int jobq__redis_queues(void *store, jobq_batch *out)
{
    rds_names queues = {0};
    int rc = jobq__redis_begin_operation(store);

    rc = rc ? rc : jobq__redis_read_queue_set(store, ":queues", &queues);
    if (rc != 0 || queues.count == 0)
        return rc;
    qsort(queues.names, queues.count, sizeof(jobq_slice), jobq__compare_slices);
    for (size_t i = 0; i < queues.count; i++) {
        jobq_record *record = jobq_batch_add(out);

        if (!record || !jobq__batch_copy_slice(out, &record->queue, queues.names[i]))
            return jobq__error_nomem();
    }
    return 0;
}

int jobq__redis_now(void *handle, int64_t *now_ms_out)
{
    rds_store *store = handle;
    rds_iter iter;
    int rc = jobq__redis_begin_operation(store);

    if (rc < 0)
        return rc;
    jobq__redis_begin_command(&store->conn, "TIME", 0);
    rc = jobq__redis_call_array(store, &iter, RDS_IDEMPOTENT);
    if (rc == 0)
        *now_ms_out = jobq__redis_next_time(&iter);
    return rc;
}
