/* SPDX-License-Identifier: MIT
 *
 * Supervision by the master, the parent process of a pool: reacts to signals, enforces time limits,
 * and makes the children exit. A shutdown has these stages:
 *
 * - Drain: no new jobs start, and the running ones finish.
 * - Hard stop, only after a second signal or the shutdown timeout (the option `drain`): the running
 *   jobs are interrupted.
 * - The dispatcher (the process that fetches and acknowledges jobs) sets `dispatcher_done` once it
 *   has stored all outcomes. The master then asks the children to exit, and kills the slow ones.
 *
 * The processes communicate through shared memory (ipc/shm.h). Its control block has the state of
 * the whole pool, and each child has a slot there.
 *
 * A master is `supervised` if a process above it restarts the pool and relays signals to it
 * (pools/supervisor.h).
 */
#include <signal.h>

#include "util/str.h"
#include "worker/common/signals.h"
#include "worker/master/master.h"
#include "worker/pools/channel.h"

enum { MIN_EXIT_TIMEOUT_MS = 1000, DISPATCHER_EXIT_TIMEOUT_MS = 5000, RECYCLE_LEAD_MS = 1000 };

/* ---- the status report for SIGUSR1 ----------------------------------------------------------- */

/* Returns the dispatcher's record of a job that it has handed to a child, or NULL. */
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

/* `run` is one of the places in which child i notes its running jobs. Logs that job, or returns
 * false if the place is empty. */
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

/* Whether the children report that the application is down, or the pool has connected to the store
 * but no child has completed its startup. */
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
                      (int)master->dispatcher, describe_readiness(master->control_block), assigned,
                      jobq__plural(assigned), jobs_run, jobq__plural(jobs_run));
    for (uint32_t i = 0; i < master->control_block->slot_count; i++)
        if (master->children[i].pid)
            log_child(master, i);
}

/* ---- signals --------------------------------------------------------------------------------- */

static uint32_t count_running(const jobq__master *master)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < master->control_block->slot_count; i++)
        n += master->children[i].pid ? jobq__slot_running(jobq__master_slot(master, i)) : 0;
    return n;
}

/* The first stop signal begins the drain, and the second causes a hard stop. If systemd signals
 * both the supervisor and the master, the same request arrives twice. Direct and relayed signals
 * are therefore counted separately, and `stop_count` is the counter for this signal's route. */
static void request_stop(jobq__master *master, int signal_number, int *stop_count)
{
    const bool is_first = *stop_count == 0;

    (*stop_count)++;
    jobq__control_block_stop_by_signal(master->control_block, signal_number, is_first);
    jobq__master_wake_dispatcher(master);
    jobq__master_wake_by(master, master->now_ms);
    if (master->direct_stop_signals + master->relayed_stop_signals == 1)
        jobq__logger_draining(master->logger, count_running(master));
}

/* Sets or clears one JOBQ__PAUSED_* cause. If that is a change, wakes the other processes and
 * returns true. */
bool jobq__master_set_paused(jobq__master *master, uint32_t cause, bool paused)
{
    jobq__atomic_u32 *causes = &master->control_block->paused;
    const uint32_t before =
        paused ? atomic_fetch_or(causes, cause) : atomic_fetch_and(causes, ~cause);
    const bool was_paused = (before & cause) != 0;

    if (was_paused == paused)
        return false;
    for (uint32_t i = 0; i < master->control_block->slot_count; i++)
        if (master->children[i].pid)
            jobq__slot_wake(jobq__master_slot(master, i));
    jobq__master_wake_dispatcher(master);
    return true;
}

static void pause_by_signal(jobq__master *master, bool paused)
{
    if (jobq__master_set_paused(master, JOBQ__PAUSED_BY_SIGNAL, paused))
        jobq__logger_info(master->logger, paused ? "Paused" : "Resumed");
}

static void forward_signal(const jobq__master *master, int signal_number)
{
    if (signal_number != SIGTERM && signal_number != SIGINT && signal_number != SIGQUIT &&
        signal_number != SIGUSR2 && signal_number != SIGCONT)
        return;
    for (uint32_t i = 0; i < master->control_block->slot_count; i++)
        if (master->children[i].pid)
            kill(master->children[i].pid, signal_number);
}

static void handle_signal(jobq__master *master, int signal_number, int *stop_count)
{
    if (signal_number == SIGUSR1)
        log_status(master);
    else if (signal_number == SIGUSR2 || signal_number == SIGCONT)
        pause_by_signal(master, signal_number == SIGUSR2);
    else if (signal_number == SIGHUP && master->supervised)
        jobq__master_stop_for_restart(master);
    else if (signal_number == SIGTERM || signal_number == SIGINT || signal_number == SIGQUIT ||
             signal_number == SIGHUP)
        request_stop(master, signal_number, stop_count);
    else
        return; /* SIGCHLD only wakes the loop */
    if (master->worker->run_conf->s.forward_signals)
        forward_signal(master, signal_number);
}

void jobq__master_handle_signals(jobq__master *master)
{
    int signal_number;

    while ((signal_number = jobq__signals_next()) != 0)
        handle_signal(master, signal_number, &master->direct_stop_signals);
    while (master->supervised && (signal_number = jobq__channel_next_signal()) != 0)
        handle_signal(master, signal_number, &master->relayed_stop_signals);
}

/* ---- limits ---------------------------------------------------------------------------------- */

/* Kills the child's process group, and the child itself in case it has left the group. */
void jobq__master_kill_child(jobq__master *master, uint32_t i)
{
    jobq__child_process *process = &master->children[i];

    process->killed = true;
    kill(-process->pid, SIGKILL);
    kill(process->pid, SIGKILL);
}

