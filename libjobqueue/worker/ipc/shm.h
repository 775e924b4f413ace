/* SPDX-License-Identifier: MIT
 *
 * Shared memory of the master (the supervising process), the dispatcher (which fetches and
 * acknowledges jobs) and the children (which run handlers), mapped before the first fork.
 *
 * - The control block (control_block.h) holds the state of the whole worker.
 * - A slot holds one child's state, a ring buffer of jobs for it, and one of results from it. A
 *   body or result that is too large for its ring goes into the slot's "overflow buffer".
 * - The delivery table has an entry for each "delivery", which is one reservation of a job. Slots
 *   refer to a delivery by its serial number.
 *
 * A job passes through these structures as follows:
 *
 * 1. The dispatcher reserves it, fills a jobq__delivery, and sends a jobq__job_message to a slot.
 * 2. The child publishes a jobq__run, from which the master learns the timeout, and runs the job.
 * 3. The child sends a jobq__result_message, and the dispatcher writes the outcome to the store.
 *
 * There are no locks, so any process may be killed at any time. A field's comment that begins with
 * a process ("child: ...") names the writer. Fields have one writer unless stated otherwise.
 */
#ifndef JOBQ_WORKER_IPC_SHM_H
#define JOBQ_WORKER_IPC_SHM_H

#include <jobqueue/inspect.h>
#include <jobqueue/sys/worker.h>

#include "core/job/log.h"
#include "util/fd.h"
#include "util/usage.h"
#include "worker/ipc/control_block.h"

/* ---- messages in the ring buffers ------------------------------------------------------------ */

/* A message is one of the two structs below, followed by strings. The fields named *_n are the
 * lengths of those strings, in the same order. */
enum { JOBQ__MSG_JOB = 1, JOBQ__MSG_EVENT = 2 };

/* From the dispatcher to a child: a job to run, or an event for the application's listeners. */
typedef struct {
    uint32_t kind;   /* JOBQ__MSG_* */
    int32_t version; /* the job's option `version` */
    /* Delivery number, increasing over the worker's lifetime. 0 for events. */
    uint64_t delivery_number;
    jobq_counters counters; /* its deliveries, failures and so on */
    int64_t fence;          /* the job's fencing token, which increases with each delivery */
    int64_t enqueued_at_ms;
    int64_t deadline_base_ms; /* deadlines count from here: the push, manual retry or replacement */
    int64_t delivered_at_ms, delivered_mono_ms; /* by the store's clock and the monotonic clock */
    jobq_lease_token token; /* proves to the store that the job is still reserved */
    jobq__policy policy;    /* its options: tries, timeout, backoff and so on */
    uint8_t priority;
    uint8_t body_in_overflow; /* the body is in the slot's overflow buffer */
    uint16_t concurrency;     /* maximum jobs in the child; 1 = exclusive */
    uint32_t id_n, queue_n, name_n, header_n;
    uint32_t event_n, data_n; /* the lengths of an event's name and fields (common/event.c) */
    uint64_t body_n;
    /* If this job runs the `failed` callback of a dead job: the length of that job's description
     * (jobq__info_pack), which follows the body. */
    uint64_t dead_job_n;
} jobq__job_message;

/* From a child to the dispatcher: how a job has ended. */
typedef struct {
    uint64_t delivery_number;
    uint32_t outcome;     /* jobq_outcome */
    uint32_t job_error_n; /* length of the encoded error that follows */
    int64_t delay_ms;     /* the requested delay before the next attempt; -1 = none */
    int64_t ran_us;       /* handler time; -1 = it never started */
    int64_t ended_mono_ms;
    jobq_usage usage; /* CPU time and memory */

    /* Length of the encoded result, which follows the error or is in the overflow buffer. */
    uint32_t result_n;
    uint32_t log_n;      /* length of the job's log, which ends the message */
    int64_t log_dropped; /* lines that did not fit into the log */
    uint8_t result_in_overflow;

    /* The handler has asked for SQL that completes the job in the application's own transaction, so
     * the job may be done already. */
    uint8_t has_done_statement;
    /* A step is a named part of a handler whose result is saved, so that a retry can skip it. */
    uint8_t has_reset_counters; /* a step was saved, so the job gets all its tries again */
    uint8_t in_step;            /* the attempt ended inside a step */
    uint8_t after_exit; /* store the result only when the child and its subprocesses are gone */
    jobq__cause cause;  /* details of why the attempt ended */
} jobq__result_message;

