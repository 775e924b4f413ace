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

#include "config/settings.h"
#include "worker/application/options.h"
#include "worker/master/master.h"
#include "worker/process/signals.h"
#include "worker/supervisor/channel.h"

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
        jobq__master_log_status(master);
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
