/* SPDX-License-Identifier: MIT
 *
 * The method table of Job, and the small methods that each wrap one function of the library.
 */
#include "classes/job_methods.h"

#include "classes/steps.h"
#include "codec/codec.h"

/* _log(bytes) appends a message to the job's log. Calls must not overlap, which holding the GIL
 * ensures. */
static PyObject *job_log(core_job *self, PyObject *args)
{
    const char *message;
    Py_ssize_t n;
    if (!PyArg_ParseTuple(args, "y#", &message, &n)) {
        return NULL;
    }
    jobq_job_log(self->job, message, (size_t)n);
    return Py_NewRef(Py_None);
}

/* _add_hidden_value(bytes) names a value to mask in the job's errors and log. */
static PyObject *job_add_hidden_value(core_job *self, PyObject *args)
{
    const char *value;
    Py_ssize_t n;
    if (!PyArg_ParseTuple(args, "y#", &value, &n)) {
        return NULL;
    }
    return PyBool_FromLong(jobq_job_add_hidden_value(self->job, (jobq_slice){value, (size_t)n}));
}

/* _mask(bytes) returns the text with "***" in place of those values and of the secrets that the
 * application has decrypted. */
static PyObject *job_mask(core_job *self, PyObject *args)
{
    const char *text;
    Py_ssize_t n;
    if (!PyArg_ParseTuple(args, "y#", &text, &n)) {
        return NULL;
    }
    const jobq_slice masked = jobq_job_mask(self->job, (jobq_slice){text, (size_t)n});
    return PyBytes_FromStringAndSize(masked.p, (Py_ssize_t)masked.n);
}

/* _progress(percent, note or None) */
static PyObject *job_progress(core_job *self, PyObject *args)
{
    double percent;
    const char *note;
    Py_ssize_t n;
    int rc = 0;
    if (PyArg_ParseTuple(args, "dz#", &percent, &note, &n) &&
        core_job_require_active(self, "progress")) {
        CALL_LOCKED_UNLESS_CHILD(self, rc, jobq_job_progress(self->job, percent, note, (size_t)n));
    }
    return core_none_or_raise(self->state, rc);
}

static PyObject *job_execute_fenced(core_job *self, PyObject *value)
{
    jobq_param result = {.type = JOBQ_PARAM_NULL};
    int rc = 0;
    PyObject *statement = core_encode_bytes(self->state, value, "statement");
    if (statement && core_job_require_active(self, "execute_fenced")) {
        const char *p = PyBytes_AsString(statement);
        const size_t n = (size_t)PyBytes_Size(statement);
        self->used_store = true;
        CALL_LOCKED(self, rc,
                    jobq_job_execute_encoded(self->job, JOBQ_FORMAT_MSGPACK, p, n, &result));
    }
    Py_XDECREF(statement);
    return core_check(self->state, rc) ? core_param_make(&result) : NULL;
}

/* _throttle(delay) pauses the jobs that have this job's group or, if it has none, its name. */
static PyObject *job_throttle(core_job *self, PyObject *delay)
{
    int64_t ms;
    int rc = 0;
    if (core_read_duration(delay, "delay", &ms) && core_job_require_active(self, "throttle")) {
        self->used_store = true;
        CALL_LOCKED(self, rc, jobq_job_throttle(self->job, ms));
    }
    return core_none_or_raise(self->state, rc);
}

/* _revise((name, payload, options)) sets the payload and options of the job's retry. */
static PyObject *job_revise(core_job *self, PyObject *item)
{
    jobq_message *message = jobq_message_new();
    int rc = 0;
    if (core_message_fill_item(self->state, message, item) &&
        core_job_require_active(self, "revise")) {
        CALL_LOCKED(self, rc, jobq_job_revise(self->job, message));
    }
    PyObject *none = core_none_or_raise(self->state, rc);
    jobq_message_free(message);
    return none;
}

/* _mark_timed_out() makes the history and the metrics show this attempt as a timeout. */
static PyObject *job_mark_timed_out(core_job *self, PyObject *Py_UNUSED(ignored))
{
    if (!core_job_require_active(self, "_mark_timed_out")) {
        return NULL;
    }
    jobq_job_mark_timed_out(self->job);
    Py_RETURN_NONE;
}

static PyObject *job_fingerprint(core_job *self, PyObject *Py_UNUSED(args))
{
    return core_job_check_not_ended(self) ? core_str_or_none(jobq_job_fingerprint(self->job))
                                          : NULL;
}

static PyObject *job_age(core_job *self, PyObject *Py_UNUSED(args))
{
    return core_job_check_not_ended(self)
               ? PyFloat_FromDouble((double)jobq_job_get(self->job, JOBQ_JOB_AGE_MS) / 1000.0)
               : NULL;
}

static PyObject *job_remaining(core_job *self, PyObject *Py_UNUSED(args))
{
    if (!core_job_check_not_ended(self)) {
        return NULL;
    }
    const int64_t ms = jobq_job_get(self->job, JOBQ_JOB_REMAINING_MS);
    if (ms < 0) {
        Py_RETURN_NONE;
    }
    return PyFloat_FromDouble((double)ms / 1000.0);
}

