/* SPDX-License-Identifier: MIT
 *
 * Supervision by the master: reacts to signals, enforces timeouts and hard stops (see deadline.c),
 * and makes the children exit at shutdown.
 */
#include "worker/master/master.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "util/str.h"
#include "worker/master/deadline.h"

enum { EXIT_MIN_MS = 1000, DISPATCHER_EXIT_MS = 5000, AGE_LEAD_MS = 1000 };

/* ---- signals --------------------------------------------------------------------------------- */

static uint32_t count_running(const jobq__master *m)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < m->control_block->slot_count; i++)
        n += m->children[i].pid ? jobq__slot_running(jobq__master_slot(m, i)) : 0;
    return n;
}

/* The first stop request drains; a second TERM or INT ends running handlers. */
static void request_stop(jobq__master *m, int number)
{
    const bool again = m->stop_signals++ > 0 && (number == SIGTERM || number == SIGINT);

    jobq__master_stop(m, again ? JOBQ__HARD : JOBQ__DRAIN, JOBQ__STOP_SIGNAL);
    if (m->stop_signals == 1)
        jobq__logger_draining(m->logger, count_running(m));
}

static void set_paused(jobq__master *m, bool paused)
{
    if (atomic_exchange(&m->control_block->paused, paused) == (uint32_t)paused)
        return;
    jobq__logger_note(m->logger, paused ? "Paused" : "Resumed");
    for (uint32_t i = 0; i < m->control_block->slot_count; i++)
        if (m->children[i].pid)
            jobq__slot_wake(jobq__master_slot(m, i));
    jobq__master_wake_dispatcher(m);
}

static const jobq__delivery *find_delivery(const jobq__master *m, uint32_t slot, uint64_t number)
{
    for (size_t i = 0; i < m->shared->delivery_count; i++) {
        const jobq__delivery *h = &m->shared->deliveries[i];

        if (atomic_load(&h->state) == JOBQ__DELIVERY_ASSIGNED && h->slot == slot &&
            h->number == number)
            return h;
    }
    return NULL;
}

static bool log_run(const jobq__master *m, uint32_t i, const jobq__run *run)
{
    const uint64_t number = atomic_load(&run->number);
    const jobq__delivery *h = number ? find_delivery(m, i, number) : NULL;
    const long long ran = (long long)atomic_load(&jobq__master_slot(m, i)->jobs_run);
    char limit[48] = "no limit";

    if (h && h->policy.timeout_ms)
        jobq__format(limit, sizeof(limit), "limit %.1f s", (double)h->policy.timeout_ms / 1000);
    if (h)
        jobq__logger_note(m->logger, "child %d: runs %.*s %s for %.1f s, %s; %lld job%s before",
                          (int)m->children[i].pid, (int)h->name_n, h->name, h->id,
                          (double)(m->now_ms - atomic_load(&run->since_ms)) / 1000, limit, ran,
                          jobq__plural(ran));
    return h != NULL;
}

static void log_child(const jobq__master *m, uint32_t i)
{
    const jobq__slot *slot = jobq__master_slot(m, i);
    const long long ran = (long long)atomic_load(&slot->jobs_run);
    const int pid = (int)m->children[i].pid;
    bool runs = false;

    for (uint32_t k = 0; k < slot->concurrency; k++)
        runs |= log_run(m, i, jobq__slot_run(slot, k));
    if (!runs)
        jobq__logger_note(m->logger, "child %d: %s; %lld job%s so far", pid,
                          !atomic_load(&slot->started)      ? "starting"
                          : atomic_load(&slot->retiring)    ? "leaving"
                          : atomic_load(&slot->recycle_due) ? "idle, to be replaced"
                                                            : "idle",
                          ran, jobq__plural(ran));
}

static const char *describe_readiness(const jobq__control_block *control_block)
{
    if (atomic_load(&control_block->ready))
        return "ready";
    if (atomic_load(&control_block->stop) != JOBQ__GO)
        return "stopping";
    if (atomic_load(&control_block->paused))
        return "paused by USR2";
    return atomic_load(&control_block->up)
               ? "not ready: its queues are paused or the store does not answer"
               : "not ready: it has not reached the store";
}