/* ---- the states of a slot and of its jobs ---------------------------------------------------- */

/* Life cycle of a slot (slot.c):
 *
 *   FREE --fork--> STARTING --child is ready--> LIVE --reaped--> DEAD --results stored--> FREE */
enum { JOBQ__SLOT_FREE, JOBQ__SLOT_STARTING, JOBQ__SLOT_LIVE, JOBQ__SLOT_DEAD };

/* Life cycle of a job that was sent to a slot:
 *
 *   ASSIGNED --the child starts it--> RUNNING --the child has sent the result--> ENDED
 *   ASSIGNED --the dispatcher takes it back--> REVOKED
 *
 * Both processes use compare-and-swap, so a job is never both started and taken back. */
enum { JOBQ__ASSIGNED, JOBQ__RUNNING, JOBQ__ENDED, JOBQ__REVOKED };
/* That state is in the slot's states[delivery number % JOBQ__SLOT_CAPACITY]. Later jobs reuse the
 * element, so it also names its job: it is delivery number << JOBQ__STATE_BITS | state. */
enum { JOBQ__SLOT_CAPACITY = 2048, JOBQ__STATE_BITS = 2 };

/* "Marks" are flags that the dispatcher sets on a running job. An entry of the slot's `marks` holds
 * delivery number << 3 | flags.
 * - LOST: the job's lease was lost.
 * - CANCELLED: the job was cancelled.
 * - HARD_CANCEL: it was cancelled with the option `hard`, so the master must interrupt it. */
enum { JOBQ__MARK_LOST = 1, JOBQ__MARK_CANCELLED = 2, JOBQ__MARK_HARD_CANCEL = 4 };

/* Why the master killed a child (kill_kind). */
enum { JOBQ__KILL_NONE, JOBQ__KILL_TIMEOUT, JOBQ__KILL_STOP, JOBQ__KILL_MEMORY };

/* Buffer sizes for a child's fatal error message, a job's encoded error, and a step's name. */
enum { JOBQ__FATAL_SIZE = 8192, JOBQ__RECORDED_ERROR_SIZE = 65536, JOBQ__RUNNING_STEP_SIZE = 144 };

/* ---- what a child publishes about a running job ---------------------------------------------- */

/* The step that a job is running, for the worker's status report. `name` is empty if the step's
 * start is already in the store. `occurrence` tells steps with the same name apart. */
typedef struct {
    int64_t occurrence, started_at_ms;
    char name[JOBQ__RUNNING_STEP_SIZE];
} jobq__step_report;

/* A "run entry": what a child publishes about one running job. The master uses it to enforce the
 * timeout, and the dispatcher to decide the job's outcome if the child dies.
 *
 * Entries are reused without being cleared, so a boolean would carry over to the next job. Each
 * flag is therefore a delivery number, and is set if it equals delivery_number. For example,
 * step_delivery = 7 means "inside a step" while delivery 7 runs, and nothing for delivery 8. */
