/* SPDX-License-Identifier: MIT
 *
 * The interface that a store driver implements. doc/internals/driver-contract.md specifies the
 * guarantees of each operation, and tests/contract/ verifies them.
 *
 * A store is the database that holds the jobs, and the core is the rest of the library. A driver
 * contains no policy. It does not count tries, and it treats headers and bodies as opaque bytes. It
 * retries only transient store errors such as deadlocks. The store layer (driver/store_*.c)
 * validates arguments and sizes before it calls the driver.
 *
 * Input slices are borrowed for the duration of the call. Output is allocated in the caller's
 * jobq_batch, a result list with its own memory. A slice is "absent" if its pointer is NULL.
 *
 * Start with jobq_driver at the end of this file, which lists the operations. A plain job needs
 * three: `push` stores it, `exchange` reserves it for a worker and later records its outcome, and
 * `renew` keeps that worker's lease alive. The other sections define the parameters:
 *
 *     jobs                       a stored job, and the terms that the other sections use
 *     push                       adding jobs
 *     cancellation and control   cancelling jobs, pausing queues and restarting workers
 *     exchange                   reserving jobs and recording their outcomes
 *     the worker's lease         heartbeats
 *     waiting and maintenance    idle workers, due jobs and dead workers
 *     inspection                 listings, counts and time series
 *     administration             retrying, moving and deleting jobs
 *     application statements     writes in the application's own transaction
 *     coordination               the storage behind limits, schedules, chains and batches
 *     attachments                data that is saved with a job
 *     restoring                  copying from another store
 *     opening                    the configuration
 */
#ifndef JOBQ_DRIVER_INTERFACE_H
#define JOBQ_DRIVER_INTERFACE_H

#include <jobqueue/queue.h>
#include <jobqueue/statement.h>

/* ---- jobs ------------------------------------------------------------------------------------ */

/* Identifies a "delivery": one reservation of a job by a worker. Only the driver interprets it. All
 * zeros means none. */
typedef struct {
    uint64_t word[3];
} jobq_lease_token;

/* How often a job has been delivered, and how those deliveries ended. */
typedef struct {
    int64_t deliveries; /* incremented by the store at each reservation */
    int64_t failures, crashes, releases;
    int64_t suspensions; /* runs that ended to wait for a time, a signal or child jobs */
    /* Consecutive deliveries that were cut short without using a try, as when a worker dies with a
     * prefetched job that it has not started. */
    int64_t stalls;
    int64_t snoozes; /* times postponed because no handler was registered */
    /* A stopwatch for the option unknown_handler_timeout. snoozed_since_ms is when it was last
     * started, or 0 while it is stopped. snoozed_for_ms is the time that it had measured before. */
    int64_t snoozed_since_ms, snoozed_for_ms;
} jobq_counters;

/* Concurrency and rate limits count jobs by "group", a name such as a customer's. A job that has a
 * group waits in the state "blocked" until it is "admitted", that is, made ready.
 *
 * That decision is made by the "coordinator", the part of the core that applies limits, fires
 * schedules and advances flows (chains and batches). It learns what has happened to jobs from the
 * queue's "journal", an event log that the driver writes (doc/internals/coordination.md).
 *
 * These flags record a job's admission. */
enum {
    JOBQ_ADMISSION_ADMITTED = 1, /* the job may be ready or reserved */
    JOBQ_ADMISSION_ORDERED = 2,  /* the job keeps its turn while it waits for a retry */
    /* A rate limit has allowed one start, so a second delivery needs a new admission. Drivers only
     * store this flag. */
    JOBQ_ADMISSION_RATE_LIMITED = 4,
    JOBQ_ADMISSION_STARTED = 8, /* set by JOBQ_OP_STARTED */
    /* Marks a blocked job whose removal the coordinator must learn of, such as a paused job at the
     * front of a group that runs in order. Drivers need no code for this flag, because they write a
     * journal entry whenever they remove or replace a job that has any flag. */
    JOBQ_ADMISSION_WATCHED = 16
};

/* A lane is a separate waiting list within a group. For example, if SendMail jobs are paused, those
 * of the group "tenant-1" move to their own lane, so that its other jobs can run.
 *
 * A stored job's `group` field holds the name of its lane: the group that it was pushed with,
 * optionally followed by this byte and a suffix of printable ASCII. To a driver, each lane is a
 * group of its own, except that a manual retry removes the suffix, and that listing a group
 * includes all of its lanes. */
enum { JOBQ_LANE_SEPARATOR = 2 };

/* A key and its value. Keys are compared as unsigned bytes. An absent value means that the key does
 * not exist; an empty value is different. */
typedef struct {
    jobq_slice key, value;
} jobq_kv;

/* One job at a time owns a unique key. A "successor" is a job that waits to take the key over (see
 * JOBQ_DUPLICATE_REPLACE). */
enum { JOBQ_UNIQUE_NONE, JOBQ_UNIQUE_OWNER, JOBQ_UNIQUE_SUCCESSOR };

/* With `omits_large`, find and list leave out a body, and a done job's result, above this size. */
enum { JOBQ_LARGE_BYTES = 4096 };

/* A job as read from a store. `body` is its payload, `header` its encoded options, and `unique` its
 * unique key. `state` is a jobq_state, and `reason` says why a job is dead. Drivers leave the
 * fields marked "core only" zero. */
typedef struct jobq_record {
    struct jobq_record *next;
    jobq_slice id, queue, name, header, body, unique;
    jobq_lease_token token; /* set only by exchange and list_reserved */
    jobq_counters counters;
    int64_t fence; /* increases with every delivery and is never reset */
    /* Relative deadlines count from deadline_base_ms: the push, manual retry or replacement. */
    int64_t enqueued_at_ms, deadline_base_ms;
    int64_t available_at_ms, reserved_until_ms, died_at_ms;
    int32_t version;
    uint8_t priority, state, reason;
    bool was_rescued;   /* it was taken back ("rescued") from a worker whose lease expired */
    uint8_t cancel;     /* pending JOBQ_CANCEL_* request; set by exchange, list_reserved and find */
    jobq_slice group;   /* absent = none */
    uint8_t admission;  /* JOBQ_ADMISSION_* */
    bool journaled;     /* its end is reported in the journal */
    bool tracked;       /* its result is kept */
    uint8_t flow_check; /* core only: whether the job's flow lets it start */
    int64_t dedup_ms;   /* how long its id stays in use after it ends */
    const struct jobq__hold *hold; /* core only: set if a pause or limit keeps it from starting */
    jobq_slice arguments;          /* core only: the arguments kept in a completed job's summary */
    size_t deleted_body_bytes;     /* core only: the size that a completed job's body had */

    /* Set only by find and list: */
    int64_t sequence;         /* the push order of a group's jobs with the same enqueued_at_ms */
    size_t omitted_bytes;     /* the size of the body if `omits_large` has left it out, or 0 */
    jobq_slice reserved_by;   /* worker id */
    jobq_slice error;         /* last error record */
    jobq_slice stored_result; /* the latest progress while reserved, then the result */
    int64_t keep_until_ms;    /* when a done or dead job is purged, 0 = never */
    jobq_slice *history;      /* entries, oldest first */
    size_t history_count;
    jobq_slice cursor; /* list only: the value of `after` that continues after this job */
    bool goes_first;   /* list only: the job is blocked, and ahead of the rest of its group */

    /* Set only by find, and by list without keys_only: */
    uint8_t unique_role; /* JOBQ_UNIQUE_* */

    /* Whether data is saved with the job (jobq_attachments). Set by find, list (even with
     * keys_only) and exchange. It may stay true after all attachments were deleted. exchange may
     * overlook those added since the job's previous delivery ended. */
    bool has_attachments;
    /* The key of the attachment, such as a signal, for which the job waits. Set like
     * unique_role. */
    jobq_slice awaited;

    /* Used only by restore: */
    const jobq_kv *attachments;
    size_t attachment_count;
} jobq_record;

