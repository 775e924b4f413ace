/* SPDX-License-Identifier: MIT
 *
 * Logs what the pool is doing: on SIGUSR1, and when running jobs delay its exit.
 */
#include <jobqueue/inspect.h>

#include "util/str.h"
#include "worker/master/master.h"

enum { SILENT_WAIT_MS = 1000 }; /* a shorter wait for running jobs is not logged */

static const jobq__delivery *find_delivery(const jobq__master *master, uint32_t slot,
                                           uint64_t delivery_number)
{
    for (size_t i = 0; i < master->shared->delivery_count; i++) {
        const jobq__delivery *delivery = &master->shared->deliveries[i];

        if (atomic_load(&delivery->state) == JOBQ__DELIVERY_ASSIGNED && delivery->slot == slot &&
            delivery->number == delivery_number)
            return delivery;
    }
    return NULL;
}

typedef struct {
    const jobq__delivery *delivery;
    char times[96]; /* such as "2.5 s, timeout 60.0 s" */
} running_job;

/* Returns false if the run entry of child i has no job. */
static bool read_running_job(const jobq__master *master, uint32_t i, const jobq__run *run,
                             running_job *out)
{
    const uint64_t delivery_number = atomic_load(&run->delivery_number);
    const jobq__delivery *delivery =
        delivery_number ? find_delivery(master, i, delivery_number) : NULL;
    char limit[48] = "no timeout";

    if (!delivery)
        return false;
    if (delivery->policy.timeout_ms)
        jobq__format(limit, sizeof(limit), "timeout %.1f s",
                     (double)delivery->policy.timeout_ms / 1000);
    out->delivery = delivery;
    jobq__format(out->times, sizeof(out->times), "%.1f s, %s",
                 (double)(master->now_ms - atomic_load(&run->started_ms)) / 1000, limit);
    return true;
}

/* ---- the status ------------------------------------------------------------------------------ */

/* The status has a line for the dispatcher, and one for each running job or idle child:
 *
 *     dispatcher 411: ready, 1 job in children, 52 jobs run
 *     child 412: running SendMail ID for 2.5 s, timeout 60.0 s; 30 jobs so far
 *     child 413: idle; 22 jobs so far */

/* Returns false if the run entry has no job. */
static bool log_running_job(const jobq__master *master, uint32_t i, const jobq__run *run)
{
    const long long jobs_run = (long long)atomic_load(&jobq__master_slot(master, i)->jobs_run);
    running_job job;

    if (!read_running_job(master, i, run, &job))
        return false;
    jobq__logger_info(master->logger, "child %d: running %.*s %s for %s; %lld job%s so far",
                      (int)master->children[i].pid, (int)job.delivery->name_n, job.delivery->name,
                      job.delivery->id, job.times, jobs_run, jobq__plural(jobs_run));
    return true;
}

static const char *describe_child_without_job(const jobq__slot *slot)
{
    if (!atomic_load(&slot->started))
        return "starting";
    if (atomic_load(&slot->retiring) || atomic_load(&slot->exit_requested))
        return "exiting";
    return atomic_load(&slot->recycle_due) ? "idle, due for recycling" : "idle";
}

static void log_child(const jobq__master *master, uint32_t i)
{
    const jobq__slot *slot = jobq__master_slot(master, i);
    const long long jobs_run = (long long)atomic_load(&slot->jobs_run);
    const int pid = (int)master->children[i].pid;
    bool has_job = false;

    for (uint32_t k = 0; k < slot->concurrency; k++)
        has_job |= log_running_job(master, i, jobq__slot_run(slot, k));
    if (!has_job)
        jobq__logger_info(master->logger, "child %d: %s; %lld job%s so far", pid,
                          describe_child_without_job(slot), jobs_run, jobq__plural(jobs_run));
}

static bool children_cannot_start_jobs(const jobq__control_block *control_block)
{
    return atomic_load(&control_block->app_outage.since_ms) ||
           (atomic_load(&control_block->registered) && !atomic_load(&control_block->child_started));
}

static const char *describe_readiness(const jobq__control_block *control_block)
{
    if (atomic_load(&control_block->ready))
        return "ready";
    if (atomic_load(&control_block->stop) != JOBQ__SHUTDOWN_NONE)
        return "stopping";
    if (atomic_load(&control_block->paused) & JOBQ__PAUSED_BY_SIGNAL)
        return "paused by USR2";
    if (atomic_load(&control_block->paused) & JOBQ__PAUSED_FOR_LOG)
        return "paused until its output has been read";
    if (atomic_load(&control_block->paused))
        return "paused for recycling";
    if (children_cannot_start_jobs(control_block))
        return "not ready: its children cannot start jobs";
    return atomic_load(&control_block->registered)
               ? "not ready: its queues are paused or the store is unavailable"
               : "not ready: not connected to the store yet";
}

void jobq__master_log_status(const jobq__master *master)
{
    const uint32_t assigned = atomic_load(&master->control_block->assigned_jobs);
    const long long jobs_run = (long long)atomic_load(&master->control_block->jobs_run);

    if (atomic_load(&master->control_block->dispatcher_done))
        return;
    jobq__logger_info(master->logger, "dispatcher %d: %s, %u job%s in children, %lld job%s run",
                      (int)master->dispatcher.pid, describe_readiness(master->control_block),
                      assigned, jobq__plural(assigned), jobs_run, jobq__plural(jobs_run));
    for (uint32_t i = 0; i < master->control_block->slot_count; i++)
        if (master->children[i].pid)
            log_child(master, i);
}

/* ---- the jobs that delay an exit ------------------------------------------------------------- */

static void log_awaited_jobs_of(const jobq__master *master, uint32_t i, const char *reason)
{
    const jobq__slot *slot = jobq__master_slot(master, i);
    running_job job;

    for (uint32_t k = 0; k < slot->concurrency; k++)
        if (read_running_job(master, i, jobq__slot_run(slot, k), &job))
            jobq__logger_important(
                master->logger, "Waiting for %s %s before exiting (%s): running for %s",
                jobq_display_name(job.delivery->name), job.delivery->id, reason, job.times);
}

/* Returns the JOBQ__STOP_* for which the pool exits once its jobs have finished, or NONE. A stop
 * request does not count, because it has its own log lines. */
static uint32_t reason_for_waiting(const jobq__control_block *control_block)
{
    const uint32_t reason = atomic_load(&control_block->stop_reason);

    if (atomic_load(&control_block->stop_requested))
        return JOBQ__STOP_NONE;
    if (reason == JOBQ__STOP_NONE && atomic_load(&control_block->should_recycle))
        return JOBQ__STOP_RECYCLE;
    return reason;
}

void jobq__master_log_awaited_jobs(jobq__master *master)
{
    const uint32_t reason = reason_for_waiting(master->control_block);
    char text[128];

    if (reason != master->waiting.reason) {
        master->waiting.reason = reason;
        master->waiting.log_at_ms = master->now_ms + SILENT_WAIT_MS;
    }
    if (reason == JOBQ__STOP_NONE || master->now_ms < master->waiting.log_at_ms)
        return;
    master->waiting.log_at_ms = INT64_MAX;

    jobq__control_block_describe_stop(master->control_block, reason, text, sizeof(text));
    for (uint32_t i = 0; i < master->control_block->slot_count; i++)
        if (master->children[i].pid)
            log_awaited_jobs_of(master, i, text);
}