typedef struct {
    jobq__atomic_u64 delivery_number; /* 0 = none; written last */
    jobq__atomic_i64 started_ms;
    jobq__atomic_i64 deadline_ms; /* when the job times out (monotonic), or 0 for never */
    jobq__atomic_i64 grace_ms;    /* how long it may then continue before the child is killed */

    /* An interrupt asks the handler to end, after a timeout or a forced stop. The master writes
     * interrupt_kind, then interrupt_sent_to, and then sends SIGURG. The child confirms it. */
    jobq__atomic_u64 interrupt_received_by; /* flag: the child has confirmed it */
    jobq__atomic_i64 interrupt_received_ms;
    jobq__atomic_u32 interrupt_kind;    /* JOBQ_INTERRUPT_* */
    jobq__atomic_u64 interrupt_sent_to; /* flag: this job is to be interrupted */
    jobq__atomic_i64 interrupt_sent_ms;

    /* Flags for what the result message would have said, in case the child dies without one. */
    jobq__atomic_u64 done_statement_delivery; /* the job may be done already */
    jobq__atomic_u64 reset_counters_delivery; /* the job gets all its tries again */
    jobq__atomic_u64 log_delivery;            /* the lines in jobq__slot_log are this job's */

    /* The step that is running. */
    jobq__atomic_u64 step_delivery; /* flag: the job is inside a step */
    int64_t step_timeout_ms;
    int64_t step_backoff_ms;                    /* the retry delay if the child dies in the step */
    char running_step[JOBQ__RUNNING_STEP_SIZE]; /* its name */
    jobq__atomic_u64 step_report_sequence;      /* odd while the child writes step_report */
    jobq__step_report step_report;

    /* An outcome that is known before the handler returns, as after release() or fail(). The
     * dispatcher uses it if the child dies first. */
    jobq__atomic_u32 recorded_outcome;
    jobq__cause recorded_cause;
    jobq__atomic_i64 recorded_delay_ms;
    jobq__atomic_u64 recorded_delivery; /* flag, written last: the three fields are valid */
} jobq__run;

/* A running job's latest progress, written by the child and read by the dispatcher. This is a
 * seqlock: `sequence` is odd during a write, and the reader discards its copy if it changed. */
enum { JOBQ__PROGRESS_SIZE = 1200 };
typedef struct {
    jobq__atomic_u64 sequence, delivery_number;
    jobq__atomic_u32 n;
    char bytes[JOBQ__PROGRESS_SIZE]; /* encoded like a result */
} jobq__progress_report;

/* ---- the slot -------------------------------------------------------------------------------- */

/* Values of a slot's `vetoed`. The child accepts no jobs, because a listener of the `looping` event
 * (emitted before each job, as in Laravel) has returned false or has failed. */
enum { JOBQ__VETO_REQUESTED = 1, JOBQ__VETO_FAILED };

/* Values of `sleeping`. ASLEEP_ON_FD: the child runs an event loop and is woken through the slot's
 * pipe. */
enum { JOBQ__AWAKE, JOBQ__ASLEEP, JOBQ__ASLEEP_ON_FD };

