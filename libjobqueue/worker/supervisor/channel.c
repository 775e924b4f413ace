/* SPDX-License-Identifier: MIT */
#include "worker/supervisor/channel.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "config/settings.h"
#include "util/error.h"
#include "util/os/platform.h"
#include "util/str.h"

/* The variable has these numbers and then the name, as in "5 4711 81234 mail". */
enum {
    FIELD_FD,
    FIELD_SUPERVISOR, /* its pid */
    FIELD_INSTANCE,
    FIELDS
};

static struct {
    pid_t supervisor; /* 0 = none */
    int fd;
    jobq__fd_identity identity; /* recognizes the socket, in case `fd` is closed and reused */
    char pool[JOBQ__POOL_NAME_SIZE];
} channel;

/* Fills `fields` from the environment variable and returns the pool's name. Returns NULL if the
 * variable is missing or is meant for another process: programs that the application starts while
 * it loads inherit it, but their parent is not the supervisor. */
static const char *parse_environment(int64_t fields[FIELDS])
{
    char *rest = getenv(JOBQ__CHANNEL_VARIABLE);

    if (!rest)
        return NULL;
    for (int i = 0; i < FIELDS; i++)
        fields[i] = strtoll(rest, &rest, 10);
    if (rest[0] != ' ' || fields[FIELD_SUPERVISOR] != getppid())
        return NULL;
    return rest + 1;
}

void jobq__channel_adopt_instance(void)
{
    int64_t fields[FIELDS];

    if (parse_environment(fields))
        jobq__id_set_instance((uint32_t)fields[FIELD_INSTANCE]);
}

/* The first call moves the variable's contents into `channel`. */
const char *jobq__channel_open(void)
{
    int64_t fields[FIELDS];
    const char *pool = parse_environment(fields);

    if (pool) {
        jobq__channel_adopt_instance();
        channel.supervisor = (pid_t)fields[FIELD_SUPERVISOR];
        channel.fd = (int)fields[FIELD_FD];
        jobq__format(channel.pool, sizeof(channel.pool), "%s", pool);
        jobq__fd_identify(channel.fd, &channel.identity);
        fcntl(channel.fd, F_SETFD, FD_CLOEXEC);
        unsetenv(JOBQ__CHANNEL_VARIABLE);
    }
    return channel.supervisor && channel.supervisor == getppid() ? channel.pool : NULL;
}

/* Sends "KEYWORD TEXT" and returns whether that succeeded. It uses a single send(), so that the
 * lines of several processes are not mixed. It first verifies the descriptor, because the
 * application may have closed the socket and opened another file under the same number. */
static bool send_line(const char *keyword, const char *text, size_t n, int send_flags)
{
    char line[JOBQ__CHANNEL_LINE_SIZE];
    const int length = jobq__format(line, sizeof(line), "%s %.*s\n", keyword, (int)n, text);

    if (length >= (int)sizeof(line) || !jobq__fd_is(channel.fd, &channel.identity) ||
        send(channel.fd, line, (size_t)length, MSG_NOSIGNAL | send_flags) != length)
        return false;
    kill(channel.supervisor, SIGCHLD); /* wakes the supervisor, so that it reads the line */
    return true;
}

static int unreachable_error(void)
{
    return jobq__error_set(JOBQ_EIO, "the worker cannot reach its supervisor: the application has "
                                     "closed inherited descriptors");
}

int jobq__channel_send(const char *keyword, const char *text, size_t n)
{
    return send_line(keyword, text, n, /* send_flags */ 0) ? 0 : unreachable_error();
}

static int option_flags(const jobq__settings *settings)
{
    int flags = 0;

    if (settings->stop_when_empty || settings->stop_when_empty_for_ms || settings->once)
        flags |= JOBQ__REPORT_FINITE;
    if (settings->processes == 0)
        flags |= JOBQ__REPORT_INLINE;
    return flags;
}

static bool send_report(const jobq_worker *worker, int state_flags, int send_flags)
{
    const int flags = JOBQ__REPORT_STARTED | state_flags | option_flags(&worker->run_conf->s);
    char text[64];
    const int n = jobq__format(text, sizeof(text), "%d", flags);

    return send_line("report", text, (size_t)n, send_flags);
}

int jobq__channel_join(const jobq_worker *worker)
{
    jobq__os_kill_on_parent_exit();
    if (!send_report(worker, /* state_flags */ 0, /* send_flags */ 0))
        return unreachable_error();
    return 0;
}

bool jobq__channel_report(const jobq_worker *worker, int flags)
{
    return send_report(worker, flags, MSG_DONTWAIT);
}

bool jobq_worker_is_supervised(void)
{
    return jobq__channel_open() != NULL;
}

/* WORKING keeps the supervisor from taking the exit for a failed startup. */
void jobq__channel_leave(const jobq_worker *worker)
{
    const jobq__control_block *control_block = worker->shared.control_block;
    const bool stopped_by_operator =
        control_block && atomic_load(&control_block->stop_reason) == JOBQ__STOP_COMMAND;

    if (stopped_by_operator && jobq_worker_is_supervised())
        send_report(worker, JOBQ__REPORT_WORKING | JOBQ__REPORT_FINITE,
                    /* send_flags */ 0);
}

int jobq__channel_next_signal(void)
{
    char byte;

    return recv(channel.fd, &byte, 1, MSG_DONTWAIT) == 1 ? byte : 0;
}