static void dump(const jobq__master *m)
{
    const uint32_t out = atomic_load(&m->control_block->assigned);
    const long long ran = (long long)atomic_load(&m->control_block->jobs_run);

    jobq__logger_note(m->logger, "dispatcher %d: %s, %u job%s in children, %lld job%s run",
                      (int)m->dispatcher, describe_readiness(m->control_block), out,
                      jobq__plural(out), ran, jobq__plural(ran));
    for (uint32_t i = 0; i < m->control_block->slot_count; i++)
        if (m->children[i].pid)
            log_child(m, i);
}

static void forward_signal(const jobq__master *m, int number)
{
    if (number != SIGTERM && number != SIGINT && number != SIGQUIT && number != SIGUSR2 &&
        number != SIGCONT)
        return;
    for (uint32_t i = 0; i < m->control_block->slot_count; i++)
        if (m->children[i].pid)
            kill(m->children[i].pid, number);
}

void jobq__master_take_signals(jobq__master *m)
{
    int number;

    while ((number = jobq__signals_next()) != 0) {
        switch (number) {
        case SIGTERM:
        case SIGINT:
        case SIGQUIT:
        case SIGHUP:
            request_stop(m, number);
            break;
        case SIGUSR1:
            dump(m);
            break;
        case SIGUSR2:
        case SIGCONT:
            set_paused(m, number == SIGUSR2);
            break;
        default: /* SIGCHLD only wakes the loop */
            break;
        }
        if (m->worker->run_conf->s.forward_signals)
            forward_signal(m, number);
    }
}

/* ---- time limits ----------------------------------------------------------------------------- */

/* Kills the child's process group, and the child itself in case it has left the group. */
void jobq__master_kill_child(jobq__master *m, uint32_t i)
{
    jobq__child_process *process = &m->children[i];

    process->killed = true;
    kill(-process->pid, SIGKILL);
    kill(process->pid, SIGKILL);
}

static void interrupt_child(const jobq__master *m, uint32_t i, jobq__run *run, const jobq__watch *w,
                            uint32_t kind)
{
    atomic_store(&run->soft_kind, kind);
    atomic_store(&run->soft_at_ms, m->now_ms);
    atomic_store(&run->soft_stop, w->running);
    kill(m->children[i].pid, SIGURG);
}

/* Checks again just before the kill, because the job may have finished in the meantime. */
static void kill_overdue(jobq__master *m, uint32_t i, const jobq__run *run, const jobq__watch *w,
                         uint32_t kind)
{
    jobq__slot *slot = jobq__master_slot(m, i);

    if (m->children[i].killed)
        return;
    atomic_store(&slot->kill_kind, kind);
    atomic_store(&slot->killed, w->running);
    if (atomic_load(&run->number) == w->running &&
        jobq__slot_record(slot, w->running) == JOBQ__RUNNING) {
        jobq__master_kill_child(m, i);
    } else {
        atomic_store(&slot->killed, 0);
        atomic_store(&slot->kill_kind, JOBQ__KILL_NONE);
    }
}

static void watch_run(jobq__master *m, uint32_t i, jobq__run *run, bool hard)
{
    jobq__watch w;
    jobq__watch_step step;

    jobq__watch_read(jobq__master_slot(m, i), run, &w);
    jobq__watch_decide(&w, m->now_ms, hard, &step);
    jobq__master_wake_by(m, step.next_ms);
    switch (step.action) {
    case JOBQ__WATCH_SOFT:
        if (hard && step.kind == JOBQ_INTERRUPT_STOP)
            jobq__master_fail(m, JOBQ_EXIT_INTERRUPTED);
        interrupt_child(m, i, run, &w, step.kind);
        break;
    case JOBQ__WATCH_AGAIN:
        kill(m->children[i].pid, SIGURG);
        break;
    case JOBQ__WATCH_KILL:
        kill_overdue(m, i, run, &w, step.kind);
        break;
    default:
        break;
    }
}

/* Killing the child for one job also ends its concurrent jobs. */
static void watch_child(jobq__master *m, uint32_t i, bool hard)
{
    jobq__slot *slot = jobq__master_slot(m, i);
    const uint32_t used = atomic_load(&slot->used);

    for (uint32_t k = 0; k < used && k < slot->concurrency; k++)
        watch_run(m, i, jobq__slot_run(slot, k), hard);
}

