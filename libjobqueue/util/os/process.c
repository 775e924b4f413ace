/* SPDX-License-Identifier: MIT
 *
 * Reads the process's descriptors, threads and title from /proc/self. For other systems,
 * platform_posix.c has the functions that need /proc.
 */
#include "util/os/process.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/os/platform.h"

#if JOBQ__LINUX

/* Calls `visit` with each numeric name in a directory, until it returns something other than 0, and
 * returns that. With `lists_fds`, the descriptor that reads the directory is left out. */
static int each_entry(const char *path, bool lists_fds, jobq__process_visitor visit,
                      void *user_data)
{
    DIR *directory = opendir(path);
    const struct dirent *entry;
    int rc = 0;

    if (!directory)
        return 0;
    while (rc == 0 && (entry = readdir(directory))) {
        const int id = (int)strtol(entry->d_name, NULL, 10);
        const bool is_number = entry->d_name[0] >= '0' && entry->d_name[0] <= '9';
        const bool is_own_fd = lists_fds && id == dirfd(directory);

        if (is_number && !is_own_fd)
            rc = visit(user_data, id);
    }
    closedir(directory);
    return rc;
}

int jobq__process_each_fd(jobq__process_visitor visit, void *user_data)
{
    return each_entry("/proc/self/fd", /* lists_fds */ true, visit, user_data);
}

int jobq__process_each_thread(jobq__process_visitor visit, void *user_data)
{
    return each_entry("/proc/self/task", /* lists_fds */ false, visit, user_data);
}

static int count_entry(void *user_data, int id)
{
    (void)id;
    ++*(int *)user_data;
    return 0;
}

int jobq__process_thread_count(void)
{
    int count = 0;

    jobq__process_each_thread(count_entry, &count);
    return count;
}

/* The path is valid for the id of a process and of a thread. */
char jobq__process_state(int id)
{
    char path[64], status[256]; /* "ID (NAME) STATE ..." */
    const char *name_end;

    snprintf(path, sizeof(path), "/proc/%d/task/%d/stat", id, id);
    jobq__read_file(path, status, sizeof(status));
    name_end = strrchr(status, ')');
    return name_end && name_end[1] ? name_end[2] : '\0';
}

static int reopen_if_read_only(void *user_data, int fd)
{
    struct stat st;
    char path[64];
    int copy;

    (void)user_data;
    if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode) || (fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDONLY)
        return 0;
    snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    copy = open(path, O_RDONLY | O_CLOEXEC);
    if (copy < 0)
        return 0;
    if (lseek(copy, lseek(fd, 0, SEEK_CUR), SEEK_SET) >= 0)
        dup3(copy, fd, (fcntl(fd, F_GETFD) & FD_CLOEXEC) ? O_CLOEXEC : 0);
    close(copy);
    return 0;
}

void jobq__process_unshare_file_positions(void)
{
    jobq__process_each_fd(reopen_if_read_only, NULL);
}

char *jobq__process_title(size_t *size_out)
{
    enum { FIELD_COMM = 2, FIELD_ARG_START = 48 }; /* see proc(5); arg_end follows arg_start */
    char line[2048], *p;
    uintptr_t start;

    *size_out = 0;
    jobq__read_file("/proc/self/stat", line, sizeof(line));
    p = strrchr(line, ')'); /* the end of FIELD_COMM, the name, which may contain spaces */
    for (int field = FIELD_COMM; p && field < FIELD_ARG_START; field++)
        p = strchr(p + 1, ' ');
    start = p ? strtoul(p, &p, 10) : 0;
    if (start)
        *size_out = strtoul(p, NULL, 10) - start;
    return (char *)start; /* NOLINT(performance-no-int-to-ptr) */
}

const char *jobq__process_executable(char *path, size_t size)
{
    static const char link[] = "/proc/self/exe";
    const ssize_t n = readlink(link, path, size - 1);

    if (n <= 0)
        return link;
    path[n] = '\0';
    return access(path, X_OK) == 0 ? path : link;
}

#endif

int jobq__thread_start(pthread_t *thread_out, void *(*run)(void *), void *argument)
{
    sigset_t all, previous;
    int error;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &previous);
    error = pthread_create(thread_out, NULL, run, argument);
    pthread_sigmask(SIG_SETMASK, &previous, NULL);
    return error;
}

pid_t jobq__process_exited_child(void)
{
    siginfo_t info = {0};

    return waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0 ? info.si_pid : 0;
}
