/* SPDX-License-Identifier: MIT
 *
 * The class JobInfo.
 */
#include "php_jobqueue.h"

zend_class_entry *php_jobq_ce_job_info;

void php_jobq_job_info_make(zval *out, const jobq_info *info, bool with_payload)
{
    const char *omitted = "the payload is omitted because it may have crashed an earlier attempt";
    jobq_document *document = jobq_info_document(info, with_payload ? NULL : omitted);
    if (!document) {
        zend_error_noreturn(E_ERROR, "jobqueue: out of memory");
    }
    php_jobq_document_read(out, document);
}
