/* SPDX-License-Identifier: MIT
 *
 * Implements jobq_queue_reserve, which gives one job to a caller that runs its own loop, such as
 * Laravel's queue:work. There may be no jobqueue worker, so a call also does a worker's other
 * duties (start reading at reserve_job):
 *
 * 1. If maintenance is due, it makes delayed jobs ready and recovers the jobs of dead workers.
 * 2. It fetches a job from the queues that are not paused.
 * 3. If the store asks for it, it runs the "coordinator", the code that applies concurrency and
 *    rate limits, fires schedules, and advances flows (chains, batches and graphs of jobs).
 * 4. If the job must not start, it gives the job back and fetches another. For example, a job that
 *    is subject to a limit is "blocked" until the coordinator "admits" it.
 * 5. It marks the job as running, so that an expired lease counts as a crash.
 *
 * In the store, a lease belongs to a worker and covers all its jobs. Here each job needs a lease of
 * its own, so each reservation is registered as a separate worker. The handle (`jobq_queue`, which
 * serves any number of named queues) keeps one spare worker record for that purpose. Jobs are
 * fetched in its name, and step 5 hands it over to the reservation.
 */
#include <jobqueue/sys/worker.h>
#include <string.h>

#include "api/admin/prune.h"
#include "api/client/reservation.h"
#include "core/pauses.h"
#include "driver/lane.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/demand.h"
#include "orchestration/coordinator/on_reserve.h"
#include "orchestration/flows/start_check.h"
#include "orchestration/steps/progress.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fd.h"
#include "util/fork.h"

enum {
    LEASE_MIN_MS = 100,
    LEASE_MAX_MS = 86400000,
    MAINTAIN_LIMIT = 1000, /* the batch size of one maintenance call */
    MAINTAIN_EVERY_MS = 1000,
    MAX_CONTACT_GAP_MS = 2000, /* a longer gap between calls may have hidden an outage */
    QUEUES_MAX = 100000,
    MAX_REFETCHES = 16 /* how often in a row the coordinator may ask for another fetch */
};

/* The state of one call of jobq_queue_reserve. */
typedef struct {
    jobq_queue *queue;
    jobq__reservation *res;   /* receives the fetched job */
    const jobq_slice *queues; /* the requested queues */
    size_t count;
    jobq_slice *unpaused; /* the requested queues that are not paused */
    size_t unpaused_count;
    int64_t lease_ms;
    bool maintained; /* maintenance has run in this call */

    /* The store's status, as the latest fetch has reported it: */
    int64_t now_ms;          /* the store's clock */
    int64_t next_due_ms;     /* when maintenance next has work, or 0 */
    int64_t control_version; /* a number in the store that changes with every pause or resume */
} reserve_context;

/* The reasons that one fetch has found for not delivering its job. */
typedef struct {
    bool maintenance_overdue; /* maintenance is late, and has not run in this call */
    bool fetch_again;   /* the coordinator may have added a job that goes before the fetched one */
    uint8_t flow_check; /* JOBQ__FLOW_CHECK_*: whether the job's flow lets it start */
    bool must_block;    /* the job has to wait for the coordinator to admit it */
    jobq__disposition block_disposition; /* what to store if must_block is set */
} fetch_findings;

/* Ensures that the handle has a spare worker record with at least half of its lease left. */
static int ensure_spare_worker(jobq_queue *queue, int64_t lease_ms)
{
    jobq__spare_worker *spare = &queue->spare_worker;
    int64_t generation = jobq__fork_generation(), now = jobq__clock_mono_ms();
    int rc;

    /* An empty id means that there is no record. One from before a fork belongs to the parent. */
    if (!spare->id[0] || spare->fork_generation != generation) {
        jobq__id_new_worker(spare->id);
        spare->fork_generation = generation;
    } else if (spare->lease_ms == lease_ms && spare->until_mono_ms - now > lease_ms / 2) {
        return 0;
    }

    rc = jobq__reservation_renew(queue, spare->id, lease_ms, NULL);
    if (rc < 0 && rc != JOBQ_ELEASE) { /* an expired spare record is simply recreated */
        spare->id[0] = '\0';
        return rc;
    }
    spare->lease_ms = lease_ms;
    spare->until_mono_ms = now + lease_ms;
    return 0;
}

