/* SPDX-License-Identifier: MIT
 *
 * The shared memory of one child. A field's comment that begins with a process ("child: ...") names
 * the writer. Fields have one writer unless stated otherwise. `number` is a delivery number.
 */
#ifndef JOBQ_WORKER_IPC_SLOT_H
#define JOBQ_WORKER_IPC_SLOT_H

#include <jobqueue/inspect.h>
#include <jobqueue/sys/worker.h>

#include "core/job/job.h"
#include "core/job/log.h"
#include "util/os/usage.h"
#include "worker/ipc/ring.h"

/* ---- run entries ----------------------------------------------------------------------------- */

enum { JOBQ__RUNNING_STEP_SIZE = 144 };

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

/* ---- the slot -------------------------------------------------------------------------------- */

/* Life cycle of a slot (slot.c):
 *
 *   FREE --fork--> STARTING --child is ready--> LIVE --reaped--> DEAD --results stored--> FREE */
enum { JOBQ__SLOT_FREE, JOBQ__SLOT_STARTING, JOBQ__SLOT_LIVE, JOBQ__SLOT_DEAD };

enum { JOBQ__SLOT_CAPACITY = 2048 }; /* how many jobs a slot can track at once */

/* Why the master killed a child (kill_kind). */
enum { JOBQ__KILL_NONE, JOBQ__KILL_TIMEOUT, JOBQ__KILL_STOP, JOBQ__KILL_MEMORY };

/* Buffer sizes for a child's fatal error message and a job's encoded error. */
enum { JOBQ__FATAL_SIZE = 8192, JOBQ__RECORDED_ERROR_SIZE = 65536 };

/* Values of a slot's `vetoed`: a `looping` listener has returned false or has failed. */
enum { JOBQ__VETO_REQUESTED = 1, JOBQ__VETO_FAILED };

/* Values of `sleeping`. ASLEEP_ON_FD: the child runs an event loop and is woken through the slot's
 * pipe. */
enum { JOBQ__AWAKE, JOBQ__ASLEEP, JOBQ__ASLEEP_ON_FD };

/* The first few TCP ports on which a process listens. */
enum { JOBQ__PORTS_MAX = 8 };
typedef struct {
    uint16_t numbers[JOBQ__PORTS_MAX];
    uint16_t count;
} jobq__ports;

/* slot.c shows what follows this struct. */
typedef struct {
    jobq__atomic_u32 state; /* JOBQ__SLOT_* */
    /* Set before the first fork: the maximum number of concurrent jobs, and the write end of the
     * wakeup pipe (-1 = none). */
    uint32_t concurrency;
    int wakeup_fd;
    /* Child: the error of a job that has failed before its handler returned, as with fail(). It is
     * used if the child dies before it can send the result. */
    char recorded_error[JOBQ__RECORDED_ERROR_SIZE];
    jobq_trace trace; /* child: the stack trace of where it died */

    /* jobq__slot_clear zeroes everything from here on. The two large fields above are left out,
     * because writing to them would make the kernel allocate their pages. */

    /* The process. */
    jobq__atomic_u32 started;    /* child: the child.started listeners have finished */
    _Atomic int32_t pid;         /* master */
    _Atomic int32_t wait_status; /* master, before DEAD: as from waitpid */
    jobq__ports ports;           /* child, before `started` */

    /* Waiting for work; see jobq__slot_sleep. */
    jobq__atomic_u32 wakeup;   /* futex, incremented by any process to wake the child */
    jobq__atomic_u32 sleeping; /* child; a wakeup by pipe resets it to AWAKE */

    /* Why the child takes no more jobs. It is either told to exit, as at a shutdown, or decides to
     * "retire" and be replaced, as at its memory limit. Either way it finishes its running job. */
    jobq__atomic_u32 exit_requested;   /* dispatcher or master: it is told to exit */
    jobq__atomic_u32 vetoed;           /* child: JOBQ__VETO_* while it refuses jobs, or 0 */
    jobq__atomic_u32 lost_connection;  /* child: it retires over a broken database connection */
    jobq__atomic_u32 retiring;         /* child: it has decided to retire */
    jobq__atomic_i64 exiting_since_ms; /* child: when it began to run its exit handlers, or 0 */
    /* child or master: the child will retire soon, so its replacement is forked in advance */
    jobq__atomic_u32 recycle_due;

    /* A run entry for each running job. An async child can have several. */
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

    /* Child: the options of an unresolved job's handler. */
    jobq__policy resolved_policy;

    /* Child: the position in `jobs` after the last event that it has begun to handle. */
    jobq__atomic_u64 opened_event_end;

    /* The ring buffers, which carry the messages of messages.h. */
    jobq__ring jobs;    /* from the dispatcher to the child */
    jobq__ring results; /* from the child to the dispatcher */
} jobq__slot;

