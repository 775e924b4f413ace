/* SPDX-License-Identifier: MIT
 *
 * Arguments::of(), which the adapters call when they dispatch a Laravel job or a Symfony message.
 *
 * The library cannot read such a job, because it is a serialized PHP object. The adapters therefore
 * store a short copy of its simple properties, by which operators see and select jobs:
 *
 *     new Ship(id: 7, to: ['city' => 'Oslo'], pdf: $file)  ->  ['id' => 7, 'to.city' => 'Oslo']
 *
 * Each copy_ function returns false, and leaves nothing in `out`, if the value is to be omitted.
 * `convert` is NULL or the adapter's closure that replaces an object by a simpler value.
 * `is_element` means that the value is inside an array, and so must not be a list itself.
 */
#include "php_jobqueue.h"

#include <ext/date/php_date.h>
#include <zend_closures.h>

#include "classes/id_object.h"

enum { MAX_ARGUMENTS = 32, MAX_ELEMENTS = 32, MAX_STRING_BYTES = 128 };

#define ELLIPSIS "\xe2\x80\xa6"

/* ---- values ---------------------------------------------------------------------------------- */

/* Copies UTF-8 text. A long string is cut at the first character boundary from MAX_STRING_BYTES on,
 * and gets an ellipsis. The result thus exceeds that limit, which tells the library that it is
 * incomplete and must not match a filter. */
static bool copy_string(zend_string *string, zval *out)
{
    const char *text = ZSTR_VAL(string);
    size_t n = MIN(ZSTR_LEN(string), MAX_STRING_BYTES);
    while (((unsigned char)text[n] & 0xc0) == 0x80) { /* a continuation byte of UTF-8 */
        n++;
    }
    if (!jobq_is_utf8(text, n)) {
        return false;
    }
    ZVAL_STR(out, n == ZSTR_LEN(string) ? zend_string_copy(string)
                                        : zend_string_concat2(text, n, ZEND_STRL(ELLIPSIS)));
    return true;
}

/* Formats the date according to RFC 3339. */
static bool copy_date(zval *date, zval *out)
{
    const timelib_time *t = Z_PHPDATE_P(date)->time;
    if (!t) {
        return false;
    }
    const int offset_minutes = php_jobq_time_offset(date) / 60;
    ZVAL_STR(out, zend_strpprintf(0, "%04d-%02d-%02dT%02d:%02d:%02d%c%02d:%02d", (int)t->y,
                                  (int)t->m, (int)t->d, (int)t->h, (int)t->i, (int)t->s,
                                  offset_minutes < 0 ? '-' : '+', abs(offset_minutes) / 60,
                                  abs(offset_minutes) % 60));
    return true;
}

/* Copies the text of an identifier object, such as an OrderId. */
static bool copy_id_object(zval *id, zval *out)
{
    zend_string *text = php_jobq_id_object_text(id);
    if (!text) {
        return false;
    }
    const bool is_copied = copy_string(text, out);
    zend_string_release(text);
    return is_copied;
}

static bool copy_value(zval *value, zval *convert, bool is_element, zval *out);

static bool copy_object(zval *value, zval *convert, bool is_element, zval *out)
{
    zend_object *object = Z_OBJ_P(value);
    zval converted;
    if (object->ce->ce_flags & ZEND_ACC_ENUM) {
        return copy_value(php_jobq_enum_scalar(object), NULL, is_element, out);
    }
    if (instanceof_function(object->ce, php_date_get_interface_ce())) {
        return copy_date(value, out);
    }
    if (php_jobq_is_id_object(object)) {
        return copy_id_object(value, out);
    }
    if (!convert || call_user_function(NULL, NULL, convert, &converted, 1, value) == FAILURE) {
        return false;
    }

    /* `convert` applies to the elements of its result but not to the result itself, which could
     * recurse forever. */
    zval *convert_elements = Z_TYPE(converted) == IS_ARRAY ? convert : NULL;
    const bool has_result = !Z_ISUNDEF(converted) && !Z_ISNULL(converted);
    const bool is_copied = has_result && copy_value(&converted, convert_elements, is_element, out);
    zval_ptr_dtor(&converted);
    return is_copied;
}

