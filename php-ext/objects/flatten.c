/* SPDX-License-Identifier: MIT
 *
 * Flattens a job object or a result to the plain values that a payload can hold:
 *
 *     new Charge(new Money(500, Currency::Eur))  ->  {"price": {"cents": 500, "currency": "EUR"}}
 *
 * No class name is stored, so the worker has only the declared types to rebuild the objects from.
 * Whatever it could not rebuild is rejected here, before the job is stored.
 */
#include "php_jobqueue.h"

#include <ext/date/php_date.h>

/* ---- what would be lost ---------------------------------------------------------------------- */

static inline zend_result check_depth(const php_jobq_path *location)
{
    if (location->depth < JOBQ_MAX_DEPTH) {
        return SUCCESS;
    }
    return php_jobq_reject_value(
        location, "cannot serialize a recursive structure or more than 64 levels of nesting");
}

static bool differs_from_default(const zend_object *object, int property)
{
    zval *initial = &CE_DEFAULT_PROPERTIES_TABLE(object->ce)[property];
    zval *value = (zval *)OBJ_PROP_NUM(object, property);
    ZVAL_DEREF(value);
    return !Z_ISUNDEF_P(initial) && !zend_is_identical(value, initial);
}

static const char *find_dynamic_property(const zend_object *object)
{
    const char *found = NULL;
    zend_string *name;
    const zval *value;
    if (!object->properties) {
        return NULL;
    }
    ZEND_HASH_FOREACH_STR_KEY_VAL (object->properties, name, value) {
        const bool is_declared = Z_TYPE_P(value) == IS_INDIRECT;
        if (name && !is_declared) {
            found = ZSTR_VAL(name);
        }
    }
    ZEND_HASH_FOREACH_END();
    return found;
}

/* Returns the name of a declared property whose value would be lost because it is not a constructor
 * parameter, or NULL. In an argument, every such property counts. In the job object itself, one
 * counts only if it has a default and now differs from it. One without a default is assumed to be
 * computed by the constructor. */
static const char *find_lost_property(const zend_object *object, bool is_job)
{
    const zend_class_entry *ce = object->ce;
    for (int i = 0; i < ce->default_properties_count; i++) {
        const zend_property_info *property = ce->properties_info_table[i];
        if (!property || (is_job && !differs_from_default(object, i))) {
            continue;
        }
        const char *name = zend_get_unmangled_property_name(property->name);
        if (!php_jobq_has_parameter(ce, name, strlen(name))) {
            return name;
        }
    }
    return NULL;
}

/* Rejects an object with state that its constructor would not restore, such as an entity's id. */
static zend_result check_properties(const zend_object *object, const php_jobq_path *location)
{
    const zend_class_entry *ce = object->ce;
    const bool is_job = !location->parent && !location->key; /* the root of a payload */
    const char *lost = find_dynamic_property(object);
    if (!lost) {
        lost = find_lost_property(object, is_job);
    }
    if (!lost) {
        return SUCCESS;
    }
    return php_jobq_reject_value(
        location, "property $%s of %s is not a constructor parameter and would be lost; %s", lost,
        ZSTR_VAL(ce->name),
        is_job ? "make it one, or give it a type and no default if the constructor computes it"
               : "pass an id instead, or implement JobQueue\\PayloadValue");
}

/* Returns whether an object of this class is decoded as something else when no declared type names
 * the class. An enum, for example, comes back as a string, and a DateTime as a
 * DateTimeImmutable. */
static bool loses_type(const zend_class_entry *ce, bool maps_as_objects)
{
    if (ce == zend_standard_class_def) {
        return !maps_as_objects;
    }
    const bool is_exempt = ce == php_date_get_immutable_ce() || ce == php_jobq_ce_bigint ||
                           ce == php_jobq_ce_bytes || ce == php_jobq_ce_secret;
    /* No declaration would help with an unsupported class, which the encoder rejects. */
    return !is_exempt && php_jobq_class_kind_of(ce) != PHP_JOBQ_CLASS_UNSUPPORTED;
}

