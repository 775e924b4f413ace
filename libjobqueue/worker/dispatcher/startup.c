/* SPDX-License-Identifier: MIT */
#include "worker/dispatcher/startup.h"

#include <unistd.h>

#include "util/alloc.h"
#include "util/os/platform.h"
#include "worker/dispatcher/results.h"
#include "worker/scheduler/control.h"
#include "worker/scheduler/scheduler.h"

/* A search for the lowest descriptor that is at least `from`. */
typedef struct {
    int from;
    int lowest; /* -1 until one is found */
} fd_search;

static void add_candidate(fd_search *search, int fd)
{
    if (fd >= search->from && (search->lowest < 0 || fd < search->lowest))
        search->lowest = fd;
}

/* Returns the lowest descriptor >= `from` that the dispatcher needs, or -1. */
static int next_needed_fd(const jobq_worker *worker, const int log_pipes[JOBQ__PIPE_ENDS], int from)
{
    const jobq__shared *shared = &worker->shared;
    fd_search search = {.from = from, .lowest = -1};

    if (worker->sink.kind == JOBQ__SINK_FD)
        add_candidate(&search, worker->sink.fd);
    for (int i = 0; i < JOBQ__PIPE_ENDS; i++)
        add_candidate(&search, log_pipes[i]);

    add_candidate(&search, shared->dispatcher_wakeup[0]);
    add_candidate(&search, shared->dispatcher_wakeup[1]);
    add_candidate(&search, shared->master_wakeup[1]);
    for (uint32_t i = 0; shared->slot_wakeups && i < shared->control_block->slot_count; i++)
        add_candidate(&search, shared->slot_wakeups[i][1]);
    return search.lowest;
}

/* Closes the gaps between the needed descriptors, so that the application's sockets and files are
 * not kept open. If 5 and 9 are needed, it closes 3-4, 6-8, and everything from 10. */
static void close_inherited_fds(const jobq_worker *worker, const int log_pipes[JOBQ__PIPE_ENDS])
{
    unsigned from = STDERR_FILENO + 1;
    int next;

    while ((next = next_needed_fd(worker, log_pipes, (int)from)) >= 0) {
        jobq__os_close_range(from, (unsigned)next - 1);
        from = (unsigned)next + 1;
    }
    jobq__os_close_range(from, ~0U);
}

/* Reading starts at the ring's tail, so that a restarted dispatcher sees the results that may not
 * have been stored. */
static int init_children(jobq__scheduler *scheduler)
{
    const jobq__shared *shared = &scheduler->worker->shared;

    scheduler->children =
        jobq__zalloc(shared->control_block->slot_count * sizeof(*scheduler->children));
    if (!scheduler->children)
        return JOBQ_ENOMEM;
    scheduler->child_count = shared->control_block->slot_count;
    for (size_t i = 0; i < scheduler->child_count; i++) {
        scheduler->children[i].slot = jobq__slot_at(shared, (uint32_t)i);
        scheduler->children[i].result_read_position =
            atomic_load(&scheduler->children[i].slot->results.tail);
    }
    return 0;
}

jobq__scheduler *jobq__dispatcher_set_up(jobq_worker *worker, bool restarted,
                                         const int log_pipes[JOBQ__PIPE_ENDS])
{
    jobq__scheduler *scheduler = NULL;

    close_inherited_fds(worker, log_pipes);
    if (jobq__scheduler_new(worker, worker->shared.deliveries, worker->shared.delivery_count,
                            &scheduler) < 0 ||
        init_children(scheduler) < 0 || jobq__logger_new(worker, &scheduler->logger) < 0)
        _exit(1); /* out of memory; the master forks a new dispatcher */

    jobq__logger_relay(scheduler->logger, log_pipes);
    scheduler->control->skip_pause_report = restarted; /* paused queues have been logged already */
    /* Make due delayed jobs ready before the first fetch. */
    scheduler->input.deadlines.maintain_at_ms = scheduler->now_ms;
    if (restarted)
        jobq__results_recover(scheduler);
    return scheduler;
}