/* Receives a driver's output. The caller owns it; the driver fills it with the functions below. */
typedef struct jobq_batch jobq_batch;
jobq_record *jobq_batch_add(jobq_batch *batch); /* zeroed; NULL: no memory */
/* Copies bytes into the batch. Returns an absent slice if out of memory. */
jobq_slice jobq_batch_copy(jobq_batch *batch, const void *p, size_t n);
void *jobq_batch_alloc(jobq_batch *batch, size_t n); /* aligned, zeroed */

/* ---- push ------------------------------------------------------------------------------------ */

/* What a push does if another job owns its unique key. */
enum {
    JOBQ_DUPLICATE_KEEP, /* nothing is stored */
    /* If the key's owner is waiting, it takes this push's name, version, priority, header, body,
     * group and due time, and its counters are reset. It keeps its id, enqueue time and history.
     *
     * If the owner is reserved or has attachments, the push creates or replaces the owner's single
     * successor: a job that waits for the key. A successor counts as delayed and cannot be
     * reserved. It takes over the key atomically when the owner releases it, and then waits for its
     * own due time.
     *
     * A replaced job keeps its own dedup_ms, and is tracked if either push was. */
    JOBQ_DUPLICATE_REPLACE,
    JOBQ_DUPLICATE_ERROR /* the same as KEEP for a driver */
};

/* A job to store. The first fields are as in jobq_record. */
typedef struct jobq_push {
    jobq_slice id, queue, name, header, body, unique;
    int32_t version;
    uint8_t priority;
    uint8_t on_duplicate; /* JOBQ_DUPLICATE_*; KEEP without a key */
    /* The options `track` (keep the result) and `idempotent_for` (how long the id stays in use
     * after the job ends, or 0). A driver only stores and returns them. They are separate from the
     * header, which JOBQ_DUPLICATE_REPLACE overwrites. A `failure_hook` has neither. */
    bool tracked;
    int64_t dedup_ms;
    /* REPLACE: maximum time from the replaced job's enqueue to its due time; 0 = no limit */
    int64_t max_wait_ms;
    /* An optional condition, evaluated atomically with the push. The job is stored only if the
     * first column of the first row is not NULL, 0 or an empty string. On Redis the script must not
     * return nil, false or 0. */
    const jobq_statement *guard;
    /* The id was generated for this push, so the driver may skip the duplicate check. */
    bool fresh_id;
    bool idempotent; /* core only: an existing id is not an error */
    /* Only for a push in an application's transaction (tx_statement): the whole push, encoded as a
     * journal message. Checking a unique key there would lock rows until the application commits,
     * so on a database server every push with a unique key has this field.
     *
     * If it is present, a server's driver appends it to the queue's journal instead of storing the
     * job, and the coordinator pushes the job later. The driver must lock nothing, and must report
     * JOBQ_PUSH_STORED with the push's own id even if the queue is full. */
    jobq_slice deferred;
    jobq_slice group;     /* absent = none. A job in a group is blocked until it is admitted. */
    bool journaled;       /* report the job's end in the queue's journal (jobq_job_event) */
    bool ignore_capacity; /* kv_commit only: store the job even if the queue is full */
    int64_t delay_ms;     /* relative to the store's clock; <= 0 means ready now */
    int64_t at_ms;        /* absolute, 0 = use delay_ms; a past time = now */

    /* Output: */
    /* The driver checks the id, the guard, the unique key and the capacity, in that order.
     *   JOBQ_PUSH_STORED    the job was stored
     *   JOBQ_PUSH_CONFLICT  `key_owner` is the id of the key's owner
     *   JOBQ_PUSH_REPLACED  `key_owner` is the id of the replaced job or the new successor
     *   JOBQ_EEXISTS        the id exists
     *   JOBQ_EGUARD         the guard is false
     *   JOBQ_EFULL          the queue is at its capacity */
    int result;
    char key_owner[JOBQ_ID_SIZE];
} jobq_push;

/* ---- cancellation and control ---------------------------------------------------------------- */

/* A soft request asks a running handler to stop. A hard one interrupts it. */
enum { JOBQ_CANCEL_NONE, JOBQ_CANCEL_SOFT, JOBQ_CANCEL_HARD };

/* Cancels a job. A waiting job becomes dead with the given reason. For a reserved job, the request
 * is recorded until the job is done or dead. A soft request never replaces a hard one. */
typedef struct {
    jobq_slice id;
    bool hard;
    bool deletes;       /* delete a waiting job, as `clear` does, instead of making it dead */
    bool skip_locked;   /* treat a job that another transaction has locked as not found */
    bool only_waiting;  /* record no request for a reserved job */
    bool only_reserved; /* treat a waiting job as not found */
    bool skip_with_attachments; /* treat a job that has attachments as not found */
    /* With only_reserved: remove the job's request, even if it was made in an earlier delivery. */
    bool withdraws;
    uint8_t reason;
    int64_t keep_ms;                      /* see JOBQ_OP_DEAD */
    jobq_slice history;                   /* history entry to append, absent = none */
    const struct jobq_push *failure_hook; /* see jobq_settlement */

    /* Output: 0 if the job is now dead or deleted, JOBQ_EEXISTS if it is reserved, JOBQ_ENOTFOUND
     * if it is neither waiting nor reserved. */
    int result;
} jobq_cancel_params;

enum { JOBQ_CONTROL_READ, JOBQ_CONTROL_PAUSE, JOBQ_CONTROL_RESUME, JOBQ_CONTROL_RESTART };

/* A pause that is in force. */
typedef struct jobq_pause {
    struct jobq_pause *next;
    jobq_slice queue;       /* absent = all */
    int64_t until_ms;       /* store clock, 0 = until resumed */
    jobq_slice attribution; /* as in jobq_control; absent or empty if there is none */
} jobq_pause;

/* Reads or changes pauses and restart requests. The output describes the state after the change. */
typedef struct {
    int action;       /* JOBQ_CONTROL_* */
    jobq_slice queue; /* PAUSE, RESUME: absent = the global pause, separate from per-queue ones */
    int64_t ttl_ms;   /* PAUSE: 0 = until resumed */
    jobq_slice attribution; /* PAUSE: who paused and why (opaque), or absent */
    jobq_batch *out;

    /* Output: */
    jobq_pause *pauses;      /* unexpired pauses, allocated in the batch */
    int64_t generation;      /* grows with each restart request; 0 = there was none */
    int64_t control_version; /* see jobq_exchange */
    int64_t now_ms;
} jobq_control;

