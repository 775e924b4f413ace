/* SPDX-License-Identifier: MIT
 *
 * The stored encoding of a job's progress and result:
 *
 *     msgpack list [percent | nil, note | nil, format, result | nil, error | nil]
 *
 * `percent` is a double, `note` and `error` are strings, and `result` is binary data in `format`
 * (JOBQ_FORMAT_*). `error` says why the result could not be stored. One of these may follow:
 *
 *  - The job's name, its run time in ms and its description (description.h), if the job is in a
 *    flow (a chain, batch or graph). The flow keeps them after the job is deleted.
 *  - The log of a job that is still running, as binary data.
 *
 * Later versions may append further values. Below, a slice is absent if its pointer is NULL.
 */
#ifndef JOBQ_CORE_JOB_RESULT_H
#define JOBQ_CORE_JOB_RESULT_H

#include "driver/interface.h"
#include "util/buf.h"

enum { JOBQ__PROGRESS_NOTE_MAX = 1024, JOBQ__RESULT_ERROR_MAX = 1024 };

typedef struct {
    bool has_percent;
    double percent;
    jobq_slice note; /* absent = none */
    int format;
    jobq_slice body;        /* absent if there is no result */
    jobq_slice error;       /* why the result could not be stored, or absent */
    jobq_slice name;        /* absent unless the job is in a flow */
    int64_t run_ms;         /* valid if there is a name */
    jobq_slice description; /* absent unless there is a name */
    jobq_slice log;         /* absent = none; not together with a name */
} jobq__stored_result;

/* Stored instead of a result that the store has rejected. */
#define JOBQ__RESULT_REJECTED_TEXT "the store rejected the result"

/* Overwrites the buffer, which is left empty if memory runs out. */
void jobq__stored_result_write(jobq__buf *out, const jobq__stored_result *result);
/* Decodes into NUL-terminated strings in the arena. For malformed input, clears *out and returns
 * false. */
bool jobq__stored_result_read(jobq_slice bytes, jobq__arena *arena, jobq__stored_result *out);
/* The same, but returns 0, JOBQ_EPAYLOAD or JOBQ_ENOMEM. It sets no error message. */
int jobq__stored_result_decode(jobq_slice bytes, jobq__arena *arena, jobq__stored_result *out);

/* Takes the place of the result of a job that was deleted because its flow was stopped. It is
 * not a valid encoding, so no handler can produce it. */
#define JOBQ__RESULT_OF_SKIPPED "skipped"

#endif
