/* SPDX-License-Identifier: MIT
 *
 * A report takes this path:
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
#include "worker/scheduler/progress.h"

#include <string.h>

#include "util/clock.h"
#include "worker/scheduler/control.h"
#include "worker/scheduler/job_table.h"
#include "worker/scheduler/outage.h"
#include "worker/scheduler/postponed.h"
#include "worker/scheduler/running_log.h"
#include "worker/scheduler/settlement.h"

enum { PROGRESS_INTERVAL_MS = 1000 /* minimum interval between writes */ };

static void set_dirty(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    scheduler->jobs->progress_dirty_count += !inflight->progress_dirty;
    inflight->progress_dirty = true;
}

void jobq__progress_record(jobq__scheduler *scheduler, jobq__inflight *inflight, const void *p,
                           size_t n)
{
    if (inflight->progress.n == n && memcmp(inflight->progress.p, p, n) == 0)
        return; /* unchanged; another job in the child reported progress */
    jobq__buf_reset(&inflight->progress);
    jobq__buf_add(&inflight->progress, p, n);
    if (!inflight->progress.failed)
        set_dirty(scheduler, inflight);
}

static void clear_dirty(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    scheduler->jobs->progress_dirty_count -= inflight->progress_dirty;
    inflight->progress_dirty = false;
}

static uint32_t count_runs(const jobq__scheduler *scheduler, const jobq__child_state *child)
{
    const uint32_t used = atomic_load_explicit(&child->slot->runs_used, memory_order_acquire);

    return (uint32_t)jobq__min(used, scheduler->worker->shared.concurrency);
}

static void copy_logs(jobq__scheduler *scheduler, const jobq__child_state *child, bool child_died)
{
    const uint32_t run_count = count_runs(scheduler, child);

    for (uint32_t i = 0; i < run_count; i++) {
        jobq__inflight *changed = jobq__running_log_read(scheduler, child, i, child_died);

        if (changed)
            set_dirty(scheduler, changed);
    }
}

static void copy_reports(jobq__scheduler *scheduler, const jobq__child_state *child)
{
    const uint32_t run_count = count_runs(scheduler, child);
    char report[JOBQ__PROGRESS_SIZE];

    for (uint32_t i = 0; i < run_count; i++) {
        uint64_t job_number = 0;
        const size_t size = jobq__slot_read_progress(child->slot, i, &job_number, report);
        jobq__inflight *inflight = size ? jobq__child_find_assigned(child, job_number) : NULL;

        if (inflight)
            jobq__progress_record(scheduler, inflight, report, size);
    }
}

/* A report that the child is still writing is picked up by the next call. */
void jobq__progress_poll(jobq__scheduler *scheduler, jobq__child_state *child)
{
    const uint32_t updates = atomic_load(&child->slot->progress_updates);
    const bool child_died = atomic_load(&child->slot->state) == JOBQ__SLOT_DEAD;

    if (child_died || scheduler->now_ms - child->logs_read_ms >= JOBQ__RUNNING_LOG_INTERVAL_MS) {
        child->logs_read_ms = scheduler->now_ms;
        copy_logs(scheduler, child, child_died);
    }
    if (updates != child->progress_updates) {
        child->progress_updates = updates;
        copy_reports(scheduler, child);
    }
}

/* Adds the job's log, if it has one, to its progress. Returns whether there is anything to
 * store. */
static bool prepare_progress(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    if (inflight->log.text.p)
        return jobq__running_log_embed(scheduler, inflight, inflight->log.text);
    return inflight->progress.n > 0;
}

size_t jobq__progress_add_writes(jobq__scheduler *scheduler, size_t n)
{
    if (scheduler->jobs->progress_dirty_count == 0 ||
        scheduler->now_ms - scheduler->progress->stored_ms < PROGRESS_INTERVAL_MS)
        return n;

    scheduler->progress->stored_ms = scheduler->now_ms;
    for (size_t i = 0; i < scheduler->child_count; i++)
        for (jobq__inflight *inflight = scheduler->children[i].assigned.first;
             inflight && n < scheduler->settlements->max; inflight = inflight->next)
            if (inflight->progress_dirty && prepare_progress(scheduler, inflight))
                jobq__settlement_set_update(scheduler, n++, inflight, JOBQ_OP_PROGRESS);
    return n;
}

