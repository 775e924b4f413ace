/* SPDX-License-Identifier: MIT
 *
 * The native methods behind the package jobqueue._steps. Most return the step's new state.
 */
#include "classes/step_call.h"
#include "codec/codec.h"

/* check_step_caller(name, enclosing step or None, open connection or None) */
PyObject *core_check_step_caller(PyObject *module, PyObject *args)
{
    core_str_arg name = {.name = "name"};
    const char *enclosing, *connection;
    if (!PyArg_ParseTuple(args, "O&zz", core_str_arg_read, &name, &enclosing, &connection)) {
        return NULL;
    }
    return core_none_or_raise(core_state_of(module),
                              jobq_step_check_caller(name.p, enclosing, connection));
}

/* _step_begin(name, options, undoable) begins a step, or returns its stored outcome. `undoable` is
 * truthy if the step has an undo. */
PyObject *core_job_step_begin(core_job *self, PyObject *args)
{
    core_str_arg name = {.name = "name"};
    jobq_step step = {0};
    PyObject *options, *result = NULL;
    int has_undo;
    if (!PyArg_ParseTuple(args, "O&O!p", core_str_arg_read, &name, &PyDict_Type, &options,
                          &has_undo)) {
        return NULL;
    }
    jobq_conf *conf = core_conf_make(self->state, JOBQ_SCOPE_HANDLER, options);
    if (conf) {
        STEP_CALL(self, step, result,
                  has_undo ? jobq_job_step_begin_with_undo(self->job, name.p, conf, &step)
                           : jobq_job_step_begin(self->job, name.p, conf, &step));
        jobq_conf_free(conf);
    }
    return result;
}

/* Parses the arguments (handle, value), and passes the encoded value of that running step to
 * `store`. */
static PyObject *store_value(core_job *self, PyObject *args, const char *name_in_errors,
                             int (*store)(jobq_job *, jobq_step *, jobq_step_value))
{
    Py_ssize_t handle;
    PyObject *object, *result = NULL;
    if (!PyArg_ParseTuple(args, "nO", &handle, &object)) {
        return NULL;
    }
    PyObject *bytes = core_encode_bytes(self->state, object, name_in_errors);
    if (!bytes) {
        return NULL;
    }
    jobq_step step = {.state = JOBQ_STEP_RUNNING, .handle = (size_t)handle};
    const jobq_step_value value = core_step_borrow_value(bytes);
    STEP_CALL(self, step, result, store(self->job, &step, value));
    Py_DECREF(bytes);
    return result;
}

/* _step_checkpoint(handle, cursor) */
PyObject *core_job_step_checkpoint(core_job *self, PyObject *args)
{
    return store_value(self, args, "cursor", jobq_job_step_checkpoint);
}

/* _step_done(handle, result) */
PyObject *core_job_step_done(core_job *self, PyObject *args)
{
    return store_value(self, args, "result", jobq_job_step_done);
}

/* _step_done_without_result(handle, reason as bytes) is for a function that has succeeded, but
 * whose result cannot be stored, for example because it is too large. */
PyObject *core_job_step_done_without_result(core_job *self, PyObject *args)
{
    Py_ssize_t handle;
    const char *reason;
    PyObject *result = NULL;
    if (PyArg_ParseTuple(args, "ny", &handle, &reason)) {
        jobq_step step = {.state = JOBQ_STEP_RUNNING, .handle = (size_t)handle};
        STEP_CALL(self, step, result, jobq_job_step_done_without_result(self->job, &step, reason));
    }
    return result;
}

/* _step_failed(handle, description, code, options) stores the exception of a step's function.
 * `code` is its attribute code or errno, or None. Returns (step, whether it is retried). */
PyObject *core_job_step_failed(core_job *self, PyObject *args)
{
    Py_ssize_t handle;
    jobq_exception exception;
    int rc = 0;
    PyObject *code, *options, *result = NULL;
    if (!PyArg_ParseTuple(args, "nO&OO!", &handle, core_exception_read, &exception, &code,
                          &PyDict_Type, &options)) {
        return NULL;
    }

    PyObject *bytes = core_encode_bytes(self->state, code, "code");
    if (!bytes) {
        return NULL;
    }
    jobq_step step = {.state = JOBQ_STEP_RUNNING, .handle = (size_t)handle};
    jobq_conf *conf = core_conf_make(self->state, JOBQ_SCOPE_HANDLER, options);
    const jobq_step_value value = core_step_borrow_value(bytes);
    if (conf) {
        STEP_CALL(self, step, result,
                  rc = jobq_job_step_failed(self->job, &step, &exception, value, conf));
    }
    jobq_conf_free(conf);
    Py_DECREF(bytes);
    return result ? Py_BuildValue("(NN)", result, PyBool_FromLong(rc)) : NULL;
}

/* _steps_caught(tuple of handles) says that the handler runs steps concurrently, and that it has
 * caught the failures of these steps. When a failed job is retried, only the steps with uncaught
 * failures run again. The library can infer which those are only if steps run in sequence. */
PyObject *core_job_steps_caught(core_job *self, PyObject *handles)
{
    if (!core_job_lock(self)) {
        return NULL;
    }
    jobq_job_steps_set_concurrent(self->job);
    for (Py_ssize_t i = 0; i < PyTuple_Size(handles); i++) {
        const jobq_step step = {.handle = PyLong_AsSize_t(PyTuple_GetItem(handles, i))};
        jobq_job_step_caught(self->job, &step);
    }
    core_lock_release(self->lock);
    return core_none_or_raise(self->state, 0);
}
