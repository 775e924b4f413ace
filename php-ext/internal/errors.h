/* SPDX-License-Identifier: MIT
 *
 * Throws and inspects PHP exceptions, and converts the library's errors to them.
 */
#ifndef PHP_JOBQ_INTERNAL_ERRORS_H
#define PHP_JOBQ_INTERNAL_ERRORS_H

#include "internal/base.h"

/* Creates the exception for `err`, or for the last error if `err` is NULL. */
void php_jobq_error_make(zval *out, const jobq_error *err);
/* Throws the library's last error, unless an exception is already pending. Returns FAILURE. */
zend_result php_jobq_throw_last(void);
static inline zend_result php_jobq_check(int64_t rc)
{
    return UNEXPECTED(rc < 0) ? php_jobq_throw_last() : SUCCESS;
}

/* Throws an exception of class `ce` and returns FAILURE. */
#define php_jobq_throw(ce, ...) php_jobq_throw_coded(ce, NULL, __VA_ARGS__)
#define php_jobq_throw_usage(...) php_jobq_throw(zend_ce_value_error, __VA_ARGS__)
#define php_jobq_throw_type(...) php_jobq_throw(zend_ce_type_error, __VA_ARGS__)
#define php_jobq_throw_logic(...) php_jobq_throw(spl_ce_LogicException, __VA_ARGS__)
/* `error_code`, unless NULL, becomes the errorCode of a QueueException. */
zend_result php_jobq_throw_coded(zend_class_entry *ce, const char *error_code, const char *fmt, ...)
    ZEND_ATTRIBUTE_FORMAT(printf, 3, 4);
/* Throws JobTimeout or JobStop. Does nothing if `kind` is JOBQ_INTERRUPT_NONE. */
void php_jobq_throw_interrupt(int kind, jobq_job *job);
void php_jobq_throw_lease_lost(void);

/* Adds context to the pending exception, as in `pool "mail": MESSAGE`. Returns FAILURE. */
zend_result php_jobq_error_prefix(const char *prefix, const zend_string *subject);
/* Moves the pending exception into `out` and clears it. */
void php_jobq_catch(zval *out);
/* Sets the errorCode of a QueueException. Does nothing for other exceptions. */
void php_jobq_set_error_code(zend_object *exception, const char *error_code);
/* Reads a built-in property, such as ZEND_STR_MESSAGE, of any Throwable. Runs no user code. */
zval *php_jobq_exception_property(zend_object *exception, zend_known_string_id name, zval *rv);
const char *php_jobq_exception_text(zend_object *exception, zend_known_string_id name); /* or "" */
zend_object *php_jobq_exception_previous(zend_object *exception); /* or NULL */

#endif
