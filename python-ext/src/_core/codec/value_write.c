/* SPDX-License-Identifier: MIT
 *
 * Encodes Python values as MessagePack with the library's writer.
 *
 * Reading an Enum value or a dataclass field can run application code, so the encoder holds a
 * strong reference to each value that it writes.
 *
 * The reject_* functions always raise and return false.
 */
#include "codec/codec.h"

/* The path to the current value: a linked list on the stack, formatted only for errors. For
 * payload.ids[2], it is {index 2} -> {key "ids"} -> {the root, which has no parent}. */
typedef struct value_path {
    const struct value_path *parent;
    PyObject *container; /* the enclosing value, for cycle detection */
    PyObject *key;       /* NULL if `index` applies */
    Py_ssize_t index;
    unsigned depth;
} value_path;

typedef struct {
    core_state *state;
    jobq_writer *writer;
    const char *root; /* first component of error paths */
} encoder;

static bool write_value(encoder *enc, PyObject *value, const value_path *path);

/* ---- errors ---------------------------------------------------------------------------------- */

/* Raises PayloadError for the value at `path`, and releases `reason`. The path is linked from the
 * innermost key outwards, so each key is inserted directly after the root. */
static bool reject_with_message(encoder *enc, const value_path *path, PyObject *reason)
{
    PyObject *keys = reason ? Py_BuildValue("[s]", enc->root) : NULL;
    for (; keys && path->parent; path = path->parent) {
        PyObject *key = path->key ? Py_NewRef(path->key) : PyLong_FromSsize_t(path->index);
        if (!key || PyList_Insert(keys, 1, key) < 0) {
            Py_CLEAR(keys);
        }
        Py_XDECREF(key);
    }
    core_raise(
        PyObject_CallFunction(core_imported(enc->state, CORE_PAYLOAD_ERROR), "NN", reason, keys));
    return false;
}

static bool reject_value(encoder *enc, const value_path *path, const char *reason)
{
    return reject_with_message(enc, path, PyUnicode_FromString(reason));
}

static bool reject_type(encoder *enc, const value_path *path, const char *fmt, PyObject *value)
{
    PyObject *name = PyType_GetQualName(Py_TYPE(value));
    PyObject *reason = name ? PyUnicode_FromFormat(fmt, name) : NULL;
    Py_XDECREF(name);
    return reject_with_message(enc, path, reason);
}

/* Raises the writer's error, with the value's path, if `rc` is negative. */
static inline bool check_write(encoder *enc, int rc, const value_path *path)
{
    static const char prefix[] = "payload: "; /* already part of the path */
    if (rc >= 0) {
        return true;
    }
    const char *string = jobq_error_message(jobq_error_last());
    return reject_value(
        enc, path, strncmp(string, prefix, strlen(prefix)) == 0 ? string + strlen(prefix) : string);
}

/* ---- scalars --------------------------------------------------------------------------------- */

static bool write_str(encoder *enc, PyObject *value, const value_path *path)
{
    Py_ssize_t n;
    const char *p = PyUnicode_AsUTF8AndSize(value, &n);
    if (!p) {
        PyErr_Clear();
        return reject_value(enc, path, "cannot serialize a string that contains a lone surrogate");
    }
    return check_write(enc, jobq_writer_str(enc->writer, p, (size_t)n), path);
}

static bool write_bytes(encoder *enc, PyObject *value, const value_path *path)
{
    char *p;
    Py_ssize_t n;
    return PyBytes_AsStringAndSize(value, &p, &n) == 0 &&
           check_write(enc, jobq_writer_bytes(enc->writer, p, (size_t)n), path);
}

/* The message omits the value, because repr() of a huge integer is slow or raises. */
static bool reject_int(encoder *enc, const value_path *path, bool negative)
{
    return reject_value(enc, path,
                        negative ? "cannot serialize an integer below -2^63"
                                 : "cannot serialize an integer above 2^64-1");
}

static bool write_int(encoder *enc, PyObject *value, const value_path *path)
{
    int overflow = 0;
    const long long number = PyLong_AsLongLongAndOverflow(value, &overflow);
    if (!overflow) {
        return (number != -1 || !PyErr_Occurred()) &&
               check_write(enc, jobq_writer_int(enc->writer, number), path);
    }
    if (overflow < 0) {
        return reject_int(enc, path, /* negative */ true);
    }
    const unsigned long long large = PyLong_AsUnsignedLongLong(value);
    if (PyErr_Occurred()) {
        PyErr_Clear();
        return reject_int(enc, path, /* negative */ false);
    }
    return check_write(enc, jobq_writer_uint(enc->writer, large), path);
}