/* ---- exchange -------------------------------------------------------------------------------- */

/* The ways to "settle" a reserved job, that is, to record its outcome or its progress. */
enum {
    JOBQ_OP_DONE,    /* delete the job, or retain it as done with `stored_result` if keep_ms > 0 */
    JOBQ_OP_RETRY,   /* make the job available again after delay_ms, with the given counters */
    JOBQ_OP_REQUEUE, /* undo the reservation; position and counters (except deliveries) stay */
    /* Mark the job dead with the given reason and release its unique key. If keep_ms > 0, the job
     * can be retried for that long and is then purged by maintenance. With a cancel request, which
     * the worker may not have seen yet, the reason is JOBQ_REASON_CANCELLED instead. */
    JOBQ_OP_DEAD,
    JOBQ_OP_FREE_KEY, /* release the unique key; the job stays reserved under the same token */
    JOBQ_OP_PROGRESS, /* store `stored_result` as progress; the job stays reserved */
    JOBQ_OP_STARTED,  /* add JOBQ_ADMISSION_STARTED; the job stays reserved */
    JOBQ_OP_BLOCK     /* undo the reservation and make the job wait for an admission */
};

/* A change to a reserved job (JOBQ_OP_*), which applies only if the token is still valid. */
typedef struct {
    jobq_lease_token token;
    jobq_slice id, queue;
    int64_t delay_ms, keep_ms;
    jobq_counters counters;   /* RETRY, DEAD: the new values (deliveries is ignored) */
    jobq_slice error;         /* replaces the last error; absent = keep the stored one */
    jobq_slice history;       /* appended, the last 10 are kept; absent = none */
    jobq_slice stored_result; /* DONE with keep_ms, DEAD, PROGRESS: opaque result or progress */
    /* BLOCK, or RETRY with a body: the job's new group; absent = unchanged. The job loses its
     * admission in the old one. */
    jobq_slice group;
    /* RETRY: if `body` is present, it replaces the job's, and so do `header` and `priority`. */
    jobq_slice header, body;
    /* An optional internal job that runs the dead job's `failed` callback. It is inserted
     * atomically with a successful settlement, unless its id already exists. */
    const struct jobq_push *failure_hook;
    uint8_t op, reason, priority;
    bool keep_tombstone; /* DONE with keep_ms: drop the body and retain the id for deduplication */
    /* RETRY: the job waits for an attachment, such as a signal, and delay_ms is its timeout. If the
     * attachment has already arrived, the job is not delayed. */
    bool awaits;

    /* Output: 0, or why nothing changed: JOBQ_ELEASE, JOBQ_EINVAL (the store rejected a value) or
     * JOBQ_EBUSY (see jobq_exchange.skip_locked). */
    int result;
} jobq_settlement;

/* The flags that the coordinator stores for a queue. Drivers interpret only the first. */
enum {
    JOBQ_QUEUE_HAS_RUNNABLE = 1, /* blocked jobs would be admitted if a worker asked for them */
    JOBQ_QUEUE_LIMITED = 2,      /* jobs without a group need an admission too */
    JOBQ_QUEUE_SELECTIVE = 4,    /* some pauses or limits apply only to certain jobs */
    JOBQ_QUEUE_HAS_ADMITTED = 8, /* admitted jobs are ready or reserved */
    /* Not a flag: the bits from this position up hold a priority, or 0. A value of 5 means that all
     * admitted jobs have a priority of at least 5, and all that could still be admitted have less.
     * A worker that wants only priority 5 and above then need not run the coordinator. */
    JOBQ_QUEUE_PRIORITY_SHIFT = 4
};

/* Tells whether the coordinator has work to do for a queue (doc/internals/coordination.md). */
typedef struct {
    bool reported;            /* false: the driver did not examine this queue */
    uint8_t flags;            /* JOBQ_QUEUE_* */
    int64_t due_at_ms;        /* when the coordinator must next run, possibly past; 0 = never */
    int64_t claimed_until_ms; /* when a running coordinator's lock expires, or 0 */
} jobq_queue_status;

/* A worker's main operation, in one round trip: it settles finished jobs and reserves new ones. */
typedef struct {
    jobq_slice worker; /* the id that the worker registered with renew */
    int64_t lease_ms;  /* requested lease duration */

    /* The jobs to settle: */
    jobq_settlement *settle;
    size_t settle_count;
    /* The settlements must not wait for another transaction's row lock. If they meet one, the
     * driver fails with JOBQ_EBUSY and sets `found_lock`. The store layer then applies all but the
     * locked settlements, whose result is JOBQ_EBUSY. */
    bool skip_locked;

    /* The jobs to reserve: */
    const jobq_slice *queues; /* in priority order; none = settle only */
    size_t queue_count;
    size_t want;                 /* maximum number of jobs to reserve */
    size_t want_rescued;         /* maximum number of rescued jobs among them */
    size_t want_bytes;           /* stop after this many body bytes, but reserve at least one job */
    jobq_batch *out;             /* receives the reserved jobs in execution order */
    bool want_ready_jobs_locked; /* compute ready_jobs_locked even if that costs a query */

    /* The running list names the reserved jobs that the worker starts, as opposed to those that it
     * has only prefetched. If its lease expires, the listed jobs count as crashed.
     *
     * If running_count > 0, replace the stored list, as durably as the settlements and without
     * extending the lease. Do not store it before the settlements: it omits the settled jobs, so if
     * the worker died in between, their attempts would not be counted. */
    const jobq_lease_token *running;
    size_t running_count;
    /* NULL, or one zeroed element per queue for the driver to fill, even if `want` is 0. */
    jobq_queue_status *status;

    /* Output: */
    /* The running list was stored. False if the worker has no record, or if any of its jobs were
     * rescued since its last renewal: the caller must then not start the listed jobs. */
    bool running_stored;
    int64_t now_ms;      /* store clock */
    int64_t next_due_ms; /* store time at which maintenance is next due, 0 = unknown */
    /* Changes with each pause, resume, restart and cancel request, so that workers notice them. */
    int64_t control_version;
    bool settled;    /* after an error: whether the settlements were committed anyway */
    bool found_lock; /* a settlement met a row lock; see skip_locked */
    /* The queues are known to have no more ready jobs, which saves the caller a poll. */
    bool exhausted;
    /* Nothing was reserved because another transaction has locked the ready jobs. The caller must
     * not treat the queues as empty. */
    bool ready_jobs_locked;
} jobq_exchange;

/* ---- the worker's lease ---------------------------------------------------------------------- */

/* A worker's heartbeat. renew returns JOBQ_ELEASE if the lease had expired and jobs were rescued;
 * the worker then has a new lease. */
typedef struct {
    jobq_slice worker;
    int64_t lease_ms;
    /* Replaces the running list: the deliveries that count as crashed if the lease expires. */
    const jobq_lease_token *running;
    size_t running_count;
    /* Describes the worker. If `host` is absent, the stored description is kept. Each entry in
     * `queues`, `handlers` (as "name@version") and `schedules` (as "name@hash") ends with a
     * newline. `label` is the worker's name and may be absent. `status` changes with every renewal
     * (core/worker_status.h). */
    jobq_slice host, queues, handlers, label, status, schedules;
    int64_t pid, processes;

    /* Output: */
    int64_t now_ms;
    int64_t reserved;        /* number of jobs reserved by this worker */
    int64_t control_version; /* as in jobq_exchange */
} jobq_renewal;

