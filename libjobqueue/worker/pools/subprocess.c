/* SPDX-License-Identifier: MIT */
#include "worker/pools/subprocess.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "util/clock.h"
#include "util/error.h"
#include "util/os/platform.h"
#include "util/str.h"
#include "worker/pools/spawn_worker.h"

/* What these signals mean to a worker. For a restart, it finishes its running jobs and exits. */
enum { PAUSE_SIGNAL = SIGUSR2, RESTART_SIGNAL = SIGHUP };

static void write_signal_byte(const jobq__subprocess *process, int signal_number)
{
    const char byte = (char)signal_number;

    send(process->fd, &byte, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
}

int jobq__subprocess_start(jobq__subprocess *process, const char *pool, const char *directory,
                           bool paused)
{
    char variable[256];
    int ends[2];

    if (jobq__os_socket_pair(ends) != 0)
        return jobq__error_set(JOBQ_EIO, "cannot create a socket pair: %s", strerror(errno));
    process->fd = ends[0];
    jobq__format(variable, sizeof(variable), JOBQ__CHANNEL_VARIABLE "=%d %d %u %s", ends[1],
                 (int)getpid(), (unsigned)process->instance, pool);
    if (paused)
        write_signal_byte(process, PAUSE_SIGNAL); /* the worker reads this before its first job */
    process->pid = jobq__spawn_worker(directory, variable, ends[1]);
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

static void read_report(jobq__subprocess *process, const char *text)
{
    process->flags = strtoll(text, NULL, 10);
    process->last_report_at_ms = jobq__clock_mono_ms();
}

static void handle_message(jobq__subprocess *process, const char *keyword, char *text)
{
    if (strcmp(keyword, "file") == 0 && process->files)
        jobq__watch_list_add(process->files, text);
    else if (strcmp(keyword, "pools") == 0)
        jobq__format(process->configured_pools, sizeof(process->configured_pools), "%s", text);
    else if (strcmp(keyword, "report") == 0)
        read_report(process, text);
}

void jobq__subprocess_read(jobq__subprocess *process)
{
    char line[JOBQ__CHANNEL_LINE_SIZE];

    while (read_line(process->fd, line)) {
        char *space = strchr(line, ' ');

        if (!space)
            continue;
        *space = '\0';
        handle_message(process, line, space + 1);
    }
}

bool jobq__is_stop_signal(int signal_number)
{
    return signal_number == SIGTERM || signal_number == SIGINT || signal_number == SIGQUIT;
}

/* A worker sends its first report once the application has loaded. Every report has some flag. */
static bool has_loaded(const jobq__subprocess *process)
{
    return process->flags != 0;
}

static void kill_with_descendants(jobq__subprocess *process)
{
    process->killed_while_loading = true;
    kill(-process->pid, SIGKILL);
    kill(process->pid, SIGKILL); /* it may not have created its process group yet */
}

/* The kill cannot hit a running job. A worker sends its first report, then reads the socket, and
 * only then takes jobs. This function writes the signal before it looks for a report, so a worker
 * that finishes loading just before the kill finds the signal and takes no job. */
void jobq__subprocess_signal(jobq__subprocess *process, int signal_number)
{
    write_signal_byte(process, signal_number);
    jobq__subprocess_read(process);
    if (process->flags & JOBQ__REPORT_INLINE) {
        /* An inline worker runs the jobs itself and does not read the socket, so it needs a real
         * signal. For a restart it gets SIGQUIT, because it would ignore SIGHUP under nohup. */
        kill(process->pid, signal_number == RESTART_SIGNAL ? SIGQUIT : signal_number);
    } else if (has_loaded(process)) {
        kill(process->pid, SIGCHLD); /* wakes it, so that it reads the socket */
    } else if (signal_number == RESTART_SIGNAL || jobq__is_stop_signal(signal_number)) {
        kill_with_descendants(process);
    }
}
