/* SPDX-License-Identifier: MIT
 *
 * Decides when to recycle a child. It then sets `retiring` in its slot, and exits after its running
 * jobs. The dispatcher sends it no more, and the master replaces it. A limit of 0 means none.
 */
#include <stdarg.h>
#include <string.h>

#include "config/settings.h"
#include "util/os/platform.h"
#include "util/str.h"
#include "worker/child/child.h"

void jobq__child_recycle(const jobq_worker *worker, const char *reason, ...)
{
    jobq__slot *slot = worker->child->slot;
    va_list args;

    if (atomic_load(&slot->retiring))
        return;
    va_start(args, reason);
    jobq__vformat(slot->retire_reason, sizeof(slot->retire_reason), reason, args);
    va_end(args);
    atomic_store(&slot->retiring, 1);
    jobq__child_wake_dispatcher(worker);
    jobq__child_wake_master(worker);
}

void jobq__child_recycle_interrupted(const jobq_worker *worker, bool has_other_jobs)
{
    const jobq__control_block *control_block = worker->shared.control_block;
    /* The master replaces at most pool_size children before they have exited. */
    const bool can_be_replaced =
        atomic_load(&control_block->retiring_children) < atomic_load(&control_block->pool_size);

    if (can_be_replaced || !has_other_jobs)
        jobq__child_recycle(worker, "a job was interrupted");
}

void jobq__child_set_crash_message(jobq__slot *slot, const char *text, size_t n)
{
    if (!text)
        return;
    n = jobq__utf8_truncate(text, n, JOBQ__FATAL_SIZE);
    memcpy(slot->fatal, text, n);
    atomic_store(&slot->fatal_n, (uint32_t)n);
}

void jobq__child_recycle_with_error(jobq_worker *worker, const char *text, size_t n)
{
    jobq__child_set_crash_message(worker->child->slot, text, n);
    if (text && n > 0)
        jobq__child_recycle(worker, "%.*s", (int)n, text);
    else
        jobq__child_recycle(worker, "application code left the process in an unknown state");
}

/* Not if recycle_scope covers the whole pool. Recycling then serves to load newly deployed code,
 * which a replacement that starts early could miss. */
static void request_early_replacement(const jobq_worker *worker)
{
    if (worker->run_conf->s.recycle_scope == JOBQ__RECYCLE_CHILD &&
        !atomic_exchange(&worker->child->slot->recycle_due, 1))
        jobq__child_wake_master(worker);
}

void jobq__child_measure_initial_memory(const jobq_worker *worker)
{
    struct jobq__child *child = worker->child;

    /* Growth is measured from here, so that loading the application does not count. */
    jobq__memory_start(&child->memory, worker->run_conf->s.recycle_memory_mb * 1024);
    if (worker->run_conf->s.max_memory_mb)
        child->initial_resident_kb = jobq__os_resident_kb();
}

static bool recycle_if_over_memory_limit(const jobq_worker *worker)
{
    struct jobq__child *child = worker->child;
    const int64_t limit_mb = worker->run_conf->s.recycle_memory_mb;
    const int64_t limit_kb = limit_mb * 1024;
    int64_t growth_kb;

    if (!limit_mb)
        return false;
    growth_kb = jobq__memory_check(&child->memory, limit_kb);
    if (growth_kb > limit_kb / 20 * 19) /* 95% of the limit */
        request_early_replacement(worker);
    if (growth_kb <= limit_kb)
        return false;
    jobq__child_recycle(worker, "it has grown by %lld MB, above the memory limit of %lld MB",
                        (long long)((growth_kb + 1023) / 1024), (long long)limit_mb);
    return true;
}

/* Call this before jobq__child_recycle, or the master could fork a replacement that takes another
 * job. */
static void recycle_pool_if_configured(const jobq_worker *worker)
{
    if (worker->run_conf->s.recycle_scope != JOBQ__RECYCLE_CHILD)
        jobq__control_block_begin_recycle(worker->shared.control_block);
}

static void recycle_if_at_job_limit(const jobq_worker *worker)
{
    const int64_t max = worker->run_conf->s.recycle_jobs;

    if (!max || atomic_load(&worker->child->slot->jobs_run) < max)
        return;
    recycle_pool_if_configured(worker);
    jobq__child_recycle(worker, "it reached the recycle_jobs limit of %lld", (long long)max);
}

bool jobq__child_recycle_if_at_time_limit(const jobq_worker *worker, int64_t now_ms)
{
    const int64_t limit_ms = worker->run_conf->s.recycle_time_ms;

    if (!limit_ms || now_ms - worker->child->started_ms < limit_ms)
        return false;
    recycle_pool_if_configured(worker);
    jobq__child_recycle(worker, "it reached the recycle_time limit of %g s",
                        (double)limit_ms / 1000);
    return true;
}

void jobq__child_announce_job_limit(const jobq_worker *worker)
{
    const int64_t max = worker->run_conf->s.recycle_jobs;

    if (max && max - atomic_load(&worker->child->slot->jobs_run) <= jobq__max(max / 4, 1))
        request_early_replacement(worker);
}

/* The child is recycled because the output of later jobs could be lost. */
void jobq__child_restore_stdio(jobq_worker *worker)
{
    static const char reason[] = "a job closed or redirected standard output or standard error";

    if (!jobq__stdio_guard_restore(&worker->stdio) && !atomic_load(&worker->child->slot->retiring))
        jobq__child_recycle_with_error(worker, reason, sizeof(reason) - 1);
}

/* The master kills a child at max_memory. Recycling it earlier keeps a job from being killed for
 * the memory that earlier jobs have left behind. */
static bool is_halfway_to_max_memory(const struct jobq__child *child, int64_t max_mb)
{
    return max_mb &&
           child->slot->meter.resident_kb > (child->initial_resident_kb + max_mb * 1024) / 2;
}

void jobq__child_recycle_if_at_limit(jobq_worker *worker, int64_t now_ms)
{
    const jobq__settings *limits = &worker->run_conf->s;
    const bool recycled = recycle_if_over_memory_limit(worker);

    if (!recycled && is_halfway_to_max_memory(worker->child, limits->max_memory_mb))
        jobq__child_recycle(worker, "it has grown halfway to max_memory");
    recycle_if_at_job_limit(worker);
    jobq__child_recycle_if_at_time_limit(worker, now_ms);
}
