/* SPDX-License-Identifier: MIT
 *
 * The Job type, passed to handlers and returned by Queue.reserve(). Its methods are in
 * job_methods.c. jobqueue/steps.py adds more, so the type is mutable.
 */
#include "classes/job.h"
#include "codec/codec.h"

#include <stddef.h>
#include <structmember.h>

/* Indexes into core_job.counters and counter_fields. */
enum {
    COUNTER_VERSION,
    COUNTER_ATTEMPT,
    COUNTER_FAILURES,
    COUNTER_CRASHES,
    COUNTER_RELEASES,
    COUNTER_DELIVERIES,
    COUNTER_STALLS,
    COUNTER_FENCE
};
static const jobq_job_number counter_fields[CORE_JOB_COUNTERS] = {
    JOBQ_JOB_VERSION,  JOBQ_JOB_ATTEMPT,    JOBQ_JOB_FAILURES, JOBQ_JOB_CRASHES,
    JOBQ_JOB_RELEASES, JOBQ_JOB_DELIVERIES, JOBQ_JOB_STALLS,   JOBQ_JOB_FENCE};

/* ---- the object ------------------------------------------------------------------------------ */

static bool context_entry(const void *job, size_t i, const char **key, size_t *key_n,
                          const char **value, size_t *value_n)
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
    self->needs_lock = kind == CORE_JOB_RESERVED;
    self->delay_ms = -1;
    self->payload = payload;
    self->id = PyUnicode_FromString(jobq_job_id(job));
    const char *name = jobq_job_name(job, &n);
    self->name = core_str(name, n);
    name = jobq_job_queue(job, &n);
    self->queue_name = core_str(name, n);
    self->flow_id = core_str_or_none(jobq_job_flow_id(job));
    self->context = core_context_make(context_entry, job);
    for (size_t i = 0; i < CORE_JOB_COUNTERS; i++) {
        self->counters[i] = jobq_job_get(job, counter_fields[i]);
    }
    self->enqueued_at_ms = jobq_job_get(job, JOBQ_JOB_ENQUEUED_AT_MS);
    PyObject_GC_Track(self);
    if (!self->payload || !self->id || !self->name || !self->queue_name || !self->flow_id ||
        !self->context) {
        self->kind = CORE_JOB_EVENT; /* the caller keeps ownership of `job` */
        Py_DECREF(self);
        return NULL;
    }
    return (PyObject *)self;
}

void core_job_detach(core_job *job)
{
    if (job->kind == CORE_JOB_RESERVED) {
        jobq_job_free(job->job);
    }
    job->job = NULL;
}

bool core_job_check_not_ended(core_job *self)
{
    if (!self->job) {
        PyErr_Format(PyExc_RuntimeError, "the job has ended");
    }
    return self->job != NULL;
}

static int job_traverse(core_job *self, visitproc visit, void *arg)
{
    Py_VISIT(Py_TYPE((PyObject *)self));
    Py_VISIT(self->module);
    Py_VISIT(self->payload);
    Py_VISIT(self->context);
    Py_VISIT(self->cleanups);
    Py_VISIT(self->run);
    Py_VISIT((PyObject *)self->queue);
    return 0;
}

static int job_clear(core_job *self)
{
    Py_CLEAR(self->payload);
    Py_CLEAR(self->context);
    Py_CLEAR(self->cleanups);
    Py_CLEAR(self->run);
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
    Py_XDECREF(self->flow_id);
    Py_XDECREF((PyObject *)self->queue);
    Py_XDECREF(self->module);
    PyObject_GC_Del(self);
    Py_DECREF(type);
}

static PyObject *job_repr(core_job *self)
{
    return PyUnicode_FromFormat("<Job %U %U, attempt %lld>", self->name, self->id,
                                (long long)self->counters[COUNTER_ATTEMPT]);
}

/* ---- attributes ------------------------------------------------------------------------------ */

/* (outcome, delay in ms or -1) after release(), fail() or delete(), otherwise None. */
static PyObject *job_outcome(core_job *self, void *Py_UNUSED(closure))
{
    if (!self->has_outcome) {
        Py_RETURN_NONE;
    }
    return Py_BuildValue("(iL)", (int)self->outcome, (long long)self->delay_ms);
}

