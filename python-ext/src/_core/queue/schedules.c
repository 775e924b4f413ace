/* SPDX-License-Identifier: MIT
 *
 * Stores and previews schedules.
 */
#include "worker.h"

#include "codec/codec.h"

typedef struct {
    jobq_message *message;
    jobq_conf *conf;
} definition;

/* `job` is (name, payload, push options). Free the definition even after a failure. */
static bool read_definition(core_state *state, PyObject *job, PyObject *options, definition *out)
{
    PyObject *name, *payload, *push_options;
    *out = (definition){0};
    if (!PyArg_ParseTuple(job, "OOO!:schedule", &name, &payload, &PyDict_Type, &push_options)) {
        return false;
    }
    out->message = jobq_message_new();
    if (!out->message) {
        core_raise_last(state);
        return false;
    }
    if (!core_message_fill(state, out->message, name, payload, push_options,
                           /* from_kwargs */ false)) {
        return false;
    }
    out->conf = core_conf_make(state, JOBQ_SCOPE_SCHEDULE, options);
    return out->conf != NULL;
}

static void free_definition(definition *schedule)
{
    jobq_message_free(schedule->message);
    jobq_conf_free(schedule->conf);
}

/* Queue._schedule(name, job, options) -> whether anything changed */
PyObject *core_queue_schedule(core_queue *self, PyObject *args)
{
    core_str_arg name = {.name = "name"};
    PyObject *job, *options;
    definition schedule;
    int rc = 0;
    if (!PyArg_ParseTuple(args, "O&O!O!:schedule", core_str_arg_read, &name, &PyTuple_Type, &job,
                          &PyDict_Type, &options)) {
        return NULL;
    }
    if (read_definition(self->state, job, options, &schedule)) {
        CORE_CALL(
            self, rc,
            jobq_queue_schedule(self->queue, name.p, name.n, schedule.message, schedule.conf));
    }
    const bool ok = core_check(self->state, rc);
    free_definition(&schedule);
    return ok ? PyBool_FromLong(rc != JOBQ_SCHEDULE_UNCHANGED) : NULL;
}

/* Worker.schedule(job, options) declares a schedule, which the worker stores when it starts. */
PyObject *core_worker_schedule(core_worker *self, PyObject *args)
{
    PyObject *job, *options;
    definition schedule;
    int rc = 0;
    if (!PyArg_ParseTuple(args, "O!O!:schedule", &PyTuple_Type, &job, &PyDict_Type, &options)) {
        return NULL;
    }
    if (read_definition(self->state, job, options, &schedule)) {
        rc = jobq_worker_schedule(self->worker, schedule.message, schedule.conf);
    }
    PyObject *result = core_none_or_raise(self->state, rc);
    free_definition(&schedule);
    return result;
}

PyObject *core_worker_store_schedules(core_worker *self, PyObject *Py_UNUSED(args))
{
    int rc = 0;
    CORE_CALL(self->queue, rc, jobq_worker_store_schedules(self->worker));
    return core_none_or_raise(self->state, rc);
}

/* Returns the runs as datetimes, or raises if `count` is an error code. */
static PyObject *make_runs(core_state *state, const int64_t *runs, int count)
{
    PyObject *list = core_check(state, count) ? PyList_New(0) : NULL;
    for (int i = 0; list && i < count; i++) {
        core_list_add(&list, core_time_from_ms(state, runs[i]));
    }
    return list;
}

/* preview_schedule(options, after, count) -> a list of datetimes */
PyObject *core_preview_schedule(PyObject *module, PyObject *args)
{
    core_state *state = core_state_of(module);
    core_int_arg count = {.name = "count"};
    PyObject *options, *after;
    int64_t runs[JOBQ_SCHEDULE_MAX_RUNS];
    jobq_token time;
    if (!PyArg_ParseTuple(args, "O!OO&:preview_schedule", &PyDict_Type, &options, &after,
                          core_int_arg_read, &count)) {
        return NULL;
    }
    if (!core_is_datetime(state, after)) {
        core_reject_type("after", after, "a datetime");
        return NULL;
    }

    jobq_conf *conf = core_time_read(state, after, &time)
                          ? core_conf_make(state, JOBQ_SCOPE_SCHEDULE, options)
                          : NULL;
    if (!conf) {
        return NULL;
    }

    const int64_t after_ms = time.as.time.seconds * 1000 + time.as.time.nanoseconds / 1000000;
    PyObject *list =
        make_runs(state, runs, jobq_schedule_preview(conf, after_ms, count.value, runs));
    jobq_conf_free(conf);
    return list;
}
