/* SPDX-License-Identifier: MIT
 *
 * Rejects objects that would silently come back different after being stored with a job.
 */
#include "php_jobqueue.h"

#include <ext/date/php_date.h>

#include "classes/as_job_checks.h"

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
zend_result php_jobq_check_properties(const zend_object *object, const php_jobq_path *location)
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
zend_result php_jobq_check_classes_survive(zval *value, bool is_declared,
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
        if (php_jobq_check_depth(location) == FAILURE ||
            php_jobq_check_classes_survive(element, /* is_declared */ false, &inner,
                                           maps_as_objects) == FAILURE) {
            return FAILURE;
        }
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}
