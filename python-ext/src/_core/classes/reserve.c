/* SPDX-License-Identifier: MIT
 *
 * Queue.reserve(), which reserves a single job without a Worker.
 */
#include "classes/job.h"
#include "codec/codec.h"

/* Marks an undecodable job as dead with its payload intact. The caller then reserves the next
 * job. */
static bool mark_undecodable(core_queue *self, jobq_job *job)
{
    int rc = 0;
    PyObject *exception = core_exception_take();
    PyObject *bytes = exception ? core_str_bytes(exception) : NULL;
    Py_XDECREF(exception);
    if (bytes) {
        static const char name[] = "jobqueue.PayloadError";
        jobq_job_set_error(job, name, sizeof(name) - 1, PyBytes_AsString(bytes),
                           (size_t)PyBytes_Size(bytes), NULL, 0, NULL, 0);
        CORE_CALL(self, rc, jobq_job_settle(job, JOBQ_OUTCOME_UNDECODABLE, -1));
        (void)rc; /* if the lease was lost, the job's next owner marks it as dead */
    }
    Py_XDECREF(bytes);
    jobq_job_free(job);
    return !PyErr_Occurred();
}

static PyObject *reserve(core_queue *self, const core_names *names, int64_t lease_ms)
{
    for (;;) {
        jobq_job *job = NULL;
        int rc = 0;
        bool invalid = false;
        CORE_CALL(self, rc,
                  jobq_queue_reserve(self->queue, names->names, names->count, lease_ms, &job));
        if (!core_check(self->state, rc)) {
            return NULL;
        }
        if (rc == 0) {
            Py_RETURN_NONE;
        }
        PyObject *payload = core_decode_payload(self->state, job, &invalid);
        if (payload) {
            PyObject *object = core_job_make(self, job, CORE_JOB_RESERVED, payload);
            if (!object) {
                jobq_job_free(job);
            }
            return object;
        }
        if (!invalid) { /* the job may be valid; it is redelivered when its lease expires */
            jobq_job_free(job);
            return NULL;
        }
        if (!mark_undecodable(self, job)) {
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
        (lease && !core_read_duration(lease, "lease", &lease_ms)) ||
        !core_names_read(&names, list, "queues")) {
        return NULL;
    }
    PyObject *job = reserve(self, &names, lease_ms);
    core_names_free(&names);
    return job;
}
