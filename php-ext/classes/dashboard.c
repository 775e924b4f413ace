/* SPDX-License-Identifier: MIT
 *
 * The class Dashboard, through which a framework's controller serves the web dashboard.
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/dashboard.h>

/* Property indexes, in the order of stubs/dashboard.stub.php. */
enum { P_QUEUE, P_READ_ONLY, P_HIDE_PAYLOADS };

ZEND_METHOD(JobQueue_Dashboard, __construct)
{
    zval *queue;
    bool read_only = false, hide_payloads = false;
    ZEND_PARSE_PARAMETERS_START(1, 3)
        Z_PARAM_OBJECT_OF_CLASS(queue, php_jobq_ce_queue)
        Z_PARAM_OPTIONAL
        PHP_JOBQ_PARAM_FLAG(read_only)
        PHP_JOBQ_PARAM_FLAG(hide_payloads)
    ZEND_PARSE_PARAMETERS_END();
    zend_object *self = Z_OBJ_P(ZEND_THIS);
    zend_update_property(self->ce, self, ZEND_STRL("queue"), queue);
    if (EG(exception)) { /* the constructor was called twice, and the property is readonly */
        RETURN_THROWS();
    }
    zend_update_property_bool(self->ce, self, ZEND_STRL("readOnly"), read_only);
    zend_update_property_bool(self->ce, self, ZEND_STRL("hidePayloads"), hide_payloads);
}

static void convert_reply(const jobq_dashboard_reply *reply, zval *out)
{
    zval headers;
    array_init(out);
    add_next_index_long(out, reply->status);
    array_init(&headers);
    for (size_t i = 0; i < reply->header_count; i++) {
        add_assoc_string(&headers, reply->headers[i].name, reply->headers[i].value);
    }
    add_next_index_zval(out, &headers);
    add_next_index_stringl(out, reply->body, reply->length);
}

ZEND_METHOD(JobQueue_Dashboard, handle)
{
    zend_string *method, *target, *base_path, *csrf_header, *csrf_token, *body,
        *user = ZSTR_EMPTY_ALLOC();
    ZEND_PARSE_PARAMETERS_START(6, 7)
        Z_PARAM_PATH_STR(method)
        Z_PARAM_PATH_STR(target)
        Z_PARAM_PATH_STR(base_path)
        Z_PARAM_PATH_STR(csrf_header)
        Z_PARAM_PATH_STR(csrf_token)
        Z_PARAM_STR(body)
        Z_PARAM_OPTIONAL
        Z_PARAM_STR(user)
    ZEND_PARSE_PARAMETERS_END();

    zend_object *self = Z_OBJ_P(ZEND_THIS);
    if (Z_TYPE_P(OBJ_PROP_NUM(self, P_QUEUE)) != IS_OBJECT) {
        zend_throw_error(NULL, "the Dashboard's constructor was not called");
        RETURN_THROWS();
    }

    const jobq_dashboard_request request = {
        .method = ZSTR_VAL(method),
        .target = ZSTR_VAL(target),
        .base_path = ZSTR_VAL(base_path),
        .csrf_header = ZSTR_VAL(csrf_header),
        .csrf_token = ZSTR_VAL(csrf_token),
        .read_only = Z_TYPE_P(OBJ_PROP_NUM(self, P_READ_ONLY)) == IS_TRUE,
        .hide_payloads = Z_TYPE_P(OBJ_PROP_NUM(self, P_HIDE_PAYLOADS)) == IS_TRUE,
        .body = ZSTR_VAL(body),
        .body_length = ZSTR_LEN(body),
        .user = ZSTR_VAL(user),
    };
    jobq_dashboard_reply reply;
    php_jobq_queue *queue = php_jobq_queue_get(OBJ_PROP_NUM(self, P_QUEUE));
    if (!queue ||
        php_jobq_check(jobq_dashboard_handle(queue->queue, &request, &reply)) == FAILURE) {
        RETURN_THROWS();
    }

    /* Copying a large reply can exceed memory_limit, and the reply must still be freed. */
    zend_try
    {
        convert_reply(&reply, return_value);
    }
    zend_catch
    {
        jobq_dashboard_reply_free(&reply);
        zend_bailout();
    }
    zend_end_try();
    jobq_dashboard_reply_free(&reply);
}

static bool is_local_value(const char *header, zval *value)
{
    ZVAL_DEREF(value);
    return Z_TYPE_P(value) != IS_STRING ||
           jobq_dashboard_check_local(header, Z_STRVAL_P(value)) == 0;
}

/* `values` is a string or a list. */
static bool is_local_header(const char *header, zval *values)
{
    zval *value;
    ZVAL_DEREF(values);
    if (Z_TYPE_P(values) != IS_ARRAY) {
        return is_local_value(header, values);
    }
    ZEND_HASH_FOREACH_VAL (Z_ARRVAL_P(values), value) {
        if (!is_local_value(header, value)) {
            return false;
        }
    }
    ZEND_HASH_FOREACH_END();
    return true;
}

ZEND_METHOD(JobQueue_Dashboard, whyNotLocal)
{
    zend_string *address, *name;
    HashTable *headers;
    zval *values;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_PATH_STR(address)
        Z_PARAM_ARRAY_HT(headers)
    ZEND_PARSE_PARAMETERS_END();
    bool is_local = jobq_dashboard_check_local(/* header */ NULL, ZSTR_VAL(address)) == 0;
    ZEND_HASH_FOREACH_STR_KEY_VAL (headers, name, values) {
        if (is_local && name) {
            is_local = is_local_header(ZSTR_VAL(name), values);
        }
    }
    ZEND_HASH_FOREACH_END();
    if (!is_local) {
        RETURN_STRING(jobq_error_message(jobq_error_last()));
    }
}
