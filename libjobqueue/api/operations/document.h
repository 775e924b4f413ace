/* SPDX-License-Identifier: MIT
 *
 * Builds a jobq_document by copying the fields that a visitor receives.
 */
#ifndef JOBQ_API_OPERATIONS_DOCUMENT_H
#define JOBQ_API_OPERATIONS_DOCUMENT_H

#include <jobqueue/sys/admin.h>

#include "util/buf.h"

struct jobq_document {
    jobq__buf fields;    /* an array of jobq_field; `failed` also covers the strings */
    jobq__arena strings; /* what the fields point to */
};

/* The function of a jobq_field_visitor whose user data is a document. Zero-initialise that. */
void jobq__document_add(void *document, const jobq_field *field);
/* Moves the contents to a new document. Returns NULL and frees them if memory has run out. */
jobq_document *jobq__document_finish(jobq_document *contents);
/* Frees the contents, and leaves the document empty. */
void jobq__document_clear(jobq_document *contents);

/* Emits a job with the application's data, as a JOBQ_RECORD_JOB. */
void jobq__emit_job(const jobq_field_visitor *v, const char *name, const jobq_info *info,
                    const char *payload_error);

#endif
