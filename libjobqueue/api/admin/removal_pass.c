/* SPDX-License-Identifier: MIT
 *
 * One "pass" of a cancellation or deletion by filter. It scans the matching jobs once, and
 * visit_job decides about each. Most go into pass->batch, which removes many per store call. Those
 * that must stay are counted in pass->found, from which remove.c decides whether to repeat the
 * pass.
 *
 * A reserved job cannot be deleted, and cancelling it only stores a request for its worker.
 * However, the worker may merely have prefetched it, and may return it to the queue. A pass for
 * ready jobs therefore visits the reserved ones too, and looks for each in the list of started jobs
 * that its worker reports. For example, when ready jobs are deleted:
 *
 *     the job is                         counted as   remove.c then
 *     ready, and is now deleted          changed      repeats the pass
 *     reserved and in the list           (nothing)    ignores it
 *     reserved and not in the list       held         waits; reports it as skipped after a timeout
 *     the same, but the list is full     may_return   waits, but never reports it
 *
 * A job can also have "undos", functions that compensate its earlier work as in a saga. It is not
 * deleted while they are pending, and not cancelled again while they run.
 */
#include "api/admin/removal_pass.h"

#include "core/job/info.h"
#include "core/queue.h"
#include "core/workers.h"
#include "orchestration/steps/undos.h"
#include "util/error.h"
#include "util/str.h"

static bool is_cancel(const jobq__removal_pass *pass)
{
    return pass->run->action->kind == JOBQ_ACTION_CANCEL;
}

static int load_workers(jobq__removal_pass *pass)
{
    return pass->workers ? 0 : jobq_queue_workers(pass->run->queue, &pass->workers);
}

static void copy_id(char out[JOBQ_ID_SIZE], const jobq_record *job)
{
    jobq__format(out, JOBQ_ID_SIZE, "%s", (const char *)job->id.p);
}

/* A worker reports only a limited number of its running jobs. `worker` may be NULL. */
static bool may_run_unlisted_jobs(const jobq_worker_info *worker)
{
    return worker && worker->job_count == JOBQ_MAX_RUNNING_JOBS;
}

static bool selects_reserved(const jobq__removal_pass *pass)
{
    return pass->run->selection.states & JOBQ__ONLY_RESERVED;
}

static bool wants_reserved_deleted(const jobq__removal_pass *pass)
{
    return !is_cancel(pass) && selects_reserved(pass);
}

/* Counts a running job, to be reported as skipped, if the operator has asked to delete it. */
static void count_running(jobq__removal_pass *pass, const jobq_record *job)
{
    if (wants_reserved_deleted(pass)) {
        pass->found.running++;
        copy_id(pass->found.running_id, job);
    }
}

/* Applies the table at the top, with two additions. A job that already has its cancel request was
 * not skipped, so it is never `held`. If the filter selects reserved jobs for deletion, each must
 * be reported, so none is `may_return`. */
static void count_reserved(jobq__removal_pass *pass, const jobq_record *job)
{
    const jobq_worker_info *worker = jobq__workers_find(pass->workers, job->reserved_by);

    if (worker && jobq__worker_has_started_job(worker, job->id.p)) {
        count_running(pass, job);
    } else if (jobq__has_cancel_request(pass->run, job) ||
               (!wants_reserved_deleted(pass) && may_run_unlisted_jobs(worker))) {
        pass->found.may_return++;
    } else {
        pass->found.held++;
        copy_id(pass->found.held_id, job);
    }
}

/* If the action cancels reserved jobs, the job gets a cancel request, once. In all other cases it
 * is only counted. */
static int visit_reserved(jobq__removal_pass *pass, const jobq_record *job)
{
    int rc;

    if (is_cancel(pass) && selects_reserved(pass) && !jobq__has_cancel_request(pass->run, job))
        return jobq__removal_batch_add(pass->batch, job);
    /* A dry run does not wait. Neither does an action that selects only reserved jobs, because a
     * job that returned to its queue would no longer match. */
    if (pass->run->action->dry_run || pass->run->selection.states == JOBQ__ONLY_RESERVED) {
        count_running(pass, job);
        return 0;
    }

    rc = load_workers(pass);
    if (rc < 0)
        return rc;
    count_reserved(pass, job);
    return 0;
}

/* For a dry run: counts the job as deletable or as having pending undos. */
static int preview_deletion(jobq__removal_pass *pass, const jobq_record *job)
{
    jobq_batch attachments = {0};
    jobq__undos undos = {0};
    int rc = 0;

    if (job->state != JOBQ_DONE && !pass->run->action->without_undo)
        rc = jobq__undos_read(pass->run->queue->store, job, &attachments, &undos);
    jobq__batch_free(&attachments);
    if (rc < 0)
        return jobq__count_if_failed(pass->run->queue, rc);
    if (undos.pending == 0)
        return jobq__removal_batch_add(pass->batch, job);
    pass->found.with_undos++;
    copy_id(pass->found.with_undos_id, job);
    return 0;
}

/* Wakes a delayed job that has already been asked to run its undos. An earlier cancellation may
 * have failed between storing that request and waking the job. */
static int repeat_wake_up(jobq__removal_pass *pass, const jobq_record *job)
{
    if (job->state != JOBQ_DELAYED || pass->run->action->dry_run)
        return 0;
    return jobq__removal_batch_request_undos(pass->batch, job);
}

/* Called for each matching job of a pass or dry run. */
static int visit_job(void *context, const jobq_info *job)
{
    jobq__removal_pass *pass = context;
    /* The handler has so far only been asked to stop, and this action forces it to. */
    const bool escalates_to_hard =
        pass->run->action->hard && job->record->cancel == JOBQ_CANCEL_SOFT;

    /* A job that is running its undos ends after them, so it is not cancelled again. */
    if (is_cancel(pass) && !escalates_to_hard) {
        const int rc = jobq__job_is_being_undone(pass->run->queue->store, job->record);

        if (rc < 0)
            return jobq__count_if_failed(pass->run->queue, rc);
        if (rc > 0)
            return repeat_wake_up(pass, job->record);
    }
    if (job->record->state == JOBQ_RESERVED)
        return visit_reserved(pass, job->record);
    if (!is_cancel(pass) && pass->run->action->dry_run)
        return preview_deletion(pass, job->record);
    return jobq__removal_batch_add(pass->batch, job->record);
}

int jobq__removal_pass_init(jobq__removal_pass *pass, jobq__action_run *run)
{
    const unsigned deletable_states = run->selection.states & (JOBQ__ANY_WAITING | JOBQ__ONLY_DEAD);

    *pass = (jobq__removal_pass){.run = run};
    pass->batch = jobq__removal_batch_new(run, deletable_states, &pass->found);
    return pass->batch ? 0 : jobq__error_nomem();
}

int jobq__removal_pass_run(jobq__removal_pass *pass, unsigned states,
                           char cursor[JOBQ_SCAN_CURSOR_SIZE])
{
    return jobq__removal_batch_scan(pass->batch, states, cursor, visit_job, pass);
}

int jobq__removal_pass_has_workers(jobq__removal_pass *pass)
{
    const int rc = load_workers(pass);

    return rc < 0 ? rc : jobq_workers_count(pass->workers) > 0;
}

void jobq__removal_pass_reset(jobq__removal_pass *pass)
{
    pass->found = (jobq__removal_counts){0};
    jobq_workers_free(pass->workers);
    pass->workers = NULL;
}

void jobq__removal_pass_free(jobq__removal_pass *pass)
{
    jobq_workers_free(pass->workers);
    jobq__removal_batch_free(pass->batch);
}
