/* SPDX-License-Identifier: MIT
 *
 * The stored encoding of a job's progress and result:
 *
 *     msgpack list [percent | nil, note | nil, format, body | nil, error | nil]
 *
 * The struct below describes these values. One of the following may come after them:
 *
 *  - The job's name and its run time in ms, if the job is in a flow. The flow keeps them after the
 *    job is deleted.
 *  - The log of a job that is still running, as binary data.
 *
 * Later versions may append further values.
 */
#ifndef JOBQ_CORE_RECORD_RESULT_H
#define JOBQ_CORE_RECORD_RESULT_H

#include "driver/interface.h"
#include "util/buf.h"

enum { JOBQ__PROGRESS_NOTE_MAX = 1024, JOBQ__RESULT_ERROR_MAX = 1024 };

typedef struct {
    /* The progress that the handler has reported. */
    bool has_percent;
    double percent;
    jobq_slice note; /* its text, or absent */

    /* The handler's return value. */
    int format;       /* JOBQ_FORMAT_* */
    jobq_slice body;  /* the value in that format, or absent */
    jobq_slice error; /* why the value could not be stored, or absent */

    /* Only for a finished job in a flow. Otherwise `name` is absent. */
    jobq_slice name;
    int64_t run_ms;

    jobq_slice log; /* the last lines that a running job has logged, or absent */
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