enum {
    JOBQ__JOB_RING_SIZE = 256 * 1024,
    JOBQ__RESULT_RING_SIZE = 256 * 1024,
    /* Larger bodies and results use the overflow buffers. */
    JOBQ__RING_BODY_MAX = JOBQ__JOB_RING_SIZE / 4,
    JOBQ__RING_RESULT_MAX = JOBQ__RESULT_RING_SIZE / 4,
    JOBQ__CACHE_LINE = 64 /* the alignment of the rings */
};

/* Returns the address from which the slot's rings count the offsets of their data. */
static inline char *jobq__slot_base(jobq__slot *slot)
{
    return (char *)slot;
}

/* Returns run entry i. All but the first are located after the rings. */
jobq__run *jobq__slot_run(const jobq__slot *slot, uint32_t i);
/* Returns the run entry with this delivery number, or NULL. */
jobq__run *jobq__slot_find(const jobq__slot *slot, uint64_t number);
uint32_t jobq__slot_running(const jobq__slot *slot); /* number of running jobs */
uint64_t jobq__slot_oldest(const jobq__slot *slot);  /* lowest running delivery number, or 0 */
jobq__log_ring *jobq__slot_log(const jobq__slot *slot, uint32_t i); /* of run entry i */

/* Wakes the child. Makes a system call only if the child is sleeping. */
void jobq__slot_wake(jobq__slot *slot);
/* Child: sleeps until it is woken or the timeout expires. `seen` is the value that slot->wakeup had
 * before the child looked for work, so that a wakeup in between is not missed. */
void jobq__slot_sleep(jobq__slot *slot, uint32_t seen, int64_t timeout_ms);

void jobq__slot_clear(jobq__slot *slot); /* resets the slot to FREE */
/* Frees the overflow buffer for bodies and returns its pages to the kernel. */
void jobq__slot_release_body(jobq__slot *slot, char *overflow);
/* Does the same for the result buffer. */
void jobq__slot_release_result(jobq__slot *slot, char *overflow);

/* ---- the states of deliveries ---------------------------------------------------------------- */

/* Life cycle of a job that was sent to a slot:
 *
 *   ASSIGNED --the child starts it--> RUNNING --the child has sent the result--> ENDED
 *   ASSIGNED --the dispatcher takes it back--> REVOKED
 *
 * Both processes use compare-and-swap, so a job is never both started and taken back. */
enum { JOBQ__ASSIGNED, JOBQ__RUNNING, JOBQ__ENDED, JOBQ__REVOKED };

/* Later jobs reuse the elements of the slot's array, so each element also names its job:
 *
 *   states[number % JOBQ__SLOT_CAPACITY] = number << JOBQ__STATE_BITS | state */
enum { JOBQ__STATE_BITS = 2 };

/* Marks are flags that the dispatcher sets on a running job whose lease was lost, or that was
 * cancelled. The slot's array `marks` holds them in the same way, in three bits. */
enum { JOBQ__MARK_LOST = 1, JOBQ__MARK_CANCELLED = 2, JOBQ__MARK_HARD_CANCEL = 4 };

/* Builds an element of a slot's `states`. */
static inline uint64_t jobq__packed_state(uint64_t number, unsigned state)
{
    return number << JOBQ__STATE_BITS | state;
}

/* Child: ASSIGNED -> RUNNING. Returns false if the job was revoked. */
bool jobq__slot_begin(jobq__slot *slot, uint64_t number);
/* Dispatcher: ASSIGNED -> REVOKED. Returns false if the job has started. */
bool jobq__slot_revoke(jobq__slot *slot, uint64_t number);
void jobq__slot_end(jobq__slot *slot, uint64_t number); /* child: RUNNING -> ENDED */
/* Returns JOBQ__ASSIGNED, JOBQ__RUNNING, JOBQ__ENDED or JOBQ__REVOKED. */
unsigned jobq__slot_delivery_state(const jobq__slot *slot, uint64_t number);
/* Whether `states` has this job: it was sent to the slot, and no later job has replaced it. */
bool jobq__slot_has_delivery(const jobq__slot *slot, uint64_t number);
/* These set and test a JOBQ__MARK_* flag. Only the dispatcher may set one. */
void jobq__slot_mark(jobq__slot *slot, uint64_t number, unsigned mark);
bool jobq__slot_is_marked(const jobq__slot *slot, uint64_t number, unsigned mark);

/* ---- progress and steps ---------------------------------------------------------------------- */

/* A running job's latest progress. `sequence` is a seqlock. */
enum { JOBQ__PROGRESS_SIZE = 1200 };
typedef struct {
    jobq__atomic_u64 sequence, delivery_number;
    jobq__atomic_u32 n;
    char bytes[JOBQ__PROGRESS_SIZE]; /* encoded like a result */
} jobq__progress_report;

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
