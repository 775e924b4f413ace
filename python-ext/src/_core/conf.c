/* SPDX-License-Identifier: MIT
 *
 * Converts keyword arguments to library options. This file only checks value types; the library's
 * option table defines ranges, defaults and scopes.
 */
#include "core.h"

#include <limits.h>

static bool check_rc(core_state *state, int rc)
{
    if (rc < 0) {
        core_raise_last(state);
        return false;
    }
    return true;
}

/* Validates only the name, for values that may never reach a setter. */
static bool check_option(core_state *state, jobq_conf *conf, const char *name)
{
    return check_rc(state, jobq_conf_check(conf, name));
}

/* ---- type checks ----------------------------------------------------------------------------- */

static const char *type_name(PyObject *value, PyObject **holder)
{
    *holder = PyType_GetName(Py_TYPE(value));
    const char *text = *holder ? PyUnicode_AsUTF8AndSize(*holder, NULL) : NULL;
    return text ? text : "?";
}

bool core_reject_type(const char *name, PyObject *value, const char *what)
{
    PyObject *holder;
    const char *type = type_name(value, &holder);
    core_raise_type("%s: %s, %s given", name, what, type);
    Py_XDECREF(holder);
    return false;
}

PyObject *core_reject_argument(PyObject *module, PyObject *args)
{
    const char *name, *what;
    PyObject *value;
    (void)module;
    if (PyArg_ParseTuple(args, "sOs:refuse_type", &name, &value, &what)) {
        core_reject_type(name, value, what);
    }
    return NULL;
}

/* Checks that the option accepts this type. Unlike on the command line, "no" is not a bool and "3"
 * is not a number. The setter rejects unknown names. */
static bool check_kind(jobq_conf *conf, const char *name, int kind, PyObject *value)
{
    char text[96];
    const char *given = kind == JOBQ_VALUE_TEXT ? PyUnicode_AsUTF8AndSize(value, NULL) : NULL;
    const char *expected = jobq_conf_expects(conf, name, kind, given);
    PyErr_Clear(); /* a lone surrogate, which the setter refuses */
    if (!expected) {
        return true;
    }
    snprintf(text, sizeof(text), "%s is expected", expected);
    return core_reject_type(name, value, text);
}

/* Converts a str, a number or an exception class (for dont_retry) to a string. */
static PyObject *text_of(const char *name, PyObject *value)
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
        PyObject *text = NULL;
        if (module && qualname) {
            text =
                PyUnicode_Check(module) && PyUnicode_CompareWithASCIIString(module, "builtins") == 0
                    ? Py_NewRef(qualname)
                    : PyUnicode_FromFormat("%S.%U", module, qualname);
        }
        Py_XDECREF(module);
        Py_XDECREF(qualname);
        return text;
    }
    core_reject_type(name, value, "a list of strings or numbers is expected");
    return NULL;
}

static bool set_text(core_state *state, jobq_conf *conf, const char *name,
                     int (*set)(jobq_conf *, const char *, const char *, size_t), PyObject *value)
{
    Py_ssize_t n;
    PyObject *text = text_of(name, value);
    const char *p = text ? PyUnicode_AsUTF8AndSize(text, &n) : NULL;
    const bool done = p && check_rc(state, set(conf, name, p, (size_t)n));
    if (text && !p) {
        PyErr_Clear();
        core_raise_usage("%s: a lone surrogate cannot be used here", name);
    }
    Py_XDECREF(text);
    return done;
}

