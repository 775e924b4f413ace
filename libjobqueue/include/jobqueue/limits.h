/* SPDX-License-Identifier: MIT
 *
 * Concurrency limits, rate limits, ordering and weights, for a queue or for groups of its jobs. A
 * job belongs to the group that its push option `group` names. Limits are saved in the store and
 * apply to all workers together. A job that waits for a limit is blocked, which uses no attempt.
 *
 * In these functions, `name` is the queue (`n` bytes), and `group` (`group_n` bytes) is one of:
 *
 *     NULL        the total of all jobs in the queue
 *     "shop:42"   one group
 *     "shop:*"    each group whose name starts with "shop:", separately; "*" matches all groups
 *
 * If several limits match a group, each option comes from the longest match that sets it.
 */
#ifndef JOBQUEUE_LIMITS_H
#define JOBQUEUE_LIMITS_H

#include <jobqueue/inspect.h>

JOBQ_BEGIN_DECLS

/* Sets a limit, and replaces all options of an earlier limit with the same `name` and `group`.
 * `options` has the scope JOBQ_SCOPE_LIMIT and must set at least one option. `weight` and `ordered`
 * require a group. Jobs that are already running are not affected.
 *
 * An unchanged limit costs one read and no write, so an application may set its limits whenever it
 * starts. Returns 0, JOBQ_EINVAL (also for the 101st prefix in a queue) or a store error.
 * @since 0.1 */
JOBQ_API int jobq_queue_limit(jobq_queue *queue, const char *name, size_t n, const char *group,
                              size_t group_n, const jobq_conf *options);

/* Removes the limit that was set with the same `name` and `group`. Returns 1, 0 if there was no
 * such limit, or an error code. @since 0.1 */
JOBQ_API int jobq_queue_remove_limit(jobq_queue *queue, const char *name, size_t n,
                                     const char *group, size_t group_n);

/* One limit as it was set. A numeric option that it does not set is 0. */
typedef struct {
    const char *queue;
    const char *group; /* NULL for the queue's own limit */
    int64_t concurrency, rate, per_ms, weight;
    int ordered; /* 1, 0, or -1 if not set */
    /* How much is in use, as last recorded by a worker. Both are -1 for a prefix, because each
     * matching group is counted separately. */
    int64_t concurrency_used; /* jobs that are running or about to */
    int64_t rate_used;        /* starts in the last `per_ms`, and jobs that are about to start */
    /* 1 if the record is damaged or from a later version. No option is then set, and the usage is
     * -1. The queue's own limit also stands for its prefixes, which are in the same record. */
    int unreadable;
} jobq_limit;

/* A snapshot of limits. It owns the elements and their strings. */
typedef struct jobq_limits jobq_limits;

/* Lists the limits of one queue, or of all queues if `name` is NULL. For each queue, its own limit
 * is followed by the prefixes and then the single groups, both sorted by name. Free *limits_out
 * with jobq_limits_free. Returns 0 or an error code. @since 0.1 */
JOBQ_API int jobq_queue_limits(jobq_queue *queue, const char *name, size_t n,
                               jobq_limits **limits_out);
/* Returns the number of limits in the snapshot, or 0 if `limits` is NULL. */
JOBQ_API size_t jobq_limits_count(const jobq_limits *limits);
/* Returns the i-th limit, or NULL if `i` is out of range. */
JOBQ_API const jobq_limit *jobq_limits_get(const jobq_limits *limits, size_t i);
JOBQ_API void jobq_limits_free(jobq_limits *limits);

JOBQ_END_DECLS
#endif
