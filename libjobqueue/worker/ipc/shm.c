/* SPDX-License-Identifier: MIT */
#include "worker/ipc/shm.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/error.h"
#include "util/os/platform.h"

/* A job occupies an entry of `deliveries` from its prefetch until its outcome is stored. */
enum { DELIVERIES_PER_PROCESS = 1024, DELIVERIES_PER_CONCURRENT_JOB = 2 };
enum { SLOTS_PER_PROCESS = 2 }; /* a replacement starts before the old child exits */

static size_t round_to_pages(size_t n)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);

    return (n + page - 1) / page * page;
}

static size_t control_block_size(void)
{
    return round_to_pages(sizeof(jobq__control_block));
}

/* slot.c shows the layout. The cache line leaves room to align the rings. */
static size_t slot_size(uint32_t concurrency)
{
    const size_t rings = JOBQ__CACHE_LINE + JOBQ__JOB_RING_SIZE + JOBQ__RESULT_RING_SIZE;
    const size_t runs = (concurrency - 1) * sizeof(jobq__run); /* the first is in jobq__slot */
    const size_t progress_and_logs =
        concurrency * (sizeof(jobq__progress_report) + sizeof(jobq__log_ring));

    return round_to_pages(sizeof(jobq__slot) + rings + runs + progress_and_logs);
}

