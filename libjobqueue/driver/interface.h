/* SPDX-License-Identifier: MIT
 *
 * The interface that a store driver implements. doc/internals/driver-contract.md specifies the
 * guarantees of each operation, and tests/contract/ verifies them.
 *
 * A driver contains no policy. It does not count tries, and it treats headers and bodies as opaque
 * bytes. It retries only transient store errors such as deadlocks. The store layer
 * validates arguments and sizes before it calls the driver.
 *
 * Input slices are borrowed for the duration of the call. Output is allocated in the caller's
 * jobq_batch.
 *
 * A plain job needs three operations: `push` stores it, `exchange` reserves it for a worker and
 * later records its outcome, and `renew` keeps that worker's lease alive. The headers in interface/
 * describe each operation with its parameters.
 */
#ifndef JOBQ_DRIVER_INTERFACE_H
#define JOBQ_DRIVER_INTERFACE_H

#include <jobqueue/sys/holds.h>

#include "driver/interface/activity.h"
#include "driver/interface/admin.h"
#include "driver/interface/admission.h"
#include "driver/interface/attachments.h"
#include "driver/interface/config.h"
#include "driver/interface/exchange.h"
#include "driver/interface/inspect.h"
#include "driver/interface/journal.h"
#include "driver/interface/kv.h"
#include "driver/interface/lease.h"
#include "driver/interface/push.h"
#include "driver/interface/record.h"
#include "driver/interface/transaction.h"
#include "driver/interface/wait.h"

/* The flags of jobq_driver.features. */
enum {
    JOBQ_FEATURE_SHARED = 1,          /* other processes see the same store */
    JOBQ_FEATURE_ATOMIC_BATCH = 2,    /* a batch push is all or nothing */
    JOBQ_FEATURE_FILE = 4,            /* the URL names a file, whose path is made absolute */
    JOBQ_FEATURE_HOST_CLOCK = 16,     /* uses this host's clock (the boot clock for leases) */
    JOBQ_FEATURE_USER_STATEMENT = 32, /* supports jobq_push.guard and execute_fenced */
    JOBQ_FEATURE_TX_STATEMENT = 64,   /* supports tx_statement */
    JOBQ_FEATURE_EVICTION = 128       /* the server can be configured to evict jobs */
};

/* A driver's operation table. Operations return 0, or set the last error (jobq__error_set) and
 * return its negative code. Each call must finish by its deadline and must leave no statement,
 * transaction or lock open. All operations are required, except those in the last group. */