/* A worker as its last jobq_renewal described it. `running` and `reserved` count its jobs. */
typedef struct jobq_worker_record {
    struct jobq_worker_record *next;
    jobq_slice id, host, queues, handlers, label, status, schedules;
    int64_t pid, processes, started_at_ms, lease_expires_at_ms, lease_ms, running, reserved;
} jobq_worker_record;
jobq_worker_record *jobq_batch_add_worker(jobq_batch *batch);

/* ---- waiting and maintenance ----------------------------------------------------------------- */

/* Why the operation `wait` has returned. */
enum {
    JOBQ_WAIT_TIMEOUT = 0,
    JOBQ_WAIT_JOBS = 1 /* a job may be ready or due */,
    JOBQ_WAIT_WOKEN = 2,  /* wake_fd is readable */
    JOBQ_WAIT_CONTROL = 3 /* the control version may have changed */
};

/* Finds out which queues have work, for a worker that has many. The cost must not grow with the
 * number of idle queues. driver/watch.h has the functions that set the output. */
typedef struct {
    jobq_slice worker;
    const jobq_slice *queues; /* distinct, and sorted by jobq__slice_compare */
    size_t count;
    uint64_t hash; /* of the names; a driver may keep state for the latest list */

    /* Output: */
    bool *has_work;   /* per queue: it has a ready job, or its coordinator must run soon */
    bool is_due;      /* some of that work can be done now */
    int64_t timer_ms; /* monotonic time at which further work can be done; 0 = not known */
} jobq_watch;

/* Blocks until one of the queues may have a ready job, or for another JOBQ_WAIT_* reason. */
typedef struct {
    const jobq_slice *queues;
    size_t queue_count;
    int64_t timeout_ms;             /* -1 = no limit */
    int64_t poll_ms;                /* polling interval, which the driver may adjust to its needs */
    int wake_fd;                    /* -1 = none; the driver polls it and does not read it */
    const int64_t *control_version; /* last seen value; a change ends the wait. NULL = ignore */
    /* An optional job id. The wait also returns JOBQ_WAIT_JOBS when this job may have finished. If
     * queue_count is 0, other jobs do not end the wait, and `queues` points to this job's queue or
     * is NULL if that is unknown. */
    jobq_slice job;
    /* An alternative to `queues` and `job`: wait for the queues of this jobq_watch. A driver that
     * sets watch->is_due must also fill in the other outputs, as the operation `watch` would. */
    jobq_watch *watch;
} jobq_wait;

/* Makes due delayed jobs ready, rescues jobs of expired workers and purges expired data. */
typedef struct {
    size_t limit;             /* maximum number of jobs to process */
    int64_t stalls_per_crash; /* this many rescues in a row before a start count as one crash */
    bool allow_rescue;        /* rescue jobs of expired workers; false just after an outage */
    /* Template of the history entry for a rescue that counts as a crash: `crash_entry_head`, the
     * length of the worker id as one byte, the id, `crash_entry_tail`. If the head is absent, no
     * entry is written. */
    jobq_slice crash_entry_head, crash_entry_tail;

    /* Output: */
    size_t handled;
    bool more; /* the limit was reached: call again soon */
    int64_t now_ms, next_due_ms;
} jobq_maintenance;

/* ---- inspection ------------------------------------------------------------------------------ */

/* Of the reasons for which a job can be dead, drivers interpret only CANCELLED. ANY_FAILURE is a
 * filter for listings that matches all the others. */
enum { JOBQ_REASON_CANCELLED = 11, JOBQ_REASON_ANY_FAILURE = 255 };

enum { JOBQ_LIST_CURSOR_MAX = 800 }; /* bytes */

/* Lists one page of the jobs in a state. Only dead jobs can be listed across queues. */
typedef struct {
    jobq_slice queue;      /* absent = all (dead only) */
    jobq_slice group;      /* blocked only; absent = any */
    uint8_t state, reason; /* reason: 0 = any, JOBQ_REASON_ANY_FAILURE, or one reason */
    /* With JOBQ_DELAYED: list the jobs of jobq_counts.retrying instead, in any fixed order. */
    bool retrying;
    int64_t older_than_ms; /* dead: died_at <= now - this; 0 = any */
    size_t limit;
    jobq_slice after; /* cursor from the previous page; absent = first page */
    bool keys_only;   /* leave out header, body, error, history */
    bool omits_large; /* see JOBQ_LARGE_BYTES; not together with keys_only */
    jobq_batch *out;

    /* Output: `next` is the cursor of the next page and is absent on the last page. `last` is the
     * cursor of the last job returned and is absent if the page is empty. */
    jobq_slice next, last;
} jobq_list_params;

/* Reads or sets a queue's capacity, which limits the sum of its ready, delayed, blocked, reserved
 * and dead jobs, except those with JOBQ_REASON_CANCELLED. Internal queues are unlimited. */
typedef struct {
    jobq_slice queue;
    int64_t value; /* 0 = no limit */
    bool read;     /* change nothing */

    /* Output: the capacity now in effect. */
    int64_t capacity;
} jobq_capacity_params;

/* An entry of the activity log, the time series behind the dashboard (core/activity.h). For
 * example, one entry has a queue's backlog in one minute. The kind determines what the numbers
 * mean. No slice is absent.
 *
 * An entry is identified by its kind, queue, time and label. Adding an entry that exists adds the
 * sums, keeps the greater peak and replaces the data. */
enum { JOBQ_ACTIVITY_SUMS = 4 };
/* The only kind that a driver interprets: the operation `queues` lists a queue for as long as the
 * queue has such entries. */
enum { JOBQ_ACTIVITY_METRICS = 3 };
typedef struct jobq_activity {
    struct jobq_activity *next;
    uint8_t kind;
    jobq_slice queue, label; /* the label has at most 255 bytes */
    int64_t at_ms;
    /* The entry's size for jobq_activity_range: usually 1, and more for an entry with much data. It
     * is the same whenever the entry is added. */
    int64_t weight;
    int64_t sums[JOBQ_ACTIVITY_SUMS], peak;
    jobq_slice data;
} jobq_activity;

/* Selects the entries of one kind from `from_ms` on. Of those, it takes the newest until their
 * weights add up to at least `weight`. */
typedef struct {
    uint8_t kind;
    jobq_slice queue; /* absent: all queues (read_activity), or none (trim_activity) */
    int64_t from_ms, weight;
    jobq_batch *out;
    jobq_activity *entries; /* output of read_activity, newest first, allocated in the batch */
    int64_t before_ms;      /* read_activity skips the entries from this time on; 0 = none */
} jobq_activity_range;

/* The number of a queue's jobs in each state. */
typedef struct {
    int64_t ready, delayed, blocked, reserved, dead, capacity;
    int64_t cancelled; /* those of the dead jobs that have JOBQ_REASON_CANCELLED */
    /* The jobs that wait for another try, and not for an attachment. There are two cases:
     * - The job is ready, delayed or blocked, and has failures or crashes.
     * - The job is delayed, and has an error, suspensions and no releases. That combination means
     *   that one of its steps will be retried. */
    int64_t retrying;
    int64_t oldest_ready_at_ms; /* when the oldest ready job became ready; 0 = none */
    int64_t now_ms;
} jobq_counts;

