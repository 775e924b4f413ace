/* SPDX-License-Identifier: MIT
 *
 * Converts the C library's SQL statements to PHP values, so that the application can execute them
 * in its own transaction.
 */
#ifndef PHP_JOBQ_INTERNAL_STATEMENT_H
#define PHP_JOBQ_INTERNAL_STATEMENT_H

#include "internal/base.h"

/* Constants of the class PDO, on whose headers the extension does not depend. */
enum {
    PDO_FETCH_NUM = 3,
    PDO_ATTR_AUTOCOMMIT = 0,
    PDO_ATTR_DRIVER_NAME = 16,
    PDO_PGSQL_ATTR_DISABLE_PREPARES = 1000
};
enum { PDO_ERROR_INFO_CODE = 1, PDO_ERROR_INFO_MESSAGE = 2 }; /* positions in PDO::errorInfo() */

/* Creates the array [SQL text, parameters], for the application's own connection to execute. */
void php_jobq_statement_make(zval *out, const jobq_statement *statement);
/* Converts one of those parameters to a PHP value. */
void php_jobq_param_make(zval *out, const jobq_param *param);
/* Converts the `placeholders` argument to JOBQ_PLACEHOLDER_*. */
zend_result php_jobq_placeholders(zend_string *style, int *out);

#endif
