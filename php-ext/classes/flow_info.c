/* SPDX-License-Identifier: MIT
 *
 * FlowInfo, the status of a flow (a chain, batch or graph of jobs), and the Queue methods that read
 * flows: findFlow(), flows(), flowMembers() and flowResult().
 */
#include "php_jobqueue.h"

#include "flow_info_arginfo.h"

enum { MAX_LIST = 1000 };

static zend_class_entry *flow_info_ce;

ZEND_METHOD(JobQueue_FlowInfo, __construct)
{
    ZEND_PARSE_PARAMETERS_NONE();
}

void php_jobq_flow_info_make(zval *out, const jobq_flow_status *status)
{
    php_jobq_record record;
    jobq_flow_fields(status, php_jobq_record_begin(&record));
    php_jobq_record_to_object(&record, flow_info_ce, out);
}

void php_jobq_register_flow_info(void)
{
    flow_info_ce = register_class_JobQueue_FlowInfo();
}

ZEND_METHOD(JobQueue_Queue, findFlow)
{
    zend_string *id;
    jobq_flow_status status;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_STR(id)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue) {
        RETURN_THROWS();
    }
    int rc = jobq_queue_find_flow(queue->queue, ZSTR_VAL(id), ZSTR_LEN(id), &status);
    if (rc != JOBQ_ENOTFOUND && php_jobq_check(rc) == SUCCESS) {
        php_jobq_flow_info_make(return_value, &status);
    }
}

ZEND_METHOD(JobQueue_Queue, flows)
{
    char *name = NULL, *after = NULL;
    size_t name_n, after_n;
    zend_long limit = 50;
    ZEND_PARSE_PARAMETERS_START(0, 3)
        Z_PARAM_OPTIONAL
        Z_PARAM_PATH_OR_NULL(name, name_n)
        Z_PARAM_LONG(limit)
        Z_PARAM_PATH_OR_NULL(after, after_n)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue) {
        RETURN_THROWS();
    }
    /* The library rejects a limit that is out of range. */
    jobq_flow_status *list = safe_emalloc((size_t)MAX(1, MIN(limit, MAX_LIST)), sizeof(*list), 0);
    int count = jobq_queue_flows(queue->queue, name, after, (size_t)limit, list);
    if (php_jobq_check(count) == SUCCESS) {
        array_init(return_value);
    }
    for (int i = 0; i < count; i++) {
        zval info;
        php_jobq_flow_info_make(&info, &list[i]);
        add_next_index_zval(return_value, &info);
    }
    efree(list);
}

ZEND_METHOD(JobQueue_Queue, flowMembers)
{
    zend_string *id;
    char *state = NULL;
    size_t state_n;
    zend_long limit = 50, after = -1;
    bool is_first_page = true;
    const jobq_flow_member *member;
    jobq_flow_members *members = NULL;
    ZEND_PARSE_PARAMETERS_START(1, 4)
        Z_PARAM_STR(id)
        Z_PARAM_OPTIONAL
        Z_PARAM_PATH_OR_NULL(state, state_n)
        Z_PARAM_LONG(limit)
        Z_PARAM_LONG_OR_NULL(after, is_first_page)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue || php_jobq_check(jobq_queue_flow_members(queue->queue, ZSTR_VAL(id), ZSTR_LEN(id),
                                                         state, is_first_page ? -1 : after,
                                                         (size_t)limit, &members)) == FAILURE) {
        RETURN_THROWS();
    }
    array_init(return_value);
    for (size_t i = 0; (member = jobq_flow_members_get(members, i)) != NULL; i++) {
        php_jobq_record record;
        jobq_flow_member_fields(member, php_jobq_record_begin(&record));
        add_next_index_zval(return_value, &record.array);
    }
    jobq_flow_members_free(members);
}

zend_result php_jobq_member_key(zval *value, const char *argument, zend_string **key_out)
{
    ZVAL_DEREF(value);
    if (Z_TYPE_P(value) != IS_STRING && Z_TYPE_P(value) != IS_LONG) {
        return php_jobq_throw_type("%s: the key of a member must be a string or an int, %s given",
                                   argument, zend_zval_type_name(value));
    }
    if (Z_TYPE_P(value) == IS_STRING && strlen(Z_STRVAL_P(value)) != Z_STRLEN_P(value)) {
        return php_jobq_throw_usage("%s: the key of a member must not contain a NUL byte",
                                    argument);
    }
    *key_out = zval_get_string(value);
    return SUCCESS;
}

void php_jobq_return_flow_result(int rc, const jobq_flow_result *result, zval *return_value)
{
    php_jobq_check(rc < 0 ? rc
                          : php_jobq_decode(result->format, result->body, result->n,
                                            /* maps_as_objects */ false, return_value));
}

ZEND_METHOD(JobQueue_Queue, flowResult)
{
    zend_string *id, *key = NULL;
    zval *key_value = NULL;
    jobq_flow_result result;
    ZEND_PARSE_PARAMETERS_START(1, 2)
        Z_PARAM_STR(id)
        Z_PARAM_OPTIONAL
        Z_PARAM_ZVAL_OR_NULL(key_value)
    ZEND_PARSE_PARAMETERS_END();
    php_jobq_queue *queue = php_jobq_queue_get(ZEND_THIS);
    if (!queue || (key_value && php_jobq_member_key(key_value, "key", &key) == FAILURE)) {
        RETURN_THROWS();
    }
    int rc = jobq_queue_flow_result(queue->queue, ZSTR_VAL(id), ZSTR_LEN(id),
                                    key ? ZSTR_VAL(key) : NULL, &result);
    php_jobq_return_flow_result(rc, &result, return_value);
    zend_tmp_string_release(key);
}
