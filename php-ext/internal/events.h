/* SPDX-License-Identifier: MIT
 *
 * Registers and calls the listeners of Worker::on() and Queue::on().
 */
#ifndef PHP_JOBQ_INTERNAL_EVENTS_H
#define PHP_JOBQ_INTERNAL_EVENTS_H

#include "internal/callback.h"
#include "internal/queue.h"

/* Adds a listener, and fails on an unknown event. `producer` is true for a Queue's events. */
zend_result php_jobq_listen(zval *listeners, zend_string *name, zval *callable, bool producer);
/* Returns the list of callables for the event `name`, or NULL. */
static inline zval *php_jobq_listeners(zval *listeners, const char *name)
{
    return Z_TYPE_P(listeners) == IS_ARRAY
               ? zend_hash_str_find(Z_ARRVAL_P(listeners), name, strlen(name))
               : NULL;
}
/* Calls an event's listeners in order, and rolls back the transactions that each has left open.
 * `job`, `queue` and `data` may be NULL. Releases `data`. Does not return after a fatal error. If a
 * listener throws, the effect depends on the event:
 *
 *     job.processing          returns THREW with the exception pending
 *     looping, child.started  calls php_jobq_back_off(), clears the exception and returns THREW
 *     any other               logs the exception and calls the next listener */
php_jobq_call_status php_jobq_fire(php_jobq_worker *worker, const char *name, zval *job,
                                   const char *queue, size_t queue_n, zval *data);
/* Makes this process take no jobs for a while, because something that all jobs need has failed with
 * `exception`. Returns true only for the first failure of an outage, so that it is reported
 * once. */
bool php_jobq_back_off(php_jobq_worker *worker, zend_object *exception);
/* Calls the listeners of job.pushed, and logs their exceptions. Releases `data`. */
void php_jobq_fire_producer(php_jobq_queue *producer, const char *queue, zval *data);

#endif
