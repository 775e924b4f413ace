/* SPDX-License-Identifier: MIT
 *
 * Converts identifier objects, such as an OrderId or a Uuid, to text for display.
 */
#ifndef PHP_JOBQ_CLASSES_ID_OBJECT_H
#define PHP_JOBQ_CLASSES_ID_OBJECT_H

#include "php_jobqueue.h"

bool php_jobq_is_id_object(zend_object *object);

zend_string *php_jobq_id_object_text(zval *id);

#endif
