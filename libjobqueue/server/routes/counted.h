/* SPDX-License-Identifier: MIT
 *
 * Restricts an action by filter to the jobs that its dry run has counted (rule F16). The dry run
 * replies with `counted`, a text with a short hash of each job's id, and the client returns it in
 * the body. Hashes keep the body's size independent of the ids' length.
 */
#ifndef JOBQ_SERVER_ROUTES_COUNTED_H
#define JOBQ_SERVER_ROUTES_COUNTED_H

#include "server/request.h"
#include "util/buf.h"

/* The hashes of a request's body, sorted. Free it with jobq__buf_free. */
typedef jobq__buf jobq__counted;

/* Appends the hash of a job's id to `text`, unless that is already too long to be returned. */
void jobq__counted_add(jobq__buf *text, const char *id);
/* Writes the field `counted`, which is null if there are too many jobs. */
void jobq__counted_write(jobq__json *json, jobq__buf *text);

/* Reads the body, which must not be empty. Returns 0, or a negative value on failure. */
int jobq__counted_read(jobq__request *request, jobq__counted *out);
/* Whether `counted`, a jobq__counted, has this job. */
bool jobq__counted_has(void *counted, const char *id);

#endif
