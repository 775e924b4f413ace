/* SPDX-License-Identifier: MIT
 *
 * The memory driver's exchange: one call that settles a worker's finished jobs (records their
 * outcomes) and reserves new ones.
 */
#include "driver/memory/memory.h"
#include "util/error.h"

/* ---- settle ---------------------------------------------------------------------------------- */

bool jobq__memory_add_failure_hook(mem_store *store, const jobq_push *hook)
{
    jobq_push item;

    if (!hook)
        return true;
    item = *hook;
    return jobq__memory_push(store, &item, 1) == 0;
}

static void put_counters(mem_job *job, const jobq_counters *counters)
{
    int64_t deliveries = job->counters.deliveries;

    job->counters = *counters;
    job->counters.deliveries = deliveries;
}

static void settle_done(mem_store *store, mem_job *job, const jobq_settlement *s, int64_t now_ms)
{
    jobq__memory_record_change(job, 0, JOBQ_JOB_EVENT_DONE);
    if (s->keep_ms <= 0) {
        jobq__memory_remove(store, job);
        return;
    }
    jobq__memory_release_key(store, job);
    if (s->keep_tombstone) { /* keep the job only to detect a repeated push of its id */
        job->body.n = 0;
        jobq__memory_drop_attachments(job);
    }
    job->state = JOBQ_DONE;
    job->cancel = JOBQ_CANCEL_NONE;
    job->keep_until_ms = now_ms + s->keep_ms;
}

static void settle_retry(const mem_store *store, mem_job *job, const jobq_settlement *s,
                         int64_t now_ms)
{
    const uint8_t admission = job->admission & JOBQ_ADMISSION_ORDERED;
    /* A job with a pending cancel request skips the delay, so that it is cancelled promptly. */
    const bool is_delayed = s->delay_ms > 0 && !job->cancel && (!s->awaits || job->awaited.p);

    if (!s->awaits)
        jobq__memory_drop(&job->awaited);
    put_counters(job, &s->counters);
    job->was_rescued = false;
    job->available_at_ms = now_ms + (is_delayed ? s->delay_ms : 0);
    if (is_delayed) {
        job->state = JOBQ_DELAYED;
        jobq__memory_record_change(job, admission, JOBQ_JOB_EVENT_NONE);
    } else {
        jobq__memory_make_available(store, job, admission);
    }
}

static void settle_dead(mem_store *store, mem_job *job, const jobq_settlement *s, int64_t now_ms)
{
    jobq__memory_release_key(store, job);
    job->keep_until_ms = s->keep_ms > 0 ? now_ms + s->keep_ms : 0;
    put_counters(job, &s->counters);
    job->was_rescued = false;
    job->state = JOBQ_DEAD;
    job->cancel = JOBQ_CANCEL_NONE;
    job->reason = s->reason;
    job->died_at_ms = now_ms;
    jobq__memory_record_change(job, 0, JOBQ_JOB_EVENT_DEAD);
}

/* An absent error or result leaves the stored one unchanged. Returns false if out of memory. */
static bool store_details(mem_job *job, const jobq_settlement *s)
{
    return (!s->error.p || jobq__memory_assign(&job->error, s->error)) &&
           (!s->stored_result.p || jobq__memory_assign(&job->stored_result, s->stored_result)) &&
           jobq__memory_add_history(job, s->history);
}

static bool prepare_entries(mem_job *job, const jobq_settlement *s)
{
    return s->op == JOBQ_OP_BLOCK ? jobq__memory_prepare_group(job, s->group)
                                  : jobq__memory_prepare(job, s->stored_result);
}

/* Applies the settlement if it is one that leaves the job reserved, and returns whether it is. */
static bool update_reserved(mem_store *store, mem_job *job, uint8_t op)
{
    if (op == JOBQ_OP_FREE_KEY)
        jobq__memory_release_key(store, job);
    if (op == JOBQ_OP_STARTED && job->admission)
        jobq__memory_record_change(job, job->admission | JOBQ_ADMISSION_STARTED,
                                   JOBQ_JOB_EVENT_NONE);
    return op == JOBQ_OP_FREE_KEY || op == JOBQ_OP_PROGRESS || op == JOBQ_OP_STARTED;
}

static int settle_one(mem_store *store, const mem_worker *worker, jobq_settlement *s,
                      int64_t now_ms)
{
    mem_job *job = jobq__memory_by_id(store, s->id);

    s->result = JOBQ_ELEASE;
    if (!job || job->state != JOBQ_RESERVED || job->worker != worker ||
        !jobq__token_equal(jobq__memory_token(job), s->token))
        return 0;
    if (!prepare_entries(job, s) || !store_details(job, s) ||
        !jobq__memory_add_failure_hook(store, s->failure_hook))
        return jobq__error_nomem();
    s->result = 0;
    if (update_reserved(store, job, s->op))
        return 0;
    job->worker = NULL;
    if (s->op == JOBQ_OP_DONE)
        settle_done(store, job, s, now_ms);
    else if (s->op == JOBQ_OP_RETRY)
        settle_retry(store, job, s, now_ms);
    else if (s->op == JOBQ_OP_DEAD)
        settle_dead(store, job, s, now_ms);
    else if (s->op == JOBQ_OP_BLOCK && job->group.p)
        jobq__memory_block(store, job, /* goes_first */ job->admission != 0);
    else
        job->state = JOBQ_READY;
    return 0;
}