PyMethodDef core_job_methods[] = {
    {"extend", METHOD(core_job_extend), METH_NOARGS,
     "extend($self, /)\n--\n\n"
     "Renews the lease of a job that runs inline (processes=0) or came from\n"
     "Queue.reserve(). In a pool it only checks the lease. Raises LeaseLost if it was lost."},
    {"keep_alive", METHOD(core_job_keep_alive), METH_NOARGS,
     "keep_alive($self, /)\n--\n\n"
     "Renews the lease of a job from Queue.reserve() in the background, until you first try\n"
     "to record its outcome or this object is freed. The jobs of a Queue share one thread and\n"
     "one extra connection. It has no effect in a handler. Raises LeaseLost if the lease was\n"
     "lost."},
    {"is_cancelled", METHOD(core_job_is_cancelled), METH_NOARGS,
     "is_cancelled($self, /)\n--\n\n"
     "Returns whether the job was cancelled or its lease was lost."},
    {"is_stopping", METHOD(core_job_is_stopping), METH_NOARGS,
     "is_stopping($self, /)\n--\n\n"
     "Returns whether the worker was asked to stop."},
    {"raise_if_interrupted", METHOD(core_job_raise_if_interrupted), METH_NOARGS,
     "raise_if_interrupted($self, /)\n--\n\n"
     "Raises LeaseLost if the lease was lost, JobTimeout after the timeout, and JobStop if the\n"
     "job was cancelled or the worker cannot wait for it. Call it regularly in long loops."},
    {"age", METHOD(job_age), METH_NOARGS,
     "age($self, /)\n--\n\n"
     "Returns the seconds since the job was first pushed, by the store's clock."},
    {"remaining", METHOD(job_remaining), METH_NOARGS,
     "remaining($self, /)\n--\n\n"
     "Returns the seconds until the timeout, or None if the job has no timeout."},
    {"execute_fenced", METHOD(job_execute_fenced), METH_O,
     "execute_fenced($self, statement, /)\n--\n\n"
     "Executes [Lua script, parameters] in Redis, atomically with a check that this attempt\n"
     "still owns the job. If it does not, raises LeaseLost and executes nothing. Other stores\n"
     "raise QueueError; use done_statement() there.\n\n"
     "Experimental: fenced statements may change in any release.\n\n"
     "Returns the script's result. "
     "Parameters can be None, bool, int, float, str or bytes."},
    {"fingerprint", METHOD(job_fingerprint), METH_NOARGS,
     "fingerprint($self, /)\n--\n\n"
     "Returns the hexadecimal SHA-256 of the name, version and payload, without the id."},
    {"is_suspended", METHOD(core_job_is_suspended), METH_NOARGS,
     "is_suspended($self, /)\n--\n\n"
     "Returns whether a step has suspended the job, which overrides any other outcome. Call\n"
     "release() on such a job if it came from Queue.reserve()."},
    {"is_undoing", METHOD(core_job_is_undoing), METH_NOARGS,
     "is_undoing($self, /)\n--\n\n"
     "Returns whether this run only serves to undo the job. Before the run's first step, it\n"
     "may read the store."},

    {"_log", METHOD(job_log), METH_VARARGS, NULL},
    {"_add_hidden_value", METHOD(job_add_hidden_value), METH_VARARGS, NULL},
    {"_mask", METHOD(job_mask), METH_VARARGS, NULL},
    {"_progress", METHOD(job_progress), METH_VARARGS, NULL},
    {"_throttle", METHOD(job_throttle), METH_O, NULL},
    {"_revise", METHOD(job_revise), METH_O, NULL},
    {"_mark_timed_out", METHOD(job_mark_timed_out), METH_NOARGS, NULL},

    /* Outcome */
    {"_set_result", METHOD(core_job_set_result), METH_VARARGS, NULL},
    {"_set_error", METHOD(core_job_set_error), METH_VARARGS, NULL},
    {"_set_outcome", METHOD(core_job_set_outcome), METH_VARARGS, NULL},
    {"_fail", METHOD(core_job_fail), METH_O, NULL},
    {"_decide", METHOD(core_job_decide), METH_O, NULL},
    {"_apply_rollback", METHOD(core_job_apply_rollback), METH_NOARGS, NULL},
    {"_apply_cleanup_failure", METHOD(core_job_apply_cleanup_failure), METH_NOARGS, NULL},
    {"_done_statement", METHOD(core_job_done_statement), METH_VARARGS, NULL},

    /* Interrupts */
    {"_set_cooperative", METHOD(core_job_set_cooperative), METH_NOARGS, NULL},

    /* Flows */
    {"_result_of", METHOD(core_job_result_of), METH_O, NULL},
    {"_add_members", METHOD(core_job_add_members), METH_O, NULL},

    /* Steps */
    {"_step_begin", METHOD(core_job_step_begin), METH_VARARGS, NULL},
    {"_step_checkpoint", METHOD(core_job_step_checkpoint), METH_VARARGS, NULL},
    {"_step_done", METHOD(core_job_step_done), METH_VARARGS, NULL},
    {"_step_done_without_result", METHOD(core_job_step_done_without_result), METH_VARARGS, NULL},
    {"_step_failed", METHOD(core_job_step_failed), METH_VARARGS, NULL},
    {"_steps_caught", METHOD(core_job_steps_caught), METH_O, NULL},

    /* Waits */
    {"_sleep", METHOD(core_job_sleep), METH_VARARGS, NULL},
    {"_wait_for", METHOD(core_job_wait_for), METH_VARARGS, NULL},
    {"_call", METHOD(core_job_call), METH_VARARGS, NULL},
    {"_reject_wait", METHOD(core_job_reject_wait), METH_VARARGS, NULL},

    /* Undos */
    {"_commit", METHOD(core_job_commit), METH_NOARGS, NULL},
    {"_check_undos", METHOD(core_job_check_undos), METH_NOARGS, NULL},
    {NULL, NULL, 0, NULL},
};
