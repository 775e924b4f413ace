/* SPDX-License-Identifier: MIT
 *
 * Queue.reserve(), which takes one job without a Worker.
 */
#include "core.h"

/* Marks an undecodable job as dead with its payload intact. The caller then reserves the next
 * job. */
static bool bury(core_queue *self, jobq_job *job)
{
    int rc = 0;
    PyObject *exception = core_exception_take();
    PyObject *message = exception ? PyObject_Str(exception) : NULL;
    PyObject *bytes =
        message ? PyUnicode_AsEncodedString(message, "utf-8", "backslashreplace") : NULL;
    Py_XDECREF(exception);
    Py_XDECREF(message);
    if (bytes) {
        static const char name[] = "jobqueue.PayloadError";
        jobq_job_set_error(job, name, sizeof(name) - 1, PyBytes_AsString(bytes),
                           (size_t)PyBytes_Size(bytes), NULL, 0, NULL, 0);
        CORE_CALL(self, rc, jobq_job_settle(job, JOBQ_OUTCOME_UNDECODABLE, -1));
        (void)rc; /* if the lease was lost, the next owner buries the job */
    }
    Py_XDECREF(bytes);
    jobq_job_free(job);
    return !PyErr_Occurred();
}

static PyObject *reserve(core_queue *self, const core_names *names, int64_t lease_ms)
{
    for (;;) {
        jobq_job *job = NULL;
        size_t n;
        int format, rc = 0;
        bool problem = false;
        CORE_CALL(self, rc,
                  jobq_queue_reserve(self->queue, names->names, names->count, lease_ms, &job));
        if (PyErr_Occurred() || rc < 0) {
            return PyErr_Occurred() ? NULL : core_raise_last(self->state);
        }
        if (rc == 0) {
            Py_RETURN_NONE;
        }
        const void *body = jobq_job_body(job, &n, &format);
        PyObject *payload = core_decode(self->state, format, body, n, &problem);
        if (payload) {
            PyObject *made = core_job_make(self, job, CORE_RESERVED, payload);
            if (!made) {
                jobq_job_free(job);
            }
            return made;
        }
        if (!problem) { /* the job may be valid; it is rescued when its lease expires */
            jobq_job_free(job);
            return NULL;
        }
        if (!bury(self, job)) {
            return NULL;
        }
    }
}

PyObject *core_queue_reserve(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"queues", "lease", NULL};
    PyObject *list = NULL, *lease = NULL;
    int64_t lease_ms = 30000;
    core_names names;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|OO:reserve", keys, &list, &lease) ||
        (lease && !core_seconds(lease, "lease", &lease_ms)) ||
        !core_names_read(&names, list, "queues")) {
        return NULL;
    }
    PyObject *job = reserve(self, &names, lease_ms);
    core_names_free(&names);
    return job;
}
