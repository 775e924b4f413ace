/* SPDX-License-Identifier: MIT
 *
 * The option `long_wait` is called the period here. Several times per period, a pass over the
 * worker's queues measures the age of the first job in each.
 */
#include "worker/engine/periodic/long_wait.h"

#include "config/settings.h"
#include "orchestration/coordinator/txn/index.h"
#include "util/alloc.h"
#include "util/error.h"
#include "worker/engine/control/pause_state.h"
#include "worker/engine/event_queue.h"
#include "worker/engine/fetch/active.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/periodic/coordination.h"
#include "worker/engine/state.h"

enum {
    CHECKS_PER_PERIOD = 4,
    PERIODS_PER_REPORT = 5, /* the minimum time between two reports for a queue */
    CHECK_INTERVAL_MAX_MS = 15000,
    QUEUES_PER_TICK = 8, /* jobs are dispatched between ticks */
    LOCK_MS = 1000,      /* when the lock on the stored report times expires */
    SPARE_CHILD_AFTER_MS = 1000
};

int jobq__long_wait_init(jobq__engine *engine)
{
    jobq__long_wait *state = engine->long_wait;

    state->pass_started_ms = engine->now_ms;
    state->queues = jobq__zalloc(engine->worker->queue_count * sizeof(*state->queues));
    return state->queues ? 0 : jobq__error_nomem();
}

void jobq__long_wait_free(jobq__engine *engine)
{
    jobq__free(engine->long_wait->queues);
}

/* ---- measuring ------------------------------------------------------------------------------- */

/* Only the wait for a free worker counts, and not the time for which a concurrency or rate limit
 * holds a job back. A job under such a limit is in the state "blocked" during both waits: it
 * becomes ready only when the limit allows it and a worker asks for jobs. */

static int64_t age_of(const jobq__engine *engine, const jobq_record *record)
{
    const int64_t age_ms = jobq__engine_store_now(engine) - record->available_at_ms;

    return age_ms > 0 ? age_ms : 0;
}

int jobq__read_first_job(jobq__engine *engine, jobq_slice queue, uint8_t state,
                         const jobq_record **job_out)
{
    jobq_list_params list = {
        .queue = queue, .state = state, .limit = 1, .keys_only = true, .out = &engine->scratch};
    int rc;

    jobq__batch_reset(list.out);
    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    rc = jobq__store_list(engine->store, &list);
    *job_out = list.out->first;
    return rc;
}

static bool has_idle_child(const jobq__engine *engine)
{
    return engine->input.fetch.children_with_room > 0;
}

/* Returns the wait of the queue's first ready job, 0 if there is none, or an error code. */
static int64_t ready_wait_ms(jobq__engine *engine, jobq_slice queue)
{
    const bool found_queues_empty = engine->input.limits.empty_since_ms > 0;
    const jobq_record *job;
    int rc;

    /* An idle worker need not look for a ready job, because the store would have woken it. */
    if (found_queues_empty && has_idle_child(engine))
        return 0;
    rc = jobq__read_first_job(engine, queue, JOBQ_READY, &job);
    if (rc < 0 || !job)
        return rc;

    /* A job that is pushed to a queue with a limit can be ready until a worker applies the limit.
     * Ask for that now, so that blocked_wait_ms measures the job next time. */
    if (jobq__coordination_must_block(engine, job)) {
        jobq__coordination_request_blocking(engine, queue);
        return 0;
    }
    return age_of(engine, job);
}

/* Returns how long the queue's first blocked job has waited for a worker, or an error code. If a
 * rate limit held the job back for an hour, and has had room for the last 10 s while all child
 * processes were busy, the result is 10 s. *runnable_since_ms remembers between calls when those
 * 10 s began. */
static int64_t blocked_wait_ms(jobq__engine *engine, jobq_slice queue, int64_t *runnable_since_ms)
{
    const jobq_record *job;
    int rc;

    if (has_idle_child(engine) || !jobq__coordination_has_runnable(engine, queue)) {
        *runnable_since_ms = 0;
        return 0;
    }

    if (*runnable_since_ms == 0)
        *runnable_since_ms = engine->now_ms;
    rc = jobq__read_first_job(engine, queue, JOBQ_BLOCKED, &job);
    if (rc < 0 || !job)
        return rc;
    return jobq__min(age_of(engine, job), engine->now_ms - *runnable_since_ms);
}

