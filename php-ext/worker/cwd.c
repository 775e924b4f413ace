/* SPDX-License-Identifier: MIT
 *
 * Restores the working directory after a job, so that a handler's chdir() does not affect the next
 * job. A wrapper around chdir() saves the directory, so other jobs have no overhead.
 */
#include "php_jobqueue.h"

#include <Zend/zend_virtual_cwd.h>

static zif_handler original_chdir;

static ZEND_NAMED_FUNCTION(chdir_wrapper)
{
    php_jobq_attempt *a = JQG(attempt);
    char path[MAXPATHLEN];
    if (a && !a->saved_cwd && VCWD_GETCWD(path, sizeof(path))) {
        a->saved_cwd = estrdup(path);
    }
    original_chdir(INTERNAL_FUNCTION_PARAM_PASSTHRU);
}

void php_jobq_cwd_startup(void)
{
    php_jobq_wrap_function("chdir", chdir_wrapper, &original_chdir);
}

void php_jobq_cwd_shutdown(void)
{
    php_jobq_unwrap_function("chdir", chdir_wrapper, original_chdir);
}

void php_jobq_cwd_restore(php_jobq_attempt *a)
{
    if (!a->saved_cwd) {
        return;
    }
    if (VCWD_CHDIR(a->saved_cwd) != 0) {
        php_jobq_report("jobqueue: cannot restore the working directory \"%s\" after job %s",
                        a->saved_cwd, jobq_job_id(a->job));
    }
    efree(a->saved_cwd);
    a->saved_cwd = NULL;
}
