/* SPDX-License-Identifier: MIT
 *
 * Arguments::of(), which the adapters call when they dispatch a Laravel job or a Symfony message.
 *
 * The library cannot read such a job, because it is a serialized PHP object. The adapters therefore
 * push a copy of its simple properties, which the library flattens, formats and cuts:
 *
 *     new Ship(id: 7, to: ['city' => City::Oslo], pdf: $file)
 *     ['id' => 7, 'to' => ['city' => 'Oslo']]
 *
 * Each copy_ function returns false, and leaves nothing in `out`, if the value is to be omitted.
 * `convert` is NULL or the adapter's closure that replaces an object by a simpler value.
 */
#include "php_jobqueue.h"

#include <ext/date/php_date.h>
#include <zend_closures.h>

enum { MAX_ID_DEPTH = 2 }; /* an OrderId may wrap a Uuid */

/* Where a value is. Arrays that are nested too deeply to be arguments are not worth copying. */
typedef enum { AT_TOP, IN_MAP, IN_LIST } value_place;

/* ---- identifier objects ---------------------------------------------------------------------- */

static bool is_ramsey_uuid(const zend_class_entry *ce)
{
    for (uint32_t i = 0; i < ce->num_interfaces; i++) {
        if (zend_string_equals_literal(ce->interfaces[i]->name, "Ramsey\\Uuid\\UuidInterface")) {
            return true;
        }
    }
    return false;
}

/* An identifier, such as an OrderId or a Uuid, holds only scalars and other identifiers, and none
 * is marked as sensitive. The __toString() of other objects is not safe to call: it may render a
 * template, read a stream or load an entity. */
static bool is_id_object(zend_object *object, int depth)
{
    const zend_class_entry *ce = object->ce;
    if (!ce->__tostring || depth > MAX_ID_DEPTH) {
        return false;
    }
    /* A class that customizes its serialization may be keeping a value out of the store. The UUIDs
     * that Laravel uses do that too, but are known to be identifiers. */
    if (ce->__serialize || zend_hash_exists(&ce->function_table, ZSTR_KNOWN(ZEND_STR_SLEEP))) {
        return is_ramsey_uuid(ce);
    }
    for (int i = 0; i < ce->default_properties_count; i++) {
        const zval *value = OBJ_PROP_NUM(object, i);
        const bool is_scalar = Z_TYPE_P(value) >= IS_NULL && Z_TYPE_P(value) <= IS_STRING;
        if (!is_scalar &&
            !(Z_TYPE_P(value) == IS_OBJECT && is_id_object(Z_OBJ_P(value), depth + 1))) {
            return false;
        }
    }
    return ce->type == ZEND_USER_CLASS && !php_jobq_is_sensitive_class(ce);
}

/* Returns a new string, or NULL if __toString() throws. The exception is discarded, so that the job
 * is still pushed. Only exit(), JobTimeout and JobStop propagate, because they are meant for the
 * calling code. */
static zend_string *get_id_text(zval *id)
{
    zend_string *text = zval_try_get_string(id);
    if (!text) {
        const zend_class_entry *thrown = EG(exception)->ce;
        if (instanceof_function(thrown, zend_ce_throwable) && thrown != php_jobq_ce_job_timeout &&
            thrown != php_jobq_ce_job_stop) {
            zend_clear_exception();
        }
    }
    return text;
}

/* ---- values ---------------------------------------------------------------------------------- */

static bool is_text(const zend_string *string)
{
    return jobq_is_utf8(ZSTR_VAL(string), ZSTR_LEN(string));
}

static bool copy_string(zend_string *string, zval *out)
{
    if (!is_text(string)) {
        return false;
    }
    ZVAL_STR_COPY(out, string);
    return true;
}

/* The application may change a mutable date while the push waits for a commit. */
static bool copy_date(zval *date, zval *out)
{
    int64_t seconds;
    uint32_t microseconds;
    if (!php_jobq_time_read(date, &seconds, &microseconds)) {
        return false;
    }
    php_jobq_time_make(out, seconds, microseconds);
    return true;
}

static bool copy_id_object(zval *id, zval *out)
{
    zend_string *text = get_id_text(id);
    if (!text) {
        return false;
    }
    const bool is_copied = copy_string(text, out);
    zend_string_release(text);
    return is_copied;
}

static bool copy_value(zval *value, zval *convert, value_place place, zval *out);

