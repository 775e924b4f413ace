/* SPDX-License-Identifier: MIT
 *
 * Builds JobInfo snapshots. The class is defined in jobqueue/records.py.
 */
#include "classes/job.h"
#include "codec/codec.h"

static const struct {
    const char *field;
    jobq_info_text_field which;
    bool always;
} texts[] = {
    {"id", JOBQ_INFO_ID, true},          {"name", JOBQ_INFO_NAME, true},
    {"queue", JOBQ_INFO_QUEUE, true},    {"reserved_by", JOBQ_INFO_RESERVED_BY, false},
    {"reason", JOBQ_INFO_REASON, false}, {"unique", JOBQ_INFO_UNIQUE, false},
    {"cursor", JOBQ_INFO_CURSOR, false},
};
static const struct {
    const char *field;
    jobq_info_number_field which;
    bool time;
} numbers[] = {
    {"version", JOBQ_INFO_VERSION, false},
    {"attempt", JOBQ_INFO_ATTEMPT, false},
    {"failures", JOBQ_INFO_FAILURES, false},
    {"crashes", JOBQ_INFO_CRASHES, false},
    {"releases", JOBQ_INFO_RELEASES, false},
    {"deliveries", JOBQ_INFO_DELIVERIES, false},
    {"stalls", JOBQ_INFO_STALLS, false},
    {"priority", JOBQ_INFO_PRIORITY, false},
    {"enqueued_at", JOBQ_INFO_ENQUEUED_AT_MS, true},
    {"available_at", JOBQ_INFO_AVAILABLE_AT_MS, true},
    {"reserved_until", JOBQ_INFO_RESERVED_UNTIL_MS, true},
    {"died_at", JOBQ_INFO_DIED_AT_MS, true},
    {"kept_until", JOBQ_INFO_KEPT_UNTIL_MS, true},
};

static bool add_texts(PyObject *fields, const jobq_info *info)
{
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        size_t n = 0;
        const char *text = jobq_info_text(info, texts[i].which, &n);
        PyObject *value = text ? core_str(text, n) : core_str_or_none(texts[i].always ? "" : NULL);
        if (!core_dict_set(fields, texts[i].field, value)) {
            return false;
        }
    }
    return true;
}

static bool add_numbers(core_state *state, PyObject *fields, const jobq_info *info)
{
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        const int64_t number = jobq_info_number(info, numbers[i].which);
        PyObject *value =
            numbers[i].time ? core_time_from_ms(state, number) : PyLong_FromLongLong(number);
        if (value == Py_None && numbers[i].which == JOBQ_INFO_ENQUEUED_AT_MS) {
            Py_DECREF(value);
            value = core_time_make(state, 0, 0);
        }
        if (!core_dict_set(fields, numbers[i].field, value)) {
            return false;
        }
    }
    return true;
}

/* On failure, returns NULL with either an exception set or a message in *error_out. */
static PyObject *decode(core_state *state, int format, const void *body, size_t n,
                        PyObject **error_out)
{
    bool invalid = false;
    PyObject *value = core_decode(state, format, body, n, &invalid);
    if (!value && invalid) {
        PyObject *exception = core_exception_take();
        *error_out = exception ? PyObject_Str(exception) : NULL;
        Py_XDECREF(exception);
    }
    return value;
}

/* Adds a value and its error, stealing both. A NULL becomes None; the call fails if both are
 * NULL. */
static bool add_either(PyObject *fields, const char *key, PyObject *value, const char *error_key,
                       PyObject *error)
{
    if (!value && !error) {
        return false;
    }
    const bool ok = core_dict_set(fields, key, value ? value : Py_NewRef(Py_None));
    return core_dict_set(fields, error_key, error ? error : Py_NewRef(Py_None)) && ok;
}

/* Listing never fails on a bad body: the payload is None and the error says why. */
static bool add_payload(core_state *state, PyObject *fields, const jobq_info *info)
{
    size_t n;
    int format;
    const void *body = jobq_info_body(info, &n, &format);
    PyObject *payload = NULL, *error = NULL;
    if (jobq_info_check(info) < 0) {
        const char *text = jobq_error_message(jobq_error_last());
        error = core_str_or_none(*text ? text : "the payload cannot be read");
    } else {
        payload = decode(state, format, body, n, &error);
    }
    return add_either(fields, "payload", payload, "payload_error", error);
}

static bool add_result(core_state *state, PyObject *fields, const jobq_info *info)
{
    size_t n;
    int format;
    const char *result_error = NULL;
    const void *body = jobq_info_result(info, &n, &format, &result_error);
    PyObject *error = result_error ? core_str_or_none(result_error) : NULL;
    PyObject *result =
        body ? decode(state, format, body, n, &error) : (result_error ? NULL : Py_NewRef(Py_None));
    return add_either(fields, "result", result, "result_error", error);
}

