/* SPDX-License-Identifier: MIT */
#include "worker/common/readiness.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/error.h"
#include "worker/common/worker_state.h"

/* Makes the path absolute, because a handler in this process may change the working directory. */
static char *absolute_path(const char *path)
{
    char directory[PATH_MAX], full[2 * PATH_MAX];

    if (*path == '/' || !getcwd(directory, sizeof(directory)))
        return jobq__strdup(path);
    snprintf(full, sizeof(full), "%s/%s", directory, path);
    return jobq__strdup(full);
}

static int create_file(const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);

    if (fd < 0)
        return -1;
    close(fd);
    return 0;
}

/* Checks that the file can be created, under a temporary name so that no probe sees it early. Also
 * removes a stale file left by a killed worker. */
static int prepare_file(const char *path)
{
    char temporary[PATH_MAX + 32];

    snprintf(temporary, sizeof(temporary), "%s.%ld", path, (long)getpid());
    if (create_file(temporary) < 0)
        return -1;
    unlink(temporary);
    return unlink(path) < 0 && errno != ENOENT ? -1 : 0;
}

int jobq__ready_begin(jobq_worker *worker)
{
    const char *const path = worker->run_conf->s.ready_file;
    char option[64];

    jobq__free(worker->ready_file);
    worker->ready_file = NULL;
    if (!path)
        return 0;
    worker->ready_file = absolute_path(path);
    if (!worker->ready_file)
        return jobq__error_nomem();
    if (prepare_file(worker->ready_file) < 0)
        return jobq__error_invalid(
            "ready_file", "cannot create %s \"%s\": %s",
            jobq__conf_format_name(worker->run_conf, "ready_file", option, sizeof(option)), path,
            strerror(errno));
    return 0;
}

bool jobq__ready_set(jobq_worker *worker, bool ready)
{
    if (atomic_exchange(&worker->shared.control_block->ready, ready) == (uint32_t)ready)
        return false;
    if (atomic_load(&worker->shared.control_block->handover_begun))
        return true; /* after a restart, the file belongs to the next worker */
    if (worker->ready_file && ready)
        create_file(worker->ready_file);
    else if (worker->ready_file)
        unlink(worker->ready_file);
    return true;
}
