/* SPDX-License-Identifier: MIT */
#include "worker/log/sink.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "util/error.h"
#include "worker/application/worker_state.h"

static int check_not_running(const jobq_worker *worker)
{
    const bool runs_handlers = worker->role == JOBQ_ROLE_CHILD || worker->inline_state != NULL;

    if (!runs_handlers)
        return 0;
    return jobq__error_set(JOBQ_EINVAL, "output cannot be changed while the worker runs");
}

void jobq__sink_clear(jobq_worker *worker)
{
    const jobq__sink old = worker->sink;

    memset(&worker->sink, 0, sizeof(worker->sink));
    if (old.kind == JOBQ__SINK_FD)
        close(old.fd);
    if (old.destroy)
        old.destroy(old.user_data);
}

bool jobq__sink_is_active(const jobq_worker *worker)
{
    return worker->sink.kind != JOBQ__SINK_NONE && !worker->sink_overridden;
}

/* A negative `fd` removes the sink. */
int jobq_worker_set_output_fd(jobq_worker *worker, int fd)
{
    int flags, copy;

    jobq__error_clear();
    if (check_not_running(worker) < 0)
        return JOBQ_EINVAL;
    if (fd < 0) {
        jobq__sink_clear(worker);
        return 0;
    }

    flags = fcntl(fd, F_GETFL);
    if (flags >= 0 && (flags & O_ACCMODE) == O_RDONLY)
        return jobq__error_invalid("output", "output: descriptor %d is not open for writing", fd);
    /* The duplicate is above the standard streams, and lets the caller close the original. */
    copy = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    if (copy < 0)
        return jobq__error_invalid("output", "output: descriptor %d cannot be used: %s", fd,
                                   strerror(errno));
    jobq__sink_clear(worker);
    worker->sink = (jobq__sink){.kind = JOBQ__SINK_FD, .fd = copy};
    return 0;
}

/* Takes ownership of user_data even if it fails. */
int jobq_worker_set_output_line(jobq_worker *worker, jobq_line_function line, void *user_data,
                                void (*destroy)(void *user_data))
{
    int rc;

    jobq__error_clear();
    rc = check_not_running(worker);
    if (rc == 0 && !line)
        rc = jobq__error_invalid("output", "output: the line callback must not be NULL");
    if (rc < 0) {
        if (destroy)
            destroy(user_data);
        return rc;
    }
    jobq__sink_clear(worker);
    worker->sink = (jobq__sink){.kind = JOBQ__SINK_CALLBACK,
                                .fd = -1,
                                .line = line,
                                .user_data = user_data,
                                .destroy = destroy};
    return 0;
}

void jobq_worker_use_framework_log(jobq_worker *worker)
{
    worker->uses_framework_log = true;
}
