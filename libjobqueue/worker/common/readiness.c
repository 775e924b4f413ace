/* SPDX-License-Identifier: MIT
 *
 * Readiness: the flag behind jobq_worker_ready, and the ready_file that exists while it is set. The
 * process that fetches jobs (the dispatcher, or a worker without children) updates both. The
 * supervising master process clears them if the dispatcher dies.
 */
#include "worker/common/readiness.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/error.h"
#include "worker/common/worker_state.h"

/* Makes the path absolute, because a handler in this process may change the working directory. */
static char *absolute(const char *path)
{
    char directory[4096];
    size_t size;
    char *result;

    if (*path == '/' || !getcwd(directory, sizeof(directory)))
        return jobq__strdup(path);
    size = strlen(directory) + strlen(path) + 2;
    result = jobq__alloc(size);
    if (result)
        snprintf(result, size, "%s/%s", directory, path);
    return result;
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
static int check_file(const char *path)
{
    const size_t size = strlen(path) + 32;
    char *temporary = jobq__alloc(size);
    int rc;

    if (!temporary) {
        errno = ENOMEM;
        return -1;
    }
    snprintf(temporary, size, "%s.%ld", path, (long)getpid());
    rc = create_file(temporary);
    if (rc == 0)
        unlink(temporary);
    jobq__free(temporary);
    return rc == 0 && unlink(path) < 0 && errno != ENOENT ? -1 : rc;
}

int jobq__ready_begin(jobq_worker *worker)
{
    const char *const path = worker->run_conf->s.ready_file;
    char option[64];

    jobq__free(worker->ready_file);
    worker->ready_file = NULL;
    if (!path)
        return 0;
    worker->ready_file = absolute(path);
    if (!worker->ready_file)
        return jobq__error_nomem();
    if (check_file(worker->ready_file) < 0)
        return jobq__error_set_subject(
            JOBQ_EINVAL, "ready_file", 10, "cannot create %s \"%s\": %s",
            jobq__conf_format_name(worker->run_conf, "ready_file", option, sizeof(option)), path,
            strerror(errno));
    return 0;
}

bool jobq__ready_set(jobq_worker *worker, bool ready)
{
    if (atomic_exchange(&worker->shared.control_block->ready, ready) == (uint32_t)ready)
        return false;
    if (atomic_load(&worker->shared.control_block->replaced))
        return true;
    if (worker->ready_file && ready)
        create_file(worker->ready_file);
    else if (worker->ready_file)
        unlink(worker->ready_file);
    return true;
}
