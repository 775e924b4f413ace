/* SPDX-License-Identifier: MIT
 *
 * Converts an exception to a stored job error: class, message, file:line and a trace without
 * argument values. The properties are read directly, so no user code runs.
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/array.h>

#include <zend_smart_str.h>

enum { MAX_TRACE_BYTES = 60 * 1024, MAX_PREVIOUS = 16 };

static void append_frame_field(smart_str *out, HashTable *frame, zend_known_string_id name)
{
    zval *value = zend_hash_find(frame, ZSTR_KNOWN(name));
    if (value && Z_TYPE_P(value) == IS_STRING) {
        smart_str_append(out, Z_STR_P(value));
    }
}

/* Appends a line such as "#0 /app/mail.php(12): Mailer->send()". */
static void append_frame(smart_str *out, zend_long frame_number, HashTable *frame)
{
    zval *line = zend_hash_find(frame, ZSTR_KNOWN(ZEND_STR_LINE));
    smart_str_append_printf(out, "#" ZEND_LONG_FMT " ", frame_number);
    if (zend_hash_exists(frame, ZSTR_KNOWN(ZEND_STR_FILE))) {
        append_frame_field(out, frame, ZEND_STR_FILE);
        smart_str_append_printf(
            out, "(" ZEND_LONG_FMT "): ", line && Z_TYPE_P(line) == IS_LONG ? Z_LVAL_P(line) : 0);
    } else {
        smart_str_appends(out, "[internal function]: ");
    }
    append_frame_field(out, frame, ZEND_STR_CLASS);
    append_frame_field(out, frame, ZEND_STR_TYPE);
    append_frame_field(out, frame, ZEND_STR_FUNCTION);
    smart_str_appends(out, "()\n");
}

/* Returns whether this is the frame at which a trace is cut off. The Laravel and Symfony adapters
 * call a handler through JobInternals::untilSuspended(). The 40 or so frames that lead there are
 * the same for every job, and would be most of a failed job's size. */
static bool is_handler_call(HashTable *frame)
{
    zval *function = zend_hash_find(frame, ZSTR_KNOWN(ZEND_STR_FUNCTION));
    return function && Z_TYPE_P(function) == IS_STRING &&
           zend_string_equals_literal(Z_STR_P(function), "untilSuspended");
}

static bool has_same_field(HashTable *frame, HashTable *other, zend_known_string_id name)
{
    zval *a = zend_hash_find(frame, ZSTR_KNOWN(name)), *b = zend_hash_find(other, ZSTR_KNOWN(name));
    return a && b && zend_is_identical(a, b);
}

/* Whether the trace of `outer` has the same call at the same stack depth. A trace begins with the
 * innermost call, so its last frame has the depth 1. */
static bool is_frame_in_outer_trace(HashTable *frame, zend_long depth, zend_object *outer)
{
    zval rv, *trace = php_jobq_exception_property(outer, ZEND_STR_TRACE, &rv);
    if (Z_TYPE_P(trace) != IS_ARRAY) {
        return false;
    }
    zval *other = zend_hash_index_find(Z_ARR_P(trace), zend_array_count(Z_ARR_P(trace)) - depth);
    return other && Z_TYPE_P(other) == IS_ARRAY &&
           has_same_field(frame, Z_ARR_P(other), ZEND_STR_LINE) &&
           has_same_field(frame, Z_ARR_P(other), ZEND_STR_FILE);
}

/* Appends the exception's stack trace. For a previous exception, `outer` is the one that was
 * finally thrown, and the trace stops at the first frame that both have. Otherwise `outer` is
 * NULL. */
