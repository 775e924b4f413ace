/* SPDX-License-Identifier: MIT
 *
 * The headers of PHP and of the library, and small helpers for PHP values and objects.
 */
#ifndef PHP_JOBQ_INTERNAL_BASE_H
#define PHP_JOBQ_INTERNAL_BASE_H

#include <php.h>

#include <ext/spl/spl_exceptions.h>
#include <zend_attributes.h>
#include <zend_exceptions.h>
#include <zend_interfaces.h>

#include <jobqueue/jobqueue.h>
#include <jobqueue/sys/admin.h>
#include <jobqueue/sys/persistent.h>
#include <jobqueue/sys/worker.h>

/* Returns the C struct in which a PHP object is embedded as `std`. */
#define PHP_JOBQ_FROM(type, object) ((type *)((char *)(object)-offsetof(type, std)))

/* Sets up PHP's table of object callbacks (unrelated to job handlers) for a class that has a C
 * struct and cannot be cloned. `offset` is that of `std` in the struct. */
static inline void php_jobq_handlers_init(zend_object_handlers *handlers, int offset,
                                          zend_object_free_obj_t free_obj,
                                          zend_object_get_gc_t get_gc)
{
    *handlers = std_object_handlers;
    handlers->offset = offset;
    handlers->free_obj = free_obj;
    handlers->get_gc = get_gc;
    handlers->clone_obj = NULL;
}

/* Creates an object of such a class. */
static inline zend_object *php_jobq_object_new(zend_class_entry *ce,
                                               const zend_object_handlers *handlers)
{
    char *memory = zend_object_alloc((size_t)handlers->offset + sizeof(zend_object), ce);
    zend_object *object = (zend_object *)(memory + handlers->offset);
    zend_object_std_init(object, ce);
    object_properties_init(object, ce);
    object->handlers = handlers;
    return object;
}

static inline bool php_jobq_is_instance(const zval *value, const zend_class_entry *ce)
{
    return Z_TYPE_P(value) == IS_OBJECT && instanceof_function(Z_OBJCE_P(value), ce);
}

/* Returns whether the pending exception is one that PHP code could catch. PHP also uses internal
 * exceptions to unwind the stack, for example for exit(), and those must be left alone. */
static inline bool php_jobq_is_catchable(void)
{
    return instanceof_function(EG(exception)->ce, zend_ce_throwable);
}

/* Replaces *slot by a copy of `value`. The old value's destructor sees the new one. */
static inline void php_jobq_assign(zval *slot, zval *value)
{
    zval previous = *slot;
    ZVAL_COPY(slot, value);
    zval_ptr_dtor(&previous);
}

/* Releases the value in *slot, which becomes undefined. */
static inline void php_jobq_unset(zval *slot)
{
    php_jobq_assign(slot, &(zval){0});
}

/* Appends a copy of `value` to *list, which may be undefined or null at first. */
static inline void php_jobq_append(zval *list, zval *value)
{
    if (Z_TYPE_P(list) != IS_ARRAY) {
        array_init(list);
    }
    Z_TRY_ADDREF_P(value);
    add_next_index_zval(list, value);
}

/* Adds null to an array under `key`, or under `index` if `key` is NULL, and returns the element. */
static inline zval *php_jobq_add_null(zval *array, zend_string *key, zend_ulong index)
{
    return key ? zend_hash_lookup(Z_ARRVAL_P(array), key)
               : zend_hash_index_lookup(Z_ARRVAL_P(array), index);
}

/* Returns the named arguments collected by a variadic parameter, or NULL. */
static inline HashTable *php_jobq_named_arguments(zend_execute_data *execute_data)
{
    return EX_CALL_INFO() & ZEND_CALL_HAS_EXTRA_NAMED_PARAMS ? EX(extra_named_params) : NULL;
}

#endif
