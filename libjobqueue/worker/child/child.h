/* SPDX-License-Identifier: MIT
 *
 * A child process takes jobs and events from its slot, hands them to the binding, and sends the
 * results back.
 */
#ifndef JOBQ_WORKER_CHILD_CHILD_H
#define JOBQ_WORKER_CHILD_CHILD_H

#include <pthread.h>

#include "worker/application/event.h"
#include "worker/process/memory.h"

enum { JOBQ__CHILD_CONNECTIONS = 8 };

/* A connection for a handler that needs the store itself, for example to save a step's result. The
 * child closes idle connections. It therefore does not use the worker's queue handle, which a
 * thread of the application might be using at that moment. */
typedef struct {
    pthread_mutex_t lock; /* held for one store call */
    jobq_queue *queue;    /* NULL until it is needed */
    int64_t used_ms;      /* on the monotonic clock */
} jobq__child_connection;

/* One running job. Only async handlers run several at once. Their jobs are copied into `payload`,
 * so that the ring can advance while they run. attempts[0].job points to worker->job. */
typedef struct {
    uint64_t delivery_number; /* 0 = free */
    int64_t started_us;
    jobq_job *job;
    jobq__buf payload;
    jobq__child_connection *connection; /* the one that the job has locked, or NULL */
} jobq__child_attempt;

struct jobq__child {
    jobq__slot *slot;

    /* The running jobs: */
    jobq__child_attempt *attempts; /* slot->concurrency entries */
    uint32_t running;              /* entries in use */
    bool exclusive;                /* the running job allows no concurrent jobs */

    /* The message that was last taken from the job ring: */
    bool has_message;          /* it still occupies the ring; only then are the next three valid */
    bool message_is_event;     /* otherwise it is a job */
    bool message_has_overflow; /* its body is in `overflow` */
    uint64_t cursor;           /* the ring position after it */
    char *overflow;            /* the slot's buffer for a body that is too large for the ring */

    /* The event that was last returned to the binding: */
    jobq_event event;
    jobq_job event_job; /* the job that it is about, if any */

    /* For deciding when to recycle the child: */
    int64_t started_ms;
    jobq__memory_gauge memory;
    int64_t initial_resident_kb; /* measured only with the option max_memory */

    /* Kept from one job to the next: */
    jobq__buf job_error, result_data; /* buffers for encoding a job's outcome */
    jobq__child_connection connections[JOBQ__CHILD_CONNECTIONS];
    int64_t handlers_reset_us; /* when jobs' changes to signal handlers were last reverted */

    bool waits_on_fd; /* between jobq__child_begin_fd_wait and jobq__child_end_fd_wait */
};

/* ---- the life cycle, in the order of the calls (child.c) ------------------------------------- */

/* Turns a new fork of the master into a child. `spawn_fd` is -1, or with preload=false the shared
 * memory's file: the child then executes the worker's command line. */
void jobq__child_begin(jobq_worker *worker, uint32_t slot_index, int spawn_fd);
/* Makes the program executed that way a child again. Returns JOBQ_ROLE_CHILD or an error code. */
int jobq__child_join(jobq_worker *worker);
/* If `wait` is false, returns JOBQ_STEP_WAIT instead of sleeping. */
int jobq__child_next(jobq_worker *worker, bool wait, jobq_job **job_out, jobq_event **event_out);
_Noreturn void jobq__child_finish(jobq_worker *worker);

/* With a master thread, these make the master's own process the child in slot 0, and undo that. */
void jobq__child_begin_in_master(jobq_worker *worker);
void jobq__child_end_in_master(jobq_worker *worker);

/* ---- sleeping and waking (wakeup.c) ---------------------------------------------------------- */

/* Other processes wake the child by incrementing slot->wakeup. `seen` is its value from before the
 * child last looked for work or space. If it has changed since, the child does not sleep. */

void jobq__child_exit_if_master_died(const jobq_worker *worker);
void jobq__child_wake_dispatcher(const jobq_worker *worker);
void jobq__child_wake_master(const jobq_worker *worker);
/* Sleeps briefly while a buffer is full. Returns false if the worker is exiting and will store no
 * more results. */
bool jobq__child_wait_for_dispatcher(const jobq_worker *worker, uint32_t seen);
/* Sleeps until the child is woken or an event is due, for a second at most. */
void jobq__child_sleep_idle(jobq_worker *worker, uint32_t seen);
/* A child with an event loop waits on a descriptor instead. Returns false if already woken. */
bool jobq__child_begin_fd_wait(jobq_worker *worker, uint32_t seen);
void jobq__child_end_fd_wait(const jobq_worker *worker);
/* Returns the descriptor to wait on after JOBQ_STEP_WAIT, or -1. */
int jobq__child_fd(const jobq_worker *worker);

/* ---- recycling (recycle.c) ------------------------------------------------------------------- */

void jobq__child_measure_initial_memory(const jobq_worker *worker);
/* Leaves a message that is reported as the cause if this child dies. */
void jobq__child_set_crash_message(jobq__slot *slot, const char *text, size_t n);
/* Recycles this child. If it dies during a job, `text` (may be NULL) becomes that job's error. */
void jobq__child_recycle_with_error(jobq_worker *worker, const char *text, size_t n);
/* Recycles this child. The reason from the first call is logged. */
void jobq__child_recycle(const jobq_worker *worker, const char *reason, ...) JOBQ_PRINTF(2, 3);
/* Recycles the child after an interruption (rule I4). If other async jobs keep it from exiting and
 * no replacement can start yet, it goes on taking jobs instead, and must call this again. */
void jobq__child_recycle_interrupted(const jobq_worker *worker, bool has_other_jobs);
/* Recycles the child if it has reached the memory, recycle_jobs or recycle_time limit. */
void jobq__child_recycle_if_at_limit(jobq_worker *worker, int64_t now_ms);
bool jobq__child_recycle_if_at_time_limit(const jobq_worker *worker, int64_t now_ms);
/* If the child is close to recycle_jobs, asks the master to fork its replacement in advance. */
void jobq__child_announce_job_limit(const jobq_worker *worker);
/* Reopens descriptors 1 and 2 if a job closed them. Recycles the child if either had changed. */
void jobq__child_restore_stdio(jobq_worker *worker);

/* ---- jobs and events (job.c) ----------------------------------------------------------------- */

/* If no job is running, closes the connections that have not been used for `min_idle_ms`. */
void jobq__child_close_connections(jobq_worker *worker, int64_t min_idle_ms);

bool jobq__child_can_start(const struct jobq__child *child, const jobq__job_message *message);
/* Starts a job that jobq__slot_begin has claimed. Returns JOBQ_STEP_JOB or an error code. For a
 * hook job, returns JOBQ_STEP_HOOK, or 0 if its dead job could not be loaded. */
int jobq__child_open_job(jobq_worker *worker, const jobq__job_message *message, jobq_job **job_out);
/* Returns JOBQ_STEP_EVENT, an error code, or 0 if the event cannot be decoded. */
int jobq__child_open_event(jobq_worker *worker, const jobq__job_message *message,
                           jobq_event **event_out);
/* Frees the current message's space in the ring and in child->overflow. */
void jobq__child_release_message(struct jobq__child *child);

#endif
