/* SPDX-License-Identifier: MIT
 *
 * Executes the worker's command line again, for two purposes:
 *
 * - A supervisor starts a whole new worker (jobq__spawn_worker).
 * - With preload=false, each child of a pool loads the application itself. exec discards the pool's
 *   shared memory (ipc/shm.h), so the master process first moves that memory into a file
 *   (jobq__spawn_prepare). A forked child executes the command (jobq__spawn_exec), and the new
 *   program maps the inherited file (jobq__spawn_attach).
 *
 * The file contains a one-page header, the control block (the pool's common state), one slot (state
 * and ring buffers) per child, the buffers for large job bodies, and those for large results.
 */
#include "worker/common/spawn.h"

#include <errno.h>
#include <fcntl.h>
#include <jobqueue/version.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/error.h"
#include "util/launch.h"
#include "util/platform.h"
#include "worker/common/signals.h"

enum { EXIT_CANNOT_EXECUTE = 127 }; /* as in a shell */

/* Changes to the directory. Already being in it also counts as success, because a service manager
 * or sudo may start a worker in a directory that its user is not allowed to enter. */
static bool enter_directory(const char *directory)
{
    char current[PATH_MAX];

    return chdir(directory) == 0 ||
           (errno == EACCES && getcwd(current, sizeof(current)) && strcmp(current, directory) == 0);
}

/* ---- a new worker ---------------------------------------------------------------------------- */

/* Closes all descriptors except the standard streams, the two given ones, and those that this
 * process was started with. The latter are tracked only below JOBQ__LAUNCH_FD_LIMIT. */
static void close_other_fds(int keep, int keep_too)
{
    int last = keep > keep_too ? keep : keep_too;

    last = last > JOBQ__LAUNCH_FD_LIMIT ? last : JOBQ__LAUNCH_FD_LIMIT;
    for (int fd = STDERR_FILENO + 1; fd <= last; fd++)
        if (fd != keep && fd != keep_too && !jobq__launch_inherited(fd))
            close(fd);
    jobq__os_close_range((unsigned)last + 1, ~0U);
}

/* In its own process group, the new worker gets a terminal's signals only once, from its parent.
 * As a background group it must not read from the terminal. */
static void leave_terminal(void)
{
    const int null = isatty(STDIN_FILENO) == 1 ? open("/dev/null", O_RDONLY) : -1;

    setpgid(0, 0);
    if (null >= 0)
        dup2(null, STDIN_FILENO);
}

typedef struct {
    const char *directory, *program;
    char **arguments, **environment;
    pid_t parent;
    int fd;        /* stays open in the new worker */
    int errors[2]; /* carries errno to the parent; a successful exec closes it */
} launch_params;

/* Runs after a fork of a process that may have threads, so it allocates nothing. */
static _Noreturn void execute(const launch_params *launch)
{
    leave_terminal();
    close_other_fds(launch->fd, launch->errors[1]);
    fcntl(launch->fd, F_SETFD, 0);
    if (JOBQ__LINUX) /* elsewhere this uses a thread, which would not survive exec */
        jobq__os_kill_on_parent_exit();
    jobq__signals_reset_for_exec();
    environ = launch->environment;
    if (getppid() == launch->parent && enter_directory(launch->directory))
        execvp(launch->program, launch->arguments);

    if (write(launch->errors[1], &errno, sizeof(errno)) < 0)
        _exit(1);
    _exit(EXIT_CANNOT_EXECUTE);
}

/* Returns the pid once the exec has succeeded, or -1 with errno set. */
static pid_t fork_and_execute(launch_params *launch)
{
    sigset_t all, before;
    int error = 0;
    pid_t pid;

    if (jobq__os_socket_pair(launch->errors) != 0)
        return -1;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pid = fork();
    if (pid == 0)
        execute(launch);
    error = pid < 0 ? errno : 0;
    close(launch->errors[1]);
    if (pid > 0 && read(launch->errors[0], &error, sizeof(error)) > 0)
        waitpid(pid, NULL, 0);
    close(launch->errors[0]);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    errno = error;
    return error ? -1 : pid;
}

pid_t jobq__spawn_worker(const char *directory, char *variable, int fd)
{
    launch_params launch = {.directory = directory,
                            .environment = jobq__launch_environment(variable),
                            .fd = fd,
                            .parent = getpid()};
    pid_t pid = -1;

    launch.arguments = jobq__launch_command(&launch.program);
    if (!launch.arguments || !launch.environment) {
        jobq__error_set(JOBQ_EIO, "the command line of this process is not known");
    } else {
        pid = fork_and_execute(&launch);
        if (pid < 0)
            jobq__error_set(JOBQ_EIO, "cannot execute %s in %s: %s", launch.program, directory,
                            strerror(errno));
    }
    jobq__free(launch.arguments);
    jobq__free(launch.environment);
    return pid;
}

