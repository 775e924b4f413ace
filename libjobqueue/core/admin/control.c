/* SPDX-License-Identifier: MIT
 *
 * Pause, resume, restart, cancel and clear. Each is one atomic store operation, except that clear
 * works in pages and can safely be repeated after an interruption.
 */
#include <jobqueue/control.h>

#include "core/admin/list.h"
#include "core/job/failure_hook.h"
#include "core/job/job_error.h"
#include "core/job/retry.h"
#include "core/pauses.h"
#include "core/queue.h"
#include "driver/retention_flags.h"
#include "util/clock.h"
#include "util/error.h"

enum { CLEAR_PAGE = 500 };

/* ---- pause, resume, restart ------------------------------------------------------------------ */

static int send_control(jobq_queue *queue, jobq_control *c)
{
    int rc;

    jobq__error_clear();
    c->out = &queue->batch;
    jobq__batch_reset(c->out);
    rc = c->queue.p ? jobq__check_queue(c->queue.p, c->queue.n) : 0;
    return rc < 0 ? rc : jobq__count_if_failed(queue, jobq__store_control(queue->store, c));
}

int jobq_queue_pause(jobq_queue *queue, const char *name, size_t n, int64_t ttl_ms)
{
    jobq_control c = {
        .action = JOBQ_CONTROL_PAUSE, .queue = jobq__slice(name, name ? n : 0), .ttl_ms = ttl_ms};

    if (ttl_ms < 0 || ttl_ms > JOBQ__TEN_YEARS_MS)
        return jobq__error_invalid("ttl",
                                   "ttl must be 0 (until resumed) to 315619200 seconds, got "
                                   "%lld ms",
                                   (long long)ttl_ms);
    return send_control(queue, &c);
}

int jobq_queue_resume(jobq_queue *queue, const char *name, size_t n)
{
    jobq_control c = {.action = JOBQ_CONTROL_RESUME, .queue = jobq__slice(name, name ? n : 0)};

    return send_control(queue, &c);
}

int jobq_queue_is_paused(jobq_queue *queue, const char *name, size_t n, int64_t *until_ms_out)
{
    jobq_control c = {.action = JOBQ_CONTROL_READ, .queue = jobq__slice(name, n)};
    int64_t until_ms;
    int rc;

    rc = send_control(queue, &c);
    if (rc < 0)
        return rc;
    until_ms = jobq__pause_until(c.pauses, c.queue, /* ignore_global */ false);
    if (until_ms_out && until_ms >= 0)
        *until_ms_out = until_ms;
    return until_ms >= 0;
}

int jobq_queue_restart_workers(jobq_queue *queue)
{
    jobq_control c = {.action = JOBQ_CONTROL_RESTART};

    return send_control(queue, &c);
}

int64_t jobq_queue_generation(jobq_queue *queue)
{
    jobq_control c = {.action = JOBQ_CONTROL_READ};
    int rc;

    rc = send_control(queue, &c);
    return rc < 0 ? rc : c.generation;
}

/* ---- cancel ---------------------------------------------------------------------------------- */

static void write_history_entry(jobq__buf *out)
{
    const int64_t now_ms = jobq__clock_wall_ms();
    const jobq__history_entry entry = {.started_at_ms = now_ms,
                                       .ended_at_ms = now_ms,
                                       .outcome = jobq__slice_text("stopped"),
                                       .message = jobq__slice_text(JOBQ__CANCELLED_TEXT)};

    jobq__history_entry_write(out, &entry);
}

static int64_t get_retention_ms(jobq_queue *queue, const jobq_record *record)
{
    jobq__header header = {0};

    if (jobq__envelope_read(record->header, &queue->batch.arena, &header) < 0)
        jobq__error_clear(); /* an unreadable header gets the default retention */
    return jobq__retry_keep_cancelled_ms(&header, queue->conf->s.dead_retention_ms);
}

/* Loads the job to compute its retention and build its failure hook (the job that runs its `failed`
 * callback) in the batch's arena. This read is not atomic with the cancellation. If a push with
 * on_duplicate=replace replaces the job in between, the retention and the hook are still those of
 * the old job. Returns JOBQ_ENOTFOUND for an unknown id or a hook job. */
static int prepare_cancel(jobq_queue *queue, jobq_cancel_params *c)
{
    const jobq_record *record = NULL;
    jobq__dead_job dead_job = {.reason = c->reason};
    int rc;

    jobq__batch_reset(&queue->batch);
    rc = jobq__store_resolve(queue->store, (jobq_slice){0}, c->id, &queue->batch, &record);
    if (rc < 0)
        return jobq__count_if_failed(queue, rc);
    if (jobq__queue_is_internal(record->queue))
        return JOBQ_ENOTFOUND;
    /* Use the stored job's id. The caller's id may be an alias: the id of a push with
     * on_duplicate=replace, which refers to the existing job that the push replaced. */
    dead_job.id = c->id = record->id;
    dead_job.queue = record->queue;
    dead_job.name = record->name;
    dead_job.header = record->header;
    dead_job.version = record->version;
    dead_job.died_at_ms = jobq__clock_wall_ms();
    c->keep_ms = get_retention_ms(queue, record);
    c->failure_hook = jobq__failure_hook_build(&queue->batch.arena, &dead_job);
    return c->failure_hook ? 0 : jobq__error_nomem();
}

static int fail_not_found(const char *id, size_t n)
{
    return jobq__error_set_subject(JOBQ_ENOTFOUND, id, n,
                                   "no waiting or running job has the id \"%.*s\"",
                                   (int)(n < 128 ? n : 128), id);
}

int jobq_queue_cancel(jobq_queue *queue, const char *id, size_t n, bool hard)
{
    jobq_cancel_params c = {
        .id = jobq__slice(id, n), .hard = hard, .reason = JOBQ__REASON_CANCELLED};
    jobq__buf entry = {0};
    int rc;

    jobq__error_clear();
    if (jobq__check_id(id, n) < 0) /* no job can have an invalid id */
        return fail_not_found(id ? id : "", id ? n : 0);
    rc = prepare_cancel(queue, &c);
    if (rc < 0)
        return rc == JOBQ_ENOTFOUND ? fail_not_found(id, n) : rc;
    write_history_entry(&entry);
    if (!entry.failed)
        c.history = jobq__slice(entry.p, entry.n);
    rc = jobq__count_if_failed(queue, jobq__store_cancel(queue->store, &c));
    jobq__buf_free(&entry);
    if (rc < 0)
        return rc;
    if (c.result == JOBQ_ENOTFOUND)
        return fail_not_found(id, n);
    return c.result == JOBQ_EEXISTS /* the job is running */ ? JOBQ_CANCEL_PENDING : JOBQ_CANCELLED;
}

/* ---- clear ----------------------------------------------------------------------------------- */

int64_t jobq_queue_clear(jobq_queue *queue, const char *name, size_t n,
                         int (*progress)(void *user_data, int64_t done), void *user_data)
{
    jobq_clear_params c = {.queue = jobq__slice(name, n), .limit = CLEAR_PAGE, .more = true};
    int64_t done = 0;
    int rc;

    jobq__error_clear();
    rc = jobq__check_queue(name, n);
    while (rc == 0 && c.more) {
        rc = jobq__count_if_failed(queue, jobq__store_clear(queue->store, &c));
        done += rc == 0 ? (int64_t)c.cleared : 0;
        rc = rc < 0 ? rc : jobq__report_progress(progress, user_data, done);
    }
    return rc < 0 ? rc : done;
}