static bool write_float(encoder *enc, PyObject *value, const value_path *path)
{
    const double number = PyFloat_AsDouble(value);
    return !PyErr_Occurred() && check_write(enc, jobq_writer_double(enc->writer, number), path);
}

static bool write_time(encoder *enc, PyObject *value, const value_path *path)
{
    jobq_token time;
    if (!core_time_read(enc->state, value, &time)) {
        if (!PyErr_ExceptionMatches(PyExc_ValueError)) {
            return false;
        }
        PyErr_Clear();
        return reject_value(enc, path, "cannot serialize a naive datetime; add a time zone");
    }

    jobq_timestamp *t = &time.as.time;
    PyObject *zone =
        PyObject_CallFunctionObjArgs(core_imported(enc->state, CORE_ZONE_OF), value, NULL);
    bool ok = zone && PyArg_ParseTuple(zone, "is", &t->offset, &t->zone);
    if (ok) {
        t->zone_n = strlen(t->zone);
        ok = check_write(enc, jobq_writer_time(enc->writer, t), path);
    }
    Py_XDECREF(zone);
    return ok;
}

static bool write_enum(encoder *enc, PyObject *value, const value_path *path)
{
    PyObject *inner = PyObject_GetAttrString(value, "value");
    const bool ok = inner && write_value(enc, inner, path);
    Py_XDECREF(inner);
    return ok;
}

static bool is_enum(const encoder *enc, PyObject *value)
{
    return PyObject_IsInstance(value, core_imported(enc->state, CORE_ENUM)) == 1;
}

/* ---- containers ------------------------------------------------------------------------------ */

static bool check_nesting(encoder *enc, PyObject *container, const value_path *path)
{
    if (path->depth >= JOBQ_MAX_DEPTH) {
        return reject_value(enc, path, "cannot serialize more than 64 nested containers");
    }
    for (const value_path *outer = path; outer->parent; outer = outer->parent) {
        if (outer->container == container) {
            return reject_value(enc, path, "cannot serialize a value that contains itself");
        }
    }
    return true;
}

static bool write_sequence(encoder *enc, PyObject *value, const value_path *path)
{
    const Py_ssize_t n = PySequence_Size(value);
    value_path inner = {.parent = path, .container = value, .depth = path->depth + 1};
    if (n < 0 || !check_nesting(enc, value, path) ||
        !check_write(enc, jobq_writer_list(enc->writer, (size_t)n), path)) {
        return false;
    }
    for (; inner.index < n; inner.index++) {
        PyObject *item = PySequence_GetItem(value, inner.index);
        const bool ok = item && write_value(enc, item, &inner);
        Py_XDECREF(item);
        if (!ok) {
            return false;
        }
    }
    return true;
}

static bool write_key(encoder *enc, PyObject *key, const value_path *path)
{
    if (PyUnicode_CheckExact(key)) { /* the common cases skip the slower test for Enum */
        return write_str(enc, key, path);
    }
    if (PyLong_CheckExact(key)) {
        return write_int(enc, key, path);
    }
    if (is_enum(enc, key)) {
        PyObject *inner = PyObject_GetAttrString(key, "value");
        const bool ok = inner && write_key(enc, inner, path);
        Py_XDECREF(inner);
        return ok;
    }
    if (PyUnicode_Check(key)) {
        return write_str(enc, key, path);
    }
    if (PyLong_Check(key) && !PyBool_Check(key)) {
        return write_int(enc, key, path);
    }
    return reject_type(enc, path, "cannot serialize a key of type %U; use strings or integers",
                       key);
}

/* Detects keys such as 123 and "123" in one map, which would collide if a PHP worker decoded the
 * payload. */
static bool has_colliding_key(PyObject *map, PyObject *key)
{
    PyObject *digits = PyLong_Check(key) ? PyObject_Str(key) : NULL;
    const int found = digits ? PyDict_Contains(map, digits) : 0;
    Py_XDECREF(digits);
    PyErr_Clear();
    return found == 1;
}

static bool has_only_integer_keys(PyObject *dict)
{
    Py_ssize_t position = 0;
    PyObject *key;
    while (PyDict_Next(dict, &position, &key, NULL)) {
        if (!PyLong_CheckExact(key)) {
            return false;
        }
    }
    return true;
}

/* `map` is NULL if its keys cannot collide. */
static bool write_pair(encoder *enc, PyObject *map, PyObject *key, PyObject *value,
                       const value_path *path)
{
    Py_INCREF(key);
    Py_INCREF(value);
    bool ok = false;
    if (map && !PyUnicode_CheckExact(key) && has_colliding_key(map, key)) {
        reject_value(enc, path,
                     "cannot serialize an integer key and a string key with the same digits");
    } else if (write_key(enc, key, path)) {
        ok = write_value(enc, value, path);
    }
    Py_DECREF(key);
    Py_DECREF(value);
    return ok;
}