static void append_trace(smart_str *out, zend_object *exception, zend_object *outer)
{
    zval rv, *frame;
    zend_long frame_number = 0;
    zval *trace = php_jobq_exception_property(exception, ZEND_STR_TRACE, &rv);
    if (Z_TYPE_P(trace) == IS_ARRAY) {
        ZEND_HASH_FOREACH_VAL (Z_ARRVAL_P(trace), frame) {
            if (Z_TYPE_P(frame) != IS_ARRAY || smart_str_get_len(out) >= MAX_TRACE_BYTES) {
                continue;
            }
            const zend_long depth = zend_array_count(Z_ARR_P(trace)) - frame_number;
            append_frame(out, frame_number++, Z_ARRVAL_P(frame));
            if (is_handler_call(Z_ARRVAL_P(frame)) ||
                (outer && is_frame_in_outer_trace(Z_ARRVAL_P(frame), depth, outer))) {
                break;
            }
        }
        ZEND_HASH_FOREACH_END();
    }
    smart_str_append_printf(out, "#" ZEND_LONG_FMT " {main}", frame_number);
}

static void append_location(smart_str *out, zend_object *exception)
{
    zval rv;
    zval *line = php_jobq_exception_property(exception, ZEND_STR_LINE, &rv);
    smart_str_append_printf(out, "%s:", php_jobq_exception_text(exception, ZEND_STR_FILE));
    smart_str_append_long(out, Z_TYPE_P(line) == IS_LONG ? Z_LVAL_P(line) : 0);
}

static void append_previous_exceptions(smart_str *out, zend_object *exception, jobq_job *job)
{
    zend_object *outer = exception;
    for (int i = 0; i < MAX_PREVIOUS && smart_str_get_len(out) < MAX_TRACE_BYTES; i++) {
        exception = php_jobq_exception_previous(exception);
        if (!exception) {
            break;
        }
        const char *message = php_jobq_exception_text(exception, ZEND_STR_MESSAGE);
        /* Secrets are masked before the message is shortened, which could cut one in half. */
        message = jobq_job_mask_message(job, (jobq_slice){message, strlen(message)}).p;
        smart_str_append_printf(out, "\nPrevious: %s: %.4096s in ", ZSTR_VAL(exception->ce->name),
                                message);
        append_location(out, exception);
        smart_str_appendc(out, '\n');
        append_trace(out, exception, outer);
    }
}

static zend_string *read_string(zend_object *exception, const char *name)
{
    zval rv;
    zval *value = zend_read_property(zend_get_exception_base(exception), exception, name,
                                     strlen(name), /* silent */ true, &rv);
    return Z_TYPE_P(value) == IS_STRING ? zend_string_copy(Z_STR_P(value)) : ZSTR_EMPTY_ALLOC();
}

php_jobq_error_text php_jobq_error_text_of(zend_object *exception, jobq_job *job)
{
    smart_str location = {0}, trace = {0};
    zend_string *message = read_string(exception, "message");
    if (exception->ce == php_jobq_ce_step_failed) {
        return (php_jobq_error_text){read_string(exception, "errorClass"), message,
                                     read_string(exception, "location"),
                                     read_string(exception, "recordedTrace")};
    }

    const jobq_slice masked =
        jobq_job_mask_message(job, (jobq_slice){ZSTR_VAL(message), ZSTR_LEN(message)});
    if (masked.p != ZSTR_VAL(message)) {
        zend_string_release(message);
        message = zend_string_init(masked.p, masked.n, false);
    }

    append_location(&location, exception);
    append_trace(&trace, exception, /* outer */ NULL);
    append_previous_exceptions(&trace, exception, job);
    /* The name of an anonymous class continues with a NUL and its file's path, which strlen()
     * drops. */
    const char *name = ZSTR_VAL(exception->ce->name);
    return (php_jobq_error_text){zend_string_init(name, strlen(name), false), message,
                                 smart_str_extract(&location), smart_str_extract(&trace)};
}

void php_jobq_error_text_free(php_jobq_error_text *text)
{
    zend_string_release(text->class_name);
    zend_string_release(text->message);
    zend_string_release(text->location);
    zend_string_release(text->trace);
}

enum { MAX_WRAPPED = 16 };
#define MAX_DELAY_SECONDS 1e12 /* keeps the milliseconds within an int64_t */

/* The library calls this with the class names in `dontRetry` and `retryOn`. */
static bool is_instance(void *thrown_class, const char *name)
{
    zend_string *key = zend_string_init(name, strlen(name), 0);
    zend_class_entry *ce = zend_lookup_class_ex(key, NULL, ZEND_FETCH_CLASS_NO_AUTOLOAD);
    zend_string_release(key);
    return ce && instanceof_function(thrown_class, ce);
}