typedef struct jobq_driver {
    const char *name;
    const char *schemes; /* "postgresql postgres" */
    uint64_t features;
    size_t max_batch; /* maximum jobs per push, or settled plus reserved per exchange */
    size_t max_body;
    /* The supported driver-specific options, separated by spaces: "prefix ca cert". The store layer
     * rejects the others. */
    const char *options;
    /* Returns whether the client library accepts an option that is not listed. May be NULL. */
    bool (*accepts_option)(const char *name);
    /* NULL-terminated list of client library options, also for "did you mean". May be NULL. */
    const char *const *client_options;

    /* --- the connection --- */
    int (*open)(const jobq_driver_config *config, void **store_out);
    void (*close)(void *store);      /* accepts NULL */
    void (*after_fork)(void *store); /* frees the handle without sending anything */
    int (*schema)(void *store);      /* creates or migrates the schema; safe to run concurrently */
    /* Reads the version of a usable schema, which may be higher than the library's. */
    int (*schema_version)(void *store, int64_t *version_out);

    /* --- pushing and running jobs --- */
    int (*push)(void *store, jobq_push *items, size_t n);
    int (*exchange)(void *store, jobq_exchange *params);
    int (*renew)(void *store, jobq_renewal *params);
    /* Deletes the worker's record, unless it has reserved jobs. */
    int (*deregister)(void *store, jobq_slice worker);
    /* Lists the id, queue and token of each job that the worker has reserved. */
    int (*list_reserved)(void *store, jobq_slice worker, jobq_batch *out);
    /* Lists the workers that are alive or still have reserved jobs (jobq_batch_add_worker). */
    int (*workers)(void *store, jobq_batch *out);
    int (*wait)(void *store, const jobq_wait *params); /* JOBQ_WAIT_* or an error */
    int (*watch)(void *store, jobq_watch *params);     /* finds the queues that have work */
    int (*maintain)(void *store, jobq_maintenance *params);

    /* --- inspection --- */
    int (*find)(void *store, jobq_find_params *params);
    int (*list)(void *store, jobq_list_params *params);
    int (*counts)(void *store, jobq_slice queue, jobq_counts *counts_out);
    int (*queues)(void *store, jobq_batch *out); /* sets only `queue`; sorted by name */

    /* --- administration --- */
    int (*update_jobs)(void *store, jobq_update_params *params); /* changes nothing on error */
    int (*change_queue)(void *store, jobq_queue_change *params); /* may be JOBQ_EUNSUPPORTED */
    int (*reschedule)(void *store, jobq_reschedule_params *params);
    int (*control)(void *store, jobq_control *params); /* pauses and restart requests */
    /* Takes 1 to max_batch distinct jobs, which differ only in id, keep_ms and failure_hook. */
    int (*cancel)(void *store, jobq_cancel_params *jobs, size_t n);
    int (*clear)(void *store, jobq_clear_params *params);
    int (*capacity)(void *store, jobq_capacity_params *params);

    /* --- statistics over time (interface/activity.h), and diagnosis --- */
    /* The entries are distinct, and sorted by kind, queue, time and label. May return
     * JOBQ_ACTIVITY_STORE_FULL. */
    int (*add_activity)(void *store, const jobq_activity *entries, size_t n);
    int (*read_activity)(void *store, jobq_activity_range *range);
    /* Deletes the queue's entries of the kind that are not in the range, and up to 1000 entries of
     * the kind in any queue that are older than `from_ms`. */
    int (*trim_activity)(void *store, const jobq_activity_range *range);
    /* Deletes the queue's oldest entries of the kind until their weights add up to at least
     * `weight`, but at most 100. Returns them in `entries`, oldest first and with empty data. No
     * entry is returned to two callers. The range's times are ignored. */
    int (*pop_activity)(void *store, jobq_activity_range *range);
    /* Reports problems as findings. Fails only if the store cannot be queried at all. */
    int (*diagnose)(void *store, jobq_diagnose_params *params);

    /* --- the state of limits, schedules, chains and batches (interface/kv.h) --- */
    int (*kv_read)(void *store, jobq_kv_read *params);
    int (*peek)(void *store, jobq_peek *params); /* the outputs of the ranges are initially zero */
    int (*kv_commit)(void *store, jobq_kv_commit *params);

    /* --- a job's saved steps and signals, jobs from another store, and the store's clock --- */
    int (*attachments)(void *store, jobq_attachments *params);
    int (*restore)(void *store, const jobq_restore *params);
    int (*now)(void *store, int64_t *now_ms_out);

    /* --- optional --- */
    /* Executes a handler's own statement, but only if its worker still holds the job. */
    int (*execute_fenced)(void *store, jobq_fenced_params *params);
    /* Builds the SQL that pushes or completes a job in the application's own transaction. */
    int (*tx_statement)(void *store, jobq_tx_params *params);
    /* The SQL for other writes in such a transaction, or NULL. Requires tx_statement. */
    const jobq_tx_dialect *tx_dialect;
    /* Returns whether the connection may stay open between web requests. NULL means always. */
    bool (*can_persist)(void *store);
    int (*advance_time)(void *store, int64_t ms); /* moves the store's clock, for tests */
    /* These imitate a rollback in applications' tests. label_writes gives the following writes a
     * label (0 = none). undo_writes ends the labelling, and reverts the pushes, flows and signals
     * with that label. */
    int (*label_writes)(void *store, int64_t label);
    int (*undo_writes)(void *store, int64_t label);
    /* Required with tx_statement. Lists the queues (only `queue` is set) that have deferred pushes
     * or signals, which are journal messages with a job id. */
    int (*deferred_queues)(void *store, jobq_batch *out);
    /* Required if `counts` takes longer the more jobs there are. */
    int (*count_backlog)(void *store, jobq_backlog_page *page);
    /* For a store in a server's memory: the limit of the server that has the activity log, or 0 if
     * there is none or it cannot be read. */
    int (*memory_limit)(void *store, int64_t *bytes_out);
    /* For a store that cannot join the application's transaction: jobq_queue_release_holds, for 1
     * to max_batch jobs. */
    int (*release_holds)(void *store, jobq_slice queue, const jobq_hold *holds, size_t n);
} jobq_driver;

#endif
