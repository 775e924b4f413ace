/* SPDX-License-Identifier: MIT
 *
 * Shared memory of the master, the dispatcher and the children, mapped before the first fork. It
 * holds one control block, and a slot per child with a job ring and a result ring.
 *
 * There are no locks, so any process may be killed at any time. A process name in a field's comment
 * identifies the writer. Fields have one writer unless stated otherwise.
 */
#ifndef JOBQ_WORKER_IPC_SHM_H
#define JOBQ_WORKER_IPC_SHM_H

#include <stdatomic.h>

#include "core/job/id.h"
#include "core/job/retry.h"
#include "core/queue.h"
#include "util/fd.h"

typedef _Atomic uint32_t jobq__atomic_u32;
typedef _Atomic int64_t jobq__atomic_i64;
typedef _Atomic uint64_t jobq__atomic_u64;

/* Ring buffer (ring.c) with one producer and one consumer. Messages are contiguous, and offsets
 * only increase:
 *
 *   | len | bytes, padded to 8 | len | ... | WRAP |     data[offset % size]
 *   ^ tail (consumer)                      ^ head (producer)
 *
 * Storing head publishes a message, and storing tail frees it. The consumer can read ahead with its
 * own cursor, so a result stays in the ring until the store has confirmed it. */
typedef struct {
    jobq__atomic_u64 head, tail;
    uint32_t size;   /* bytes of data, a power of two */
    uint32_t offset; /* of data, from the slot's start */
} jobq__ring;

/* Returns n contiguous bytes, or NULL if the ring is full. Publish with the same n. */
void *jobq__ring_reserve(jobq__ring *ring, char *base, size_t n);
void jobq__ring_publish(jobq__ring *ring, size_t n);
/* Returns the message at *cursor (initially tail) and advances the cursor, or returns NULL. */
const void *jobq__ring_peek(const jobq__ring *ring, const char *base, uint64_t *cursor,
                            size_t *n_out);
/* Frees all messages before the cursor. */
void jobq__ring_release(jobq__ring *ring, uint64_t cursor);
bool jobq__ring_is_empty(const jobq__ring *ring);

/* A ring message is a fixed header followed by strings, in the order of their length fields. */
enum { JOBQ__MSG_JOB = 1, JOBQ__MSG_EVENT = 2 };

typedef struct {
    uint32_t kind; /* JOBQ__MSG_* */
    int32_t version;
    /* Delivery number, increasing over the worker's lifetime. 0 for events. */
    uint64_t delivery;
    jobq_counters counters;
    int64_t fence, enqueued_at_ms, deadline_base_ms, taken_at_ms, taken_mono_ms;
    jobq_lease_token token; /* for the job's fenced statements */
    jobq__policy policy;
    uint8_t priority;
    uint8_t body_in_overflow; /* the body is in the slot's overflow buffer */
    uint16_t concurrency;     /* maximum jobs in the child; 1 = exclusive */
    /* event_n and data_n are the lengths of an event's name and fields (common/event.c). */
    uint32_t id_n, queue_n, name_n, header_n, event_n;
    uint32_t data_n;
    uint64_t body_n;
} jobq__job_message;

/* Consumes the next n bytes of a message. */
static inline jobq_slice jobq__message_text(const char **p, size_t n)
{
    jobq_slice text = {*p, n};

    *p += n;
    return text;
}

typedef struct {
    uint64_t delivery;
    uint32_t outcome;     /* jobq_outcome */
    uint32_t job_error_n; /* length of the encoded error that follows */
    int64_t delay_ms;     /* -1 = none */
    int64_t ran_us;       /* handler time; -1 = it never started */
    int64_t ended_mono_ms;
    /* Length of the encoded result, which follows the error or is in the overflow buffer. */
    uint32_t result_n;
    uint8_t result_in_overflow;
    uint8_t has_done_statement; /* the application may have completed the job itself */
    uint8_t after_exit; /* store the result only when the child and its subprocesses are gone */
} jobq__result_message;

/* Life cycle of a slot (slot.c):
 *
 *   FREE --fork--> STARTING --child is ready--> LIVE --reaped--> DEAD --jobs settled--> FREE */
enum { JOBQ__SLOT_FREE, JOBQ__SLOT_STARTING, JOBQ__SLOT_LIVE, JOBQ__SLOT_DEAD };

/* State of a delivery, stored as number << 2 | state in records[number % JOBQ__RECORDS]. The child
 * (to RUNNING) and the dispatcher (to REVOKED) compete for an ASSIGNED job by compare-and-swap. The
 * child sets ENDED after publishing the result. */
enum { JOBQ__ASSIGNED, JOBQ__RUNNING, JOBQ__ENDED, JOBQ__REVOKED };
enum { JOBQ__RECORDS = 2048 };

