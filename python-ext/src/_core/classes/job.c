/* SPDX-License-Identifier: MIT
 *
 * The Job type, passed to handlers and returned by Queue.reserve(). More of its methods are in
 * job_end.c and job_work.c.
 */
#include "core.h"

#include <stddef.h>
#include <structmember.h>

static const jobq_job_number numbers[CORE_JOB_NUMBERS] = {
    JOBQ_JOB_VERSION,  JOBQ_JOB_ATTEMPT,    JOBQ_JOB_FAILURES, JOBQ_JOB_CRASHES,
    JOBQ_JOB_RELEASES, JOBQ_JOB_DELIVERIES, JOBQ_JOB_STALLS,   JOBQ_JOB_FENCE};

/* ---- the object ------------------------------------------------------------------------------ */

static bool pair(const void *job, size_t i, const char **key, size_t *key_n, const char **value,
                 size_t *value_n)
{
    return jobq_job_context(job, i, key, key_n, value, value_n);
}

PyObject *core_job_make(core_queue *queue, jobq_job *job, core_job_kind kind, PyObject *payload)
{
    size_t n;
    core_state *state = queue->state;
    core_job *self = PyObject_GC_New(core_job, state->job_type);
    if (!self) {
        Py_XDECREF(payload);
        return NULL;
    }
    memset((char *)self + sizeof(PyObject), 0, sizeof(*self) - sizeof(PyObject));
    self->state = state;
    self->module = Py_NewRef(PyType_GetModule(state->job_type));
    self->queue = (core_queue *)Py_NewRef((PyObject *)queue);
    self->job = job;
    self->kind = kind;
    self->needs_lock = kind == CORE_RESERVED;
    self->delay_ms = -1;
    self->payload = payload;
    self->id = PyUnicode_FromString(jobq_job_id(job));
    const char *text = jobq_job_name(job, &n);
    self->name = PyUnicode_DecodeUTF8(text, (Py_ssize_t)n, "replace");
    text = jobq_job_queue(job, &n);
    self->queue_name = PyUnicode_DecodeUTF8(text, (Py_ssize_t)n, "replace");
    self->context = core_context(pair, job);
    for (size_t i = 0; i < CORE_JOB_NUMBERS; i++) {
        self->numbers[i] = jobq_job_get(job, numbers[i]);
    }
    self->enqueued_at_ms = jobq_job_get(job, JOBQ_JOB_ENQUEUED_AT_MS);
    PyObject_GC_Track(self);
    if (!self->payload || !self->id || !self->name || !self->queue_name || !self->context) {
        self->kind = CORE_EVENT; /* the caller keeps ownership of `job` */
        Py_DECREF(self);
        return NULL;
    }
    return (PyObject *)self;
}

void core_job_detach(core_job *job)
{
    if (job->kind == CORE_RESERVED) {
        jobq_job_free(job->job);
    }
    job->job = NULL;
}

static int job_traverse(core_job *self, visitproc visit, void *arg)
{
    Py_VISIT(Py_TYPE((PyObject *)self));
    Py_VISIT(self->module);
    Py_VISIT(self->payload);
    Py_VISIT(self->context);
    Py_VISIT(self->defers);
    Py_VISIT((PyObject *)self->queue);
    return 0;
}

static int job_clear(core_job *self)
{
    Py_CLEAR(self->payload);
    Py_CLEAR(self->context);
    Py_CLEAR(self->defers);
    return 0;
}

static void job_dealloc(core_job *self)
{
    PyTypeObject *type = Py_TYPE((PyObject *)self);
    PyObject_GC_UnTrack(self);
    core_job_detach(self);
    job_clear(self);
    Py_XDECREF(self->id);
    Py_XDECREF(self->name);
    Py_XDECREF(self->queue_name);
    Py_XDECREF((PyObject *)self->queue);
    Py_XDECREF(self->module);
    PyObject_GC_Del(self);
    Py_DECREF(type);
}

static PyObject *job_repr(core_job *self)
{
    return PyUnicode_FromFormat("<Job %U %U, attempt %lld>", self->name, self->id,
                                (long long)self->numbers[1]);
}

/* ---- while it runs --------------------------------------------------------------------------- */