enum {
    JOBQ_BACKLOG_READY,
    JOBQ_BACKLOG_DELAYED,
    JOBQ_BACKLOG_BLOCKED,
    JOBQ_BACKLOG_OTHER, /* reserved and rescued jobs, which are few and form a single page */
    JOBQ_BACKLOG_PARTS
};

/* Counts a queue's backlog (its waiting and reserved jobs) in pages, so that no call takes long.
 * Each call counts the next page of one JOBQ_BACKLOG_* part. */
typedef struct {
    jobq_slice queue;
    int part; /* JOBQ_BACKLOG_* */
    int64_t limit;
    /* The sort key (lane, encoded priority, due time, primary key) after which the page starts,
     * initially -1 and an empty lane. The driver moves it to the page's last job, and allocates the
     * lane in `out`. */
    int64_t rank, time, seq;
    jobq_slice lane;
    jobq_batch *out;
    int64_t count; /* output */
} jobq_backlog_page;

/* ---- administration -------------------------------------------------------------------------- */

enum {
    JOBQ_UPDATE_RETRY,  /* dead jobs become ready or blocked, with reset counters */
    JOBQ_UPDATE_DELETE, /* waiting jobs are deleted as by `clear` */
    JOBQ_UPDATE_RUN_NOW /* delayed jobs become ready or blocked */
};

/* A new header (absent = none) and body for a job, and an entry to append to its history. */
typedef struct {
    jobq_slice header, body, history;
} jobq_payload_edit;

/* Applies an action to jobs that are not reserved, in one transaction if the store supports it. */
typedef struct {
    int action; /* JOBQ_UPDATE_* */
    /* The JOBQ_STATE_BIT of each state to act on, as `find` reports it. Except for a deletion, the
     * store layer sets this. */
    unsigned states;
    bool dry_run;          /* compute the results without changing anything */
    bool fresh;            /* a retry also deletes the job's attachments */
    bool only_plain;       /* leave out the jobs that are journaled or have attachments */
    const jobq_slice *ids; /* distinct */
    size_t count;          /* at most max_batch */
    /* NULL, or each job's jobq_record.fence as the caller has read it. A job whose fence is now
     * higher has run in the meantime, and gets JOBQ_ENOTFOUND. */
    const int64_t *fences;
    /* RETRY, RUN_NOW of one job: if the body is present, this is applied with the action. */
    jobq_payload_edit edit;

    /* Output, one per id: 0, or the first of these that applies:
     *   JOBQ_ENOTFOUND  there is no such job in `states`
     *   JOBQ_EPENDING   see only_plain
     *   JOBQ_ELIMIT     RETRY: the retention has expired
     *   JOBQ_EEXISTS    RETRY, RUN_NOW: another job owns the unique key
     *   JOBQ_EINVAL     RUN_NOW: the job awaits an attachment */
    int *results;
} jobq_update_params;

/* Moves waiting or dead jobs to another queue, each atomically and in the given order. The capacity
 * of the target is not checked. doc/internals/driver-contract.md has the details. */
typedef struct {
    jobq_slice source, target; /* they differ, and neither is internal */
    bool dead;                 /* act on dead jobs instead of waiting ones */
    bool dry_run;              /* compute the results without changing anything */
    size_t count;              /* 1 to max_batch; each array has one element per job */
    const jobq_slice *ids;     /* distinct, and of jobs that are not journaled */
    /* As in jobq_update_params, but checked only for jobs that have attachments. */
    const int64_t *fences;
    /* The due time of an admitted or blocked job is lowered to this time. A job that was at the
     * front of its group thus stays ahead in the target. */
    const int64_t *available_at_ms;

    /* Output: 0, or the first of these that applies:
     *   JOBQ_ENOTFOUND  the source has no such job in that state
     *   JOBQ_EPENDING   the job is a successor, or has one
     *   JOBQ_EEXISTS    the job owns a unique key that has an owner in the target */
    int *results;
} jobq_queue_change;

/* Deletes the ready, delayed and blocked jobs of a queue, oldest first. */
typedef struct {
    jobq_slice queue;
    size_t limit;
    /* Do not delete jobs that have attachments, which the core must read first. If the queue has
     * such a job, the driver may leave other jobs to the core too. */
    bool keeps_attached;

    /* Output: */
    size_t cleared;
    bool more;
} jobq_clear_params;

/* Findings about a store's configuration: durability, eviction, versions and other settings. */
enum { JOBQ_DIAGNOSE_OK, JOBQ_DIAGNOSE_NOTE, JOBQ_DIAGNOSE_PROBLEM };
typedef struct jobq_finding_record {
    struct jobq_finding_record *next;
    int severity;
    /* A stable name such as "durability", a description, and the remedy or NULL. The strings are
     * static or allocated in the batch. */
    const char *check, *text, *advice;
} jobq_finding_record;
typedef struct {
    jobq_batch *out;
    bool eviction_only; /* a quick check of only that; needs JOBQ_FEATURE_EVICTION */

    /* Output; append with jobq__add_finding (driver/common.h): */
    jobq_finding_record *findings, *last;
} jobq_diagnose_params;

/* ---- application statements ------------------------------------------------------------------ */

/* Executes an application's statement atomically with a check that the lease token is still valid.
 * SQL stores use one transaction. Redis does not roll back a script that fails. */
typedef struct {
    jobq_slice worker, id, queue;
    jobq_lease_token token;
    jobq_statement statement;
    jobq_batch *out;

    /* Output: `result` is 0 or JOBQ_ELEASE. `value` is the first column of the first row, or the
     * number of changed rows if no row was returned. */
    int result;
    jobq_param value;
} jobq_fenced_params;

/* A "view" is a queue handle that writes through the application's own database connection. With
 * this description of a server's store, it checks that the connection leads to the same
 * database. */
typedef struct {
    int64_t id;             /* differs between databases and servers; 0 if it is not known yet */
    int64_t version;        /* of the schema */
    bool has_push_function; /* MySQL: pushes can use its stored function */
} jobq_database;

/* Builds a statement that pushes a job or completes a reserved one. The application executes it in
 * its own transaction. Exactly one of `push`, `done` and `sql` is set. */
typedef struct {
    const jobq_push *push;
    const jobq_settlement *done;
    const char *sql;   /* text from the jobq_tx_dialect, in which to qualify the table names */
    jobq_slice worker; /* used with `done` */
    /* Set by views. The driver must then not connect, and on a connection to any other database a
     * push statement must store nothing and return no row. */
    const jobq_database *database;
    jobq_batch *out;
    jobq_statement statement; /* output, allocated in the batch */
} jobq_tx_params;

/* The SQL with which a view creates flows and sends signals through the application's connection
 * (core/client/view.c). The keys and messages are the coordinator's; see the next section.
 *
 * The comments give each statement's parameters in parentheses. A statement uses each of them once
 * and in that order, and must not lock a row that another producer or a worker needs. */
