/* SPDX-License-Identifier: MIT
 *
 * exec discards memory but can keep descriptors, so the shared memory is passed in a file. For two
 * slots, it contains:
 *
 *     first page   file_header, from which the child learns the sizes and the pipes' descriptors
 *     mapping 1    the control block, slot 0, slot 1
 *     mapping 2    two buffers for job bodies that are too large for a ring buffer
 *     mapping 3    two buffers for such results
 */
#include "worker/process/spawn.h"

#include <errno.h>
#include <fcntl.h>
#include <jobqueue/version.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/error.h"
#include "util/os/launch.h"
#include "util/os/platform.h"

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

/* Maps the parts of the file after the header and points `shared` at them. In the master, the
 * pointers are already set, and the file replaces the memory at those addresses. After exec they
 * are NULL, and get new addresses. Returns the size that the file must have, or -1. */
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
    /* The slots are at the end of the first mapping, after the control block. */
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

/* Writes the header and the shared memory to the file, and maps the file in place of that memory.
 * The file can get its full size last, because nothing accesses the mappings before then. */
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

/* Sets FD_CLOEXEC, or clears it with 0, on the pipe ends that a child needs: the write ends that
 * wake the master and the dispatcher, and both ends of its own pipe, if it has one. */
static void set_pipe_flags(const jobq__shared *shared, uint32_t slot, int flags)
{
    fcntl(shared->master_wakeup[1], F_SETFD, flags);
    fcntl(shared->dispatcher_wakeup[1], F_SETFD, flags);
    for (int end = 0; shared->slot_wakeups && end < 2; end++)
        fcntl(shared->slot_wakeups[slot][end], F_SETFD, flags);
}

bool jobq__spawn_enter_directory(const char *directory)
{
    char current[PATH_MAX];

    return chdir(directory) == 0 ||
           (errno == EACCES && getcwd(current, sizeof(current)) && strcmp(current, directory) == 0);
}

void jobq__spawn_exec(const jobq_worker *worker, int memory_fd, uint32_t slot)
{
    const jobq__shared *shared = &worker->shared;
    const int *wake = shared->slot_wakeups ? shared->slot_wakeups[slot] : NULL;
    char **arguments = jobq__launch_arguments();
    char value[80], path[PATH_MAX];

    /* The order is that of FIELD_*. Only a child for async jobs has its own wakeup pipe. */
    snprintf(value, sizeof(value), "%d %d %u %d %d", (int)getpid(), memory_fd, slot,
             wake ? wake[0] : -1, wake ? wake[1] : -1);

    /* Keep the file and the pipes open across exec. */
    fcntl(memory_fd, F_SETFD, 0);
    set_pipe_flags(shared, slot, 0);

    errno = ENOENT; /* reported if the command line is not known */
    if (arguments && setenv(child_variable, value, 1) == 0 &&
        jobq__spawn_enter_directory(jobq__launch_directory()))
        execv(jobq__launch_executable(path, sizeof(path)), arguments);
    jobq__free(arguments);
}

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
    shared->deliveries = NULL; /* not in the file, because children do not use this table */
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
