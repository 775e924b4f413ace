/* SPDX-License-Identifier: MIT
 *
 * A binding converts a document after the operation has returned. The library therefore never calls
 * into an interpreter, which may need a lock or leave with longjmp.
 */
#include "api/operations/document.h"

#include <string.h>

#include "api/inspect/fields.h"
#include "util/alloc.h"
#include "util/error.h"

static const char *copy_bytes(jobq_document *document, const char *p, size_t n)
{
    const char *copy = p ? jobq__arena_copy(&document->strings, p, n) : NULL;

    document->fields.failed |= p && !copy;
    return copy;
}

void jobq__document_add(void *user_data, const jobq_field *field)
{
    jobq_document *document = user_data;
    jobq_field copy = *field;

    copy.name = copy_bytes(document, field->name, field->name ? strlen(field->name) : 0);
    copy.string = copy_bytes(document, field->string, field->length);
    copy.error = copy_bytes(document, field->error, field->error ? strlen(field->error) : 0);
    jobq__buf_add(&document->fields, &copy, sizeof(copy));
}

void jobq__document_clear(jobq_document *contents)
{
    jobq__buf_free(&contents->fields);
    jobq__arena_free(&contents->strings);
    *contents = (jobq_document){0};
}

jobq_document *jobq__document_finish(jobq_document *contents)
{
    jobq_document *document = contents->fields.failed ? NULL : jobq__zalloc(sizeof(*document));

    if (!document) {
        jobq__document_clear(contents);
        jobq__error_nomem();
        return NULL;
    }
    *document = *contents;
    return document;
}

const jobq_field *jobq_document_fields(const jobq_document *document)
{
    return (const void *)document->fields.p;
}

void jobq_document_free(jobq_document *document)
{
    if (document)
        jobq__document_clear(document);
    jobq__free(document);
}

void jobq__emit_job(const jobq_field_visitor *v, const char *name, const jobq_info *info,
                    const char *payload_error)
{
    jobq__emit_map(v, name, JOBQ_RECORD_JOB);
    jobq_info_fields(info, v);
    jobq_info_data_fields(info, payload_error, v);
    jobq__emit_marker(v, NULL, JOBQ_FIELD_MAP_END);
}

jobq_document *jobq_info_document(const jobq_info *info, const char *payload_error)
{
    jobq_document contents = {0};

    jobq__emit_job(&(jobq_field_visitor){jobq__document_add, &contents}, NULL, info, payload_error);
    return jobq__document_finish(&contents);
}
