/* SPDX-License-Identifier: MIT
 *
 * Checks the results of driver operations (see reply_check.h).
 */
#include "driver/reply_check.h"

#include <string.h>

#include "util/error.h"

static int reply_error(const jobq_driver *driver, const char *problem)
{
    return jobq__error_set_driver(JOBQ_EPROTO, JOBQ__RETRYABLE, driver->name, 0,
                                  "%s: the store sent an invalid reply: %s", driver->name, problem);
}

int jobq__reply_check_clock(const jobq_driver *driver, int64_t now_ms)
{
    if (now_ms >= 0 && now_ms < JOBQ__REPLY_NUMBER_LIMIT)
        return 0;
    return reply_error(driver, "its current time is out of range");
}

int jobq__reply_check_pushes(const jobq_driver *driver, const jobq_push *items, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (items[i].result > 0 && !items[i].key_owner[0]) /* a conflict or a replacement */
            return reply_error(driver, "it does not name the owner of a unique key");
    return 0;
}

static bool sorts_before(jobq_slice a, jobq_slice b)
{
    const size_t n = a.n < b.n ? a.n : b.n;
    const int order = n ? memcmp(a.p, b.p, n) : 0;

    return order < 0 || (order == 0 && a.n < b.n);
}

/* Callers remove the range's prefix from a key without checking that it is there. */
static int check_range(const jobq_driver *driver, const jobq_kv_range *range)
{
    if (range->count > range->limit)
        return reply_error(driver, "it has more keys than were requested");
    for (size_t i = 0; i < range->count; i++) {
        const jobq_slice key = range->items[i].key;

        if (key.n == 0 || sorts_before(key, range->from) || !sorts_before(key, range->to))
            return reply_error(driver, "it has a key outside the requested range");
    }
    return 0;
}

int jobq__reply_check_kv_read(const jobq_driver *driver, const jobq_kv_read *read)
{
    int rc = jobq__reply_check_clock(driver, read->now_ms);

    for (size_t i = 0; i < read->range_count && !read->busy && rc == 0; i++)
        rc = check_range(driver, &read->ranges[i]);
    return rc;
}
