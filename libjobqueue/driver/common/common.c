/* SPDX-License-Identifier: MIT */
#include "driver/common/common.h"

#include <errno.h>
#include <stdarg.h>
#include <string.h>

#include "util/error.h"
#include "util/str.h"

enum { FIRST_INTERVAL_MS = 10, QUOTED_ID_MAX = 128, FINDING_TEXT_MAX = 1000 };

int jobq__error_job_not_found(jobq_slice id)
{
    return jobq__error_set_subject(JOBQ_ENOTFOUND, id.p, id.n, "no job has the id \"%.*s\"",
                                   (int)(id.n < QUOTED_ID_MAX ? id.n : QUOTED_ID_MAX),
                                   (const char *)id.p);
}

int jobq__error_invalid_cursor(void)
{
    return jobq__error_set(JOBQ_EINVAL,
                           "after: invalid cursor (use the cursor of a listed job, not its id)");
}

int jobq__error_lease_expired(const char *driver, jobq_slice worker)
{
    return jobq__error_set_driver(JOBQ_ELEASE, 0, driver, 0,
                                  "%s: the lease of worker %.*s has expired", driver, (int)worker.n,
                                  (const char *)worker.p);
}

int jobq__error_wait_failed(const char *driver)
{
    if (errno == EINTR)
        return jobq__error_set_driver(JOBQ_EINTR, JOBQ__RETRYABLE, driver, EINTR,
                                      "%s: the wait was interrupted", driver);
    return jobq__error_set_driver(JOBQ_EIO, 0, driver, errno, "%s: cannot wait: %s", driver,
                                  strerror(errno));
}

int64_t jobq__poll_backoff(int64_t *interval_ms, int64_t max_ms)
{
    const int64_t limit_ms = jobq__max(max_ms, FIRST_INTERVAL_MS);
    const int64_t current_ms = jobq__min(jobq__max(*interval_ms, FIRST_INTERVAL_MS), limit_ms);

    *interval_ms = jobq__min(current_ms * 3 / 2, limit_ms);
    return current_ms;
}

int jobq__add_finding(jobq_diagnose_params *report, int severity, const char *check,
                      const char *advice, const char *fmt, ...)
{
    jobq_finding_record *finding = jobq_batch_alloc(report->out, sizeof(*finding));
    char text[FINDING_TEXT_MAX + 1];
    va_list args;

    if (!finding)
        return jobq__error_nomem();

    va_start(args, fmt);
    jobq__vformat(text, sizeof(text), fmt, args);
    va_end(args);
    finding->severity = severity;
    finding->check = check;
    finding->text = jobq_batch_copy(report->out, text, strlen(text) + 1).p;
    finding->advice = advice;
    if (!finding->text)
        return jobq__error_nomem();
    if (report->last)
        report->last->next = finding;
    else
        report->findings = finding;
    report->last = finding;
    return 0;
}
