/* SPDX-License-Identifier: MIT
 *
 * Converts identifier objects, such as an OrderId or a Uuid, to text for display.
 */
#ifndef PHP_JOBQ_CLASSES_ID_OBJECT_H
#define PHP_JOBQ_CLASSES_ID_OBJECT_H

#include "php_jobqueue.h"

/* Returns whether the object is a simple identifier, whose __toString() is safe to call. */
bool php_jobq_is_id_object(zend_object *object);

/* Returns the result of __toString(), which the caller releases, or NULL if that has thrown. */
zend_string *php_jobq_id_object_text(zval *id);

#endif