static int64_t longest_prefetched_wait_ms(const jobq__engine *engine, jobq_slice queue)
{
    int64_t wait_ms = 0;

    for (const jobq__inflight *job = engine->jobs->prefetched.first; job; job = job->next)
        if (job->record && jobq__slice_equal(job->record->queue, queue))
            wait_ms = jobq__max(wait_ms, age_of(engine, job->record));
    return wait_ms;
}

/* Returns the wait, 0 if no job waits, or an error code. */
static int64_t measure_wait_ms(jobq__engine *engine, jobq_slice queue, int64_t *runnable_since_ms)
{
    const int64_t ready_ms = ready_wait_ms(engine, queue);
    int64_t blocked_ms;

    if (ready_ms < 0)
        return ready_ms;
    blocked_ms = blocked_wait_ms(engine, queue, runnable_since_ms);
    if (blocked_ms < 0)
        return blocked_ms;
    return jobq__max(jobq__max(ready_ms, blocked_ms), longest_prefetched_wait_ms(engine, queue));
}

/* ---- reporting ------------------------------------------------------------------------------- */

/* txn->last_read_ms is the store's current time. An unreadable time, or one in the future, counts
 * as no report. */
static bool is_report_due(jobq__txn *txn, jobq_slice key, int64_t interval_ms)
{
    jobq__decoder in = jobq__record_open(jobq__txn_get(txn, key));
    const int64_t reported_ms = jobq__decode_int(&in);

    return reported_ms > txn->last_read_ms || reported_ms <= txn->last_read_ms - interval_ms;
}

static void put_report_time(jobq__txn *txn, jobq_slice key)
{
    jobq__encode_int(jobq__txn_encoder(txn), txn->last_read_ms);
    jobq__txn_put(txn, key, jobq__txn_sealed(txn));
}

/* Updates the stored time of the queue's last report if a new one is due, and then sets
 * *claimed_out. Does nothing if another process has the lock, because the next check tries again.
 * Returns 0 or an error code. */
static int claim_report(jobq__engine *engine, jobq_slice queue, bool *claimed_out)
{
    jobq_kv_read read = {.claim_ms = LOCK_MS};
    jobq_slice key;
    jobq__txn txn;
    int rc;

    /* The report times of all queues are keys of one internal queue, and share its lock. */
    jobq__txn_init(&txn, engine->store, JOBQ__INDEX_QUEUE);
    key = jobq__txn_key(&txn, JOBQ__KEY_LONG_WAIT, queue);
    jobq__txn_prefetch(&txn, key);
    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    rc = jobq__txn_try_claim(&txn, &read);
    if (rc > 0) { /* this process has the lock */
        const bool due =
            is_report_due(&txn, key, PERIODS_PER_REPORT * engine->settings->long_wait_ms);

        if (due)
            put_report_time(&txn, key);
        jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
        rc = jobq__txn_commit(&txn);
        *claimed_out = due && rc >= 0 && rc != JOBQ_COMMIT_CLAIM_LOST;
    }
    jobq__txn_free(&txn);
    return rc < 0 ? rc : 0;
}

static void report(jobq__engine *engine, jobq_slice queue, int64_t wait_ms)
{
    const jobq_event_field data = {.key = "wait", .number = (double)wait_ms / 1000};

    jobq__logger_warning(engine->logger,
                         "long wait on queue \"%.*s\": its next job has been waiting for %lld s",
                         (int)queue.n, (const char *)queue.p, (long long)(wait_ms / 1000));
    jobq__event_queue_add(engine, "queue.long_wait", queue, &data, 1);
    if (!engine->long_wait->undelivered_since_ms)
        engine->long_wait->undelivered_since_ms = engine->now_ms;
}