/* Returns whether the exception or one of its previous exceptions has the class `ce`. The
 * application may have wrapped the original. */
static bool is_caused_by(zend_object *exception, const zend_class_entry *ce)
{
    for (int i = 0; exception && i < MAX_WRAPPED; i++) {
        if (instanceof_function(exception->ce, ce)) {
            return true;
        }
        exception = php_jobq_exception_previous(exception);
    }
    return false;
}

/* Returns the delay of a RetryAfter, unless it is invalid. */
static int64_t retry_delay_ms(zend_object *exception)
{
    zval rv;
    zval *seconds = zend_read_property(php_jobq_ce_retry_after, exception, ZEND_STRL("seconds"),
                                       /* silent */ true, &rv);
    double value = zval_get_double(seconds);
    return value >= 0 && value < MAX_DELAY_SECONDS ? (int64_t)(value * 1000.0 + 0.5)
                                                   : PHP_JOBQ_NO_DELAY;
}

static unsigned traits_of(zend_object *exception)
{
    const zend_class_entry *ce = exception->ce;
    const struct {
        bool applies;
        unsigned trait;
    } tests[] = {
        {instanceof_function(ce, php_jobq_ce_not_retryable), JOBQ_EXCEPTION_NOT_RETRYABLE},
        {instanceof_function(ce, php_jobq_ce_retry_after), JOBQ_EXCEPTION_RETRY_AFTER},
        {instanceof_function(ce, php_jobq_ce_exception_interface), JOBQ_EXCEPTION_LIBRARY},
        {is_caused_by(exception, php_jobq_ce_step_exception), JOBQ_EXCEPTION_FROM_STEP},
        {is_caused_by(exception, php_jobq_ce_job_timeout), JOBQ_EXCEPTION_TIMEOUT},
        {ce == php_jobq_ce_job_stop, JOBQ_EXCEPTION_STOP},
        {ce == php_jobq_ce_invalid_step_value, JOBQ_EXCEPTION_STEP_MISUSE},
        {ce == php_jobq_ce_uncommitted, JOBQ_EXCEPTION_STEP_MISUSE},
    };
    unsigned traits = 0;
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(tests); i++) {
        traits |= tests[i].applies ? tests[i].trait : 0;
    }
    return traits;
}

static jobq_slice slice_of(const zend_string *text)
{
    return (jobq_slice){ZSTR_VAL(text), ZSTR_LEN(text)};
}

jobq_exception php_jobq_describe_exception(zend_object *exception, jobq_job *job,
                                           php_jobq_error_text *text_out)
{
    const unsigned traits = traits_of(exception);
    *text_out = php_jobq_error_text_of(exception, job);
    return (jobq_exception){
        .class_name = slice_of(text_out->class_name),
        .message = slice_of(text_out->message),
        .where = slice_of(text_out->location),
        .trace = slice_of(text_out->trace),
        .traits = traits,
        .retry_after_ms = (traits & JOBQ_EXCEPTION_RETRY_AFTER) ? retry_delay_ms(exception) : 0,
        .is_instance = is_instance,
        .object = exception->ce,
    };
}

void php_jobq_set_job_exception(jobq_job *job, zend_object *exception)
{
    php_jobq_error_text text;
    const jobq_exception described = php_jobq_describe_exception(exception, job, &text);
    jobq_job_set_exception(job, &described);
    php_jobq_error_text_free(&text);
}

void php_jobq_set_job_error(jobq_job *job, const char *class_name, const char *message, size_t n)
{
    jobq_job_set_error(job, class_name, class_name ? strlen(class_name) : 0, message, n, NULL, 0,
                       NULL, 0);
}

void php_jobq_set_job_payload_error(jobq_job *job)
{
    char message[1024]; /* a copy, because jobq_job_set_error() invalidates the last error */
    snprintf(message, sizeof(message), "%s", jobq_error_message(jobq_error_last()));
    php_jobq_set_job_error(job, "JobQueue\\PayloadException", message, strlen(message));
}