typedef struct {
    int default_port;
    bool sends_hex; /* binary parameters are text of the form \x00ff */
    /* Identifies the connection's database, and must succeed even if that has no store. A server
     * returns jobq_database's id and version, and a name for error messages. For a database file,
     * the third value is its path. */
    const char *database_get;
    /* Servers only: identifies the database of the store's own connection, for comparison. */
    int (*identify)(void *store, jobq_database *database);
    const char *capacity_get; /* (queue) returns its capacity, NULL or no row */
    const char *size_get;     /* (queue) returns the number of jobs that occupy capacity */
    const char *key_get;      /* (queue, key) returns the value in hexadecimal, or no row */
    /* Like key_get, but used after key_swap. It ignores the transaction's snapshot. */
    const char *key_get_latest;
    const char *keys_add;     /* an INSERT, to which a list of keys_add_row is appended */
    const char *keys_add_row; /* (queue, key, value) */
    const char *key_swap;     /* (queue, key, value, expected) a compare-and-swap */
    /* (queue, job id or NULL, data) appends a message to the journal, with the current time as its
     * `mark`, and wakes a worker after the commit. */
    const char *message_add;
    /* (id, the same id) finds a job that is not done, or a journal message with that id. Returns
     * two columns: the queue, and 1 for a dead job or else 0. */
    const char *job_queue_get;

    /* True for SQLite, where the application's transaction blocks all other writers, including the
     * store's own connection. tx_statement must then work without a store handle, and the fields
     * below are required. */
    bool has_single_writer;
    /* SAVEPOINT, ROLLBACK TO and RELEASE. They also work outside a transaction. */
    const char *savepoint, *undo, *release;
    const char *lock; /* waits for the write lock */
    /* Begin and commit an empty transaction. This tests for an open one, in which the begin
     * fails. */
    const char *empty_begin, *empty_commit;
    const char *queue_add; /* (queue) creates it unless it exists */
    const char *has_schema, *version_get;
    int version;
    const char *schema; /* the statements that create the schema */
    /* Returns the length of the first statement in `sql`, or 0 if there is none or no memory. */
    size_t (*statement_length)(const char *sql);
} jobq_tx_dialect;

/* ---- coordination ---------------------------------------------------------------------------- */

/* Schedules, limits and flows are implemented by the core's coordinator. For it, a driver keeps
 * three things per queue: an ordered map of opaque keys and values, the journal, and the "claim",
 * an expiring lock that lets one process at a time update both.
 *
 * One run of the coordinator has these steps (doc/internals/coordination.md):
 * 1. kv_read takes the claim, and returns keys and journal entries. For example, an "arrival" entry
 *    says that 3 jobs of the group "acme" have become blocked.
 * 2. The core decides what to do. It may look at the waiting jobs with `peek`.
 * 3. kv_commit stores the decision, such as to admit 2 of those jobs. It also deletes the processed
 *    entries, and releases the claim. */

/* The limits that the store layer enforces for one call. A read without a claim may ask for any
 * number of journal entries and arrivals. */
enum {
    JOBQ_KV_MAX_KEY = 512,    /* bytes */
    JOBQ_KV_MAX_KEYS = 16384, /* keys read, or keys written */
    JOBQ_KV_MAX_RANGES = 8,   /* ranges read */
    JOBQ_KV_MAX_ITEMS = 1000, /* any other list or limit, and the total of admitted jobs */
    JOBQ_GROUP_MAX = 128,     /* bytes in the name of a group */
    JOBQ_LANE_MAX = 248       /* bytes in the name of a lane */
};

/* Reads the keys from `from` (inclusive) to `to` (exclusive) in ascending order. */
typedef struct {
    jobq_slice from, to;
    size_t limit;

    /* Output, allocated in the batch: */
    jobq_kv *items;
    size_t count;
    bool more; /* `limit` or max_bytes ended the read, so more keys may follow */
} jobq_kv_range;

typedef enum {
    JOBQ_JOURNAL_ARRIVAL,   /* `count` jobs of `group` became blocked */
    JOBQ_JOURNAL_CHANGE,    /* one job's admission flags changed, or it had an `event` */
    JOBQ_JOURNAL_SHORTFALL, /* a jobq_admission found `count` fewer jobs than it asked for */
    JOBQ_JOURNAL_MESSAGE    /* `data` was appended by a commit */
} jobq_journal_kind;

/* What happened to a job that was pushed with `journaled`. */
typedef enum {
    JOBQ_JOB_EVENT_NONE,
    JOBQ_JOB_EVENT_DONE,        /* `data` is the settlement's stored_result */
    JOBQ_JOB_EVENT_DEAD,        /* `reason` says why */
    JOBQ_JOB_EVENT_CLEARED,     /* the job was deleted while it was waiting */
    JOBQ_JOB_EVENT_RETRIED,     /* the dead job was retried */
    JOBQ_JOB_EVENT_DEAD_DELETED /* the dead job was deleted */
} jobq_job_event;

/* One entry of a queue's journal. Fields that do not apply to its kind are zero. */
typedef struct {
    int64_t position[2]; /* identifies the entry; only the driver interprets it */
    uint8_t kind;        /* a jobq_journal_kind */
    /* CHANGE: the job's JOBQ_ADMISSION_* flags before and after. SHORTFALL: old_admission is the
     * admission's `flags`. */
    uint8_t old_admission, new_admission;
    uint8_t event, reason; /* CHANGE: a jobq_job_event, and the reason of JOBQ_JOB_EVENT_DEAD */
    jobq_slice group;      /* absent for a message, and for a job without a group */
    int64_t count;
    /* SHORTFALL: a copy of jobq_admission.mark. MESSAGE from jobq_tx_dialect.message_add: the time
     * at which it was written. Such a message may also have `id`. */
    int64_t mark;
    jobq_slice id, header; /* CHANGE with an event: the job's id and header */
    jobq_slice data;
} jobq_journal_entry;

/* Reads a queue's keys and journal, after optionally taking its claim. */
typedef struct {
    jobq_slice queue;
    /* If `claim` is not 0, it becomes the queue's claim token for claim_ms, unless another claim
     * has not expired yet. `force` replaces an unexpired claim too. */
    int64_t claim, claim_ms;
    bool force;
    jobq_kv *keys; /* the driver sets each value */
    size_t key_count;
    jobq_kv_range *ranges;
    size_t range_count;
    size_t max_entries;  /* journal entries other than arrivals, oldest first */
    size_t max_arrivals; /* arrivals, ordered by group */
    /* Only arrivals of groups that sort after this one are returned. Absent = all groups. */
    jobq_slice arrivals_after;
    /* A size limit for the journal and for each range. The item that reaches it is still
     * returned. */
    size_t max_bytes;
    jobq_batch *out;

    /* Output: */
    bool claim_refused; /* another process has the claim, so nothing was read */
    int64_t now_ms;
    int64_t wake_at_ms; /* `wake_at_ms` and `flags` of the last commit that had a claim */
    uint8_t flags;
    jobq_journal_entry *entries, *arrivals; /* allocated in the batch */
    size_t entry_count, arrival_count;
} jobq_kv_read;

