/* SPDX-License-Identifier: MIT */
#include "worker/process/readiness.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "config/settings.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/os/platform.h"
#include "util/str.h"
#include "worker/application/worker_state.h"

/* Makes the path absolute, because a handler in this process may change the working directory. */
static char *absolute_path(const char *path)
{
    char directory[PATH_MAX], full[2 * PATH_MAX];

    if (*path == '/' || !getcwd(directory, sizeof(directory)))
        return jobq__strdup(path);
    snprintf(full, sizeof(full), "%s/%s", directory, path);
    return jobq__strdup(full);
}

static int create_file(const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);

    if (fd < 0)
        return -1;
    close(fd);
    return 0;
}

/* Checks that the file can be created, under a temporary name so that no probe sees it early. Also
 * removes a stale file left by a killed worker. */
static int prepare_file(const char *path)
{
    char temporary[PATH_MAX + 32];

    snprintf(temporary, sizeof(temporary), "%s.%ld", path, (long)getpid());
    if (create_file(temporary) < 0)
        return -1;
    unlink(temporary);
    return unlink(path) < 0 && errno != ENOENT ? -1 : 0;
}

int jobq__ready_begin(jobq_worker *worker)
{
    const char *const path = worker->run_conf->s.ready_file;
    char option[64];

    jobq__free(worker->ready_file);
    worker->ready_file = NULL;
    if (!path)
        return 0;
    worker->ready_file = absolute_path(path);
    if (!worker->ready_file)
        return jobq__error_nomem();
    if (prepare_file(worker->ready_file) < 0)
        return jobq__error_invalid(
            "ready_file", "cannot create %s \"%s\": %s",
            jobq__conf_format_name(worker->run_conf, "ready_file", option, sizeof(option)), path,
            strerror(errno));
    return 0;
}

bool jobq__ready_set(jobq_worker *worker, bool ready)
{
    if (atomic_exchange(&worker->shared.control_block->ready, ready) == (uint32_t)ready)
        return false;
    if (atomic_load(&worker->shared.control_block->handover_begun))
        return true; /* after a restart, the file belongs to the next worker */
    if (worker->ready_file && ready)
        create_file(worker->ready_file);
    else if (worker->ready_file)
        unlink(worker->ready_file);
    return true;
}

/* ---- systemd --------------------------------------------------------------------------------- */

/* Each notification is one datagram to a Unix socket, which is abstract if its name starts with
 * "@". Send errors are ignored. */

static void send_state(const jobq__notifier *notifier, const char *state)
{
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    const size_t length = strlen(notifier->socket);
    const socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + length);
    int fd;

    if (length >= sizeof(to.sun_path))
        return;
    memcpy(to.sun_path, notifier->socket, length);
    if (to.sun_path[0] == '@')
        to.sun_path[0] = '\0';
    fd = jobq__os_socket(AF_UNIX, SOCK_DGRAM);
    if (fd < 0)
        return;
    sendto(fd, state, strlen(state), MSG_NOSIGNAL | MSG_DONTWAIT, (struct sockaddr *)(void *)&to,
           size);
    close(fd);
}

static int64_t env_number(const char *name)
{
    const char *text = getenv(name);
    int64_t number = 0;

    return text && jobq__str_int(text, strlen(text), &number) && number > 0 ? number : 0;
}

void jobq__notify_begin(jobq__notifier *notifier, int64_t now_ms)
{
    const int64_t pid = env_number("WATCHDOG_PID");

    memset(notifier, 0, sizeof(*notifier));
    notifier->socket = getenv("NOTIFY_SOCKET");
    if (notifier->socket && notifier->socket[0] != '/' && notifier->socket[0] != '@')
        notifier->socket = NULL;
    if (!notifier->socket || (pid && pid != getpid()))
        return;
    notifier->keep_alive_interval_ms = env_number("WATCHDOG_USEC") / 1000 / 2;
    notifier->next_keep_alive_ms = now_ms + notifier->keep_alive_interval_ms;
}

int64_t jobq__notify_report(jobq__notifier *notifier, jobq__service_state state, int64_t now_ms)
{
    if (!notifier->socket)
        return INT64_MAX;
    /* The startup is complete once the worker has registered in the store, even if it is paused. */
    if (!notifier->sent_ready && state.registered) {
        notifier->sent_ready = true;
        send_state(notifier, "READY=1");
    }
    if (!notifier->sent_stopping && state.stop_requested) {
        notifier->sent_stopping = true;
        send_state(notifier, "STOPPING=1");
    }
    if (!notifier->keep_alive_interval_ms || state.hung)
        return INT64_MAX;
    if (now_ms >= notifier->next_keep_alive_ms) {
        notifier->next_keep_alive_ms = now_ms + notifier->keep_alive_interval_ms;
        send_state(notifier, "WATCHDOG=1");
    }
    return notifier->next_keep_alive_ms;
}

int64_t jobq__notify_tick(jobq__notifier *notifier, const jobq__control_block *control_block,
                          int64_t now_ms)
{
    const jobq__service_state state = {.registered = atomic_load(&control_block->registered),
                                       .stop_requested =
                                           atomic_load(&control_block->stop_requested)};

    return jobq__notify_report(notifier, state, now_ms);
}
