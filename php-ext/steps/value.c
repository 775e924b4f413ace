/* SPDX-License-Identifier: MIT
 *
 * Encodes and decodes the values that a job's steps store, such as the result of the function given
 * to Job::step(). No class names are stored, so objects are rebuilt from a declared PHP type,
 * normally that function's return type.
 *
 * The Laravel adapter uses StepInternals::encode() and decode() to encrypt such values.
 */
#include "php_jobqueue.h"

#include "steps/steps.h"

jobq_step_value php_jobq_step_value(const zend_string *encoded)
{
    return (jobq_step_value){encoded ? ZSTR_VAL(encoded) : NULL, encoded ? ZSTR_LEN(encoded) : 0,
                             JOBQ_FORMAT_MSGPACK};
}

/* Returns whether maps are decoded as stdClass instead of arrays. That requires the handler's
 * option `maps` to ask for objects, and `type` to accept them. `job` may be NULL. */
static bool maps_as_objects(const php_jobq_job *job, const php_jobq_declared *type)
{
    const bool accepts_object =
        !ZEND_TYPE_IS_SET(type->type) || ZEND_TYPE_CONTAINS_CODE(type->type, IS_OBJECT);
    if (!job || type->array_of || !accepts_object) {
        return false;
    }
    const php_jobq_attempt *attempt = php_jobq_attempt_of(job);
    return attempt && jobq_worker_maps_as_objects(attempt->worker->worker, attempt->job);
}

zend_string *php_jobq_step_encode(const php_jobq_job *job, const php_jobq_declared *type,
                                  zval *value)
{
    zval plain;
    ZVAL_NULL(&plain);
    const php_jobq_path top = {.key = ZSTR_KNOWN(ZEND_STR_VALUE)};
    php_jobq_flatten(type, value, &top, &plain,
                     maps_as_objects(job, type) ? PHP_JOBQ_LOSSLESS_OR_STDCLASS
                                                : PHP_JOBQ_LOSSLESS);
    zend_string *encoded = EG(exception) ? NULL : php_jobq_encode_string(&plain, "value");
    zval_ptr_dtor(&plain);
    return encoded;
}

zend_result php_jobq_step_decode(jobq_step_value value, bool as_objects, zval *out)
{
    ZVAL_NULL(out);
    return php_jobq_check(
        value.body ? php_jobq_decode(value.format, value.body, value.n, as_objects, out) : 0);
}

zend_result php_jobq_step_decode_untyped(const php_jobq_job *job, jobq_step_value value, zval *out)
{
    const php_jobq_declared no_type = {0};
    return php_jobq_step_decode(value, maps_as_objects(job, &no_type), out);
}

zend_result php_jobq_step_decode_result(const php_jobq_job *job, const char *name,
                                        const php_jobq_declared *type, jobq_step_value value,
                                        zval *out)
{
    zval plain;
    const php_jobq_path top = {.key = zend_strpprintf(0, "step \"%s\": stored result", name)};
    ZVAL_NULL(out);
    if (php_jobq_step_decode(value, maps_as_objects(job, type), &plain) == SUCCESS) {
        php_jobq_build(type, &plain, &top, out);
        zval_ptr_dtor(&plain);
    }
    zend_string_release(top.key);
    return EG(exception) ? FAILURE : SUCCESS;
}

ZEND_METHOD(JobQueue_Internal_StepInternals, encode)
{
    zval *value;
    if (zend_parse_parameters(ZEND_NUM_ARGS(), "z", &value) == FAILURE) {
        RETURN_THROWS();
    }
    zend_string *bytes = php_jobq_encode_string(value, "payload");
    if (bytes) {
        RETURN_STR(bytes);
    }
}

ZEND_METHOD(JobQueue_Internal_StepInternals, decode)
{
    zend_string *bytes;
    if (zend_parse_parameters(ZEND_NUM_ARGS(), "S", &bytes) == SUCCESS) {
        php_jobq_step_decode(php_jobq_step_value(bytes), /* as_objects */ false, return_value);
    }
}
