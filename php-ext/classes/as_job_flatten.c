/* SPDX-License-Identifier: MIT
 *
 * Converts a job object to a payload that the encoder accepts: enums become their value or name,
 * and value objects become maps of their constructor parameters. An argument that the worker could
 * not rebuild from its declared type (as_job_types.c) is rejected here, before it is stored.
 */
#include "php_jobqueue.h"

#include <ext/date/php_date.h>
#include <zend_enum.h>

static zend_result flatten_parameters(zend_object *object, const php_jobq_path *location, zval *out,
                                      php_jobq_untyped untyped);

static zend_result check_depth(const php_jobq_path *location)
{
    return location->depth < JOBQ_MAX_DEPTH
               ? SUCCESS
               : php_jobq_reject_value(
                     location,
                     "cannot serialize a recursive structure or more than 64 levels of nesting");
}

static bool differs_from_default(const zend_object *object, int property)
{
    zval *initial = &CE_DEFAULT_PROPERTIES_TABLE(object->ce)[property];
    zval *value = (zval *)OBJ_PROP_NUM(object, property);
    ZVAL_DEREF(value);
    return !Z_ISUNDEF_P(initial) && !zend_is_identical(value, initial);
}

/* Rejects an object with state that its constructor would not restore, such as an entity's id. The
 * job object may have other properties, unless one would silently return to its default. */
static zend_result check_properties(const zend_object *object, const php_jobq_path *location)
{
    const zend_class_entry *ce = object->ce;
    const bool is_job = !location->parent && !location->key;
    const char *extra = NULL;
    for (int i = 0; i < ce->default_properties_count && !extra; i++) {
        const zend_property_info *info = ce->properties_info_table[i];
        const char *name = info ? zend_get_unmangled_property_name(info->name) : NULL;
        const bool has_state = name && (!is_job || differs_from_default(object, i));
        extra = has_state && !php_jobq_has_parameter(ce, name, strlen(name)) ? name : NULL;
    }
    if (object->properties) {
        zend_string *name;
        const zval *value;
        ZEND_HASH_FOREACH_STR_KEY_VAL (object->properties, name, value) {
            extra = name && Z_TYPE_P(value) != IS_INDIRECT ? ZSTR_VAL(name) : extra;
        }
        ZEND_HASH_FOREACH_END();
    }
    if (!extra) {
        return SUCCESS;
    }
    return php_jobq_reject_value(
        location, "property $%s of %s is not a constructor parameter and would be lost; %s", extra,
        ZSTR_VAL(ce->name),
        is_job ? "make it one, or give it a type and no default if the constructor computes it"
               : "pass an id instead, or implement JobQueue\\PayloadValue");
}

static zend_result flatten_object(zend_object *object, php_jobq_class_kind kind,
                                  const php_jobq_path *location, zval *out,
                                  php_jobq_untyped untyped)
{
    if (kind == PHP_JOBQ_CLASS_CUSTOM) {
        zend_call_method_with_0_params(object, object->ce, NULL, "topayload", out);
        return EG(exception) ? FAILURE : SUCCESS;
    }
    if (kind == PHP_JOBQ_CLASS_ENUM) {
        ZVAL_COPY(out, object->ce->enum_backing_type == IS_UNDEF
                           ? zend_enum_fetch_case_name(object)
                           : zend_enum_fetch_case_value(object));
        return SUCCESS;
    }
    return check_properties(object, location) == FAILURE
               ? FAILURE
               : flatten_parameters(object, location, out, untyped);
}

/* Replaces an empty array with an empty stdClass, because the encoder would store the array as a
 * list instead of a map. */
static void keep_as_map(zval *map)
{
    if (zend_hash_num_elements(Z_ARRVAL_P(map)) == 0) {
        zval_ptr_dtor(map);
        object_init(map);
    }
}

