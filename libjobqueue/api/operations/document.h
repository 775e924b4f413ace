/* SPDX-License-Identifier: MIT
 *
 * Builds a jobq_document.
 *
 * Start with a zeroed jobq_document, emit fields to the jobq_field_visitor {jobq__document_add,
 * &document}, and then call jobq__document_finish.
 */
#ifndef JOBQ_API_OPERATIONS_DOCUMENT_H
#define JOBQ_API_OPERATIONS_DOCUMENT_H

#include <jobqueue/sys/admin.h>

#include "util/buf.h"

struct jobq_document {
    jobq__buf fields;    /* an array of jobq_field; fields.failed is set if any allocation fails */
    jobq__arena strings; /* what the fields point to */
};

/* Appends a copy of the field and its strings. */
void jobq__document_add(void *document, const jobq_field *field);
/* Moves the contents to a new document. Returns NULL and frees them if memory has run out. */
jobq_document *jobq__document_finish(jobq_document *contents);
/* Frees the contents, and leaves the document empty. */
void jobq__document_clear(jobq_document *contents);

/* Emits a job, including its payload, as a map under the key `name` (NULL outside a map).
 * If `payload_error` is not NULL, that message is emitted instead of the payload. */
void jobq__emit_job(const jobq_field_visitor *v, const char *name, const jobq_info *info,
                    const char *payload_error);

#endif
