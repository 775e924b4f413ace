/* SPDX-License-Identifier: MIT
 *
 * Checks that the application's process can be forked safely, which open database connections and
 * running threads can prevent. The checks pass if /proc is not mounted.
 *
 * With the option `preload`, the application is loaded once and the children are forked from it. If
 * that is unsafe, preload=auto falls back to loading it in each child, and preload=true is an
 * error. master.c calls these checks before it forks.
 */
#include "worker/master/preflight.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "core/client/message.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fork.h"
#include "util/lock_fd.h"
#include "util/platform.h"
#include "util/process.h"
#include "util/str.h"
#include "worker/common/connections.h"
#include "worker/log/formatter.h"

enum { THREAD_WAIT_MS = 250 };

/* ---- connections ----------------------------------------------------------------------------- */

/* Each detect_* function returns whether it has found a connection that children cannot share. If
 * so, it appends a description to `out`. */

/* Whether `fd` is the file that user_data (a struct stat) describes. An "idle" descriptor never
 * matches: this library keeps it open without using it, and forked children close it. */
static int is_same_file(void *user_data, int fd)
{
    const struct stat *wanted = user_data;
    struct stat st;

    return fstat(fd, &st) == 0 && st.st_dev == wanted->st_dev && st.st_ino == wanted->st_ino &&
           !jobq__lock_fd_is_idle(fd);
}

/* Returns `fd` if it is a SQLite database that is open for writing, otherwise 0. */
static int match_sqlite_file(void *user_data, int fd)
{
    static const char magic[] = "SQLite format 3";
    char header[sizeof(magic)];
    struct stat st;

    (void)user_data;
    if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode) || (fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDWR ||
        pread(fd, header, sizeof(header), 0) != (ssize_t)sizeof(header))
        return 0;
    return memcmp(header, magic, sizeof(magic)) == 0 && !jobq__lock_fd_is_idle(fd) ? fd : 0;
}

static int find_sqlite_file(const void *user_data)
{
    (void)user_data;
    return jobq__process_each_fd(match_sqlite_file, NULL);
}

static bool detect_sqlite_file(jobq__buf *out)
{
    /* The store may be a SQLite file too, but this library keeps its own connections from children.
     * jobq__fork_inspect shows the search only the files that a child would inherit. */
    const int fd = jobq__fork_inspect(find_sqlite_file, NULL);
    char link[64], path[PATH_MAX] = "";

    if (!fd)
        return false;
    snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    jobq__buf_addf(out, "a SQLite connection is open (%s)",
                   readlink(link, path, sizeof(path) - 1) > 0 ? path : link);
    return true;
}

/* Whether descriptor `fd` of a subprocess is a pipe that this process also has open. A standard
 * stream that the subprocess has merely inherited does not count. */
static bool is_piped_to_us(const char *pid, int fd)
{
    char path[64];
    struct stat st;

    snprintf(path, sizeof(path), "/proc/%s/fd/%d", pid, fd);
    if (stat(path, &st) != 0 || !S_ISFIFO(st.st_mode))
        return false;
    if (is_same_file(&st, fd) || is_same_file(&st, STDERR_FILENO))
        return false; /* inherited from this process */
    return jobq__process_each_fd(is_same_file, &st) != 0;
}

/* A subprocess that answers requests over its standard input and output is a connection too. */
static bool detect_subprocess(jobq__buf *out)
{
    FILE *children = fopen("/proc/thread-self/children", "re");
    bool found = false;
    char pid[16];

    if (!children)
        return false;
    while (!found && fscanf(children, "%15s", pid) == 1)
        found = is_piped_to_us(pid, STDIN_FILENO) && is_piped_to_us(pid, STDOUT_FILENO);
    fclose(children);
    if (found)
        jobq__buf_addf(out, "a subprocess connection is open (pipes to and from process %s)", pid);
    return found;
}

/* Whether `fd` is a listening socket that the application has opened. A socket without FD_CLOEXEC
 * may come from the process that started the worker. */
static int is_own_listener(void *user_data, int fd)
{
    int listens = 0;
    socklen_t size = sizeof(listens);

    (void)user_data;
    return getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &listens, &size) == 0 && listens &&
           (fcntl(fd, F_GETFD) & FD_CLOEXEC);
}

/* `client` names a database client that the PHP or Python binding has found connected, such as "PDO
 * pgsql", or is empty. Such a connection always counts.
 *
 * Other sockets count only with preload=auto, because many of their clients reconnect by
 * themselves. Even then they are ignored if the application also listens on a port, because a child
 * that loaded it again would find that port in use. */
static bool detect_socket(const jobq_worker *worker, const char *client, jobq__buf *out)
{
    jobq__buf addresses = {0};
    bool found;

    jobq__connections_list(worker, &addresses);
    found = client[0] || (addresses.n && worker->run_conf->s.preload == JOBQ__PRELOAD_AUTO &&
                          !jobq__process_each_fd(is_own_listener, NULL));
    if (found)
        jobq__buf_addf(out, "a %s connection is open (%s)", client[0] ? client : "network",
                       addresses.n ? jobq__buf_text(&addresses) : "address unknown");
    jobq__buf_free(&addresses);
    return found;
}