/* Flags that the dispatcher sets on a running job, stored as number << 3 | flags in `marks`: the
 * lease was lost, cancellation was requested, the master must interrupt the job. */
enum { JOBQ__MARK_LOST = 1, JOBQ__MARK_CANCELLED = 2, JOBQ__MARK_FORCED = 4 };

/* Why the master killed a child (kill_kind). */
enum { JOBQ__KILL_NONE, JOBQ__KILL_TIMEOUT, JOBQ__KILL_STOP };

enum { JOBQ__FATAL_TEXT = 8192 };

/* One running job. The child writes it and the master reads it. */
typedef struct {
    jobq__atomic_u64 number; /* 0 = none; stored last */
    jobq__atomic_i64 since_ms, deadline_ms /* monotonic, 0 = none */, grace_ms;
    jobq__atomic_u64 delivered; /* the delivery whose handler received the interrupt */
    jobq__atomic_i64 delivered_at_ms;
    /* soft stop: master writes kind, then the number, then sends SIGURG */
    jobq__atomic_u32 soft_kind; /* JOBQ_INTERRUPT_* */
    jobq__atomic_u64 soft_stop;
    jobq__atomic_i64 soft_at_ms;
    jobq__atomic_u64 has_done_statement; /* child: the delivery that requested a done statement */
    /* An outcome recorded before the handler returns. The child writes `recorded` last. */
    jobq__atomic_u32 recorded_outcome;
    jobq__atomic_i64 recorded_delay_ms;
    jobq__atomic_u64 recorded;
} jobq__run;

/* A running job's latest progress, written by the child and read by the dispatcher. This is a
 * seqlock: `sequence` is odd during a write, and the reader discards its copy if it changed. */
enum { JOBQ__PROGRESS_CELL_SIZE = 1200 };
typedef struct {
    jobq__atomic_u64 sequence, number;
    jobq__atomic_u32 n;
    char bytes[JOBQ__PROGRESS_CELL_SIZE]; /* encoded like a result */
} jobq__progress_cell;

/* Values of `sleeping`. BY_FD: the child runs an event loop and is woken through the slot's
 * pipe. */
enum { JOBQ__AWAKE, JOBQ__ASLEEP, JOBQ__BY_FD };

typedef struct {
    jobq__atomic_u32 state; /* JOBQ__SLOT_* */
    /* Set before the first fork: the maximum number of concurrent jobs, and the write end of the
     * wakeup pipe (-1 = none). */
    uint32_t concurrency;
    int wakeup_fd;
    jobq__atomic_u32 started;          /* child: the child.started listeners have finished */
    _Atomic int32_t pid;               /* master */
    _Atomic int32_t wait_status;       /* master, before DEAD: as from waitpid */
    jobq__atomic_u32 wakeup;           /* futex, incremented by any process to wake the child */
    jobq__atomic_u32 sleeping;         /* child; the waking process swaps BY_FD to AWAKE */
    jobq__atomic_u32 leave;            /* dispatcher or master: exit after the running job */
    jobq__atomic_u32 vetoed;           /* child: a `looping` listener has vetoed new jobs */
    jobq__atomic_u32 retiring;         /* child: will exit after the running job */
    jobq__atomic_i64 exiting_since_ms; /* child: when it began to run its exit handlers, or 0 */
    /* child or master: the child will retire soon, so its replacement is forked in advance */
    jobq__atomic_u32 recycle_due;
    jobq__run run;                /* the first entry; see jobq__slot_run */
    jobq__atomic_u32 used;        /* child: high-water mark of the run entries */
    jobq__atomic_u32 interrupted; /* child: it exits because a job was interrupted */
    /* child: subprocess tags of the jobs that it has started since it was last idle */
    jobq__atomic_u64 first_tag, last_tag;
    /* kill: master writes before kill() */
    jobq__atomic_u32 kill_kind;
    /* the delivery that caused the kill */
    jobq__atomic_u64 killed;
    jobq__atomic_u32 fatal_n; /* child: length of the text below, stored last */
    char fatal[JOBQ__FATAL_TEXT];
    char retire_reason[160]; /* the child writes it before `retiring`; the master logs it */
    jobq__atomic_u64 records[JOBQ__RECORDS];
    jobq__atomic_u64 marks[JOBQ__RECORDS]; /* dispatcher */
    /* Bytes in the overflow buffer for bodies. The dispatcher sets it and the child resets it. */
    jobq__atomic_i64 overflow_used;
    /* Length and delivery number of the result in the overflow buffer. The child sets the number
     * last. The dispatcher resets both once the result is stored. */
    jobq__atomic_i64 large_result_n;
    jobq__atomic_u64 large_result_owner;
    jobq__atomic_u32 progress_updates; /* child: incremented with each progress report */
    jobq__atomic_i64 jobs_run;         /* child: handlers it ran */
    jobq__policy resolved_policy;      /* the child writes it before it returns an unresolved job */
    jobq__ring jobs, results;
} jobq__slot;

