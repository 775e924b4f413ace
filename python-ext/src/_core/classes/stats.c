/* SPDX-License-Identifier: MIT
 *
 * Queue.stats(), all_stats(), queues() and set_capacity().
 */
#include "classes/queue.h"
#include "codec/codec.h"

#include <limits.h>

/* ---- per-minute metrics ---------------------------------------------------------------------- */

/* Lists the non-empty histogram buckets as {"up_to": seconds or None, "count": n}. */
static PyObject *make_histogram(const jobq_metrics *minute)
{
    PyObject *runs = PyList_New(0);
    for (int i = 0; runs && i < JOBQ_RUN_BUCKETS; i++) {
        if (minute->runs[i] == 0) {
            continue;
        }
        PyObject *up_to = i == JOBQ_RUN_BUCKETS - 1
                              ? Py_NewRef(Py_None)
                              : PyFloat_FromDouble((double)((int64_t)1 << i) / 1000.0);
        PyObject *item =
            up_to ? Py_BuildValue("{sNsL}", "up_to", up_to, "count", (long long)minute->runs[i])
                  : NULL;
        core_list_add(&runs, item);
    }
    return runs;
}

static PyObject *make_minute(core_state *state, const jobq_metrics *minute)
{
    PyObject *item = PyDict_New();
    bool ok = item && core_dict_set(item, "at", core_time_from_ms(state, minute->at_ms));
    for (int i = 0; ok && i < JOBQ_METRICS; i++) {
        ok = core_dict_set(item, jobq_metric_name((jobq_metric)i),
                           PyLong_FromLongLong(minute->counts[i]));
    }
    if (!ok || !core_dict_set(item, "runs", make_histogram(minute))) {
        Py_CLEAR(item);
    }
    return item;
}

static PyObject *read_metrics(core_queue *self, const char *name, size_t n, int minutes)
{
    jobq_metrics *list = NULL;
    size_t count = 0;
    int rc = 0;
    if (minutes > 0) {
        CORE_CALL(self, rc, jobq_queue_metrics(self->queue, name, n, minutes, &list, &count));
    }
    if (!core_check(self->state, rc)) {
        return NULL;
    }
    PyObject *result = PyList_New(0);
    for (size_t i = 0; result && i < count; i++) {
        core_list_add(&result, make_minute(self->state, &list[i]));
    }
    jobq_metrics_free(list);
    return result;
}

/* ---- counts ---------------------------------------------------------------------------------- */

static PyObject *make_age(int64_t ms)
{
    return ms < 0 ? Py_NewRef(Py_None) : PyFloat_FromDouble((double)ms / 1000.0);
}

static PyObject *read_stats(core_queue *self, const char *name, size_t n, int minutes)
{
    int64_t v[JOBQ_STATS];
    int rc = 0;
    CORE_CALL(self, rc, jobq_queue_stats(self->queue, name, n, v));
    if (!core_check(self->state, rc)) {
        return NULL;
    }
    PyObject *per_minute = read_metrics(self, name, n, minutes);
    PyObject *age = per_minute ? make_age(v[JOBQ_STAT_OLDEST_READY_AGE_MS]) : NULL;
    if (!age) {
        Py_XDECREF(per_minute);
        return NULL;
    }
    return PyObject_CallFunction(core_get(self->state, CORE_STATS), "s#LLLLLNOLN", name,
                                 (Py_ssize_t)n, (long long)v[JOBQ_STAT_READY],
                                 (long long)v[JOBQ_STAT_DELAYED], (long long)v[JOBQ_STAT_RESERVED],
                                 (long long)v[JOBQ_STAT_DEAD], (long long)v[JOBQ_STAT_BACKLOG], age,
                                 v[JOBQ_STAT_PAUSED] ? Py_True : Py_False,
                                 (long long)v[JOBQ_STAT_CAPACITY], per_minute);
}

static bool check_minutes(long long minutes)
{
    enum { DAY = 1440 };
    if (minutes < 0 || minutes > DAY) {
        PyErr_Format(PyExc_ValueError, "minutes must be between 0 and %d, got %lld", DAY, minutes);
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

/* Returns the list of queue names or, if `stats` is set, a dict of their Stats. */
static PyObject *list_queues(core_queue *self, bool stats, int minutes)
{
    char **names = NULL;
    size_t count = 0;
    int rc = 0;
    CORE_CALL(self, rc, jobq_queue_names(self->queue, &names, &count));
    if (!core_check(self->state, rc)) {
        return NULL;
    }
    PyObject *result = stats ? PyDict_New() : PyList_New(0);
    for (size_t i = 0; result && i < count; i++) {
        PyObject *name = PyUnicode_FromString(names[i]);
        PyObject *value =
            name && stats ? read_stats(self, names[i], strlen(names[i]), minutes) : NULL;
        const bool ok = name && (!stats ? PyList_Append(result, name) == 0
                                        : value && PyDict_SetItem(result, name, value) == 0);
        Py_XDECREF(name);
        Py_XDECREF(value);
        if (!ok) {
            Py_CLEAR(result);
        }
    }
    jobq_names_free(names, count);
    return result;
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
    return list_queues(self, true, (int)minutes.value);
}

PyObject *core_queue_queues(core_queue *self, PyObject *Py_UNUSED(args))
{
    return list_queues(self, false, 0);
}

/* ---- capacity -------------------------------------------------------------------------------- */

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
