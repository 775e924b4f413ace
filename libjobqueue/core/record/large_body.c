/* SPDX-License-Identifier: MIT */
#include "core/record/large_body.h"

#include "driver/interface.h"
#include "payload/arguments.h"
#include "util/error.h"

static int write_with_copy(jobq__buf *out, jobq__header header, jobq_slice body)
{
    jobq__buf sensitive = {0}, copy = {0};
    int rc;

    if (header.sensitive.p) { /* jobq__arguments_encode needs a NUL-terminated list */
        jobq__buf_add(&sensitive, header.sensitive.p, header.sensitive.n);
        header.sensitive.p = jobq__buf_text(&sensitive);
    }
    jobq__arguments_encode(&header, body, &copy);
    if (copy.n <= JOBQ_LARGE_BYTES)
        header.arguments = (jobq_slice){copy.p, copy.n};
    rc = sensitive.failed || copy.failed ? jobq__error_nomem() : jobq__header_write(out, &header);
    jobq__buf_free(&sensitive);
    jobq__buf_free(&copy);
    return rc;
}

int jobq__header_write_for_body(jobq__buf *out, jobq__header *header, jobq_slice body,
                                bool is_idempotent)
{
    header->arguments = (jobq_slice){0};
    return body.n > JOBQ_LARGE_BYTES && !is_idempotent ? write_with_copy(out, *header, body)
                                                       : jobq__header_write(out, header);
}
