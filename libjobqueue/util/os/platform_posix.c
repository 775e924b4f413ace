/* SPDX-License-Identifier: MIT
 *
 * Implements platform.h and process.h on systems other than Linux. Where POSIX lacks a feature, the
 * function polls, fails with ENOTSUP or does nothing. The headers say which.
 */
#include "util/os/platform.h"

#if !JOBQ__LINUX

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#if defined(__APPLE__) || defined(__FreeBSD__)
#include <sys/mount.h>
#include <sys/param.h>
#include <sys/sysctl.h>
#endif
#ifdef __APPLE__
#include <mach-o/dyld.h>
#endif

#include "util/os/process.h"

enum { MAX_SCANNED_FDS = 65536 };
enum { FIRST_POLL_US = 50, MAX_POLL_US = 10000, PARENT_POLL_US = 50000 };

static int unsupported(void)
{
    errno = ENOTSUP;
    return -1;
}

/* util/clock.h is not used, because tests freeze it. */
static int64_t now_ms(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* Sleeps for less than a second. Returns false if a signal handler ran. */
static bool sleep_us(long us)
{
    return nanosleep(&(struct timespec){.tv_nsec = us * 1000}, NULL) == 0;
}

/* ---- descriptors ----------------------------------------------------------------------------- */

/* Makes `fd` close-on-exec, adds the status flags, and returns it. An `fd` of -1 is passed
 * through. */
static int set_flags(int fd, int status_flags)
{
    if (fd >= 0) {
        fcntl(fd, F_SETFD, FD_CLOEXEC);
        fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | status_flags);
    }
    return fd;
}

static unsigned fd_limit(void)
{
    const long limit = sysconf(_SC_OPEN_MAX);

    return limit > 0 && limit < MAX_SCANNED_FDS ? (unsigned)limit : MAX_SCANNED_FDS;
}

int jobq__os_pipe(int fds_out[2])
{
    if (pipe(fds_out) != 0)
        return -1;
    set_flags(fds_out[0], O_NONBLOCK);
    set_flags(fds_out[1], O_NONBLOCK);
    return 0;
}

int jobq__os_socket(int family, int type)
{
    return set_flags(socket(family, type, 0), O_NONBLOCK);
}

int jobq__os_socket_pair(int fds_out[2])
{
    if (socketpair(AF_UNIX, SOCK_STREAM, 0, fds_out) != 0)
        return -1;
    set_flags(fds_out[0], 0);
    set_flags(fds_out[1], 0);
    return 0;
}

int jobq__os_replace_fd(int from, int to)
{
    return set_flags(dup2(from, to), 0);
}

void jobq__os_close_range(unsigned first, unsigned last)
{
    const unsigned limit = fd_limit();

    for (unsigned fd = first; fd <= last && fd < limit; fd++)
        close((int)fd);
}

int jobq__os_poll_us(struct pollfd *fds, nfds_t n, int64_t timeout_us)
{
    const int64_t ms = timeout_us > 0 ? (timeout_us - 1) / 1000 + 1 : 0;

    return poll(fds, n, ms < INT_MAX ? (int)ms : INT_MAX);
}

/* ---- files ----------------------------------------------------------------------------------- */

int jobq__os_anonymous_file(void)
{
    const char *directory = getenv("TMPDIR");
    char path[PATH_MAX];
    int fd;

    snprintf(path, sizeof(path), "%s/jobqueue-XXXXXX",
             directory && *directory ? directory : "/tmp");
    fd = mkstemp(path);
    if (fd >= 0)
        unlink(path);
    return set_flags(fd, 0);
}

int jobq__os_sync_data(int fd)
{
#ifdef F_FULLFSYNC
    /* On macOS, fsync() leaves the data in the drive's cache. Some file systems offer no more. */
    if (fcntl(fd, F_FULLFSYNC) == 0)
        return 0;
#endif
    return fsync(fd);
}

int jobq__os_allocate(int fd, int64_t size)
{
    (void)fd;
    (void)size;
    return unsupported();
}