/* ---- reserve --------------------------------------------------------------------------------- */

bool jobq__memory_runs_before(const mem_job *a, const mem_job *b)
{
    if (a->priority != b->priority)
        return a->priority > b->priority;
    if ((a->admission ^ b->admission) & JOBQ_ADMISSION_ADMITTED)
        return a->admission & JOBQ_ADMISSION_ADMITTED;
    if (a->available_at_ms != b->available_at_ms)
        return a->available_at_ms < b->available_at_ms;
    return a->seq < b->seq;
}

static mem_job *find_next_job(const mem_store *store, jobq_slice queue, bool include_rescued)
{
    mem_job *best = NULL;

    for (mem_job *job = store->first; job; job = job->next)
        if (job->state == JOBQ_READY && (include_rescued || !job->was_rescued) &&
            jobq__slice_equal(job->queue, queue) && (!best || jobq__memory_runs_before(job, best)))
            best = job;
    return best;
}

/* Also creates or renews the worker's record if necessary. */
static bool reserve_job(mem_store *store, mem_job *job, const jobq_exchange *x)
{
    mem_worker *worker = jobq__memory_ensure_worker(store, x->worker, x->lease_ms);

    if (!worker)
        return false;
    job->state = JOBQ_RESERVED;
    job->worker = worker;
    job->fence++; /* a delivery count that is never reset */
    job->counters.deliveries++;
    job->nonce = ++store->last_nonce;
    return jobq__memory_add_delivery(job, x->out, /* keys_only */ false);
}

static int reserve_from(mem_store *store, const jobq_exchange *x, jobq_slice queue, size_t *count,
                        size_t *rescued_count, size_t *bytes)
{
    while (*count < x->want && (*count == 0 || x->want_bytes == 0 || *bytes < x->want_bytes)) {
        mem_job *job = find_next_job(store, queue, *rescued_count < x->want_rescued);

        if (!job)
            return 0;
        *count += 1;
        *rescued_count += job->was_rescued;
        *bytes += job->body.n;
        if (!reserve_job(store, job, x))
            return jobq__error_nomem();
    }
    return 0;
}

/* Reverts reservations after an allocation failure. Each reservation takes the next value of
 * store->last_nonce. `nonce` is its value before this exchange, so the reservations to revert have
 * a higher one. */
static void undo_reservations(mem_store *store, uint64_t nonce)
{
    for (mem_job *job = store->first; job; job = job->next)
        if (job->state == JOBQ_RESERVED && job->nonce > nonce) {
            job->state = JOBQ_READY;
            job->fence--;
            job->counters.deliveries--;
        }
}

static int reserve(mem_store *store, jobq_exchange *x)
{
    size_t count = 0, rescued_count = 0, bytes = 0;
    uint64_t nonce = store->last_nonce;
    int rc = 0;

    for (size_t i = 0; i < x->queue_count && rc == 0; i++)
        rc = reserve_from(store, x, x->queues[i], &count, &rescued_count, &bytes);
    if (rc < 0)
        undo_reservations(store, nonce);
    return rc;
}

int jobq__memory_exchange(void *handle, jobq_exchange *x)
{
    mem_store *store = handle;
    mem_worker *worker = jobq__memory_worker(store, x->worker);
    int64_t now_ms = jobq__memory_now_ms(store);
    int rc = 0;

    /* Nothing is rolled back, so the results of the settlements before a failed one are valid. */
    x->settled = true;
    for (size_t i = 0; i < x->settle_count; i++) {
        if ((rc = settle_one(store, worker, &x->settle[i], now_ms)) < 0) {
            x->settle[i].result = JOBQ__UNCONFIRMED;
            return rc;
        }
    }
    x->running_stored = x->running_count > 0 && worker && !worker->lost_jobs;
    if (x->running_stored && !jobq__memory_set_running(worker, x->running, x->running_count))
        return jobq__error_nomem();
    if (x->want > 0 && x->queue_count > 0)
        rc = reserve(store, x);
    for (size_t i = 0; x->status && i < x->queue_count; i++)
        x->status[i] = jobq__memory_status(jobq__memory_find_queue(store, x->queues[i]), now_ms);
    x->now_ms = now_ms;
    x->control_version = store->control_version;
    x->next_due_ms = jobq__memory_next_due(store, /* with_workers */ true,
                                           jobq__memory_worker(store, x->worker));
    return rc;
}
