/* SPDX-License-Identifier: MIT
 *
 * The master's main loop. It forks the dispatcher and the children, then handles signals, enforces
 * timeouts and replaces dead processes. It returns when all jobs are settled and every process has
 * been reaped.
 */
#include "worker/master/master.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fork_generation.h"
#include "util/process.h"
#include "worker/common/connections.h"
#include "worker/common/spawn.h"
#include "worker/master/preflight.h"

enum {
    FIRST_WATCHDOG_MS = 10000,
    SUSPENDED_MS = 3000,
    RESUME_GRACE_MS = 10000,
    BODY_MAX = 64 << 20,
    RESULT_OVERHEAD = 4096
};

/* ---- shared helpers -------------------------------------------------------------------------- */

void jobq__master_wake_dispatcher(const jobq__master *m)
{
    jobq__fd_wake(m->shared->dispatcher_wakeup[1]);
}

void jobq__master_fail(jobq__master *m, int code)
{
    int32_t none = 0;

    atomic_compare_exchange_strong(&m->control_block->exit_code, &none, code);
}

void jobq__master_stop(jobq__master *m, uint32_t level, uint32_t reason)
{
    jobq__control_block_stop(m->control_block, level, reason, 0);
    jobq__master_wake_dispatcher(m);
    jobq__master_wake_by(m, m->now_ms);
}

bool jobq__master_has_children(const jobq__master *m)
{
    for (uint32_t i = 0; i < m->control_block->slot_count; i++)
        if (m->children[i].pid)
            return true;
    return false;
}

/* ---- forks ----------------------------------------------------------------------------------- */

/* Blocks signals across the fork, so that the master's handlers never run in the new process. That
 * process unblocks them after installing its own. */
static pid_t fork_blocked(jobq_worker *worker)
{
    const jobq_worker_hooks *hooks = &worker->hooks;
    sigset_t all, before;
    pid_t pid;
    int saved;

    if (hooks->before_fork) {
        hooks->before_fork(hooks->payload);
        jobq__preflight_wait_for_threads();
    }
    fflush(stdout);
    fflush(stderr);
    /* Flushing every stream would block while another thread reads from one, such as stdin. */
    worker->stdio_flushed = jobq__process_thread_count() <= 1 && fflush(NULL) == 0;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pid = fork();
    saved = errno;
    if (pid != 0) {
        pthread_sigmask(SIG_SETMASK, &before, NULL);
        if (hooks->after_fork_parent)
            hooks->after_fork_parent(hooks->payload);
    }
    errno = saved;
    return pid;
}

static int fork_dispatcher(jobq__master *m)
{
    const bool again = atomic_fetch_add(&m->control_block->dispatcher_starts, 1) > 0;
    jobq__pipes pipes;
    pid_t pid;
    int saved;

    m->dispatcher_forked_ms = m->now_ms;
    m->first_watchdog_ms = m->now_ms + FIRST_WATCHDOG_MS;
    m->dispatcher_killed = false;
    atomic_store(&m->control_block->watchdog_deadline_ms, m->first_watchdog_ms);
    jobq__capture_open(m->collector, &pipes);
    pid = fork_blocked(m->worker);
    if (pid == 0) {
        m->worker->stamp = jobq__fork_generation();
        jobq__signals_dispatcher();
        jobq__dispatcher_main(m->worker, again, pipes.ends);
    }
    saved = errno;
    jobq__capture_keep(m->collector, &pipes, pid, JOBQ__CAPTURE_DISPATCHER);
    if (pid < 0)
        return jobq__error_set(JOBQ_EIO, "the dispatcher could not be forked: %s", strerror(saved));
    m->dispatcher = pid;
    return 0;
}

static void refork_dispatcher(jobq__master *m)
{
    if (m->dispatcher || atomic_load(&m->control_block->settled))
        return;
    jobq__master_wake_by(m, m->dispatcher_at_ms);
    if (m->now_ms < m->dispatcher_at_ms)
        return;
    if (fork_dispatcher(m) < 0) {
        jobq__logger_error(m->logger, "%s", jobq_error_message(jobq_error_last()));
        m->dispatcher_at_ms = m->now_ms + JOBQ__IDLE_TICK_MS;
    }
}