static PyObject *job_defer(core_job *self, PyObject *callable)
{
    if (!core_job_check_attached(self)) {
        return NULL;
    }
    if (self->kind != CORE_HANDLER) {
        return core_raise_logic("defer() is for handlers");
    }
    if (!PyCallable_Check(callable)) {
        return core_raise_type("defer(): a callable is expected");
    }
    if ((!self->defers && !(self->defers = PyList_New(0))) ||
        PyList_Append(self->defers, callable) < 0) {
        return NULL;
    }
    return Py_NewRef(callable);
}

static PyObject *job_extend(core_job *self, PyObject *unused)
{
    int rc = 0;
    (void)unused;
    if (!core_job_check_attached(self)) {
        return NULL;
    }
    CORE_JOB_CALL(self, false, rc, jobq_job_extend(self->job));
    if (PyErr_Occurred()) {
        return NULL;
    }
    if (rc < 0) {
        return core_raise_last(self->state);
    }
    Py_RETURN_NONE;
}

/* Returns 1, 0, or -1 after raising. Outside a pool this may query the store. */
static int poll_cancelled(core_job *self)
{
    bool cancelled = false;
    if (!core_job_check_attached(self)) {
        return -1;
    }
    CORE_JOB_CALL(self, false, cancelled, jobq_job_is_cancelled(self->job));
    return PyErr_Occurred() ? -1 : cancelled;
}

static PyObject *job_is_cancelled(core_job *self, PyObject *unused)
{
    (void)unused;
    const int cancelled = poll_cancelled(self);
    return cancelled < 0 ? NULL : PyBool_FromLong(cancelled);
}

static PyObject *job_is_stopping(core_job *self, PyObject *unused)
{
    (void)unused;
    return core_job_check_attached(self) ? PyBool_FromLong(jobq_job_is_stopping(self->job)) : NULL;
}

static PyObject *job_checkpoint(core_job *self, PyObject *unused)
{
    (void)unused;
    const int cancelled = poll_cancelled(self);
    if (cancelled) {
        return cancelled < 0                 ? NULL
               : jobq_job_is_lost(self->job) ? core_raise_lease_lost(self->state)
                                             : core_raise_cancelled(self->state);
    }
    const int kind = self->concurrent ? jobq_job_interrupted(self->job) : JOBQ_INTERRUPT_NONE;
    if (kind != JOBQ_INTERRUPT_NONE) {
        self->interrupt = kind;
        return core_raise_interrupt(self->state, kind, self->job);
    }
    if (self->state->job == self->job && self->state->armed &&
        core_interrupt_take(self->state) < 0) {
        return NULL;
    }
    Py_RETURN_NONE;
}

static PyObject *job_age(core_job *self, PyObject *unused)
{
    (void)unused;
    return core_job_check_attached(self)
               ? PyFloat_FromDouble((double)jobq_job_get(self->job, JOBQ_JOB_AGE_MS) / 1000.0)
               : NULL;
}

static PyObject *job_remaining(core_job *self, PyObject *unused)
{
    (void)unused;
    if (!core_job_check_attached(self)) {
        return NULL;
    }
    const int64_t ms = jobq_job_get(self->job, JOBQ_JOB_REMAINING_MS);
    if (ms < 0) {
        Py_RETURN_NONE;
    }
    return PyFloat_FromDouble((double)ms / 1000.0);
}

/* ---- for worker.py --------------------------------------------------------------------------- */

/* _resolve_ending(ending) -> ending: see jobq_job_resolve_outcome */
static PyObject *job_resolve_ending(core_job *self, PyObject *value)
{
    const long outcome = PyLong_AsLong(value);
    if (PyErr_Occurred() || !core_job_check_attached(self)) {
        return NULL;
    }
    return PyLong_FromLong(jobq_job_resolve_outcome(self->job, (jobq_outcome)outcome));
}

static PyObject *job_set_cooperative(core_job *self, PyObject *unused)
{
    (void)unused;
    jobq_job_set_cooperative(self->job);
    Py_RETURN_NONE;
}

static PyObject *job_decision(core_job *self, void *unused)
{
    (void)unused;
    if (!self->decided) {
        Py_RETURN_NONE;
    }
    return Py_BuildValue("(iL)", (int)self->decision, (long long)self->delay_ms);
}

/* Makes the outcome final. A later release(), fail() or delete() from a listener or cleanup then
 * raises instead of being silently ignored. */
static PyObject *job_seal(core_job *self, PyObject *outcome)
{
    const long value = PyLong_AsLong(outcome);
    if (PyErr_Occurred()) {
        return NULL;
    }
    self->decided = true;
    self->decision = (jobq_outcome)value;
    Py_RETURN_NONE;
}

