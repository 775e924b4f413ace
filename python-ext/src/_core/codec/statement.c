/* SPDX-License-Identifier: MIT
 *
 * Converts the library's SQL statements to Python objects.
 */
#include "codec/codec.h"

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
