/* SPDX-License-Identifier: MIT
 *
 * The native methods behind the package jobqueue._steps. Most return the step's new state.
 */
#include "codec/codec.h"
#include "job/methods.h"

static PyObject *decode_or_none(core_state *state, jobq_step_value value)
{
    return value.body ? core_decode(state, value.format, value.body, value.n, NULL)
                      : Py_NewRef(Py_None);
}

/* Returns the fields of the Python class Outcome. Only a function or an undo that is about to run
 * gets an idempotency key. */
static PyObject *make_step_tuple(core_job *self, const jobq_step *step)
{
    char key[JOBQ_STEP_KEY_SIZE] = "";
    const bool is_about_to_run = step->state == JOBQ_STEP_RUNNING || step->state == JOBQ_STEP_UNDO;
    if (is_about_to_run && !step->child_id &&
        !core_check(self->state, jobq_job_step_key(self->job, step, key))) {
        return NULL;
    }

    PyObject *value = decode_or_none(self->state, step->value);
    PyObject *result = value ? decode_or_none(self->state, step->result) : NULL;
    if (!result) {
        Py_XDECREF(value);
        return NULL;
    }

    return Py_BuildValue("(snONNNNNNsON)", jobq_step_state_name(step->state),
                         (Py_ssize_t)step->handle, step->value.body ? Py_True : Py_False, value,
                         core_str_or_none(step->error_class), core_str_or_none(step->error_message),
                         core_str_or_none(step->error_where), core_str_or_none(step->error_trace),
                         core_str_or_none(step->child_id), key,
                         step->result.body ? Py_True : Py_False, result);
}

/* Takes self->lock, which the caller must release. That serializes the steps of a job, and keeps
 * the worker from ending it while another thread reads a step, which points into the job's memory.
 * Raises and returns false, without the lock, if the job has ended or is that of an event. */
static bool lock_job(core_job *self)
{
    if (self->kind == CORE_JOB_EVENT) {
        PyErr_Format(PyExc_RuntimeError, "the job of an event is read-only and cannot run steps");
        return false;
    }
    self->used_store = true;
    if (!core_job_begin_call(self, /* lock */ true)) {
        return false;
    }
    jobq_job_allow_overlapping_steps(self->job); /* in threads and asyncio tasks */
    return true;
}

/* Returns a value that points into `bytes`, which holds MessagePack. */
static jobq_step_value borrow_value(PyObject *bytes)
{
    return (jobq_step_value){PyBytes_AsString(bytes), (size_t)PyBytes_Size(bytes),
                             JOBQ_FORMAT_MSGPACK};
}

/* Runs `call`, a library call that fills `step`, with the job locked. Sets `result` to the step's
 * tuple, or leaves it NULL after raising. The Job's counters are copied again, because storing a
 * step resets some of them. */
#define STEP_CALL(job, step, result, call)              \
    do {                                                \
        int rc_;                                        \
        if (lock_job(job)) {                            \
            WITHOUT_GIL(rc_ = (call));                  \
            if (core_check((job)->state, rc_)) {        \
                result = make_step_tuple(job, &(step)); \
            }                                           \
            core_job_copy_numbers(job);                 \
            core_lock_release((job)->lock);             \
        }                                               \
    } while (0)

/* ---- steps that call a function -------------------------------------------------------------- */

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
    const jobq_step_value value = borrow_value(bytes);
    STEP_CALL(self, step, result, store(self->job, &step, value));
    Py_DECREF(bytes);
    return result;
}

/* _step_checkpoint(handle, cursor) */
PyObject *core_job_step_checkpoint(core_job *self, PyObject *args)
{
    return store_value(self, args, "cursor", jobq_job_step_checkpoint);
}

/* _is_preview_due() takes no lock, so the event loop can call it while a thread stores a step. */
PyObject *core_job_is_preview_due(core_job *self, PyObject *Py_UNUSED(unused))
{
    return PyBool_FromLong(jobq_job_is_preview_due(self->job));
}

