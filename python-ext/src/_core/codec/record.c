/* SPDX-License-Identifier: MIT
 *
 * Builds dicts from the library's records (job info, statistics, workers and the findings of
 * doctor()), whose field names are defined in <jobqueue/sys/fields.h>.
 */
#include "codec/codec.h"

static PyObject *make_value(core_state *state, const jobq_field *field)
{
    switch (field->type) {
    case JOBQ_FIELD_BOOL:
        return PyBool_FromLong((long)field->integer);
    case JOBQ_FIELD_INT:
    case JOBQ_FIELD_LIMIT:
        return PyLong_FromLongLong(field->integer);
    case JOBQ_FIELD_TIME:
        return core_time_from_ms(state, field->integer);
    case JOBQ_FIELD_REAL:
        return PyFloat_FromDouble(field->real);
    case JOBQ_FIELD_STRING:
        return core_str(field->string, field->length);
    case JOBQ_FIELD_LIST:
        return PyList_New(0);
    case JOBQ_FIELD_MAP:
        return PyDict_New();
    default:
        Py_RETURN_NONE;
    }
}

static void add_field(void *user_data, const jobq_field *field)
{
    core_record *record = user_data;
    if (!record->dict) {
        return;
    }
    if (field->type == JOBQ_FIELD_LIST_END || field->type == JOBQ_FIELD_MAP_END) {
        record->depth--;
        return;
    }
    PyObject *parent = record->depth ? record->open[record->depth - 1] : record->dict;
    PyObject *value = make_value(record->state, field);
    if (!value || (field->name ? PyDict_SetItemString(parent, field->name, value)
                               : PyList_Append(parent, value)) < 0) {
        Py_CLEAR(record->dict);
    } else if (field->type == JOBQ_FIELD_LIST || field->type == JOBQ_FIELD_MAP) {
        record->open[record->depth++] = value;
    }
    Py_XDECREF(value);
}

const jobq_field_visitor *core_record_begin(core_record *record, core_state *state)
{
    *record = (core_record){.state = state, .visitor = {add_field, record}, .dict = PyDict_New()};
    return &record->visitor;
}

PyObject *core_record_to_object(core_record *record, core_import class)
{
    PyObject *no_args = record->dict ? PyTuple_New(0) : NULL;
    PyObject *object =
        no_args ? PyObject_Call(core_imported(record->state, class), no_args, record->dict) : NULL;
    Py_XDECREF(no_args);
    Py_CLEAR(record->dict);
    return object;
}
