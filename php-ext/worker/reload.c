/* SPDX-License-Identifier: MIT
 *
 * Reports included files to `work --reload`, which watches them for changes.
 */
#include "php_jobqueue.h"

#include <jobqueue/sys/console.h>

/* Reports the files that were included since the last call. PHP only appends to its list of files,
 * so a count identifies them. */
void php_jobq_reload_report(void)
{
    if (EXPECTED(!jobq_console_reloads())) {
        return;
    }
    uint32_t count = 0;
    zend_string *path;
    ZEND_HASH_FOREACH_STR_KEY(&EG(included_files), path)
    {
        if (path && count++ >= JQG(files_reported)) {
            jobq_console_loaded(ZSTR_VAL(path), ZSTR_LEN(path));
        }
    }
    ZEND_HASH_FOREACH_END();
    JQG(files_reported) = count;
}

/* Reports the file of the pending exception. A file that failed to compile is not among the
 * included files, but must be watched too. */
void php_jobq_reload_report_exception(void)
{
    zval rv;
    if (!jobq_console_reloads() || !EG(exception)) {
        return;
    }
    zval *file = php_jobq_exception_property(EG(exception), ZEND_STR_FILE, &rv);
    if (Z_TYPE_P(file) == IS_STRING) {
        jobq_console_loaded(Z_STRVAL_P(file), Z_STRLEN_P(file));
    }
}
