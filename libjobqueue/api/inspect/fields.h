/* SPDX-License-Identifier: MIT
 *
 * Passes ("emits") single fields to a visitor (jobqueue/sys/fields.h). `name` is NULL for the
 * elements of a list.
 */
#ifndef JOBQ_API_INSPECT_FIELDS_H
#define JOBQ_API_INSPECT_FIELDS_H

#include <jobqueue/sys/fields.h>

/* The arguments after the visitor initialise a jobq_field. */
#define JOBQ__EMIT(v, ...) (v)->visit((v)->user_data, &(jobq_field){__VA_ARGS__})

/* Emits a field that has only a type: null, or the start or end of a list or plain map. */
void jobq__emit_marker(const jobq_field_visitor *v, const char *name, jobq_field_type type);
/* Emits the start of a map. `kind` tells PHP and Python which class, if any, represents it. */
void jobq__emit_map(const jobq_field_visitor *v, const char *name, jobq_record_kind kind);
void jobq__emit_int(const jobq_field_visitor *v, const char *name, int64_t value);
void jobq__emit_bool(const jobq_field_visitor *v, const char *name, bool value);
/* Converts milliseconds to seconds. Emits null for a negative value. */
void jobq__emit_seconds(const jobq_field_visitor *v, const char *name, int64_t ms);
/* Emits null if `at_ms` is 0. */
void jobq__emit_time(const jobq_field_visitor *v, const char *name, int64_t at_ms);
/* Emits null if `string` is NULL. */
void jobq__emit_string(const jobq_field_visitor *v, const char *name, const char *string);
/* Emits a field for each option with which the job was pushed. */
void jobq__emit_options(const jobq_field_visitor *v, const jobq_info *info);
/* Emits the map "context". */
void jobq__emit_context(const jobq_field_visitor *v, const jobq_info *info, bool is_masked);
/* Emits what the worker's last heartbeat said about its processes and running jobs. */
void jobq__emit_worker_status(const jobq_field_visitor *v, const jobq_worker_info *worker);
/* Names the job's cancel request: "soft", "hard", or NULL if there is none. */
const char *jobq__info_cancel_name(const jobq_info *info);

#endif