/* Returns JOBQ_ROLE_CHILD in the child and JOBQ_ROLE_MASTER in the parent. */
static int fork_child(jobq__master *m, uint32_t i)
{
    jobq__slot *slot = jobq__master_slot(m, i);
    jobq__pipes pipes;
    pid_t pid;
    int saved;

    atomic_store(&slot->state, JOBQ__SLOT_STARTING);
    jobq__capture_open(m->collector, &pipes);
    pid = fork_blocked(m->worker);
    if (pid == 0) {
        if (m->worker->run_conf->s.preload)
            jobq__connections_detach(m->worker);
        else
            jobq__connections_close_on_exec(m->worker);
        jobq__capture_enter(m->collector, &pipes);
        jobq__child_begin(m->worker, i, m->spawn_fd);
        return JOBQ_ROLE_CHILD;
    }
    saved = errno;
    jobq__capture_keep(m->collector, &pipes, pid, i);
    if (pid < 0) {
        snprintf(m->last_death, sizeof(m->last_death), "fork: %s", strerror(saved));
        atomic_store(&slot->state, JOBQ__SLOT_FREE);
        jobq__master_record_failed_start(m);
        return JOBQ_ROLE_MASTER;
    }
    setpgid(pid, pid); /* the child does this too, to avoid a race */
    m->children[i] = (jobq__child_process){.pid = pid, .forked_ms = m->now_ms};
    atomic_store(&slot->pid, pid);
    return JOBQ_ROLE_MASTER;
}

/* Counts the children that are not killed, retiring or due for recycling. */
static uint32_t count_staying(const jobq__master *m)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < m->control_block->slot_count; i++)
        n += m->children[i].pid && !m->children[i].killed &&
             !atomic_load(&jobq__master_slot(m, i)->retiring) &&
             !atomic_load(&jobq__master_slot(m, i)->recycle_due);
    return n;
}

/* Spare slots let a replacement start while the old child is still working. */
static int fork_missing_children(jobq__master *m)
{
    uint32_t staying = count_staying(m);

    for (uint32_t i = 0; i < m->control_block->slot_count && staying < m->control_block->processes;
         i++) {
        if (atomic_load(&m->control_block->stop) != JOBQ__GO)
            break;
        if (m->now_ms < m->fork_at_ms) {
            jobq__master_wake_by(m, m->fork_at_ms);
            break;
        }
        if (m->children[i].pid || atomic_load(&jobq__master_slot(m, i)->state) != JOBQ__SLOT_FREE)
            continue;
        if (fork_child(m, i) == JOBQ_ROLE_CHILD)
            return JOBQ_ROLE_CHILD;
        staying++;
    }
    return JOBQ_ROLE_MASTER;
}

/* ---- the loop -------------------------------------------------------------------------------- */

static bool is_busy(const jobq__master *m)
{
    if (atomic_load(&m->control_block->stop) != JOBQ__GO ||
        atomic_load(&m->control_block->assigned))
        return true;
    for (uint32_t i = 0; i < m->control_block->slot_count; i++)
        if (m->children[i].pid && jobq__slot_running(jobq__master_slot(m, i)))
            return true;
    return false;
}

/* Polls every 50 ms while jobs run. Otherwise a child wakes the master when a timeout begins. */
static void wait_for_events(jobq__master *m)
{
    const int fds[] = {jobq__signals_fd(), m->shared->master_wakeup[0]};
    const int64_t now_ms = jobq__clock_mono_ms();
    int64_t wait_ms = m->wake_ms - now_ms;

    atomic_store(&m->control_block->master_sleeping, wait_ms > JOBQ__TICK_MS);
    if (wait_ms > JOBQ__TICK_MS && is_busy(m)) {
        atomic_store(&m->control_block->master_sleeping, 0);
        wait_ms = JOBQ__TICK_MS;
    }
    jobq__capture_wait(m->collector, fds, now_ms + wait_ms);
    atomic_store(&m->control_block->master_sleeping, 0);
    jobq__fd_drain(m->shared->master_wakeup[0]);
}

static void update_clock(jobq__master *m)
{
    const int64_t now_ms = jobq__clock_mono_ms();

    if (m->now_ms && now_ms - m->now_ms > SUSPENDED_MS)
        m->trust_from_ms = now_ms + RESUME_GRACE_MS;
    m->now_ms = now_ms;
    m->wake_ms = now_ms + JOBQ__IDLE_TICK_MS;
}

