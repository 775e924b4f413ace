/* SPDX-License-Identifier: MIT
 *
 * Converts keyword arguments to library options. This file only checks value types; the library's
 * option table defines ranges, defaults and scopes.
 */
#include "codec/codec.h"

#include <jobqueue/sys/array.h>

static const struct {
    const char *name, *hint;
} celery_options[] = {
    {"acks_late", "omit it, because a job is always acknowledged after it has run"},
    {"autoretry_for", "use retry_on"},
    {"autoscale", "use processes and max_processes"},
    {"base", "use Worker.middleware() or the option failed"},
    {"bind", "annotate the task's first parameter as Job"},
    {"concurrency", "use the worker option processes, or Queue.limit()"},
    {"countdown", "use delay"},
    {"default_retry_delay", "use backoff"},
    {"dont_autoretry_for", "use dont_retry"},
    {"eta", "use at"},
    {"headers", "use context"},
    {"ignore_result", "a result is kept only with track=True"},
    {"link", "use Queue.chain()"},
    {"link_error", "use the option failed, or catch in Queue.chain()"},
    {"max_memory_per_child", "use memory, in megabytes"},
    {"max_retries", "use tries, which includes the first attempt"},
    {"max_tasks_per_child", "use recycle_jobs"},
    {"prefetch_multiplier", "use prefetch"},
    {"rate_limit", "use Queue.limit()"},
    {"reject_on_worker_lost", "omit it, because a job is retried after a crash"},
    {"retry_backoff", "use backoff=\"exponential:BASE,CAP\""},
    {"retry_backoff_max", "use backoff=\"exponential:BASE,CAP\""},
    {"retry_jitter", "use jitter"},
    {"retry_kwargs", "use tries and backoff"},
    {"routing_key", "use queue"},
    {"serializer", "omit it, and annotate the task's parameters"},
    {"soft_time_limit", "use timeout"},
    {"task_id", "use id"},
    {"throws", "use dont_retry"},
    {"time_limit", "use timeout, and the worker option timeout_grace"},
    {"track_started", "omit it, because a running job always has the state reserved"},
};

/* Replaces the error for an unknown option if Celery has an option of that name. */
static void add_celery_hint(jobq_conf *conf, const char *name)
{
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(celery_options); i++) {
        if (strcmp(name, celery_options[i].name) == 0 && jobq_conf_check(conf, name) < 0) {
            PyErr_Format(PyExc_ValueError, "unknown option \"%s\" (from Celery); %s", name,
                         celery_options[i].hint);
        }
    }
}

/* Validates only the option's name, for values that may never reach the library. */
static bool check_option(core_state *state, jobq_conf *conf, const char *name)
{
    return core_check(state, jobq_conf_check(conf, name));
}

/* Checks that the option accepts this type. Unlike on the command line, "no" is not a bool and "3"
 * is not a number. Unknown names are rejected later, by jobq_conf_set(). */
static bool check_kind(jobq_conf *conf, const char *name, int kind, PyObject *value)
{
    const char *string = kind == JOBQ_VALUE_TEXT ? PyUnicode_AsUTF8AndSize(value, NULL) : NULL;
    const char *expected = jobq_conf_expects(conf, name, kind, string);
    PyErr_Clear(); /* a string with a lone surrogate is reported later, by set_string() */
    return !expected || core_reject_type(name, value, expected);
}

/* Converts a str, a number or an exception class (for dont_retry) to a string. */
static PyObject *to_string(const char *name, PyObject *value)
{
    if (PyUnicode_Check(value)) {
        return Py_NewRef(value);
    }
    if ((PyLong_Check(value) && !PyBool_Check(value)) || PyFloat_Check(value)) {
        return PyObject_Repr(value);
    }
    if (PyType_Check(value)) {
        PyObject *module = PyObject_GetAttrString(value, "__module__");
        PyObject *qualname = PyType_GetQualName((PyTypeObject *)value);
        PyObject *string = NULL;
        if (module && qualname) {
            string =
                PyUnicode_Check(module) && PyUnicode_CompareWithASCIIString(module, "builtins") == 0
                    ? Py_NewRef(qualname)
                    : PyUnicode_FromFormat("%S.%U", module, qualname);
        }
        Py_XDECREF(module);
        Py_XDECREF(qualname);
        return string;
    }
    core_reject_type(name, value, "a list of strings or numbers");
    return NULL;
}

static bool set_string(core_state *state, jobq_conf *conf, const char *name,
                       int (*set)(jobq_conf *, const char *, const char *, size_t), PyObject *value)
{
    size_t n;
    PyObject *string = to_string(name, value);
    const char *p = string ? core_read_utf8(string, name, &n) : NULL;
    const bool ok = p && core_check(state, set(conf, name, p, n));
    Py_XDECREF(string);
    return ok;
}

static bool set_list(core_state *state, jobq_conf *conf, const char *name, PyObject *list)
{
    if (!check_option(state, conf, name)) {
        return false;
    }
    const Py_ssize_t n = PySequence_Size(list);
    if (n < 0 || (n == 0 && strcmp(name, "tags") != 0)) {
        PyErr_Format(PyExc_ValueError, "%s: the list is empty; omit the option to use its default",
                     name);
        return false;
    }
    for (Py_ssize_t i = 0; i < n; i++) {
        PyObject *item = PySequence_GetItem(list, i);
        const bool ok = item && set_string(state, conf, name, jobq_conf_add, item);
        Py_XDECREF(item);
        if (!ok) {
            return false;
        }
    }
    return true;
}

