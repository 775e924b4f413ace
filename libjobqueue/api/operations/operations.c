/* SPDX-License-Identifier: MIT
 *
 * Finds and runs operations (jobqueue/sys/admin.h). table.h explains how to define one.
 */
#include <jobqueue/sys/array.h>
#include <string.h>

#include "api/operations/table.h"
#include "util/error.h"

static const jobq_operation *const tables[] = {
    jobq__store_operations,    jobq__queue_operations, jobq__job_operations,
    jobq__schedule_operations, jobq__flow_operations,  jobq__adapter_operations,
};

const jobq_operation *jobq_operation_find(const char *name)
{
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(tables); i++)
        for (const jobq_operation *row = tables[i]; row->name; row++)
            if (strcmp(row->name, name) == 0)
                return row;
    return NULL;
}

const jobq_parameter *jobq_operation_parameter(const jobq_operation *operation, size_t i)
{
    const parameter *p = i < JOBQ_MAX_ARGUMENTS ? operation->parameters[i] : NULL;

    return p ? &p->description : NULL;
}

int jobq_operation_run(const jobq_operation *operation, jobq_queue *queue,
                       const jobq_argument *arguments, jobq_document **document_out)
{
    operation_call call = {.handle = queue};
    const jobq_field_visitor out = {jobq__document_add, &call.document};
    int rc;

    call.out = &out;
    /* Copy each argument, or its default, to the member of `call` that the table names. */
    for (size_t i = 0; i < JOBQ_MAX_ARGUMENTS && operation->parameters[i]; i++) {
        const parameter *p = operation->parameters[i];
        const jobq_argument omitted = {.integer = p->description.default_integer};

        memcpy((char *)&call + p->offset, arguments[i].is_set ? &arguments[i] : &omitted,
               sizeof(omitted));
    }
    if (operation->result == MANY)
        jobq__emit_marker(&out, NULL, JOBQ_FIELD_LIST);
    rc = operation->run(&call);

    /* Close the list, or append a null. Bindings read only the first value of a document, so that
     * null is the result only if the operation has emitted nothing. */
    jobq__emit_marker(&out, NULL,
                      operation->result == MANY ? JOBQ_FIELD_LIST_END : JOBQ_FIELD_NULL);

    /* After an error, the document is kept only if it holds properties for the exception. */
    if (rc < 0 && !call.has_error_properties) {
        jobq__document_clear(&call.document);
        *document_out = NULL;
        return rc;
    }
    if (rc >= 0)
        jobq__error_clear();
    *document_out = jobq__document_finish(&call.document);
    if (!*document_out)
        return JOBQ_ENOMEM;
    return rc < 0 ? rc : 0;
}
