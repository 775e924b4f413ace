/* SPDX-License-Identifier: MIT
 *
 * Reaps children and the dispatcher, and delays restarts after repeated failures. It waits for
 * specific pids, so that the application can still reap its own subprocesses.
 */
#include "worker/master/master.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/str.h"
#include "worker/common/subprocess.h"

enum { BACKOFF_FIRST_MS = 50, BACKOFF_MAX_MS = 5000, DEATHS_ALLOWED = 5, EARLY_EXIT_MS = 1000 };

static void describe_status(int status, char *out, size_t size)
{
    if (WIFSIGNALED(status))
        snprintf(out, size, "killed by signal %d (%s)", WTERMSIG(status),
                 strsignal(WTERMSIG(status)));
    else
        snprintf(out, size, "exit status %d", WEXITSTATUS(status));
}

/* ---- children -------------------------------------------------------------------------------- */

static void describe_death(jobq__master *m, const jobq__slot *slot, int status)
{
    char how[128];
    const size_t n = atomic_load(&slot->fatal_n);

    describe_status(status, how, sizeof(how));
    if (n && n <= JOBQ__FATAL_TEXT)
        jobq__str_one_line(m->last_death, sizeof(m->last_death), slot->fatal, n);
    else
        snprintf(m->last_death, sizeof(m->last_death), "%s", how);
}

static bool has_started_child(const jobq__master *m)
{
    for (uint32_t i = 0; i < m->control_block->slot_count; i++)
        if (m->children[i].pid && atomic_load(&jobq__master_slot(m, i)->started))
            return true;
    return false;
}

static void back_off(jobq__master *m)
{
    m->fork_backoff_ms = m->fork_backoff_ms ? m->fork_backoff_ms * 2 : BACKOFF_FIRST_MS;
    if (m->fork_backoff_ms > BACKOFF_MAX_MS)
        m->fork_backoff_ms = BACKOFF_MAX_MS;
    m->fork_at_ms = m->now_ms + m->fork_backoff_ms;
}

void jobq__master_record_failed_start(jobq__master *m)
{
    back_off(m);
    if (m->start_deaths == 0)
        jobq__logger_error(m->logger, "a child did not survive its start: %s", m->last_death);
    if (++m->start_deaths < DEATHS_ALLOWED || has_started_child(m) ||
        atomic_load(&m->control_block->stop) != JOBQ__GO)
        return;
    jobq__logger_error(m->logger, "no child survives its start: %s", m->last_death);
    jobq__master_fail(m, 1);
    jobq__master_stop(m, JOBQ__DRAIN, JOBQ__STOP_NO_CHILD);
}

/* Kills the subprocesses of a child that crashed or was interrupted, because its job may be retried
 * at any moment. After an orderly exit they keep running. The child has not been reaped yet, so its
 * process group id cannot have been reused. */
static void kill_subprocesses(const jobq__slot *slot, const siginfo_t *info)
{
    const bool interrupted = atomic_load(&slot->interrupted);

    if (!interrupted && info->si_code == CLD_EXITED && info->si_status == 0)
        return;
    kill(-info->si_pid, SIGKILL);
    if (interrupted || jobq__slot_running(slot))
        jobq__subprocess_kill(atomic_load(&slot->first_tag), atomic_load(&slot->last_tag));
}

/* Such deaths are likely to repeat, and would cause a tight fork loop without a backoff. */
static bool died_early_without_cause(const jobq__master *m, const jobq__child_process *process,
                                     const jobq__slot *slot)
{
    return m->now_ms - process->forked_ms < EARLY_EXIT_MS && !process->killed &&
           atomic_load(&m->control_block->stop) == JOBQ__GO && !atomic_load(&slot->retiring) &&
           !atomic_load(&slot->leave) && !atomic_load(&slot->jobs_run) && !jobq__slot_running(slot);
}

/* Backs off, and logs the 1st, 2nd, 4th, 8th ... consecutive occurrence. */
static void record_early_exit(jobq__master *m)
{
    const unsigned n = m->short_lives++;
    const int64_t wait_ms = n < 7 ? BACKOFF_FIRST_MS << n : BACKOFF_MAX_MS;

    m->fork_at_ms = m->now_ms + wait_ms;
    if ((m->short_lives & n) == 0)
        jobq__logger_error(m->logger,
                           "a child died before its first job: %s; the next one in %.2g s",
                           m->last_death, (double)wait_ms / 1000);
}

static void classify_exit(jobq__master *m, const jobq__child_process *process,
                          const jobq__slot *slot, int status)
{
    describe_death(m, slot, status);
    if (!atomic_load(&slot->started) && !process->killed)
        jobq__master_record_failed_start(m);
    else if (died_early_without_cause(m, process, slot))
        record_early_exit(m);
    else
        m->short_lives = 0;
}