/* _step_preview(handle, value) raises if the preview cannot be stored. */
PyObject *core_job_step_preview(core_job *self, PyObject *args)
{
    Py_ssize_t handle;
    PyObject *object, *result = NULL;
    if (!PyArg_ParseTuple(args, "nO", &handle, &object)) {
        return NULL;
    }
    PyObject *bytes = core_encode_bytes(self->state, object, "preview");
    if (bytes && lock_job(self)) {
        const jobq_step step = {.state = JOBQ_STEP_RUNNING, .handle = (size_t)handle};
        const jobq_step_value value = borrow_value(bytes);
        int rc;
        WITHOUT_GIL(rc = jobq_job_step_preview(self->job, &step, value));
        core_lock_release(self->lock);
        result = core_none_or_raise(self->state, rc);
    }
    Py_XDECREF(bytes);
    return result;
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
    const jobq_step_value value = borrow_value(bytes);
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
    if (!lock_job(self)) {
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

/* ---- sleeps, signals and child jobs ---------------------------------------------------------- */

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
    const jobq_step_value value = borrow_value(bytes);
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
    if (!lock_job(self)) {
        return NULL;
    }

    WITHOUT_GIL(rc = jobq_job_call(self->job, name, call, &step, children));
    core_job_copy_numbers(self);
    PyObject *list = core_check(self->state, rc) ? PyList_New(0) : NULL;
    /* SKIPPED means that the job is being undone, and this call has no stored outcome. */
    const bool has_outcomes = step.state != JOBQ_STEP_SUSPENDED && step.state != JOBQ_STEP_SKIPPED;
    for (size_t i = 0; list && has_outcomes && i < call->count; i++) {
        core_list_add(&list, make_step_tuple(self, &children[i]));
    }

    /* `list` already has the children's results, so drop the step's copy instead of decoding it.
     * That copy is normally step.value. In the state UNDO it is step.result, and step.value is the
     * undo's saved progress, which Python needs. */
    step.result = (jobq_step_value){0};
    if (step.state != JOBQ_STEP_UNDO) {
        step.value = (jobq_step_value){0};
    }
    PyObject *result = list ? Py_BuildValue("(NN)", make_step_tuple(self, &step), list) : NULL;
    core_lock_release(self->lock);
    return result;
}

/* _call(name, tuple of jobs, keys, labels, timeout or None, options of the undo, has_undo) runs
 * child jobs, and returns what call_children() does. `keys` and `labels` are as in jobq_call.
 * The public methods call the timeout `within`. */
PyObject *core_job_call(core_job *self, PyObject *args)
{
    core_str_arg name = {.name = "name"};
    PyObject *items, *timeout, *options;
    int has_undo;
    const char *keys, *labels;
    Py_ssize_t labels_size;
    int64_t ms = -1; /* no timeout */
    if (!PyArg_ParseTuple(args, "O&O!yy#OO!p", core_str_arg_read, &name, &PyTuple_Type, &items,
                          &keys, &labels, &labels_size, &timeout, &PyDict_Type, &options,
                          &has_undo) ||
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
                            .undo_options = conf,
                            .labels = labels,
                            .labels_size = (size_t)labels_size};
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

/* ---- undos ----------------------------------------------------------------------------------- */

PyObject *core_job_commit(core_job *self, PyObject *Py_UNUSED(unused))
{
    jobq_step step = {0};
    PyObject *result = NULL;
    STEP_CALL(self, step, result, jobq_job_commit(self->job, &step));
    return result;
}

PyObject *core_job_is_undoing(core_job *self, PyObject *Py_UNUSED(unused))
{
    int rc;
    if (!lock_job(self)) {
        return NULL;
    }
    WITHOUT_GIL(rc = jobq_job_is_undoing(self->job));
    core_lock_release(self->lock);
    return core_check(self->state, rc) ? PyBool_FromLong(rc) : NULL;
}

/* _check_undos() is called after the handler has ended. If the job must now fail, for example
 * because its last undo has run, it returns (whether all undos ran, reason, error class, message,
 * trace). Otherwise it returns None. */
PyObject *core_job_check_undos(core_job *self, PyObject *Py_UNUSED(unused))
{
    jobq_undo_end end;
    int rc;
    if (!lock_job(self)) {
        return NULL;
    }
    WITHOUT_GIL(rc = jobq_attempt_check_undos(self->job, &end));
    core_lock_release(self->lock);
    if (rc <= 0) {
        return core_none_or_raise(self->state, rc);
    }
    return Py_BuildValue("(OsNNN)", end.is_undone ? Py_True : Py_False, end.reason,
                         core_str_or_none(end.error_class), core_str_or_none(end.message),
                         core_str_or_none(end.trace));
}
