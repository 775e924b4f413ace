/* SPDX-License-Identifier: MIT
 *
 * The class Event.
 */
#include "php_jobqueue.h"

#include "arginfo/event_arginfo.h"

static zend_class_entry *event_ce;

/* Property indexes, in the order of the stub. */
enum { P_NAME, P_JOB, P_QUEUE, P_CONNECTION, P_DATA };

void php_jobq_event_make(zval *out, const char *name, zval *job, const char *queue, size_t queue_n,
                         const php_jobq_queue *connection, zval *data)
{
    object_init_ex(out, event_ce);
    zval *properties = Z_OBJ_P(out)->properties_table;
    ZVAL_STRING(&properties[P_NAME], name);
    ZVAL_COPY(&properties[P_JOB], job && !Z_ISUNDEF_P(job) ? job : &EG(uninitialized_zval));
    ZVAL_NULL(&properties[P_QUEUE]);
    if (queue) {
        ZVAL_STRINGL(&properties[P_QUEUE], queue, queue_n);
    }
    ZVAL_STRING(&properties[P_CONNECTION], jobq_queue_connection(connection->queue));
    ZVAL_EMPTY_ARRAY(&properties[P_DATA]);
    if (data) {
        ZVAL_COPY(&properties[P_DATA], data);
    }
}

void php_jobq_register_event(void)
{
    event_ce = register_class_JobQueue_Event();
}