/* One child's area of the shared memory. slot.c shows what follows this struct. */
typedef struct {
    jobq__atomic_u32 state; /* JOBQ__SLOT_* */
    /* Set before the first fork: the maximum number of concurrent jobs, and the write end of the
     * wakeup pipe (-1 = none). */
    uint32_t concurrency;
    int wakeup_fd;
    /* Child: the encoded error that belongs to the latest recorded_outcome of a run entry. */
    char recorded_error[JOBQ__RECORDED_ERROR_SIZE];
    jobq_trace trace; /* child: the stack trace of where it died */

    /* jobq__slot_clear zeroes everything from here on. The two large fields above are left out,
     * because writing to them would make the kernel allocate their pages. */

    /* The process, from its start to its exit. */
    jobq__atomic_u32 started;          /* child: the child.started listeners have finished */
    _Atomic int32_t pid;               /* master */
    _Atomic int32_t wait_status;       /* master, before DEAD: as from waitpid */
    jobq__atomic_u32 wakeup;           /* futex, incremented by any process to wake the child */
    jobq__atomic_u32 sleeping;         /* child; a wakeup by pipe resets it to AWAKE */
    jobq__atomic_u32 exit_requested;   /* dispatcher or master: exit after the running job */
    jobq__atomic_u32 vetoed;           /* child: JOBQ__VETO_*, or 0 if it accepts jobs */
    jobq__atomic_u32 lost_connection;  /* child: a database connection is unusable */
    jobq__atomic_u32 retiring;         /* child: will exit after the running job */
    jobq__atomic_i64 exiting_since_ms; /* child: when it began to run its exit handlers, or 0 */
    /* child or master: the child will retire soon, so its replacement is forked in advance */
    jobq__atomic_u32 recycle_due;

    /* The running jobs. An async child can have several. */
    jobq__run run;              /* the first entry; see jobq__slot_run */
    jobq__atomic_u32 runs_used; /* child: high-water mark of the run entries */

    /* Why the child has died. */
    jobq__atomic_u32 interrupted; /* child: it exits because a job was interrupted */
    /* The master writes these two before it kills the child. */
    jobq__atomic_u32 kill_kind;       /* JOBQ__KILL_* */
    jobq__atomic_u64 killed_delivery; /* the delivery that caused the kill */
    jobq__atomic_u32 fatal_n;         /* child: length of its fatal error message, written last */
    char fatal[JOBQ__FATAL_SIZE];
    /* Child: the length and delivery number of recorded_error. The number is written last. */
    jobq__atomic_u32 recorded_error_n;
    jobq__atomic_u64 recorded_error_delivery;

    /* For the worker's log. */
    bool has_json_output; /* master, before the fork: the child's stdout is logged as JSON */
    /* Child, if has_json_output: the job whose output is in the stdout pipe, or "". */
    char output_job_id[JOBQ_ID_SIZE];
    char retire_reason[160]; /* the child writes it before `retiring`; the master logs it */

    /* An entry for each delivery that was sent to this child. */
    jobq__atomic_u64 states[JOBQ__SLOT_CAPACITY]; /* JOBQ__ASSIGNED, JOBQ__RUNNING, ... */
    jobq__atomic_u64 marks[JOBQ__SLOT_CAPACITY];  /* dispatcher: JOBQ__MARK_* */

    /* Bytes in the overflow buffer for bodies. The dispatcher sets it and the child resets it. */
    jobq__atomic_i64 overflow_used;
    /* Length and delivery number of the result in the overflow buffer. The child sets the number
     * last. The dispatcher resets both once the result is stored. */
    jobq__atomic_i64 large_result_n;
    jobq__atomic_u64 large_result_owner;

    /* Counters and measurements. */
    jobq__atomic_u32 progress_updates; /* child: incremented with each progress report */
    jobq__atomic_i64 jobs_run;         /* child: handlers it ran */
    jobq__usage_meter meter;           /* child: measures a job's CPU time and memory */
    jobq_usage final_usage;            /* master, before DEAD: of the job that was running */

    /* Child: the options (tries, timeout, ...) of a handler that was not registered in advance. The
     * child looks them up for the dispatcher, which schedules the job (scheduler/resolve.h). */
    jobq__policy resolved_policy;

    jobq__ring jobs, results; /* of jobq__job_message and of jobq__result_message */
} jobq__slot;

enum {
    JOBQ__JOB_RING_SIZE = 256 * 1024,
    JOBQ__RESULT_RING_SIZE = 256 * 1024,
    /* Larger bodies and results use the overflow buffers. */
    JOBQ__RING_BODY_MAX = JOBQ__JOB_RING_SIZE / 4,
    JOBQ__RING_RESULT_MAX = JOBQ__RESULT_RING_SIZE / 4,
    JOBQ__CACHE_LINE = 64 /* the alignment of the rings */
};

/* Builds an element of a slot's `states`. */
static inline uint64_t jobq__packed_state(uint64_t number, unsigned state)
{
    return number << JOBQ__STATE_BITS | state;
}

/* ---- delivery table: survives a dispatcher crash; unmapped in children ----------------------- */

/* Where a reserved job is, from the dispatcher's point of view. */
enum {
    JOBQ__DELIVERY_NONE /* the entry is free */,
    JOBQ__DELIVERY_PREFETCHED /* reserved, but not sent to a child */,
    JOBQ__DELIVERY_ASSIGNED /* in a slot */,
    JOBQ__DELIVERY_POSTPONED /* ended; writing its outcome met a database lock and is retried */
};

