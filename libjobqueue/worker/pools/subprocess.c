/* SPDX-License-Identifier: MIT
 *
 * The supervisor's handle on the worker process of one pool (supervisor.h): starts the process,
 * reads the lines in which it reports its state, and passes signals on to it.
 *
 * Signals are sent as bytes over a socket, because a real signal could kill an application that is
 * still loading. channel.h defines the protocol, and channel.c is the worker's side.
 */
#include "worker/pools/subprocess.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "util/clock.h"
#include "util/error.h"
#include "util/platform.h"
#include "util/str.h"
#include "worker/common/spawn.h"
#include "worker/pools/release.h"

static void write_signal_byte(const jobq__subprocess *process, int signal_number)
{
    const char byte = (char)signal_number;

    send(process->fd, &byte, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
}

int jobq__subprocess_start(jobq__subprocess *process, const char *pool, bool paused)
{
    char variable[256];
    int ends[2];

    if (jobq__os_socket_pair(ends) != 0)
        return jobq__error_set(JOBQ_EIO, "cannot create a socket pair: %s", strerror(errno));
    process->fd = ends[0];
    /* This environment variable tells the process its socket, its parent, the restart requests to
     * ignore, the stable part of its worker id, and its pool. */
    jobq__format(variable, sizeof(variable), JOBQ__CHANNEL_VARIABLE "=%d %d %lld %lld %u %s",
                 ends[1], (int)getpid(), (long long)process->seen.generation,
                 (long long)process->seen.control_version, (unsigned)process->instance, pool);
    if (paused)
        write_signal_byte(process, SIGUSR2); /* the worker reads this before its first job */
    process->pid = jobq__spawn_worker(jobq__release_directory(), variable, ends[1]);
    close(ends[1]);
    if (process->pid < 0)
        close(ends[0]);
    return process->pid < 0 ? JOBQ_EIO : 0;
}

/* Takes one complete line from the socket, and removes its newline. */
static bool read_line(int fd, char line[JOBQ__CHANNEL_LINE_SIZE])
{
    const ssize_t n = recv(fd, line, JOBQ__CHANNEL_LINE_SIZE, MSG_PEEK | MSG_DONTWAIT);
    char *end = n > 0 ? memchr(line, '\n', (size_t)n) : NULL;

    if (!end || recv(fd, line, (size_t)(end + 1 - line), MSG_DONTWAIT) < 0)
        return false;
    *end = '\0';
    return true;
}

void jobq__subprocess_read(jobq__subprocess *process)
{
    char line[JOBQ__CHANNEL_LINE_SIZE], *text;

    while (read_line(process->fd, line)) {
        text = strchr(line, ' ');
        if (!text)
            continue;
        *text++ = '\0';
        if (strcmp(line, "file") == 0 && process->files) {
            jobq__watch_list_add(process->files, text);
        } else if (strcmp(line, "pools") == 0) {
            jobq__format(process->pools, sizeof(process->pools), "%s", text);
        } else if (strcmp(line, "report") == 0) {
            process->flags = strtoll(text, &text, 10);
            process->seen.generation = strtoll(text, &text, 10);
            process->seen.control_version = strtoll(text, &text, 10);
            process->reported_ms = jobq__clock_mono_ms();
        }
    }
}

bool jobq__is_stop_signal(int signal_number)
{
    return signal_number == SIGTERM || signal_number == SIGINT || signal_number == SIGQUIT;
}

/* Passes a signal on. A process that is still loading (it has reported no flags) is killed instead
 * if the signal would stop it.
 *
 * That cannot hit a running job. A worker sends its first report, then reads the socket, and only
 * then takes jobs. So if it has not reported after the byte was written, it will see the byte
 * before it takes any. */
void jobq__subprocess_signal(jobq__subprocess *process, int signal_number)
{
    write_signal_byte(process, signal_number);
    jobq__subprocess_read(process);
    if (process->flags & JOBQ__REPORT_INLINE) {
        /* A worker without children does not read the socket. SIGQUIT replaces SIGHUP, which it
         * would ignore under nohup. */
        kill(process->pid, signal_number == SIGHUP ? SIGQUIT : signal_number);
    } else if (process->flags) {
        kill(process->pid, SIGCHLD); /* wakes it, so that it reads the socket */
    } else if (signal_number == SIGHUP || jobq__is_stop_signal(signal_number)) {
        process->killed = true;
        kill(-process->pid, SIGKILL);
        kill(process->pid, SIGKILL);
    }
}
