/* SPDX-License-Identifier: MIT
 *
 * Calls the application's code, and logs its errors.
 */
#ifndef PHP_JOBQ_INTERNAL_CALLBACK_H
#define PHP_JOBQ_INTERNAL_CALLBACK_H

#include "internal/worker.h"

/* How a protected call ended. After THREW, EG(exception) is pending. After EXITED, EG(exit_status)
 * is the argument of exit(). After FATAL, the process must end. */
typedef enum {
    PHP_JOBQ_RETURNED,
    PHP_JOBQ_THREW,
    PHP_JOBQ_EXITED,
    PHP_JOBQ_FATAL
} php_jobq_call_status;

enum { PHP_JOBQ_FATAL_EXIT_STATUS = 255 }; /* PHP's own exit status after a fatal error */

/* Runs `body` under zend_try. A process forked inside `body` exits instead of returning. */
php_jobq_call_status php_jobq_protected_call(void (*body)(void *argument), void *argument);

/* Creates the callable [$object, 'method']. */
void php_jobq_method_callable(zval *out, zval *object, const char *method);
/* Calls a callable without protection. `result` may be NULL. Surplus arguments are dropped for
 * internal functions, which reject them. */
zend_result php_jobq_call(zval *callable, uint32_t n, zval *arguments, zval *result);
/* Returns the function behind a callable, or NULL for __call() and for other values. */
const zend_function *php_jobq_function_of(zval *callable);
/* Throws a TypeError and returns FAILURE if the function (may be NULL) contains yield. */
zend_result php_jobq_reject_generator(const zend_function *function);

/* Formats the last PHP error into a buffer without allocating memory. */
size_t php_jobq_last_error(char *out, size_t size);
bool php_jobq_is_last_error_fatal(void);
/* Writes the pending exception to PHP's error log and clears it. `source` says what has thrown it,
 * such as "a destructor". */
void php_jobq_catch_and_log(const char *source);
/* Writes a line to PHP's error log, with spaces in place of control characters. */
void php_jobq_log(const char *fmt, ...) ZEND_ATTRIBUTE_FORMAT(printf, 1, 2);

/* Flushes the output and exits without running PHP's shutdown sequence. */
ZEND_COLD void php_jobq_exit_process(int status);
/* Flushes and closes all output buffers, and survives errors in their callbacks. */
void php_jobq_end_output(void);

#endif
