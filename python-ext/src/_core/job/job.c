/* SPDX-License-Identifier: MIT
 *
 * Creates a Job from the library's job, and invalidates it when that has ended.
 */
#include "job.h"
#include "codec/codec.h"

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