/* Bodies and results larger than a quarter of the ring use the overflow buffers. */
enum { JOBQ__JOB_RING = 256 * 1024, JOBQ__RESULT_RING = 256 * 1024 };

static inline uint64_t jobq__record_value(uint64_t number, unsigned state)
{
    return number << 2 | state;
}

/* ---- control block --------------------------------------------------------------------------- */

/* Shutdown levels. */
enum {
    JOBQ__GO,
    JOBQ__DRAIN /* running jobs finish */,
    JOBQ__HARD /* StopException, then the kill */
};

/* Stop reasons, in order of precedence. The first reason that is set is kept. */
#define JOBQ__STOP_LIST(X)                                                     \
    X(NONE, "")                                                                \
    X(SIGNAL, "asked to shut down")                                            \
    X(RESTART, "restart requested")                                            \
    X(MAX_JOBS, "ran %lld job%s")                                              \
    X(MAX_TIME, "been going for %llds")                                        \
    X(MEMORY, "using %lldMB")                                                  \
    X(EMPTY, "Nothing left to do")                                             \
    X(ONCE, "ran one job")                                                     \
    X(UNREADABLE, "the queue has been unreadable %lld time%s running")         \
    X(UNUSABLE, "the store cannot be used")                                    \
    X(INTERRUPTED, "a job was interrupted, so this process must be restarted") \
    X(EXITED, "a handler called exit")                                         \
    X(NO_CHILD, "no child survives its start")
#define JOBQ__STOP_ENUM(name, text) JOBQ__STOP_##name,
enum { JOBQ__STOP_LIST(JOBQ__STOP_ENUM) JOBQ__STOPS };

typedef struct {
    /* master, signals, handlers (jobq_worker_stop): compare-and-swap upwards only */
    jobq__atomic_u32 stop; /* JOBQ__GO ... */
    jobq__atomic_u32
        stop_requested;           /* by a signal or by stop(), even if a limit was reached first */
    jobq__atomic_u32 stop_reason; /* JOBQ__STOP_* */
    jobq__atomic_i64 stop_number; /* the %lld of the reason */
    jobq__atomic_u32 paused;      /* master: USR2 1, CONT 0 */
    jobq__atomic_i64 generation;  /* restart counter at startup; -1 = unknown */
    /* dispatcher */
    jobq__atomic_u32 ready;    /* serving: connected, not draining, not paused */
    jobq__atomic_u32 up;       /* the worker has registered in the store */
    char stop_note[384];       /* suffix for the stop message, written before stop_reason */
    jobq__atomic_u32 settled;  /* all jobs are settled or abandoned; children may exit */
    _Atomic int32_t exit_code; /* the first non-zero code is kept */
    /* The dispatcher counts as hung after this monotonic time. It is extended before blocking
     * calls. */
    jobq__atomic_i64 watchdog_deadline_ms;
    /* Other processes need to wake the dispatcher only while this is set. */
    jobq__atomic_u32 dispatcher_sleeping;
    jobq__atomic_u32 assigned; /* jobs in children */
    jobq__atomic_i64 next_delivery;
    jobq__atomic_i64 counters[JOBQ__COUNTERS];
    jobq__atomic_i64 jobs_run; /* handlers that ran (max_jobs counts these) */
    /* master */
    jobq__atomic_u32 dispatcher_starts;
    jobq__atomic_u32
        master_sleeping; /* set during long waits; a child clears it and wakes the master */
    char worker_id[JOBQ__WORKER_ID_SIZE];
    uint32_t processes, slot_count;
} jobq__control_block;

/* ---- delivery table: survives a dispatcher crash; unmapped in children ----------------------- */

enum {
    JOBQ__DELIVERY_NONE,
    JOBQ__DELIVERY_HELD /* reserved, in no child */,
    JOBQ__DELIVERY_ASSIGNED /* in a slot */
};

/* What must be stored before a job starts: the start itself, the release of its unique key. */
enum { JOBQ__WRITE_AHEAD_START = 1, JOBQ__WRITE_AHEAD_KEY = 2 };

