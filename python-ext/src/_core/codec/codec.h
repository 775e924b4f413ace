/* SPDX-License-Identifier: MIT
 *
 * Converts payloads, times, documents and SQL statements between Python and the library.
 */
#ifndef JOBQUEUE_PYTHON_CODEC_H
#define JOBQUEUE_PYTHON_CODEC_H

#include "core.h"

/* Serializes a value as MessagePack. An unsupported value raises PayloadError with its path, which
 * begins with `root`, as in "payload.user.name". */
bool core_encode(core_state *state, jobq_writer *writer, PyObject *value, const char *root);
/* The same, into a bytes object. */
PyObject *core_encode_bytes(core_state *state, PyObject *value, const char *root);
/* Deserializes `n` bytes in a JOBQ_FORMAT_*. After a failure, *invalid_out (may be NULL) tells
 * whether the data is invalid, as opposed to a lack of memory. */
PyObject *core_decode(core_state *state, int format, const void *p, size_t n, bool *invalid_out);

bool core_is_datetime(core_state *state, PyObject *value);
/* Reads a datetime as a JOBQ_TIME in UTC. Raises ValueError if it has no time zone. */
bool core_time_read(core_state *state, PyObject *value, jobq_token *out);
/* The same for an argument or option, which the error names. */
bool core_time_read_argument(core_state *state, PyObject *value, const char *name, jobq_token *out);
/* Creates a datetime in UTC from Unix time. */
PyObject *core_time_from_ms(core_state *state, int64_t ms);

/* Converts a document and frees it. A NULL document means that its allocation failed, and raises
 * MemoryError. */
PyObject *core_document_consume(core_state *state, jobq_document *document);
/* Creates a JobInfo. */
PyObject *core_info_make(core_state *state, const jobq_info *info);

/* Converts a parameter of an SQL statement, or the result of a Redis script. */
PyObject *core_param_make(const jobq_param *param);
/* Returns the tuple (SQL, parameters). */
PyObject *core_statement_make(const jobq_statement *statement);

#endif