/* Sets the error and returns NULL on failure. */
static void *map_shared(size_t n, const char *purpose)
{
    void *p =
        mmap(NULL, n, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

    if (p == MAP_FAILED) {
        jobq__error_set(JOBQ_ENOMEM, "cannot map shared memory for %s (%zu bytes): %s", purpose, n,
                        strerror(errno));
        return NULL;
    }
    return p;
}

static int open_wakeup(int fds[2])
{
    if (jobq__fd_pipe(fds) != 0)
        return jobq__error_set(JOBQ_EIO, "cannot create a wakeup pipe: %s", strerror(errno));
    return 0;
}

static int open_slot_wakeups(jobq__shared *shared, uint32_t slots)
{
    shared->slot_wakeups = jobq__alloc(slots * sizeof(*shared->slot_wakeups));
    if (!shared->slot_wakeups)
        return jobq__error_nomem();
    for (uint32_t i = 0; i < slots; i++)
        shared->slot_wakeups[i][0] = shared->slot_wakeups[i][1] = -1;
    for (uint32_t i = 0; i < slots; i++)
        if (open_wakeup(shared->slot_wakeups[i]) < 0)
            return JOBQ_EIO;
    return 0;
}

static int create_pool_resources(jobq__shared *shared, uint32_t processes, uint32_t concurrency,
                                 size_t max_body, size_t max_result)
{
    const uint32_t slots = SLOTS_PER_PROCESS * processes;
    const size_t deliveries_per_child =
        DELIVERIES_PER_PROCESS + DELIVERIES_PER_CONCURRENT_JOB * (size_t)(concurrency - 1);

    shared->body_buffer_size = round_to_pages(max_body);
    shared->delivery_count = processes * deliveries_per_child;
    shared->result_buffer_size = round_to_pages(max_result);
    if (shared->body_buffer_size) {
        shared->body_buffers = map_shared(shared->body_buffer_size * slots, "large bodies");
        if (!shared->body_buffers)
            return JOBQ_ENOMEM;
    }
    if (shared->result_buffer_size) {
        shared->result_buffers = map_shared(shared->result_buffer_size * slots, "large results");
        if (!shared->result_buffers)
            return JOBQ_ENOMEM;
    }
    shared->deliveries =
        map_shared(round_to_pages(shared->delivery_count * sizeof(jobq__delivery)), "deliveries");
    if (!shared->deliveries)
        return JOBQ_ENOMEM;
    /* A child normally sleeps on a futex in its slot. With concurrent jobs it runs an event loop,
     * which cannot wait for a futex and needs a pipe. */
    return concurrency > 1 ? open_slot_wakeups(shared, slots) : 0;
}

static void init_slots(const jobq__shared *shared)
{
    for (uint32_t i = 0; i < shared->control_block->slot_count; i++) {
        jobq__slot *slot = jobq__slot_at(shared, i);

        slot->concurrency = shared->concurrency;
        slot->wakeup_fd = shared->slot_wakeups ? shared->slot_wakeups[i][1] : -1;
        jobq__slot_clear(slot);
    }
}

static int fill_shared(jobq__shared *shared, uint32_t processes, uint32_t concurrency,
                       size_t max_body, size_t max_result)
{
    const uint32_t slots = SLOTS_PER_PROCESS * processes;
    int rc;

    shared->concurrency = concurrency;
    shared->slot_size = slot_size(concurrency);
    shared->size = control_block_size() + slots * shared->slot_size;
    shared->control_block = map_shared(shared->size, "slots");
    if (!shared->control_block)
        return JOBQ_ENOMEM;

    shared->slots = (char *)shared->control_block + control_block_size();
    atomic_store(&shared->control_block->pool_size, processes);
    shared->control_block->slot_count = slots;
    atomic_store(&shared->control_block->next_delivery, 1);
    atomic_store(&shared->control_block->restart_mark.generation, JOBQ__RESTART_MARK_UNKNOWN);

    rc = open_wakeup(shared->dispatcher_wakeup);
    if (rc >= 0)
        rc = open_wakeup(shared->master_wakeup);
    if (rc >= 0 && processes > 0)
        rc = create_pool_resources(shared, processes, concurrency, max_body, max_result);
    if (rc < 0)
        return rc;
    init_slots(shared);
    return 0;
}

int jobq__shared_new(jobq__shared *shared, uint32_t processes, uint32_t concurrency,
                     size_t max_body, size_t max_result)
{
    jobq__shared created = {.dispatcher_wakeup = {-1, -1}, .master_wakeup = {-1, -1}};
    int rc = fill_shared(&created, processes, concurrency, max_body, max_result);

    if (rc < 0)
        jobq__shared_free(&created);
    else
        *shared = created;
    return rc;
}

static void close_wakeup(int fds[2])
{
    for (int i = 0; i < 2; i++)
        if (fds[i] >= 0)
            close(fds[i]);
    fds[0] = fds[1] = -1;
}

/* Closes all pipes except that of kept_slot. Pass slot_count to close all of them. */
static void close_slot_wakeups(jobq__shared *shared, uint32_t kept_slot)
{
    for (uint32_t k = 0; shared->slot_wakeups && k < shared->control_block->slot_count; k++)
        if (k != kept_slot)
            close_wakeup(shared->slot_wakeups[k]);
}

void jobq__shared_free(jobq__shared *shared)
{
    if (shared->body_buffers)
        munmap(shared->body_buffers, shared->body_buffer_size * shared->control_block->slot_count);
    if (shared->result_buffers)
        munmap(shared->result_buffers,
               shared->result_buffer_size * shared->control_block->slot_count);
    if (shared->deliveries)
        munmap(shared->deliveries, round_to_pages(shared->delivery_count * sizeof(jobq__delivery)));
    if (shared->control_block) {
        close_slot_wakeups(shared, shared->control_block->slot_count);
        munmap(shared->control_block, shared->size);
        close_wakeup(shared->dispatcher_wakeup);
        close_wakeup(shared->master_wakeup);
    }
    jobq__free(shared->slot_wakeups);
    memset(shared, 0, sizeof(*shared));
}

/* Unmaps an array of `count` areas of `size` bytes each, except for area i. */
static void unmap_others(char *base, size_t size, uint32_t count, uint32_t i)
{
    if (i > 0)
        munmap(base, size * i);
    if (i + 1 < count)
        munmap(base + size * (i + 1), size * (count - i - 1));
}

/* Called in a new child, so that a faulty handler cannot corrupt the jobs of other children. */
void jobq__shared_restrict_to_slot(jobq__shared *shared, uint32_t slot)
{
    close_slot_wakeups(shared, slot);
    if (shared->deliveries)
        munmap(shared->deliveries, round_to_pages(shared->delivery_count * sizeof(jobq__delivery)));
    shared->deliveries = NULL;
    unmap_others(shared->slots, shared->slot_size, shared->control_block->slot_count, slot);
    if (shared->body_buffers)
        unmap_others(shared->body_buffers, shared->body_buffer_size,
                     shared->control_block->slot_count, slot);
    if (shared->result_buffers)
        unmap_others(shared->result_buffers, shared->result_buffer_size,
                     shared->control_block->slot_count, slot);
}
