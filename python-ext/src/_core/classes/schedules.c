/* SPDX-License-Identifier: MIT
 *
 * The native part of schedules (periodic jobs). jobqueue/queue.py has the public methods.
 */
#include "classes/schedules.h"

#include "codec/codec.h"

/* The arguments that define a schedule: the job as a message, and the schedule's options. */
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
    return core_message_fill(state, out->message, name, payload, push_options,
                             /* from_kwargs */ false) &&
           (out->conf = core_conf_make(state, JOBQ_SCOPE_SCHEDULE, options)) != NULL;
}

static void free_definition(definition *schedule)
{
    jobq_message_free(schedule->message);
    jobq_conf_free(schedule->conf);
}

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

/* ---- controlling ----------------------------------------------------------------------------- */

/* Calls `function` with the method's only argument, a schedule's name. Returns its result, or 0
 * with an exception set. */
static int call_with_name(core_queue *self, PyObject *args, PyObject *kwargs, const char *format,
                          int (*function)(jobq_queue *, const char *, size_t))
{
    static char *keys[] = {"name", NULL};
    core_str_arg name = {.name = "name"};
    int rc = 0;
    if (PyArg_ParseTupleAndKeywords(args, kwargs, format, keys, core_str_arg_read, &name)) {
        CORE_CALL(self, rc, function(self->queue, name.p, name.n));
    }
    return rc;
}

PyObject *core_queue_pause_schedule(core_queue *self, PyObject *args, PyObject *kwargs)
{
    return core_none_or_raise(self->state, call_with_name(self, args, kwargs, "O&:pause_schedule",
                                                          jobq_queue_pause_schedule));
}

PyObject *core_queue_resume_schedule(core_queue *self, PyObject *args, PyObject *kwargs)
{
    return core_none_or_raise(self->state, call_with_name(self, args, kwargs, "O&:resume_schedule",
                                                          jobq_queue_resume_schedule));
}

PyObject *core_queue_remove_schedule(core_queue *self, PyObject *args, PyObject *kwargs)
{
    const int rc =
        call_with_name(self, args, kwargs, "O&:remove_schedule", jobq_queue_remove_schedule);
    if (rc == JOBQ_ENOTFOUND) {
        Py_RETURN_FALSE;
    }
    return core_check(self->state, rc) ? Py_NewRef(Py_True) : NULL;
}

PyObject *core_queue_run_schedule(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"name", NULL};
    core_str_arg name = {.name = "name"};
    char id[JOBQ_ID_SIZE] = "";
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "O&:run_schedule", keys, core_str_arg_read,
                                     &name)) {
        return NULL;
    }
    CORE_CALL(self, rc, jobq_queue_run_schedule(self->queue, name.p, name.n, id));
    return core_check(self->state, rc) ? PyUnicode_FromString(id) : NULL;
}

/* ---- inspecting ------------------------------------------------------------------------------ */

PyObject *core_queue_schedules(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"queue", NULL};
    core_str_arg name = {.name = "queue", .optional = true};
    jobq_schedules *schedules = NULL;
    const jobq_schedule_info *schedule;
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|O&:schedules", keys, core_str_arg_read,
                                     &name)) {
        return NULL;
    }
    CORE_CALL(self, rc, jobq_queue_schedules(self->queue, name.p, name.n, &schedules));
    PyObject *list = core_check(self->state, rc) ? PyList_New(0) : NULL;
    for (size_t i = 0; list && (schedule = jobq_schedules_at(schedules, i)) != NULL; i++) {
        core_record record;
        jobq_schedule_fields(schedule, core_record_begin(&record, self->state));
        core_list_add(&list, record.dict);
    }
    jobq_schedules_free(schedules);
    return list;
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

PyObject *core_queue_next_runs(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"name", "count", NULL};
    core_str_arg name = {.name = "name"};
    core_int_arg count = {"count", 5};
    int64_t runs[JOBQ_SCHEDULE_MAX_RUNS];
    int listed = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "O&|O&:next_runs", keys, core_str_arg_read,
                                     &name, core_int_arg_read, &count)) {
        return NULL;
    }
    CORE_CALL(self, listed, jobq_queue_next_runs(self->queue, name.p, name.n, count.value, runs));
    return make_runs(self->state, runs, listed);
}

PyObject *core_preview_schedule(PyObject *module, PyObject *args)
{
    core_state *state = core_state_of(module);
    core_int_arg count = {"count", 0};
    PyObject *options, *after;
    int64_t runs[JOBQ_SCHEDULE_MAX_RUNS], seconds;
    uint32_t microseconds;
    if (!PyArg_ParseTuple(args, "O!OO&:preview_schedule", &PyDict_Type, &options, &after,
                          core_int_arg_read, &count)) {
        return NULL;
    }
    if (!core_is_datetime(state, after)) {
        core_reject_type("after", after, "a datetime");
        return NULL;
    }
    jobq_conf *conf = core_time_read(state, after, &seconds, &microseconds)
                          ? core_conf_make(state, JOBQ_SCOPE_SCHEDULE, options)
                          : NULL;
    if (!conf) {
        return NULL;
    }
    PyObject *list = make_runs(
        state, runs,
        jobq_schedule_preview(conf, seconds * 1000 + microseconds / 1000, count.value, runs));
    jobq_conf_free(conf);
    return list;
}
