/* SPDX-License-Identifier: MIT
 *
 * Builds PHP arrays and objects from the library's records, counters and job contexts. Field and
 * counter names are converted to camelCase.
 */
#include "php_jobqueue.h"

/* Takes ownership of `value`. Appends it if `name` is NULL. */
static void add_camel_case(HashTable *array, const char *name, zval *value)
{
    char key[64];
    if (name) {
        zend_hash_str_update(array, key, php_jobq_camel(name, key, sizeof(key)), value);
    } else {
        zend_hash_next_index_insert(array, value);
    }
}

static void add_field(void *user_data, const jobq_field *field)
{
    php_jobq_record *record = user_data;
    HashTable *parent = record->arrays[record->depth];
    zval value;
    ZVAL_NULL(&value);
    switch (field->type) {
    case JOBQ_FIELD_NULL:
        break;
    case JOBQ_FIELD_BOOL:
        ZVAL_BOOL(&value, field->integer);
        break;
    case JOBQ_FIELD_INT:
    case JOBQ_FIELD_LIMIT:
        ZVAL_LONG(&value, (zend_long)field->integer);
        break;
    case JOBQ_FIELD_TIME:
        php_jobq_time_from_ms(&value, field->integer);
        break;
    case JOBQ_FIELD_REAL:
        ZVAL_DOUBLE(&value, field->real);
        break;
    case JOBQ_FIELD_STRING:
        ZVAL_STRINGL(&value, field->string, field->length);
        break;
    case JOBQ_FIELD_LIST:
    case JOBQ_FIELD_MAP:
        array_init(&value);
        record->arrays[++record->depth] = Z_ARRVAL(value);
        break;
    case JOBQ_FIELD_LIST_END:
    case JOBQ_FIELD_MAP_END:
        record->depth--;
        return;
    }
    add_camel_case(parent, field->name, &value);
}

const jobq_field_visitor *php_jobq_record_begin(php_jobq_record *record)
{
    array_init(&record->array);
    record->arrays[0] = Z_ARRVAL(record->array);
    record->depth = 0;
    record->visitor = (jobq_field_visitor){add_field, record};
    return &record->visitor;
}

void php_jobq_record_to_object(php_jobq_record *record, zend_class_entry *ce, zval *out)
{
    zend_string *name;
    zval *value;
    object_init_ex(out, ce);
    ZEND_HASH_FOREACH_STR_KEY_VAL (Z_ARRVAL(record->array), name, value) {
        /* A newer library may have fields that the class does not declare. */
        const zend_property_info *property = zend_hash_find_ptr(&ce->properties_info, name);
        if (property) {
            ZVAL_COPY(OBJ_PROP(Z_OBJ_P(out), property->offset), value);
        }
    }
    ZEND_HASH_FOREACH_END();
    zval_ptr_dtor(&record->array);
}

void php_jobq_counters(zval *out, php_jobq_counter get, const void *source)
{
    array_init(out);
    for (size_t i = 0;; i++) {
        const char *name = NULL;
        zval value;
        ZVAL_LONG(&value, (zend_long)get(source, i, &name));
        if (!name) {
            return;
        }
        add_camel_case(Z_ARRVAL_P(out), name, &value);
    }
}

void php_jobq_context(zval *out, bool (*get)(const void *source, size_t i, php_jobq_pair *pair),
                      const void *source)
{
    php_jobq_pair pair;
    ZVAL_EMPTY_ARRAY(out);
    for (size_t i = 0; get(source, i, &pair); i++) {
        if (i == 0) {
            array_init(out);
        }
        add_assoc_stringl_ex(out, pair.key, pair.key_n, pair.value, pair.value_n);
    }
}
