/* SPDX-License-Identifier: MIT
 *
 * The native part of Queue.reserve(), which reserves a single job without a Worker.
 */
#include "classes/job.h"

/* _reserve(queues, lease) returns None if no job is ready. Otherwise it returns (Job, error), where
 * `error` is None or the exception from decoding the payload. */
PyObject *core_queue_reserve(core_queue *self, PyObject *args)
{
    PyObject *queues, *lease, *error;
    int64_t lease_ms;
    core_names names;
    jobq_job *job = NULL;
    int rc = 0;
    if (!PyArg_ParseTuple(args, "OO", &queues, &lease) ||
        !core_read_duration(lease, "lease", &lease_ms) ||
        !core_names_read(&names, queues, "queues")) {
        return NULL;
    }

    CORE_CALL(self, rc, jobq_queue_reserve(self->queue, names.names, names.count, lease_ms, &job));
    core_names_free(&names);
    if (rc <= 0) { /* no job is ready, or the call failed */
        return core_none_or_raise(self->state, rc);
    }
    PyObject *object = core_job_make(self, job, CORE_JOB_RESERVED, &error);
    return object ? Py_BuildValue("(NN)", object, error) : NULL;
}