/* ---- lost replies ---------------------------------------------------------------------------- */

/* Call after an error that may have left a job reserved under the spare worker record, although the
 * caller never received it. The handle stops using that record, and the next jobq_queue_reserve
 * requeues its jobs (requeue_in_doubt). */
static void mark_worker_in_doubt(jobq_queue *queue)
{
    memcpy(queue->in_doubt_worker, queue->spare_worker.id, sizeof(queue->in_doubt_worker));
    queue->spare_worker.id[0] = '\0';
}

/* Requeues the jobs of the record that mark_worker_in_doubt has set aside, if any, and deletes the
 * record. An "exchange" is the store call that fetches jobs, "settles" reserved ones (stores what
 * becomes of them), or does both. */
static int requeue_in_doubt(jobq_queue *queue, int64_t lease_ms)
{
    jobq_exchange exchange = {.worker = jobq__slice_text(queue->in_doubt_worker),
                              .lease_ms = lease_ms};
    int rc;

    if (!queue->in_doubt_worker[0])
        return 0;
    jobq__batch_reset(&queue->batch);
    rc = jobq__store_list_reserved(queue->store, exchange.worker, &queue->batch);
    if (rc == 0 && queue->batch.first) {
        exchange.settle =
            jobq_batch_alloc(&queue->batch, queue->batch.count * sizeof(*exchange.settle));
        if (!exchange.settle)
            return jobq__error_nomem();
    }

    for (const jobq_record *record = queue->batch.first; rc == 0 && record; record = record->next)
        exchange.settle[exchange.settle_count++] = jobq__settlement_requeue(record);
    if (rc == 0 && exchange.settle_count)
        rc = jobq__store_exchange(queue->store, &exchange);
    if (rc < 0)
        return jobq__count_if_failed(queue, rc);

    queue->counters[JOBQ__COUNT_REQUEUED] += (int64_t)exchange.settle_count;
    /* An error is ignored, because the record expires anyway. */
    jobq__store_deregister(queue->store, exchange.worker);
    queue->in_doubt_worker[0] = '\0';
    return 0;
}

/* ---- maintenance ----------------------------------------------------------------------------- */

/* Sets *allowed to whether the jobs of workers with an expired lease may be rescued (requeued).
 *
 * A lease also expires while the store is down. So this process must first see the store working
 * for a grace period, in which a healthy worker renews its lease (core/rescue.h). This function
 * sleeps through that period. Otherwise a short-lived caller, such as `queue:work --once`, would
 * exit each time before the period ends, and the jobs would never be rescued. */
static int await_rescue(reserve_context *ctx, int64_t *store_now_ms, bool *allowed)
{
    jobq_queue *queue = ctx->queue;
    jobq__rescue_decision decision;
    int64_t max_gap_ms = MAX_CONTACT_GAP_MS; /* a longer gap restarts the grace period */

    for (;;) {
        int rc = jobq__store_now(queue->store, store_now_ms);

        if (rc == 0) {
            jobq__rescue_record_contact(&queue->rescue, max_gap_ms);
            rc = jobq__rescue_check(&queue->rescue, queue->store, *store_now_ms, ctx->queues,
                                    ctx->count, &decision);
        }
        if (rc != 0)
            return jobq__count_if_failed(queue, rc);
        *allowed = decision.allowed;
        if (decision.wait_ms == 0)
            return 0;
        if (decision.wait_ms > decision.own_lease_left_ms / 2)
            return 0; /* waiting would risk the lease of a job that this process holds */

        /* Tests that the store accepts writes. On a read-only store the expired worker cannot renew
         * its lease, so its jobs must not be rescued. */
        rc = ensure_spare_worker(queue, ctx->lease_ms);
        if (rc < 0)
            return rc;
        if (jobq__fd_wait(/* only sleep */ -1, JOBQ__RESCUE_POLL_MS) < 0)
            return 0;           /* interrupted by a signal */
        max_gap_ms = INT64_MAX; /* from now on, this loop would notice an outage */
    }
}

