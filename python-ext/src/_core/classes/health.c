/* SPDX-License-Identifier: MIT
 *
 * Queue.workers() and doctor().
 */
#include "classes/queue.h"
#include "codec/codec.h"

/* ---- workers --------------------------------------------------------------------------------- */

static PyObject *make_texts(const jobq_workers *workers, size_t i,
                            const char *(*next)(const jobq_workers *workers, size_t i, size_t k))
{
    const char *text;
    PyObject *list = PyList_New(0);
    for (size_t k = 0; list && (text = next(workers, i, k)); k++) {
        core_list_add(&list, core_str_or_none(text));
    }
    return list;
}

static PyObject *make_time(core_state *state, int64_t ms)
{
    return core_time_from_ms(state, ms > 0 ? ms : 0);
}

static bool add_numbers(PyObject *item, const jobq_workers *workers, size_t i)
{
    static const struct {
        const char *key;
        jobq_workers_number_field field;
    } numbers[] = {{"pid", JOBQ_WORKERS_PID},
                   {"processes", JOBQ_WORKERS_PROCESSES},
                   {"running", JOBQ_WORKERS_RUNNING},
                   {"reserved", JOBQ_WORKERS_RESERVED}};
    for (size_t k = 0; k < sizeof(numbers) / sizeof(numbers[0]); k++) {
        const int64_t value = jobq_workers_number(workers, i, numbers[k].field);
        if (!core_dict_set(item, numbers[k].key, PyLong_FromLongLong(value))) {
            return false;
        }
    }
    return true;
}

static PyObject *make_worker(core_state *state, const jobq_workers *workers, size_t i)
{
    PyObject *item = PyDict_New();
    const int64_t started = jobq_workers_number(workers, i, JOBQ_WORKERS_STARTED_AT_MS);
    const int64_t alive = jobq_workers_number(workers, i, JOBQ_WORKERS_LEASE_EXPIRES_AT_MS);
    const int64_t lease = jobq_workers_number(workers, i, JOBQ_WORKERS_LEASE_MS);
    if (!item ||
        !core_dict_set(item, "id",
                       core_str_or_none(jobq_workers_text(workers, i, JOBQ_WORKERS_ID))) ||
        !core_dict_set(item, "host",
                       core_str_or_none(jobq_workers_text(workers, i, JOBQ_WORKERS_HOST))) ||
        !core_dict_set(item, "name",
                       core_str_or_none(jobq_workers_text(workers, i, JOBQ_WORKERS_LABEL))) ||
        !core_dict_set(item, "queues", make_texts(workers, i, jobq_workers_queue)) ||
        !core_dict_set(item, "handlers", make_texts(workers, i, jobq_workers_handler)) ||
        !add_numbers(item, workers, i) ||
        !core_dict_set(item, "started_at", make_time(state, started)) ||
        !core_dict_set(item, "lease_expires_at", make_time(state, alive)) ||
        !core_dict_set(item, "lease", PyFloat_FromDouble((double)lease / 1000.0))) {
        Py_CLEAR(item);
    }
    return item;
}

PyObject *core_queue_workers(core_queue *self, PyObject *Py_UNUSED(args))
{
    jobq_workers *workers = NULL;
    int rc = 0;
    CORE_CALL(self, rc, jobq_queue_workers(self->queue, &workers));
    if (!core_check(self->state, rc)) {
        return NULL;
    }
    PyObject *list = PyList_New(0);
    for (size_t i = 0; list && i < jobq_workers_count(workers); i++) {
        core_list_add(&list, make_worker(self->state, workers, i));
    }
    jobq_workers_free(workers);
    return list;
}

/* ---- doctor ---------------------------------------------------------------------------------- */

/* Called without the GIL. */
static void add_finding(void *list, const jobq_finding *finding)
{
    static const char *const severities[] = {"ok", "note", "problem"};
    PyGILState_STATE gil = PyGILState_Ensure();
    if (!PyErr_Occurred()) {
        PyObject *item = PyDict_New();
        if (item &&
            core_dict_set(item, "severity", core_str_or_none(severities[finding->severity])) &&
            core_dict_set(item, "check", core_str_or_none(finding->check)) &&
            core_dict_set(item, "text", core_str_or_none(finding->text)) &&
            core_dict_set(item, "advice", core_str_or_none(finding->advice))) {
            PyList_Append(list, item);
        }
        Py_XDECREF(item);
    }
    PyGILState_Release(gil);
}

/* An unusable store is reported as a finding. An audit that cannot finish raises. */
PyObject *core_queue_doctor(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"audit", NULL};
    core_bool_arg audit = {"audit", false};
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|O&:doctor", keys, core_bool_arg_read,
                                     &audit)) {
        return NULL;
    }
    PyObject *list = PyList_New(0);
    if (!list) {
        return NULL;
    }
    int64_t rc = 0;
    CORE_CALL(self, rc, jobq_queue_doctor(self->queue, add_finding, list));
    if (rc < 0 && PyList_Size(list) > 0) {
        rc = 0;
    } else if (rc >= 0 && audit.value && !PyErr_Occurred()) {
        CORE_CALL(self, rc, jobq_queue_audit(self->queue, add_finding, NULL, list));
    }
    if (!core_check(self->state, rc)) {
        Py_CLEAR(list);
    }
    return list;
}