/* What must be written to the store before a job starts (scheduler/write_ahead.h). */
enum {
    JOBQ__WRITE_AHEAD_START = 1, /* list the job as running */
    JOBQ__WRITE_AHEAD_KEY = 2,   /* release its unique key */
    JOBQ__WRITE_AHEAD_RATE = 4   /* report the start to its rate limit */
};

/* One reserved job. After a crash, the next dispatcher continues from these entries. The
 * fields without a comment are as in jobq__job_message. */
typedef struct {
    jobq__atomic_u32 state; /* JOBQ__DELIVERY_*; written after the other fields */
    uint32_t slot;          /* valid when ASSIGNED */
    uint64_t number;        /* the delivery number */
    jobq_lease_token token;
    jobq_counters counters;
    jobq__policy policy;
    int64_t fence, enqueued_at_ms, deadline_base_ms, delivered_at_ms, delivered_mono_ms;
    int64_t waited_ms; /* how long the job had been ready when it was delivered */
    int32_t version;
    int32_t handler; /* index of the registered handler, or -1 */
    uint8_t priority;
    uint8_t is_hook_job;  /* it runs a dead job's `failed` callback */
    uint8_t write_ahead;  /* JOBQ__WRITE_AHEAD_* */
    uint8_t admission;    /* JOBQ_ADMISSION_*: how it counts against limits */
    bool was_rescued;     /* its previous worker died */
    bool is_coordinated;  /* its outcome may affect a limit, a chain or a batch */
    bool in_step;         /* the attempt ended inside a step */
    jobq__cause cause;    /* details of why the attempt ended */
    uint16_t concurrency; /* the handler's limit per child */

    struct {
        jobq_outcome outcome;
        int64_t delay_ms, ran_us;
        bool has_done_statement;
    } postponed; /* when POSTPONED: the parts of the result message that are still needed */

    uint16_t queue_n, name_n;
    char id[JOBQ_ID_SIZE], queue[131], name[256];
} jobq__delivery;

/* ---- access to the shared memory ------------------------------------------------------------- */

/* One process's pointers into the shared memory, and the pipes that wake the other processes. */
typedef struct {
    jobq__control_block *control_block; /* start of the mapping */
    char *slots;                        /* slot i at slots + i * slot_size */
    size_t slot_size, size;             /* in bytes, of one slot and of the mapping */
    char *body_buffers;                 /* one overflow buffer per slot (MAP_NORESERVE) */
    size_t body_buffer_size;
    char *result_buffers; /* likewise, for large results */
    size_t result_buffer_size;
    jobq__delivery *deliveries; /* NULL in children */
    size_t delivery_count;
    int dispatcher_wakeup[2], master_wakeup[2]; /* pipes: [0] read, [1] write */
    uint32_t concurrency;                       /* maximum jobs per child */
    int (*slot_wakeups)[2]; /* a pipe per slot if concurrency > 1, otherwise NULL */
} jobq__shared;

/* Maps the memory and creates the pipes. `processes` is the largest size that the pool can have, or
 * 0 for a worker without children. Returns 0 or an error code. */
int jobq__shared_new(jobq__shared *shared, uint32_t processes, uint32_t concurrency,
                     size_t max_body, size_t max_result);
void jobq__shared_free(jobq__shared *shared);
/* In a child: unmaps the delivery table and the other slots, and closes their pipes. */
void jobq__shared_restrict_to_slot(jobq__shared *shared, uint32_t slot);

static inline void jobq__wake_master(const jobq__shared *shared)
{
    jobq__fd_wake(shared->master_wakeup[1]);
}
static inline void jobq__wake_dispatcher(const jobq__shared *shared)
{
    jobq__fd_wake(shared->dispatcher_wakeup[1]);
}

static inline jobq__slot *jobq__slot_at(const jobq__shared *shared, uint32_t i)
{
    return (jobq__slot *)(void *)(shared->slots + (size_t)i * shared->slot_size);
}
/* Returns the address from which the slot's rings count the offsets of their data. */
static inline char *jobq__slot_base(jobq__slot *slot)
{
    return (char *)slot;
}
static inline char *jobq__slot_body_buffer(const jobq__shared *shared, size_t i)
{
    return shared->body_buffers + i * shared->body_buffer_size;
}
static inline char *jobq__slot_result_buffer(const jobq__shared *shared, size_t i)
{
    return shared->result_buffers + i * shared->result_buffer_size;
}

