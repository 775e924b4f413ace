/* SPDX-License-Identifier: MIT
 *
 * A released descriptor stays open in a list of idle ones, until it is reused or its file has no
 * locks.
 */
#include "util/os/lock_fd.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/os/fd.h"
#include "util/os/platform.h"

typedef struct idle_fd {
    struct idle_fd *next;
    jobq__fd_identity file; /* detects that the application closed and reused the number */
    int fd, access_mode;
} idle_fd;

static pthread_mutex_t idle_mutex = PTHREAD_MUTEX_INITIALIZER;
static idle_fd *idle_list;

int jobq__lock_fd_set(int fd, int type, off_t start, off_t length)
{
    struct flock lock = {
        .l_type = (short)type, .l_whence = SEEK_SET, .l_start = start, .l_len = length};

    return fcntl(fd, F_OFD_SETLK, &lock);
}

int jobq__lock_fd_test(int fd, off_t start, off_t length)
{
    struct flock lock = {
        .l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = start, .l_len = length};

    return fcntl(fd, F_OFD_GETLK, &lock) == 0 ? lock.l_type : -1;
}

static void remove_entry(idle_fd **link)
{
    idle_fd *entry = *link;

    *link = entry->next;
    jobq__free(entry);
}

/* A child must not share open file descriptions, and hence locks, with its parent. It has no POSIX
 * locks yet, so closing is safe. */
static void close_all_in_child(void)
{
    while (idle_list) {
        if (jobq__fd_is(idle_list->fd, &idle_list->file))
            close(idle_list->fd);
        remove_entry(&idle_list);
    }
}

void jobq__lock_fd_init(void)
{
    pthread_atfork(NULL, NULL, close_all_in_child);
}

static int take_idle_fd(const char *path, int access_mode)
{
    struct stat st;
    int fd = -1;

    if (stat(path, &st) != 0)
        return -1;
    pthread_mutex_lock(&idle_mutex);
    for (idle_fd **link = &idle_list; *link; link = &(*link)->next) {
        const idle_fd *entry = *link;

        if (entry->file.device == (uint64_t)st.st_dev && entry->file.inode == st.st_ino &&
            entry->access_mode == access_mode && jobq__fd_is(entry->fd, &entry->file)) {
            fd = entry->fd;
            remove_entry(link);
            break;
        }
    }
    pthread_mutex_unlock(&idle_mutex);
    return fd;
}

/* Opens /dev/null in place of a closed stdin, stdout or stderr (open() takes the lowest free
 * number). A database could otherwise get the number 2, and error messages would overwrite it. */
static bool occupy_standard_fds(void)
{
    for (int fd = 0; fd <= STDERR_FILENO; fd++)
        if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", O_RDONLY) < 0)
            return false;
    return true;
}

int jobq__lock_fd_open(const char *path, int flags, mode_t mode)
{
    const int fd = take_idle_fd(path, flags & O_ACCMODE);

    if (fd >= 0)
        return fd;
    if (!occupy_standard_fds())
        return -1;
    return open(path, flags | O_CLOEXEC, mode);
}

/* Closes the descriptor only if the file has no locks, because close() would release the POSIX
 * locks of other code in this process. Taking a write lock on the whole file (start 0, length 0)
 * checks that, and also keeps other threads from locking the file before close(). A read-only
 * descriptor cannot take a write lock, so it only tests for locks. */
static bool try_close(int fd, int access_mode)
{
    const bool is_locked = access_mode == O_RDONLY ? jobq__lock_fd_test(fd, 0, 0) != F_UNLCK
                                                   : jobq__lock_fd_set(fd, F_WRLCK, 0, 0) != 0;

    if (is_locked)
        return false;
    close(fd);
    return true;
}

void jobq__lock_fd_release(int fd)
{
    const int access_mode = fcntl(fd, F_GETFL) & O_ACCMODE;
    idle_fd *entry = NULL;

    jobq__lock_fd_set(fd, F_UNLCK, 0, 0);
    pthread_mutex_lock(&idle_mutex);
    /* Close the idle descriptors whose file is no longer locked. */
    for (idle_fd **link = &idle_list; *link;) {
        const idle_fd *idle = *link;
        /* If `fd` has the number of an idle descriptor, that one must have been closed. */
        const bool was_closed_by_application =
            idle->fd == fd || !jobq__fd_is(idle->fd, &idle->file);

        if (was_closed_by_application || try_close(idle->fd, idle->access_mode))
            remove_entry(link);
        else
            link = &(*link)->next;
    }
    if (!try_close(fd, access_mode))
        entry = jobq__alloc(sizeof(*entry)); /* if this fails, leaking is safer than closing */
    if (entry) {
        *entry = (idle_fd){.next = idle_list, .fd = fd, .access_mode = access_mode};
        jobq__fd_identify(fd, &entry->file);
        idle_list = entry;
    }
    pthread_mutex_unlock(&idle_mutex);
}

bool jobq__lock_fd_is_idle(int fd)
{
    bool found = false;

    pthread_mutex_lock(&idle_mutex);
    for (const idle_fd *entry = idle_list; entry && !found; entry = entry->next)
        found = entry->fd == fd;
    pthread_mutex_unlock(&idle_mutex);
    return found;
}
