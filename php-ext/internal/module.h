/* SPDX-License-Identifier: MIT
 *
 * The extension's global state: its variables, and the environment variables that it reads.
 */
#ifndef PHP_JOBQ_INTERNAL_MODULE_H
#define PHP_JOBQ_INTERNAL_MODULE_H

#include "internal/base.h"

extern zend_module_entry jobqueue_module_entry;
#define phpext_jobqueue_ptr &jobqueue_module_entry

#if defined(ZTS) && defined(COMPILE_DL_JOBQUEUE)
ZEND_TSRMLS_CACHE_EXTERN()
#endif

typedef struct php_jobq_attempt php_jobq_attempt;

/* There is one set per thread. */
ZEND_BEGIN_MODULE_GLOBALS(jobqueue)
php_jobq_attempt *attempt;          /* the running attempt, or NULL */
jobq_reader *reader;                /* shared, because decoding is never re-entered */
struct php_jobq_queue *queues;      /* the list of all Queue objects */
jobq_connection_cache *connections; /* persistent connections; outlives the request */
bool worker_running;                /* only one worker may run per process */
bool dsn_is_from_command;           /* "work CONNECTION" has set $JOBQUEUE_DSN */
zval as_jobs;                       /* cache: class name -> its AsJob object */

/* These three are set only in an application's tests, by QueueInternals::replaceAll(). */
zval test_queue;        /* the Queue that replaces all others */
zval run_test_jobs;     /* the closure that runs the jobs of test_queue */
zval test_transactions; /* the object that imitates database transactions for test_queue */

zend_string *secret_keys; /* the argument of Secret::useKeys() */
uint32_t files_reported;  /* included files already reported to `work --reload` */
ZEND_END_MODULE_GLOBALS(jobqueue)
ZEND_EXTERN_MODULE_GLOBALS(jobqueue)
#define JQG(v) ZEND_MODULE_GLOBALS_ACCESSOR(jobqueue, v)

/* Makes the library read variables such as $JOBQUEUE_DSN through the function below. */
void php_jobq_environment_register(void);
/* Like getenv(), but also searches $_SERVER and $_ENV, to which loaders of .env files write.
 * The result is borrowed, or NULL if the variable is not set. */
char *php_jobq_environment_get(const char *name);

#endif
