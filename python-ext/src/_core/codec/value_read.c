/* SPDX-License-Identifier: MIT
 *
 * Decodes a MessagePack payload to Python values, one token of the library's reader at a time.
 * Also converts between datetime and Unix time, for the encoder and for options too.
 */
#include "codec/codec.h"

/* ---- times ----------------------------------------------------------------------------------- */

bool core_is_datetime(core_state *state, PyObject *value)
{
    return PyObject_IsInstance(value, core_imported(state, CORE_DATETIME)) == 1;
}

bool core_time_read(core_state *state, PyObject *value, jobq_token *out)
{
    long long seconds = 0;
    *out = (jobq_token){.kind = JOBQ_TIME, .as.time = {0}};
    PyObject *parts =
        PyObject_CallFunctionObjArgs(core_imported(state, CORE_UNIX_TIME), value, NULL);
    const bool ok = parts && PyArg_ParseTuple(parts, "LI", &seconds, &out->as.time.nanoseconds);
    Py_XDECREF(parts);
    out->as.time.seconds = seconds;
    return ok;
}

bool core_time_read_argument(core_state *state, PyObject *value, const char *name, jobq_token *out)
{
    const bool ok = core_time_read(state, value, out);
    if (!ok && PyErr_ExceptionMatches(PyExc_ValueError)) {
        PyErr_Format(PyExc_ValueError, "%s: a naive datetime is not allowed; add a time zone",
                     name);
    }
    return ok;
}

static PyObject *make_time(core_state *state, int64_t seconds, uint32_t microseconds)
{
    enum { DAY = 24 * 60 * 60 };
    const int64_t days = seconds / DAY - (seconds % DAY < 0); /* rounds down, also before 1970 */
    PyObject *since_epoch =
        PyObject_CallFunction(core_imported(state, CORE_TIMEDELTA), "LLI", (long long)days,
                              (long long)(seconds - days * DAY), (unsigned)microseconds);
    PyObject *time =
        since_epoch ? PyNumber_Add(core_imported(state, CORE_EPOCH), since_epoch) : NULL;
    Py_XDECREF(since_epoch);
    return time;
}

PyObject *core_time_from_ms(core_state *state, int64_t ms)
{
    const int64_t seconds = ms / 1000 - (ms % 1000 < 0); /* rounds down */
    return make_time(state, seconds, (uint32_t)(ms - seconds * 1000) * 1000);
}

/* ---- values ---------------------------------------------------------------------------------- */

typedef struct {
    core_state *state;
    jobq_reader *reader;
    bool invalid; /* the failure was an invalid payload, not a lack of memory */
} value_decoder;

static PyObject *read_value(value_decoder *decoder);

static PyObject *read_list(value_decoder *decoder, size_t count)
{
    PyObject *list = PyList_New(0); /* not preallocated, because `count` is untrusted */
    for (size_t i = 0; list && i < count; i++) {
        core_list_add(&list, read_value(decoder));
    }
    return list;
}

static PyObject *read_map(value_decoder *decoder, size_t count)
{
    PyObject *map = PyDict_New();
    for (size_t i = 0; map && i < count; i++) {
        PyObject *key = read_value(decoder);
        PyObject *item = key ? read_value(decoder) : NULL;
        if (!item || PyDict_SetItem(map, key, item) < 0) {
            Py_CLEAR(map);
        }
        Py_XDECREF(key);
        Py_XDECREF(item);
    }
    return map;
}

/* Returns a datetime in the stored time zone. A timestamp outside the range of datetime makes the
 * payload invalid. */
static PyObject *read_time(value_decoder *decoder, const jobq_timestamp *stored)
{
    PyObject *time;
    if (stored->offset == 0 && stored->zone_n == 0) {
        time = make_time(decoder->state, stored->seconds, stored->nanoseconds / 1000);
    } else {
        time =
            PyObject_CallFunction(core_imported(decoder->state, CORE_IN_ZONE), "LIis#",
                                  (long long)stored->seconds, stored->nanoseconds, stored->offset,
                                  stored->zone_n ? stored->zone : "", (Py_ssize_t)stored->zone_n);
    }
    if (!time && PyErr_ExceptionMatches(PyExc_OverflowError)) {
        PyErr_Clear();
        core_raise(PyObject_CallFunction(
            core_imported(decoder->state, CORE_PAYLOAD_ERROR), "s(s)",
            "the timestamp is outside the range of datetime (years 1 to 9999)", "payload"));
        decoder->invalid = true;
    }
    return time;
}

static PyObject *read_value(value_decoder *decoder)
{
    jobq_token token;
    const int rc = jobq_reader_next(decoder->reader, &token);
    if (rc <= 0) {
        decoder->invalid = rc != JOBQ_ENOMEM;
        return core_raise_last(decoder->state);
    }

    switch (token.kind) {
    case JOBQ_NIL:
        Py_RETURN_NONE;
    case JOBQ_BOOL:
        return PyBool_FromLong(token.as.boolean);
    case JOBQ_INT:
        return PyLong_FromLongLong(token.as.integer);
    case JOBQ_UINT:
        return PyLong_FromUnsignedLongLong(token.as.unsigned_integer);
    case JOBQ_DOUBLE:
        return PyFloat_FromDouble(token.as.number);
    case JOBQ_STR:
        return PyUnicode_DecodeUTF8(token.as.text.n ? token.as.text.p : "",
                                    (Py_ssize_t)token.as.text.n, NULL);
    case JOBQ_BYTES:
        return PyBytes_FromStringAndSize(token.as.text.n ? token.as.text.p : "",
                                         (Py_ssize_t)token.as.text.n);
    case JOBQ_TIME:
        return read_time(decoder, &token.as.time);
    case JOBQ_LIST:
        return read_list(decoder, token.as.count);
    case JOBQ_MAP:
        return read_map(decoder, token.as.count);
    }
    return PyErr_Format(PyExc_SystemError, "jobqueue: unknown payload token");
}

PyObject *core_decode(core_state *state, int format, const void *p, size_t n, bool *invalid_out)
{
    jobq_token token;
    /* The cached reader is taken out while in use, because a __del__() may decode a value too. */
    value_decoder decoder = {.state = state,
                             .reader = state->reader ? state->reader : jobq_reader_new()};
    state->reader = NULL;
    if (!decoder.reader) {
        return PyErr_NoMemory();
    }

    jobq_reader_open(decoder.reader, format, p, n);
    PyObject *value = read_value(&decoder);
    if (value && jobq_reader_next(decoder.reader, &token) != 0) { /* trailing data */
        Py_CLEAR(value);
        decoder.invalid = true;
        core_raise_last(state);
    }

    if (state->reader) { /* a nested call has cached its own reader meanwhile */
        jobq_reader_free(decoder.reader);
    } else {
        state->reader = decoder.reader;
    }
    if (invalid_out) {
        *invalid_out = !value && decoder.invalid;
    }
    return value;
}