/* Dates, backed enums and the like are also valid in a payload that has no declared types. */
static bool is_plain_object(const zend_class_entry *ce)
{
    php_jobq_class_kind kind = php_jobq_class_kind_of(ce);
    return kind == PHP_JOBQ_CLASS_BUILT_IN ||
           (kind == PHP_JOBQ_CLASS_ENUM && ce->enum_backing_type != IS_UNDEF);
}

/* Rejects the objects in `value` that would be decoded as something else, such as an enum as a
 * string. `is_declared` exempts the value itself. */
static zend_result check_untyped(zval *value, bool is_declared, const php_jobq_path *location,
                                 php_jobq_untyped untyped)
{
    ZVAL_DEREF(value);
    const zend_class_entry *ce = Z_TYPE_P(value) == IS_OBJECT ? Z_OBJCE_P(value) : NULL;
    const bool is_map = ce == zend_standard_class_def;
    /* No declaration would help with an unsupported class, which the encoder rejects. */
    if (ce && !is_declared && php_jobq_class_kind_of(ce) != PHP_JOBQ_CLASS_UNSUPPORTED &&
        ce != php_date_get_immutable_ce() && ce != php_jobq_ce_bigint && ce != php_jobq_ce_bytes &&
        ce != php_jobq_ce_secret && !(is_map && untyped == PHP_JOBQ_EXACT_WITH_STDCLASS)) {
        return php_jobq_reject_value(
            location,
            "an object of class %s would lose its type; use a plain value or, for a result, "
            "declare the return type (for an array, with #[JobQueue\\ArrayOf])",
            ZSTR_VAL(ce->name));
    }
    if (!is_map && Z_TYPE_P(value) != IS_ARRAY) {
        return SUCCESS;
    }
    php_jobq_path inner = {location, NULL, 0, location->depth + 1};
    zval *element;
    ZEND_HASH_FOREACH_KEY_VAL (HASH_OF(value), zend_ulong index, inner.key, element) {
        inner.index = (zend_long)index;
        if (check_depth(location) == FAILURE ||
            check_untyped(element, false, &inner, untyped) == FAILURE) {
            return FAILURE;
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

static zend_result flatten_value(const php_jobq_declared *declared, zval *value,
                                 const php_jobq_path *location, zval *out, php_jobq_untyped untyped)
{
    const bool is_exact = untyped != PHP_JOBQ_AS_PAYLOAD;
    if (Z_TYPE_P(value) != IS_OBJECT || (php_jobq_accepts_unchanged(declared, value) &&
                                         (is_exact || is_plain_object(Z_OBJCE_P(value))))) {
        ZVAL_COPY(out, value);
        return is_exact ? check_untyped(value, false, location, untyped) : SUCCESS;
    }
    zend_class_entry *ce = php_jobq_class_for_object(declared, Z_OBJ_P(value));
    if (!ce) {
        return php_jobq_reject_type(
            declared, value, location,
            ", which the worker cannot rebuild; declare the exact class of "
            "a date, enum or value object, or implement JobQueue\\PayloadValue");
    }
    php_jobq_class_kind kind = php_jobq_class_kind_of(ce);
    if (kind == PHP_JOBQ_CLASS_BUILT_IN) {
        ZVAL_COPY(out, value);
        return is_exact ? check_untyped(value, true, location, untyped) : SUCCESS;
    }
    if (flatten_object(Z_OBJ_P(value), kind, location, out, untyped) == FAILURE) {
        return FAILURE;
    }
    if (php_jobq_class_for_value(declared, out) != ce) {
        return php_jobq_reject_type(declared, value, location,
                                    ", which is stored like another member of that type");
    }
    if (kind == PHP_JOBQ_CLASS_VALUE_OBJECT) {
        keep_as_map(out);
    }
    return SUCCESS;
}

static zend_result flatten_elements(const php_jobq_declared *declared, HashTable *array,
                                    const php_jobq_path *location, zval *out,
                                    php_jobq_untyped untyped)
{
    zend_string *key;
    zend_ulong index;
    zval *entry;
    array_init_size(out, zend_hash_num_elements(array));
    ZEND_HASH_FOREACH_KEY_VAL (array, index, key, entry) {
        php_jobq_path inner = {location, key, (zend_long)index, location->depth + 1};
        zval element; /* a copy, because toPayload() may assign to a reference */
        ZVAL_COPY_DEREF(&element, entry);
        zend_result result = Z_TYPE(element) == IS_OBJECT
                                 ? flatten_value(declared, &element, &inner,
                                                 php_jobq_add_null(out, key, index), untyped)
                                 : php_jobq_reject_type(declared, &element, &inner, "");
        zval_ptr_dtor(&element);
        if (result == FAILURE) {
            return FAILURE;
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

zend_result php_jobq_flatten(const php_jobq_declared *declared, zval *value,
                             const php_jobq_path *location, zval *out, php_jobq_untyped untyped)
{
    php_jobq_declared element;
    zval copy; /* because toPayload() may assign to the original */
    if (php_jobq_element_type(declared, &element) == FAILURE) {
        return FAILURE;
    }
    ZVAL_COPY_DEREF(&copy, value);
    zend_result result = ZEND_TYPE_IS_SET(element.type) && Z_TYPE(copy) == IS_ARRAY
                             ? flatten_elements(&element, Z_ARRVAL(copy), location, out, untyped)
                             : flatten_value(declared, &copy, location, out, untyped);
    zval_ptr_dtor(&copy);
    return result;
}

/* Returns the property, of any visibility, for a constructor parameter, or NULL after throwing. */
static zval *property_of(zend_object *object, const php_jobq_declared *declared,
                         const php_jobq_path *location)
{
    zend_property_info *info =
        zend_hash_find_ptr(&declared->scope->properties_info, declared->parameter);
    uint32_t not_stored = ZEND_ACC_STATIC;
#ifdef ZEND_ACC_VIRTUAL
    not_stored |= ZEND_ACC_VIRTUAL;
#endif
    if (!info || (info->flags & not_stored)) {
        php_jobq_reject_value(location,
                              "class %s has no property for its constructor parameter $%s",
                              ZSTR_VAL(object->ce->name), ZSTR_VAL(declared->parameter));
        return NULL;
    }
    zval *value = OBJ_PROP(object, info->offset);
    if (Z_TYPE_P(value) == IS_UNDEF) {
        php_jobq_reject_value(location, "the property is not initialized");
        return NULL;
    }
    return value;
}

static zend_result flatten_parameters(zend_object *object, const php_jobq_path *location, zval *out,
                                      php_jobq_untyped untyped)
{
    const zend_class_entry *ce = object->ce;
    if (check_depth(location) == FAILURE) {
        return FAILURE;
    }
    if (ce->constructor && (ce->constructor->common.fn_flags & ZEND_ACC_VARIADIC)) {
        return php_jobq_throw_usage("class %s: the constructor of a job class or value object "
                                    "cannot take a variadic parameter",
                                    ZSTR_VAL(ce->name));
    }
    array_init(out);
    for (uint32_t i = 0; i < php_jobq_parameter_count(ce); i++) {
        php_jobq_declared declared = php_jobq_parameter(ce, i);
        php_jobq_path inner = {location, declared.parameter, 0, location->depth + 1};
        zval *property = property_of(object, &declared, &inner);
        zval *element = php_jobq_add_null(out, declared.parameter, 0);
        if (!property ||
            php_jobq_flatten(&declared, property, &inner, element, untyped) == FAILURE) {
            return FAILURE;
        }
    }
    return SUCCESS;
}

zend_result php_jobq_as_job_flatten(zend_object *object, zval *out)
{
    const php_jobq_path top = {0};
    ZVAL_NULL(out);
    if (flatten_parameters(object, &top, out, PHP_JOBQ_AS_PAYLOAD) == FAILURE ||
        check_properties(object, &top) == FAILURE) {
        zval_ptr_dtor(out);
        return FAILURE;
    }
    keep_as_map(out);
    return SUCCESS;
}
