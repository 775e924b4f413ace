/* SPDX-License-Identifier: MIT
 *
 * Converts the outcomes of child jobs to PHP values, or to the exception ChildFailed.
 */
#include "php_jobqueue.h"

#include "steps/steps.h"

static const php_jobq_declared no_type;

static void throw_child_failed(const char *name, const jobq_step *child, zval *results,
                               zval *errors)
{
    zend_class_entry *ce = php_jobq_ce_child_failed;
    php_jobq_throw_coded(ce, "child_failed", "step \"%s\": child job %s failed (%s): %s", name,
                         child->child_id, child->error_class, child->error_message);
    zend_update_property_string(ce, EG(exception), ZEND_STRL("id"), child->child_id);
    zend_update_property_string(ce, EG(exception), ZEND_STRL("reason"), child->error_class);
    zend_update_property(ce, EG(exception), ZEND_STRL("results"), results);
    zend_update_property(ce, EG(exception), ZEND_STRL("errors"), errors);
}

/* Returns the class of a child job's object, or NULL if the job is given by name. */
static zend_class_entry *job_class_of(zval *item)
{
    ZVAL_DEREF(item);
    item = Z_TYPE_P(item) == IS_ARRAY ? zend_hash_index_find_deref(Z_ARRVAL_P(item), 0) : item;
    return item && Z_TYPE_P(item) == IS_OBJECT ? Z_OBJCE_P(item) : NULL;
}

/* Adds the result of each child job to `results` under its key in `items`, and throws ChildFailed
 * if any has failed. `children` has the outcomes in the order of `items`. */
void php_jobq_child_results(const php_jobq_job *job, const char *name, HashTable *items,
                            const jobq_step *children, zval *results)
{
    const jobq_step *child = children;
    const jobq_step *first_failed = NULL;
    zend_string *key;
    zend_ulong index;
    zval errors;
    array_init(&errors);
    ZEND_HASH_FOREACH_KEY_VAL (items, index, key, zval * item) {
        const php_jobq_declared type = php_jobq_result_type(job_class_of(item));
        if (child->state == JOBQ_STEP_DONE) {
            php_jobq_step_decode_result(job, name, &type, child->value,
                                        php_jobq_add_null(results, key, index));
        } else {
            first_failed = first_failed ? first_failed : child;
            ZVAL_STRING(php_jobq_add_null(&errors, key, index), child->error_message);
        }
        if (EG(exception)) {
            break;
        }
        child++;
    }
    ZEND_HASH_FOREACH_END();
    if (first_failed && !EG(exception)) {
        throw_child_failed(name, first_failed, results, &errors);
    }
    zval_ptr_dtor(&errors);
}

/* The same for the call's `undo` function, which must run even if children have failed. Failed
 * children are left out, and a missing result is null whatever its declared type. */
void php_jobq_child_results_for_undo(const php_jobq_job *job, const char *name, HashTable *items,
                                     const jobq_step *children, zval *results)
{
    const jobq_step *child = children;
    zend_string *key;
    zend_ulong index;
    ZEND_HASH_FOREACH_KEY_VAL (items, index, key, zval * item) {
        const php_jobq_declared type = php_jobq_result_type(job_class_of(item));
        if (child->state == JOBQ_STEP_DONE) {
            php_jobq_step_decode_result(job, name, child->value.body ? &type : &no_type,
                                        child->value, php_jobq_add_null(results, key, index));
        }
        if (EG(exception)) {
            break;
        }
        child++;
    }
    ZEND_HASH_FOREACH_END();
}
