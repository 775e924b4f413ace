/* SPDX-License-Identifier: MIT
 *
 * Sets the thread's last error. The lowest layer that knows the cause writes the message: one
 * lower-case line that names the object, such as: sqlite: database is locked (queue "mail").
 */
#ifndef JOBQ_UTIL_ERROR_H
#define JOBQ_UTIL_ERROR_H

#include <jobqueue/error.h>

enum {
    JOBQ__RETRYABLE = 1, /* the same call may succeed later */
    JOBQ__FATAL = 2,     /* retrying cannot succeed */
    JOBQ__SCHEMA = 4     /* the store's schema version does not match the library's */
};

struct jobq_error {
    int code;
    int flags;
    int64_t native;     /* the store's own error code */
    const char *driver; /* static string */
    char message[1024];
    char subject[512]; /* the job id, queue or option that the error is about */
};

/* Each returns `code`, so that a caller can `return jobq__error_set(...)`. The message is made one
 * line: control characters become spaces, bytes that are not UTF-8 become '?'. */
int jobq__error_set(int code, const char *fmt, ...) JOBQ_PRINTF(2, 3);
int jobq__error_set_subject(int code, const char *subject, size_t n, const char *fmt, ...)
    JOBQ_PRINTF(4, 5);
int jobq__error_set_driver(int code, int flags, const char *driver, int64_t native, const char *fmt,
                           ...) JOBQ_PRINTF(5, 6);
/* JOBQ_EINVAL. `subject` is the name of the invalid argument or option. */
int jobq__error_invalid(const char *subject, const char *fmt, ...) JOBQ_PRINTF(2, 3);
/* A fatal JOBQ_ECONF that no driver is involved in. */
#define jobq__error_config(...) \
    jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, NULL, 0, __VA_ARGS__)
int jobq__error_mark_retryable(int64_t native); /* updates the last error */
/* Inline, so that static analysers know that the result is an error. */
static inline int jobq__error_nomem(void)
{
    jobq__error_set(JOBQ_ENOMEM, "out of memory");
    return JOBQ_ENOMEM;
}
void jobq__error_clear(void);                   /* on entry of every public call that can fail */
void jobq__error_save(struct jobq_error *copy); /* preserves the error across another call */
int jobq__error_restore(const struct jobq_error *copy);
int jobq__error_code(void); /* 0 when clear */

#endif
