/* SPDX-License-Identifier: MIT */
#include "worker/engine/jobs/inflight.h"

#include "core/retry/revision.h"
#include "util/alloc.h"

/* ---- doubly linked lists --------------------------------------------------------------------- */

void jobq__inflight_list_insert_before(jobq__inflight_list *list, jobq__inflight *next,
                                       jobq__inflight *inflight)
{
    inflight->next = next;
    inflight->prev = next ? next->prev : list->last;
    if (inflight->prev)
        inflight->prev->next = inflight;
    else
        list->first = inflight;
    if (next)
        next->prev = inflight;
    else
        list->last = inflight;
    list->count++;
}

void jobq__inflight_list_append(jobq__inflight_list *list, jobq__inflight *inflight)
{
    jobq__inflight_list_insert_before(list, /* next */ NULL, inflight);
}

void jobq__inflight_list_prepend(jobq__inflight_list *list, jobq__inflight *inflight)
{
    jobq__inflight_list_insert_before(list, list->first, inflight);
}

void jobq__inflight_list_remove(jobq__inflight_list *list, jobq__inflight *inflight)
{
    if (inflight->prev)
        inflight->prev->next = inflight->next;
    else
        list->first = inflight->next;
    if (inflight->next)
        inflight->next->prev = inflight->prev;
    else
        list->last = inflight->prev;
    inflight->next = inflight->prev = NULL;
    list->count--;
}

/* ---- the outcome of a job -------------------------------------------------------------------- */

void jobq__inflight_set_error(jobq__inflight *inflight, const jobq__job_error *job_error)
{
    jobq__buf buf = {0};

    jobq__job_error_write(&buf, job_error);
    jobq__free(inflight->own_job_error);
    inflight->own_job_error = buf.p;
    inflight->job_error = jobq__slice(buf.p, buf.p ? buf.n : 0);
}

void jobq__inflight_set_error_message(jobq__inflight *inflight, const char *message)
{
    const jobq__job_error job_error = {.message = jobq__slice_text(message)};

    jobq__inflight_set_error(inflight, &job_error);
}

void jobq__inflight_set_result(jobq__inflight *inflight, jobq_slice encoded)
{
    jobq__free(inflight->own_result);
    inflight->own_result = encoded.n ? jobq__memdup(encoded.p, encoded.n) : NULL;
    inflight->result_data = jobq__slice(inflight->own_result, inflight->own_result ? encoded.n : 0);
}

jobq_slice jobq__inflight_revision(const jobq__inflight *inflight)
{
    return jobq__outcome_takes_revision(inflight->outcome) ? inflight->result_data
                                                           : jobq__slice(NULL, 0);
}

void jobq__inflight_set_step_detail(jobq__inflight *inflight, jobq_slice text)
{
    const char *copy = text.n ? jobq__memdup(text.p, text.n) : NULL;

    jobq__free((void *)inflight->step_detail.p);
    inflight->step_detail = jobq__slice(copy, copy ? text.n : 0);
}

void jobq__inflight_set_log(jobq__inflight *inflight, jobq__job_log log)
{
    const char *copy = log.text.n ? jobq__memdup(log.text.p, log.text.n) : NULL;

    jobq__free((void *)inflight->log.text.p);
    inflight->log = (jobq__job_log){{copy, copy ? log.text.n : 0}, log.dropped};
}

jobq__job_error jobq__inflight_error(const jobq__inflight *inflight, jobq__arena *arena)
{
    jobq__job_error job_error = {0};

    if (inflight->job_error.n > 0)
        jobq__job_error_read(inflight->job_error, arena, &job_error);
    return job_error;
}

bool jobq__inflight_lacks_handler(const jobq__inflight *inflight)
{
    return inflight->outcome == JOBQ_OUTCOME_UNKNOWN_NAME ||
           inflight->outcome == JOBQ_OUTCOME_UNSUPPORTED_VERSION;
}
