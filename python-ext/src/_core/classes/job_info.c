/* SPDX-License-Identifier: MIT
 *
 * Builds JobInfo objects, the read-only snapshots of stored jobs that find(), jobs() and dead()
 * return. The class is defined in jobqueue/records.py. A core_state is the module's state.
 */
#include "classes/job.h"
#include "codec/codec.h"

/* On failure, returns NULL with either an exception set or a message in *error_out. */
static PyObject *decode(core_state *module_state, int format, const void *body, size_t n,
                        PyObject **error_out)
{
    bool invalid = false;
    PyObject *value = core_decode(module_state, format, body, n, &invalid);
    if (!value && invalid) {
        PyObject *exception = core_exception_take();
        *error_out = exception ? PyObject_Str(exception) : NULL;
        Py_XDECREF(exception);
    }
    return value;
}

/* Adds a value and its error, stealing both. A NULL becomes None; the call fails if both are
 * NULL. */
static bool add_value_or_error(PyObject *fields, const char *key, PyObject *value,
                               const char *error_key, PyObject *error)
{
    if (!value && !error) {
        return false;
    }
    const bool ok = core_dict_set(fields, key, value ? value : Py_NewRef(Py_None));
    return core_dict_set(fields, error_key, error ? error : Py_NewRef(Py_None)) && ok;
}

/* An undecodable payload does not raise: `payload` is None and `payload_error` says why. */
static bool add_payload(core_state *module_state, PyObject *fields, const jobq_info *info)
{
    size_t n;
    int format;
    const void *body = jobq_info_body(info, &n, &format);
    PyObject *payload = NULL, *error = NULL;
    if (jobq_info_check(info) < 0) {
        const char *message = jobq_error_message(jobq_error_last());
        error = core_str_or_none(*message ? message : "the payload cannot be read");
    } else {
        payload = decode(module_state, format, body, n, &error);
    }
    return add_value_or_error(fields, "payload", payload, "payload_error", error);
}

static bool add_result(core_state *module_state, PyObject *fields, const jobq_info *info)
{
    size_t n;
    int format;
    const char *result_error = NULL;
    const void *body = jobq_info_result(info, &n, &format, &result_error);
    PyObject *error = result_error ? core_str_or_none(result_error) : NULL;
    PyObject *result = body ? decode(module_state, format, body, n, &error)
                            : (result_error ? NULL : Py_NewRef(Py_None));
    return add_value_or_error(fields, "result", result, "result_error", error);
}

static bool context_entry(const void *info, size_t i, const char **key, size_t *key_n,
                          const char **value, size_t *value_n)
{
    return jobq_info_context(info, i, key, key_n, value, value_n);
}

PyObject *core_info_make(core_state *module_state, const jobq_info *info)
{
    core_record record;
    jobq_info_fields(info, core_record_begin(&record, module_state));
    PyObject *fields = record.dict;
    /* Convert the job's state to the enum jobqueue.State, and add the application's data. */
    if (!fields ||
        !core_dict_set(fields, "state",
                       PyObject_CallFunction(core_imported(module_state, CORE_JOB_STATE_ENUM), "O",
                                             PyDict_GetItemString(fields, "state"))) ||
        !core_dict_set(fields, "context", core_context_make(context_entry, info)) ||
        !add_payload(module_state, fields, info) || !add_result(module_state, fields, info)) {
        Py_CLEAR(record.dict);
    }
    return core_record_to_object(&record, CORE_JOB_INFO);
}
