/* SPDX-License-Identifier: MIT
 *
 * Each detect_* function returns whether it has found a connection. If so, it appends a description
 * to `out`.
 */
#include "worker/master/open_connections.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "util/os/fork.h"
#include "util/os/lock_fd.h"
#include "util/os/platform.h"
#include "util/os/process.h"
#include "worker/common/connections.h"

/* Whether `fd` is the file that user_data (a struct stat) describes. An "idle" descriptor never
 * matches. This library keeps such a descriptor open only because closing it would release the
 * process's locks on the file, and forked children close it. */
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
    /* The job store may be a SQLite file too, but this library closes its own connections before a
     * fork. jobq__fork_inspect does the same before the search, so that they are not found. */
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
    /* For example, its stdout is inherited if it is the stdout or stderr of this process. */
    if (is_same_file(&st, fd) || is_same_file(&st, STDERR_FILENO))
        return false;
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

bool jobq__open_connection_find(const jobq_worker *worker, const char *client, jobq__buf *out)
{
    return detect_subprocess(out) || detect_socket(worker, client, out) || detect_sqlite_file(out);
}