/* ---- finding a slot's running jobs (slot.c) -------------------------------------------------- */

/* From here on, `number` is a delivery number. */

/* Returns run entry i. All but the first are located after the rings. */
jobq__run *jobq__slot_run(const jobq__slot *slot, uint32_t i);
/* Returns the run entry of a delivery, or NULL. */
jobq__run *jobq__slot_find(const jobq__slot *slot, uint64_t number);
uint32_t jobq__slot_running(const jobq__slot *slot); /* number of running jobs */
uint64_t jobq__slot_oldest(const jobq__slot *slot);  /* lowest running delivery number, or 0 */

/* ---- waking a child -------------------------------------------------------------------------- */

/* Wakes the child. Makes a system call only if the child is sleeping. */
void jobq__slot_wake(jobq__slot *slot);
/* Child: sleeps until it is woken or the timeout expires. `seen` is the value that slot->wakeup had
 * before the child looked for work, so that a wakeup in between is not missed. */
void jobq__slot_sleep(jobq__slot *slot, uint32_t seen, int64_t timeout_ms);

/* ---- a job's state and marks ----------------------------------------------------------------- */

/* Child: ASSIGNED -> RUNNING. Returns false if the job was revoked. */
bool jobq__slot_begin(jobq__slot *slot, uint64_t number);
/* Dispatcher: ASSIGNED -> REVOKED. Returns false if the job has started. */
bool jobq__slot_revoke(jobq__slot *slot, uint64_t number);
void jobq__slot_end(jobq__slot *slot, uint64_t number); /* child: RUNNING -> ENDED */
/* Returns JOBQ__ASSIGNED, JOBQ__RUNNING, JOBQ__ENDED or JOBQ__REVOKED. */
unsigned jobq__slot_delivery_state(const jobq__slot *slot, uint64_t number);
/* Whether the delivery has been published in `states`, and its entry has not been reused. */
bool jobq__slot_has_delivery(const jobq__slot *slot, uint64_t number);
/* These set and test a JOBQ__MARK_* flag. Only the dispatcher may set one. */
void jobq__slot_mark(jobq__slot *slot, uint64_t number, unsigned mark);
bool jobq__slot_is_marked(const jobq__slot *slot, uint64_t number, unsigned mark);

/* ---- freeing a slot and its buffers ---------------------------------------------------------- */

void jobq__slot_clear(jobq__slot *slot); /* resets the slot to FREE */
/* Frees the overflow buffer for bodies and returns its pages to the kernel. */
void jobq__slot_release_body(jobq__slot *slot, char *overflow);
/* Does the same for the result buffer. */
void jobq__slot_release_result(jobq__slot *slot, char *overflow);

/* ---- a running job's log, progress and step -------------------------------------------------- */

jobq__log_ring *jobq__slot_log(const jobq__slot *slot, uint32_t i); /* of run entry i */
/* Child: overwrites the progress of run entry i. n must not exceed JOBQ__PROGRESS_SIZE. */
void jobq__slot_write_progress(jobq__slot *slot, uint32_t i, uint64_t number, const void *p,
                               size_t n);
/* Copies that progress to `out`, which has room for JOBQ__PROGRESS_SIZE bytes. Returns its length,
 * or 0 if there is none or the child is writing it. */
size_t jobq__slot_read_progress(const jobq__slot *slot, uint32_t i, uint64_t *number_out,
                                void *out);
/* Child: publishes the step that the job is running, in run->step_report. */
void jobq__slot_write_step(jobq__run *run, jobq_running_step step);
/* Returns the step of delivery `number`, whose name points into `copy`. It has no name if there is
 * none, or if the child is changing it. */
jobq_running_step jobq__slot_read_step(const jobq__run *run, uint64_t number,
                                       jobq__step_report *copy);

#endif
