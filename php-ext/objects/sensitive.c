/* SPDX-License-Identifier: MIT
 *
 * Finds the values that an application has marked with #[\SensitiveParameter] in a constructor,
 * such as a password. A push hides them from operators, and a worker masks them in the job's errors
 * and log. Built-in classes do not count: a Secret, for example, holds only its ciphertext.
 */
#include "php_jobqueue.h"

enum { MAX_CONTAINERS_PER_PROPERTY = 256 };
#define VIRTUAL_PROPERTY_OFFSET ((uint32_t)-1) /* a property that has only hooks and no value */

static bool is_marked(const zend_function *constructor, uint32_t position)
{
    return constructor->common.attributes &&
           zend_get_parameter_attribute_str(constructor->common.attributes,
                                            ZEND_STRL("sensitiveparameter"), position);
}

/* Searches the constructors of the class and its ancestors for a parameter that has the attribute
 * (if `marked`) or lacks it (if not). A `name` of NULL matches any parameter. */
static bool has_parameter(const zend_class_entry *ce, const zend_string *name, bool marked)
{
    for (; ce && ce->constructor && ce->constructor->type == ZEND_USER_FUNCTION; ce = ce->parent) {
        const zend_op_array *code = &ce->constructor->op_array;
        const bool is_variadic = code->fn_flags & ZEND_ACC_VARIADIC;
        const uint32_t count = code->num_args + (is_variadic ? 1 : 0);
        for (uint32_t i = 0; i < count; i++) {
            if (is_marked(ce->constructor, i) == marked &&
                (!name || zend_string_equals(code->arg_info[i].name, name))) {
                return true;
            }
        }
    }
    return false;
}

bool php_jobq_is_sensitive_class(const zend_class_entry *ce)
{
    return has_parameter(ce, NULL, /* marked */ true);
}

bool php_jobq_is_sensitive_parameter(const zend_class_entry *ce, const zend_string *name)
{
    return has_parameter(ce, name, /* marked */ true);
}

bool php_jobq_is_ordinary_parameter(const zend_class_entry *ce, const zend_string *name)
{
    return has_parameter(ce, name, /* marked */ false) &&
           !php_jobq_is_sensitive_parameter(ce, name);
}

/* Appends a container (an object or array) to `found`, which borrows it, unless it is already
 * there. A PHP hash table keeps the order of insertion, so a loop over the growing `found` is a
 * breadth-first search that visits each container once. */
static void add_container(HashTable *found, zval *value)
{
    ZVAL_DEINDIRECT(value);
    ZVAL_DEREF(value);
    /* An array without a reference count is a constant, which holds no objects. */
    if (Z_TYPE_P(value) == IS_OBJECT || (Z_TYPE_P(value) == IS_ARRAY && Z_REFCOUNTED_P(value))) {
        /* The low bits of an address are always zero, and would cause hash collisions. */
        const zend_ulong key = (uintptr_t)Z_COUNTED_P(value) / ZEND_MM_ALIGNMENT;
        zend_hash_index_add(found, key, value);
    }
}

/* Appends the objects and arrays inside a container. It reads an object as the garbage collector
 * does, which includes the contents of built-in collections and does not initialize a lazy
 * object. */
static void add_contents(HashTable *found, zval container)
{
    zval *values = NULL, *value;
    int count = 0;
    HashTable *table = Z_TYPE(container) == IS_ARRAY
                           ? Z_ARRVAL(container)
                           : Z_OBJ_HT(container)->get_gc(Z_OBJ(container), &values, &count);
    for (int i = 0; i < count; i++) {
        add_container(found, &values[i]);
    }
    if (table) {
        ZEND_HASH_FOREACH_VAL (table, value) {
            add_container(found, value);
        }
        ZEND_HASH_FOREACH_END();
    }
}