/* What the coordinator needs to know about a waiting job in order to choose the next one. */
typedef struct {
    jobq_slice id, name, header, lane;
    jobq_slice body;    /* only if it was requested */
    uint8_t admission;  /* JOBQ_ADMISSION_* */
    bool was_attempted; /* it has failures, crashes, releases or suspensions */
    int64_t enqueued_at_ms;
    /* These fields order the blocked jobs of a lane, and are comparable between lanes: */
    bool goes_first;
    uint8_t priority;
    int64_t available_at_ms, sequence;
} jobq_peeked_job;

/* Selects the first `limit` blocked jobs of one lane, in the order in which they would be admitted.
 * If `lane` is absent, it instead selects up to `limit` ready jobs that are admitted, were not
 * rescued, and have a priority below `below_priority`, lowest priority first. */
typedef struct {
    jobq_slice lane;
    uint8_t below_priority;
    size_t limit; /* 1 to JOBQ_KV_MAX_ITEMS */

    /* Output, allocated in the batch. A count below `limit` means that there are no other jobs. */
    jobq_peeked_job *jobs;
    size_t count;
} jobq_peek_range;

/* Reads waiting jobs, with many lanes per round trip. It takes no locks, and sees every change
 * that was committed before it began. */
typedef struct {
    jobq_slice queue;
    jobq_peek_range *ranges; /* distinct lanes, or a single range without a lane */
    size_t range_count;      /* 1 to JOBQ_KV_MAX_ITEMS */
    bool with_bodies;        /* for blocked jobs only */
    jobq_batch *out;
} jobq_peek;

/* Moves a job that `peek` has returned to `lane`, where it is blocked at exactly the given
 * position, and writes an arrival. If the job was ready, it loses its admission: the driver also
 * writes a JOBQ_JOURNAL_CHANGE for the old lane, with new_admission 0. Nothing else about the job
 * changes.
 *
 * The move is skipped if the job is locked, or no longer has the queue, state, lane and
 * available_at_ms with which it was peeked. */
typedef struct {
    const jobq_peeked_job *job;
    jobq_slice lane; /* may be the job's current lane */
    int64_t available_at_ms;
    bool goes_first;
    uint8_t admission; /* its new flags: 0 or JOBQ_ADMISSION_WATCHED */
} jobq_move;

/* Makes the first `count` blocked jobs of a group ready. If there are fewer, the driver admits
 * those and writes a JOBQ_JOURNAL_SHORTFALL entry for the rest. The admitted jobs themselves are
 * not reported in the journal. */
typedef struct {
    jobq_slice group;
    int64_t count; /* at least 1 */
    int64_t mark;  /* the core's own bookkeeping, which the shortfall entry returns */
    uint8_t flags; /* the jobs' new JOBQ_ADMISSION_* flags, which include ADMITTED */
} jobq_admission;

enum { JOBQ_COMMIT_CLAIM_LOST = 1 };

/* When a commit waits for replicas. Drivers whose server decides that ignore it. */
enum {
    JOBQ_REPLICAS_LIKE_PUSH, /* whenever a push would wait */
    JOBQ_REPLICAS_NO_WAIT,   /* never: if a failover loses the commit, its work is repeated */
    /* Later commits to other queues depend on this commit. If pushes wait for replicas, and a
     * failover could lose this commit but keep the later ones, the driver waits briefly for the
     * replicas. It sets `unreplicated` if they do not confirm the commit. */
    JOBQ_REPLICAS_BEFORE_OTHER_QUEUES
};

/* Changes one queue atomically. */
typedef struct {
    jobq_slice queue;
    /* If not 0, the commit applies only if this is still the queue's claim token, whether or not
     * the claim has expired. It then releases the claim and stores `wake_at_ms` and `flags`. */
    int64_t claim;
    int64_t wake_at_ms;    /* when the coordinator must next run; 0 = never */
    uint8_t flags;         /* JOBQ_QUEUE_* */
    const jobq_kv *writes; /* the keys are distinct; an absent value deletes its key */
    size_t write_count;
    /* An optional compare-and-swap condition for a commit with a claim: one of the keys in
     * `writes`, and the value that was read (empty if there was none). It is needed because a view
     * writes keys without taking the claim. A driver that supports views locks the key, and reports
     * JOBQ_COMMIT_CLAIM_LOST if the value has changed. */
    jobq_kv expected;
    /* Journal entries and arrivals to delete, as returned by the read that took the claim. */
    const jobq_journal_entry *entries, *arrivals;
    size_t entry_count, arrival_count;
    const jobq_slice *messages; /* appended to the journal in this order */
    size_t message_count;
    /* Jobs to push to this queue, without a guard. Each gets its own result. A rejected job does
     * not fail the commit, except as `must_fit` says. They all have fresh_id and
     * JOBQ_DUPLICATE_KEEP, unless the driver implements `deferred_queues` (see
     * jobq_push.deferred). */
    jobq_push *pushes;
    size_t push_count;
    bool must_fit; /* change nothing if the pushes would exceed the queue's capacity */
    /* Fail with JOBQ_EBUSY if a row that the pushes or `expected` need stays locked for more than
     * a few milliseconds. */
    bool no_wait;
    /* The commit advances work that is already stored, so a store that is out of memory should
     * accept it. A claim implies this, unless `must_fit` is set. */
    bool helps_to_drain;
    /* At most JOBQ_KV_MAX_KEYS distinct jobs, only with a claim. Apply these before
     * `admissions`. */
    const jobq_move *moves;
    size_t move_count;
    const jobq_admission *admissions; /* the groups are distinct */
    size_t admission_count;
    uint8_t replicas; /* JOBQ_REPLICAS_* */

    /* Output: */
    int result;        /* 0, or with nothing changed JOBQ_COMMIT_CLAIM_LOST or JOBQ_EFULL */
    bool unreplicated; /* initially false; see JOBQ_REPLICAS_BEFORE_OTHER_QUEUES */
    int64_t now_ms;
    jobq_queue_status status; /* after a successful commit that had a claim */
} jobq_kv_commit;

/* ---- attachments ----------------------------------------------------------------------------- */

enum { JOBQ_ATTACHMENT_KEY_MAX = 255, JOBQ_ATTACHMENT_MAX_WRITES = 1024 };

/* A job's attachments hold the results of its steps (parts of a handler that a retry does not
 * repeat) and the signals (messages) that were sent to it. To a driver, they are an ordered map of
 * opaque keys and values, which is deleted with the job.
 *
 * This operation atomically changes and then reads them (doc/internals/driver-contract.md). */
typedef struct {
    jobq_slice queue, id;
    /* If `worker` is present, the job must be reserved by it under `token`. */
    jobq_slice worker;
    jobq_lease_token token;
    const jobq_kv *writes; /* distinct keys; an absent value deletes the key */
    size_t write_count;
    bool only_new; /* write nothing if one of the keys exists */
    bool no_wait;  /* as in jobq_kv_commit, for the job's row */
    /* With a lease: the key that the job awaits from now on, unless that key exists. Absent = none.
     * A later write of this key ends the wait; see jobq_settlement.awaits. */
    jobq_slice awaited;
    bool read; /* return all attachments */
    jobq_batch *out;

    /* Output. `result` is 0, or says why nothing was changed or read: JOBQ_ELEASE, JOBQ_EEXISTS
     * (only_new) or JOBQ_ENOTFOUND (there is no such job, or a write found it done). */
    int result;
    jobq_slice awaited_value; /* present if the key `awaited` exists */
    jobq_kv *items;           /* with `read`: in key order, allocated in `out` */
    size_t item_count;
    int64_t now_ms;
} jobq_attachments;