/* Passes a time as RFC 3339 in UTC with milliseconds. Earlier times are clamped to 1970. */
static bool set_time(core_state *state, jobq_conf *conf, const char *name, PyObject *value)
{
    int64_t seconds;
    uint32_t microseconds;
    if (!check_option(state, conf, name)) {
        return false;
    }
    if (!core_time_read(state, value, &seconds, &microseconds)) {
        if (PyErr_ExceptionMatches(PyExc_ValueError)) {
            PyErr_Format(PyExc_ValueError, "%s: a naive datetime is not allowed; add a time zone",
                         name);
        }
        return false;
    }
    if (seconds < 0) {
        seconds = microseconds = 0;
    }
    PyObject *utc = core_time_make(state, seconds, microseconds);
    PyObject *string =
        utc ? PyObject_CallMethod(utc, "isoformat", "ss", "T", "milliseconds") : NULL;
    const bool ok = string && set_string(state, conf, name, jobq_conf_set, string);
    Py_XDECREF(string);
    Py_XDECREF(utc);
    return ok;
}

static bool set_int(core_state *state, jobq_conf *conf, const char *name, PyObject *value)
{
    int overflow = 0;
    const long long number = PyLong_AsLongLongAndOverflow(value, &overflow);
    if (overflow) {
        return set_string(state, conf, name, jobq_conf_set, value);
    }
    return !PyErr_Occurred() && core_check(state, jobq_conf_set_int(conf, name, number));
}

static bool set_double(core_state *state, jobq_conf *conf, const char *name, PyObject *value)
{
    const double number = PyFloat_AsDouble(value);
    return !PyErr_Occurred() && core_check(state, jobq_conf_set_double(conf, name, number));
}

static bool set_timedelta(core_state *state, jobq_conf *conf, const char *name, PyObject *value)
{
    PyObject *seconds = PyObject_CallMethod(value, "total_seconds", NULL);
    const bool ok = seconds && set_double(state, conf, name, seconds);
    Py_XDECREF(seconds);
    return ok;
}

/* Returns JOBQ_VALUE_*, or -1 for an unsupported type. */
static int kind_of(core_state *state, PyObject *value)
{
    if (PyBool_Check(value)) {
        return JOBQ_VALUE_BOOL;
    }
    if (PyLong_Check(value) || PyFloat_Check(value)) {
        return JOBQ_VALUE_NUMBER;
    }
    if (PyUnicode_Check(value)) {
        return JOBQ_VALUE_TEXT;
    }
    if (PyList_Check(value) || PyTuple_Check(value) || PyExceptionClass_Check(value)) {
        return JOBQ_VALUE_LIST;
    }
    if (PyObject_IsInstance(value, core_imported(state, CORE_TIMEDELTA)) == 1) {
        return JOBQ_VALUE_NUMBER;
    }
    return core_is_datetime(state, value) ? JOBQ_VALUE_TIME : -1;
}

static bool set_value(core_state *state, jobq_conf *conf, const char *name, PyObject *value)
{
    if (value == Py_None) { /* keeps the default, but the name must still be valid */
        return check_option(state, conf, name);
    }
    const int kind = kind_of(state, value);
    if (kind >= 0 && !check_kind(conf, name, kind, value)) {
        return false;
    }
    switch (kind) {
    case JOBQ_VALUE_BOOL:
        return core_check(state, jobq_conf_set_bool(conf, name, value == Py_True));
    case JOBQ_VALUE_NUMBER:
        return PyLong_Check(value)    ? set_int(state, conf, name, value)
               : PyFloat_Check(value) ? set_double(state, conf, name, value)
                                      : set_timedelta(state, conf, name, value);
    case JOBQ_VALUE_TEXT:
        return set_string(state, conf, name, jobq_conf_set, value);
    case JOBQ_VALUE_LIST:
        return PyType_Check(value) ? set_string(state, conf, name, jobq_conf_add, value)
                                   : set_list(state, conf, name, value);
    case JOBQ_VALUE_TIME:
        return set_time(state, conf, name, value);
    default:
        return check_option(state, conf, name) &&
               core_reject_type(name, value, "a number, a string, a list, a time or None");
    }
}

bool core_conf_set(core_state *state, jobq_conf *conf, PyObject *key, PyObject *value)
{
    const char *name = core_read_cstring(key, "option name");
    const bool ok = name && set_value(state, conf, name, value);
    if (name && !ok) {
        add_celery_hint(conf, name);
    }
    return ok;
}

bool core_conf_set_all(core_state *state, jobq_conf *conf, PyObject *options)
{
    Py_ssize_t position = 0;
    PyObject *key, *value;
    while (options && PyDict_Next(options, &position, &key, &value)) {
        if (!core_conf_set(state, conf, key, value)) {
            return false;
        }
    }
    return true;
}

jobq_conf *core_conf_make(core_state *state, int scope, PyObject *options)
{
    jobq_conf *conf = jobq_conf_new(scope, JOBQ_STYLE_SNAKE);
    if (!conf) {
        core_raise_last(state);
    } else if (!core_conf_set_all(state, conf, options)) {
        jobq_conf_free(conf);
        return NULL;
    }
    return conf;
}
