/* SPDX-License-Identifier: MIT
 *
 * The limits that an application declares (rule U11). The list that is kept stored belongs to the
 * queue handle, because both a worker and jobq_queue_reserve do that.
 */
#ifndef JOBQ_API_LIMITS_DECLARED_H
#define JOBQ_API_LIMITS_DECLARED_H

#include "api/limits/change.h"
#include "core/queue.h"

enum { JOBQ__DECLARATIONS_INTERVAL_MS = 10000 };

typedef struct jobq__declared_queue {
    struct jobq__declared_queue *next;
    const char *name;
    struct jobq__declared_limit *limits;
    bool has_read_deletions;
} jobq__declared_queue;

/* What jobq__declared_limits_check has found. */
typedef struct {
    enum {
        JOBQ__LIMITS_CHECKED,  /* nothing is left to do */
        JOBQ__LIMIT_STORED,    /* at its first check */
        JOBQ__LIMIT_RESTORED,  /* at a later one */
        JOBQ__LIMIT_REMOVED,   /* its declaration was deleted */
        JOBQ__LIMIT_OVERRIDDEN /* an operator's change stands; not repeated at later checks */
    } outcome;
    const jobq__shared_rule *limit;
} jobq__limit_check;

/* Starts an empty list of declarations. `source`, such as "from Django's settings", is their
 * default note, and tells them from those of another framework. */
int jobq__declared_limits_begin(jobq__declared_limits *all, const char *source);
/* Adds a copy of a limit from jobq__limit_parse, without calling the store. */
int jobq__declared_limits_add(jobq__declared_limits *all, jobq_slice queue,
                              const jobq__rule_change *limit);
/* Returns the list's rule for the same jobs as `limit`, or NULL. */
const jobq__rule *jobq__declared_limits_find(const jobq__declared_limits *all, jobq_slice queue,
                                             const jobq__shared_rule *limit);
/* Adds the limits of `other`, and takes its source if the list has none. */
int jobq__declared_limits_merge(jobq__declared_limits *all, const jobq__declared_limits *other);
/* Includes queues whose jobs this process runs, as their last declaration may have been deleted.
 * Does nothing without jobq__declared_limits_begin. */
int jobq__declared_limits_serve(jobq_queue *handle, const jobq_slice *queues, size_t count);

/* Compares a queue's declarations with the store, up to the first one that has an outcome. Call it
 * until that is JOBQ__LIMITS_CHECKED. Returns 0 or an error code. */
int jobq__declared_limits_check(jobq_queue *handle, jobq__declared_queue *queue,
                                jobq__limit_check *out);
/* For jobq_queue_reserve: serves the queues, and checks all declarations if that is due. */
int jobq__declared_limits_keep(jobq_queue *handle, const jobq_slice *queues, size_t count);

#endif
