/* SPDX-License-Identifier: MIT
 *
 * Reads declared types, and decides by them how an object is stored and as which class it is
 * rebuilt. For a union type, the worker goes by the shape of the value:
 *
 *     __construct(Card|Transfer $payment)
 *
 *     {"number": "4242"}  ->  Card, whose constructor takes $number
 *     {"iban": "NO93"}    ->  Transfer, whose constructor takes $iban
 *
 * This file also defines #[ArrayOf] and the interface PayloadValue.
 */
#include "php_jobqueue.h"

#include <ext/date/php_date.h>
#include <zend_attributes.h>
#include <zend_enum.h>

#include "classes/arginfo/array_of_arginfo.h"
#include "classes/arginfo/payload_value_arginfo.h"

#define ARRAY_OF "jobqueue\\arrayof"

static zend_class_entry *ce_array_of;

static zend_class_entry *ce_payload_value;

/* ---- declarations ---------------------------------------------------------------------------- */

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

const zend_function *php_jobq_handler_method(const zend_class_entry *ce)
{
    const zend_function *handle = zend_hash_str_find_ptr(&ce->function_table, ZEND_STRL("handle"));
    return handle ? handle : zend_hash_str_find_ptr(&ce->function_table, ZEND_STRL("__invoke"));
}

php_jobq_declared php_jobq_result_type(zend_class_entry *ce)
{
    const php_jobq_declared out = php_jobq_return_type(ce ? php_jobq_handler_method(ce) : NULL, ce);
    return ZEND_TYPE_IS_COMPLEX(out.type) || out.array_of ? out : (php_jobq_declared){0};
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

/* ---- kinds of classes ------------------------------------------------------------------------ */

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

/* ---- choosing a class ------------------------------------------------------------------------ */

/* Counts the classes in a type, such as 2 for Card|Invoice|null. PHP keeps `static` apart from the
 * named classes, so class_at() gives it the last index. */
static uint32_t class_count(const php_jobq_declared *declared)
{
    const zend_type type = declared->type;
    uint32_t count = ZEND_TYPE_HAS_NAME(type) ? 1 : 0;
    if (ZEND_TYPE_HAS_LIST(type)) {
        count = ZEND_TYPE_LIST(type)->num_types;
    }
    return ZEND_TYPE_CONTAINS_CODE(type, IS_STATIC) ? count + 1 : count;
}

/* Returns the i-th class of a union type, or NULL if that member is not an existing class. */
static zend_class_entry *class_at(const php_jobq_declared *declared, uint32_t i)
{
    if (ZEND_TYPE_CONTAINS_CODE(declared->type, IS_STATIC) && i == class_count(declared) - 1) {
        return declared->called_scope;
    }
    zend_type member = ZEND_TYPE_HAS_LIST(declared->type) ? ZEND_TYPE_LIST(declared->type)->types[i]
                                                          : declared->type;
    if (!ZEND_TYPE_HAS_NAME(member) || EG(exception)) {
        return NULL;
    }
    zend_string *name = ZEND_TYPE_NAME(member);
    if (zend_string_equals_literal_ci(name, "self")) {
        return declared->scope;
    }
    return declared->scope && zend_string_equals_literal_ci(name, "parent")
               ? declared->scope->parent
               : zend_lookup_class(name);
}

/* An enum or value object must have exactly the declared class. */
zend_class_entry *php_jobq_class_for_object(const php_jobq_declared *declared,
                                            const zend_object *object)
{
    for (uint32_t i = 0; i < class_count(declared); i++) {
        zend_class_entry *ce = class_at(declared, i);
        if (!ce || !instanceof_function(object->ce, ce)) {
            continue;
        }
        php_jobq_class_kind kind = php_jobq_class_kind_of(ce);
        const bool allows_subclass =
            kind == PHP_JOBQ_CLASS_CUSTOM || kind == PHP_JOBQ_CLASS_BUILT_IN;
        if (allows_subclass || (kind != PHP_JOBQ_CLASS_UNSUPPORTED && ce == object->ce)) {
            return ce;
        }
    }
    return NULL;
}

static bool has_stored_type_of_built_in(const zend_class_entry *ce, const zval *value)
{
    if (ce == zend_standard_class_def) {
        return Z_TYPE_P(value) == IS_ARRAY;
    }
    if (ce == php_jobq_ce_bytes) {
        return Z_TYPE_P(value) == IS_STRING;
    }
    if (ce == php_jobq_ce_secret) {
        return php_jobq_is_ciphertext(value);
    }
    if (ce == php_jobq_ce_bigint) {
        return Z_TYPE_P(value) == IS_LONG ||
               (Z_TYPE_P(value) == IS_OBJECT && Z_OBJCE_P(value) == ce);
    }
    return php_jobq_is_instance(value, php_date_get_interface_ce());
}

/* Returns whether the decoded value has the PHP type in which objects of the class are stored, such
 * as an array for a value object. */
static bool has_stored_type(const zend_class_entry *ce, const zval *value)
{
    switch (php_jobq_class_kind_of(ce)) {
    case PHP_JOBQ_CLASS_CUSTOM:
        return true;
    case PHP_JOBQ_CLASS_ENUM:
        return Z_TYPE_P(value) == (ce->enum_backing_type == IS_LONG ? IS_LONG : IS_STRING);
    case PHP_JOBQ_CLASS_BUILT_IN:
        return has_stored_type_of_built_in(ce, value);
    case PHP_JOBQ_CLASS_VALUE_OBJECT:
        return Z_TYPE_P(value) == IS_ARRAY;
    default:
        return false;
    }
}

#define DOES_NOT_FIT UINT32_MAX /* worse than any number of ignored keys */

/* Measures how well a decoded value fits a class, where 0 is best. Returns how many of its keys the
 * constructor would ignore, or DOES_NOT_FIT if it lacks a required key or is no case of the
 * enum. */
static uint32_t count_ignored_keys(zend_class_entry *ce, const zval *value)
{
    php_jobq_class_kind kind = php_jobq_class_kind_of(ce);
    if (kind == PHP_JOBQ_CLASS_ENUM) {
        return php_jobq_enum_case(ce, value) ? 0 : DOES_NOT_FIT;
    }
    if (kind != PHP_JOBQ_CLASS_VALUE_OBJECT) {
        return 0;
    }
    uint32_t found = 0;
    for (uint32_t i = 0; i < php_jobq_parameter_count(ce); i++) {
        if (zend_hash_exists(Z_ARRVAL_P(value), php_jobq_parameter(ce, i).parameter)) {
            found++;
        } else if (i < ce->constructor->common.required_num_args) {
            return DOES_NOT_FIT;
        }
    }
    return zend_hash_num_elements(Z_ARRVAL_P(value)) - found;
}

bool php_jobq_accepts_unchanged(const php_jobq_declared *declared, const zval *value)
{
    return !ZEND_TYPE_IS_SET(declared->type) ||
           ZEND_TYPE_CONTAINS_CODE(declared->type, Z_TYPE_P(value));
}

/* In a union type, the class that ignores the fewest keys wins. If none fits, the first that is
 * stored as the value's PHP type is returned, so that building it gives a precise error. */
zend_class_entry *php_jobq_class_for_value(const php_jobq_declared *declared, const zval *value)
{
    zend_class_entry *closest = NULL;
    uint32_t fewest_ignored = DOES_NOT_FIT;
    /* A Secret is stored as an encrypted string. With the type Secret|string, it must become a
     * Secret again although the type accepts the string. */
    if (php_jobq_accepts_unchanged(declared, value) && !php_jobq_is_ciphertext(value)) {
        return NULL;
    }

    for (uint32_t i = 0; i < class_count(declared) && fewest_ignored > 0; i++) {
        zend_class_entry *ce = class_at(declared, i);
        if (!ce || !has_stored_type(ce, value)) {
            continue;
        }
        const uint32_t ignored = count_ignored_keys(ce, value);
        if (!closest || ignored < fewest_ignored) {
            closest = ce;
            fewest_ignored = ignored;
        }
    }
    return closest;
}

/* A value object needs a constructor parameter for each property. Only the counts are compared
 * here; flattening compares the names. */
static bool can_rebuild(const zend_class_entry *ce)
{
    const php_jobq_class_kind kind = php_jobq_class_kind_of(ce);
    if (kind != PHP_JOBQ_CLASS_VALUE_OBJECT) {
        return kind != PHP_JOBQ_CLASS_UNSUPPORTED;
    }
    uint32_t properties = 0;
    for (int i = 0; i < ce->default_properties_count; i++) {
        properties += ce->properties_info_table[i] != NULL;
    }
    return properties == php_jobq_parameter_count(ce);
}

/* This finds the mistake before the step's function has had any effect. */
zend_result php_jobq_check_return_type(const php_jobq_declared *declared, const char *step)
{
    php_jobq_declared element;
    if (declared->array_of && php_jobq_element_type(declared, &element) == SUCCESS) {
        declared = &element;
    }
    /* A type that allows an array is not checked. PHP represents `iterable` as Traversable|array,
     * and Traversable would be rejected. */
    const bool may_be_array = ZEND_TYPE_CONTAINS_CODE(declared->type, IS_ARRAY);
    for (uint32_t i = 0; i < class_count(declared) && !may_be_array; i++) {
        const zend_class_entry *ce = class_at(declared, i);
        if (ce && !can_rebuild(ce)) {
            return php_jobq_throw_usage(
                "step \"%s\" cannot run: its return type %s cannot be stored; return an id, "
                "an enum, a date, a value object or a JobQueue\\PayloadValue",
                step, ZSTR_VAL(ce->name));
        }
    }
    return EG(exception) ? FAILURE : SUCCESS;
}