typedef struct {
    jobq__atomic_u32 state; /* stored last when filled */
    uint32_t slot;          /* valid when ASSIGNED */
    uint64_t number;
    jobq_lease_token token;
    jobq_counters counters;
    jobq__policy policy;
    int64_t fence, enqueued_at_ms, deadline_base_ms, taken_at_ms, taken_mono_ms;
    int32_t version, handler; /* index of the registered handler, or -1 */
    uint8_t priority, hook;   /* hook: this is a failure-hook job */
    uint8_t write_ahead;      /* JOBQ__WRITE_AHEAD_* */
    uint16_t concurrency;     /* the handler's limit per child */
    uint16_t queue_n, name_n;
    char id[JOBQ__ID_SIZE], queue[131], name[256];
} jobq__delivery;

typedef struct {
    jobq__control_block *control_block; /* start of the mapping */
    char *slots;                        /* slot i at slots + i * slot_size */
    size_t slot_size, size;
    char *body_buffers; /* one overflow buffer per slot (MAP_NORESERVE) */
    size_t body_buffer_size;
    char *result_buffers; /* likewise, for large results */
    size_t result_buffer_size;
    jobq__delivery *deliveries; /* NULL in children */
    size_t delivery_count;
    int dispatcher_wakeup[2], master_wakeup[2]; /* pipes: [0] read, [1] write */
    /* A child verifies the write ends before use, because a handler may have closed them. */
    jobq__fd_identity dispatcher_wakeup_id, master_wakeup_id;
    uint32_t concurrency;   /* maximum jobs per child */
    int (*slot_wakeups)[2]; /* a pipe per slot if concurrency > 1, otherwise NULL */
} jobq__shared;

/* shm.c */
int jobq__shared_new(jobq__shared *shared, uint32_t processes, uint32_t concurrency,
                     size_t max_body, size_t max_result);
void jobq__shared_free(jobq__shared *shared);
/* In a child: unmaps the delivery table and the other slots, and closes their pipes. */
void jobq__shared_narrow(jobq__shared *shared, uint32_t slot);

static inline jobq__slot *jobq__slot_at(const jobq__shared *shared, uint32_t i)
{
    return (jobq__slot *)(void *)(shared->slots + (size_t)i * shared->slot_size);
}
static inline char *jobq__slot_base(jobq__slot *slot)
{
    return (char *)slot;
}
/* Returns run entry i. All but the first are located after the rings. */
jobq__run *jobq__slot_run(const jobq__slot *slot, uint32_t i);
/* Returns the progress cell of run entry i. */
jobq__progress_cell *jobq__slot_progress(const jobq__slot *slot, uint32_t i);
/* Returns the run entry of a delivery, or NULL. */
jobq__run *jobq__slot_find(const jobq__slot *slot, uint64_t number);
uint32_t jobq__slot_running(const jobq__slot *slot); /* number of running jobs */
uint64_t jobq__slot_oldest(const jobq__slot *slot);  /* lowest running delivery number, or 0 */

/* slot.c */
void jobq__slot_clear(jobq__slot *slot); /* resets the slot to FREE */
/* Makes a system call only if the child is sleeping. */
void jobq__slot_wake(jobq__slot *slot);
/* Sleeps until `wakeup` differs from `seen` or the timeout expires. */
void jobq__slot_sleep(jobq__slot *slot, uint32_t seen, int64_t timeout_ms);
/* Child: ASSIGNED -> RUNNING. Returns false if the job was revoked. */
bool jobq__slot_begin(jobq__slot *slot, uint64_t number);
/* Dispatcher: ASSIGNED -> REVOKED. Returns false if the job has started. */
bool jobq__slot_revoke(jobq__slot *slot, uint64_t number);
void jobq__slot_end(jobq__slot *slot, uint64_t number);              /* child: RUNNING -> ENDED */
unsigned jobq__slot_record(const jobq__slot *slot, uint64_t number); /* its state */
/* Only the dispatcher may set marks. */
void jobq__slot_mark(jobq__slot *slot, uint64_t number, unsigned mark);
bool jobq__slot_is_marked(const jobq__slot *slot, uint64_t number, unsigned mark);
/* Frees the overflow buffer for bodies and returns its pages to the kernel. */
void jobq__slot_release_body(jobq__slot *slot, char *overflow);
/* Does the same for the result buffer. */
void jobq__slot_release_result(jobq__slot *slot, char *out);
/* Child: overwrites the progress of run entry i. n must not exceed JOBQ__PROGRESS_CELL_SIZE. */
void jobq__slot_write_progress(jobq__slot *slot, uint32_t i, uint64_t number, const void *p,
                               size_t n);
/* Copies up to JOBQ__PROGRESS_CELL_SIZE bytes. Returns the length, or 0 if empty or being written. */
size_t jobq__slot_read_progress(const jobq__slot *slot, uint32_t i, uint64_t *number_out,
                                void *out);
/* Requests a shutdown. Returns true if this call raised the level. */
bool jobq__control_block_stop(jobq__control_block *control_block, uint32_t level, uint32_t reason,
                              int64_t number);

#endif
