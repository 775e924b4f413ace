/* SPDX-License-Identifier: MIT
 *
 * Job listings do not fetch a body above JOBQ_LARGE_BYTES. The header of such a job has a copy of
 * its arguments, so that a listing can still show them and filter by them.
 */
#ifndef JOBQ_CORE_RECORD_LARGE_BODY_H
#define JOBQ_CORE_RECORD_LARGE_BODY_H

#include "payload/header.h"

/* Like jobq__header_write, for a job that gets a new body. The encoded header has a copy of the
 * arguments if the body is large and the copy is not. Clears header->arguments.
 *
 * An idempotent job gets no copy, because its header is still stored when the job is done. */
int jobq__header_write_for_body(jobq__buf *out, jobq__header *header, jobq_slice body,
                                bool is_idempotent);

#endif
