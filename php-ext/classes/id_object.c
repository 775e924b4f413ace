/* SPDX-License-Identifier: MIT
 *
 * Recognizes identifier objects among a job's properties.
 */
#include "php_jobqueue.h"

#include "classes/id_object.h"

enum { MAX_ID_DEPTH = 2 }; /* an OrderId may wrap a Uuid */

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

bool php_jobq_is_id_object(zend_object *object)
{
    return is_id_object(object, /* depth */ 1);
}

/* Returns a new string, or NULL if __toString() throws. The exception is discarded, so that the job
 * is still pushed. Only exit(), JobTimeout and JobStop propagate, because they are meant for the
 * calling code. */
zend_string *php_jobq_id_object_text(zval *id)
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
