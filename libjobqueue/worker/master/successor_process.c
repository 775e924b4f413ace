/* SPDX-License-Identifier: MIT
 *
 * Starts and signals a successor (successor_process.h).
 */
#include "worker/master/successor_process.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/error.h"
#include "util/platform.h"
#include "worker/common/spawn.h"

enum {
    MIN_SILENCE_MS = 3000, /* a successor that has not reported for so long may be hung */
    SIGNAL_EXIT_BASE = 128
};

int jobq__successor_spawn(jobq__successor *s, const jobq__successor_params *params)
{
    char variable[256];
    jobq__spawn_request request = {params->directory, variable, -1, SIGKILL};
    int ends[2];

    if (jobq__os_socket_pair(ends) != 0)
        return jobq__error_set(JOBQ_EIO, "cannot create a socket pair: %s", strerror(errno));
    *s = (jobq__successor){.fd = ends[0], .spawned_ms = params->now_ms};
    request.fd = ends[1];
    snprintf(variable, sizeof(variable), JOBQ__SUCCESSOR_VARIABLE "=%d %d %lld %lld %s", ends[1],
             (int)getpid(), (long long)params->seen.generation,
             (long long)params->seen.control_version, params->pool ? params->pool : "");
    if (params->paused)
        jobq__successor_send(s, SIGUSR2);
    s->pid = jobq__spawn_worker(&request);
    close(ends[1]);
    if (s->pid < 0)
        close(ends[0]);
    return s->pid < 0 ? JOBQ_EIO : 0;
}

void jobq__successor_send(const jobq__successor *s, int signal_number)
{
    const char byte = (char)signal_number;

    send(s->fd, &byte, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
}

/* A successor reports its start before it reads the socket. If there is no report after the signal
 * was written, the successor will therefore never take a job, and can be killed. */
bool jobq__successor_wake_or_kill(jobq__successor *s, bool ends_it)
{
    if (s->flags)
        kill(s->pid, SIGCHLD);
    if (s->flags || !ends_it)
        return false;
    s->killed = true;
    kill(-s->pid, SIGKILL);
    kill(s->pid, SIGKILL);
    return true;
}

bool jobq__successor_is_hung(const jobq__successor *s, int64_t now_ms, int64_t watchdog_ms)
{
    const int64_t silence_ms = s->flags ? now_ms - s->heard_ms : 0;

    return silence_ms > MIN_SILENCE_MS && silence_ms > watchdog_ms;
}

int jobq__successor_exit_code(int status)
{
    return WIFSIGNALED(status) ? SIGNAL_EXIT_BASE + WTERMSIG(status) : WEXITSTATUS(status);
}