static void reap_child(jobq__master *m, uint32_t i)
{
    jobq__child_process *process = &m->children[i];
    jobq__slot *slot = jobq__master_slot(m, i);
    siginfo_t info = {0};
    int status = 0;

    if (waitid(P_PID, (id_t)process->pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0) {
        if (info.si_pid != process->pid)
            return;
        kill_subprocesses(slot, &info);
        waitpid(process->pid, &status, 0);
    } else if (errno == EINTR) {
        return;
    } /* otherwise it was reaped elsewhere and its status is unknown */
    jobq__capture_process_exited(m->collector, process->pid);
    if (atomic_load(&slot->started) && slot->retire_reason[0])
        jobq__logger_note(m->logger, "Recycling child %d: %.*s", (int)process->pid,
                          (int)sizeof(slot->retire_reason), slot->retire_reason);
    classify_exit(m, process, slot, status);
    *process = (jobq__child_process){0};
    atomic_store(&slot->wait_status, status);
    atomic_store(&slot->state, JOBQ__SLOT_DEAD);
    jobq__master_wake_dispatcher(m);
}

/* A successful startup resets the failure count and the backoff. */
static void see_started(jobq__master *m, uint32_t i)
{
    if (m->children[i].seen_started || !atomic_load(&jobq__master_slot(m, i)->started))
        return;
    m->children[i].seen_started = true;
    m->start_deaths = 0;
    m->fork_backoff_ms = 0;
}

/* ---- the dispatcher -------------------------------------------------------------------------- */

/* Stops without a dispatcher. Other workers rescue the reserved jobs when the lease expires. */
static void give_up(jobq__master *m, const char *how)
{
    jobq__logger_error(m->logger, "the dispatcher does not survive its start: %s", how);
    jobq__master_fail(m, 1);
    jobq__master_stop(m, JOBQ__HARD, JOBQ__STOP_NONE);
    atomic_store(&m->control_block->settled, 1);
}

static void replace_dispatcher(jobq__master *m, int status)
{
    const bool made_progress =
        atomic_load(&m->control_block->watchdog_deadline_ms) != m->first_watchdog_ms;
    const bool exited_early = m->now_ms - m->dispatcher_forked_ms < EARLY_EXIT_MS;
    char how[128];

    describe_status(status, how, sizeof(how));
    m->dispatcher_failures = made_progress ? 0 : m->dispatcher_failures + 1;
    if (m->dispatcher_failures >= DEATHS_ALLOWED) {
        give_up(m, how);
        return;
    }
    if (!m->dispatcher_killed)
        jobq__logger_error(m->logger, "the dispatcher died (%s): another takes over", how);
    m->dispatcher_at_ms =
        m->now_ms + (exited_early ? BACKOFF_FIRST_MS << m->dispatcher_failures : 0);
}

static void reap_dispatcher(jobq__master *m)
{
    int status = 0;
    pid_t pid = m->dispatcher ? waitpid(m->dispatcher, &status, WNOHANG) : 0;

    if (!m->dispatcher || pid == 0 || (pid < 0 && errno == EINTR))
        return;
    jobq__capture_process_exited(m->collector, m->dispatcher);
    m->dispatcher = 0;
    jobq__ready_set(m->worker, false);
    atomic_store(&m->control_block->dispatcher_sleeping, 0);
    if (!atomic_load(&m->control_block->settled))
        replace_dispatcher(m, status);
}

/* The watchdog is skipped after the master was suspended, as the dispatcher probably was too. */
void jobq__master_check_dispatcher(jobq__master *m)
{
    if (!m->dispatcher || m->dispatcher_killed || m->now_ms < m->trust_from_ms ||
        m->now_ms <= atomic_load(&m->control_block->watchdog_deadline_ms))
        return;
    if (!atomic_load(&m->control_block->settled))
        jobq__logger_error(m->logger, "the dispatcher hangs: another takes over");
    m->dispatcher_killed = true;
    kill(m->dispatcher, SIGKILL);
}

/* ---- all processes --------------------------------------------------------------------------- */

/* As PID 1, for example in a container, the master inherits all orphaned processes. */
static void reap_orphans(const jobq__master *m)
{
    siginfo_t info = {0};
    bool ours;

    while (getpid() == 1 && waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0 &&
           info.si_pid) {
        ours = info.si_pid == m->dispatcher;
        for (uint32_t i = 0; i < m->control_block->slot_count; i++)
            ours = ours || info.si_pid == m->children[i].pid;
        if (ours)
            return; /* reaped in the next round */
        waitpid(info.si_pid, NULL, WNOHANG);
        info.si_pid = 0;
    }
}

void jobq__master_reap(jobq__master *m)
{
    reap_dispatcher(m);
    for (uint32_t i = 0; i < m->control_block->slot_count; i++) {
        if (!m->children[i].pid)
            continue;
        see_started(m, i);
        reap_child(m, i);
    }
    reap_orphans(m);
}
