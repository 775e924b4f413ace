/* SPDX-License-Identifier: MIT
 *
 * The struct behind the class JobQueue\Queue, and how a method finds the one to act on.
 */
#ifndef PHP_JOBQ_INTERNAL_QUEUE_H
#define PHP_JOBQ_INTERNAL_QUEUE_H

#include "internal/module.h"

typedef struct php_jobq_queue {
    jobq_queue *queue;
    struct php_jobq_queue *next;  /* in the list JQG(queues) */
    struct php_jobq_queue **link; /* the pointer in that list that points to this object */
    jobq_message *message;        /* the job that is being pushed; reused by every push */
    zval listeners;               /* event name -> list of callables, or undefined */
    zval deletion_listener;       /* a closure, or undefined */

    /* Only in a view. */
    zval parent;                     /* the Queue on which using() was called */
    zval connection, in_transaction; /* the arguments of using() */
    bool is_executing;               /* the connection is running a statement of this view */

    /* Only in the parent of views, to recognize when using() gets the same connection again. */
    zval last_connection;          /* a WeakReference */
    uint64_t last_connection_id;   /* incremented whenever the connection is a different one */
    uint64_t source_connection_id; /* that of QueueInternals::setSourceConnection(), or 0 */
    zend_object std;
} php_jobq_queue;

#define php_jobq_queue_from(object) PHP_JOBQ_FROM(php_jobq_queue, object)

/* Returns the C struct on which a method of the Queue `object` acts. This is normally the object's
 * own. A view yields its parent, and during a test every Queue yields JQG(test_queue). Throws and
 * returns NULL if the constructor was not called. */
php_jobq_queue *php_jobq_queue_get(zval *object);
/* Like php_jobq_queue_get(), but does not replace a view by its parent. */
php_jobq_queue *php_jobq_queue_get_for_push(zval *object);
/* Returns the parent of a view, and otherwise `queue`. */
static inline php_jobq_queue *php_jobq_queue_root(php_jobq_queue *queue)
{
    return Z_ISUNDEF(queue->parent) ? queue : php_jobq_queue_from(Z_OBJ(queue->parent));
}

/* Closes the connection of every Queue, so that no child inherits one. They reopen on next use. */
void php_jobq_queues_disconnect(void);

/* ---- queues in an application's tests -------------------------------------------------------- */

/* A test redirects every Queue to its own, JQG(test_queue), so that no job reaches the real
 * store. */

/* Returns whether QueueInternals::replaceAll() has put another queue in the place of this one. */
static inline bool php_jobq_queue_is_replaced(php_jobq_queue *queue)
{
    return Z_TYPE(JQG(test_queue)) == IS_OBJECT &&
           Z_OBJ(JQG(test_queue)) != &php_jobq_queue_root(queue)->std;
}
/* Implements QueueInternals::replaceAll(). Any argument may be NULL. */
void php_jobq_queues_replace(zval *queue, zval *run_jobs, zval *transactions);
/* Returns whether the push method of `object` must call php_jobq_view_push_in_test instead. */
static inline bool php_jobq_is_view_in_test(zval *object)
{
    return Z_TYPE(JQG(test_transactions)) == IS_OBJECT &&
           !Z_ISUNDEF(php_jobq_queue_from(Z_OBJ_P(object))->parent);
}
/* Forwards the running push method to JQG(test_transactions), because a test's store is in memory
 * and cannot join the transaction of the view's connection. */
void php_jobq_view_push_in_test(INTERNAL_FUNCTION_PARAMETERS);

#endif
