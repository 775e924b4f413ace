/* SPDX-License-Identifier: MIT */
#include <stdio.h>

#include "core/push/capacity.h"
#include "util/error.h"

int jobq_queue_set_capacity(jobq_queue *queue, const char *name, size_t n, int64_t capacity)
{
    jobq_capacity_params params = {.queue = jobq__slice(name, n), .value = capacity};
    int rc;

    jobq__error_clear();
    rc = jobq__check_queue(name, n);
    if (rc == 0 && (capacity < 0 || capacity > JOBQ__CAPACITY_MAX))
        rc = jobq__error_invalid("capacity",
                                 "capacity must be an integer from 0 (no limit) to "
                                 "1000000000000, got %lld",
                                 (long long)capacity);
    return rc < 0 ? rc : jobq__count_if_failed(queue, jobq__store_capacity(queue->store, &params));
}

/* Sets and returns JOBQ_EFULL. The error carries `capacity`, which is 0 if it could not be read,
 * for jobq_error_native to return. */
static int fail_full(jobq_slice name, int64_t capacity)
{
    char limit[48] = "";

    if (capacity > 0)
        snprintf(limit, sizeof(limit), " (capacity %lld)", (long long)capacity);
    jobq__error_set_subject(JOBQ_EFULL, name.p, name.n, "queue \"%.*s\" is full%s", (int)name.n,
                            (const char *)name.p, limit);
    return jobq__error_mark_retryable(capacity);
}

/* Also reads the capacity into `params`. */
static int read_room(jobq__store *store, jobq_capacity_params *params, int64_t *room_out)
{
    jobq_counts counts;
    int rc;

    *room_out = INT64_MAX;
    rc = jobq__store_capacity(store, params);
    if (rc < 0 || params->capacity == 0)
        return rc;
    rc = jobq__store_counts(store, params->queue, &counts);
    if (rc < 0)
        return rc;
    *room_out = params->capacity - (counts.ready + counts.delayed + counts.blocked +
                                    counts.reserved + counts.dead - counts.cancelled);
    return 0;
}

int jobq__capacity_room(jobq__store *store, jobq_slice name, int64_t *room_out)
{
    return read_room(store, &(jobq_capacity_params){.queue = name, .read = true}, room_out);
}

int jobq__capacity_check(jobq__store *store, jobq_slice name, int64_t added)
{
    jobq_capacity_params params = {.queue = name, .read = true};
    int64_t room;
    const int rc = read_room(store, &params, &room);

    return rc == 0 && added > room ? fail_full(name, params.capacity) : rc;
}

int jobq__capacity_error(jobq_queue *queue, jobq_slice name, jobq__full_queue *cache)
{
    jobq_capacity_params params = {.queue = name, .read = true};

    /* A bulk push may fail for many jobs of one queue, so the capacity is read only once. */
    if (!cache->queue.p || !jobq__slice_equal(cache->queue, name))
        *cache = (jobq__full_queue){
            name, jobq__store_capacity(queue->store, &params) < 0 ? 0 : params.capacity};
    return fail_full(name, cache->capacity);
}