/* The search is not recursive, because objects can form cycles and long chains. */
bool php_jobq_contains_sensitive(zval *value)
{
    HashTable found;
    bool is_sensitive = false;
    if (!Z_REFCOUNTED_P(value) || Z_TYPE_P(value) == IS_STRING) {
        return false;
    }
    zend_hash_init(&found, 0, NULL, NULL, false);
    add_container(&found, value);
    for (uint32_t i = 0; i < zend_hash_num_elements(&found) && !is_sensitive; i++) {
        const zval next = *ZEND_HASH_ELEMENT(&found, i);
        is_sensitive = Z_TYPE(next) == IS_OBJECT && php_jobq_is_sensitive_class(Z_OBJCE(next));
        add_contents(&found, next);
    }
    zend_hash_destroy(&found);
    return is_sensitive;
}

/* `containers_left` limits the arrays and objects that are visited, because they may form
 * cycles. */
static void mask_strings(jobq_job *job, zval *value, int *containers_left)
{
    zval *element;
    ZVAL_DEREF(value);
    if (Z_TYPE_P(value) == IS_STRING) {
        jobq_job_add_hidden_value(job, (jobq_slice){Z_STRVAL_P(value), Z_STRLEN_P(value)});
    } else if (Z_TYPE_P(value) == IS_ARRAY && (*containers_left)-- > 0) {
        ZEND_HASH_FOREACH_VAL (Z_ARRVAL_P(value), element) {
            mask_strings(job, element, containers_left);
        }
        ZEND_HASH_FOREACH_END();
    } else if (Z_TYPE_P(value) == IS_OBJECT && (*containers_left)-- > 0) {
        for (int i = 0; i < Z_OBJCE_P(value)->default_properties_count; i++) {
            mask_strings(job, OBJ_PROP_NUM(Z_OBJ_P(value), i), containers_left);
        }
    }
}

static void mask_sensitive_properties(jobq_job *job, zend_object *object)
{
    zend_string *name;
    zend_property_info *info;
    ZEND_HASH_FOREACH_STR_KEY_PTR(&object->ce->properties_info, name, info)
    {
        int containers_left = MAX_CONTAINERS_PER_PROPERTY;
        const bool has_value =
            !(info->flags & ZEND_ACC_STATIC) && info->offset != VIRTUAL_PROPERTY_OFFSET;
        if (has_value && php_jobq_is_sensitive_parameter(object->ce, name)) {
            mask_strings(job, OBJ_PROP(object, info->offset), &containers_left);
        }
    }
    ZEND_HASH_FOREACH_END();
}

ZEND_METHOD(JobQueue_Internal_Arguments, maskSensitive)
{
    zend_object *job;
    zval *value;
    HashTable found;
    ZEND_PARSE_PARAMETERS_START(2, 2)
        Z_PARAM_OBJ_OF_CLASS(job, php_jobq_ce_job)
        Z_PARAM_ZVAL(value)
    ZEND_PARSE_PARAMETERS_END();

    zend_hash_init(&found, 0, NULL, NULL, false);
    add_container(&found, value);
    for (uint32_t i = 0; i < zend_hash_num_elements(&found); i++) {
        const zval next = *ZEND_HASH_ELEMENT(&found, i);
        if (Z_TYPE(next) == IS_OBJECT && php_jobq_is_sensitive_class(Z_OBJCE(next))) {
            mask_sensitive_properties(php_jobq_job_from(job)->job, Z_OBJ(next));
        }
        add_contents(&found, next);
    }
    zend_hash_destroy(&found);
}

ZEND_METHOD(JobQueue_Internal_Arguments, isSensitiveClass)
{
    zend_class_entry *ce = NULL;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_CLASS(ce)
    ZEND_PARSE_PARAMETERS_END();
    RETURN_BOOL(php_jobq_is_sensitive_class(ce));
}

ZEND_METHOD(JobQueue_Internal_Arguments, containsSensitive)
{
    zval *value;
    ZEND_PARSE_PARAMETERS_START(1, 1)
        Z_PARAM_ZVAL(value)
    ZEND_PARSE_PARAMETERS_END();
    RETURN_BOOL(php_jobq_contains_sensitive(value));
}