static bool detect_connection(const jobq_worker *worker, const char *client, jobq__buf *out)
{
    return detect_subprocess(out) || detect_socket(worker, client, out) || detect_sqlite_file(out);
}

/* ---- deciding whether to preload ------------------------------------------------------------- */

/* Reports an open connection: as a note with preload=auto, and as an error with preload=true. */
static int report_connection(const jobq_worker *worker, jobq__logger *logger,
                             const char *description)
{
    char option[JOBQ__OPTION_NAME_SIZE];

    if (worker->run_conf->s.preload == JOBQ__PRELOAD_AUTO) {
        jobq__logger_note(logger,
                          "Loading the application in each child, because %s. To load it only "
                          "once and save memory, connect on first use",
                          description);
        return 0;
    }
    return jobq__error_set(
        JOBQ_EUNSUPPORTED,
        "cannot start the worker: %s, and forked children cannot share it. Close it before the "
        "worker runs and connect in the handler or in a child.started listener, or set %s to "
        "false to load the application in each child",
        description, jobq__conf_format_name(worker->run_conf, "preload", option, sizeof(option)));
}

/* Whether to turn preloading off because of the platform, unless the user has asked for it. On
 * macOS, many system libraries crash in a forked process, and interpreters use them for things as
 * common as an HTTP request.
 *
 * An application that has pushed jobs while loading is still forked, because each child that loaded
 * it would push them again. */
static bool should_avoid_fork(const jobq_worker *worker)
{
    const bool is_interpreter = worker->callbacks.prepare_pool != NULL; /* set by PHP and Python */

    if (JOBQ__LINUX || !is_interpreter || jobq__has_pushed)
        return false;
    return worker->run_conf->s.preload == JOBQ__PRELOAD_AUTO ||
           !jobq__conf_is_set(worker->run_conf, preload);
}

/* Resolves the worker's setting `preload` to true or false. If this turns preloading off,
 * reason_out says why. */
int jobq__preflight_check(jobq_worker *worker, jobq__logger *logger, char *reason_out, size_t size)
{
    jobq__settings *settings = &worker->run_conf->s;
    char client[128] = "";
    jobq__buf reason = {0};
    bool is_connected;
    int rc = 0;

    /* The language binding writes the name of a connected database client, if any, to `client`. */
    if (worker->callbacks.prepare_pool)
        worker->callbacks.prepare_pool(worker->callbacks.user_data, client, sizeof(client));
    if (should_avoid_fork(worker)) {
        settings->preload = false;
        jobq__buf_adds(&reason, "forking it is safe only on Linux");
        jobq__logger_note(logger, "Loading the application in each child, because %s",
                          jobq__buf_text(&reason));
    }

    is_connected = settings->preload && settings->check_connections &&
                   detect_connection(worker, client, &reason);
    if (is_connected)
        rc = report_connection(worker, logger, jobq__buf_text(&reason));

    if (rc == 0)
        jobq__format(reason_out, size, "%s", jobq__buf_text(&reason));
    settings->preload = (int8_t)(settings->preload && !is_connected);
    jobq__buf_free(&reason);
    return rc;
}

/* ---- threads --------------------------------------------------------------------------------- */

static int is_other_running_thread(void *user_data, int thread)
{
    const char state = thread == jobq__os_thread_id() ? '\0' : jobq__process_state(thread);

    (void)user_data;
    return state == 'R' || state == 'D'; /* running, or in uninterruptible I/O */
}

/* Waits briefly until all other threads are blocked. A running thread may hold a lock of the C
 * library, which would stay locked forever in a forked child. */
void jobq__preflight_wait_for_threads(void)
{
    const int64_t deadline_ms = jobq__clock_mono_ms() + THREAD_WAIT_MS;
    const struct timespec pause = {.tv_nsec = 200000};
    int idle_passes = 0;

    /* Two passes, because a thread can wake one that the first pass has already visited. */
    while (idle_passes < 2 && jobq__clock_mono_ms() < deadline_ms) {
        idle_passes++;
        if (jobq__process_each_thread(is_other_running_thread, NULL)) {
            idle_passes = 0;
            nanosleep(&pause, NULL);
        }
    }
}

/* ---- warnings -------------------------------------------------------------------------------- */

void jobq__preflight_warn(const jobq_worker *worker, jobq__logger *logger)
{
    jobq__buf addresses = {0};
    char buffer[64];
    const char *option =
        jobq__conf_format_name(worker->run_conf, "preload", buffer, sizeof(buffer));
    const int threads = jobq__process_thread_count();

    if (!worker->run_conf->s.preload)
        return;
    if (threads > 1)
        jobq__logger_warning(
            logger,
            "the application has started %d thread%s, which forked children do not have. If jobs "
            "depend on them or use the same locks, set %s to false",
            threads - 1, jobq__plural(threads - 1), option);
    if (worker->run_conf->s.check_connections)
        jobq__connections_list(worker, &addresses);
    if (addresses.n)
        jobq__logger_warning(
            logger,
            "connections opened before the fork are closed in each child: %s. If a client does not "
            "reconnect by itself, connect in a child.started listener or set %s to false",
            jobq__buf_text(&addresses), option);
    jobq__buf_free(&addresses);
}