static int report_if_long_wait(jobq__engine *engine, size_t i)
{
    jobq__watched_queue *watched = &engine->long_wait->queues[i];
    const int64_t period_ms = engine->settings->long_wait_ms;
    bool claimed = false;
    int64_t wait_ms;
    int rc;

    if (engine->now_ms < watched->quiet_until_ms)
        return 0;
    wait_ms = measure_wait_ms(engine, engine->queues[i], &watched->runnable_since_ms);
    if (wait_ms < 0)
        return (int)wait_ms;
    if (wait_ms < period_ms)
        return 0;

    rc = claim_report(engine, engine->queues[i], &claimed);
    if (claimed)
        report(engine, engine->queues[i], wait_ms);
    return rc;
}

/* ---- each tick ------------------------------------------------------------------------------- */

/* The application's event listeners run in child processes, but a common cause of a long wait is
 * that all children are busy. If the event is still undelivered after SPARE_CHILD_AFTER_MS, this
 * asks the master process for a spare child, which gets no jobs. It withdraws the request once all
 * events are delivered, and autoscale.c then removes the child. */
static void update_spare_child_request(jobq__engine *engine)
{
    int64_t *since_ms = &engine->long_wait->undelivered_since_ms;
    uint32_t spare_count = 0;

    if (!engine->events->first)
        *since_ms = 0;
    if (*since_ms && engine->now_ms - *since_ms >= SPARE_CHILD_AFTER_MS)
        spare_count = 1;
    if (!engine->children || atomic_load(&engine->control_block->spare_children) == spare_count)
        return;
    atomic_store(&engine->control_block->spare_children, spare_count);
    jobq__wake_master(&engine->worker->shared);
}

/* Suppresses reports for a queue while it is paused, and for one period afterwards, so that its
 * jobs have time to start. A veto counts as a pause. */
static void silence_paused_queues(jobq__engine *engine)
{
    const jobq__policy_input *input = &engine->input;
    const bool is_worker_paused = input->control.paused || input->fetch.vetoed;
    const bool serves_all_queues =
        engine->pauses->unpaused_queue_count == engine->worker->queue_count;

    if (serves_all_queues && !is_worker_paused)
        return;
    for (size_t i = 0; i < engine->worker->queue_count; i++)
        if (engine->pauses->paused[i] || is_worker_paused)
            engine->long_wait->queues[i] = (jobq__watched_queue){
                .quiet_until_ms = engine->now_ms + engine->settings->long_wait_ms};
}

/* Checks the next few queues. One that is not active (active.h) has no job that could start. */
static int continue_pass(jobq__engine *engine)
{
    jobq__long_wait *state = engine->long_wait;
    int checked = 0;

    while (state->unchecked_queues > 0 && checked < QUEUES_PER_TICK) {
        const size_t i = engine->worker->queue_count - state->unchecked_queues;
        int rc;

        state->unchecked_queues--;
        if (!jobq__active_contains(engine, i)) {
            state->queues[i].runnable_since_ms = 0;
            continue;
        }
        rc = report_if_long_wait(engine, i);
        if (rc < 0) {
            state->unchecked_queues = 0; /* abandon this pass */
            return rc;
        }
        checked++;
    }
    return 0;
}

void jobq__long_wait_tick(jobq__engine *engine)
{
    const int64_t period_ms = engine->settings->long_wait_ms;
    const int64_t elapsed_ms = engine->now_ms - engine->long_wait->pass_started_ms;
    int rc;

    if (period_ms == 0 || engine->input.control.stop != JOBQ__SHUTDOWN_NONE)
        return;
    update_spare_child_request(engine);
    silence_paused_queues(engine);
    if (engine->long_wait->unchecked_queues == 0) { /* between two passes */
        if (elapsed_ms < jobq__min(period_ms / CHECKS_PER_PERIOD, CHECK_INTERVAL_MAX_MS))
            return;
        engine->long_wait->pass_started_ms = engine->now_ms;
        engine->long_wait->unchecked_queues = engine->worker->queue_count;
    }
    rc = continue_pass(engine);
    /* This error must not hold up the jobs. The worker's other store calls detect an outage. */
    if (rc < 0 && jobq__engine_should_log(engine, "long_wait", engine->id))
        jobq__logger_warning(engine->logger, "cannot check for long waits: %s",
                             jobq_error_message(jobq_error_last()));
}
