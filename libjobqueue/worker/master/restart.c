/* SPDX-License-Identifier: MIT
 *
 * A master's part in a restart (rule L4). The restart leads to a "handover": the pool takes no more
 * jobs, and a supervisor may start the new code while the running ones finish.
 *
 * A master that a supervisor has started reports its state to it. Any other runs a supervisor
 * itself, but only once a job holds up its restart. A permanent one would cost every worker another
 * copy of the application.
 */
#include <string.h>
#include <unistd.h>

#include "config/settings.h"
#include "util/os/launch.h"
#include "util/str.h"
#include "worker/application/handlers.h"
#include "worker/master/master.h"
#include "worker/process/connections.h"
#include "worker/supervisor/channel.h"
#include "worker/supervisor/pools.h"

/* False if the worker was also told to stop for good, as by SIGTERM. */
static bool is_restarting(const jobq__master *master)
{
    const jobq__control_block *control_block = master->control_block;

    return !atomic_load(&control_block->stop_requested) &&
           (atomic_load(&control_block->handover_begun) ||
            atomic_load(&control_block->stop_reason) == JOBQ__STOP_RESTART);
}

/* Whether a new worker may run beside this one. Applications rely on a single process to keep their
 * jobs apart, and its long job would delay the others without a restart too. */
static bool may_overlap(const jobq__master *master)
{
    const jobq__settings *settings = &master->worker->run_conf->s;
    const bool is_parallel = settings->processes > 1 || settings->max_processes > 1 ||
                             jobq__worker_max_concurrency(master->worker) > 1;

    return is_parallel && !settings->once && !settings->stop_when_empty &&
           !jobq__pools_is_reload_mode() && !jobq__launch_is_forked();
}

/* Begins the handover, unless it has begun already or the worker is stopping for good. */
void jobq__master_stop_for_restart(jobq__master *master)
{
    if (atomic_load(&master->control_block->stop_requested) ||
        atomic_exchange(&master->control_block->handover_begun, 1))
        return;
    jobq__master_stop(master, JOBQ__SHUTDOWN_DRAIN, JOBQ__STOP_RESTART);

    /* The file for readiness probes is removed now, because later it may belong to the next worker.
     * The periodic hook of the PHP or Python binding is called early, so that it can do the same
     * with the application's files. */
    if (master->worker->ready_file)
        unlink(master->worker->ready_file);
    if (master->worker->callbacks.master_timer)
        master->worker->callbacks.master_timer(master->worker->callbacks.user_data);
}

/* Whether jobs have delayed a restart for so long that a new worker starts beside this one. */
static bool is_successor_due(jobq__master *master)
{
    if (!is_restarting(master) || !may_overlap(master))
        return false;
    if (!master->successor.start_at_ms)
        master->successor.start_at_ms = master->now_ms + JOBQ__ROLLING_RESTART_DELAY_MS;
    return master->now_ms >= master->successor.start_at_ms && jobq__master_has_jobs(master);
}

static void append_new_ports(jobq__buf *list, jobq__ports ports)
{
    for (size_t i = 0; i < ports.count && i < JOBQ__PORTS_MAX; i++) {
        char text[8];

        jobq__format(text, sizeof(text), "%u", (unsigned)ports.numbers[i]);
        if (!jobq__str_list_contains(jobq__buf_text(list), text, strlen(text)))
            jobq__buf_addf(list, "%s%s", list->n ? ", " : "", text);
    }
}

/* The new worker often ignores its failure to open a port, as Celery does in a signal's receiver.
 * Nothing else would then tell that the port serves this worker's last figures. */
static void warn_about_ports_once(jobq__master *master)
{
    jobq__buf list = {0};

    if (master->successor.has_checked_ports)
        return;
    master->successor.has_checked_ports = true;
    append_new_ports(&list, jobq__connections_find_ports());
    for (uint32_t i = 0; i < master->control_block->slot_count; i++)
        if (master->children[i].pid && atomic_load(&jobq__master_slot(master, i)->started))
            append_new_ports(&list, jobq__master_slot(master, i)->ports);
    if (list.n)
        jobq__logger_warning(
            master->logger,
            "the application listens on TCP port %s, which the old worker can keep for as long as "
            "any job runs. If the new worker needs that port, as for metrics, restart this worker "
            "through its process manager instead",
            jobq__buf_text(&list));
    jobq__buf_free(&list);
}

static void start_successor_if_due(jobq__master *master)
{
    const bool paused = atomic_load(&master->control_block->paused) & JOBQ__PAUSED_BY_SIGNAL;

    if (!is_successor_due(master))
        return;
    jobq__master_stop_for_restart(master);
    warn_about_ports_once(master);
    master->successor.supervisor = jobq__supervisor_new(master->logger, &master->release, paused);
}

void jobq__master_supervise_successor(jobq__master *master)
{
    int code = 0;

    if (!master->successor.supervisor)
        start_successor_if_due(master);
    if (!master->successor.supervisor)
        return;
    master->successor.is_active =
        !jobq__supervisor_tick(master->successor.supervisor, jobq__master_has_jobs(master), &code);
    jobq__control_block_set_exit_code(master->control_block, code);
}

void jobq__master_sync_with_supervisor(jobq__master *master)
{
    const jobq__control_block *control_block = master->control_block;
    int flags = jobq__master_has_jobs(master) ? JOBQ__REPORT_BUSY : 0;

    if (is_restarting(master))
        jobq__master_stop_for_restart(master);
    if (is_successor_due(master))
        warn_about_ports_once(master);
    if (atomic_load(&control_block->handover_begun))
        flags |= JOBQ__REPORT_REPLACED | (may_overlap(master) ? JOBQ__REPORT_ROLLING : 0);
    if (atomic_load(&control_block->registered) && master->any_child_started)
        flags |= JOBQ__REPORT_WORKING;
    if (atomic_load(&control_block->stop_reason) == JOBQ__STOP_STORE_FAILURES)
        flags |= JOBQ__REPORT_NO_STORE;

    if (flags == master->reported_flags &&
        master->now_ms - master->reported_ms < JOBQ__IDLE_TICK_MS)
        return;
    if (!jobq__channel_report(master->worker, flags))
        return;
    master->reported_flags = flags;
    master->reported_ms = master->now_ms;
}