static bool copy_object(zval *value, zval *convert, value_place place, zval *out)
{
    zend_object *object = Z_OBJ_P(value);
    zval converted;
    if (object->ce->ce_flags & ZEND_ACC_ENUM) {
        return copy_value(php_jobq_enum_scalar(object), NULL, place, out);
    }
    if (instanceof_function(object->ce, php_date_get_interface_ce())) {
        return copy_date(value, out);
    }
    if (is_id_object(object, /* depth */ 1)) {
        return copy_id_object(value, out);
    }
    if (!convert || call_user_function(NULL, NULL, convert, &converted, 1, value) == FAILURE) {
        return false;
    }

    /* `convert` applies to the elements of its result but not to the result itself, which could
     * recurse forever. */
    zval *convert_elements = Z_TYPE(converted) == IS_ARRAY ? convert : NULL;
    const bool has_result = !Z_ISUNDEF(converted) && !Z_ISNULL(converted);
    const bool is_copied = has_result && copy_value(&converted, convert_elements, place, out);
    zval_ptr_dtor(&converted);
    return is_copied;
}

static bool copy_list(HashTable *list, zval *convert, zval *out)
{
    zval *value, element;
    array_init(out);
    ZEND_HASH_FOREACH_VAL (list, value) {
        if (!copy_value(value, convert, IN_LIST, &element)) {
            zval_ptr_dtor(out);
            return false;
        }
        add_next_index_zval(out, &element);
    }
    ZEND_HASH_FOREACH_END();
    return true;
}

static bool copy_map(HashTable *map, zval *convert, zval *out)
{
    zend_string *key;
    zend_ulong index;
    zval *value, copy;
    array_init(out);
    ZEND_HASH_FOREACH_KEY_VAL (map, index, key, value) {
        if ((!key || is_text(key)) && copy_value(value, convert, IN_MAP, &copy)) {
            zval *entry = php_jobq_add_null(out, key, index);
            ZVAL_COPY_VALUE(entry, &copy);
        }
    }
    ZEND_HASH_FOREACH_END();
    if (zend_hash_num_elements(Z_ARRVAL_P(out)) == 0) { /* it would appear as an empty list */
        zval_ptr_dtor(out);
        return false;
    }
    return true;
}

static bool copy_value(zval *value, zval *convert, value_place place, zval *out)
{
    ZVAL_DEREF(value);
    if (Z_TYPE_P(value) == IS_STRING) {
        return copy_string(Z_STR_P(value), out);
    }
    if (Z_TYPE_P(value) <= IS_DOUBLE) { /* null, bool, int or float */
        ZVAL_COPY_VALUE(out, value);
        return Z_TYPE_P(value) != IS_DOUBLE || zend_finite(Z_DVAL_P(value));
    }

    /* `convert` or __toString() could overwrite the property, so keep its value alive. */
    zval held;
    bool is_copied = false;
    ZVAL_COPY(&held, value);
    if (Z_TYPE(held) == IS_OBJECT) {
        is_copied = !EG(exception) && copy_object(&held, convert, place, out);
    } else if (Z_TYPE(held) == IS_ARRAY && zend_array_is_list(Z_ARRVAL(held))) {
        is_copied = place != IN_LIST && copy_list(Z_ARRVAL(held), convert, out);
    } else if (Z_TYPE(held) == IS_ARRAY) {
        is_copied = place == AT_TOP && copy_map(Z_ARRVAL(held), convert, out);
    }
    zval_ptr_dtor(&held);
    return is_copied;
}

/* ---- properties ------------------------------------------------------------------------------ */

/* Returns a new reference to the name in an array key, which is `index` if `key` is NULL. PHP
 * stores a private or protected property under the key "\0SCOPE\0NAME". */
static zend_string *name_of(zend_string *key, zend_ulong index)
{
    if (!key) {
        return zend_long_to_str((zend_long)index);
    }
    if (ZSTR_VAL(key)[0] != '\0' || ZSTR_LEN(key) == 0) {
        return zend_string_copy(key);
    }
    const char *name = (const char *)zend_memrchr(ZSTR_VAL(key), '\0', ZSTR_LEN(key)) + 1;
    return zend_string_init(name, strlen(name), false);
}

typedef struct {
    HashTable *ignored;                      /* by name; may be NULL */
    zval sleep_names;                        /* the result of __sleep(), or undefined */
    const zend_class_entry *sensitive_class; /* NULL unless it has a #[\SensitiveParameter] */
} property_selection;

