/* SPDX-License-Identifier: MIT
 *
 * What the master does on a signal:
 *
 *     TERM, INT, QUIT   stop after the running jobs ("drain"); a second signal interrupts them
 *     HUP               the same, but under a supervisor it makes way for a new worker
 *     USR2, CONT        pause, resume
 *     USR1              log the status
 */
#include <signal.h>

#include "util/str.h"
#include "worker/master/master.h"
#include "worker/process/signals.h"
#include "worker/supervisor/channel.h"

/* ---- logging the status ---------------------------------------------------------------------- */

/* The status has a line for the dispatcher, and one for each running job or idle child:
 *
 *     dispatcher 411: ready, 1 job in children, 52 jobs run
 *     child 412: running SendMail ID for 2.5 s, timeout 60.0 s; 30 jobs so far
 *     child 413: idle; 22 jobs so far */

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

static void log_status(const jobq__master *master)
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

/* ---- acting on signals ----------------------------------------------------------------------- */

/* SIGHUP stands for a restart, which a running job must not notice. */
static void forward_signal(const jobq__master *master, int signal_number)
{
    if (!master->worker->run_conf->s.forward_signals || signal_number == SIGHUP)
        return;
    for (uint32_t i = 0; i < master->control_block->slot_count; i++)
        if (master->children[i].pid)
            kill(master->children[i].pid, signal_number);
}

/* If systemd signals both the supervisor and the master, the same request arrives twice. Each route
 * therefore has its own counts, and a signal takes effect only if its route is ahead. */
static void request_stop(jobq__master *master, int signal_number, uint32_t *route_counts)
{
    jobq__control_block *control_block = master->control_block;
    bool is_first;

    route_counts[signal_number]++;
    if (route_counts[signal_number] <= atomic_load(&control_block->stop_signals[signal_number]))
        return;
    is_first = jobq__control_block_stop_by_signal(control_block, signal_number,
                                                  jobq__worker_forces_stop(master->worker));
    jobq__master_wake_dispatcher(master);
    jobq__master_wake_by(master, master->now_ms);
    master->timer_at_ms = master->now_ms;
    if (is_first)
        jobq__logger_draining(master->logger, jobq__master_count_running(master));
    forward_signal(master, signal_number);
}

static void pause_by_signal(jobq__master *master, bool paused)
{
    if (jobq__master_set_paused(master, JOBQ__PAUSED_BY_SIGNAL, paused))
        jobq__logger_info(master->logger, paused ? "Paused" : "Resumed");
}

static void handle_signal(jobq__master *master, int signal_number, uint32_t *route_counts)
{
    if (signal_number == SIGUSR1) {
        log_status(master);
        forward_signal(master, signal_number);
    } else if (signal_number == SIGUSR2 || signal_number == SIGCONT) {
        pause_by_signal(master, signal_number == SIGUSR2);
        forward_signal(master, signal_number);
    } else if (signal_number == SIGHUP && master->supervised) {
        jobq__master_stop_for_restart(master);
    } else if (signal_number == SIGTERM || signal_number == SIGINT || signal_number == SIGQUIT ||
               signal_number == SIGHUP) {
        request_stop(master, signal_number, route_counts);
    }
}

void jobq__master_handle_signals(jobq__master *master)
{
    int signal_number;

    while ((signal_number = jobq__signals_next()) != 0) {
        handle_signal(master, signal_number, master->direct_stop_signals);
        if (master->successor.supervisor)
            jobq__supervisor_handle_signal(master->successor.supervisor, signal_number);
    }
    while (master->supervised && (signal_number = jobq__channel_next_signal()) != 0)
        handle_signal(master, signal_number, master->relayed_stop_signals);
}
