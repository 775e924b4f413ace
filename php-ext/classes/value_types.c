/* SPDX-License-Identifier: MIT
 *
 * BigInt and Bytes: payload types that PHP lacks. A BigInt holds an integer that may exceed
 * PHP_INT_MAX as decimal text. Bytes marks a string as binary data, even if it is valid UTF-8.
 */
#include "php_jobqueue.h"

#include "classes/arginfo/bigint_arginfo.h"
#include "classes/arginfo/bytes_arginfo.h"

zend_class_entry *php_jobq_ce_bigint, *php_jobq_ce_bytes;

bool php_jobq_is_decimal(const char *p, size_t n)
{
    const size_t start = n > 0 && p[0] == '-' ? 1 : 0;
    const size_t digits = strspn(p + start, "0123456789");
    const bool has_leading_zero = digits > 1 && p[start] == '0';
    return digits > 0 && start + digits == n && !has_leading_zero;
}

/* Sets the readonly property $value, which throws the second time. Takes ownership of `string`. */
static void set_value(zend_object *self, zend_string *string)
{
    zend_update_property_str(self->ce, self, ZEND_STRL("value"), string);
    zend_string_release(string);
}

void php_jobq_value_type_make(zval *out, zend_class_entry *ce, zend_string *string)
{
    object_init_ex(out, ce);
    ZVAL_STR(php_jobq_wrapped_string(Z_OBJ_P(out)), string);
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
    set_value(Z_OBJ_P(ZEND_THIS), string ? zend_string_copy(string) : zend_long_to_str(number));
}

ZEND_METHOD(JobQueue_Bytes, __construct)
{
    zend_string *string;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_STR(string)
    ZEND_PARSE_PARAMETERS_END();
    set_value(Z_OBJ_P(ZEND_THIS), zend_string_copy(string));
}

ZEND_METHOD(JobQueue_Bytes, __toString)
{
    ZEND_PARSE_PARAMETERS_NONE();
    RETURN_STR(zval_get_string(php_jobq_wrapped_string(Z_OBJ_P(ZEND_THIS))));
}

void php_jobq_register_value_types(void)
{
    php_jobq_ce_bigint = register_class_JobQueue_BigInt(zend_ce_stringable);
    php_jobq_ce_bytes = register_class_JobQueue_Bytes(zend_ce_stringable);
}
