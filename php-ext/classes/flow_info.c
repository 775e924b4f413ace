/* SPDX-License-Identifier: MIT
 *
 * The class FlowInfo, and the keys of a flow's members.
 */
#include "php_jobqueue.h"

zend_class_entry *php_jobq_ce_flow_info;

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
