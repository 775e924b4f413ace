/* SPDX-License-Identifier: MIT
 *
 * Schedules, which push a job periodically. A schedule is saved in the store, and the workers of
 * its job's queue push the job once for each run. See doc/guides/schedules.md.
 *
 * A schedule's name has 1 to 200 bytes of UTF-8 without control characters, and is unique in its
 * store. Functions that take the name of an existing schedule return JOBQ_ENOTFOUND if there is
 * none. Times are milliseconds since the Unix epoch.
 */
#ifndef JOBQUEUE_SCHEDULE_H
#define JOBQUEUE_SCHEDULE_H

#include <jobqueue/inspect.h>
#include <jobqueue/worker.h>

JOBQ_BEGIN_DECLS

/* ---- creating -------------------------------------------------------------------------------- */

typedef enum {
    JOBQ_SCHEDULE_UNCHANGED,
    JOBQ_SCHEDULE_CREATED,
    JOBQ_SCHEDULE_UPDATED
} jobq_schedule_change;

/* Creates or updates the schedule `name` (`n` bytes), which pushes `message`. `conf` has schedule
 * scope and must set either `cron` or `every`. Its push options are merged into the message. The
 * message must not have an id, a guard, an absolute time, or a payload of more than 65536 bytes.
 *
 * An existing schedule stays paused if it was, and keeps its next run unless `cron`, `every` or
 * `timezone` has changed. If the message has another queue, the schedule moves there.
 *
 * Returns a jobq_schedule_change or an error code. After JOBQ_EINVAL or JOBQ_EPAYLOAD nothing was
 * stored. After a store error, repeat the call. @since 0.1 */
JOBQ_API int jobq_queue_schedule(jobq_queue *queue, const char *name, size_t n,
                                 jobq_message *message, const jobq_conf *conf);

/* Declares a schedule as a part of the worker's code. It is named after the message's job. The
 * worker copies the arguments, which are as above, and stores the schedule whenever it starts.
 * While it runs, it stores the schedule again if it is missing, or if the store has another
 * definition that no live worker declares any more, as after a deployment.
 *
 * A declared schedule pushes jobs only while a worker that declares it is running. It therefore
 * stops by itself when the declaration is removed from the code. Returns 0, or an error code if an
 * argument is invalid, the name is declared already, or the worker has started. @since 0.1 */
JOBQ_API int jobq_worker_schedule(jobq_worker *worker, jobq_message *message,
                                  const jobq_conf *conf);
/* Stores the worker's declared schedules now. A test needs this before it advances the store's
 * clock. Returns 0 or an error code. @since 0.1 */
JOBQ_API int jobq_worker_store_schedules(jobq_worker *worker);

/* ---- controlling ----------------------------------------------------------------------------- */

/* Pause, resume or delete a schedule. Jobs that it has already pushed are not affected. The runs
 * that fall into a pause are not made up. Return 0 or an error code. @since 0.1 */
JOBQ_API int jobq_queue_pause_schedule(jobq_queue *queue, const char *name, size_t n);
JOBQ_API int jobq_queue_resume_schedule(jobq_queue *queue, const char *name, size_t n);
JOBQ_API int jobq_queue_remove_schedule(jobq_queue *queue, const char *name, size_t n);

/* Pushes the schedule's job now, even if the schedule is paused, without changing its next run.
 * Writes the job's id to `id_out` (JOBQ_ID_SIZE bytes) and returns JOBQ_PUSH_STORED. If
 * overlap=skip or a unique key prevents the push, writes the id of the existing job and returns
 * JOBQ_PUSH_CONFLICT. Otherwise returns an error code such as JOBQ_EFULL. @since 0.1 */
JOBQ_API int jobq_queue_run_schedule(jobq_queue *queue, const char *name, size_t n, char *id_out);
/* The same with an idempotency key, or NULL. A further call with the same schedule and key pushes
 * nothing, and has the same result (rule F16). @since 0.2 */
JOBQ_API int jobq_queue_run_schedule_once(jobq_queue *queue, const char *name, size_t n,
                                          const char *key, char *id_out);

/* ---- inspecting ------------------------------------------------------------------------------ */

typedef struct {
    const char *name, *queue, *job;
    const char *cron, *timezone; /* NULL for an interval */
    int64_t every_ms;            /* 0 for a cron expression */
    const char *missed;  /* what is pushed for missed runs: "once" (one job), "skip" or "all" */
    const char *overlap; /* "allow" or "skip" a run while the previous job is unfinished */
    bool declared;       /* by a worker; see jobq_worker_schedule */
    bool paused;
    /* NULL, or why a run that is due has not been pushed: "queue_paused", "queue_full",
     * "not_declared" (by any running worker), "unknown_timezone", "moving" (to another queue) or
     * "unreadable" (its record cannot be decoded). Of an unreadable schedule, only the name and the
     * queue are known. */
    const char *held;
    int64_t next_run_at_ms; /* 0 while the schedule is paused; in the past if the run is overdue */
    int64_t last_run_at_ms; /* when the last run that pushed a job was due; 0 = none */
    int64_t skipped_runs;   /* runs that were missed, or whose unique key was in use */
    bool overdue; /* unreadable, or the next run is more than a minute late by the store's clock */
} jobq_schedule_info;

typedef struct jobq_schedules jobq_schedules;

/* Lists the schedules of the queue `name`, or of all queues if `name` is NULL, ordered by queue and
 * name. Free *schedules_out with jobq_schedules_free. Returns 0 or an error code. @since 0.1 */
JOBQ_API int jobq_queue_schedules(jobq_queue *queue, const char *name, size_t n,
                                  jobq_schedules **schedules_out);
/* Returns the i-th schedule, which the list owns, or NULL if `i` is out of range. @since 0.1 */
JOBQ_API const jobq_schedule_info *jobq_schedules_at(const jobq_schedules *schedules, size_t i);
JOBQ_API void jobq_schedules_free(jobq_schedules *schedules);

#define JOBQ_SCHEDULE_MAX_RUNS 1000

/* Writes the times of the schedule's next `count` runs (1 to JOBQ_SCHEDULE_MAX_RUNS) to `runs_out`.
 * Returns their number, which is 0 for a paused schedule, or an error code. @since 0.1 */
JOBQ_API int jobq_queue_next_runs(jobq_queue *queue, const char *name, size_t n, int64_t count,
                                  int64_t *runs_out);
/* Like jobq_queue_next_runs for a schedule that is not stored. It computes the runs after the time
 * `after_ms` from `cron`, `every` and `timezone` in `conf`, which has schedule scope. This needs no
 * store, and so also serves to validate these options. @since 0.1 */
JOBQ_API int jobq_schedule_preview(const jobq_conf *conf, int64_t after_ms, int64_t count,
                                   int64_t *runs_out);

JOBQ_END_DECLS
#endif