static bool add_progress(PyObject *fields, const jobq_info *info)
{
    double percent;
    const char *note = NULL;
    if (!jobq_info_progress(info, &percent, &note)) {
        return core_dict_set(fields, "progress", core_str_or_none(NULL));
    }
    PyObject *progress = PyDict_New();
    if (!progress || !core_dict_set(progress, "percent", PyFloat_FromDouble(percent)) ||
        !core_dict_set(progress, "note", core_str_or_none(note))) {
        Py_CLEAR(progress);
    }
    return core_dict_set(fields, "progress", progress);
}

static bool context_entry(const void *info, size_t i, const char **key, size_t *key_n,
                          const char **value, size_t *value_n)
{
    return jobq_info_context(info, i, key, key_n, value, value_n);
}

/* "5" -> 5, "0.5" -> 0.5, "true" -> True; a unique key stays a text. */
static PyObject *option_value(const char *name, const char *value)
{
    char *end;
    if (strcmp(name, "unique") != 0 &&
        (strcmp(value, "true") == 0 || strcmp(value, "false") == 0)) {
        return PyBool_FromLong(*value == 't');
    }
    if (strcmp(name, "unique") != 0 && *value) {
        const long long integer = strtoll(value, &end, 10);
        if (!*end) {
            return PyLong_FromLongLong(integer);
        }
        const double number = PyOS_string_to_double(value, NULL, NULL);
        if (!PyErr_Occurred()) {
            return PyFloat_FromDouble(number);
        }
        PyErr_Clear();
    }
    return core_str_or_none(value);
}

static bool add_options(PyObject *fields, const jobq_info *info)
{
    const char *name, *value;
    PyObject *options = PyDict_New();
    for (size_t i = 0; options && jobq_info_option(info, i, &name, &value); i++) {
        if (!core_dict_set(options, name, option_value(name, value))) {
            Py_CLEAR(options);
        }
    }
    return core_dict_set(fields, "options", options);
}

static bool add_last_error(PyObject *fields, const jobq_info *info)
{
    const char *class_name, *message, *where, *trace;
    if (!jobq_info_error(info, &class_name, &message, &where, &trace)) {
        return core_dict_set(fields, "last_error", core_str_or_none(NULL));
    }
    PyObject *error = PyDict_New();
    if (!error || !core_dict_set(error, "class", core_str_or_none(class_name)) ||
        !core_dict_set(error, "message", core_str_or_none(message)) ||
        !core_dict_set(error, "location", core_str_or_none(where)) ||
        !core_dict_set(error, "trace", core_str_or_none(trace))) {
        Py_CLEAR(error);
    }
    return core_dict_set(fields, "last_error", error);
}

static bool add_history(core_state *state, PyObject *fields, const jobq_info *info)
{
    int64_t started, ended;
    const char *worker, *outcome, *class_name, *message;
    PyObject *history = PyList_New(0);
    for (size_t i = 0; history && jobq_info_attempt(info, i, &started, &ended, &worker, &outcome,
                                                    &class_name, &message);
         i++) {
        PyObject *one = PyDict_New();
        if (!one || !core_dict_set(one, "started", core_time_from_ms(state, started)) ||
            !core_dict_set(one, "ended", core_time_from_ms(state, ended)) ||
            !core_dict_set(one, "worker", core_str_or_none(worker)) ||
            !core_dict_set(one, "outcome", core_str_or_none(outcome)) ||
            !core_dict_set(one, "class", core_str_or_none(class_name)) ||
            !core_dict_set(one, "message", core_str_or_none(message)) ||
            (jobq_info_attempt_shared(info, i) &&
             !core_dict_set(one, "shared", PyBool_FromLong(1))) ||
            PyList_Append(history, one) < 0) {
            Py_CLEAR(history);
        }
        Py_XDECREF(one);
    }
    return core_dict_set(fields, "history", history);
}

PyObject *core_info_make(core_state *state, const jobq_info *info)
{
    PyObject *fields = PyDict_New(), *none = PyTuple_New(0), *made = NULL;
    const jobq_state value = (jobq_state)jobq_info_number(info, JOBQ_INFO_STATE);
    if (fields && none &&
        core_dict_set(
            fields, "state",
            PyObject_CallFunction(core_get(state, CORE_STATE), "s", jobq_state_name(value))) &&
        add_texts(fields, info) && add_numbers(state, fields, info) &&
        add_payload(state, fields, info) &&
        core_dict_set(fields, "context", core_context_make(context_entry, info)) &&
        add_options(fields, info) && add_last_error(fields, info) &&
        add_history(state, fields, info) && add_progress(fields, info) &&
        add_result(state, fields, info)) {
        made = PyObject_Call(core_get(state, CORE_JOB_INFO), none, fields);
    }
    Py_XDECREF(fields);
    Py_XDECREF(none);
    return made;
}