/* ---- a child (preload=false) ----------------------------------------------------------------- */

/* The value of this environment variable is the following numbers, separated by spaces. The pid
 * distinguishes the child from programs that the application starts while it loads, which inherit
 * the variable. */
static const char child_variable[] = "JOBQUEUE_CHILD";
enum { FIELD_PID, FIELD_MEMORY_FD, FIELD_SLOT, FIELD_WAKE_READ_FD, FIELD_WAKE_WRITE_FD, FIELDS };

typedef struct {
    int version; /* must stay first, so that a child with an upgraded library can read it */
    pid_t master_pid;
    uint32_t slot_count;
    jobq__shared shared; /* only its sizes and descriptors are valid after exec */
} file_header;

/* Maps the next `size` bytes of the file, replacing the mapping at `address` unless it is NULL. */
static void *map_next(int fd, off_t *offset, void *address, size_t size)
{
    void *mapped = mmap(address, size, PROT_READ | PROT_WRITE,
                        MAP_SHARED | MAP_NORESERVE | (address ? MAP_FIXED : 0), fd, *offset);

    *offset += (off_t)size;
    return mapped == MAP_FAILED ? NULL : mapped;
}

/* Maps the parts of the file after the header and points `shared` at them. A pointer that is
 * already set keeps its address. Returns the size that the file must have, or -1. */
static off_t map_file(int fd, jobq__shared *shared, uint32_t slots)
{
    off_t offset = sysconf(_SC_PAGESIZE);

    shared->control_block = map_next(fd, &offset, shared->control_block, shared->size);
    shared->body_buffers =
        map_next(fd, &offset, shared->body_buffers, shared->body_buffer_size * slots);
    shared->result_buffers =
        map_next(fd, &offset, shared->result_buffers, shared->result_buffer_size * slots);
    if (!shared->control_block || !shared->body_buffers || !shared->result_buffers)
        return -1;
    shared->slots = (char *)shared->control_block + shared->size - shared->slot_size * slots;
    return offset;
}

/* The descriptor is above 2, because children replace their standard streams. */
static int create_memory_file(void)
{
    const int fd = jobq__os_anonymous_file();
    const int copy = fd < 0 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);

    if (fd >= 0)
        close(fd);
    return copy;
}

/* Copies the control block and the start of each slot. The slots' ring buffers are still empty, and
 * writing them would allocate memory for children that may never exist. */
static bool copy_to_file(int fd, const jobq__shared *shared)
{
    const off_t start = sysconf(_SC_PAGESIZE);
    const char *base = (const char *)shared->control_block;
    bool ok = pwrite(fd, base, sizeof(jobq__control_block), start) ==
              (ssize_t)sizeof(jobq__control_block);

    for (uint32_t i = 0; ok && i < shared->control_block->slot_count; i++) {
        const char *slot = jobq__slot_base(jobq__slot_at(shared, i));

        ok = pwrite(fd, slot, sizeof(jobq__slot), start + (slot - base)) ==
             (ssize_t)sizeof(jobq__slot);
    }
    return ok;
}

/* Writes the header and the shared memory to the file, and maps the file in place of that
 * memory. */
static bool move_to_file(int fd, file_header *header)
{
    off_t size;

    if (pwrite(fd, header, sizeof(*header), 0) != (ssize_t)sizeof(*header))
        return false;
    if (!copy_to_file(fd, &header->shared))
        return false;
    size = map_file(fd, &header->shared, header->slot_count);
    return size > 0 && ftruncate(fd, size) == 0;
}

int jobq__spawn_prepare(const jobq_worker *worker)
{
    const jobq__shared *shared = &worker->shared;
    const int fd = create_memory_file();
    file_header header;

    memset(&header, 0, sizeof(header));
    header.version = JOBQ_VERSION_NUMBER;
    header.master_pid = worker->master_pid;
    header.slot_count = shared->control_block->slot_count;
    header.shared = *shared;
    if (fd >= 0 && move_to_file(fd, &header))
        return fd;
    jobq__error_set(JOBQ_EIO, "cannot create the worker's shared memory file: %s", strerror(errno));
    if (fd >= 0)
        close(fd);
    return JOBQ_EIO;
}

