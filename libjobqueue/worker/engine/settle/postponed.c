/* SPDX-License-Identifier: MIT
 *
 * Postpones settlements. Suppose that a job has failed in child 2 and is to be retried in 30 s.
 * That report normally stays in the child's slot until it is stored. Meanwhile, child 2 cannot
 * reuse the memory or be replaced. A lock may last long, so the report is moved:
 *
 *   what                      where to                                  if the dispatcher crashes
 *   the error and result      `inflight`, the job's entry on the heap   they are lost
 *   "failed, retry in 30 s"   inflight->delivery, in shared memory      the next one stores it
 */
#include "worker/engine/settle/postponed.h"

#include "util/alloc.h"
#include "worker/engine/jobs/job_table.h"

enum {
    RESEND_MIN_MS = 2, /* most locks last only until another process has committed */
    RESEND_MAX_MS = 500,
    LOG_LOCK_AFTER_MS = 1000
};

/* Makes *bytes point to a heap copy in *own, unless it does already. Returns false if memory ran
 * out. */
static bool copy_unless_owned(jobq_slice *bytes, char **own)
{
    if (bytes->n == 0 || bytes->p == *own)
        return true;
    jobq__free(*own);
    *own = jobq__memdup(bytes->p, bytes->n);
    if (*own != NULL)
        bytes->p = *own;
    return *own != NULL;
}

/* Saves what the next dispatcher would need to settle the job. */
static void save_outcome_in_delivery(const jobq__inflight *inflight)
{
    jobq__delivery *delivery = inflight->delivery;

    /* A crash would lose a revision, so such a job is saved as STOPPED: a new dispatcher requeues
     * it as after a shutdown, and the attempt is repeated. */
    delivery->postponed.outcome =
        jobq__inflight_revision(inflight).n > 0 ? JOBQ_OUTCOME_STOPPED : inflight->outcome;
    delivery->postponed.delay_ms = inflight->delay_ms;
    delivery->postponed.ran_us = inflight->ran_us;
    delivery->postponed.has_done_statement = inflight->has_done_statement;
    atomic_store(&delivery->state, JOBQ__DELIVERY_POSTPONED);
}

void jobq__postponed_move_result(jobq__engine *engine, jobq__inflight *inflight)
{
    if (!copy_unless_owned(&inflight->job_error, &inflight->own_job_error) ||
        !copy_unless_owned(&inflight->result_data, &inflight->own_result))
        return;
    save_outcome_in_delivery(inflight);

    if (inflight->result_in_overflow)
        jobq__jobs_release_result_buffer(engine, inflight);
    engine->children[inflight->delivery->slot].unsettled--;
    inflight->result_in_overflow = inflight->counted_in_child = false;
}

/* A job may be added repeatedly. */
void jobq__postponed_add(jobq__engine *engine, jobq__inflight *inflight)
{
    if (!inflight->postponed)
        engine->jobs->postponed_count++;
    inflight->postponed = true;
    if (inflight->counted_in_child)
        jobq__postponed_move_result(engine, inflight);
}

bool jobq__settlement_is_due(const jobq__engine *engine, const jobq__inflight *inflight)
{
    return !inflight->postponed || engine->now_ms >= engine->input.deadlines.resend_at_ms;
}

void jobq__postponed_back_off(jobq__engine *engine)
{
    int64_t *delay_ms = &engine->postponed->resend_delay_ms;

    *delay_ms = *delay_ms ? 2 * *delay_ms : RESEND_MIN_MS;
    if (*delay_ms > RESEND_MAX_MS)
        *delay_ms = RESEND_MAX_MS;
    engine->input.deadlines.resend_at_ms = engine->now_ms + *delay_ms;
}

void jobq__postponed_schedule_resend(jobq__engine *engine, bool resent)
{
    if (engine->jobs->postponed_count == 0) {
        engine->postponed->resend_delay_ms = 0;
        engine->input.deadlines.resend_at_ms = 0;
    } else if (resent) {
        jobq__postponed_back_off(engine);
    }
}

void jobq__postponed_add_locked(jobq__engine *engine, jobq__inflight *inflight)
{
    jobq__postponed_add(engine, inflight);
    if (engine->now_ms - inflight->ended_mono_ms >= LOG_LOCK_AFTER_MS &&
        jobq__engine_should_log(engine, "locked", jobq__slice("", 0)))
        jobq__logger_info(engine->logger,
                          "Job %s is locked by another transaction; its outcome will be stored "
                          "when that ends",
                          inflight->delivery->id);
}
