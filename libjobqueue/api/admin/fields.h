/* SPDX-License-Identifier: MIT
 *
 * Passes single fields to a visitor. `name` is NULL inside a list.
 */
#ifndef JOBQ_API_ADMIN_FIELDS_H
#define JOBQ_API_ADMIN_FIELDS_H

#include <jobqueue/sys/fields.h>

/* The arguments after the visitor initialise a jobq_field. */
#define JOBQ__EMIT(v, ...) (v)->visit((v)->user_data, &(jobq_field){__VA_ARGS__})

/* Emits null, the start of a list, or the end of a list or map. */
void jobq__emit_marker(const jobq_field_visitor *v, const char *name, jobq_field_type type);
/* Emits the start of a map. */
void jobq__emit_map(const jobq_field_visitor *v, const char *name, jobq_record_kind kind);
void jobq__emit_int(const jobq_field_visitor *v, const char *name, int64_t value);
void jobq__emit_bool(const jobq_field_visitor *v, const char *name, bool value);
/* These emit null for 0 and for NULL. */
void jobq__emit_time(const jobq_field_visitor *v, const char *name, int64_t at_ms);
void jobq__emit_string(const jobq_field_visitor *v, const char *name, const char *string);
/* Emit a field for each push option of a job, and its context as the map "context". */
void jobq__emit_options(const jobq_field_visitor *v, const jobq_info *info);
void jobq__emit_context(const jobq_field_visitor *v, const jobq_info *info);
/* Emits what the worker's last heartbeat said about its processes and running jobs. */
void jobq__emit_worker_status(const jobq_field_visitor *v, const jobq_worker_info *worker);
/* Returns "soft" (the handler is asked to stop), "hard" (it is interrupted), or NULL. */
const char *jobq__info_cancel_name(const jobq_info *info);

#endif
