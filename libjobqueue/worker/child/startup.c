/* SPDX-License-Identifier: MIT
 *
 * Turns a fork of the master into a child.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/clock.h"
#include "util/os/fork.h"
#include "util/os/platform.h"
#include "util/os/process.h"
#include "util/str.h"
#include "worker/child/child.h"
#include "worker/common/signals.h"
#include "worker/common/spawn.h"
#include "worker/common/trace.h"

enum { OOM_SCORE_INCREASE = 200, OOM_SCORE_MAX = 1000 };

/* Makes the kernel's OOM killer prefer this child to the master and the dispatcher. */
static void raise_oom_score(void)
{
    const int fd = open("/proc/self/oom_score_adj", O_RDWR | O_CLOEXEC);
    char old_text[16] = "";
    int64_t old_score = 0;

    if (fd < 0)
        return;
    if (read(fd, old_text, sizeof(old_text) - 1) > 0 &&
        jobq__str_int(old_text, strcspn(old_text, "\n"), &old_score)) {
        const int new_score = (int)jobq__min(old_score + OOM_SCORE_INCREASE, OOM_SCORE_MAX);
        char new_text[16];
        const int length = snprintf(new_text, sizeof(new_text), "%d", new_score);

        (void)(pwrite(fd, new_text, (size_t)length, 0) < 0); /* best effort */
    }
    close(fd);
}

static void replace_stdin(void)
{
    int fd = open("/dev/null", O_RDONLY);

    if (fd > 0) {
        dup2(fd, 0);
        close(fd);
    }
}

/* Makes stdout line-buffered, unless it is unbuffered, so that a kill loses no complete lines. A
 * stream that has already been used needs a new buffer for the change to take effect. That buffer
 * is never freed. */
static void set_line_buffering(void)
{
    char *buffer;

    if (jobq__os_stdout_is_unbuffered())
        return;
    buffer = jobq__alloc(BUFSIZ);
    setvbuf(stdout, buffer, _IOLBF, buffer ? BUFSIZ : 0);
}

static void detach_from_master(jobq_worker *worker, uint32_t slot_index)
{
    setpgid(0, 0); /* lets the master kill this child together with its subprocesses */
    jobq__os_kill_on_parent_exit();
    jobq__child_exit_if_master_died(worker); /* it may have died before that took effect */

    /* A child wakes the other two processes, so it needs only the write ends of their pipes. */
    close(worker->shared.master_wakeup[0]);
    close(worker->shared.dispatcher_wakeup[0]);
    jobq__shared_restrict_to_slot(&worker->shared, slot_index);
    replace_stdin();
    jobq__process_unshare_file_positions(); /* or a read here would move them for all children */
    raise_oom_score();
}

static void initialize(jobq_worker *worker, uint32_t slot_index)
{
    struct jobq__child *child;

    set_line_buffering();
    worker->role = JOBQ_ROLE_CHILD;
    worker->slot = slot_index;
    worker->fork_generation = jobq__fork_generation(); /* to detect a fork by a handler */
    worker->child = child = jobq__zalloc(sizeof(*child));
    if (child)
        child->attempts = jobq__zalloc(worker->shared.concurrency * sizeof(*child->attempts));
    if (!child || !child->attempts) {
        static const char text[] = "out of memory while starting a child";

        jobq__child_set_crash_message(jobq__slot_at(&worker->shared, slot_index), text,
                                      sizeof(text) - 1);
        _exit(1);
    }

    child->slot = jobq__slot_at(&worker->shared, slot_index);
    child->overflow = jobq__slot_body_buffer(&worker->shared, slot_index);
    child->started_ms = jobq__clock_mono_ms();
    for (size_t i = 0; i < JOBQ__CHILD_CONNECTIONS; i++)
        pthread_mutex_init(&child->connections[i].lock, NULL);
    atomic_store(&child->slot->runs_used, 1);
    jobq__signals_child(worker->callbacks.interrupt, worker->callbacks.user_data);
}

int jobq__child_join(jobq_worker *worker)
{
    const int slot_index = jobq__spawn_attach(worker);

    if (slot_index < 0)
        return slot_index;
    jobq__os_kill_on_parent_exit(); /* again, because only Linux keeps this across exec */
    jobq__child_exit_if_master_died(worker);
    jobq_queue_disconnect(worker->queue); /* loading the application may have connected it */
    fflush(stdout);
    initialize(worker, (uint32_t)slot_index);
    return JOBQ_ROLE_CHILD;
}

void jobq__child_begin(jobq_worker *worker, uint32_t slot_index, int spawn_fd)
{
    detach_from_master(worker, slot_index);
    initialize(worker, slot_index);
    if (spawn_fd >= 0) {
        char text[160];

        jobq__spawn_exec(worker, spawn_fd, slot_index); /* returns only if it fails */
        snprintf(text, sizeof(text), "cannot execute the worker's command line: %s",
                 strerror(errno));
        jobq__child_set_crash_message(worker->child->slot, text, strlen(text));
        _exit(1);
    }
    if (worker->callbacks.after_fork_child)
        worker->callbacks.after_fork_child(worker->callbacks.user_data);
}

void jobq__child_complete_startup(jobq_worker *worker)
{
    struct jobq__child *child = worker->child;
    uint32_t starting = JOBQ__SLOT_STARTING;

    jobq__child_measure_initial_memory(worker);
    jobq__trace_install(worker);
    jobq__stdio_guard_init(&worker->stdio);
    atomic_store(&child->slot->started, 1); /* an exit is no longer a failed startup */
    atomic_store(&worker->shared.control_block->child_started, 1); /* the pool may be ready */
    /* The dispatcher sends jobs only to LIVE slots. */
    atomic_compare_exchange_strong(&child->slot->state, &starting, JOBQ__SLOT_LIVE);
    jobq__child_wake_dispatcher(worker);
}
