/* SPDX-License-Identifier: MIT
 *
 * A call of an administrative PHP method, such as $queue->pause('mail'), in the form that
 * jobq_operation_run() takes.
 */
#ifndef PHP_JOBQ_CLASSES_ADMIN_CALL_H
#define PHP_JOBQ_CLASSES_ADMIN_CALL_H

#include "php_jobqueue.h"

typedef struct {
    const jobq_operation *operation;
    jobq_queue *queue;
    jobq_argument arguments[JOBQ_MAX_ARGUMENTS];

    /* The call owns these, and `arguments` may point to them: */
    php_jobq_names ids;
    jobq_conf *options; /* a limit's options */
} php_jobq_admin_call;

zend_result php_jobq_admin_call_read(php_jobq_admin_call *call, zend_execute_data *execute_data);

/* This is also necessary if reading the call has failed. */
void php_jobq_admin_call_free(php_jobq_admin_call *call);

#endif
