/* SPDX-License-Identifier: MIT
 *
 * The owner of a job from jobq_queue_reserve. The public jobq_job_* functions reach this file
 * through `reservation_ops`, near its end.
 */
#include "api/client/reservation.h"

#include <jobqueue/sys/worker.h>

#include "api/client/settle.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/os/fork.h"

static jobq__reservation *reservation_of(const jobq_job *job)
{
    return (jobq__reservation *)(void *)job;
}

/* ---- keeping the lease ----------------------------------------------------------------------- */

int jobq__reservation_renew(jobq_queue *queue, const char *worker, int64_t lease_ms,
                            const jobq_lease_token *running_job)
{
    jobq_renewal renewal = {.worker = jobq__slice_text(worker),
                            .lease_ms = lease_ms,
                            .running = running_job,
                            .running_count = running_job != NULL};

    return jobq__count_if_failed(queue, jobq__store_renew(queue->store, &renewal));
}

static bool is_reservation_lost(const jobq_job *job)
{
    return reservation_of(job)->lease_lost ||
           jobq__heartbeat_lost_lease(reservation_of(job)->heartbeat);
}

/* Renews the lease. Returns 0, JOBQ_ELEASE if it was lost, or a store error.
 *
 * If the expired worker record was deleted, the renewal creates a new one that does not own the
 * job. The reservation is marked as lost, so that later calls fail instead of renewing that
 * record. */
static int extend_reservation(jobq_job *job)
{
    jobq__reservation *res = reservation_of(job);
    int64_t now = jobq__clock_mono_ms();
    int rc;

    if (is_reservation_lost(job))
        return jobq__reservation_error(job, JOBQ_ELEASE);
    rc = jobq__reservation_renew(res->queue, res->worker_id, res->lease_ms, &job->token);
    if (rc == 0)
        res->until_mono_ms = now + res->lease_ms;
    if (rc != JOBQ_ELEASE)
        return rc;
    res->lease_lost = true;
    return jobq__reservation_error(job, JOBQ_ELEASE);
}

static int keep_reservation_alive(jobq_job *job)
{
    jobq__reservation *res = reservation_of(job);
    int rc = 0;

    if (res->heartbeat)
        return 0;
    /* The thread's first renewal is a third of the lease away, which could be too late. */
    if (res->until_mono_ms - jobq__clock_mono_ms() < res->lease_ms * 2 / 3)
        rc = extend_reservation(job);
    return rc < 0 ? rc
                  : jobq__heartbeat_start(res->queue, jobq__slice_text(res->worker_id), job->token,
                                          res->lease_ms, &res->heartbeat);
}

/* ---- cancellation and cleanup ---------------------------------------------------------------- */

enum { CANCEL_POLL_MS = 800 };

/* Checks for a cancel request or a lost lease, at a limited rate. Store errors are ignored. */
static void poll_cancellation(jobq__reservation *res)
{
    const int64_t now = jobq__clock_mono_ms();
    const bool is_delivered = res->worker_id[0] != '\0';
    jobq_batch *batch = &res->queue->batch;
    const jobq_record *record;
    int rc;

    if (res->lease_lost || res->cancel_request)
        return; /* the answer is known already */
    if (!is_delivered || now - res->polled_mono_ms < CANCEL_POLL_MS)
        return;

    res->polled_mono_ms = now;
    jobq__batch_reset(batch);
    rc = jobq__store_list_reserved(res->queue->store, jobq__slice_text(res->worker_id), batch);
    if (jobq__count_if_failed(res->queue, rc) < 0)
        return;

    /* If the job is no longer among the worker's reserved jobs, its lease was lost. */
    for (record = batch->first; record; record = record->next)
        if (jobq__token_equal(record->token, res->job.token))
            break;
    res->lease_lost = !record;
    res->cancel_request = record ? record->cancel : JOBQ_CANCEL_NONE;
}

static bool is_reservation_cancelled(const jobq_job *job)
{
    poll_cancellation(reservation_of(job));
    return reservation_of(job)->lease_lost || reservation_of(job)->cancel_request;
}

static void free_reservation(jobq_job *job)
{
    jobq__reservation *res = reservation_of(job);

    jobq__heartbeat_stop(res->heartbeat);
    jobq__job_release_memory(job);
    jobq__buf_free(&res->error);
    jobq__buf_free(&res->scratch);
    jobq__buf_free(&res->result);
    jobq__free(res);
}

/* ---- progress and store access --------------------------------------------------------------- */

/* Unlike other settlements, JOBQ_OP_PROGRESS leaves the job reserved. */
static int store_progress(jobq_job *job)
{
    jobq__reservation *res = reservation_of(job);
    const jobq__disposition disposition = {.op = JOBQ_OP_PROGRESS, .counters = job->counters};
    jobq_settlement settlement;
    int rc;

    if (res->lease_lost)
        return jobq__reservation_error(job, JOBQ_ELEASE);
    jobq__job_encode_result(job, /* with_result */ false, &res->result);
    if (!res->result.n)
        return jobq__error_nomem();
    jobq__job_settlement(job, &disposition, &settlement);
    settlement.stored_result = jobq__slice(res->result.p, res->result.n);
    rc = jobq__reservation_send(res, res->worker_id, &settlement);
    if (rc == 0) { /* the store has answered, but may have refused */
        res->lease_lost = settlement.result == JOBQ_ELEASE;
        rc = jobq__reservation_error(job, settlement.result);
    }
    return jobq__count_if_failed(res->queue, rc);
}

static int acquire_store(jobq_job *job, jobq__job_store_access *access)
{
    jobq__reservation *res = reservation_of(job);

    if (res->lease_lost)
        return jobq__reservation_error(job, JOBQ_ELEASE);
    access->store = res->queue->store;
    access->lease_ms = res->lease_ms;
    access->worker = jobq__slice_text(res->worker_id);
    return 0;
}

/* The library does not learn whether the done statement commits, hence may_be_done. */
static void release_store(jobq_job *job, jobq__job_store_access *access, bool for_done)
{
    jobq__reservation *res = reservation_of(job);

    jobq__count_if_failed(res->queue, access->result);
    if (access->result == JOBQ_ELEASE)
        res->lease_lost = true;
    if (for_done && access->result == 0)
        res->may_be_done = true;
}

/* ---- entry points ---------------------------------------------------------------------------- */

static const jobq__job_ops reservation_ops = {
    .settle = jobq__reservation_settle,
    .extend = extend_reservation,
    .keep_alive = keep_reservation_alive,
    .is_lost = is_reservation_lost,
    .is_cancelled = is_reservation_cancelled,
    .free = free_reservation,
    .progress = store_progress,
    .acquire_store = acquire_store,
    .release_store = release_store,
};

void jobq_job_fatal(jobq_job *job, const char *text, size_t n)
{
    if (!job || job->ops != &reservation_ops ||
        reservation_of(job)->fork_generation != jobq__fork_generation())
        return;
    jobq_job_set_error(job, NULL, 0, text, n, NULL, 0, NULL, 0);
    jobq_job_settle(job, JOBQ_OUTCOME_CRASHED, reservation_of(job)->lease_ms);
}

jobq__reservation *jobq__reservation_new(jobq_queue *queue, int64_t lease_ms)
{
    jobq__reservation *res = jobq__zalloc(sizeof(*res));

    if (!res) {
        jobq__error_nomem();
        return NULL;
    }
    res->queue = queue;
    res->lease_ms = lease_ms;
    res->fork_generation = jobq__fork_generation();
    res->job.ops = &reservation_ops;
    res->job.max_result = queue->conf->s.max_payload;
    return res;
}