static PyObject *job_next_defer(core_job *self, PyObject *unused)
{
    (void)unused;
    const Py_ssize_t n = self->defers ? PyList_Size(self->defers) : 0;
    if (n == 0) {
        Py_RETURN_NONE;
    }
    PyObject *last = Py_NewRef(PyList_GetItem(self->defers, n - 1));
    if (PyList_SetSlice(self->defers, n - 1, n, NULL) < 0) {
        Py_CLEAR(last);
    }
    return last;
}

static PyObject *job_number(core_job *self, void *which)
{
    return PyLong_FromLongLong(self->numbers[(intptr_t)which]);
}

static PyObject *job_interrupt(core_job *self, void *unused)
{
    (void)unused;
    return PyLong_FromLong(self->interrupt);
}

static PyObject *job_enqueued_at(core_job *self, void *unused)
{
    (void)unused;
    return core_time_from_ms(self->state, self->enqueued_at_ms ? self->enqueued_at_ms : 1);
}

/* ---- the type -------------------------------------------------------------------------------- */

#define NAMED METH_VARARGS | METH_KEYWORDS
static PyMethodDef methods[] = {
    {"release", (PyCFunction)(void (*)(void))core_job_release, NAMED,
     "release($self, /, delay=0)\n--\n\n"
     "Returns the job to the queue after `delay` seconds without using up a try."},
    {"fail", (PyCFunction)(void (*)(void))core_job_fail, NAMED,
     "fail($self, /, reason)\n--\n\n"
     "Marks the job as dead without retrying it. reason is a string or an exception."},
    {"delete", (PyCFunction)core_job_delete, METH_NOARGS,
     "delete($self, /)\n--\n\n"
     "Marks the job as done, even if the handler raises afterwards."},
    {"done", (PyCFunction)(void (*)(void))core_job_done, NAMED,
     "done($self, /, result=None)\n--\n\n"
     "Completes a job obtained from Queue.reserve().\n\n"
     "The result is stored if track or keep_done is set. If it cannot be serialized,\n"
     "PayloadError is raised and the job stays reserved. Raises LeaseLost if this attempt no\n"
     "longer owns the job."},
    {"retry", (PyCFunction)(void (*)(void))core_job_retry, NAMED,
     "retry($self, /, delay=None, error=None)\n--\n\n"
     "Records a failed attempt of a job obtained from Queue.reserve(). If the job has tries\n"
     "left, it is retried after `delay`, which defaults to the backoff."},
    {"defer", (PyCFunction)job_defer, METH_O,
     "defer($self, cleanup, /)\n--\n\n"
     "Runs cleanup() after the handler returns or raises. Cleanups run in reverse order."},
    {"extend", (PyCFunction)job_extend, METH_NOARGS,
     "extend($self, /)\n--\n\n"
     "Renews the lease of a job that runs inline or came from Queue.reserve(). In a pool it\n"
     "only checks the lease. Raises LeaseLost if the lease was lost."},
    {"is_cancelled", (PyCFunction)job_is_cancelled, METH_NOARGS,
     "is_cancelled($self, /)\n--\n\n"
     "Returns whether the job was cancelled or its lease was lost."},
    {"is_stopping", (PyCFunction)job_is_stopping, METH_NOARGS,
     "is_stopping($self, /)\n--\n\n"
     "Returns whether the worker was asked to stop."},
    {"checkpoint", (PyCFunction)job_checkpoint, METH_NOARGS,
     "checkpoint($self, /)\n--\n\n"
     "Raises LeaseLost, JobTimeout or JobStop when the job should not go on."},
    {"age", (PyCFunction)job_age, METH_NOARGS,
     "age($self, /)\n--\n\nSeconds since the first enqueue, by the store's clock."},
    {"remaining", (PyCFunction)job_remaining, METH_NOARGS,
     "remaining($self, /)\n--\n\n"
     "Returns the seconds until the timeout, or None if the job has no timeout."},
    {"progress", (PyCFunction)(void (*)(void))core_job_progress, NAMED,
     "progress($self, /, percent, note=None)\n--\n\n"
     "Reports progress (0 to 100) and a note of up to 1024 bytes, which Queue.find()\n"
     "returns. A worker stores the latest value about once a second. For a job from\n"
     "Queue.reserve(), this can raise LeaseLost."},
    {"execute_fenced", (PyCFunction)core_job_execute_fenced, METH_O,
     "execute_fenced($self, statement, /)\n--\n\n"
     "Executes [SQL or script, parameters] atomically with a check that this attempt still\n"
     "owns the job. If it does not, raises LeaseLost and executes nothing.\n\n"
     "Returns the first column of the first row, or else the number of rows changed.\n"
     "Parameters can be None, bool, int, float, str or bytes."},
    {"done_statement", (PyCFunction)(void (*)(void))core_job_done_statement, NAMED,
     "done_statement($self, /, paramstyle=None, result=None)\n--\n\n"
     "Returns the (SQL, parameters) that complete this job inside your own transaction\n"
     "(PostgreSQL, MariaDB, SQLite). The statement fails if the lease was lost. After the\n"
     "commit, return from the handler as usual.\n\n"
     "See Queue.push_statement() for paramstyle. `result` is stored if track or keep_done is\n"
     "set; the handler's return value is ignored."},
    {"fingerprint", (PyCFunction)core_job_fingerprint, METH_NOARGS,
     "fingerprint($self, /)\n--\n\n"
     "Returns the hexadecimal SHA-256 of the name, version and payload, without the id."},
    {"_take_result", (PyCFunction)core_job_take_result, METH_O, NULL},
    {"_set_error", (PyCFunction)core_job_set_error, METH_O, NULL},
    {"_resolve_ending", (PyCFunction)job_resolve_ending, METH_O, NULL},
    {"_set_cooperative", (PyCFunction)job_set_cooperative, METH_NOARGS, NULL},
    {"_seal", (PyCFunction)job_seal, METH_O, NULL},
    {"_next_defer", (PyCFunction)job_next_defer, METH_NOARGS, NULL},
    {NULL, NULL, 0, NULL},
};

