/* SPDX-License-Identifier: MIT
 *
 * Finds the application's database connections. Their objects are recorded when they are created,
 * so the cost of a search does not depend on the number of other objects. Only the object's handle
 * is recorded, which does not keep the connection open.
 */
#include "database.h"

#include <jobqueue/sys/array.h>

static struct connection_class {
    const char *name; /* in lower case */
    bool (*view)(zend_object *object, php_jobq_database *out);
    zend_class_entry *ce; /* NULL if the extension is not loaded */
    zend_object *(*create)(zend_class_entry *ce);
} classes[] = {
    {.name = "pdo", .view = php_jobq_database_from_pdo},
    {.name = "mysqli", .view = php_jobq_database_from_mysqli},
    {.name = "pgsql\\connection", .view = php_jobq_database_from_pgsql},
    {.name = "sqlite3", .view = php_jobq_database_from_sqlite3},
};

static const struct connection_class *class_of(const zend_class_entry *ce)
{
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(classes); i++) {
        if (classes[i].ce && instanceof_function(ce, classes[i].ce)) {
            return &classes[i];
        }
    }
    return NULL;
}

/* ---- recording ------------------------------------------------------------------------------- */

static void record(const zend_object *object)
{
    zend_hash_index_add_empty_element(&JQG(database_handles), object->handle);
}

static zend_object *create_and_record(zend_class_entry *ce)
{
    zend_object *object = class_of(ce)->create(ce);
    record(object);
    return object;
}

/* mysqli_connect() and mysqli_init() do not use the class's create_object handler. */
static zif_handler original_mysqli_connect, original_mysqli_init;

static ZEND_NAMED_FUNCTION(mysqli_connect_wrapper)
{
    original_mysqli_connect(INTERNAL_FUNCTION_PARAM_PASSTHRU);
    if (Z_TYPE_P(return_value) == IS_OBJECT) {
        record(Z_OBJ_P(return_value));
    }
}

static ZEND_NAMED_FUNCTION(mysqli_init_wrapper)
{
    original_mysqli_init(INTERNAL_FUNCTION_PARAM_PASSTHRU);
    if (Z_TYPE_P(return_value) == IS_OBJECT) {
        record(Z_OBJ_P(return_value));
    }
}

/* Subclasses that are declared later inherit the handler. */
void php_jobq_databases_startup(void)
{
    zend_class_entry *ce;
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(classes); i++) {
        ce = zend_hash_str_find_ptr(CG(class_table), classes[i].name, strlen(classes[i].name));
        classes[i].ce = ce && ce->type == ZEND_INTERNAL_CLASS ? ce : NULL;
        classes[i].create = ce ? ce->create_object : NULL;
    }
    ZEND_HASH_FOREACH_PTR(CG(class_table), ce)
    {
        const struct connection_class *base = ce->type == ZEND_INTERNAL_CLASS ? class_of(ce) : NULL;
        if (base && ce->create_object == base->create) {
            ce->create_object = create_and_record;
        }
    }
    ZEND_HASH_FOREACH_END();
    php_jobq_wrap_function("mysqli_connect", mysqli_connect_wrapper, &original_mysqli_connect);
    php_jobq_wrap_function("mysqli_init", mysqli_init_wrapper, &original_mysqli_init);
    php_jobq_database_startup();
}

void php_jobq_databases_shutdown(void)
{
    zend_class_entry *ce;
    ZEND_HASH_FOREACH_PTR(CG(class_table), ce)
    {
        if (ce->type == ZEND_INTERNAL_CLASS && ce->create_object == create_and_record) {
            ce->create_object = class_of(ce)->create;
        }
    }
    ZEND_HASH_FOREACH_END();
    php_jobq_unwrap_function("mysqli_connect", mysqli_connect_wrapper, original_mysqli_connect);
    php_jobq_unwrap_function("mysqli_init", mysqli_init_wrapper, original_mysqli_init);
}

/* ---- searching ------------------------------------------------------------------------------- */

bool php_jobq_database_is_supported(const zend_object *object)
{
    return class_of(object->ce) != NULL;
}

bool php_jobq_database_from_object(zend_object *object, php_jobq_database *out)
{
    const struct connection_class *base = class_of(object->ce);
    return base && base->view(object, out);
}

/* Returns NULL if the object was destroyed. Its handle may now belong to any other object. */
static zend_object *recorded_object(zend_ulong handle)
{
    zend_object *object =
        handle < EG(objects_store).top ? EG(objects_store).object_buckets[handle] : NULL;
    return object && IS_OBJ_VALID(object) && !(OBJ_FLAGS(object) & IS_OBJ_FREE_CALLED) &&
                   php_jobq_database_is_supported(object)
               ? object
               : NULL;
}

void php_jobq_database_each(void (*visit)(const php_jobq_database *db, void *argument),
                            void *argument)
{
    php_jobq_database db;
    zend_ulong handle;
    const zend_resource *entry;
    ZEND_HASH_FOREACH_NUM_KEY(&JQG(database_handles), handle)
    {
        zend_object *object = recorded_object(handle);
        if (!object) {
            zend_hash_index_del(&JQG(database_handles), handle);
        } else if (php_jobq_database_from_object(object, &db)) {
            visit(&db, argument);
        }
    }
    ZEND_HASH_FOREACH_END();
    ZEND_HASH_FOREACH_PTR(&EG(persistent_list), entry)
    {
        if (php_jobq_database_from_persistent(entry, &db)) {
            visit(&db, argument);
        }
    }
    ZEND_HASH_FOREACH_END();
}
