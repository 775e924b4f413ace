/* SPDX-License-Identifier: MIT
 *
 * The first master's part in a rolling restart (rolling.h): starts, signals and reaps successors.
 *
 * When the current successor exits, the worker exits with the same code, and the service manager
 * decides what follows. While older pools still run jobs that has to wait, so the first master
 * starts another successor itself.
 */
#include "worker/master/rolling.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/error.h"
#include "worker/master/release.h"
#include "worker/master/successor_process.h"

enum {
    RETRY_FIRST_MS = 1000,
    RETRY_MAX_MS = 8000,
    SLOW_START_MS = 30000 /* interval of the warnings about a successor that is still loading */
};

typedef struct successor {
    struct successor *next;
    jobq__successor child;
    int64_t warned_ms;
} successor;

struct jobq__rolling {
    jobq__release release;
    successor *all, *current; /* current: NULL while there is none */
    bool replaced, ended;     /* the first master's own pool */
    bool stopping;            /* a stop signal has arrived */
    bool registered;          /* any successor has reached the store */
    int64_t start_at_ms;      /* of the next successor, 0 = none */
    int64_t retry_ms;         /* the delay before that start, 0 unless it is a retry */
    jobq_restart_mark seen;
    int code;
};

int jobq__rolling_new(jobq__master *master)
{
    master->rolling = jobq__zalloc(sizeof(*master->rolling));
    return master->rolling ? jobq__release_find(&master->rolling->release) : jobq__error_nomem();
}

/* Every successor has been reaped by now. */
void jobq__rolling_free(jobq__rolling *rolling)
{
    jobq__free(rolling);
}

/* ---- starting -------------------------------------------------------------------------------- */

static void start_now(jobq__master *master)
{
    jobq__rolling *rolling = master->rolling;

    rolling->current = NULL;
    if (rolling->stopping)
        return;
    rolling->start_at_ms = master->now_ms;
    rolling->retry_ms = 0;
    rolling->code = 0;
}

/* Called when no pool takes jobs any more. */
static void retry_later(jobq__master *master, const char *cause, int code)
{
    jobq__rolling *rolling = master->rolling;
    const int64_t doubled_ms = rolling->retry_ms ? 2 * rolling->retry_ms : RETRY_FIRST_MS;

    rolling->code = code;
    rolling->retry_ms = doubled_ms < RETRY_MAX_MS ? doubled_ms : RETRY_MAX_MS;
    rolling->start_at_ms = master->now_ms + rolling->retry_ms;
    if (code != 0 && (rolling->all || !rolling->ended))
        jobq__logger_error(master->logger,
                           "%s; no new jobs are taken. Trying again in %d s while the old jobs run",
                           cause, (int)(rolling->retry_ms / 1000));
    else if (code != 0)
        jobq__logger_error(master->logger, "%s", cause);
}

static void start_successor(jobq__master *master)
{
    jobq__rolling *rolling = master->rolling;
    successor *s = jobq__zalloc(sizeof(*s));
    const jobq__successor_params params = {.directory = rolling->release.path,
                                           .seen = rolling->seen,
                                           .paused = atomic_load(&master->control_block->paused),
                                           .now_ms = master->now_ms};
    const int rc = s ? jobq__successor_spawn(&s->child, &params) : jobq__error_nomem();

    rolling->start_at_ms = 0;
    if (!s || rc < 0) {
        jobq__free(s);
        retry_later(master, jobq_error_message(jobq_error_last()), 1);
        return;
    }
    s->warned_ms = master->now_ms;
    s->next = rolling->all;
    rolling->all = rolling->current = s;
    rolling->code = 0;
    jobq__logger_info(master->logger, "Restarting: process %d takes over, in %s", (int)s->child.pid,
                      rolling->release.path);
    jobq__release_warn(&rolling->release, master->logger);
}

/* ---- watching -------------------------------------------------------------------------------- */

static void read_reports(jobq__master *master, successor *s)
{
    jobq__rolling *rolling = master->rolling;
    jobq__report report;

    while (recv(s->child.fd, &report, sizeof(report), MSG_DONTWAIT) == (ssize_t)sizeof(report)) {
        s->child.flags = report.flags;
        s->child.heard_ms = master->now_ms;
        rolling->registered |= (report.flags & JOBQ__REPORT_REGISTERED) != 0;
        if (s != rolling->current)
            continue;
        rolling->seen = report.seen;
        if (report.flags & JOBQ__REPORT_REPLACED)
            start_now(master);
    }
}

static void handle_exit(jobq__master *master, const successor *s, bool was_current, int status)
{
    jobq__rolling *rolling = master->rolling;
    const int code = jobq__successor_exit_code(status);
    char cause[128];

    snprintf(cause, sizeof(cause), "the %s worker (process %d) exited with code %d%s",
             was_current ? "new" : "old", (int)s->child.pid, code,
             s->child.flags ? "" : " before it started");
    if (s->child.killed)
        return;
    if (rolling->stopping)
        rolling->code = rolling->code ? rolling->code : code;
    else if (!was_current && code != 0)
        jobq__logger_error(master->logger, "%s", cause);
    else if (was_current && (code != 0 || !(s->child.flags & JOBQ__REPORT_STOPPED)))
        retry_later(master, cause, code || s->child.flags ? code : 1);
}

