/* SPDX-License-Identifier: MIT
 *
 * Reads the arguments of PHP methods that are lists: of strings, of queue names, or any iterable.
 */
#include "php_jobqueue.h"

#include <ext/spl/spl_iterators.h>
#include <ext/standard/php_string.h>

zend_result php_jobq_strings_read(php_jobq_names *names, HashTable *list, const char *argument)
{
    zval *item;
    *names = (php_jobq_names){.names = ecalloc(zend_hash_num_elements(list) + 1, sizeof(char *))};
    array_init(&names->list);
    ZEND_HASH_FOREACH_VAL (list, item) {
        ZVAL_DEREF(item);
        if (Z_TYPE_P(item) != IS_STRING || strlen(Z_STRVAL_P(item)) != Z_STRLEN_P(item)) {
            php_jobq_throw_type(
                "%s: expected a list of strings without NUL bytes, got an element of type %s",
                argument, zend_zval_type_name(item));
            php_jobq_names_free(names);
            return FAILURE;
        }
        names->names[names->count++] = Z_STRVAL_P(item);
        php_jobq_append(&names->list, item);
    }
    ZEND_HASH_FOREACH_END();
    return SUCCESS;
}

zend_result php_jobq_queue_names_read(php_jobq_names *names, HashTable *list,
                                      zend_string *comma_list)
{
    zval parts, *part;
    if (!comma_list) {
        return php_jobq_strings_read(names, list, "queues");
    }

    array_init(&parts);
    php_explode(ZSTR_CHAR(','), comma_list, &parts, ZEND_LONG_MAX);
    ZEND_HASH_FOREACH_VAL (Z_ARRVAL(parts), part) {
        zend_string *trimmed = php_trim(Z_STR_P(part), " ", 1, /* both ends */ 3);
        zval_ptr_dtor(part);
        ZVAL_STR(part, trimmed);
    }
    ZEND_HASH_FOREACH_END();
    const zend_result result = php_jobq_strings_read(names, Z_ARRVAL(parts), "queues");
    zval_ptr_dtor(&parts);
    return result;
}

void php_jobq_names_free(php_jobq_names *names)
{
    if (names->names) {
        efree(names->names);
    }
    zval_ptr_dtor(&names->list);
    memset(names, 0, sizeof(*names));
}

typedef struct {
    php_jobq_visitor visit;
    void *state;
} traversal;

static int visit_current(zend_object_iterator *iterator, void *argument)
{
    const traversal *visitor = argument;
    zval key, *item = iterator->funcs->get_current_data(iterator);
    ZVAL_LONG(&key, (zend_long)iterator->index);
    if (!EG(exception) && item && iterator->funcs->get_current_key) {
        iterator->funcs->get_current_key(iterator, &key);
    }
    if (!EG(exception) && item) {
        ZVAL_DEREF(item);
        visitor->visit(visitor->state, &key, item);
    }
    zval_ptr_dtor(&key);
    return EG(exception) ? ZEND_HASH_APPLY_STOP : ZEND_HASH_APPLY_KEEP;
}

void php_jobq_each(zval *iterable, php_jobq_visitor visit, void *state)
{
    zend_string *name;
    zend_ulong index;
    zval key, *item;
    if (Z_TYPE_P(iterable) == IS_OBJECT) {
        spl_iterator_apply(iterable, visit_current, &(traversal){visit, state});
        return;
    }

    ZEND_HASH_FOREACH_KEY_VAL (Z_ARRVAL_P(iterable), index, name, item) {
        ZVAL_LONG(&key, (zend_long)index);
        if (name) {
            ZVAL_STR(&key, name);
        }
        ZVAL_DEREF(item);
        visit(state, &key, item);
        if (EG(exception)) {
            return;
        }
    }
    ZEND_HASH_FOREACH_END();
}