int jobq__os_file_system_type(const char *path, uint32_t *type_out)
{
#if defined(__APPLE__) || defined(__FreeBSD__)
    enum { NFS_MAGIC = 0x6969, SMB_MAGIC = 0x517b };
    struct statfs fs;

    if (statfs(path, &fs) != 0)
        return -1;
    if (strcmp(fs.f_fstypename, "nfs") == 0)
        *type_out = NFS_MAGIC;
    else if (strcmp(fs.f_fstypename, "smbfs") == 0)
        *type_out = SMB_MAGIC;
    else
        *type_out = 0;
    return 0;
#else
    struct stat st;

    *type_out = 0;
    return stat(path, &st);
#endif
}

/* ---- time and randomness --------------------------------------------------------------------- */

void jobq__os_boot_id(char out[37])
{
#if defined(__APPLE__)
    size_t size = 37;

    if (sysctlbyname("kern.bootsessionuuid", out, &size, NULL, 0) == 0)
        return;
#elif defined(__FreeBSD__)
    uint16_t id[8];
    size_t size = sizeof(id);

    if (sysctlbyname("kern.boot_id", id, &size, NULL, 0) == 0) {
        snprintf(out, 37, "%04x%04x-%04x-%04x-%04x-%04x%04x%04x", id[0], id[1], id[2], id[3], id[4],
                 id[5], id[6], id[7]);
        return;
    }
#endif
    out[0] = '\0';
}

ssize_t jobq__os_random(void *p, size_t n)
{
    return getentropy(p, n) == 0 ? (ssize_t)n : -1;
}

/* The compare-and-swap keeps it from overwriting a time that jobq__os_timer_set has just stored. */
static void *run_timer(void *argument)
{
    jobq__os_timer *timer = argument;

    while (!atomic_load(&timer->stopping)) {
        const int64_t now = now_ms();
        int64_t due = atomic_load(&timer->due_ms);
        const int64_t repeat_ms = atomic_load(&timer->repeat_ms);
        const int64_t next = repeat_ms ? now + repeat_ms : INT64_MAX;

        if (due <= now && atomic_compare_exchange_strong(&timer->due_ms, &due, next))
            pthread_kill(timer->target, timer->signal_number);
        sleep_us(MAX_POLL_US);
    }
    return NULL;
}

bool jobq__os_timer_create(jobq__os_timer *timer, int signal_number)
{
    timer->target = pthread_self();
    timer->owner = getpid();
    timer->signal_number = signal_number;
    atomic_store(&timer->due_ms, INT64_MAX);
    atomic_store(&timer->stopping, false);
    return jobq__thread_start(&timer->helper, run_timer, timer) == 0;
}

void jobq__os_timer_set(jobq__os_timer *timer, int64_t delay_ms, int64_t repeat_ms)
{
    atomic_store(&timer->repeat_ms, repeat_ms);
    atomic_store(&timer->due_ms, delay_ms < 0 ? INT64_MAX : now_ms() + delay_ms);
}

void jobq__os_timer_delete(jobq__os_timer *timer)
{
    atomic_store(&timer->stopping, true);
    if (timer->owner == getpid()) /* a forked child has no helper */
        pthread_join(timer->helper, NULL);
}

/* ---- signals and waiting --------------------------------------------------------------------- */

int jobq__os_signal_fd(const sigset_t *set)
{
    (void)set;
    return unsupported();
}

int jobq__os_signal_wait(const sigset_t *set, int64_t timeout_ms)
{
    const int64_t until_ms = now_ms() + timeout_ms;
    sigset_t pending;
    int received;

    for (;;) {
        sigpending(&pending);
        for (int number = 1; number < NSIG; number++)
            if (sigismember(set, number) == 1 && sigismember(&pending, number) == 1 &&
                sigwait(set, &received) == 0)
                return received;
        if (now_ms() >= until_ms)
            break;
        sleep_us(MAX_POLL_US);
    }
    errno = EAGAIN;
    return -1;
}

void jobq__os_word_wait(_Atomic uint32_t *word, uint32_t seen, int64_t timeout_ms)
{
    const int64_t until_ms = timeout_ms < 0 ? INT64_MAX : now_ms() + timeout_ms;
    long us = FIRST_POLL_US;

    while (atomic_load(word) == seen && now_ms() < until_ms && sleep_us(us))
        us = 2 * us < MAX_POLL_US ? 2 * us : MAX_POLL_US;
}

