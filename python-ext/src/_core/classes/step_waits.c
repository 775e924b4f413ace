/* SPDX-License-Identifier: MIT
 *
 * The native methods with which a handler sleeps, waits for a signal, or calls child jobs.
 */
#include "classes/step_call.h"
#include "codec/codec.h"

/* _sleep(name, seconds) */
PyObject *core_job_sleep(core_job *self, PyObject *args)
{
    core_str_arg name = {.name = "name"};
    jobq_step step = {0};
    PyObject *seconds, *result = NULL;
    int64_t ms;
    if (PyArg_ParseTuple(args, "O&O", core_str_arg_read, &name, &seconds) &&
        core_read_duration(seconds, "seconds", &ms)) {
        STEP_CALL(self, step, result, jobq_job_sleep(self->job, name.p, ms, &step));
    }
    return result;
}

/* _wait_for(list of names, timeout or None) -> (step, index of the signal's name) */
PyObject *core_job_wait_for(core_job *self, PyObject *args)
{
    core_names names = {0};
    jobq_step step = {0};
    PyObject *list, *timeout, *result = NULL;
    int64_t ms = -1; /* no timeout */
    size_t index = 0;
    if (PyArg_ParseTuple(args, "O!O", &PyList_Type, &list, &timeout) &&
        (timeout == Py_None || core_read_duration(timeout, "timeout", &ms)) &&
        core_strings_read(&names, Py_NewRef(list), "name")) {
        STEP_CALL(self, step, result,
                  jobq_job_wait_for_any(self->job, names.names, names.count, ms, &step, &index));
    }
    core_names_free(&names);
    return result ? Py_BuildValue("(Nn)", result, (Py_ssize_t)index) : NULL;
}

/* _signal(id, name, value, idempotency key or None) sends a signal to a job. Returns False if the
 * job has already ended. */
PyObject *core_queue_signal(core_queue *self, PyObject *args)
{
    core_str_arg id = {.name = "id"}, name = {.name = "name"};
    core_str_arg key = {.name = "key", .optional = true};
    PyObject *object;
    int rc = 0;
    if (!PyArg_ParseTuple(args, "O&O&OO&", core_str_arg_read, &id, core_str_arg_read, &name,
                          &object, core_str_arg_read, &key)) {
        return NULL;
    }
    PyObject *bytes = core_encode_bytes(self->state, object, "value");
    if (!bytes) {
        return NULL;
    }
    const jobq_step_value value = core_step_borrow_value(bytes);
    CORE_CALL(self, rc, jobq_queue_signal(self->queue, id.p, name.p, value, key.p));
    Py_DECREF(bytes);
    return core_check(self->state, rc) ? PyBool_FromLong(rc != JOBQ_SIGNAL_JOB_ENDED) : NULL;
}

/* Pushes the child jobs, unless an earlier run has done so. Returns (the call's step, a list with
 * the outcome of each child job as a step). The list is empty until they have all ended. */
static PyObject *call_children(core_job *self, const char *name, const jobq_call *call,
                               jobq_step *children)
{
    jobq_step step = {0};
    int rc = 0;
    if (!core_job_lock(self)) {
        return NULL;
    }

    WITHOUT_GIL(rc = jobq_job_call(self->job, name, call, &step, children));
    core_job_copy_numbers(self);
    PyObject *list = core_check(self->state, rc) ? PyList_New(0) : NULL;
    /* SKIPPED means that the job is being undone, and this call has no stored outcome. */
    const bool has_outcomes = step.state != JOBQ_STEP_SUSPENDED && step.state != JOBQ_STEP_SKIPPED;
    for (size_t i = 0; list && has_outcomes && i < call->count; i++) {
        core_list_add(&list, core_step_make_tuple(self, &children[i]));
    }

    /* `list` already has the children's results, so drop the step's copy instead of decoding it.
     * That copy is normally step.value. In the state UNDO it is step.result, and step.value is the
     * undo's saved progress, which Python needs. */
    step.result = (jobq_step_value){0};
    if (step.state != JOBQ_STEP_UNDO) {
        step.value = (jobq_step_value){0};
    }
    PyObject *result = list ? Py_BuildValue("(NN)", core_step_make_tuple(self, &step), list) : NULL;
    core_lock_release(self->lock);
    return result;
}

/* _call(name, tuple of jobs, keys, timeout or None, options of the undo, has_undo) runs child jobs,
 * and returns what call_children() does. `keys` are bytes that identify the jobs, to detect that a
 * later run passes others. The public methods call the timeout `within`. */
PyObject *core_job_call(core_job *self, PyObject *args)
{
    core_str_arg name = {.name = "name"};
    PyObject *items, *timeout, *options;
    int has_undo;
    const char *keys;
    int64_t ms = -1; /* no timeout */
    if (!PyArg_ParseTuple(args, "O&O!yOO!p", core_str_arg_read, &name, &PyTuple_Type, &items, &keys,
                          &timeout, &PyDict_Type, &options, &has_undo) ||
        (timeout != Py_None && !core_read_duration(timeout, "within", &ms))) {
        return NULL;
    }

    const size_t n = (size_t)PyTuple_Size(items);
    jobq_step *children = PyMem_Calloc(n + 1, sizeof(*children)); /* n may be 0 */
    if (!children) {
        return PyErr_NoMemory();
    }

    jobq_conf *conf = core_conf_make(self->state, JOBQ_SCOPE_HANDLER, options);
    jobq_message **messages = conf ? core_messages_new(self->state, items) : NULL;
    const jobq_call call = {.messages = messages,
                            .count = n,
                            .keys = keys,
                            .keys_size = strlen(keys),
                            .timeout_ms = ms,
                            .has_undo = has_undo,
                            .undo_options = conf};
    PyObject *result = messages ? call_children(self, name.p, &call, children) : NULL;
    core_messages_free(messages);
    jobq_conf_free(conf);
    PyMem_Free(children);
    return result;
}

/* _reject_wait(name) raises the error for two sleeps, waits or calls at the same time, as with
 * asyncio.gather(). */
PyObject *core_job_reject_wait(core_job *self, PyObject *args)
{
    core_str_arg name = {.name = "name"};
    jobq_step step = {0};
    PyObject *result = NULL;
    if (PyArg_ParseTuple(args, "O&", core_str_arg_read, &name)) {
        STEP_CALL(self, step, result, jobq_job_reject_concurrent_wait(self->job, name.p));
    }
    return result;
}

PyObject *core_job_is_suspended(core_job *self, PyObject *Py_UNUSED(unused))
{
    return core_job_check_not_ended(self) ? PyBool_FromLong(jobq_job_is_suspended(self->job))
                                          : NULL;
}
