/* SPDX-License-Identifier: MIT
 *
 * The store has no separate field for a running job's log. It shares one encoded value with the
 * job's progress, as in {40 of 100, log: "Reading users.csv"}. When the attempt ends, the log goes
 * into the job's history, and is removed from the progress.
 */
#include "worker/scheduler/running_log.h"

#include "core/record/result.h"
#include "worker/scheduler/job_table.h"

/* Under REPEATABLE READ, a done statement fails if the worker has written a log to the job's row
 * during the transaction. Such a job's log is therefore not stored while it runs. */
static bool may_store_running_log(const jobq__scheduler *scheduler, const jobq__inflight *inflight)
{
    if (scheduler->running_log->is_disabled)
        return false;
    return !jobq__jobs_has_done_statement(scheduler, inflight);
}

/* The check above comes too late if the log is stored first, and the handler then asks for its done
 * statement. If that attempt fails, its retry could fail in the same way, so the worker stops
 * storing the logs of all running jobs. */
static void omit_running_logs_after_conflict(jobq__scheduler *scheduler,
                                             const jobq__inflight *ended)
{
    if (ended->progress_has_log && ended->has_done_statement && ended->outcome != JOBQ_OUTCOME_DONE)
        scheduler->running_log->is_disabled = true;
}

/* Copies the log of the child's i-th running job from shared memory. Returns the job if its log
 * should now be stored, and otherwise NULL. */
jobq__inflight *jobq__running_log_read(jobq__scheduler *scheduler, const jobq__child_state *child,
                                       uint32_t i, bool child_died)
{
    const jobq__run *run = jobq__slot_run(child->slot, i);
    const uint64_t owner = atomic_load(&run->log_delivery);
    jobq__inflight *inflight = jobq__child_find_assigned(child, owner);
    char text[JOBQ__JOB_LOG_MAX];
    jobq__job_log log;
    bool must_store;

    if (!inflight)
        return NULL;
    /* A job that has only just started is skipped, so that short jobs cost no extra write. */
    if (!child_died &&
        scheduler->now_ms - atomic_load(&run->started_ms) < JOBQ__RUNNING_LOG_INTERVAL_MS)
        return NULL;

    /* There is no lock, so the copy is discarded if another job took over the log meanwhile. */
    log = jobq__log_ring_read(jobq__slot_log(child->slot, i), text);
    if (!log.text.p || atomic_load(&run->log_delivery) != owner)
        return NULL;

    must_store = !jobq__slice_equal(log.text, inflight->log.text) &&
                 may_store_running_log(scheduler, inflight);
    jobq__inflight_set_log(inflight, log);
    return must_store ? inflight : NULL;
}

/* Decodes the job's latest progress, if any, into *out, with memory from `batch`. If this attempt
 * has reported none, the previous attempt's is read from the store. Returns false on an error. */
static bool load_latest_progress(jobq__scheduler *scheduler, const jobq__inflight *inflight,
                                 jobq_batch *batch, jobq__stored_result *out)
{
    const jobq__delivery *delivery = inflight->delivery;
    const bool was_delivered_before = delivery->fence > 1;
    jobq_slice encoded = jobq__slice(inflight->progress.p, inflight->progress.n);

    if (encoded.n == 0 && was_delivered_before) {
        int rc;

        jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
        rc = jobq__store_find(scheduler->store, jobq__slice(delivery->queue, delivery->queue_n),
                              jobq__slice_text(delivery->id), batch);
        if (rc < 0 || !batch->first)
            return false;
        encoded = batch->first->stored_result;
    }
    return encoded.n == 0 || jobq__stored_result_read(encoded, &batch->arena, out);
}

/* Replaces the log inside inflight->progress, or removes it if log.p is NULL. After an error
 * nothing changes. Returns whether there is any progress to store. */
bool jobq__running_log_embed(jobq__scheduler *scheduler, jobq__inflight *inflight, jobq_slice log)
{
    jobq__stored_result progress = {0};
    jobq_batch batch = {0};

    if (load_latest_progress(scheduler, inflight, &batch, &progress)) {
        progress.log = log;
        jobq__stored_result_write(&inflight->progress, &progress);
        inflight->progress_has_log = log.p != NULL;
    }
    jobq__batch_free(&batch);
    return inflight->progress.n > 0;
}

/* A suspended job keeps its log in the progress. final_progress_dirty makes the worker store the
 * changed progress with the outcome. */
void jobq__running_log_finish(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    omit_running_logs_after_conflict(scheduler, inflight);
    if (inflight->outcome == JOBQ_OUTCOME_SUSPENDED)
        inflight->final_progress_dirty =
            jobq__running_log_embed(scheduler, inflight, inflight->log.text);
    else if (inflight->progress_has_log)
        inflight->final_progress_dirty =
            jobq__running_log_embed(scheduler, inflight, (jobq_slice){0});
}
