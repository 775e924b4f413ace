/* SPDX-License-Identifier: MIT
 *
 * The status has a line for the dispatcher, and one for each running job or idle child:
 *
 *     dispatcher 411: ready, 1 job in children, 52 jobs run
 *     child 412: running SendMail ID for 2.5 s, timeout 60.0 s; 30 jobs so far
 *     child 413: idle; 22 jobs so far
 */
#include "util/str.h"
#include "worker/master/master.h"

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

/* Returns false if the run entry has no job. */
static bool log_running_job(const jobq__master *master, uint32_t i, const jobq__run *run)
{
    const uint64_t delivery_number = atomic_load(&run->delivery_number);
    const jobq__delivery *delivery =
        delivery_number ? find_delivery(master, i, delivery_number) : NULL;
    const long long jobs_run = (long long)atomic_load(&jobq__master_slot(master, i)->jobs_run);
    char limit[48] = "no timeout";

    if (!delivery)
        return false;
    if (delivery->policy.timeout_ms)
        jobq__format(limit, sizeof(limit), "timeout %.1f s",
                     (double)delivery->policy.timeout_ms / 1000);
    jobq__logger_info(master->logger, "child %d: running %.*s %s for %.1f s, %s; %lld job%s so far",
                      (int)master->children[i].pid, (int)delivery->name_n, delivery->name,
                      delivery->id, (double)(master->now_ms - atomic_load(&run->started_ms)) / 1000,
                      limit, jobs_run, jobq__plural(jobs_run));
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