/* Requests a replacement shortly before the child reaches recycle_time. */
static void watch_age(jobq__master *m, uint32_t i)
{
    const int64_t max_ms = m->worker->run_conf->s.recycle_time_ms;
    const int64_t lead_ms = max_ms / 4 < AGE_LEAD_MS ? max_ms / 4 : AGE_LEAD_MS;
    const int64_t at_ms = m->children[i].forked_ms + max_ms - lead_ms;

    if (!max_ms || atomic_load(&jobq__master_slot(m, i)->recycle_due))
        return;
    jobq__master_wake_by(m, at_ms);
    if (m->now_ms >= at_ms)
        atomic_store(&jobq__master_slot(m, i)->recycle_due, 1);
}

/* Escalates to a hard stop `drain` seconds after the shutdown began. */
static void watch_drain(jobq__master *m)
{
    const int64_t drain_ms = m->worker->run_conf->s.drain_ms;
    const uint32_t stop = atomic_load(&m->control_block->stop);

    if (stop == JOBQ__GO)
        return;
    if (!m->stopping_since_ms)
        m->stopping_since_ms = m->now_ms;
    if (stop == JOBQ__HARD || !drain_ms)
        return;
    jobq__master_wake_by(m, m->stopping_since_ms + drain_ms);
    if (m->now_ms < m->stopping_since_ms + drain_ms)
        return;
    atomic_fetch_add(&m->control_block->counters[JOBQ__COUNT_DRAIN_EXPIRED], count_running(m));
    jobq__master_stop(m, JOBQ__HARD, JOBQ__STOP_NONE);
}

void jobq__master_watch(jobq__master *m)
{
    bool hard;

    watch_drain(m);
    hard = atomic_load(&m->control_block->stop) == JOBQ__HARD;
    for (uint32_t i = 0; i < m->control_block->slot_count; i++) {
        if (!m->children[i].pid)
            continue;
        watch_child(m, i, hard);
        watch_age(m, i);
    }
}

/* ---- shutdown -------------------------------------------------------------------------------- */

static int64_t exit_timeout_ms(const jobq__master *m)
{
    const int64_t grace_ms = m->worker->run_conf->s.timeout_grace_ms;
    const bool hurry = atomic_load(&m->control_block->stop) == JOBQ__HARD;

    return grace_ms < EXIT_MIN_MS || hurry ? EXIT_MIN_MS : grace_ms;
}

static void request_exit(const jobq__master *m)
{
    for (uint32_t i = 0; i < m->control_block->slot_count; i++) {
        if (!m->children[i].pid)
            continue;
        atomic_store(&jobq__master_slot(m, i)->leave, 1);
        jobq__slot_wake(jobq__master_slot(m, i));
    }
}

/* Exit handlers and threads of the application can block, and the child occupies a slot. */
static void limit_exit_time(jobq__master *m, uint32_t i)
{
    int64_t since_ms = atomic_load(&jobq__master_slot(m, i)->exiting_since_ms);
    const bool exiting = since_ms != 0;

    if (!exiting || (m->leaving_since_ms && m->leaving_since_ms < since_ms))
        since_ms = m->leaving_since_ms;
    if (!since_ms || !m->children[i].pid || m->children[i].killed)
        return;
    jobq__master_wake_by(m, since_ms + exit_timeout_ms(m));
    if (m->now_ms < since_ms + exit_timeout_ms(m))
        return;
    if (exiting)
        jobq__logger_warning(m->logger,
                             "killing child %d: its threads or exit handlers did not finish "
                             "within %lld ms (timeout_grace)",
                             (int)m->children[i].pid, (long long)exit_timeout_ms(m));
    jobq__master_kill_child(m, i);
}

void jobq__master_supervise_exit(jobq__master *m)
{
    for (uint32_t i = 0; i < m->control_block->slot_count; i++)
        limit_exit_time(m, i);
    if (!atomic_load(&m->control_block->settled))
        return;
    if (!m->leaving_since_ms) {
        m->leaving_since_ms = m->now_ms;
        request_exit(m);
    }
    jobq__master_wake_by(m, m->now_ms + JOBQ__TICK_MS);
    if (m->dispatcher && !m->dispatcher_killed &&
        m->now_ms >= m->leaving_since_ms + DISPATCHER_EXIT_MS) {
        m->dispatcher_killed = true;
        kill(m->dispatcher, SIGKILL);
    }
}