static PyObject *job_counter(core_job *self, void *index)
{
    return PyLong_FromLongLong(self->counters[(intptr_t)index]);
}

/* For a job run with async_concurrency: the JOBQ_INTERRUPT_* (timeout or stop) received, or 0. */
static PyObject *job_interrupt(core_job *self, void *Py_UNUSED(closure))
{
    return PyLong_FromLong(self->interrupt);
}

static PyObject *job_enqueued_at(core_job *self, void *Py_UNUSED(closure))
{
    return core_time_from_ms(self->state, self->enqueued_at_ms);
}

static PyMemberDef members[] = {
    {"id", T_OBJECT_EX, offsetof(core_job, id), READONLY, "The job's id."},
    {"name", T_OBJECT_EX, offsetof(core_job, name), READONLY, "The name that selects the handler."},
    {"queue", T_OBJECT_EX, offsetof(core_job, queue_name), READONLY,
     "The name of the job's queue."},
    {"flow_id", T_OBJECT_EX, offsetof(core_job, flow_id), READONLY,
     "The id of the flow of which the job is a member or callback, or None."},
    {"payload", T_OBJECT_EX, offsetof(core_job, payload), READONLY, "The decoded payload."},
    {"context", T_OBJECT_EX, offsetof(core_job, context), READONLY,
     "The dict of strings that was pushed as `context`."},
    {"_run", T_OBJECT, offsetof(core_job, run), 0, NULL},
    {NULL, 0, 0, 0, NULL},
};

#define INDEX(i) ((void *)(intptr_t)(i))
static PyGetSetDef getters[] = {
    {"version", (getter)job_counter, NULL, "The version of the payload format.",
     INDEX(COUNTER_VERSION)},
    {"attempt", (getter)job_counter, NULL, "The number of this attempt: failures + crashes + 1.",
     INDEX(COUNTER_ATTEMPT)},
    {"failures", (getter)job_counter, NULL, "How many earlier attempts failed.",
     INDEX(COUNTER_FAILURES)},
    {"crashes", (getter)job_counter, NULL,
     "How many earlier attempts ended with the death of their process.", INDEX(COUNTER_CRASHES)},
    {"releases", (getter)job_counter, NULL, "How many times release() was called.",
     INDEX(COUNTER_RELEASES)},
    {"deliveries", (getter)job_counter, NULL, "How many times the job was reserved.",
     INDEX(COUNTER_DELIVERIES)},
    {"stalls", (getter)job_counter, NULL,
     "How many consecutive deliveries ended with an expired lease, without using a try.",
     INDEX(COUNTER_STALLS)},
    {"fence", (getter)job_counter, NULL,
     "A fencing token. It increases with each delivery and is not comparable between jobs.",
     INDEX(COUNTER_FENCE)},
    {"enqueued_at", (getter)job_enqueued_at, NULL,
     "When the job was first pushed, as a datetime in UTC.", NULL},
    {"_outcome", (getter)job_outcome, NULL, NULL, NULL},
    {"_interrupt", (getter)job_interrupt, NULL, NULL, NULL},
    {NULL, NULL, NULL, NULL, NULL},
};

static PyType_Slot slots[] = {
    {Py_tp_doc, "A reserved job, passed to a handler or returned by Queue.reserve().\n\n"
                "Any thread may call its methods. After the attempt has ended they raise\n"
                "RuntimeError, while the attributes remain readable."},
    {Py_tp_traverse, job_traverse},
    {Py_tp_clear, job_clear},
    {Py_tp_dealloc, job_dealloc},
    {Py_tp_repr, job_repr},
    {Py_tp_methods, core_job_methods},
    {Py_tp_members, members},
    {Py_tp_getset, getters},
    {0, NULL},
};

static PyType_Spec spec = {
    .name = "jobqueue.Job",
    .basicsize = sizeof(core_job),
    .flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_HAVE_GC | Py_TPFLAGS_DISALLOW_INSTANTIATION,
    .slots = slots,
};

PyTypeObject *core_job_type(PyObject *module)
{
    return (PyTypeObject *)PyType_FromModuleAndSpec(module, &spec, NULL);
}
