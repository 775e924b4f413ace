/* SPDX-License-Identifier: MIT
 *
 * Helpers for the wrappers of driver operations. Each check returns 0, or sets the last error and
 * returns its code.
 */
#ifndef JOBQ_DRIVER_STORE_CALL_H
#define JOBQ_DRIVER_STORE_CALL_H

#include "driver/store/reply_check.h"
#include "driver/store/store.h"
#include "util/error.h"
#include "util/str.h"

enum { ID_MAX_BYTES = 128, QUEUE_MAX_BYTES = 128 };

static inline int check_length(const char *field, jobq_slice value, size_t min, size_t max)
{
    if ((value.p || min == 0) && value.n >= min && value.n <= max)
        return 0;
    return jobq__error_invalid(field, "the %s has %zu byte%s (allowed: %zu to %zu)", field, value.n,
                               jobq__plural((int64_t)value.n), min, max);
}

static inline int check_count(const char *what, size_t count, size_t max)
{
    if (count <= max)
        return 0;
    return jobq__error_set(JOBQ_ELIMIT, "one call has %zu %s (allowed: at most %zu)", count, what,
                           max);
}

/* Rejects a feature that the store does not support, rather than ignoring it. */
static inline int check_feature(const jobq_driver *driver, bool used, unsigned feature,
                                const char *name)
{
    if (!used || driver->features & feature)
        return 0;
    return jobq__error_set(JOBQ_EUNSUPPORTED, "the %s store does not support %s", driver->name,
                           name);
}

/* An internal queue's name has a one-byte prefix. */
static inline int check_queue(jobq_slice queue)
{
    return check_length("queue", queue, 1,
                        QUEUE_MAX_BYTES + (jobq__queue_is_internal(queue) ? 1 : 0));
}

static inline int check_lease(jobq_slice worker, int64_t lease_ms)
{
    const int rc = check_length("worker", worker, 1, ID_MAX_BYTES);

    if (rc < 0 || lease_ms > 0)
        return rc;
    return jobq__error_set(JOBQ_EINVAL, "lease %lld ms is out of range (allowed: above 0)",
                           (long long)lease_ms);
}

int jobq__store_check_push(const jobq_driver *driver, const jobq_push *item);

/* Opens the store and, if automatic migration is enabled, ensures that the schema is current. */
int jobq__store_ensure_ready(jobq__store *store);

/* Calls a driver operation, after opening the store if necessary. */
#define CALL_DRIVER(store, operation, ...) \
    (jobq__store_ensure_ready(store) < 0   \
         ? jobq__error_code()              \
         : (store)->driver->operation((store)->handle, __VA_ARGS__))

static inline const jobq_record *last_job(const jobq_batch *batch)
{
    return batch ? batch->last : NULL;
}

/* Corrects invalid fields in the jobs that a driver call has appended to `out`, even if the call
 * then failed. `last` was the last job in `out` before the call, or NULL. An invalid state becomes
 * `fallback_state`. Returns `rc`, the result of the call, unless memory runs out. */
static inline int sanitize_new_jobs(int rc, jobq_batch *out, const jobq_record *last,
                                    uint8_t fallback_state)
{
    if (!out || jobq__reply_sanitize_jobs(out, last ? last->next : out->first, fallback_state) == 0)
        return rc;
    return JOBQ_ENOMEM;
}

/* Returns `rc`, the result of a write, but turns JOBQ_ENOMEM into JOBQ_EUNKNOWN for a database
 * server. Memory may have run out after the commit, while the driver read the reply, and
 * JOBQ_ENOMEM would wrongly promise that nothing has changed. */
static inline int translate_write_error(const jobq__store *store, int rc)
{
    /* Only a store without a server, such as SQLite, uses this host's clock. */
    const bool is_in_process = store->driver->features & JOBQ_FEATURE_HOST_CLOCK;

    if (rc != JOBQ_ENOMEM || store->is_view || is_in_process)
        return rc;
    return jobq__error_set_driver(JOBQ_EUNKNOWN, 0, store->driver->name, 0,
                                  "%s: out of memory; the write may or may not have been committed",
                                  store->driver->name);
}

#endif
