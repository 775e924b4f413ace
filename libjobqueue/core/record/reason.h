/* SPDX-License-Identifier: MIT
 *
 * The reasons why a job is dead.
 */
#ifndef JOBQ_CORE_RECORD_REASON_H
#define JOBQ_CORE_RECORD_REASON_H

#include "driver/interface.h"

/* The numbers are stored and the names are public, so neither may change. */
#define JOBQ__REASON_LIST(X)                         \
    X(1, ATTEMPTS_EXHAUSTED, "attempts_exhausted")   \
    X(2, TIMED_OUT, "timed_out")                     \
    X(3, CRASHED, "crashed")                         \
    X(4, DEADLINE_PASSED, "deadline_passed")         \
    X(5, EXPIRED, "expired")                         \
    X(6, UNDECODABLE, "undecodable")                 \
    X(7, UNKNOWN_NAME, "unknown_name")               \
    X(8, UNSUPPORTED_VERSION, "unsupported_version") \
    X(9, FAILED_BY_HANDLER, "failed_by_handler")     \
    X(10, NOT_RETRYABLE, "not_retryable")            \
    X(11, CANCELLED, "cancelled")                    \
    X(12, RELEASED_TOO_OFTEN, "released_too_often")  \
    X(13, UNDO_FAILED, "undo_failed")
#define JOBQ__REASON_ENUM(value, constant, name) JOBQ__REASON_##constant = (value),
enum { JOBQ__REASON_NONE = 0, JOBQ__REASON_LIST(JOBQ__REASON_ENUM) };
_Static_assert((int)JOBQ__REASON_CANCELLED == JOBQ_REASON_CANCELLED, "the drivers use this number");
const char *jobq__reason_name(int reason); /* "" for none */
int jobq__reason_parse(const char *name);  /* 0 for an unknown name */

/* The history message of a job that was cancelled while waiting. */
#define JOBQ__CANCELLED_TEXT "cancelled before it started"
/* Stored as the result error of a tracked job that expired with on_expire=drop. */
#define JOBQ__DROPPED_TEXT "the job expired before it started and was dropped"
/* The error of a job that has run out of tries or crashes because its worker died. */
#define JOBQ__LOST_TEXT "the process or the worker that ran the job died"

#endif
