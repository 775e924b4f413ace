/* SPDX-License-Identifier: MIT
 *
 * Converts statements (SQL, or a Lua script on Redis, with parameters) between Python and the
 * library. The application supplies them for Job.execute_fenced() and for guards, which are
 * conditions checked atomically with a push. The library supplies them for the application's own
 * transactions.
 */
#include "codec/codec.h"

#include <jobqueue/sys/array.h>

/* Strings and bytes are borrowed from `value`. `name` identifies the parameter in errors. */
static bool read_param(jobq_param *param, PyObject *value, const char *name)
{
    int overflow = 0;
    if (value == Py_None) {
        param->type = JOBQ_PARAM_NULL;
    } else if (PyLong_Check(value)) { /* includes bool */
        param->type = JOBQ_PARAM_INT;
        param->integer = PyLong_AsLongLongAndOverflow(value, &overflow);
    } else if (PyFloat_Check(value)) {
        param->type = JOBQ_PARAM_DOUBLE;
        param->real = PyFloat_AsDouble(value);
    } else if (PyUnicode_Check(value)) {
        param->type = JOBQ_PARAM_TEXT;
        param->bytes.p = core_read_utf8(value, name, &param->bytes.n);
    } else if (PyBytes_Check(value)) {
        param->type = JOBQ_PARAM_BYTES;
        param->bytes = (jobq_slice){PyBytes_AsString(value), (size_t)PyBytes_Size(value)};
    } else {
        return core_reject_type(name, value, "None, bool, int, float, str or bytes");
    }
    if (overflow) {
        PyErr_Format(PyExc_ValueError, "%s: the integer does not fit in 64 bits", name);
    }
    return !PyErr_Occurred();
}

/* Reads the SQL, or the script on Redis. */
static bool read_source(core_statement *out, PyObject *source, const char *name)
{
    out->source = Py_NewRef(source);
    out->statement.text.p = core_read_utf8(source, name, &out->statement.text.n);
    return out->statement.text.p != NULL;
}

static bool read_params(core_statement *out, PyObject *params, const char *name)
{
    if (!PyList_Check(params) && !PyTuple_Check(params)) {
        return core_reject_type(name, params, "a list or tuple of parameters");
    }
    out->values = PySequence_Tuple(params);
    const Py_ssize_t n = out->values ? PyTuple_Size(out->values) : -1;
    out->params = n < 0 ? NULL : PyMem_Calloc((size_t)n + 1, sizeof(*out->params));
    if (!out->params) {
        return n < 0 ? false : (PyErr_NoMemory(), false);
    }
    for (Py_ssize_t i = 0; i < n; i++) {
        char label[64];
        snprintf(label, sizeof(label), "%s: parameter %zd", name, i + 1);
        if (!read_param(&out->params[i], PyTuple_GetItem(out->values, i), label)) {
            return false;
        }
    }
    out->statement.params = out->params;
    out->statement.param_count = (size_t)n;
    return true;
}

static bool read_pair(core_statement *out, PyObject *pair, const char *name)
{
    const Py_ssize_t n = PyTuple_Check(pair) || PyList_Check(pair) ? PySequence_Size(pair) : 0;
    if (n < 1 || n > 2) {
        return core_reject_type(name, pair, "a string or [string, parameters]");
    }
    PyObject *source = PySequence_GetItem(pair, 0);
    PyObject *params = n == 2 ? PySequence_GetItem(pair, 1) : NULL;
    const bool ok =
        source && read_source(out, source, name) && (!params || read_params(out, params, name));
    Py_XDECREF(source);
    Py_XDECREF(params);
    return ok;
}

bool core_statement_read(core_statement *out, PyObject *value, const char *name)
{
    memset(out, 0, sizeof(*out));
    if (PyUnicode_Check(value) ? read_source(out, value, name) : read_pair(out, value, name)) {
        return true;
    }
    core_statement_free(out);
    return false;
}

void core_statement_free(core_statement *statement)
{
    PyMem_Free(statement->params);
    Py_XDECREF(statement->source);
    Py_XDECREF(statement->values);
    memset(statement, 0, sizeof(*statement));
}

PyObject *core_param_make(const jobq_param *param)
{
    const Py_ssize_t n = (Py_ssize_t)param->bytes.n;
    switch (param->type) {
    case JOBQ_PARAM_INT:
        return PyLong_FromLongLong(param->integer);
    case JOBQ_PARAM_DOUBLE:
        return PyFloat_FromDouble(param->real);
    case JOBQ_PARAM_TEXT: /* the store may return invalid UTF-8 */
        return PyUnicode_DecodeUTF8(param->bytes.p, n, "surrogateescape");
    case JOBQ_PARAM_BYTES:
        return PyBytes_FromStringAndSize(param->bytes.p, n);
    default:
        Py_RETURN_NONE;
    }
}

PyObject *core_statement_make(const jobq_statement *statement)
{
    PyObject *params = PyTuple_New((Py_ssize_t)statement->param_count);
    for (size_t i = 0; params && i < statement->param_count; i++) {
        PyObject *value = core_param_make(&statement->params[i]);
        if (!value || PyTuple_SetItem(params, (Py_ssize_t)i, value) < 0) {
            Py_CLEAR(params);
        }
    }
    return params ? Py_BuildValue("(s#N)", statement->text.p, (Py_ssize_t)statement->text.n, params)
                  : NULL;
}

/* The default matches the store's usual client: sqlite3, psycopg or PyMySQL. */
int core_paramstyle(PyObject *style, const char *driver)
{
    static const struct {
        const char *name;
        int placeholders;
    } styles[] = {{"qmark", JOBQ_PLACEHOLDER_QUESTION},
                  {"format", JOBQ_PLACEHOLDER_FORMAT},
                  {"numeric", JOBQ_PLACEHOLDER_DOLLAR}};
    if (!style || style == Py_None) {
        return strcmp(driver, "sqlite") == 0 ? JOBQ_PLACEHOLDER_QUESTION : JOBQ_PLACEHOLDER_FORMAT;
    }
    if (!PyUnicode_Check(style)) {
        PyErr_Format(PyExc_TypeError, "paramstyle must be a string or None");
        return -1;
    }
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(styles); i++) {
        if (PyUnicode_CompareWithASCIIString(style, styles[i].name) == 0) {
            return styles[i].placeholders;
        }
    }
    PyErr_Format(PyExc_ValueError, "paramstyle must be qmark (?), format (%%s) or numeric ($1)");
    return -1;
}