static int loop(jobq__master *m)
{
    for (;;) {
        update_clock(m);
        jobq__master_reap(m);
        jobq__master_take_signals(m);
        jobq__master_watch(m);
        jobq__master_check_dispatcher(m);
        jobq__master_supervise_exit(m);
        jobq__master_wake_by(m, jobq__notify_tick(&m->notifier, m->control_block, m->now_ms));
        refork_dispatcher(m);
        if (!m->dispatcher && atomic_load(&m->control_block->settled) &&
            !jobq__master_has_children(m))
            return JOBQ_ROLE_MASTER;
        if (fork_missing_children(m) == JOBQ_ROLE_CHILD)
            return JOBQ_ROLE_CHILD;
        wait_for_events(m);
    }
}

/* ---- startup and shutdown -------------------------------------------------------------------- */

/* The size of each slot's buffer for large bodies. Producers may use a higher max_payload than this
 * worker, so the buffer fits the store's largest body. It only occupies address space; where that
 * is limited (ulimit -v), the buffers together get an eighth, but each at least max_payload. */
static size_t max_body(const jobq_worker *worker)
{
    const size_t store_max = jobq__store_driver(worker->queue->store)->max_body;
    const size_t wanted = store_max && store_max < BODY_MAX ? store_max : BODY_MAX;
    const size_t minimum = (size_t)worker->queue->conf->s.max_payload;
    const size_t slots = 2 * (size_t)worker->run_conf->s.processes;
    struct rlimit limit;
    rlim_t share;

    if (getrlimit(RLIMIT_AS, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY)
        return wanted;
    share = limit.rlim_cur / 8 / slots;
    if (share < minimum)
        share = minimum;
    return share < wanted ? (size_t)share : wanted;
}

/* The largest result, plus its encoding overhead and progress fields. */
static size_t max_result(const jobq_worker *worker)
{
    return (size_t)worker->queue->conf->s.max_payload + RESULT_OVERHEAD;
}

static int prepare(jobq__master *m)
{
    jobq_worker *worker = m->worker;
    int rc = jobq__shared_new(&worker->shared, (uint32_t)worker->run_conf->s.processes,
                              jobq__worker_max_concurrency(worker), max_body(worker),
                              max_result(worker));

    if (rc < 0)
        return rc;
    m->shared = &worker->shared;
    m->control_block = worker->shared.control_block;
    memcpy(m->control_block->worker_id, worker->id, sizeof(worker->id));
    atomic_store(&m->control_block->generation, worker->generation);
    m->children = jobq__zalloc(m->control_block->slot_count * sizeof(*m->children));
    if (!m->children)
        return jobq__error_nomem();
    if ((rc = jobq__logger_new(worker, &m->logger)) < 0)
        return rc;
    jobq__logger_check_queues(m->logger);
    if ((rc = jobq__capture_new(m->shared, m->logger, &m->collector)) < 0)
        return rc;
    jobq_queue_disconnect(worker->queue);
    if ((rc = jobq__preflight_check(worker)) < 0)
        return rc;
    worker->master_pid = getpid();
    if (!worker->run_conf->s.preload && (m->spawn_fd = jobq__spawn_prepare(worker)) < 0)
        return m->spawn_fd;
    update_clock(m);
    jobq__notify_begin(&m->notifier, m->now_ms);
    jobq__logger_starting(m->logger);
    return fork_dispatcher(m);
}

static void print_end(jobq__master *m, int *code_out)
{
    jobq_worker *worker = m->worker;

    jobq__capture_finish(m->collector);
    *code_out = atomic_load(&m->control_block->exit_code);
    jobq__worker_stop_text(m->control_block, worker->stop_text, sizeof(worker->stop_text));
    jobq__logger_stopping(m->logger, worker->stop_text, atomic_load(&m->control_block->jobs_run),
                          *code_out);
    jobq__logger_tick(m->logger, jobq__clock_mono_ms());
}

static void clean_up(jobq__master *m)
{
    jobq__capture_free(m->collector);
    jobq__logger_free(m->logger);
    jobq__free(m->children);
    if (m->spawn_fd >= 0)
        close(m->spawn_fd);
}

/* A child does not free the master's allocations, because that would only copy shared pages. */
int jobq__master_run(jobq_worker *worker, int *code_out)
{
    jobq__master m = {.worker = worker, .spawn_fd = -1};
    int rc = prepare(&m);

    if (rc < 0) {
        clean_up(&m);
        return rc;
    }
    jobq__preflight_warn(worker, m.logger);
    if (loop(&m) == JOBQ_ROLE_CHILD)
        return JOBQ_ROLE_CHILD;
    print_end(&m, code_out);
    clean_up(&m);
    return JOBQ_ROLE_MASTER;
}