/* Makes due jobs ready, requeues the jobs of dead workers, and sets the time of the next run. */
static int run_maintenance(reserve_context *ctx)
{
    jobq_queue *queue = ctx->queue;
    int64_t now, store_now, wait = MAINTAIN_EVERY_MS;
    jobq__crash_entry crash_entry = {0}; /* the history entry for jobs whose worker has died */
    jobq_maintenance params = {.limit = MAINTAIN_LIMIT,
                               .stalls_per_crash = JOBQ__STALLS_PER_CRASH,
                               .crash_entry_head =
                                   jobq__slice(crash_entry.head, sizeof(crash_entry.head))};
    int rc = await_rescue(ctx, &store_now, &params.allow_rescue);

    if (rc < 0)
        return rc;
    now = jobq__clock_mono_ms();
    jobq__crash_entry_init(&crash_entry, store_now);
    params.crash_entry_tail = jobq__slice(crash_entry.tail, crash_entry.tail_n);
    rc = jobq__count_if_failed(queue, jobq__store_maintain(queue->store, &params));
    if (rc < 0)
        return rc;
    if (params.next_due_ms && params.next_due_ms - params.now_ms < wait)
        wait = params.next_due_ms > params.now_ms ? params.next_due_ms - params.now_ms : 0;
    queue->maintain_at_mono_ms = params.more ? now : now + wait;
    return 0;
}

/* ---- fetching -------------------------------------------------------------------------------- */

/* Whether a limit or a pause makes the fetched job wait for the coordinator. */
static bool must_block(const jobq_exchange *fetch, const jobq_record *record)
{
    bool result = false;

    for (size_t i = 0; i < fetch->queue_count; i++)
        if (jobq__slice_equal(record->queue, fetch->queues[i]))
            result = jobq__job_must_block(record, fetch->status[i].flags);
    return result;
}

/* Checks the fetched job, if any, against limits and pauses, and runs the coordinator if the fetch
 * has reported work for it. Returns 0 or an error code. */
static int apply_limits_and_coordinate(jobq_queue *queue, const jobq_exchange *fetch,
                                       fetch_findings *findings)
{
    const jobq_record *record = fetch->out->first;
    /* A pause or limit may apply to only some jobs, such as those named SendMail. This notes in the
     * record whether one applies, for must_block. */
    int rc = jobq__mark_held_jobs(queue->store, fetch);

    rc = rc < 0 ? rc : jobq__coordinate_after_fetch(queue, fetch);
    findings->fetch_again = rc > 0;
    findings->must_block = record && must_block(fetch, record);
    if (rc < 0 && record)
        mark_worker_in_doubt(queue);
    return rc < 0 ? rc : 0;
}

/* Copies the fetched job into the reservation. Returns 0 or an error code. */
static int fill_reservation(jobq__reservation *res, jobq_record *record, int64_t now_ms)
{
    const jobq_queue *queue = res->queue;
    jobq__policy *policy = &res->job.policy;
    int rc;

    res->admission = record->admission;
    /* The coordinator must learn of the job's end if it counts against a limit or is in a flow. */
    res->is_coordinated = record->group.p || record->journaled;
    res->cancel_request = record->cancel;
    res->waited_ms = jobq__metrics_wait_ms(record, now_ms);

    rc = jobq__job_fill(&res->job, record, NULL, NULL, now_ms);
    res->group = jobq__lane_group(record->group); /* without the coordinator's internal suffix */
    if (res->group.p)
        res->group = jobq__arena_slice(&res->job.arena, res->group.p, res->group.n);

    policy->max_crashes = queue->conf->s.max_crashes;
    policy->keep_done_ms = queue->conf->s.keep_done_ms;
    policy->keep_dead_ms = queue->conf->s.keep_dead_ms;
    policy->keeps_log = queue->conf->s.job_log;
    jobq__policy_apply_retention(policy, record);
    return rc;
}

