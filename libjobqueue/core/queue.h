/* SPDX-License-Identifier: MIT
 *
 * Internals of jobq_queue, the queue handle.
 */
#ifndef JOBQ_CORE_QUEUE_H
#define JOBQ_CORE_QUEUE_H

#include <jobqueue/queue.h>
#include <jobqueue/sys/admin.h>

#include "core/heartbeat_thread.h"
#include "core/metrics/metrics.h"
#include "core/record/id.h"
#include "core/rescue.h"
#include "core/string_set.h"
#include "driver/driver.h"

/* In-process counters. LEASE_REJECTED counts writes that were refused because the lease was lost,
 * RESULTS_LOST outcomes that could not be stored, and DRAIN_EXPIRED jobs that outlasted a graceful
 * shutdown. LAST_AGE is a gauge: the age of the latest job at its delivery. */
#define JOBQ__COUNTER_LIST(X)           \
    X(PUSHED, "pushed")                 \
    X(PUSH_REJECTED, "push_rejected")   \
    X(STORE_FAILURES, "store_failures") \
    X(LEASE_REJECTED, "lease_rejected") \
    X(RECEIVED, "received")             \
    X(DONE, "done")                     \
    X(FAILED, "failed")                 \
    X(RETRIED, "retried")               \
    X(RELEASED, "released")             \
    X(TIMED_OUT, "timed_out")           \
    X(CRASHED, "crashed")               \
    X(REQUEUED, "requeued")             \
    X(CLEANUP_FAILED, "cleanup_failed") \
    X(DRAIN_EXPIRED, "drain_expired")   \
    X(RESULTS_LOST, "results_lost")     \
    X(DEAD, "dead")                     \
    X(LAST_AGE, "last_job_age_ms")
#define JOBQ__COUNTER_ENUM(constant, name) JOBQ__COUNT_##constant,
enum { JOBQ__COUNTER_LIST(JOBQ__COUNTER_ENUM) JOBQ__COUNTERS };
extern const char *const jobq__counter_names[JOBQ__COUNTERS];
/* The counter that an outcome always increments, or -1. */
extern const int jobq__outcome_counter[JOBQ_OUTCOMES];

enum {
    JOBQ__QUEUE_SIZE = 129, /* a queue's name with its NUL */
    JOBQ__CHECKED_CONNECTIONS = 32
};

/* jobq_queue_reserve registers its caller in the store as a worker with a lease. While that
 * registration holds no job, it is spare, and the next call reuses it. */
typedef struct {
    char id[JOBQ__WORKER_ID_SIZE]; /* "" = none */
    int64_t lease_ms;              /* the length of its lease */
    int64_t until_mono_ms;         /* when that lease ends */
    int64_t fork_generation;       /* jobq__fork_generation() in the process that created it */
    jobq__string_set queues;       /* all that the handle has fetched from; the record lists them */
    int64_t describe_at_mono_ms;   /* when that list is next written to the record */
} jobq__spare_worker;

/* The pause cache of jobq_queue_reserve (see control/pauses.h). */
typedef struct {
    jobq_batch batch;
    const jobq_pause *first; /* the list of pauses, allocated in `batch`; NULL if none */
    int64_t caller_until_ms; /* when this process's own pause ends; valid if there are pauses */
    int64_t control_version; /* at the time of the read */
    bool known;              /* the cache has been loaded and is valid */
    int64_t read_mono_ms, store_ms; /* time of the read on the monotonic and store clocks */
} jobq__pause_cache;

/* See api/limits/declared.h. */
typedef struct {
    jobq__arena arena;
    const char *source; /* NULL if the application does not declare its limits */
    struct jobq__declared_queue *queues;
    int64_t started_ms;       /* the store's time at the first check */
    int64_t check_at_mono_ms; /* when the next one is due */
} jobq__declared_limits;

struct jobq_queue {
    jobq__store *store;
    jobq_conf *conf; /* the connection options */
    int64_t counters[JOBQ__COUNTERS];
    jobq__metrics_buffer metrics;
    jobq_deletion_listener *deletion_listener;
    void *deletion_listener_data;
    jobq__declared_limits declared_limits;

    /* ---- memory that each call reuses -------------------------------------------------------- */

    jobq_batch batch; /* for the records that the store returns */
    jobq_push *items; /* for jobq_queue_push_many */
    size_t item_capacity;

    /* ---- for pointing the handle to another store -------------------------------------------- */

    /* The caller's options, without those of the configured connection. NULL if it gave a DSN. */
    jobq_conf *base_conf;
    jobq_queue *saved_original; /* the real handle while a test uses a memory store, or NULL */

    /* ---- for views --------------------------------------------------------------------------- */

    jobq_queue *parent;  /* NULL unless this is a view */
    bool in_transaction; /* the application may have a transaction open on this view's connection */
    /* The ids of the application's connections that were found to lead to the store's database. */
    uint64_t checked_connections[JOBQ__CHECKED_CONNECTIONS];
    int64_t simple_pushes; /* since one last came through a new connection */

    /* ---- for manual consumers ---------------------------------------------------------------- */

    jobq__spare_worker spare_worker;
    /* If the reply to a reserve call is lost, the store may have reserved a job that nobody has
     * received. This is the worker id of that call, or "". The next call requeues its jobs. */
    char in_doubt_worker[JOBQ__WORKER_ID_SIZE];
    jobq__heartbeat_list *heartbeats; /* leases renewed in the background; NULL until needed */
    jobq__pause_cache pauses;

    /* Like a worker, jobq_queue_reserve periodically runs maintenance and coordinator rounds. */
    int64_t maintain_at_mono_ms; /* when maintenance is next due */
    int64_t round_duration_ms;   /* of the last round */
    int round_failures;          /* consecutive failed rounds */
    jobq__rescue rescue;
};

/* Returns the counters to update. A view uses those of its parent. */
static inline int64_t *jobq__counters_of(jobq_queue *queue)
{
    return queue->parent ? queue->parent->counters : queue->counters;
}

/* Deregisters the spare worker record if this process created it. Errors are ignored. */
void jobq__queue_release_spare_worker(jobq_queue *queue);

/* The first function flushes metrics if a flush is due; the second flushes all of them now. Errors
 * are ignored. */
void jobq__queue_flush_due_metrics(jobq_queue *queue);
void jobq__queue_flush_metrics(jobq_queue *queue);

/* Returns true if an operation that failed with `rc` may still have taken effect. */
bool jobq__queue_error_is_ambiguous(int rc);

/* Updates the failure counters for the return code of a store call, and returns `rc`. */
int jobq__count_if_failed(jobq_queue *queue, int rc);

#endif
