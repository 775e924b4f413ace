/* SPDX-License-Identifier: MIT
 *
 * Stores progress. A report takes this path:
 *
 * 1. The child process that runs the job writes the report to its slot.
 * 2. jobq__progress_poll copies it to inflight->progress, and sets progress_dirty.
 * 3. At most once a second, jobq__progress_add_writes adds the dirty progress to the next
 *    exchange.
 * 4. jobq__progress_handle_reply handles the reply, and clears progress_dirty.
 *
 * If the job ends before step 3, it gets the flag final_progress_dirty instead. Its progress is
 * then stored with its outcome (settlement.c), or by jobq__progress_store_before_retries.
 */
#include "worker/engine/jobs/progress.h"

#include <string.h>

#include "config/settings.h"
#include "core/record/result.h"
#include "util/clock.h"
#include "worker/engine/children/children.h"
#include "worker/engine/control/control.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/outage.h"
#include "worker/engine/settle/postponed.h"
#include "worker/engine/settle/settlement.h"
#include "worker/engine/state.h"

/* How often logs are read, and how long a job must have run before its log is stored. */
enum { LOG_INTERVAL_MS = 500 };

enum { PROGRESS_INTERVAL_MS = 1000 /* minimum interval between writes */ };

/* ---- the logs of running jobs ---------------------------------------------------------------- */

/* The store has no separate field for a running job's log. It shares one encoded value with the
 * job's progress, as in {40 of 100, log: "Reading users.csv"}. When the attempt ends, the log goes
 * into the job's history, and is removed from the progress. */

/* Under REPEATABLE READ, a done statement fails if the worker has written a log to the job's row
 * during the transaction. Such a job's log is therefore not stored while it runs. */
static bool may_store_running_log(const jobq__engine *engine, const jobq__inflight *inflight)
{
    if (engine->running_log->is_disabled)
        return false;
    return !jobq__jobs_has_done_statement(engine, inflight);
}

/* The check above comes too late if the log is stored first, and the handler then asks for its done
 * statement. If that attempt fails, its retry could fail in the same way, so the worker stops
 * storing the logs of all running jobs. */
static void omit_running_logs_after_conflict(jobq__engine *engine, const jobq__inflight *ended)
{
    if (ended->progress_has_log && ended->has_done_statement && ended->outcome != JOBQ_OUTCOME_DONE)
        engine->running_log->is_disabled = true;
}

/* Copies the log of the child's i-th running job from shared memory. Returns the job if its log
 * should now be stored, and otherwise NULL. */
static jobq__inflight *read_running_log(jobq__engine *engine, const jobq__child_state *child,
                                        uint32_t i, bool child_died)
{
    const jobq__run *run = jobq__slot_run(child->slot, i);
    const uint64_t owner = atomic_load(&run->log_delivery);
    jobq__inflight *inflight = jobq__child_find_assigned(child, owner);
    char text[JOBQ__JOB_LOG_MAX];
    jobq__job_log log;
    bool must_store;

    if (!inflight)
        return NULL;
    /* A job that has only just started is skipped, so that short jobs cost no extra write. */
    if (!child_died && engine->now_ms - atomic_load(&run->started_ms) < LOG_INTERVAL_MS)
        return NULL;

    /* There is no lock, so the copy is discarded if another job took over the log meanwhile. */
    log = jobq__log_ring_read(jobq__slot_log(child->slot, i), text);
    if (!log.text.p || atomic_load(&run->log_delivery) != owner)
        return NULL;

    must_store =
        !jobq__slice_equal(log.text, inflight->log.text) && may_store_running_log(engine, inflight);
    jobq__inflight_set_log(inflight, log);
    return must_store ? inflight : NULL;
}

/* Decodes the job's latest progress, if any, into *out, with memory from `batch`. If this attempt
 * has reported none, the previous attempt's is read from the store. Returns false on an error. */
static bool load_latest_progress(jobq__engine *engine, const jobq__inflight *inflight,
                                 jobq_batch *batch, jobq__stored_result *out)
{
    const jobq__delivery *delivery = inflight->delivery;
    const bool was_delivered_before = delivery->fence > 1;
    jobq_slice encoded = jobq__slice(inflight->progress.p, inflight->progress.n);

    if (encoded.n == 0 && was_delivered_before) {
        int rc;

        jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
        rc = jobq__store_find(engine->store, jobq__slice(delivery->queue, delivery->queue_n),
                              jobq__slice_text(delivery->id), batch);
        if (rc < 0 || !batch->first)
            return false;
        encoded = batch->first->stored_result;
    }
    return encoded.n == 0 || jobq__stored_result_read(encoded, &batch->arena, out);
}