/* Reads what else the store knows about the fetched job, and fills the reservation. Returns 0 or an
 * error code. */
static int receive_job(reserve_context *ctx, fetch_findings *findings)
{
    jobq_queue *queue = ctx->queue;
    jobq_record *record;

    /* Find out whether the job's flow, if any, was cancelled. If the flow cannot be read, the job
     * is postponed, and the call does not fail. */
    if (jobq__count_if_failed(queue, jobq__members_check_flows(queue->store, &queue->batch)) < 0)
        jobq__error_clear();
    record = queue->batch.first;
    findings->flow_check = record->flow_check;

    /* The metrics count a push at the job's first delivery. `fence` numbers the deliveries. */
    if (record->fence == 1)
        jobq__metrics_count_push(&queue->metrics, record->queue, record->enqueued_at_ms,
                                 ctx->now_ms);

    /* A job gets its tries back when its handler completes a durable step. If that run then
     * crashed, the fetched counters do not show the reset yet. */
    jobq__steps_correct_counters(queue->store, record, &record->counters);
    findings->block_disposition = jobq__block_disposition(record);
    return fill_reservation(ctx->res, record, ctx->now_ms);
}

/* Fetches one job into the reservation. Returns 1, 0 if none is ready, or an error code. */
static int fetch_job(reserve_context *ctx, fetch_findings *findings)
{
    jobq_queue *queue = ctx->queue;
    jobq_exchange exchange = {.worker = jobq__slice_text(queue->spare_worker.id),
                              .lease_ms = ctx->lease_ms,
                              .queues = ctx->unpaused,
                              .queue_count = ctx->unpaused_count,
                              .want = 1,
                              .want_rescued = 1, /* it may be the job of a dead worker */
                              .want_bytes = 1,   /* the first job is returned whatever its size */
                              .out = &queue->batch};
    int rc;

    jobq__batch_reset(&queue->batch);
    exchange.status =
        jobq_batch_alloc(&queue->batch, ctx->unpaused_count * sizeof(*exchange.status));
    if (!exchange.status)
        return jobq__error_nomem();

    rc = jobq__count_if_failed(queue, jobq__store_exchange(queue->store, &exchange));
    if (rc == 0) {
        /* A push from an application's transaction may be waiting to replace the fetched job. If
         * so, this applies the push and fetches again. */
        rc = jobq__deferred_refetch(queue->store, &exchange);
        if (rc < 0)
            mark_worker_in_doubt(queue);
    }
    ctx->next_due_ms = exchange.next_due_ms;
    ctx->now_ms = exchange.now_ms;
    ctx->control_version = exchange.control_version;
    findings->maintenance_overdue = !ctx->maintained && jobq__exchange_is_overdue(&exchange);
    if (rc < 0) {
        if (jobq__queue_error_is_ambiguous(rc))
            mark_worker_in_doubt(queue);
        return rc;
    }

    rc = apply_limits_and_coordinate(queue, &exchange, findings);
    if (rc < 0 || !queue->batch.first)
        return rc;
    rc = receive_job(ctx, findings);
    if (rc < 0)
        mark_worker_in_doubt(queue);
    return rc < 0 ? rc : 1;
}

/* ---- starting or rejecting the fetched job --------------------------------------------------- */

/* A rejected job is settled here, without reaching the caller. Its "disposition" is the decision,
 * such as to requeue it or to mark it dead, and a "settlement" is the store request for that. */

/* Transfers the spare worker record to the reservation and marks the job as running. Returns 1 or
 * an error code. */
