/* SPDX-License-Identifier: MIT
 *
 * The Job type. The package adds methods to it, so it is mutable.
 */
#include "classes/job.h"
#include "codec/codec.h"

#include <stddef.h>
#include <structmember.h>

/* ---- the object ------------------------------------------------------------------------------ */

/* Converts comma-separated tags, or NULL, to a list. */
static PyObject *make_tags(const char *tags)
{
    PyObject *text, *list;

    if (!tags) {
        return PyList_New(0);
    }
    text = core_str_or_none(tags);
    list = text ? PyObject_CallMethod(text, "split", "s", ",") : NULL;
    Py_XDECREF(text);
    return list;
}

static PyObject *make_context(const jobq_job *job)
{
    const char *key, *value;
    size_t key_n, value_n;
    PyObject *context = PyDict_New();
    for (size_t i = 0; context && jobq_job_context(job, i, &key, &key_n, &value, &value_n); i++) {
        PyObject *key_object = core_str(key, key_n);
        PyObject *value_object = core_str(value, value_n);
        if (!key_object || !value_object || PyDict_SetItem(context, key_object, value_object) < 0) {
            Py_CLEAR(context);
        }
        Py_XDECREF(key_object);
        Py_XDECREF(value_object);
    }
    return context;
}

/* Returns the payload and sets *error_out to None. If the payload cannot be decoded, returns None
 * and sets *error_out to the exception instead of raising it. */
static PyObject *decode_payload(core_state *state, const jobq_job *job, PyObject **error_out)
{
    size_t n;
    int format;
    const void *body = jobq_job_body(job, &n, &format);
    PyObject *payload = core_decode(state, format, body, n, NULL);
    *error_out = payload ? Py_NewRef(Py_None) : core_exception_take();
    return payload ? payload : Py_NewRef(Py_None);
}

void core_job_copy_numbers(core_job *self)
{
    for (int i = 0; i < CORE_JOB_COPIED_NUMBERS; i++) {
        self->numbers[i] = jobq_job_get(self->job, (jobq_job_number)i);
    }
}

static bool init_attribute(PyObject **slot, PyObject *value)
{
    *slot = value;
    return value != NULL;
}

static bool copy_attributes(core_job *self, const jobq_job *job)
{
    return init_attribute(&self->id, PyUnicode_FromString(jobq_job_id(job))) &&
           init_attribute(&self->name, core_str_or_none(jobq_job_name(job, NULL))) &&
           init_attribute(&self->queue_name, core_str_or_none(jobq_job_queue(job, NULL))) &&
           init_attribute(&self->flow_id, core_str_or_none(jobq_job_flow_id(job))) &&
           init_attribute(&self->tags, make_tags(jobq_job_tags(job))) &&
           init_attribute(&self->context, make_context(job));
}

PyObject *core_job_make(core_queue *queue, jobq_job *job, core_job_kind kind, PyObject **error_out)
{
    core_state *state = queue->state;
    core_job *self = (core_job *)PyType_GenericAlloc(state->job_type, 0);
    if (!self) {
        jobq_job_free(job); /* does nothing if the worker owns it */
        return NULL;
    }

    self->state = state;
    self->module = Py_NewRef(PyType_GetModule(state->job_type));
    self->queue = (core_queue *)Py_NewRef((PyObject *)queue);
    self->lock = queue->parent ? &queue->parent->lock : &queue->lock;
    self->job = job;
    self->kind = kind;
    self->decision.delay_ms = -1;
    self->has_steps = jobq_job_may_have_steps(job);
    self->needs_lock = kind == CORE_JOB_RESERVED; /* it uses the Queue's connection */
    core_job_copy_numbers(self);
    if (!copy_attributes(self, job)) {
        Py_DECREF(self);
        return NULL;
    }
    self->payload = error_out ? decode_payload(state, job, error_out) : Py_NewRef(Py_None);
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
    Py_VISIT(self->tags);
    Py_VISIT(self->cleanups);
    Py_VISIT(self->step_state);
    Py_VISIT((PyObject *)self->queue);
    return 0;
}

static int job_clear(core_job *self)
{
    Py_CLEAR(self->payload);
    Py_CLEAR(self->context);
    Py_CLEAR(self->tags);
    Py_CLEAR(self->cleanups);
    Py_CLEAR(self->step_state);
    return 0;
}

static void job_dealloc(core_job *self)
{
    PyTypeObject *type = Py_TYPE((PyObject *)self);
    PyObject_GC_UnTrack(self);
    core_job_detach(self);
    job_clear(self);
    if (self->own_lock.mutex) {
        PyThread_free_lock(self->own_lock.mutex);
    }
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
                                self->numbers[JOBQ_JOB_ATTEMPT]);
}

/* ---- attributes ------------------------------------------------------------------------------ */

