/* SPDX-License-Identifier: MIT
 *
 * BigInt and Bytes: payload types that have no native PHP equivalent.
 */
#include "php_jobqueue.h"

#include "bigint_arginfo.h"
#include "bytes_arginfo.h"

zend_class_entry *php_jobq_ce_bigint, *php_jobq_ce_bytes;

/* Whether the string matches -?(0|[1-9][0-9]*) */
bool php_jobq_is_decimal(const char *p, size_t n)
{
    const char *digits = n && *p == '-' ? p + 1 : p, *end = p + n;
    if (digits == end || (*digits == '0' && digits + 1 != end)) {
        return false;
    }
    for (; digits < end; digits++) {
        if (*digits < '0' || *digits > '9') {
            return false;
        }
    }
    return true;
}

static zend_result init_value(zval *self, zend_string *string)
{
    zval value;
    if (Z_TYPE_P(OBJ_PROP_NUM(Z_OBJ_P(self), 0)) != IS_UNDEF) {
        return php_jobq_throw_logic("the object is already constructed");
    }
    ZVAL_STR(&value, string);
    php_jobq_init_property(Z_OBJ_P(self), 0, &value);
    return SUCCESS;
}

static void return_value_of(zval *self, zval *out)
{
    zval *value = OBJ_PROP_NUM(Z_OBJ_P(self), 0);
    if (Z_TYPE_P(value) == IS_STRING) {
        ZVAL_COPY(out, value);
    } else {
        ZVAL_EMPTY_STRING(out);
    }
}

void php_jobq_value_type_make(zval *out, zend_class_entry *ce, zend_string *string)
{
    object_init_ex(out, ce);
    init_value(out, string);
}

ZEND_METHOD(JobQueue_BigInt, __construct)
{
    zend_string *string;
    zend_long number;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_STR_OR_LONG(string, number)
    ZEND_PARSE_PARAMETERS_END();
    if (string && !php_jobq_is_decimal(ZSTR_VAL(string), ZSTR_LEN(string))) {
        php_jobq_throw_usage("a BigInt must be a decimal integer without spaces or leading zeros");
        RETURN_THROWS();
    }
    string = string ? zend_string_copy(string) : zend_long_to_str(number);
    if (init_value(ZEND_THIS, string) == FAILURE) {
        zend_string_release(string);
        RETURN_THROWS();
    }
}

ZEND_METHOD(JobQueue_BigInt, __toString)
{
    ZEND_PARSE_PARAMETERS_NONE();
    return_value_of(ZEND_THIS, return_value);
}

ZEND_METHOD(JobQueue_Bytes, __construct)
{
    zend_string *string;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_STR(string)
    ZEND_PARSE_PARAMETERS_END();
    if (init_value(ZEND_THIS, zend_string_copy(string)) == FAILURE) {
        zend_string_release(string);
        RETURN_THROWS();
    }
}

ZEND_METHOD(JobQueue_Bytes, __toString)
{
    ZEND_PARSE_PARAMETERS_NONE();
    return_value_of(ZEND_THIS, return_value);
}

void php_jobq_register_value_types(void)
{
    php_jobq_ce_bigint = register_class_JobQueue_BigInt(zend_ce_stringable);
    php_jobq_ce_bytes = register_class_JobQueue_Bytes(zend_ce_stringable);
}