/* A child is recycled (replaced by a new process) at the age recycle_time. This sets recycle_due
 * shortly before, so that the replacement is forked in advance. */
static void request_replacement_if_old(jobq__master *master, uint32_t i)
{
    const int64_t max_ms = master->worker->run_conf->s.recycle_time_ms;
    const int64_t lead_ms = jobq__min(max_ms / 4, RECYCLE_LEAD_MS);
    const int64_t at_ms = master->children[i].forked_ms + max_ms - lead_ms;

    if (!max_ms || master->worker->run_conf->s.recycle_scope != JOBQ__RECYCLE_CHILD ||
        atomic_load(&jobq__master_slot(master, i)->recycle_due))
        return;
    jobq__master_wake_by(master, at_ms);
    if (master->now_ms >= at_ms)
        atomic_store(&jobq__master_slot(master, i)->recycle_due, 1);
}

/* In a rolling restart a new pool is already serving the queues, so this pool's jobs may take as
 * long as they need, unless someone also tells the worker to stop. */
static bool may_drain_indefinitely(const jobq__master *master)
{
    return master->worker->run_conf->s.rolling_restart && jobq__master_is_restarting(master) &&
           !atomic_load(&master->control_block->stop_requested);
}

/* Escalates to a hard stop when the shutdown timeout has expired. */
static void enforce_drain_timeout(jobq__master *master)
{
    const int64_t drain_ms = master->worker->run_conf->s.drain_ms;
    const uint32_t stop = atomic_load(&master->control_block->stop);

    if (stop == JOBQ__SHUTDOWN_NONE || may_drain_indefinitely(master))
        return;
    if (!master->stopping_since_ms)
        master->stopping_since_ms = master->now_ms;
    if (stop == JOBQ__SHUTDOWN_HARD || !drain_ms)
        return;
    jobq__master_wake_by(master, master->stopping_since_ms + drain_ms);
    if (master->now_ms < master->stopping_since_ms + drain_ms)
        return;
    atomic_fetch_add(&master->control_block->counters[JOBQ__COUNT_DRAIN_EXPIRED],
                     count_running(master));
    jobq__master_stop(master, JOBQ__SHUTDOWN_HARD, /* reason */ JOBQ__STOP_NONE);
}

void jobq__master_enforce_limits(jobq__master *master)
{
    bool hard_stop;

    enforce_drain_timeout(master);
    hard_stop = atomic_load(&master->control_block->stop) == JOBQ__SHUTDOWN_HARD;
    for (uint32_t i = 0; i < master->control_block->slot_count; i++) {
        if (!master->children[i].pid)
            continue;
        jobq__master_enforce_timeouts(master, i, hard_stop);
        request_replacement_if_old(master, i);
    }
}

/* ---- shutdown -------------------------------------------------------------------------------- */

static int64_t exit_timeout_ms(const jobq__master *master)
{
    const int64_t grace_ms = master->worker->run_conf->s.timeout_grace_ms;
    const bool hard_stop = atomic_load(&master->control_block->stop) == JOBQ__SHUTDOWN_HARD;

    return grace_ms < MIN_EXIT_TIMEOUT_MS || hard_stop ? MIN_EXIT_TIMEOUT_MS : grace_ms;
}

static void request_exit(const jobq__master *master)
{
    for (uint32_t i = 0; i < master->control_block->slot_count; i++) {
        if (!master->children[i].pid)
            continue;
        atomic_store(&jobq__master_slot(master, i)->exit_requested, 1);
        jobq__slot_wake(jobq__master_slot(master, i));
    }
}

/* Returns the time of the earlier of two events. 0 stands for an event that has not happened. */
static int64_t earlier_event_ms(int64_t a_ms, int64_t b_ms)
{
    if (a_ms && b_ms)
        return jobq__min(a_ms, b_ms);
    return a_ms ? a_ms : b_ms;
}

/* Kills a child that takes too long to exit. The application's exit handlers and threads can block,
 * and the child's slot is needed for a replacement. */
static void limit_child_exit_time(jobq__master *master, uint32_t i)
{
    const int64_t began_exit_ms = atomic_load(&jobq__master_slot(master, i)->exiting_since_ms);
    const int64_t since_ms = earlier_event_ms(began_exit_ms, master->exit_requested_ms);

    if (!since_ms || !master->children[i].pid || master->children[i].killed)
        return;
    jobq__master_wake_by(master, since_ms + exit_timeout_ms(master));
    if (master->now_ms < since_ms + exit_timeout_ms(master))
        return;
    if (began_exit_ms)
        jobq__logger_warning(master->logger,
                             "killing child %d: its threads or exit handlers did not finish "
                             "within %lld ms (timeout_grace)",
                             (int)master->children[i].pid, (long long)exit_timeout_ms(master));
    jobq__master_kill_child(master, i);
}

static void limit_dispatcher_exit_time(jobq__master *master)
{
    if (master->dispatcher && !master->dispatcher_killed &&
        master->now_ms >= master->exit_requested_ms + DISPATCHER_EXIT_TIMEOUT_MS) {
        master->dispatcher_killed = true;
        kill(master->dispatcher, SIGKILL);
    }
}

void jobq__master_supervise_exit(jobq__master *master)
{
    /* Children also exit outside a shutdown, for example when they are recycled. */
    for (uint32_t i = 0; i < master->control_block->slot_count; i++)
        limit_child_exit_time(master, i);
    if (!atomic_load(&master->control_block->dispatcher_done))
        return;

    if (!master->exit_requested_ms) {
        master->exit_requested_ms = master->now_ms;
        request_exit(master);
    }
    jobq__master_wake_by(master, master->now_ms + JOBQ__TICK_MS);
    limit_dispatcher_exit_time(master);
}
