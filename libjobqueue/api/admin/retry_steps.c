/* SPDX-License-Identifier: MIT
 *
 * A plain retry normally runs the failed step again. But consider this handler:
 *
 *     step("reserve");
 *     try { step("charge"); } catch (error) { step("release"); throw error; }
 *
 * Once "release" has run, the failure of "charge" is "handled", and later runs only replay it. The
 * job would die again, so this file refuses the retry. The operator can instead discard the stored
 * steps from a given one on (--step=reserve), or all of them (--fresh).
 *
 * The store does not say which step a job died of. This file infers that by comparing the job's
 * last error with its failed steps:
 *
 *     step      state     error_where    failed_in_fence
 *     reserve   done
 *     charge    failed    Pay.php:40     0
 *     release   done
 *
 * failed_in_fence is the number of the run in which the step failed, or 0 once the failure is
 * handled. This job's retry is thus refused if its last error is also from Pay.php:40.
 */
#include "api/admin/retry_steps.h"

#include <string.h>

#include "core/job/job_error.h"
#include "core/job/retry.h"
#include "util/error.h"

static bool is_failure_unhandled(const jobq__step_record *step)
{
    return step->failed_in_fence != 0;
}

/* Whether the job can have died of a step's stored failure. That takes two runs: one in which the
 * step fails for the last time, and one that replays the failure to the handler. Between them, the
 * job must have been suspended or manually retried. */
static bool may_have_failed_step(const jobq_record *job)
{
    /* Both numbers count how often a worker took the job, but a manual retry resets only
     * `deliveries`. */
    const bool was_retried = job->fence > job->counters.deliveries;

    return job->has_attachments && job->state == JOBQ_DEAD &&
           job->reason != JOBQ__REASON_CANCELLED && (job->counters.suspensions > 0 || was_retried);
}

/* Whether the job's last error came from this failed step. If the step ran a function, the source
 * locations of the two exceptions are compared. Otherwise the step waited for child jobs or for a
 * signal, and PHP and Python report its failure with a known exception class. */
static bool is_error_of(const jobq__job_error *error, const jobq__step_record *step)
{
    if (step->kind == JOBQ_STEP_KIND_FUNCTION)
        return jobq__slice_equal(error->where, jobq__slice_text(step->error_where));
    return error->class_name.p &&
           strstr(error->class_name.p,
                  step->kind == JOBQ_STEP_KIND_CALL ? "ChildFailed" : "SignalTimedOut");
}

/* Returns the name of the step whose failure the handler caught, but which then ended the job with
 * `error`. Returns NULL if there is none, or if a retry would run some failed step again. */
static const char *find_handled_failure(const jobq_kv *attachments, size_t count,
                                        const jobq__job_error *error)
{
    const char *name = NULL;
    jobq__stored_step step;

    for (size_t i = 0; i < count; i++) {
        if (!jobq__stored_step_read(attachments[i], JOBQ__KEY_STEP, &step) ||
            !jobq__step_has_failed(&step.record))
            continue;
        if (is_failure_unhandled(&step.record)) /* a retry runs this step again */
            return NULL;
        if (is_error_of(error, &step.record))
            name = step.name;
    }
    return name;
}

int jobq__steps_check_retry(const jobq_record *job, const jobq__undos *undos)
{
    const jobq_kv *attachments = undos->items; /* all of them, including the steps */
    jobq__arena arena = {0};
    jobq__job_error error;
    const char *name = NULL;
    int rc = 0;

    /* A job that has been undone begins again when it is retried, so it replays no failure. */
    if (may_have_failed_step(job) && undos->done == 0 &&
        jobq__job_error_read(job->error, &arena, &error))
        name = find_handled_failure(attachments, undos->item_count, &error);
    if (name)
        rc = jobq__error_set(
            JOBQ_EINVAL,
            "cannot retry job \"%.*s\": other steps ran after step \"%s\" failed and may have "
            "undone earlier ones, so the job would only fail again; choose the step from which "
            "to continue in the dashboard or with `jobqueue retry ID --step=NAME`, or start "
            "again with --fresh",
            (int)job->id.n, (const char *)job->id.p, name);
    jobq__arena_free(&arena);
    return rc;
}
