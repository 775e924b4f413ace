/* SPDX-License-Identifier: MIT
 *
 * Preloaded into the workloads of run.py. It counts their I/O, and makes their work independent of
 * timing:
 *
 * - The clocks stand still, so no periodic task becomes due.
 * - The dispatcher and the child take turns. Each runs until it has nothing to do, so the batches
 *   have the same size in every run.
 * - The first read after a request waits for the reply, so it never has to be repeated.
 *
 * A workload marks the start and the end of each measurement by calling getloadavg(), which PHP and
 * Python both provide and the library does not use.
 */
#include <dlfcn.h>
#include <errno.h>
#include <linux/futex.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

/* The C library's version of a function that this file replaces. */
#define NEXT(name)                                      \
    ({                                                  \
        static __typeof__(name) *next;                  \
        next ? next : (next = dlsym(RTLD_NEXT, #name)); \
    })

enum { REPLY_TIMEOUT_MS = 10000, WAL_FRAME_HEADER_SIZE = 24 };

static struct {
    pthread_mutex_t turn;
    long marks, round_trips, wal_pages, commits;
} * shared; /* by all processes of the workload */

static bool is_forked; /* true in the dispatcher and the child */
static long marks_seen;
static int request_fd = -1;

/* ---- measurements ---------------------------------------------------------------------------- */

static bool is_measuring(void)
{
    return shared->marks % 2 == 1;
}

static void dump_instructions(const char *role)
{
    char label[64];

    marks_seen = shared->marks;
    snprintf(label, sizeof(label), "%s %ld", role, marks_seen);
    CALLGRIND_DUMP_STATS_AT(label);
    CALLGRIND_START_INSTRUMENTATION;
}

/* Sends the counters to run.py, and waits until it has read those of the server. */
int getloadavg(double averages[], int count)
{
    const struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = "marks"};
    const int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    char byte;

    shared->marks++;
    dump_instructions("caller");
    if (connect(fd, (const struct sockaddr *)&address, sizeof(address)) < 0)
        abort();
    dprintf(fd, "%ld %ld %ld\n", shared->round_trips, shared->wal_pages, shared->commits);
    while (read(fd, &byte, 1) < 0 && errno == EINTR)
        ;
    close(fd);
    memset(averages, 0, count * sizeof(*averages));
    CALLGRIND_ZERO_STATS;
    return count;
}

ssize_t send(int fd, const void *data, size_t size, int flags)
{
    request_fd = fd;
    return NEXT(send)(fd, data, size, flags);
}

ssize_t recv(int fd, void *data, size_t size, int flags)
{
    if (fd == request_fd && is_measuring()) {
        shared->round_trips++;
        NEXT(poll)(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, REPLY_TIMEOUT_MS);
    }
    request_fd = -1;
    return NEXT(recv)(fd, data, size, flags);
}

/* SQLite writes a header before each page in its WAL. Bytes 4 to 7 are zero except in a commit. */
ssize_t pwrite64(int fd, const void *data, size_t size, off64_t offset)
{
    if (size == WAL_FRAME_HEADER_SIZE) {
        shared->wal_pages++;
        shared->commits += memcmp((const char *)data + 4, "\0\0\0\0", 4) != 0;
    }
    return NEXT(pwrite64)(fd, data, size, offset);
}

/* ---- taking turns ---------------------------------------------------------------------------- */

static void take_turn(void)
{
    if (pthread_mutex_lock(&shared->turn) == EOWNERDEAD)
        pthread_mutex_consistent(&shared->turn);
}

static bool is_socket(int fd)
{
    struct stat status;

    return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode);
}

/* The dispatcher waits here for the child. It keeps its turn while it waits for the store. */
int poll(struct pollfd *fds, nfds_t count, int timeout_ms)
{
    int result;

    if (!is_forked || timeout_ms == 0 || (count == 1 && is_socket(fds[0].fd)))
        return NEXT(poll)(fds, count, timeout_ms);
    if (is_measuring())
        timeout_ms = -1;
    pthread_mutex_unlock(&shared->turn);
    result = NEXT(poll)(fds, count, timeout_ms);
    take_turn();
    if (marks_seen != shared->marks)
        dump_instructions("dispatcher");
    return result;
}

/* The child waits here for the dispatcher. */
long syscall(long number, ...)
{
    long args[6], result;
    bool waits;
    va_list list;

    va_start(list, number);
    for (int i = 0; i < 6; i++)
        args[i] = va_arg(list, long);
    va_end(list);
    waits = is_forked && number == SYS_futex && (int)args[1] == FUTEX_WAIT;
    if (waits)
        pthread_mutex_unlock(&shared->turn);
    result = NEXT(syscall)(number, args[0], args[1], args[2], args[3], args[4], args[5]);
    if (waits)
        take_turn();
    return result;
}

static void after_fork(void)
{
    is_forked = true;
    take_turn();
    marks_seen = shared->marks;
}

/* ---- clocks and setup ------------------------------------------------------------------------ */

static struct timespec frozen_at[CLOCK_BOOTTIME + 1];

int clock_gettime(clockid_t clock, struct timespec *out)
{
    if (!shared || clock < 0 || clock > CLOCK_BOOTTIME)
        return NEXT(clock_gettime)(clock, out);
    *out = frozen_at[clock];
    return 0;
}

__attribute__((constructor)) static void set_up(void)
{
    pthread_mutexattr_t attributes;

    for (clockid_t clock = 0; clock <= CLOCK_BOOTTIME; clock++)
        NEXT(clock_gettime)(clock, &frozen_at[clock]);
    shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED)
        abort();
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
    pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST); /* exiting ends a turn */
    pthread_mutex_init(&shared->turn, &attributes);
    pthread_atfork(NULL, NULL, after_fork);
}
