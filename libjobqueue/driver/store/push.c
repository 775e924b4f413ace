/* SPDX-License-Identifier: MIT
 *
 * Validates new jobs, and passes them to the driver in chunks.
 */
#include "driver/store/call.h"
#include "util/clock.h"

enum { NAME_MAX_BYTES = 255, UNIQUE_MAX_BYTES = 1024, PRIORITY_MAX = 9 };

/* jobq__store_push assumes that a connection still works if it was used this recently. */
enum { RECENTLY_USED_MS = 10000 };

int jobq__store_check_push(const jobq_driver *driver, const jobq_push *item)
{
    int rc = check_length("id", item->id, 1, ID_MAX_BYTES);

    rc = rc ? rc : check_queue(item->queue);
    rc = rc ? rc : check_length("name", item->name, 1, NAME_MAX_BYTES);
    rc = rc ? rc : check_length("unique", item->unique, item->unique.p ? 1 : 0, UNIQUE_MAX_BYTES);
    rc = rc ? rc : check_length("group", item->group, item->group.p ? 1 : 0, JOBQ_GROUP_MAX);
    if (rc == 0)
        rc = check_feature(driver, item->guard, JOBQ_FEATURE_USER_STATEMENT,
                           "guards, which are Redis scripts; check the condition in your own "
                           "transaction, and push through its connection");
    if (rc)
        return rc;
    if (item->priority > PRIORITY_MAX)
        return jobq__error_set(JOBQ_EINVAL, "priority %d is out of range (allowed: 0 to %d)",
                               item->priority, PRIORITY_MAX);
    if (item->version < 1)
        return jobq__error_set(JOBQ_EINVAL, "version %d is out of range (allowed: 1 and above)",
                               (int)item->version);
    if (item->body.n > driver->max_body || item->header.n > driver->max_body)
        return jobq__error_set(
            JOBQ_ELIMIT, "the body has %zu byte%s, the %s driver accepts at most %zu", item->body.n,
            jobq__plural((int64_t)item->body.n), driver->name, driver->max_body);
    return 0;
}

static int check_and_push(jobq__store *store, jobq_push *items, size_t n)
{
    size_t max = store->driver->max_batch, done = 0;
    int rc = 0;

    for (size_t i = 0; i < n && rc == 0; i++)
        rc = jobq__store_check_push(store->driver, &items[i]);
    if (rc == 0)
        rc = jobq__store_ensure_ready(store);
    while (rc == 0 && done < n) {
        const size_t part = n - done < max ? n - done : max;

        rc = translate_write_error(store, store->driver->push(store->handle, items + done, part));
        rc = rc ? rc : jobq__reply_check_pushes(store->driver, items + done, part);
        if (rc == 0)
            done += part;
    }
    for (; done < n; done++)
        items[done].result = rc;
    return rc;
}

/* A connection that was cached between web requests is normally tested before its next use. To save
 * that round trip, a push of one job skips the test if the connection was used recently. If the
 * push then fails with an error that means nothing was stored, it is repeated on a new
 * connection. */
int jobq__store_push(jobq__store *store, jobq_push *items, size_t n)
{
    if (n == 1 && jobq__store_needs_validation(store) && jobq__store_is_open(store) &&
        jobq__clock_mono_ms() - store->cache.idle_since_ms < RECENTLY_USED_MS) {
        int rc;

        jobq__store_mark_as_validated(store);
        rc = check_and_push(store, items, n);
        if (rc != JOBQ_EIO && rc != JOBQ_ECONF)
            return rc;
        jobq__store_disconnect(store);
        jobq__error_clear();
        items->result = 0;
    }
    return check_and_push(store, items, n);
}