/* Replaces the log inside inflight->progress, or removes it if log.p is NULL. After an error
 * nothing changes. Returns whether there is any progress to store. */
static bool embed_log(jobq__engine *engine, jobq__inflight *inflight, jobq_slice log)
{
    jobq__stored_result progress = {0};
    jobq_batch batch = {0};

    if (load_latest_progress(engine, inflight, &batch, &progress)) {
        progress.log = log;
        jobq__stored_result_write(&inflight->progress, &progress);
        inflight->progress_has_log = log.p != NULL;
    }
    jobq__batch_free(&batch);
    return inflight->progress.n > 0;
}

/* A suspended job keeps its log in the progress. final_progress_dirty makes the worker store the
 * changed progress with the outcome. */
static void finish_running_log(jobq__engine *engine, jobq__inflight *inflight)
{
    omit_running_logs_after_conflict(engine, inflight);
    if (inflight->outcome == JOBQ_OUTCOME_SUSPENDED)
        inflight->final_progress_dirty = embed_log(engine, inflight, inflight->log.text);
    else if (inflight->progress_has_log)
        inflight->final_progress_dirty = embed_log(engine, inflight, (jobq_slice){0});
}

/* ---- collecting and storing progress --------------------------------------------------------- */

static void set_dirty(jobq__engine *engine, jobq__inflight *inflight)
{
    engine->jobs->progress_dirty_count += !inflight->progress_dirty;
    inflight->progress_dirty = true;
}

void jobq__progress_record(jobq__engine *engine, jobq__inflight *inflight, const void *p, size_t n)
{
    if (inflight->progress.n == n && memcmp(inflight->progress.p, p, n) == 0)
        return; /* unchanged; another job in the child reported progress */
    jobq__buf_reset(&inflight->progress);
    jobq__buf_add(&inflight->progress, p, n);
    if (!inflight->progress.failed)
        set_dirty(engine, inflight);
}

static void clear_dirty(jobq__engine *engine, jobq__inflight *inflight)
{
    engine->jobs->progress_dirty_count -= inflight->progress_dirty;
    inflight->progress_dirty = false;
}

static uint32_t count_runs(const jobq__engine *engine, const jobq__child_state *child)
{
    const uint32_t used = atomic_load_explicit(&child->slot->runs_used, memory_order_acquire);

    return (uint32_t)jobq__min(used, engine->worker->shared.concurrency);
}

static void copy_logs(jobq__engine *engine, const jobq__child_state *child, bool child_died)
{
    const uint32_t run_count = count_runs(engine, child);

    for (uint32_t i = 0; i < run_count; i++) {
        jobq__inflight *changed = read_running_log(engine, child, i, child_died);

        if (changed)
            set_dirty(engine, changed);
    }
}

static void copy_reports(jobq__engine *engine, const jobq__child_state *child)
{
    const uint32_t run_count = count_runs(engine, child);
    char report[JOBQ__PROGRESS_SIZE];

    for (uint32_t i = 0; i < run_count; i++) {
        uint64_t job_number = 0;
        const size_t size = jobq__slot_read_progress(child->slot, i, &job_number, report);
        jobq__inflight *inflight = size ? jobq__child_find_assigned(child, job_number) : NULL;

        if (inflight)
            jobq__progress_record(engine, inflight, report, size);
    }
}

/* A report that the child is still writing is picked up by the next call. */
void jobq__progress_poll(jobq__engine *engine, jobq__child_state *child)
{
    const uint32_t updates = atomic_load(&child->slot->progress_updates);
    const bool child_died = atomic_load(&child->slot->state) == JOBQ__SLOT_DEAD;

    if (child_died || engine->now_ms - child->logs_read_ms >= LOG_INTERVAL_MS) {
        child->logs_read_ms = engine->now_ms;
        copy_logs(engine, child, child_died);
    }
    if (updates != child->progress_updates) {
        child->progress_updates = updates;
        copy_reports(engine, child);
    }
}

/* Adds the job's log, if it has one, to its progress. Returns whether there is anything to
 * store. */
static bool prepare_progress(jobq__engine *engine, jobq__inflight *inflight)
{
    if (inflight->log.text.p)
        return embed_log(engine, inflight, inflight->log.text);
    return inflight->progress.n > 0;
}