static bool copy_list(HashTable *list, zval *convert, zval *out)
{
    zval *value, element;
    array_init(out);
    ZEND_HASH_FOREACH_VAL (list, value) {
        if (zend_hash_num_elements(Z_ARRVAL_P(out)) == MAX_ELEMENTS) {
            break;
        }
        if (!copy_value(value, convert, /* is_element */ true, &element)) {
            zval_ptr_dtor(out);
            return false;
        }
        add_next_index_zval(out, &element);
    }
    ZEND_HASH_FOREACH_END();
    return true;
}

static bool copy_value(zval *value, zval *convert, bool is_element, zval *out)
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
        is_copied = copy_object(&held, convert, is_element, out);
    } else if (Z_TYPE(held) == IS_ARRAY && !is_element && zend_array_is_list(Z_ARRVAL(held))) {
        is_copied = copy_list(Z_ARRVAL(held), convert, out);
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

/* Which properties of an object are copied. */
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

static bool is_valid_name(const zend_string *name)
{
    return ZSTR_LEN(name) <= MAX_STRING_BYTES && jobq_is_utf8(ZSTR_VAL(name), ZSTR_LEN(name));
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
    return is_serialized(&selection->sleep_names, key ? key : name, name) && is_valid_name(name);
}

static bool can_add(const HashTable *arguments)
{
    return !EG(exception) && zend_hash_num_elements(arguments) < MAX_ARGUMENTS;
}

/* Adds the scalars of an associative array as "PROPERTY.KEY". */
static void add_nested(HashTable *arguments, const zend_string *property, HashTable *map,
                       zval *convert)
{
    zend_string *key;
    zend_ulong index;
    zval *value, copy;
    ZEND_HASH_FOREACH_KEY_VAL (map, index, key, value) {
        if (!can_add(arguments)) {
            break;
        }
        zend_string *suffix = name_of(key, index);
        zend_string *name = zend_string_concat3(ZSTR_VAL(property), ZSTR_LEN(property), ".", 1,
                                                ZSTR_VAL(suffix), ZSTR_LEN(suffix));
        if (is_valid_name(name) && !zend_hash_exists(arguments, name) &&
            copy_value(value, convert, /* is_element */ true, &copy)) {
            zend_hash_add_new(arguments, name, &copy);
        }
        zend_string_release(name);
        zend_string_release(suffix);
    }
    ZEND_HASH_FOREACH_END();
}

/* Copies a value to `arguments`, or keeps it in `deferred_maps` if it is an associative array. */
static void add_or_defer_entry(HashTable *arguments, HashTable *deferred_maps, zend_string *name,
                               zval *value, zval *convert)
{
    zval copy;
    ZVAL_DEREF(value);
    if (Z_TYPE_P(value) == IS_ARRAY && !zend_array_is_list(Z_ARRVAL_P(value))) {
        ZVAL_COPY(&copy, value);
        zend_hash_update(deferred_maps, name, &copy);
    } else if (copy_value(value, convert, /* is_element */ false, &copy)) {
        zend_symtable_update(arguments, name, &copy);
    }
}

/* Adds the selected entries. Associative arrays come last, so that their elements cannot use up
 * MAX_ARGUMENTS before the other properties. */
static void add_arguments(HashTable *arguments, HashTable *entries,
                          const property_selection *selection, zval *convert)
{
    zend_string *key;
    zend_ulong index;
    zval *value;
    HashTable deferred_maps;
    zend_hash_init(&deferred_maps, 0, NULL, ZVAL_PTR_DTOR, false);
    ZEND_HASH_FOREACH_KEY_VAL_IND (entries, index, key, value) {
        if (!can_add(arguments)) {
            break;
        }
        zend_string *name = name_of(key, index);
        if (is_selected(selection, key, name)) {
            add_or_defer_entry(arguments, &deferred_maps, name, value, convert);
        }
        zend_string_release(name);
    }
    ZEND_HASH_FOREACH_END();

    ZEND_HASH_FOREACH_STR_KEY_VAL (&deferred_maps, key, value) {
        add_nested(arguments, key, Z_ARRVAL_P(value), convert);
    }
    ZEND_HASH_FOREACH_END();
    zend_hash_destroy(&deferred_maps);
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
