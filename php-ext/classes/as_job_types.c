/* SPDX-License-Identifier: MIT
 *
 * Reads declared types, and defines #[ArrayOf] for the class of an array's elements.
 */
#include "php_jobqueue.h"

#include <zend_attributes.h>

#include "arginfo/array_of_arginfo.h"

#define ARRAY_OF "jobqueue\\arrayof"

static zend_class_entry *ce_array_of;

ZEND_METHOD(JobQueue_ArrayOf, __construct)
{
    zend_string *name;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_STR(name)
    ZEND_PARSE_PARAMETERS_END();
    zend_update_property_str(ce_array_of, Z_OBJ_P(ZEND_THIS), ZEND_STRL("class"), name);
}

uint32_t php_jobq_parameter_count(const zend_class_entry *ce)
{
    const zend_function *constructor = ce->constructor;
    return constructor && constructor->type == ZEND_USER_FUNCTION ? constructor->common.num_args
                                                                  : 0;
}

bool php_jobq_has_parameter(const zend_class_entry *ce, const char *name, size_t n)
{
    for (uint32_t i = 0; i < php_jobq_parameter_count(ce); i++) {
        if (zend_string_equals_cstr(ce->constructor->op_array.arg_info[i].name, name, n)) {
            return true;
        }
    }
    return false;
}

php_jobq_declared php_jobq_parameter(const zend_class_entry *ce, uint32_t i)
{
    const zend_arg_info *info = &ce->constructor->op_array.arg_info[i];
    HashTable *attributes = ce->constructor->common.attributes;
    return (php_jobq_declared){
        .type = info->type,
        .parameter = info->name,
        .scope = ce->constructor->common.scope,
        .array_of = zend_get_parameter_attribute_str(attributes, ZEND_STRL(ARRAY_OF), i),
    };
}

php_jobq_declared php_jobq_return_type(const zend_function *function,
                                       zend_class_entry *called_scope)
{
    if (!function) {
        return (php_jobq_declared){0};
    }
    php_jobq_declared out = {
        .scope = function->common.scope,
        .called_scope = called_scope,
        .array_of = zend_get_attribute_str(function->common.attributes, ZEND_STRL(ARRAY_OF)),
    };
    if (function->common.fn_flags & ZEND_ACC_HAS_RETURN_TYPE) {
        /* PHP stores the return type before the first parameter. */
        const zend_type type = function->common.arg_info[-1].type;
        if (!(ZEND_TYPE_PURE_MASK(type) & (MAY_BE_VOID | MAY_BE_NEVER))) {
            out.type = type;
        }
    }
    return out;
}

zend_result php_jobq_element_type(const php_jobq_declared *array, php_jobq_declared *out)
{
    zval name;
    zend_attribute *attribute = array->array_of;
    *out = (php_jobq_declared){.parameter = array->parameter, .scope = array->scope};
    if (!attribute) {
        return SUCCESS;
    }

    ZVAL_UNDEF(&name);
    if (attribute->argc == 1 &&
        zend_get_attribute_value(&name, attribute, 0, out->scope) == FAILURE) {
        return FAILURE;
    }

    zend_class_entry *element = Z_TYPE(name) == IS_STRING ? zend_lookup_class(Z_STR(name)) : NULL;
    zval_ptr_dtor(&name);
    if (!element && !out->parameter) {
        return php_jobq_throw_usage("#[ArrayOf]: expected the name of an existing class");
    }
    if (!element) {
        return php_jobq_throw_usage(
            "#[ArrayOf] of parameter $%s of %s: expected the name of an existing class",
            ZSTR_VAL(out->parameter), ZSTR_VAL(out->scope->name));
    }
    out->type = (zend_type)ZEND_TYPE_INIT_CLASS(element->name, 0, 0);
    return SUCCESS;
}

zend_result php_jobq_reject_type(const php_jobq_declared *declared, const zval *value,
                                 const php_jobq_path *location, const char *explanation)
{
    if (EG(exception)) { /* from an autoloader */
        return FAILURE;
    }
    zend_string *type = ZEND_TYPE_IS_SET(declared->type) ? zend_type_to_string(declared->type)
                                                         : ZSTR_KNOWN(ZEND_STR_MIXED);
    const char *found = Z_TYPE_P(value) == IS_OBJECT ? ZSTR_VAL(Z_OBJCE_P(value)->name)
                                                     : zend_zval_type_name(value);
    if (declared->parameter) {
        php_jobq_reject_value(location, "parameter $%s of %s expects %s, got %s%s",
                              ZSTR_VAL(declared->parameter), ZSTR_VAL(declared->scope->name),
                              ZSTR_VAL(type), found, explanation);
    } else {
        php_jobq_reject_value(location, "the return type is %s, got %s%s", ZSTR_VAL(type), found,
                              explanation);
    }
    zend_string_release(type);
    return FAILURE;
}

void php_jobq_register_array_of(void)
{
    ce_array_of = register_class_JobQueue_ArrayOf();
    /* The attribute of a promoted parameter also applies to its property. */
    zend_internal_attribute_register(
        ce_array_of, ZEND_ATTRIBUTE_TARGET_PARAMETER | ZEND_ATTRIBUTE_TARGET_PROPERTY |
                         ZEND_ATTRIBUTE_TARGET_FUNCTION | ZEND_ATTRIBUTE_TARGET_METHOD);
}
