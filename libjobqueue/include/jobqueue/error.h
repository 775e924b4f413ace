/* SPDX-License-Identifier: MIT
 *
 * Error codes and the thread-local last error.
 *
 * On failure, a function returns one of the negative codes below, or NULL if it returns a pointer.
 * Every public function that can fail clears the last error on entry and sets it on failure.
 *
 * "A store error" in these headers means JOBQ_ECONNECT, EIO, ETIMEOUT, EPROTO, EBUSY, EUNKNOWN, or
 * JOBQ_ECONF if the store rejects the credentials or has an incompatible schema.
 */
#ifndef JOBQUEUE_ERROR_H
#define JOBQUEUE_ERROR_H

#include <jobqueue/common.h>

JOBQ_BEGIN_DECLS

/* Columns: constant, value, stable name, description for doc/reference/errors.md. Unused values are
 * reserved. */
#define JOBQ_ERROR_LIST(X)                                                                       \
    X(JOBQ_EINVAL, -1, "invalid_argument", "an argument is malformed or out of range")           \
    X(JOBQ_ENOMEM, -2, "out_of_memory", "memory allocation failed")                              \
    X(JOBQ_ECONF, -3, "configuration",                                                           \
      "an option or DSN is unknown, invalid or used in the wrong scope")                         \
    X(JOBQ_EUNSUPPORTED, -4, "unsupported",                                                      \
      "the store or this build does not support the operation")                                  \
    X(JOBQ_ECONNECT, -5, "connect", "the store could not be reached")                            \
    X(JOBQ_EIO, -6, "io", "the store operation failed; nothing was changed")                     \
    X(JOBQ_ETIMEOUT, -7, "timeout", "the store operation timed out; nothing was changed")        \
    X(JOBQ_EINTR, -8, "interrupted", "a Unix signal interrupted the wait")                       \
    X(JOBQ_EPROTO, -9, "protocol", "the store sent an invalid reply")                            \
    X(JOBQ_EBUSY, -10, "busy", "timed out waiting for a lock in the store; nothing was changed") \
    X(JOBQ_EEXISTS, -11, "duplicate", "a job with the same id or unique key already exists")     \
    X(JOBQ_ENOTFOUND, -12, "not_found", "no such job, queue or command")                         \
    X(JOBQ_ELEASE, -13, "lease_lost", "the job's lease was lost; nothing was changed")           \
    X(JOBQ_ELIMIT, -14, "limit", "a size or count exceeds its limit")                            \
    X(JOBQ_EFULL, -15, "queue_full", "the queue has reached its capacity")                       \
    X(JOBQ_EGUARD, -16, "guard_failed",                                                          \
      "the push's guard condition was false; nothing was stored")                                \
    X(JOBQ_EPAYLOAD, -17, "payload", "the payload cannot be encoded or decoded")                 \
    X(JOBQ_EUNKNOWN, -18, "outcome_unknown",                                                     \
      "the store's reply was lost; the operation may have taken effect")                         \
    X(JOBQ_ECALLBACK, -19, "callback", "a callback failed or aborted the operation")             \
    X(JOBQ_EFORKED, -20, "forked", "the object cannot be used in a forked child process")        \
    X(JOBQ_EPENDING, -23, "pending", "the job did not finish before the wait timed out")         \
    X(JOBQ_EDEAD, -24, "job_dead", "the awaited job is dead")                                    \
    X(JOBQ_ERESTART, -25, "restart_required",                                                    \
      "an inline job was interrupted; restart the process")                                      \
    X(JOBQ_EINCOMPLETE, -26, "incomplete",                                                       \
      "an action took effect only in part; the message says what remains")                       \
    X(JOBQ_ESTATE, -27, "invalid_state", "the call is not allowed at this point of a handler")   \
    X(JOBQ_ETRANSACTION, -28, "uncommitted_transaction", "a step was used inside a transaction") \
    X(JOBQ_ESTEPVALUE, -29, "invalid_step_value", "a step's result could not be stored")         \
    X(JOBQ_EBUG, -22, "bug", "internal error; please report it as a bug")

#define JOBQ__ERROR_ENUM(constant, value, name, description) constant = (value),
enum { JOBQ_OK = 0, JOBQ_ERROR_LIST(JOBQ__ERROR_ENUM) };

typedef struct jobq_error jobq_error;

/* Returns the calling thread's last error, or NULL if the last call succeeded. The error is
 * borrowed until this thread's next library call. @since 0.1 */
JOBQ_API const jobq_error *jobq_error_last(void);

/* The accessors return 0, "" or false if `err` is NULL. A message is a single line and never
 * contains a password. @since 0.1 */
JOBQ_API int jobq_error_code(const jobq_error *err);
JOBQ_API const char *jobq_error_message(const jobq_error *err);
JOBQ_API const char *jobq_error_driver(const jobq_error *err); /* "" when no driver was involved */
/* Returns errno or the client library's error code. For JOBQ_EFULL, returns the capacity. */
JOBQ_API int64_t jobq_error_native(const jobq_error *err);
JOBQ_API bool jobq_error_is_retryable(const jobq_error *err); /* the same call may succeed later */
JOBQ_API bool jobq_error_is_fatal(const jobq_error *err);     /* retrying cannot succeed */
/* Returns the object that the error refers to, or "": the job id (EEXISTS, EUNKNOWN, EGUARD,
 * ELEASE, EDEAD, EPENDING), the queue (EFULL), the path within the payload (EPAYLOAD) or the option
 * (ECONF, EINVAL). */
JOBQ_API const char *jobq_error_subject(const jobq_error *err);

/* Returns the stable name of an error code, such as "lease_lost", or "unknown". @since 0.1 */
JOBQ_API const char *jobq_error_name(int code);

JOBQ_END_DECLS
#endif
