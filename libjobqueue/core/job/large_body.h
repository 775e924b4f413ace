/* SPDX-License-Identifier: MIT
 *
 * A list does not read bodies above JOBQ_LARGE_BYTES. The header of such a job has a copy of its
 * arguments, so that the list can still show them and select by them.
 */
#ifndef JOBQ_CORE_JOB_LARGE_BODY_H
#define JOBQ_CORE_JOB_LARGE_BODY_H

#include "payload/header.h"

/* Like jobq__header_write, for a job that gets a new body. The encoded header has a copy of the
 * arguments if the body is large and the copy is not. Clears header->arguments. */
int jobq__header_write_for_body(jobq__buf *out, jobq__header *header, jobq_slice body);

#endif