/* Writes a plain dict. `source` is the application's object, by which cycles are
 * detected: `dict` itself, or the dataclass or other object that it was copied from. */
static bool write_dict(encoder *enc, PyObject *dict, PyObject *source, const value_path *path)
{
    const Py_ssize_t n = PyDict_Size(dict);
    Py_ssize_t position = 0, written = 0;
    PyObject *key, *item;
    bool may_collide = true;
    if (n < 0 || !check_nesting(enc, source, path) ||
        !check_write(enc, jobq_writer_map(enc->writer, (size_t)n), path)) {
        return false;
    }

    while (written < n && PyDict_Next(dict, &position, &key, &item)) {
        const value_path inner = {
            .parent = path, .container = source, .key = key, .depth = path->depth + 1};
        if (written == 0 && PyLong_CheckExact(key)) { /* formatting each key would be slow */
            may_collide = !has_only_integer_keys(dict);
        }
        if (!write_pair(enc, may_collide ? dict : NULL, key, item, &inner)) {
            return false;
        }
        written++;
    }
    if (written < n || PyDict_Size(dict) != n) {
        return reject_value(enc, path, "the dict changed during serialization");
    }
    return true;
}

/* ---- any value ------------------------------------------------------------------------------- */

/* Writes a datetime, a dataclass, or a subclass of tuple, list or dict. Rejects anything else. */
static bool write_uncommon_type(encoder *enc, PyObject *value, const value_path *path)
{
    if (PyTuple_Check(value) || PyList_Check(value)) {
        return write_sequence(enc, value, path);
    }
    if (core_is_datetime(enc->state, value)) {
        return write_time(enc, value, path);
    }
    /* The result is None for anything but a dataclass or a dict. */
    PyObject *map =
        PyObject_CallFunctionObjArgs(core_imported(enc->state, CORE_AS_DICT), value, NULL);
    const bool ok = map == Py_None
                        ? reject_type(enc, path, "cannot serialize a value of type %U", value)
                        : map && write_dict(enc, map, value, path);
    Py_XDECREF(map);
    return ok;
}

/* The exact built-in types are tested first, because they are common and cheap to test. Their
 * subclasses come after Enum, whose members may also be strings or integers. */
static bool write_value(encoder *enc, PyObject *value, const value_path *path)
{
    if (value == Py_None) {
        return check_write(enc, jobq_writer_nil(enc->writer), path);
    }
    if (PyUnicode_CheckExact(value)) {
        return write_str(enc, value, path);
    }
    if (PyBool_Check(value)) {
        return check_write(enc, jobq_writer_bool(enc->writer, value == Py_True), path);
    }
    if (PyLong_CheckExact(value)) {
        return write_int(enc, value, path);
    }
    if (PyFloat_CheckExact(value)) {
        return write_float(enc, value, path);
    }
    if (PyDict_CheckExact(value)) {
        return write_dict(enc, value, value, path);
    }
    if (PyList_CheckExact(value) || PyTuple_CheckExact(value)) {
        return write_sequence(enc, value, path);
    }
    if (is_enum(enc, value)) {
        return write_enum(enc, value, path);
    }
    if (PyUnicode_Check(value)) {
        return write_str(enc, value, path);
    }
    if (PyLong_Check(value)) {
        return write_int(enc, value, path);
    }
    if (PyFloat_Check(value)) {
        return write_float(enc, value, path);
    }
    return PyBytes_Check(value) ? write_bytes(enc, value, path)
                                : write_uncommon_type(enc, value, path);
}

bool core_encode(core_state *state, jobq_writer *writer, PyObject *value, const char *root)
{
    encoder enc = {state, writer, root};
    const value_path top = {0};
    return write_value(&enc, value, &top);
}

PyObject *core_encode_bytes(core_state *state, PyObject *value, const char *root)
{
    const void *p;
    size_t n;
    PyObject *bytes = NULL;
    jobq_writer *writer = jobq_writer_new(JOBQ_MAX_PAYLOAD);
    if (!writer) {
        return core_raise_last(state);
    }
    if (core_encode(state, writer, value, root) &&
        core_check(state, jobq_writer_finish(writer, &p, &n))) {
        bytes = PyBytes_FromStringAndSize(p, (Py_ssize_t)n);
    }
    jobq_writer_free(writer);
    return bytes;
}