size_t jobq__progress_add_writes(jobq__engine *engine, size_t n)
{
    if (engine->jobs->progress_dirty_count == 0 ||
        engine->now_ms - engine->progress->stored_ms < PROGRESS_INTERVAL_MS)
        return n;

    engine->progress->stored_ms = engine->now_ms;
    for (size_t i = 0; i < engine->child_count; i++)
        for (jobq__inflight *inflight = engine->children[i].assigned.first;
             inflight && n < engine->settlements->max; inflight = inflight->next)
            if (inflight->progress_dirty && prepare_progress(engine, inflight))
                jobq__settlement_set_update(engine, n++, inflight, JOBQ_OP_PROGRESS);
    return n;
}

void jobq__progress_handle_reply(jobq__engine *engine, jobq__inflight *inflight, int result)
{
    if (result == JOBQ_EBUSY)
        return; /* the job's row was locked, so the progress stays dirty */
    clear_dirty(engine, inflight);
    if (result != JOBQ_ELEASE)
        return;
    jobq__engine_count(engine, JOBQ__COUNT_LEASE_REJECTED, 1);
    /* That is expected after a done statement. */
    if (!jobq__jobs_has_done_statement(engine, inflight))
        jobq__jobs_lose_lease(engine, inflight);
}

static bool has_unsaved_progress(const jobq__inflight *inflight)
{
    return inflight->final_progress_dirty && inflight->progress.n > 0;
}

/* This also brings the log inside each ended job's progress up to date. */
void jobq__progress_store_before_retries(jobq__engine *engine)
{
    jobq_exchange exchange = {.worker = engine->id,
                              .lease_ms = engine->settings->lease_ms,
                              .settle = engine->settlements->items,
                              .skip_locked = true,
                              .out = &engine->scratch};

    for (jobq__inflight *inflight = engine->jobs->ended.first;
         inflight && exchange.settle_count < engine->settlements->max; inflight = inflight->next) {
        if (inflight->log.text.p)
            finish_running_log(engine, inflight);
        if (!has_unsaved_progress(inflight) || !jobq__settlement_is_due(engine, inflight))
            continue;
        jobq__jobs_decide(engine, inflight);
        if (inflight->disposition.op == JOBQ_OP_RETRY)
            jobq__settlement_set_update(engine, exchange.settle_count++, inflight,
                                        JOBQ_OP_PROGRESS);
    }
    if (exchange.settle_count == 0)
        return;

    jobq__batch_reset(exchange.out);
    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    if (jobq__store_exchange(engine->store, &exchange) < 0)
        return;

    /* Only the progress of a job whose row was locked remains to be stored. */
    for (size_t i = 0; i < exchange.settle_count; i++)
        engine->settlements->jobs[i]->final_progress_dirty =
            exchange.settle[i].result == JOBQ_EBUSY;
}

int jobq__progress_flush(jobq__engine *engine, jobq__inflight *inflight)
{
    jobq_exchange exchange = {.worker = engine->id,
                              .lease_ms = engine->settings->lease_ms,
                              .settle = engine->settlements->items,
                              .settle_count = 1,
                              .skip_locked = true,
                              .out = &engine->scratch};

    engine->now_ms = jobq__clock_mono_ms();
    if (!inflight->progress_dirty ||
        engine->now_ms - engine->progress->stored_ms < PROGRESS_INTERVAL_MS ||
        jobq__outage_is_backing_off(engine))
        return 0;

    engine->progress->stored_ms = engine->now_ms;
    jobq__settlement_set_update(engine, 0, inflight, JOBQ_OP_PROGRESS);
    jobq__batch_reset(&engine->scratch);
    if (jobq__store_exchange(engine->store, &exchange) < 0)
        return 0;
    jobq__control_record_version(engine, exchange.control_version);
    jobq__progress_handle_reply(engine, inflight, engine->settlements->items[0].result);
    return engine->settlements->items[0].result == JOBQ_ELEASE ? JOBQ_ELEASE : 0;
}

/* 0 means never, so a real deadline is at least JOBQ__DUE_NOW. */
void jobq__progress_set_deadline(jobq__engine *engine)
{
    jobq__policy_input *input = &engine->input;
    const int64_t next_ms = engine->progress->stored_ms + PROGRESS_INTERVAL_MS;

    input->deadlines.progress_at_ms =
        engine->jobs->progress_dirty_count > 0 ? jobq__max(next_ms, JOBQ__DUE_NOW) : 0;
}