static int mark_running(reserve_context *ctx)
{
    jobq__reservation *res = ctx->res;
    int64_t now = jobq__clock_mono_ms();
    int rc;

    memcpy(res->worker_id, ctx->queue->spare_worker.id, sizeof(res->worker_id));
    ctx->queue->spare_worker.id[0] = '\0'; /* the handle has no spare record now */
    rc = jobq__reservation_renew(ctx->queue, res->worker_id, res->lease_ms, &res->job.token);
    res->until_mono_ms = now + res->lease_ms;
    if (rc == JOBQ_ELEASE)
        return jobq__reservation_error(&res->job, rc);
    return rc < 0 ? rc : 1;
}

/* Returns true if the job may be delivered. If not, for example because it is cancelled, expired or
 * undecodable, this sets the job's error, and *rejection says how to settle it. */
static bool run_start_checks(jobq__reservation *res, jobq__start_rejection *rejection)
{
    jobq_job *job = &res->job;
    int decode_error = job->header_error;

    if (!decode_error &&
        jobq_payload_check(job->header.format, job->body.p, job->body.n) == JOBQ_EPAYLOAD)
        decode_error = JOBQ_EPAYLOAD;
    if (jobq__start_check(&job->policy, &job->counters, jobq__job_store_now(job),
                          res->cancel_request, decode_error, rejection))
        return true;
    if (rejection->error)
        jobq_job_set_error(job, NULL, 0, rejection->error, strlen(rejection->error), NULL, 0, NULL,
                           0);
    if (rejection->result_error)
        jobq_job_set_result_error(job, rejection->result_error, strlen(rejection->result_error));
    if (!rejection->decided) /* the retry policy chooses the disposition */
        jobq__reservation_decide(res, rejection->outcome, /* no delay given */ -1,
                                 &rejection->disposition);
    return false;
}

/* Sends a settlement under the spare worker record. After an error, the job must not be delivered
 * and may still be reserved. */
static int send_settlement(reserve_context *ctx, jobq_settlement *settlement)
{
    const int rc = jobq__count_if_failed(
        ctx->queue, jobq__reservation_send(ctx->res, ctx->queue->spare_worker.id, settlement));

    if (rc < 0)
        mark_worker_in_doubt(ctx->queue);
    return rc < 0 ? rc : 0;
}

/* Makes a write that must precede the job's start: JOBQ_OP_FREE_KEY or JOBQ_OP_STARTED. It is sent
 * as a settlement, but the job stays reserved. Returns 1 if the job may proceed, 0 if its lease was
 * lost, or an error code. */
static int write_before_start(reserve_context *ctx, uint8_t op)
{
    const jobq_job *job = &ctx->res->job;
    const jobq__disposition disposition = {.op = op, .counters = job->counters};
    jobq_settlement settlement;
    int rc;

    jobq__job_settlement(job, &disposition, &settlement);
    rc = send_settlement(ctx, &settlement);
    if (rc == 0 && settlement.result < 0 && settlement.result != JOBQ_ELEASE) {
        rc = jobq__reservation_error(job, settlement.result);
        mark_worker_in_doubt(ctx->queue);
    }
    return rc < 0 ? rc : settlement.result == 0;
}

/* Releases the unique key of a job with unique_scope=until_started, reports the start of a
 * rate-limited job, and marks the job as running. Returns like write_before_start. */
static int start_job(reserve_context *ctx)
{
    const jobq_job *job = &ctx->res->job;
    int rc = 1;

    if (jobq__retry_frees_key(&job->policy, &job->counters))
        rc = write_before_start(ctx, JOBQ_OP_FREE_KEY);
    if (rc > 0 && ctx->res->admission & JOBQ_ADMISSION_RATE_LIMITED) {
        rc = write_before_start(ctx, JOBQ_OP_STARTED);
        jobq__coordinate_after_settlement(ctx->queue, job->queue);
    }
    return rc > 0 ? mark_running(ctx) : rc;
}