void jobq__os_word_wake(_Atomic uint32_t *word)
{
    (void)word; /* the waiter polls */
}

/* ---- processes ------------------------------------------------------------------------------- */

static pid_t watched_parent;

static void *watch_parent(void *argument)
{
    (void)argument;
    while (getppid() == watched_parent)
        sleep_us(PARENT_POLL_US);
    kill(getpgrp() == getpid() ? 0 : getpid(), SIGKILL); /* 0 means the group */
    return NULL;
}

/* Keeps this library loaded, by opening a handle that is never closed. PHP unloads its extensions
 * before it exits, which would crash the thread that runs watch_parent. */
__attribute__((constructor)) static void prevent_unloading(void)
{
    Dl_info library;

    if (dladdr(&watched_parent, &library))
        dlopen(library.dli_fname, RTLD_LAZY | RTLD_LOCAL | RTLD_NOLOAD);
}

/* Without the helper, an orphan could run a job at the same time as its retry. The process
 * is therefore killed at once if the helper cannot be started. */
void jobq__os_kill_on_parent_exit(void)
{
    pthread_t helper;

    watched_parent = getppid();
    if (jobq__thread_start(&helper, watch_parent, NULL) == 0)
        pthread_detach(helper);
    else
        raise(SIGKILL);
}

int jobq__os_readable_or_exit_fd(int fd, pid_t pid)
{
    (void)fd, (void)pid;
    return unsupported();
}

int jobq__os_thread_id(void)
{
    return 0;
}

/* The resident size right after the fork. Growth beyond it is the estimate of private memory. */
static int64_t inherited_kb;

static void record_inherited_size(void)
{
    inherited_kb = jobq__os_resident_kb();
}

__attribute__((constructor)) static void install_fork_handler(void)
{
    pthread_atfork(NULL, NULL, record_inherited_size);
}

int64_t jobq__os_private_kb(void)
{
    return jobq__os_resident_kb() - inherited_kb;
}

int64_t jobq__os_resident_kb(void)
{
    struct rusage usage = {0};

    getrusage(RUSAGE_SELF, &usage);
#ifdef __APPLE__
    return usage.ru_maxrss / 1024; /* macOS counts bytes */
#else
    return usage.ru_maxrss;
#endif
}

int64_t jobq__os_resident_kb_of(pid_t pid)
{
    (void)pid;
    return 0;
}

/* ---- process.h ------------------------------------------------------------------------------- */

int jobq__process_each_fd(jobq__process_visitor visit, void *user_data)
{
    const int limit = (int)fd_limit();
    int rc = 0;

    for (int fd = 0; fd < limit && rc == 0; fd++)
        if (fcntl(fd, F_GETFD) >= 0)
            rc = visit(user_data, fd);
    return rc;
}

int jobq__process_each_thread(jobq__process_visitor visit, void *user_data)
{
    (void)visit, (void)user_data;
    return 0;
}

int jobq__process_thread_count(void)
{
    return 0;
}

char jobq__process_state(int id)
{
    siginfo_t info = {0};

    if (id <= 0 || (kill(id, 0) != 0 && errno == ESRCH))
        return '\0';
    if (waitid(P_PID, (id_t)id, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid)
        return 'Z';
    return 'S';
}

void jobq__process_unshare_file_positions(void)
{
}

char *jobq__process_title(size_t *size_out)
{
    *size_out = 0;
    return NULL;
}

const char *jobq__process_executable(char *path, size_t size)
{
#if defined(__APPLE__)
    uint32_t capacity = (uint32_t)size;

    return _NSGetExecutablePath(path, &capacity) == 0 ? path : "";
#elif defined(__FreeBSD__)
    const int name[] = {CTL_KERN, KERN_PROC, KERN_PROC_PATHNAME, -1};

    return sysctl(name, 4, path, &size, NULL, 0) == 0 ? path : "";
#else
    const ssize_t n = readlink("/proc/self/exe", path, size - 1);

    path[n > 0 ? n : 0] = '\0';
    return path;
#endif
}

#endif
