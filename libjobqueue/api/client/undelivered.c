/* SPDX-License-Identifier: MIT */
#include "api/client/undelivered.h"

#include <jobqueue/sys/worker.h>
#include <string.h>

#include "api/admin/prune.h"
#include "api/client/reservation.h"
#include "api/client/spare_worker.h"
#include "orchestration/coordinator/blocking.h"

static int send_settlement(jobq__reservation *res, jobq_settlement *settlement)
{
    const int rc = jobq__count_if_failed(
        res->queue, jobq__reservation_send(res, res->queue->spare_worker.id, settlement));

    if (rc < 0)
        jobq__spare_worker_abandon(res->queue);
    return rc < 0 ? rc : 0;
}

int jobq__undelivered_settle(jobq__reservation *res, const jobq__disposition *decided,
                             jobq_outcome outcome)
{
    jobq_settlement settlement;
    jobq__disposition disposition = *decided;
    int rc =
        jobq__reservation_review_undos(res, res->queue->spare_worker.id, &outcome, &disposition);

    if (rc < 0) {
        jobq__spare_worker_abandon(res->queue);
        return rc;
    }
    jobq__reservation_settlement(res, res->queue->spare_worker.id, outcome, &disposition,
                                 &settlement);
    rc = send_settlement(res, &settlement);
    if (rc == 0 && settlement.result == 0 && disposition.op == JOBQ_OP_DEAD) {
        res->queue->counters[JOBQ__COUNT_DEAD]++;
        jobq__prune_expired_hooks(res->queue, res->job.queue, res->job.delivered_at_ms);
    }
    return rc;
}

int jobq__undelivered_requeue(jobq__reservation *res)
{
    const jobq__disposition requeue = {.op = JOBQ_OP_REQUEUE, .counters = res->job.counters};

    return jobq__undelivered_settle(res, &requeue, JOBQ_OUTCOME_UNSTARTED);
}

int jobq__undelivered_reject(jobq__reservation *res, jobq__start_rejection *rejection)
{
    jobq_job *job = &res->job;

    if (rejection->error)
        jobq_job_set_error(job, NULL, 0, rejection->error, strlen(rejection->error), NULL, 0, NULL,
                           0);
    if (rejection->result_error)
        jobq_job_set_result_error(job, rejection->result_error, strlen(rejection->result_error));
    if (!rejection->decided)
        jobq__reservation_decide(res, rejection->outcome, /* no delay given */ -1,
                                 &rejection->disposition);
    return jobq__undelivered_settle(res, &rejection->disposition, rejection->outcome);
}

/* Suppose that a limit is set on a queue that already has 10000 ready jobs. None of them has been
 * admitted (`admission` is 0), and blocking one per fetch would be slow. After meeting such a job,
 * this function therefore blocks the ones behind it in batches. */
int jobq__undelivered_block(jobq__reservation *res, const jobq__disposition *disposition)
{
    jobq_queue *queue = res->queue;
    int rc = jobq__undelivered_settle(res, disposition, JOBQ_OUTCOME_UNSTARTED);
    bool has_more = rc == 0 && !res->admission;

    while (has_more) {
        rc = jobq__spare_worker_ensure(queue, res->lease_ms);
        if (rc == 0)
            rc = jobq__block_ready_jobs(queue->store, jobq__slice_text(queue->spare_worker.id),
                                        res->lease_ms, res->job.queue, &queue->metrics);
        has_more = rc > 0;
    }
    if (rc < 0 && queue->spare_worker.id[0]) /* unless the record has been given up already */
        jobq__spare_worker_abandon(queue);
    return rc;
}

int jobq__undelivered_prepare_start(jobq__reservation *res, uint8_t op)
{
    const jobq_job *job = &res->job;
    const jobq__disposition disposition = {.op = op, .counters = job->counters};
    jobq_settlement settlement;
    int rc;

    jobq__job_settlement(job, &disposition, &settlement);
    rc = send_settlement(res, &settlement);
    if (rc == 0 && settlement.result < 0 && settlement.result != JOBQ_ELEASE) {
        rc = jobq__reservation_error(job, settlement.result);
        jobq__spare_worker_abandon(res->queue);
    }
    return rc < 0 ? rc : settlement.result == 0;
}