/* ---- restoring ------------------------------------------------------------------------------- */

/* Adds jobs and journal entries to a queue exactly as another store has returned them. The driver
 * checks neither ids, keys nor the capacity, and adds no entries of its own. The caller guarantees:
 * - No worker uses the store, and no job is reserved.
 * - A ready job that has a group is admitted.
 * - A successor comes in a later call than the owner of its unique key.
 *
 * A delayed job may already be due. Jobs that otherwise sort equally keep the order in which they
 * are restored, and so do entries. A failed call may have stored a part. */
typedef struct {
    jobq_slice queue;
    const jobq_record *jobs;
    const jobq_journal_entry *entries; /* of any kind; their positions are ignored */
    size_t job_count, entry_count;     /* each at most JOBQ_KV_MAX_ITEMS */
} jobq_restore;

/* ---- opening --------------------------------------------------------------------------------- */

/* A DSN option that is passed through to the client library. */
typedef struct {
    const char *name, *value;
} jobq_driver_option;

/* The configuration of a store. It outlives the store, and its strings are NUL-terminated. */
typedef struct {
    const char *scheme; /* "sqlite" */
    /* Percent-decoded parts of the DSN. After a host, `path` has no leading slash. */
    jobq_slice user, password, host, path;
    int port;     /* 0 = default */
    bool migrate; /* create and migrate the schema when needed */
    int64_t read_timeout_ms;
    /* Driver-specific options (see jobq_driver.options). NULL selects the default. */
    int64_t connect_timeout_ms;
    const char *synchronous;
    const char *prefix, *schema;     /* key prefix; SQL schema of the tables */
    const char *ca, *cert, *key;     /* files in PEM form, NULL = none */
    bool verify;                     /* verify the server's TLS certificate and host name */
    bool verify_explicit;            /* `verify` was set by the user and is not just the default */
    bool listen;                     /* false: use no session state and poll instead */
    const jobq_driver_option *extra; /* client library options, in DSN order */
    size_t extra_count;
} jobq_driver_config;

/* ---- the driver ------------------------------------------------------------------------------ */

enum {
    JOBQ_FEATURE_SHARED = 1,       /* other processes see the same store */
    JOBQ_FEATURE_ATOMIC_BATCH = 2, /* a batch push is all or nothing */
    /* The path names a file. It is made absolute. */
    JOBQ_FEATURE_FILE = 4,
    JOBQ_FEATURE_HOST_CLOCK = 16,     /* uses this host's clock (the boot clock for leases) */
    JOBQ_FEATURE_USER_STATEMENT = 32, /* supports guards and execute_fenced */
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
    /* NULL-terminated list of client library options, also for suggestions. May be NULL. */
    const char *const *client_options;

    /* --- the connection --- */
    int (*open)(const jobq_driver_config *config, void **store_out);
    void (*close)(void *store);      /* accepts NULL */
    void (*after_fork)(void *store); /* after fork: frees the handle without sending anything */
    int (*schema)(void *store);      /* creates or migrates the schema; safe to run concurrently */

    /* --- pushing and running jobs --- */
    int (*push)(void *store, jobq_push *items, size_t n);
    int (*exchange)(void *store, jobq_exchange *params);
    int (*renew)(void *store, jobq_renewal *params);
    /* Deregisters a worker. Its record is deleted only if it has no reserved jobs. */
    int (*deregister)(void *store, jobq_slice worker);
    /* Lists the id, queue and token of each job that the worker has reserved. */
    int (*list_reserved)(void *store, jobq_slice worker, jobq_batch *out);
    /* Lists the workers that are alive or still have reserved jobs (jobq_batch_add_worker). */
    int (*workers)(void *store, jobq_batch *out);
    int (*wait)(void *store, const jobq_wait *params); /* JOBQ_WAIT_* or an error */
    int (*watch)(void *store, jobq_watch *params);
    int (*maintain)(void *store, jobq_maintenance *params);

    /* --- inspection --- */
    /* Finds a job in `queue`, or in any queue if that is absent. May return JOBQ_ENOTFOUND. */
    int (*find)(void *store, jobq_slice queue, jobq_slice id, bool omits_large, jobq_batch *out);
    int (*list)(void *store, jobq_list_params *params);
    int (*counts)(void *store, jobq_slice queue, jobq_counts *counts_out);
    int (*queues)(void *store, jobq_batch *out); /* sets only `queue`; sorted by name */

    /* --- administration --- */
    int (*update_jobs)(void *store, jobq_update_params *params); /* changes nothing on error */
    int (*change_queue)(void *store, jobq_queue_change *params); /* may be JOBQ_EUNSUPPORTED */
    int (*control)(void *store, jobq_control *params);
    /* Takes 1 to max_batch distinct jobs, which differ only in id, keep_ms and failure_hook. */
    int (*cancel)(void *store, jobq_cancel_params *jobs, size_t n);
    int (*clear)(void *store, jobq_clear_params *params);
    int (*capacity)(void *store, jobq_capacity_params *params);

    /* --- the activity log and diagnosis --- */
    /* The entries are distinct, and sorted by kind, queue, time and label. */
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

    /* --- coordination --- */
    int (*kv_read)(void *store, jobq_kv_read *params);
    int (*peek)(void *store, jobq_peek *params); /* the outputs of the ranges are initially zero */
    int (*kv_commit)(void *store, jobq_kv_commit *params);

    /* --- attachments, restoring and the store's clock --- */
    int (*attachments)(void *store, jobq_attachments *params);
    int (*restore)(void *store, const jobq_restore *params);
    int (*now)(void *store, int64_t *now_ms_out);

    /* --- optional --- */
    int (*execute_fenced)(void *store,
                          jobq_fenced_params *params);        /* JOBQ_FEATURE_USER_STATEMENT */
    int (*tx_statement)(void *store, jobq_tx_params *params); /* JOBQ_FEATURE_TX_STATEMENT */
    const jobq_tx_dialect *tx_dialect; /* needs tx_statement; NULL if there can be no views */
    /* Returns whether the connection may stay open between web requests. NULL means always. */
    bool (*can_persist)(void *store);
    int (*advance_time)(void *store, int64_t ms); /* see jobq_queue_advance_time */
    /* For test helpers. label_writes gives the following writes a label, or none if it is 0.
     * undo_writes ends the labelling, and reverts the pushes, flows and signals with that label. */
    int (*label_writes)(void *store, int64_t label);
    int (*undo_writes)(void *store, int64_t label);
    /* Required with tx_statement: lists the queues with pushes or signals that applications'
     * transactions have left for the coordinator, that is, with a journal message that has an id.
     * Sets only `queue`. */
    int (*deferred_queues)(void *store, jobq_batch *out);
    /* Required if `counts` takes longer the more jobs there are. */
    int (*count_backlog)(void *store, jobq_backlog_page *page);
} jobq_driver;

#endif