void jobq__progress_handle_reply(jobq__scheduler *scheduler, jobq__inflight *inflight, int result)
{
    if (result == JOBQ_EBUSY)
        return; /* the job's row was locked, so the progress stays dirty */
    clear_dirty(scheduler, inflight);
    if (result != JOBQ_ELEASE)
        return;
    jobq__scheduler_count(scheduler, JOBQ__COUNT_LEASE_REJECTED, 1);
    /* That is expected after a done statement. */
    if (!jobq__jobs_has_done_statement(scheduler, inflight))
        jobq__jobs_lose_lease(scheduler, inflight);
}

static bool has_unsaved_progress(const jobq__inflight *inflight)
{
    return inflight->final_progress_dirty && inflight->progress.n > 0;
}

/* This also brings the log inside each ended job's progress up to date. */
void jobq__progress_store_before_retries(jobq__scheduler *scheduler)
{
    jobq_exchange exchange = {.worker = scheduler->id,
                              .lease_ms = scheduler->settings->lease_ms,
                              .settle = scheduler->settlements->items,
                              .skip_locked = true,
                              .out = &scheduler->scratch};

    for (jobq__inflight *inflight = scheduler->jobs->ended.first;
         inflight && exchange.settle_count < scheduler->settlements->max;
         inflight = inflight->next) {
        if (inflight->log.text.p)
            jobq__running_log_finish(scheduler, inflight);
        if (!has_unsaved_progress(inflight) || !jobq__settlement_is_due(scheduler, inflight))
            continue;
        jobq__jobs_decide(scheduler, inflight);
        if (inflight->disposition.op == JOBQ_OP_RETRY)
            jobq__settlement_set_update(scheduler, exchange.settle_count++, inflight,
                                        JOBQ_OP_PROGRESS);
    }
    if (exchange.settle_count == 0)
        return;

    jobq__batch_reset(exchange.out);
    jobq__scheduler_extend_watchdog(scheduler, /* wait_ms */ 0);
    if (jobq__store_exchange(scheduler->store, &exchange) < 0)
        return;

    /* Only the progress of a job whose row was locked remains to be stored. */
    for (size_t i = 0; i < exchange.settle_count; i++)
        scheduler->settlements->jobs[i]->final_progress_dirty =
            exchange.settle[i].result == JOBQ_EBUSY;
}

int jobq__progress_flush(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    jobq_exchange exchange = {.worker = scheduler->id,
                              .lease_ms = scheduler->settings->lease_ms,
                              .settle = scheduler->settlements->items,
                              .settle_count = 1,
                              .skip_locked = true,
                              .out = &scheduler->scratch};

    scheduler->now_ms = jobq__clock_mono_ms();
    if (!inflight->progress_dirty ||
        scheduler->now_ms - scheduler->progress->stored_ms < PROGRESS_INTERVAL_MS ||
        jobq__outage_is_backing_off(scheduler))
        return 0;

    scheduler->progress->stored_ms = scheduler->now_ms;
    jobq__settlement_set_update(scheduler, 0, inflight, JOBQ_OP_PROGRESS);
    jobq__batch_reset(&scheduler->scratch);
    if (jobq__store_exchange(scheduler->store, &exchange) < 0)
        return 0;
    jobq__control_record_version(scheduler, exchange.control_version);
    jobq__progress_handle_reply(scheduler, inflight, scheduler->settlements->items[0].result);
    return scheduler->settlements->items[0].result == JOBQ_ELEASE ? JOBQ_ELEASE : 0;
}

/* 0 means never, so a real deadline is at least JOBQ__DUE_NOW. */
void jobq__progress_set_deadline(jobq__scheduler *scheduler)
{
    jobq__policy_input *input = &scheduler->input;
    const int64_t next_ms = scheduler->progress->stored_ms + PROGRESS_INTERVAL_MS;

    input->deadlines.progress_at_ms =
        scheduler->jobs->progress_dirty_count > 0 ? jobq__max(next_ms, JOBQ__DUE_NOW) : 0;
}
