/* SPDX-License-Identifier: MIT
 *
 * Private state of a child (a process that runs handlers), used by the files in this directory. Its
 * slot is the shared memory through which it talks to the dispatcher process, which fetches the
 * jobs, and to the master process, which supervises it (see ipc/shm.h).
 */
#ifndef JOBQ_WORKER_CHILD_CHILD_H
#define JOBQ_WORKER_CHILD_CHILD_H

#include <pthread.h>

#include "worker/common/event.h"
#include "worker/common/memory.h"

enum { JOBQ__CHILD_CONNECTIONS = 8 };

/* A store connection for the calls that a running job makes (store_access.c). It is separate from
 * the worker's queue handle, which the application's threads may be using when the idle connection
 * is closed. */
typedef struct {
    pthread_mutex_t lock; /* held for one store call */
    jobq_queue *queue;    /* NULL until it is needed */
    int64_t used_ms;      /* on the monotonic clock */
} jobq__child_connection;

/* The state of one running job. The first entry uses worker->job. Async jobs copy their header and
 * body into `payload`, so that the ring can advance while they run. */
typedef struct {
    uint64_t delivery_number; /* identifies one reservation of a job; 0 = free */
    int64_t started_us;
    jobq_job *job;
    jobq__buf payload;
    jobq__child_connection *connection; /* the one that the job has locked, or NULL */
} jobq__child_attempt;

struct jobq__child {
    jobq__slot *slot;
    /* The slot's buffer for bodies that are too large for the job ring. */
    char *overflow;
    uint64_t cursor;               /* ring position after the current message */
    jobq__child_attempt *attempts; /* slot->concurrency entries */
    uint32_t running;              /* entries in use */
    bool exclusive;                /* the running job allows no concurrent jobs */
    bool has_message, message_has_overflow, message_is_event;
    bool polled; /* the last step was JOBQ_STEP_WAIT */
    int64_t started_ms;
    int64_t handlers_reset_us; /* when the signal handlers were last restored */
    jobq__memory_gauge memory;
    int64_t initial_resident_kb; /* measured only with max_memory */
    jobq__buf job_error, result_data;
    jobq__child_connection connections[JOBQ__CHILD_CONNECTIONS];
    jobq_event event;
    jobq_job event_job;
};

/* child.c, for worker.c and the master */
/* Right after the fork. With a spawn_fd >= 0 (preload=false) it executes the command line. */
void jobq__child_begin(jobq_worker *worker, uint32_t slot, int spawn_fd);
/* In the program executed that way. Returns JOBQ_ROLE_CHILD or an error code. */
int jobq__child_join(jobq_worker *worker);
/* If `wait` is false, returns JOBQ_STEP_WAIT instead of sleeping. */
int jobq__child_next(jobq_worker *worker, bool wait, jobq_job **job_out, jobq_event **event_out);
int jobq__child_fd(const jobq_worker *worker);
_Noreturn void jobq__child_finish(jobq_worker *worker);
/* Asks for this child to be replaced. If it dies during a job, `text` becomes that job's error. */
void jobq__child_retire(jobq_worker *worker, const char *text, size_t n);

/* child.c, for this directory */
void jobq__child_wake_dispatcher(const jobq_worker *worker);
void jobq__child_wake_master(const jobq_worker *worker);
/* Sleeps briefly while a buffer is full. `seen` is the value of slot->wakeup from before the buffer
 * was checked. Returns false if the worker is exiting and will store no more results. */
bool jobq__child_wait_for_dispatcher(const jobq_worker *worker, uint32_t seen);
/* Asks for this child to be replaced after its running jobs. The first reason is logged. Unlike
 * jobq__child_retire, this never records the reason as the cause of a crash. */
void jobq__child_recycle(const jobq_worker *worker, const char *reason, ...) JOBQ_PRINTF(2, 3);
/* Retires the child if it has reached the memory, recycle_jobs or recycle_time limit. */
void jobq__child_check_limits(jobq_worker *worker, int64_t now_ms);
void jobq__child_check_recycle_due(const jobq_worker *worker);
/* After a job: retires the child if the job closed or redirected descriptor 1 or 2. */
void jobq__child_check_stdio(jobq_worker *worker);

/* store_access.c */
int jobq__child_progress(jobq_job *job);
/* Encodes the job's result. A large result may have to wait for the overflow buffer. */
void jobq__child_encode_result(const jobq_worker *worker, const jobq_job *job,
                               jobq__result_message *result);
/* Passes the job's revision (a new payload for its retry) in place of a result. If it cannot, the
 * job is requeued. */
void jobq__child_encode_revision(const jobq_worker *worker, const jobq_job *job,
                                 jobq__result_message *result);
int jobq__child_acquire_store(jobq_job *job, jobq__job_store_access *access);
void jobq__child_release_store(const jobq_job *job);
/* If no job is running, closes the connections that have not been used for `min_idle_ms`. */
void jobq__child_close_connections(jobq_worker *worker, int64_t min_idle_ms);

/* job.c */
/* Whether the job may start alongside the running ones. */
bool jobq__child_can_start(const struct jobq__child *child, const jobq__job_message *message);
/* Call after jobq__slot_begin. Returns JOBQ_STEP_JOB, JOBQ_STEP_HOOK, an error code, or 0 if a
 * failure hook was postponed. */
int jobq__child_open_job(jobq_worker *worker, const jobq__job_message *message, jobq_job **job_out);
/* Returns JOBQ_STEP_EVENT, an error code, or 0 if the event cannot be decoded. */
int jobq__child_open_event(jobq_worker *worker, const jobq__job_message *message,
                           jobq_event **event_out);
/* Frees the current message's space in the ring and the overflow buffer. */
void jobq__child_release_message(struct jobq__child *child);

#endif