/* Returns true if the successor has exited. The application may have reaped it, in which case its
 * status is unknown. */
static bool reap(const successor *s, int *status_out)
{
    const pid_t pid = waitpid(s->child.pid, status_out, WNOHANG);

    return pid == s->child.pid || (pid < 0 && errno == ECHILD);
}

static void watch_successors(jobq__master *master)
{
    jobq__rolling *rolling = master->rolling;

    for (successor **link = &rolling->all, *s; (s = *link) != NULL;) {
        int status = 0;
        const bool exited = reap(s, &status);
        bool was_current;

        read_reports(master, s);
        if (!exited) {
            link = &s->next;
            continue;
        }
        *link = s->next;
        if ((was_current = s == rolling->current))
            rolling->current = NULL;
        handle_exit(master, s, was_current, status);
        close(s->child.fd);
        jobq__free(s);
    }
}

static void warn_if_slow(const jobq__master *master, successor *s)
{
    if (!s || s->child.flags || master->now_ms - s->warned_ms < SLOW_START_MS)
        return;
    s->warned_ms = master->now_ms;
    jobq__logger_warning(master->logger,
                         "the new worker (process %d) is still loading after %d s; no new jobs are "
                         "taken. SIGHUP starts another one",
                         (int)s->child.pid, (int)((master->now_ms - s->child.spawned_ms) / 1000));
}

static bool is_retry_pointless(const jobq__rolling *rolling)
{
    return rolling->retry_ms && rolling->ended && !rolling->all;
}

void jobq__rolling_tick(jobq__master *master, const jobq__report *own)
{
    jobq__rolling *rolling = master->rolling;

    if (!rolling->replaced && (own->flags & JOBQ__REPORT_REPLACED)) {
        rolling->replaced = true;
        rolling->seen = own->seen;
        start_now(master);
    }
    watch_successors(master);
    if (rolling->start_at_ms && master->now_ms >= rolling->start_at_ms &&
        !is_retry_pointless(rolling))
        start_successor(master);
    if (rolling->start_at_ms)
        jobq__master_wake_by(master, rolling->start_at_ms);
    warn_if_slow(master, rolling->current);
}

/* ---- signals --------------------------------------------------------------------------------- */

static void signal_successor(jobq__master *master, successor *s, int signal_number, bool ends_it)
{
    jobq__successor_send(&s->child, signal_number);
    read_reports(master, s);
    if (jobq__successor_wake_or_kill(&s->child, ends_it) && s == master->rolling->current)
        start_now(master);
}

void jobq__rolling_signal(jobq__master *master, int signal_number)
{
    jobq__rolling *rolling = master->rolling;
    const bool stops =
        signal_number == SIGTERM || signal_number == SIGINT || signal_number == SIGQUIT;

    if (stops && !rolling->stopping) {
        rolling->stopping = true;
        rolling->start_at_ms = rolling->code = 0;
    }
    if (signal_number != SIGHUP) {
        for (successor *s = rolling->all; s; s = s->next)
            signal_successor(master, s, signal_number, stops);
    } else if (rolling->current) {
        signal_successor(master, rolling->current, SIGHUP, /* ends_it */ true);
    } else if (rolling->replaced) {
        start_now(master);
    }
}

/* ---- state ----------------------------------------------------------------------------------- */

void jobq__rolling_pool_ended(jobq__master *master, int code)
{
    jobq__rolling *rolling = master->rolling;

    rolling->ended = true;
    if (!rolling->code && (rolling->stopping || !rolling->replaced))
        rolling->code = code;
}

bool jobq__rolling_is_finished(const jobq__master *master, int *code_out)
{
    const jobq__rolling *rolling = master->rolling;

    if (rolling->all || (rolling->start_at_ms && !is_retry_pointless(rolling)))
        return false;
    *code_out = rolling->code;
    return true;
}

bool jobq__rolling_has_pid(const jobq__rolling *rolling, pid_t pid)
{
    for (const successor *s = rolling->all; s; s = s->next)
        if (s->child.pid == pid)
            return true;
    return false;
}

void jobq__rolling_describe(const jobq__master *master, jobq__service_state *state)
{
    const successor *current = master->rolling->current;

    state->registered |= master->rolling->registered;
    /* systemd would kill the running jobs at the end of its stop timeout. */
    if (jobq__master_is_replaced(master))
        state->stopping = master->rolling->stopping;
    state->hung = current && jobq__successor_is_hung(&current->child, master->now_ms,
                                                     master->notifier.watchdog_ms);
}
