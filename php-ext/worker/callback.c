/* SPDX-License-Identifier: MIT
 *
 * Protected and plain calls of the application's code.
 */
#include "php_jobqueue.h"

#include <SAPI.h>
#include <main/php_output.h>
#include <zend_generators.h>
#include <zend_smart_str.h>

#include <unistd.h>

static void clear_last_error(void)
{
    if (PG(last_error_message)) {
        zend_string_release(PG(last_error_message));
        PG(last_error_message) = NULL;
    }
    if (PG(last_error_file)) {
        zend_string_release(PG(last_error_file));
        PG(last_error_file) = NULL;
    }
    PG(last_error_type) = 0;
    PG(last_error_lineno) = 0;
}

bool php_jobq_is_last_error_fatal(void)
{
    return PG(last_error_message) && (PG(last_error_type) & E_FATAL_ERRORS);
}

/* Catches the special exception with which PHP implements exit(), and returns EXITED. An exhausted
 * memory limit can unwind the stack in the same way, and gives FATAL. It is recognized by status
 * 255 together with a fatal last error. */
static php_jobq_call_status catch_exit(void)
{
    bool fatal = EG(exit_status) == PHP_JOBQ_FATAL_EXIT_STATUS && php_jobq_is_last_error_fatal();
    zend_clear_exception();
    return fatal ? PHP_JOBQ_FATAL : PHP_JOBQ_EXITED;
}

php_jobq_call_status php_jobq_protected_call(void (*body)(void *), void *argument)
{
    zend_execute_data *frame = EG(current_execute_data);
    volatile bool fatal = false;
    const int64_t generation = jobq_fork_generation(); /* changes in a forked process */
    clear_last_error();
    EG(exit_status) = 0;
    zend_try
    {
        body(argument);
    }
    zend_catch
    {
        fatal = true;
        EG(current_execute_data) = frame;
    }
    zend_end_try();
    if (UNEXPECTED(jobq_fork_generation() != generation)) {
        /* The code has forked, and this is the new process. It must not continue as a worker. */
        php_jobq_exit_process(EG(exit_status));
    }
    if (fatal) {
        return PHP_JOBQ_FATAL;
    }
    if (EXPECTED(!EG(exception))) {
        return PHP_JOBQ_RETURNED;
    }
    return zend_is_unwind_exit(EG(exception)) || zend_is_graceful_exit(EG(exception))
               ? catch_exit()
               : PHP_JOBQ_THREW;
}

zend_result php_jobq_reject_generator(const zend_function *function)
{
    if (!function || !(function->common.fn_flags & ZEND_ACC_GENERATOR)) {
        return SUCCESS;
    }
    return php_jobq_throw_type(
        "%s() at %s:%u is a generator, so calling it does not run its body; use return "
        "instead of yield",
        ZSTR_VAL(function->common.function_name), ZSTR_VAL(function->op_array.filename),
        function->op_array.line_start);
}

const zend_function *php_jobq_function_of(zval *callable)
{
    zend_fcall_info_cache fcc;
    if (!zend_is_callable_ex(callable, NULL, 0, NULL, &fcc, NULL)) {
        return NULL;
    }
    const zend_function *function = fcc.function_handler;
    const bool is_magic_call = function->common.fn_flags & ZEND_ACC_CALL_VIA_TRAMPOLINE;
    zend_release_fcall_info_cache(&fcc);
    return is_magic_call ? NULL : function;
}

/* Throws if a call has returned a generator that has not run to its end, because its work would
 * silently be skipped. The check at registration misses functions that are wrapped or looked up
 * later. */
static void reject_unfinished_generator(zval *result)
{
    ZVAL_DEREF(result);
    if (Z_TYPE_P(result) != IS_OBJECT || Z_OBJCE_P(result) != zend_ce_generator) {
        return;
    }
    const zend_execute_data *frame = ((zend_generator *)Z_OBJ_P(result))->execute_data;
    if (frame) {
        php_jobq_reject_generator(frame->func);
    }
}

void php_jobq_method_callable(zval *out, zval *object, const char *method)
{
    array_init_size(out, 2);
    Z_ADDREF_P(object);
    add_next_index_zval(out, object);
    add_next_index_string(out, method);
}

zend_result php_jobq_call(zval *callable, uint32_t n, zval *arguments, zval *result)
{
    zend_fcall_info fci;
    zend_fcall_info_cache fcc;
    char *error = NULL;
    zval unused;
    if (zend_fcall_info_init(callable, 0, &fci, &fcc, NULL, &error) == FAILURE) {
        php_jobq_throw_type("not callable: %s", error ? error : "no such function");
        if (error) {
            efree(error);
        }
        return FAILURE;
    }

    const zend_function *function = fcc.function_handler;
    if (function->type == ZEND_INTERNAL_FUNCTION &&
        !(function->common.fn_flags & ZEND_ACC_VARIADIC) && n > function->common.num_args) {
        n = function->common.num_args;
    }

    ZVAL_UNDEF(&unused);
    fci.param_count = n;
    fci.params = arguments;
    fci.retval = result ? result : &unused;
    zend_result rc = zend_call_function(&fci, &fcc);
    reject_unfinished_generator(fci.retval);
    if (!result || EG(exception)) {
        php_jobq_unset(fci.retval);
    }
    return rc == FAILURE || EG(exception) ? FAILURE : SUCCESS;
}

size_t php_jobq_last_error(char *out, size_t size)
{
    if (!PG(last_error_message)) {
        return (size_t)snprintf(out, size, "the process ended with a fatal error");
    }
    int n = snprintf(out, size, "%s in %s:%d", ZSTR_VAL(PG(last_error_message)),
                     PG(last_error_file) ? ZSTR_VAL(PG(last_error_file)) : "unknown",
                     PG(last_error_lineno));
    return n < 0 ? 0 : MIN((size_t)n, size - 1);
}

void php_jobq_log(const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    zend_string *message = zend_vstrpprintf(0, fmt, args);
    va_end(args);
    /* Text from a job must not control a terminal, so control characters become spaces: those of
     * ASCII, and U+0080 to U+009F, which take two bytes. */
    for (size_t i = 0; i < ZSTR_LEN(message); i++) {
        unsigned char *c = (unsigned char *)ZSTR_VAL(message) + i;
        if (c[0] < ' ' || c[0] == 0x7f) {
            c[0] = ' ';
        } else if (c[0] == 0xc2 && c[1] >= 0x80 && c[1] < 0xa0) {
            c[0] = c[1] = ' ';
        }
    }
    php_log_err(ZSTR_VAL(message));
    zend_string_release(message);
}

void php_jobq_catch_and_log(const char *source)
{
    zend_object *exception = EG(exception);
    if (!exception) {
        return;
    }
    php_jobq_log("jobqueue: %s threw %s: %s", source, ZSTR_VAL(exception->ce->name),
                 php_jobq_exception_text(exception, ZEND_STR_MESSAGE));
    zend_clear_exception();
}

void php_jobq_end_output(void)
{
    zend_execute_data *frame = EG(current_execute_data);
    if (php_output_get_level() > 0) {
        zend_try
        {
            php_output_end_all();
        }
        zend_catch
        {
            EG(current_execute_data) = frame;
        }
        zend_end_try();
        if (EG(exception)) {
            php_jobq_catch_and_log("an output callback");
        }
    }
    fflush(stdout);
}

ZEND_COLD void php_jobq_exit_process(int status)
{
    php_jobq_end_output();
    _exit(status);
}