/* Sets FD_CLOEXEC, or clears it with 0, on the wakeup pipes that the slot's child uses. */
static void set_pipe_flags(const jobq__shared *shared, uint32_t slot, int flags)
{
    fcntl(shared->master_wakeup[1], F_SETFD, flags);
    fcntl(shared->dispatcher_wakeup[1], F_SETFD, flags);
    for (int end = 0; shared->slot_wakeups && end < 2; end++)
        fcntl(shared->slot_wakeups[slot][end], F_SETFD, flags);
}

void jobq__spawn_exec(const jobq_worker *worker, int memory_fd, uint32_t slot)
{
    const jobq__shared *shared = &worker->shared;
    const int *wake = shared->slot_wakeups ? shared->slot_wakeups[slot] : NULL;
    char **arguments = jobq__launch_arguments();
    char value[80], path[PATH_MAX];

    snprintf(value, sizeof(value), "%d %d %u %d %d", (int)getpid(), memory_fd, slot,
             wake ? wake[0] : -1, wake ? wake[1] : -1);
    fcntl(memory_fd, F_SETFD, 0);
    set_pipe_flags(shared, slot, 0);
    errno = ENOENT; /* reported if the command line is not known */
    if (arguments && setenv(child_variable, value, 1) == 0 &&
        enter_directory(jobq__launch_directory()))
        execv(jobq__launch_executable(path, sizeof(path)), arguments);
    jobq__free(arguments);
}

/* ---- after exec ------------------------------------------------------------------------------ */

static pid_t attached_pid; /* identifies the child after it has removed the variable */

/* Returns false if the variable is not set for this process. */
static bool read_variable(int fields[FIELDS])
{
    char *value = getenv(child_variable);

    for (int i = 0; i < FIELDS; i++)
        fields[i] = value ? (int)strtol(value, &value, 10) : -1;
    return fields[FIELD_PID] == getpid();
}

bool jobq_worker_is_spawned(void)
{
    int fields[FIELDS];

    return attached_pid == getpid() || read_variable(fields);
}

/* Makes `shared`, a copy of the master's struct, list only the wakeup pipes that this child has
 * inherited. The others become -1. */
static int adopt_pipes(jobq__shared *shared, const int fields[FIELDS])
{
    const uint32_t slot = (uint32_t)fields[FIELD_SLOT];
    const size_t size = shared->control_block->slot_count * sizeof(*shared->slot_wakeups);

    shared->master_wakeup[0] = shared->dispatcher_wakeup[0] = -1;
    shared->slot_wakeups = NULL;
    if (fields[FIELD_WAKE_READ_FD] >= 0) {
        shared->slot_wakeups = jobq__alloc(size);
        if (!shared->slot_wakeups)
            return jobq__error_nomem();
        memset(shared->slot_wakeups, -1, size);
        shared->slot_wakeups[slot][0] = fields[FIELD_WAKE_READ_FD];
        shared->slot_wakeups[slot][1] = fields[FIELD_WAKE_WRITE_FD];
    }
    set_pipe_flags(shared, slot, FD_CLOEXEC);
    return 0;
}

int jobq__spawn_attach(jobq_worker *worker)
{
    file_header header;
    jobq__shared *shared = &header.shared;
    int fields[FIELDS], rc;

    if (!read_variable(fields) ||
        pread(fields[FIELD_MEMORY_FD], &header, sizeof(header), 0) != (ssize_t)sizeof(header))
        return jobq__error_set(JOBQ_EIO, "the child cannot join its worker: it has already joined, "
                                         "or the application has closed inherited descriptors");
    if (header.version != JOBQ_VERSION_NUMBER)
        return jobq__error_set(JOBQ_EUNSUPPORTED,
                               "the child cannot join its worker, which runs another version of "
                               "libjobqueue: restart the worker");

    /* These are the master's addresses. With NULL, map_file lets the kernel choose new ones. */
    shared->control_block = NULL;
    shared->body_buffers = shared->result_buffers = NULL;
    shared->deliveries = NULL;
    if (map_file(fields[FIELD_MEMORY_FD], shared, header.slot_count) < 0)
        return jobq__error_set(JOBQ_ENOMEM, "cannot map the worker's shared memory: %s",
                               strerror(errno));
    rc = adopt_pipes(shared, fields);
    if (rc < 0)
        return rc;

    close(fields[FIELD_MEMORY_FD]);
    unsetenv(child_variable);
    attached_pid = getpid();
    worker->shared = *shared;
    worker->master_pid = header.master_pid;
    memcpy(worker->id, shared->control_block->worker_id, sizeof(worker->id));
    jobq__shared_restrict_to_slot(&worker->shared, (uint32_t)fields[FIELD_SLOT]);
    return fields[FIELD_SLOT];
}
