/* SPDX-License-Identifier: MIT
 *
 * Decides how the objects of a class are stored.
 */
#include "php_jobqueue.h"

#include <ext/date/php_date.h>
#include <zend_enum.h>

#include "arginfo/payload_value_arginfo.h"

static zend_class_entry *ce_payload_value;

static bool has_from_payload(const zend_class_entry *ce)
{
    if (!instanceof_function(ce, ce_payload_value)) {
        return false;
    }
    const zend_function *method =
        zend_hash_str_find_ptr(&ce->function_table, ZEND_STRL("frompayload"));
    return !(method->common.fn_flags & ZEND_ACC_ABSTRACT);
}

static bool is_concrete(const zend_class_entry *ce)
{
    return !(ce->ce_flags & (ZEND_ACC_INTERFACE | ZEND_ACC_TRAIT |
                             ZEND_ACC_IMPLICIT_ABSTRACT_CLASS | ZEND_ACC_EXPLICIT_ABSTRACT_CLASS));
}

/* DateTimeInterface qualifies although it is abstract, because dates are decoded as
 * DateTimeImmutable. */
static bool is_date_class(const zend_class_entry *ce)
{
    return ce == php_date_get_interface_ce() ||
           (is_concrete(ce) && instanceof_function(ce, php_date_get_interface_ce()));
}

/* A class that extends an internal one has state that its properties do not show. */
static bool is_value_object_class(const zend_class_entry *ce)
{
    const zend_class_entry *root = ce;
    while (root->parent) {
        root = root->parent;
    }
    return root->type == ZEND_USER_CLASS && is_concrete(ce);
}

php_jobq_class_kind php_jobq_class_kind_of(const zend_class_entry *ce)
{
    if (has_from_payload(ce)) {
        return PHP_JOBQ_CLASS_CUSTOM;
    }
    if (ce->ce_flags & ZEND_ACC_ENUM) {
        return PHP_JOBQ_CLASS_ENUM;
    }
    if (ce == zend_standard_class_def || ce == php_jobq_ce_bigint || ce == php_jobq_ce_bytes ||
        ce == php_jobq_ce_secret || is_date_class(ce)) {
        return PHP_JOBQ_CLASS_BUILT_IN;
    }
    return is_value_object_class(ce) ? PHP_JOBQ_CLASS_VALUE_OBJECT : PHP_JOBQ_CLASS_UNSUPPORTED;
}

zval *php_jobq_enum_scalar(zend_object *enum_case)
{
    const bool is_backed = enum_case->ce->enum_backing_type != IS_UNDEF;
    return is_backed ? zend_enum_fetch_case_value(enum_case) : zend_enum_fetch_case_name(enum_case);
}

zend_object *php_jobq_enum_case(zend_class_entry *ce, const zval *value)
{
    zend_string *string = Z_TYPE_P(value) == IS_STRING ? Z_STR_P(value) : NULL;
    if (ce->enum_backing_type == IS_UNDEF) { /* its cases have no values, so the name was stored */
        zend_class_constant *constant =
            string ? zend_hash_find_ptr(CE_CONSTANTS_TABLE(ce), string) : NULL;
        bool is_case = constant && (ZEND_CLASS_CONST_FLAGS(constant) & ZEND_CLASS_CONST_IS_CASE);
        return is_case ? zend_enum_get_case(ce, string) : NULL;
    }

    zend_object *found = NULL;
    if (Z_TYPE_P(value) == ce->enum_backing_type) {
        const zend_long integer = string ? 0 : Z_LVAL_P(value);
        zend_enum_get_case_by_value(&found, ce, integer, string, /* as tryFrom() */ true);
    }
    return found;
}

void php_jobq_register_payload_value(void)
{
    ce_payload_value = register_class_JobQueue_PayloadValue();
}