/* Settles a job that the caller will not see. Returns 0, even if the lease was lost, or an error
 * code.
 *
 * A job that has "undos" (functions that compensate its earlier work, as in a saga) may be retried
 * instead of dying, so that they can run. */
static int settle_undelivered(reserve_context *ctx, const jobq__disposition *decided,
                              jobq_outcome outcome)
{
    jobq__reservation *res = ctx->res;
    jobq_settlement settlement;
    jobq__disposition disposition = *decided;
    int rc =
        jobq__reservation_review_undos(res, ctx->queue->spare_worker.id, &outcome, &disposition);

    if (rc < 0) {
        mark_worker_in_doubt(ctx->queue);
        return rc;
    }
    jobq__reservation_settlement(res, ctx->queue->spare_worker.id, outcome, &disposition,
                                 &settlement);
    rc = send_settlement(ctx, &settlement);
    if (rc == 0 && settlement.result == 0 && disposition.op == JOBQ_OP_DEAD) {
        ctx->queue->counters[JOBQ__COUNT_DEAD]++;
        /* Without a worker, the `failed` callbacks of dead jobs would pile up in the store. */
        jobq__prune_expired_hooks(ctx->queue, res->job.queue, ctx->now_ms);
    }
    return rc;
}

/* ---- pauses ---------------------------------------------------------------------------------- */

static bool is_paused(const jobq_queue *queue, jobq_slice name)
{
    return jobq__pauses_apply_to_caller(queue) || jobq__pauses_apply_to(queue, name);
}

static void exclude_paused(reserve_context *ctx)
{
    ctx->unpaused_count = 0;
    for (size_t i = 0; i < ctx->count; i++)
        if (!is_paused(ctx->queue, ctx->queues[i]))
            ctx->unpaused[ctx->unpaused_count++] = ctx->queues[i];
}

/* Selects the queues that are not paused, and returns 1 if there are any. Exchanges normally report
 * pause changes. If all queues are paused there is no exchange, so the pauses are polled. */
static int choose_queues(reserve_context *ctx)
{
    int rc = jobq__pauses_refresh(ctx->queue, ctx->control_version);

    exclude_paused(ctx);
    if (rc == 0 && ctx->unpaused_count == 0) {
        rc = jobq__pauses_refresh(ctx->queue, /* version unknown */ -1);
        exclude_paused(ctx);
    }
    /* A paused process keeps renewing its record, so that it stays in the list of workers. */
    if (rc == 0 && jobq__pauses_apply_to_caller(ctx->queue))
        rc = ensure_spare_worker(ctx->queue, ctx->lease_ms);
    return rc < 0 ? rc : ctx->unpaused_count > 0;
}

/* Checks the pauses again, because the fetch may have reported a new one. Returns 1 if the fetched
 * job's queue is paused, 0 if not, or an error code. */
static int is_paused_now(reserve_context *ctx)
{
    const int rc = jobq__pauses_refresh(ctx->queue, ctx->control_version);

    if (rc < 0)
        mark_worker_in_doubt(ctx->queue);
    return rc < 0 ? rc : is_paused(ctx->queue, ctx->res->job.queue);
}

/* ---- the loop -------------------------------------------------------------------------------- */

static int requeue_job(reserve_context *ctx)
{
    const jobq__disposition requeue = {.op = JOBQ_OP_REQUEUE, .counters = ctx->res->job.counters};

    return settle_undelivered(ctx, &requeue, JOBQ_OUTCOME_UNSTARTED);
}

/* Makes the fetched job wait until its limits admit it. Returns 0 or an error code.
 *
 * Suppose that a limit is set on a queue that already has 10000 ready jobs. None of them has been
 * admitted (`admission` is 0), and blocking one per fetch would be slow. After meeting such a job,
 * this function therefore blocks the ones behind it in batches. */
