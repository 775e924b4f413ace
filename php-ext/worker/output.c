/* SPDX-License-Identifier: MIT
 *
 * Sends the worker's log to a PHP stream or callable, if the `output` option is one. The library
 * writes directly to a stream's file descriptor, and calls deliver_line() for a callable. It
 * handles the option's other values (format names and paths) by itself.
 */
#include "php_jobqueue.h"

#include <main/php_output.h>

static php_stream *stream_of(zval *value)
{
    return zend_fetch_resource2_ex(value, NULL, php_file_le_stream(), php_file_le_pstream());
}

static void throw_invalid_output(const char *given)
{
    php_jobq_throw_type(
        "output: expected auto, jobs, summary, json, quiet, a path with a slash, an open "
        "stream with a file descriptor, or a callable, got %s",
        given);
}

static bool check_stream(zval *value)
{
    php_stream *stream = stream_of(value);
    if (!stream) {
        throw_invalid_output("a closed or non-stream resource");
    } else if (php_stream_can_cast(stream, PHP_STREAM_AS_FD) == FAILURE && !EG(exception)) {
        zend_string *given =
            strpprintf(0, "a %s stream without a file descriptor", stream->ops->label);
        throw_invalid_output(ZSTR_VAL(given));
        zend_string_release(given);
    }
    return !EG(exception);
}

zend_result php_jobq_output_read(HashTable *options, zval *out)
{
    zval *value = options ? zend_hash_str_find(options, ZEND_STRL("output")) : NULL;
    ZVAL_UNDEF(out);
    if (!value) {
        return SUCCESS;
    }

    ZVAL_DEREF(value);
    if (Z_TYPE_P(value) == IS_NULL || Z_TYPE_P(value) == IS_STRING) {
        return SUCCESS;
    }
    if (Z_TYPE_P(value) == IS_RESOURCE) {
        if (!check_stream(value)) {
            return FAILURE;
        }
    } else if (!zend_is_callable(value, 0, NULL)) {
        throw_invalid_output(zend_zval_type_name(value));
        return FAILURE;
    }
    ZVAL_COPY(out, value);
    return SUCCESS;
}

static zend_result use_stream(php_jobq_worker *worker, zval *value)
{
    int fd = -1;
    if (!check_stream(value)) { /* it may have been closed since it was set */
        return FAILURE;
    }
    php_stream *stream = stream_of(value);
    php_stream_flush(stream);
    if (EG(exception)) {
        return FAILURE;
    }
    if (php_stream_cast(stream, PHP_STREAM_AS_FD | PHP_STREAM_CAST_INTERNAL, (void **)&fd, 0) ==
        FAILURE) {
        throw_invalid_output("a stream without a file descriptor");
        return FAILURE;
    }
    return php_jobq_check(jobq_worker_set_output_fd(worker->worker, fd));
}

typedef struct {
    zval *callable, line;
    const char *data;
    size_t n;
} output_call;

static void call_output(void *argument)
{
    output_call *call = argument;
    ZVAL_STRINGL(&call->line, call->data, call->n); /* here, because it can exceed memory_limit */
    php_jobq_call(call->callable, 1, &call->line, NULL);
}

/* Passes one log line to the callable. An exception or exit() in it does not stop the worker. A
 * fatal error does, but PHP's longjmp must not cross the library's frames. So this only sets
 * `output_fatal`, and the worker ends the process after the library has returned. */
static void deliver_line(void *user_data, const char *data, size_t n)
{
    php_jobq_worker *worker = user_data;
    if (worker->output_muted) {
        return;
    }
    zend_object *pending = EG(exception);
    const int saved_status = EG(exit_status);
    output_call call = {.callable = &worker->output_callable, .data = data, .n = n};
    EG(exception) = NULL;
    switch (php_jobq_protected_call(call_output, &call)) {
    case PHP_JOBQ_THREW:
        php_jobq_catch_and_log("the output callable");
        break;
    case PHP_JOBQ_EXITED:
        php_jobq_log("jobqueue: the output callable called exit(%d), which is ignored",
                     EG(exit_status));
        break;
    case PHP_JOBQ_FATAL:
        worker->output_muted = worker->output_fatal = true;
        jobq_worker_stop(worker->worker);
        break;
    default:
        break;
    }
    if (!worker->output_fatal) {
        zval_ptr_dtor(&call.line);
        EG(exit_status) = saved_status;
    }
    EG(exception) = pending;
}

zend_result php_jobq_output_apply(php_jobq_worker *worker, zval *output)
{
    worker->output_muted = worker->output_fatal = false;
    if (Z_TYPE_P(output) == IS_UNDEF) {
        return SUCCESS;
    }
    if (Z_TYPE_P(output) == IS_RESOURCE) {
        return use_stream(worker, output);
    }
    ZVAL_COPY(&worker->output_callable, output);
    if (jobq_worker_set_output_line(worker->worker, deliver_line, worker, NULL) < 0) {
        php_jobq_throw_last();
        php_jobq_output_release(worker);
        return FAILURE;
    }
    return SUCCESS;
}

void php_jobq_output_reopen(void)
{
    int status = php_output_get_status();
    if (status & PHP_OUTPUT_DISABLED) {
        php_output_set_status((unsigned char)(status & ~PHP_OUTPUT_DISABLED));
    }
    PG(connection_status) = PHP_CONNECTION_NORMAL;
}

void php_jobq_output_release(php_jobq_worker *worker)
{
    jobq_worker_set_output_fd(worker->worker, -1);
    php_jobq_unset(&worker->output_callable);
}