static bool set_list(core_state *state, jobq_conf *conf, const char *name, PyObject *list)
{
    if (!check_option(state, conf, name)) {
        return false;
    }
    const Py_ssize_t n = PySequence_Size(list);
    if (n <= 0) {
        core_raise_usage("%s: the list is empty; leave the option out for its default", name);
        return false;
    }
    for (Py_ssize_t i = 0; i < n; i++) {
        PyObject *item = PySequence_GetItem(list, i);
        const bool done = item && set_text(state, conf, name, jobq_conf_add, item);
        Py_XDECREF(item);
        if (!done) {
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
    PyObject *when = NULL, *text = NULL;
    if (!check_option(state, conf, name)) {
        return false;
    }
    if (!core_time_read(state, value, &seconds, &microseconds)) {
        if (PyErr_ExceptionMatches(PyExc_ValueError)) {
            PyErr_Clear();
            core_raise_usage("%s: a naive datetime cannot be used here: give it a time zone", name);
        }
        return false;
    }
    if (seconds < 0) {
        seconds = microseconds = 0;
    }
    when = core_time_make(state, seconds, microseconds);
    text = when ? PyObject_CallMethod(when, "isoformat", "ss", "T", "milliseconds") : NULL;
    const bool done = text && set_text(state, conf, name, jobq_conf_set, text);
    Py_XDECREF(text);
    Py_XDECREF(when);
    return done;
}

static bool set_int(core_state *state, jobq_conf *conf, const char *name, PyObject *value)
{
    int overflow = 0;
    const long long number = PyLong_AsLongLongAndOverflow(value, &overflow);
    if (overflow) {
        return set_text(state, conf, name, jobq_conf_set, value);
    }
    return !PyErr_Occurred() && check_rc(state, jobq_conf_set_int(conf, name, number));
}

static bool is_timedelta(core_state *state, PyObject *value)
{
    return PyObject_IsInstance(value, core_get(state, CORE_TIMEDELTA)) == 1;
}

static bool set_double(core_state *state, jobq_conf *conf, const char *name, PyObject *value)
{
    const double number = PyFloat_AsDouble(value);
    return !PyErr_Occurred() && check_rc(state, jobq_conf_set_double(conf, name, number));
}

static bool set_timedelta(core_state *state, jobq_conf *conf, const char *name, PyObject *value)
{
    PyObject *seconds = PyObject_CallMethod(value, "total_seconds", NULL);
    const bool done = seconds && set_double(state, conf, name, seconds);
    Py_XDECREF(seconds);
    return done;
}

static bool set_bool(core_state *state, jobq_conf *conf, const char *name, bool value)
{
    return check_rc(state, jobq_conf_set_bool(conf, name, value));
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
    if (is_timedelta(state, value)) {
        return JOBQ_VALUE_NUMBER;
    }
    return core_is_datetime(state, value) ? JOBQ_VALUE_TIME : -1;
}

bool core_conf_set(core_state *state, jobq_conf *conf, const char *name, PyObject *value)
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
        return set_bool(state, conf, name, value == Py_True);
    case JOBQ_VALUE_NUMBER:
        return PyLong_Check(value)    ? set_int(state, conf, name, value)
               : PyFloat_Check(value) ? set_double(state, conf, name, value)
                                      : set_timedelta(state, conf, name, value);
    case JOBQ_VALUE_TEXT:
        return set_text(state, conf, name, jobq_conf_set, value);
    case JOBQ_VALUE_LIST:
        return PyType_Check(value) ? set_text(state, conf, name, jobq_conf_add, value)
                                   : set_list(state, conf, name, value);
    case JOBQ_VALUE_TIME:
        return set_time(state, conf, name, value);
    default:
        return check_option(state, conf, name) &&
               core_reject_type(name, value,
                                "a number, a string, a list, a time or None is expected");
    }
}

bool core_conf_named(core_state *state, jobq_conf *conf, PyObject *name, PyObject *value)
{
    const char *text = core_text(name, "an option's name");
    return text && core_conf_set(state, conf, text, value);
}

bool core_conf_all(core_state *state, jobq_conf *conf, PyObject *options)
{
    Py_ssize_t at = 0;
    PyObject *name, *value;
    while (options && PyDict_Next(options, &at, &name, &value)) {
        if (!core_conf_named(state, conf, name, value)) {
            return false;
        }
    }
    return true;
}

bool core_seconds(PyObject *value, const char *what, int64_t *ms_out)
{
    double seconds = -1;
    PyObject *holder = NULL;
    if (!PyBool_Check(value) && (PyLong_Check(value) || PyFloat_Check(value))) {
        seconds = PyFloat_AsDouble(value);
    } else if ((holder = PyObject_CallMethod(value, "total_seconds", NULL))) {
        seconds = PyFloat_AsDouble(holder);
        Py_DECREF(holder);
    } else {
        PyErr_Clear();
        return core_reject_type(what, value, "a number of seconds is expected");
    }
    PyErr_Clear();
    if (!(seconds >= 0) || seconds > 1e12) {
        core_raise_usage("%s must be a number of seconds, 0 or more", what);
        return false;
    }
    *ms_out = (int64_t)(seconds * 1000.0 + 0.5);
    if (*ms_out == 0 && seconds > 0)
        *ms_out = 1; /* zero would mean "off" or "for ever" */
    return true;
}