static PyMemberDef members[] = {
    {"id", T_OBJECT_EX, offsetof(core_job, id), READONLY, "the job's id"},
    {"name", T_OBJECT_EX, offsetof(core_job, name), READONLY, "the job's name"},
    {"queue", T_OBJECT_EX, offsetof(core_job, queue_name), READONLY, "the queue it came from"},
    {"payload", T_OBJECT_EX, offsetof(core_job, payload), READONLY, "the decoded payload"},
    {"context", T_OBJECT_EX, offsetof(core_job, context), READONLY, "string metadata"},
    {NULL, 0, 0, 0, NULL},
};

#define NUMBER(i) ((void *)(intptr_t)(i))
static PyGetSetDef getters[] = {
    {"version", (getter)job_number, NULL, "version of the payload format", NUMBER(0)},
    {"attempt", (getter)job_number, NULL, "failures + crashes + 1", NUMBER(1)},
    {"failures", (getter)job_number, NULL, "attempts that failed", NUMBER(2)},
    {"crashes", (getter)job_number, NULL, "attempts in which the process died", NUMBER(3)},
    {"releases", (getter)job_number, NULL, "times it released itself", NUMBER(4)},
    {"deliveries", (getter)job_number, NULL, "times it was reserved", NUMBER(5)},
    {"stalls", (getter)job_number, NULL, "leases lost in a row", NUMBER(6)},
    {"fence", (getter)job_number, NULL,
     "increases with each delivery of this job; not comparable between jobs", NUMBER(7)},
    {"enqueued_at", (getter)job_enqueued_at, NULL, "when it was first pushed", NULL},
    {"_decision", (getter)job_decision, NULL, NULL, NULL},
    {"_interrupt", (getter)job_interrupt, NULL, NULL, NULL},
    {NULL, NULL, NULL, NULL, NULL},
};

static PyType_Slot slots[] = {
    {Py_tp_doc, "A reserved job, passed to a handler or returned by Queue.reserve()."},
    {Py_tp_traverse, job_traverse},
    {Py_tp_clear, job_clear},
    {Py_tp_dealloc, job_dealloc},
    {Py_tp_repr, job_repr},
    {Py_tp_methods, methods},
    {Py_tp_members, members},
    {Py_tp_getset, getters},
    {0, NULL},
};

static PyType_Spec spec = {
    .name = "jobqueue.Job",
    .basicsize = sizeof(core_job),
    .flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_HAVE_GC | Py_TPFLAGS_DISALLOW_INSTANTIATION |
             Py_TPFLAGS_IMMUTABLETYPE,
    .slots = slots,
};

PyTypeObject *core_job_type(PyObject *module)
{
    return (PyTypeObject *)PyType_FromModuleAndSpec(module, &spec, NULL);
}