static int block_job(reserve_context *ctx, const jobq__disposition *disposition)
{
    jobq_queue *queue = ctx->queue;
    int rc = settle_undelivered(ctx, disposition, JOBQ_OUTCOME_UNSTARTED);
    bool has_more = rc == 0 && !ctx->res->admission;

    while (has_more) {
        rc = ensure_spare_worker(queue, ctx->lease_ms);
        if (rc == 0)
            rc = jobq__block_ready_jobs(queue->store, jobq__slice_text(queue->spare_worker.id),
                                        ctx->lease_ms, ctx->res->job.queue, &queue->metrics);
        has_more = rc > 0;
    }
    if (rc < 0 && queue->spare_worker.id[0]) /* unless the record has been given up already */
        mark_worker_in_doubt(queue);
    return rc;
}

/* Starts the fetched job and returns 1, or settles it and returns 0. May return an error code. Sets
 * *was_blocked if the job is left to wait for a limit. */
static int deliver_or_settle(reserve_context *ctx, const fetch_findings *findings,
                             bool *was_blocked)
{
    jobq__start_rejection rejection;
    const int paused = is_paused_now(ctx);

    if (paused < 0)
        return paused;
    if (paused || findings->fetch_again)
        return requeue_job(ctx);
    /* Reject the job if its flow forbids the start, or its own state does. */
    if (!jobq__member_may_start(findings->flow_check, &ctx->res->job.policy,
                                &ctx->res->job.counters, &rejection) ||
        !run_start_checks(ctx->res, &rejection))
        return settle_undelivered(ctx, &rejection.disposition, rejection.outcome);
    if (!findings->must_block)
        return start_job(ctx);
    *was_blocked = true;
    return block_job(ctx, &findings->block_disposition);
}

/* Returns true if the last exchange reported a change that may have resumed a skipped queue. */
static bool may_have_resumed(const reserve_context *ctx)
{
    return ctx->unpaused_count > 0 && ctx->unpaused_count < ctx->count &&
           ctx->control_version != ctx->queue->pauses.control_version;
}

/* Like fetch_job, but first leaves out the paused queues. */
static int fetch_unpaused_job(reserve_context *ctx, fetch_findings *findings)
{
    const int has_queues = choose_queues(ctx);
    int rc;

    if (has_queues <= 0)
        return has_queues;
    rc = ensure_spare_worker(ctx->queue, ctx->lease_ms);
    return rc < 0 ? rc : fetch_job(ctx, findings);
}

/* Fetches jobs until one may start. Returns 1, 0 if there is none, or an error code. */
static int fetch_deliverable_job(reserve_context *ctx)
{
    bool retried_after_resume = false;
    int refetches = 0;

    ctx->control_version = ctx->queue->pauses.control_version;
    for (;;) {
        fetch_findings findings = {0};
        const int fetched = fetch_unpaused_job(ctx, &findings);
        bool was_blocked = false;
        int delivered;

        /* The fetch has skipped a paused queue, which may have been resumed since. */
        if (fetched == 0 && !retried_after_resume && may_have_resumed(ctx)) {
            retried_after_resume = true;
            continue;
        }
        /* The coordinator may have made a job ready. It could keep doing so, hence the limit. */
        if (findings.fetch_again && ++refetches > MAX_REFETCHES)
            findings.fetch_again = false;
        if (fetched == 0 && findings.fetch_again)
            continue;
        if (fetched <= 0)
            return fetched;

        /* Delayed jobs are overdue and may have priority over this job, so requeue it. The caller
         * then runs maintenance, which makes them ready, and fetches again. */
        if (findings.maintenance_overdue)
            return requeue_job(ctx);
        delivered = deliver_or_settle(ctx, &findings, &was_blocked);
        if (delivered != 0)
            return delivered;
        if (was_blocked) /* the coordinator has new input, so it may ask for more fetches */
            refetches = 0;
    }
}

static int maintain_and_fetch(reserve_context *ctx)
{
    const int rc = run_maintenance(ctx);

    ctx->maintained = true;
    return rc < 0 ? rc : fetch_deliverable_job(ctx);
}