/* Returns whether __sleep() has listed the property, by its name or its full key. */
static bool is_serialized(const zval *sleep_names, const zend_string *key, const zend_string *name)
{
    const zval *entry;
    if (Z_ISUNDEF_P(sleep_names)) {
        return true; /* without __sleep(), all properties are serialized */
    }
    if (Z_TYPE_P(sleep_names) != IS_ARRAY) {
        return false;
    }
    ZEND_HASH_FOREACH_VAL (Z_ARRVAL_P(sleep_names), entry) {
        if (Z_TYPE_P(entry) == IS_STRING &&
            (zend_string_equals(Z_STR_P(entry), name) || zend_string_equals(Z_STR_P(entry), key))) {
            return true;
        }
    }
    ZEND_HASH_FOREACH_END();
    return false;
}

static bool is_selected(const property_selection *selection, const zend_string *key,
                        zend_string *name)
{
    if (selection->ignored && zend_hash_exists(selection->ignored, name)) {
        return false;
    }
    /* If the class has a #[\SensitiveParameter], any property may be derived from it. Only those
     * named after the constructor's other parameters are safe to show. */
    if (selection->sensitive_class &&
        !php_jobq_is_ordinary_parameter(selection->sensitive_class, name)) {
        return false;
    }
    return is_serialized(&selection->sleep_names, key ? key : name, name) && is_text(name);
}

static void add_arguments(HashTable *arguments, HashTable *entries,
                          const property_selection *selection, zval *convert)
{
    zend_string *key;
    zend_ulong index;
    zval *value, copy;
    ZEND_HASH_FOREACH_KEY_VAL_IND (entries, index, key, value) {
        zend_string *name = name_of(key, index);
        if (is_selected(selection, key, name) && copy_value(value, convert, AT_TOP, &copy)) {
            zend_symtable_update(arguments, name, &copy);
        }
        zend_string_release(name);
    }
    ZEND_HASH_FOREACH_END();
}

static zend_function *find_sleep(const zend_class_entry *ce)
{
    return zend_hash_find_ptr(&ce->function_table, ZSTR_KNOWN(ZEND_STR_SLEEP));
}

/* Returns a new reference to the object's properties, or NULL if they are unknown, and completes
 * the selection. With `as_serialized`, only what serialize() would store counts. */
static HashTable *read_properties(zval *source, bool as_serialized, property_selection *selection)
{
    zend_object *object = Z_OBJ_P(source);
    const zend_class_entry *ce = object->ce;
    selection->sensitive_class = php_jobq_is_sensitive_class(ce) ? ce : NULL;
    if (as_serialized && ce->__serialize) {
        zval result;
        zend_call_known_instance_method_with_0_params(ce->__serialize, object, &result);
        if (Z_TYPE(result) == IS_ARRAY) {
            return Z_ARRVAL(result);
        }
        zval_ptr_dtor(&result);
        return NULL;
    }
    if (as_serialized && ce->serialize) { /* the interface Serializable has an opaque format */
        return NULL;
    }
    if (as_serialized && find_sleep(ce)) {
        zend_call_known_instance_method_with_0_params(find_sleep(ce), object,
                                                      &selection->sleep_names);
    }
    return zend_get_properties_for(source, ZEND_PROP_PURPOSE_ARRAY_CAST);
}

ZEND_METHOD(JobQueue_Internal_Arguments, of)
{
    zval *source, *convert = NULL;
    property_selection selection = {0};
    bool as_serialized = true;
    ZEND_PARSE_PARAMETERS_START(1, 4)
        Z_PARAM_ARRAY_OR_OBJECT(source)
        Z_PARAM_OPTIONAL
        Z_PARAM_ARRAY_HT(selection.ignored)
        Z_PARAM_OBJECT_OF_CLASS_OR_NULL(convert, zend_ce_closure)
        Z_PARAM_BOOL(as_serialized)
    ZEND_PARSE_PARAMETERS_END();

    array_init(return_value);
    if (Z_TYPE_P(source) == IS_ARRAY) {
        add_arguments(Z_ARRVAL_P(return_value), Z_ARRVAL_P(source), &selection, convert);
        return;
    }

    HashTable *properties = read_properties(source, as_serialized, &selection);
    if (properties) {
        add_arguments(Z_ARRVAL_P(return_value), properties, &selection, convert);
        zend_array_release(properties);
    }
    zval_ptr_dtor(&selection.sleep_names);
}
