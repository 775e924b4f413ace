/* SPDX-License-Identifier: MIT
 *
 * BigInt and Bytes: payload types that have no native PHP equivalent.
 */
#include "php_jobqueue.h"

#include "arginfo/bigint_arginfo.h"
#include "arginfo/bytes_arginfo.h"

zend_class_entry *php_jobq_ce_bigint, *php_jobq_ce_bytes;

/* Whether the terminated string matches -?(0|[1-9][0-9]*) */
bool php_jobq_is_decimal(const char *p, size_t n)
{
    const size_t sign = n && *p == '-';
    return n > sign && sign + strspn(p + sign, "0123456789") == n &&
           (p[sign] != '0' || n == sign + 1);
}

/* Like any readonly property, it can be set only once. Takes ownership of `string`. */
static void set_value(zend_object *self, zend_string *string)
{
    zend_update_property_str(self->ce, self, ZEND_STRL("value"), string);
    zend_string_release(string);
}

void php_jobq_value_type_make(zval *out, zend_class_entry *ce, zend_string *string)
{
    object_init_ex(out, ce);
    ZVAL_STR(OBJ_PROP_NUM(Z_OBJ_P(out), 0), string);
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
    RETURN_STR(zval_get_string(OBJ_PROP_NUM(Z_OBJ_P(ZEND_THIS), 0)));
}

void php_jobq_register_value_types(void)
{
    php_jobq_ce_bigint = register_class_JobQueue_BigInt(zend_ce_stringable);
    php_jobq_ce_bytes = register_class_JobQueue_Bytes(zend_ce_stringable);
}
