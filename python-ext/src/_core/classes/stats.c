/* SPDX-License-Identifier: MIT
 *
 * Queue.stats(), all_stats(), queues() and set_capacity().
 */
#include "classes/queue.h"
#include "codec/codec.h"

#include <limits.h>

static PyObject *read_stats(core_queue *self, const char *name, size_t n, int minutes)
{
    int64_t values[JOBQ_STATS];
    jobq_metrics *metrics = NULL;
    size_t count = 0;
    int rc = 0;
    CORE_CALL(self, rc, jobq_queue_stats(self->queue, name, n, values));
    if (core_check(self->state, rc) && minutes > 0) {
        CORE_CALL(self, rc, jobq_queue_metrics(self->queue, name, n, minutes, &metrics, &count));
    }
    if (!core_check(self->state, rc)) {
        return NULL;
    }
    core_record record;
    const jobq_field_visitor *visitor = core_record_begin(&record, self->state);
    jobq_stats_fields(name, n, values, visitor);
    jobq_metrics_fields(metrics, count, visitor);
    jobq_metrics_free(metrics);
    return core_record_to_object(&record, CORE_STATS);
}

static bool check_minutes(long long minutes)
{
    enum { MINUTES_PER_DAY = 1440 };
    if (minutes < 0 || minutes > MINUTES_PER_DAY) {
        PyErr_Format(PyExc_ValueError, "minutes must be between 0 and %d, got %lld",
                     MINUTES_PER_DAY, minutes);
        return false;
    }
    return true;
}

PyObject *core_queue_stats(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"queue", "minutes", NULL};
    core_str_arg name = {.name = "queue"};
    core_int_arg minutes = {"minutes", 60};
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "O&|O&:stats", keys, core_str_arg_read, &name,
                                     core_int_arg_read, &minutes) ||
        !check_minutes(minutes.value)) {
        return NULL;
    }
    return read_stats(self, name.p, name.n, (int)minutes.value);
}

PyObject *core_queue_queues(core_queue *self, PyObject *Py_UNUSED(args))
{
    char **names = NULL;
    size_t count = 0;
    int rc = 0;
    CORE_CALL(self, rc, jobq_queue_names(self->queue, &names, &count));
    if (!core_check(self->state, rc)) {
        return NULL;
    }
    PyObject *list = PyList_New(0);
    for (size_t i = 0; list && i < count; i++) {
        core_list_add(&list, PyUnicode_FromString(names[i]));
    }
    jobq_names_free(names, count);
    return list;
}

PyObject *core_queue_all_stats(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"minutes", NULL};
    core_int_arg minutes = {"minutes", 0};
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "|O&:all_stats", keys, core_int_arg_read,
                                     &minutes) ||
        !check_minutes(minutes.value)) {
        return NULL;
    }
    PyObject *names = core_queue_queues(self, NULL);
    PyObject *result = names ? PyDict_New() : NULL;
    for (Py_ssize_t i = 0; result && i < PyList_Size(names); i++) {
        const char *name = core_read_cstring(PyList_GetItem(names, i), "queue");
        if (!name || !core_dict_set(result, name,
                                    read_stats(self, name, strlen(name), (int)minutes.value))) {
            Py_CLEAR(result);
        }
    }
    Py_XDECREF(names);
    return result;
}

PyObject *core_queue_set_capacity(core_queue *self, PyObject *args, PyObject *kwargs)
{
    static char *keys[] = {"queue", "n", NULL};
    core_str_arg name = {.name = "queue"};
    core_int_arg n = {"n", 0};
    int rc = 0;
    if (!PyArg_ParseTupleAndKeywords(args, kwargs, "O&O&:set_capacity", keys, core_str_arg_read,
                                     &name, core_int_arg_read, &n)) {
        return NULL;
    }
    if (n.value < 0 || n.value == LLONG_MAX) {
        return PyErr_Format(PyExc_ValueError, "set_capacity(): n must be 0 (no limit) or more");
    }
    CORE_CALL(self, rc, jobq_queue_set_capacity(self->queue, name.p, name.n, n.value));
    return core_none_or_raise(self->state, rc);
}
