/* SPDX-License-Identifier: MIT
 *
 * Chooses the class of a job's argument or result among those that its declared type names. A
 * payload contains no class names, so for a union type the worker goes by the shape of the value:
 *
 *     __construct(Card|Transfer $payment)
 *
 *     {"number": "4242"}  ->  Card, whose constructor takes $number
 *     {"iban": "NO93"}    ->  Transfer, whose constructor takes $iban
 */
#include "php_jobqueue.h"

#include <ext/date/php_date.h>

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