int core_flag_read(PyObject *value, void *flag)
{
    core_flag *out = flag;
    if (!PyBool_Check(value)) {
        return core_reject_type(out->name, value, "True or False is expected");
    }
    out->value = value == Py_True;
    return 1;
}

const char *core_text(PyObject *value, const char *what)
{
    Py_ssize_t n;
    if (!PyUnicode_Check(value)) {
        core_reject_type(what, value, "a string is expected");
        return NULL;
    }
    const char *text = PyUnicode_AsUTF8AndSize(value, &n);
    if (!text) {
        PyErr_Clear();
        core_raise_usage("%s: a lone surrogate cannot be used here", what);
    } else if (strlen(text) != (size_t)n) {
        core_raise_usage("%s holds a NUL byte", what);
        text = NULL;
    }
    return text;
}

int core_str_arg_read(PyObject *value, void *word)
{
    core_str_arg *out = word;
    if (out->optional && value == Py_None) {
        return 1;
    }
    out->p = core_text(value, out->name);
    out->n = out->p ? strlen(out->p) : 0;
    return out->p != NULL;
}

int core_int_arg_read(PyObject *value, void *integer)
{
    core_int_arg *out = integer;
    int overflow = 0;
    if (PyBool_Check(value) || !PyIndex_Check(value)) {
        return core_reject_type(out->name, value, "a whole number is expected");
    }
    PyObject *number = PyNumber_Index(value);
    if (number) { /* saturate on overflow; callers check the range */
        out->value = PyLong_AsLongLongAndOverflow(number, &overflow);
        out->value = overflow ? (overflow > 0 ? LLONG_MAX : LLONG_MIN) : out->value;
        Py_DECREF(number);
    }
    return number != NULL;
}

/* ---- names of queues ------------------------------------------------------------------------- */

/* Splits "high, default" at the commas and trims spaces. */
static PyObject *split_names(PyObject *text)
{
    PyObject *comma = PyUnicode_FromString(",");
    PyObject *parts = comma ? PyUnicode_Split(text, comma, -1) : NULL;
    Py_XDECREF(comma);
    for (Py_ssize_t i = 0; parts && i < PyList_Size(parts); i++) {
        PyObject *trimmed = PyObject_CallMethod(PyList_GetItem(parts, i), "strip", "s", " ");
        if (!trimmed || PyList_SetItem(parts, i, trimmed) < 0) {
            Py_CLEAR(parts);
        }
    }
    return parts;
}

static bool read_names(core_names *names, const char *what)
{
    const Py_ssize_t n = PyList_Size(names->list);
    names->names = PyMem_Calloc((size_t)n + 1, sizeof(char *));
    if (!names->names) {
        PyErr_NoMemory();
        return false;
    }
    for (Py_ssize_t i = 0; i < n; i++) {
        const char *text = core_text(PyList_GetItem(names->list, i), what);
        if (text && !*text) {
            core_raise_usage("%s: a name has 1 to 128 bytes and no control characters", what);
            text = NULL;
        }
        if (!text) {
            return false;
        }
        names->names[names->count++] = text;
    }
    return true;
}

bool core_names_read(core_names *names, PyObject *value, const char *what)
{
    memset(names, 0, sizeof(*names));
    if (value && value != Py_None && !PyType_GetSlot(Py_TYPE(value), Py_tp_iter) &&
        !PySequence_Check(value)) {
        return core_reject_type(what, value, "a string or an iterable of strings is expected");
    }
    if (!value || value == Py_None) {
        names->list = PyList_New(0);
    } else {
        names->list = PyUnicode_Check(value) ? split_names(value) : PySequence_List(value);
    }
    if (names->list && read_names(names, what)) {
        return true;
    }
    core_names_free(names);
    return false;
}

void core_names_free(core_names *names)
{
    PyMem_Free(names->names);
    Py_XDECREF(names->list);
    memset(names, 0, sizeof(*names));
}