static PyObject *job_kind(core_job *self, void *Py_UNUSED(closure))
{
    static const char *const names[] = {[CORE_JOB_HANDLER] = "handler",
                                        [CORE_JOB_RESERVED] = "reserved",
                                        [CORE_JOB_EVENT] = "event"};
    return core_job_check_not_ended(self) ? PyUnicode_FromString(names[self->kind]) : NULL;
}

/* Returns the JOBQ_INTERRUPT_* that the running job has received, or 0. */
static PyObject *job_interrupt(core_job *self, void *Py_UNUSED(closure))
{
    return PyLong_FromLong(self->concurrent ? self->interrupt : self->state->interrupt);
}

static PyObject *job_enqueued_at(core_job *self, void *Py_UNUSED(closure))
{
    return core_time_from_ms(self->state, self->numbers[JOBQ_JOB_ENQUEUED_AT_MS]);
}

/* The type, offset and flags of an attribute that core_job_copy_numbers() sets. */
#define NUMBER(which) T_LONGLONG, offsetof(core_job, numbers[which]), READONLY
static PyMemberDef members[] = {
    {"id", T_OBJECT_EX, offsetof(core_job, id), READONLY, "The job's id."},
    {"name", T_OBJECT_EX, offsetof(core_job, name), READONLY, "The name that selects the handler."},
    {"queue", T_OBJECT_EX, offsetof(core_job, queue_name), READONLY,
     "The name of the job's queue."},
    {"flow_id", T_OBJECT_EX, offsetof(core_job, flow_id), READONLY,
     "The id of the flow of which the job is a member or callback, or None."},
    {"payload", T_OBJECT_EX, offsetof(core_job, payload), READONLY, "The decoded payload."},
    {"tags", T_OBJECT_EX, offsetof(core_job, tags), READONLY, "The tags given to push()."},
    {"context", T_OBJECT_EX, offsetof(core_job, context), READONLY,
     "The dict of strings that was pushed as `context`."},
    {"version", NUMBER(JOBQ_JOB_VERSION), "The version of the payload format."},
    {"attempt", NUMBER(JOBQ_JOB_ATTEMPT), "The number of this attempt: failures + crashes + 1."},
    {"failures", NUMBER(JOBQ_JOB_FAILURES), "How many earlier attempts failed."},
    {"crashes", NUMBER(JOBQ_JOB_CRASHES),
     "How many earlier attempts ended with the death of their process."},
    {"releases", NUMBER(JOBQ_JOB_RELEASES), "How many times release() was called."},
    {"deliveries", NUMBER(JOBQ_JOB_DELIVERIES), "How many times the job was reserved."},
    {"stalls", NUMBER(JOBQ_JOB_STALLS),
     "How many consecutive deliveries ended with an expired lease, without using a try."},
    {"fence", NUMBER(JOBQ_JOB_FENCE),
     "A fencing token. It increases with each delivery and is not comparable between jobs."},
    /* The rest is private to the package; job.h describes the fields. `_renewed` is 1 if the job
     * was retried manually or replaced by a push. */
    {"_renewed", NUMBER(JOBQ_JOB_RENEWED), NULL},
    {"_queue", T_OBJECT, offsetof(core_job, queue), READONLY, NULL},
    {"_concurrent", T_BOOL, offsetof(core_job, concurrent), READONLY, NULL},
    {"_has_steps", T_BOOL, offsetof(core_job, has_steps), 0, NULL},
    {"_lease_lost", T_BOOL, offsetof(core_job, lease_lost), READONLY, NULL},
    {"_has_outcome", T_BOOL, offsetof(core_job, has_outcome), READONLY, NULL},
    {"_outcome", T_INT, offsetof(core_job, decision.outcome), 0, NULL},
    {"_delay_ms", T_LONGLONG, offsetof(core_job, decision.delay_ms), READONLY, NULL},
    {"_event", T_STRING, offsetof(core_job, decision.event), READONLY, NULL},
    {"_cleanups", T_OBJECT, offsetof(core_job, cleanups), 0, NULL},
    {"_run", T_OBJECT, offsetof(core_job, step_state), 0, NULL},
    {NULL, 0, 0, 0, NULL},
};

static PyGetSetDef getters[] = {
    {"enqueued_at", (getter)job_enqueued_at, NULL,
     "When the job was first pushed, as a datetime in UTC.", NULL},
    {"_interrupt", (getter)job_interrupt, NULL, NULL, NULL},
    {"_kind", (getter)job_kind, NULL, NULL, NULL},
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

PyType_Spec core_job_spec = {
    .name = "jobqueue.Job",
    .basicsize = sizeof(core_job),
    .flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_HAVE_GC | Py_TPFLAGS_DISALLOW_INSTANTIATION,
    .slots = slots,
};