/* Throws if the value or anything in it would lose its class. Job::step() needs this because it
 * returns the decoded value instead of the original. `is_declared` means that the value's own class
 * is declared, so that only its elements are checked. */
static zend_result check_classes_survive(zval *value, bool is_declared,
                                         const php_jobq_path *location, bool maps_as_objects)
{
    ZVAL_DEREF(value);
    const zend_class_entry *ce = Z_TYPE_P(value) == IS_OBJECT ? Z_OBJCE_P(value) : NULL;
    if (ce && !is_declared && loses_type(ce, maps_as_objects)) {
        return php_jobq_reject_value(
            location,
            "an object of class %s would lose its type; use a plain value or, for a result, "
            "declare the return type (for an array, with #[JobQueue\\ArrayOf])",
            ZSTR_VAL(ce->name));
    }
    if (ce != zend_standard_class_def && Z_TYPE_P(value) != IS_ARRAY) {
        return SUCCESS;
    }

    zend_string *key;
    zend_ulong index;
    zval *element;
    ZEND_HASH_FOREACH_KEY_VAL (HASH_OF(value), index, key, element) {
        const php_jobq_path inner = php_jobq_subpath(location, key, index);
        if (check_depth(location) == FAILURE ||
            check_classes_survive(element, /* is_declared */ false, &inner, maps_as_objects) ==
                FAILURE) {
            return FAILURE;
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

/* ---- flattening ------------------------------------------------------------------------------ */

static zend_result flatten_parameters(zend_object *object, const php_jobq_path *location, zval *out,
                                      php_jobq_object_policy policy);

static inline zend_result check_policy(zval *value, bool is_declared, const php_jobq_path *location,
                                       php_jobq_object_policy policy)
{
    if (policy == PHP_JOBQ_ANY_ENCODABLE) {
        return SUCCESS;
    }
    return check_classes_survive(value, is_declared, location,
                                 policy == PHP_JOBQ_LOSSLESS_OR_STDCLASS);
}

/* Replaces an empty array, which the encoder would store as a list, with an empty stdClass. */
static void keep_as_map(zval *map)
{
    if (zend_hash_num_elements(Z_ARRVAL_P(map)) == 0) {
        zval_ptr_dtor(map);
        object_init(map);
    }
}

static bool is_left_to_encoder(const php_jobq_declared *declared, const zval *value,
                               php_jobq_object_policy policy)
{
    if (Z_TYPE_P(value) != IS_OBJECT) {
        return true;
    }
    if (!php_jobq_accepts_unchanged(declared, value)) {
        return false; /* the type names the classes that it accepts */
    }

    /* The type is `mixed`, `object` or missing, so the worker has no class to rebuild. */
    if (policy != PHP_JOBQ_ANY_ENCODABLE) {
        return true; /* check_policy() decides */
    }
    /* The encoder knows these two kinds. flatten_value() rejects the others. */
    const php_jobq_class_kind kind = php_jobq_class_kind_of(Z_OBJCE_P(value));
    const bool is_backed = Z_OBJCE_P(value)->enum_backing_type != IS_UNDEF;
    return kind == PHP_JOBQ_CLASS_BUILT_IN || (kind == PHP_JOBQ_CLASS_ENUM && is_backed);
}

static zend_result flatten_value(const php_jobq_declared *declared, zval *value,
                                 const php_jobq_path *location, zval *out,
                                 php_jobq_object_policy policy)
{
    if (is_left_to_encoder(declared, value, policy)) {
        ZVAL_COPY(out, value);
        return check_policy(value, /* is_declared */ false, location, policy);
    }

    zend_object *object = Z_OBJ_P(value);
    zend_class_entry *ce = php_jobq_class_for_object(declared, object);
    if (!ce) {
        return php_jobq_reject_type(
            declared, value, location,
            ", which the worker cannot rebuild; declare the exact class of "
            "a date, enum or value object, or implement JobQueue\\PayloadValue");
    }

    php_jobq_class_kind kind = php_jobq_class_kind_of(ce);
    switch (kind) {
    case PHP_JOBQ_CLASS_BUILT_IN:
        ZVAL_COPY(out, value);
        return check_policy(value, /* is_declared */ true, location, policy);
    case PHP_JOBQ_CLASS_CUSTOM:
        zend_call_method_with_0_params(object, object->ce, NULL, "topayload", out);
        break;
    case PHP_JOBQ_CLASS_ENUM:
        ZVAL_COPY(out, php_jobq_enum_scalar(object));
        break;
    default: /* a value object */
        if (check_properties(object, location) == SUCCESS) {
            flatten_parameters(object, location, out, policy);
        }
    }
    if (EG(exception)) {
        return FAILURE;
    }

    /* With a union type, the worker must choose the same class from the flattened value alone. */
    if (php_jobq_class_for_value(declared, out) != ce) {
        return php_jobq_reject_type(declared, value, location,
                                    ", which is stored like another member of that type");
    }
    if (kind == PHP_JOBQ_CLASS_VALUE_OBJECT) {
        keep_as_map(out); /* only now, because the check above needs an array */
    }
    return SUCCESS;
}

/* Flattens an array that has #[ArrayOf]. `declared` is the class of its elements. */
static zend_result flatten_elements(const php_jobq_declared *declared, HashTable *array,
                                    const php_jobq_path *location, zval *out,
                                    php_jobq_object_policy policy)
{
    zend_string *key;
    zend_ulong index;
    zval *entry;
    array_init_size(out, zend_hash_num_elements(array));
    ZEND_HASH_FOREACH_KEY_VAL (array, index, key, entry) {
        php_jobq_path inner = php_jobq_subpath(location, key, index);
        zval element; /* a copy, because toPayload() may assign to a reference */
        ZVAL_COPY_DEREF(&element, entry);
        zend_result result;
        if (Z_TYPE(element) == IS_OBJECT) {
            zval *flattened = php_jobq_add_null(out, key, index);
            result = flatten_value(declared, &element, &inner, flattened, policy);
        } else {
            result = php_jobq_reject_type(declared, &element, &inner, "");
        }
        zval_ptr_dtor(&element);
        if (result == FAILURE) {
            return FAILURE;
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

zend_result php_jobq_flatten(const php_jobq_declared *declared, zval *value,
                             const php_jobq_path *location, zval *out,
                             php_jobq_object_policy policy)
{
    php_jobq_declared element;
    zval copy; /* because toPayload() may assign to the original */
    if (php_jobq_element_type(declared, &element) == FAILURE) {
        return FAILURE;
    }
    ZVAL_COPY_DEREF(&copy, value);
    const bool is_array_of = ZEND_TYPE_IS_SET(element.type) && Z_TYPE(copy) == IS_ARRAY;
    zend_result result = is_array_of
                             ? flatten_elements(&element, Z_ARRVAL(copy), location, out, policy)
                             : flatten_value(declared, &copy, location, out, policy);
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
                                      php_jobq_object_policy policy)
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
        php_jobq_path inner = php_jobq_subpath(location, declared.parameter, 0);
        zval *property = property_of(object, &declared, &inner);
        zval *element = php_jobq_add_null(out, declared.parameter, 0);
        if (!property ||
            php_jobq_flatten(&declared, property, &inner, element, policy) == FAILURE) {
            return FAILURE;
        }
    }
    return SUCCESS;
}

zend_result php_jobq_as_job_flatten(zend_object *object, zval *out)
{
    const php_jobq_path top = {0};
    ZVAL_NULL(out);
    if (flatten_parameters(object, &top, out, PHP_JOBQ_ANY_ENCODABLE) == FAILURE ||
        check_properties(object, &top) == FAILURE) {
        zval_ptr_dtor(out);
        return FAILURE;
    }
    keep_as_map(out);
    return SUCCESS;
}
