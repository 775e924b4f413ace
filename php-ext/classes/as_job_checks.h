/* SPDX-License-Identifier: MIT
 *
 * Checks that a job's argument or result can be stored without loss.
 */
#ifndef PHP_JOBQ_CLASSES_AS_JOB_CHECKS_H
#define PHP_JOBQ_CLASSES_AS_JOB_CHECKS_H

#include "php_jobqueue.h"

static inline zend_result php_jobq_check_depth(const php_jobq_path *location)
{
    if (location->depth < JOBQ_MAX_DEPTH) {
        return SUCCESS;
    }
    return php_jobq_reject_value(
        location, "cannot serialize a recursive structure or more than 64 levels of nesting");
}

zend_result php_jobq_check_properties(const zend_object *object, const php_jobq_path *location);

zend_result php_jobq_check_classes_survive(zval *value, bool is_declared,
                                           const php_jobq_path *location, bool maps_as_objects);

#endif
