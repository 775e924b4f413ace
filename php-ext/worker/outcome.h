/* SPDX-License-Identifier: MIT
 *
 * Reports to the library how user code has ended, and keeps its decision in the attempt.
 */
#ifndef PHP_JOBQ_WORKER_OUTCOME_H
#define PHP_JOBQ_WORKER_OUTCOME_H

#include "php_jobqueue.h"

/* Returns the Job object. It is NULL before its creation, and for a failure hook. */
static inline php_jobq_job *php_jobq_job_object(php_jobq_attempt *attempt)
{
    return Z_TYPE(attempt->object) == IS_OBJECT ? php_jobq_job_from(Z_OBJ(attempt->object)) : NULL;
}

void php_jobq_handle_exception(php_jobq_attempt *attempt);
void php_jobq_handle_exit(php_jobq_attempt *attempt);
void php_jobq_retire_after_exit(php_jobq_attempt *attempt, const char *reason);
/* Reports a rollback on the named connection, which fails a job that was DONE. Frees the name. */
void php_jobq_handle_rollback(php_jobq_attempt *attempt, zend_string *connection);

static inline void php_jobq_attempt_roll_back(php_jobq_attempt *attempt)
{
    zend_string *connection =
        php_jobq_transactions_roll_back(attempt->worker, /* after_job */ true);
    if (connection) {
        php_jobq_handle_rollback(attempt, connection);
    }
}

#endif
