/* SPDX-License-Identifier: MIT
 *
 * Keeps each thread's last error, like errno but with a message. Nothing here allocates, so setting
 * an error cannot fail.
 */
#include "util/error.h"

#include <jobqueue/sys/array.h>
#include <stdarg.h>
#include <string.h>

#include "util/str.h"

static _Thread_local struct jobq_error last_error;

#define ROW(constant, value, name, description) {value, name},
static const struct {
    int code;
    const char *name;
} code_names[] = {JOBQ_ERROR_LIST(ROW)};
#undef ROW

const char *jobq_error_name(int code)
{
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(code_names); i++)
        if (code_names[i].code == code)
            return code_names[i].name;
    return "unknown";
}

const jobq_error *jobq_error_last(void)
{
    return last_error.code ? &last_error : NULL;
}

int jobq_error_code(const jobq_error *err)
{
    return err ? err->code : 0;
}

const char *jobq_error_message(const jobq_error *err)
{
    return err ? err->message : "";
}

const char *jobq_error_driver(const jobq_error *err)
{
    return err && err->driver ? err->driver : "";
}

int64_t jobq_error_native(const jobq_error *err)
{
    return err ? err->native : 0;
}

bool jobq_error_is_retryable(const jobq_error *err)
{
    return err && (err->flags & JOBQ__RETRYABLE);
}

bool jobq_error_is_fatal(const jobq_error *err)
{
    return err && (err->flags & JOBQ__FATAL);
}

const char *jobq_error_subject(const jobq_error *err)
{
    return err ? err->subject : "";
}

/* Formats the message in a temporary buffer, since an argument may be the old message itself. */
static int set_error(int code, int flags, const char *driver, int64_t native, const char *fmt,
                     va_list ap)
{
    char text[sizeof(last_error.message)];

    jobq__vformat(text, sizeof(text), fmt, ap);
    jobq__str_one_line(last_error.message, sizeof(last_error.message), text, strlen(text));
    last_error.code = code;
    last_error.flags = flags;
    last_error.driver = driver;
    last_error.native = native;
    last_error.subject[0] = '\0';
    return code;
}

int jobq__error_set(int code, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    set_error(code, 0, NULL, 0, fmt, ap);
    va_end(ap);
    return code;
}

int jobq__error_set_subject(int code, const char *subject, size_t n, const char *fmt, ...)
{
    char copy[sizeof(last_error.subject)];
    va_list ap;

    jobq__str_one_line(copy, sizeof(copy), subject, n);
    va_start(ap, fmt);
    set_error(code, 0, NULL, 0, fmt, ap);
    va_end(ap);
    memcpy(last_error.subject, copy, sizeof(copy));
    return code;
}

int jobq__error_set_driver(int code, int flags, const char *driver, int64_t native, const char *fmt,
                           ...)
{
    va_list ap;

    va_start(ap, fmt);
    set_error(code, flags, driver, native, fmt, ap);
    va_end(ap);
    return code;
}

int jobq__error_invalid(const char *subject, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    set_error(JOBQ_EINVAL, 0, NULL, 0, fmt, ap);
    va_end(ap);
    jobq__str_one_line(last_error.subject, sizeof(last_error.subject), subject, strlen(subject));
    return JOBQ_EINVAL;
}

int jobq__error_mark_retryable(int64_t native)
{
    last_error.flags |= JOBQ__RETRYABLE;
    last_error.native = native;
    return last_error.code;
}

void jobq__error_clear(void)
{
    last_error.code = 0;
}

void jobq__error_save(struct jobq_error *copy)
{
    *copy = last_error;
}

int jobq__error_restore(const struct jobq_error *copy)
{
    last_error = *copy;
    return last_error.code;
}

int jobq__error_code(void)
{
    return last_error.code;
}