/* Like fetch_deliverable_job, but runs maintenance once if its timer or the store calls for it. */
static int fetch_with_maintenance(reserve_context *ctx)
{
    int fetched;

    if (jobq__clock_mono_ms() >= ctx->queue->maintain_at_mono_ms)
        return maintain_and_fetch(ctx);
    fetched = fetch_deliverable_job(ctx);
    if (fetched == 0 && ctx->next_due_ms != 0 && ctx->next_due_ms <= ctx->now_ms)
        return maintain_and_fetch(ctx); /* a job has become due, or a lease has expired */
    return fetched;
}

/* Returns 1 if ctx->res has a job for the caller, 0 if none is ready, or an error code. */
static int reserve_job(reserve_context *ctx)
{
    int rc = requeue_in_doubt(ctx->queue, ctx->lease_ms);

    jobq__queue_flush_due_metrics(ctx->queue);
    if (rc == 0 && jobq__store_is_open(ctx->queue->store))
        jobq__metrics_sample_backlogs(&ctx->queue->metrics, ctx->queue->store, ctx->queues,
                                      ctx->count, /* one_queue */ false);
    if (rc == 0)
        rc = fetch_with_maintenance(ctx);
    if (rc < 0) /* the store may be down, in which case healthy workers lose their leases too */
        jobq__rescue_record_failure(&ctx->queue->rescue, ctx->lease_ms);
    return rc;
}

/* ---- public function ------------------------------------------------------------------------- */

static int check_lease(int64_t lease_ms)
{
    if (lease_ms >= LEASE_MIN_MS && lease_ms <= LEASE_MAX_MS)
        return 0;
    return jobq__error_invalid("lease", "lease must be between 0.1 and 86400 seconds, got %lld ms",
                               (long long)lease_ms);
}

/* Validates the names and allocates both queue arrays in one block, which the caller frees. */
static int init_queue_list(reserve_context *ctx, const char *const *names, size_t count)
{
    jobq_slice *slices = jobq__alloc(2 * (count ? count : 1) * sizeof(*slices));
    int rc = 0;

    if (!slices)
        return jobq__error_nomem();
    slices[0] = jobq__slice_text(jobq_queue_default(ctx->queue)); /* in case count is 0 */
    for (size_t i = 0; i < count && rc == 0; i++) {
        slices[i] = jobq__slice_text(names[i]);
        rc = jobq__check_queue(slices[i].p, slices[i].n);
    }
    ctx->queues = slices;
    ctx->count = count ? count : 1;
    ctx->unpaused = slices + ctx->count;
    return rc;
}

int jobq_queue_reserve(jobq_queue *queue, const char *const *queues, size_t count, int64_t lease_ms,
                       jobq_job **job_out)
{
    reserve_context ctx = {.queue = queue, .lease_ms = lease_ms};
    int rc;

    jobq__error_clear();
    if (!queue || !job_out || (count && !queues) || count > QUEUES_MAX)
        return jobq__error_set(
            JOBQ_EINVAL, "queue, queues and job_out must not be NULL, and count must be at most %d",
            QUEUES_MAX);
    rc = check_lease(lease_ms);
    rc = rc < 0 ? rc : init_queue_list(&ctx, queues, count);
    ctx.res = rc == 0 ? jobq__reservation_new(queue, lease_ms) : NULL;
    if (rc == 0)
        rc = ctx.res ? reserve_job(&ctx) : JOBQ_ENOMEM;
    jobq__free((void *)ctx.queues);
    if (rc <= 0 || !ctx.res) {
        jobq_job_free(ctx.res ? &ctx.res->job : NULL);
        if (rc == 0)
            jobq__error_clear();
        return rc;
    }

    queue->counters[JOBQ__COUNT_RECEIVED]++;
    queue->counters[JOBQ__COUNT_LAST_AGE] =
        ctx.res->job.delivered_at_ms - ctx.res->job.enqueued_at_ms;
    jobq__error_clear();
    *job_out = &ctx.res->job;
    return 1;
}
