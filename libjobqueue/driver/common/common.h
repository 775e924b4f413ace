/* SPDX-License-Identifier: MIT
 *
 * What all drivers share: retention limits, error messages, polling helpers and the list of the
 * operations that each must define.
 */
#ifndef JOBQ_DRIVER_COMMON_H
#define JOBQ_DRIVER_COMMON_H

#include <jobqueue/inspect.h>
#include <poll.h>

#include "driver/driver.h"

enum {
    JOBQ__HISTORY_MAX = 10, /* history entries retained per job */
    JOBQ__TOP_PRIORITY = 9  /* the lowest is 0 */
};

/* The limits of the activity log. */
enum {
    JOBQ__ACTIVITY_RETENTION_MS = 86400000, /* a day */
    JOBQ__SUMMARY_RETENTION_MS = 691200000, /* eight days, the longest of any kind of entry */
    JOBQ__EXPIRED_PER_TRIM = 1000,          /* the most expired entries that one call deletes */
    JOBQ__ENTRIES_PER_POP = 100 /* the most entries that one call of pop_activity takes */
};

/* Each sets the error record and returns its code; `driver` is the driver's name. */
int jobq__error_job_not_found(jobq_slice id);                         /* JOBQ_ENOTFOUND */
int jobq__error_invalid_cursor(void);                                 /* JOBQ_EINVAL */
int jobq__error_lease_expired(const char *driver, jobq_slice worker); /* JOBQ_ELEASE */
int jobq__error_wait_failed(const char *driver); /* JOBQ_EINTR or JOBQ_EIO, depending on errno */

/* Appends a finding for `jobqueue doctor`, truncated to 1000 bytes. `check` and `advice` are not
 * copied. Returns 0 or JOBQ_ENOMEM. */
JOBQ_PRINTF(5, 6)
int jobq__add_finding(jobq_diagnose_params *report, int severity, const char *check,
                      const char *advice, const char *fmt, ...);

/* Returns the next polling interval, which grows from 10 ms to `max_ms`. *interval_ms is the
 * backoff state; set it to 0 to restart. */
int64_t jobq__poll_backoff(int64_t *interval_ms, int64_t max_ms);

/* The earlier of two times, where 0 means never. */
static inline int64_t jobq__earliest(int64_t a, int64_t b)
{
    return a == 0 || (b != 0 && b < a) ? b : a;
}

/* Lowers *earliest_ms (0 = never) to `at_ms`, which must be an actual time. */
static inline void jobq__keep_earliest(int64_t *earliest_ms, int64_t at_ms)
{
    if (*earliest_ms == 0 || at_ms < *earliest_ms)
        *earliest_ms = at_ms;
}

/* Whether the commit must wait for the disk. Settlements and the running list must survive a power
 * failure. Losing a reservation only leaves the jobs ready. */
static inline bool jobq__exchange_must_persist(const jobq_exchange *exchange)
{
    return exchange->settle_count > 0 || exchange->running_count > 0;
}

/* Absent if the running list is empty. */
static inline jobq_slice jobq__running_bytes(const jobq_exchange *exchange)
{
    return (jobq_slice){exchange->running_count ? exchange->running : NULL,
                        exchange->running_count * sizeof(*exchange->running)};
}

/* The operations of jobq_driver that every driver defines as jobq__DRIVER_OPERATION, for example
 * jobq__redis_push. They are documented in interface.h. A driver passes one of the two macros below
 * as X, to declare its functions and to fill its jobq_driver table. */
#define JOBQ__OPERATION_LIST(X, driver)                                              \
    X(driver, schema, void *store)                                                   \
    X(driver, schema_version, void *store, int64_t *version_out)                     \
    X(driver, now, void *store, int64_t *now_ms_out)                                 \
    X(driver, push, void *store, jobq_push *items, size_t count)                     \
    X(driver, exchange, void *store, jobq_exchange *exchange)                        \
    X(driver, renew, void *store, jobq_renewal *renewal)                             \
    X(driver, deregister, void *store, jobq_slice worker)                            \
    X(driver, list_reserved, void *store, jobq_slice worker, jobq_batch *out)        \
    X(driver, workers, void *store, jobq_batch *out)                                 \
    X(driver, wait, void *store, const jobq_wait *params)                            \
    X(driver, watch, void *store, jobq_watch *watch)                                 \
    X(driver, maintain, void *store, jobq_maintenance *params)                       \
    X(driver, find, void *store, jobq_find_params *params)                           \
    X(driver, list, void *store, jobq_list_params *params)                           \
    X(driver, counts, void *store, jobq_slice queue, jobq_counts *counts_out)        \
    X(driver, queues, void *store, jobq_batch *out)                                  \
    X(driver, update_jobs, void *store, jobq_update_params *params)                  \
    X(driver, change_queue, void *store, jobq_queue_change *change)                  \
    X(driver, reschedule, void *store, jobq_reschedule_params *params)               \
    X(driver, control, void *store, jobq_control *control)                           \
    X(driver, cancel, void *store, jobq_cancel_params *jobs, size_t count)           \
    X(driver, clear, void *store, jobq_clear_params *params)                         \
    X(driver, capacity, void *store, jobq_capacity_params *params)                   \
    X(driver, add_activity, void *store, const jobq_activity *entries, size_t count) \
    X(driver, read_activity, void *store, jobq_activity_range *range)                \
    X(driver, trim_activity, void *store, const jobq_activity_range *range)          \
    X(driver, pop_activity, void *store, jobq_activity_range *range)                 \
    X(driver, kv_read, void *store, jobq_kv_read *read)                              \
    X(driver, peek, void *store, jobq_peek *peek)                                    \
    X(driver, kv_commit, void *store, jobq_kv_commit *commit)                        \
    X(driver, restore, void *store, const jobq_restore *params)                      \
    X(driver, attachments, void *store, jobq_attachments *params)
#define JOBQ__OPERATION_PROTOTYPE(driver, name, ...) int jobq__##driver##_##name(__VA_ARGS__);
#define JOBQ__OPERATION_MEMBER(driver, name, ...) .name = jobq__##driver##_##name,

#endif
