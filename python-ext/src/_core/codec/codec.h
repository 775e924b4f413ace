/* SPDX-License-Identifier: MIT
 *
 * Converts payloads, times, records and SQL statements between Python and the library.
 */
#ifndef JOBQUEUE_PYTHON_CODEC_H
#define JOBQUEUE_PYTHON_CODEC_H

#include "core.h"

/* Serializes a value. Raises PayloadError with the path, from `root`, of an unsupported value. */
bool core_encode(core_state *state, jobq_writer *writer, PyObject *value, const char *root);
/* The same, into a bytes object. */
PyObject *core_encode_bytes(core_state *state, PyObject *value, const char *root);
/* On failure, the optional *invalid_out is true if the payload itself is invalid. */
PyObject *core_decode(core_state *state, int format, const void *p, size_t n, bool *invalid_out);
PyObject *core_decode_payload(core_state *state, jobq_job *job, bool *invalid_out);

bool core_is_datetime(core_state *state, PyObject *value);
/* Reads a datetime as Unix time. Raises ValueError if it has no time zone. */
bool core_time_read(core_state *state, PyObject *value, int64_t *seconds_out,
                    uint32_t *microseconds_out);
/* Create a datetime in UTC from Unix time. */
PyObject *core_time_make(core_state *state, int64_t seconds, uint32_t microseconds);
PyObject *core_time_from_ms(core_state *state, int64_t ms);

/* Collects the fields of a library record (job info, statistics and so on) in a dict. */
typedef struct {
    core_state *state;
    jobq_field_visitor visitor;
    PyObject *dict;                       /* owned by the caller; NULL after a failure */
    PyObject *open[JOBQ_FIELD_MAX_DEPTH]; /* the nested containers being filled; borrowed */
    size_t depth;
} core_record;
/* Returns the visitor to pass to a jobq_*_fields() function. */
const jobq_field_visitor *core_record_begin(core_record *record, core_state *state);
/* Calls a class with the fields as keyword arguments, and releases the dict. */
PyObject *core_record_to_object(core_record *record, core_import class);

/* A statement from the application. Its strings are borrowed from `source` and `values`. */
typedef struct {
    jobq_statement statement;
    jobq_param *params;
    PyObject *source, *values;
} core_statement;
/* Reads "SQL" or [SQL or script, parameters]. There is nothing to free after a failure. */
bool core_statement_read(core_statement *out, PyObject *value, const char *name);
void core_statement_free(core_statement *statement);
PyObject *core_param_make(const jobq_param *param);
/* Returns the tuple (SQL, parameters). */
PyObject *core_statement_make(const jobq_statement *statement);
/* Returns JOBQ_PLACEHOLDER_*, or -1 after raising. */
int core_paramstyle(PyObject *style, const char *driver);

#endif
