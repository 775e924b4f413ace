/* SPDX-License-Identifier: MIT
 *
 * Works out what each of a job's steps is doing now, for the console and the dashboard.
 *
 * A step's stored record is not enough: it stays as it is when the job dies or is undone, and a
 * running step may have none. The summary therefore combines the records with the state of the job
 * and with its worker's last heartbeat.
 */
#include <jobqueue/sys/step_summary.h>
#include <string.h>

#include "api/steps/list.h"
#include "api/steps/undo_summary.h"
#include "core/job/info.h"
#include "core/queue.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/str.h"

typedef struct {
    jobq_step_summary summary; /* must be first: jobq_step_summary_free casts it back */
    jobq__step_list list;
    jobq_workers *workers;
} owned_summary;

static const jobq_record *job_of(const jobq__step_list *list)
{
    return list->batch.first;
}

static bool is_unused_signal(const jobq_step_info *info)
{
    return info->kind == JOBQ_STEP_KIND_SIGNAL;
}

static jobq_running_step find_step_in_heartbeat(const jobq_workers *workers, const jobq_record *job)
{
    for (size_t i = 0; i < jobq_workers_count(workers); i++) {
        const jobq_worker_info *worker = jobq_workers_get(workers, i);

        for (size_t k = 0; k < worker->job_count; k++)
            if (jobq__slice_equal(job->id, jobq__slice_text(worker->jobs[k].id)) &&
                jobq__slice_equal(job->reserved_by, jobq__slice_text(worker->id)))
                return worker->jobs[k].step;
    }
    return (jobq_running_step){0};
}

/* Adds the running step that the worker's last heartbeat names, unless it has been stored since. */
static void add_step_from_heartbeat(owned_summary *owned)
{
    const jobq_running_step step = find_step_in_heartbeat(owned->workers, job_of(&owned->list));
    jobq_step_info info = {.name = step.name,
                           .occurrence = step.occurrence,
                           .kind = JOBQ_STEP_KIND_FUNCTION,
                           .step.state = JOBQ_STEP_RUNNING,
                           .started_at_ms = step.started_at_ms};

    if (!step.name || strlen(step.name) > JOBQ__STEP_NAME_MAX ||
        jobq__step_list_has_record(&owned->list, JOBQ__KEY_STEP, &info))
        return;
    jobq__step_list_add_undo_and_key(&owned->list, &info);
    owned->summary.steps[owned->summary.count++].info = info;
}

/* For a step without an outcome: whether the job is in it now or will return to it. */
static bool is_current(const jobq__step_list *list, const jobq_step_info *info)
{
    const jobq_record *job = job_of(list);

    if (job->state == JOBQ_DEAD || job->state == JOBQ_DONE)
        return false;
    if (!list->undos.is_requested || info->kind == JOBQ_STEP_KIND_UNDO)
        return true;
    /* The job is being undone, so later runs do not continue an ordinary step. But if it was
     * cancelled in the current run (number `fence`), that run may still be in the step. */
    return job->state == JOBQ_RESERVED && job->fence == list->undos.request.fence;
}

static const char *status_of(const jobq__step_list *list, const jobq_step_info *info)
{
    const bool is_reserved = job_of(list)->state == JOBQ_RESERVED;
    const bool has_outcome =
        info->step.state != JOBQ_STEP_RUNNING && info->step.state != JOBQ_STEP_SUSPENDED;
    const bool runs_code =
        info->kind == JOBQ_STEP_KIND_FUNCTION || info->kind == JOBQ_STEP_KIND_UNDO;

    if (is_unused_signal(info))
        return "unused";
    if (has_outcome)
        return jobq_step_state_name(info->step.state);
    if (!is_current(list, info))
        return "unfinished";
    if (!runs_code)
        return "waiting"; /* for a time, a signal or child jobs */
    if (info->due_at_ms > 0)
        return "retrying";
    return is_reserved ? "running" : "unfinished";
}

/* Returns when a step last started or ended, or 0. */
static int64_t last_activity_ms(const jobq_step_summary *summary)
{
    int64_t last_ms = 0;

    for (size_t i = 0; i < summary->count; i++) {
        const jobq_step_info *info = &summary->steps[i].info;
        const int64_t at_ms = info->ended_at_ms ? info->ended_at_ms : info->started_at_ms;

        if (!is_unused_signal(info) && at_ms > last_ms)
            last_ms = at_ms;
    }
    return last_ms;
}

/* Sets each step's title and status, and the summary's running and waiting steps. */
static int describe_steps(jobq_step_summary *summary, jobq__step_list *list)
{
    for (jobq_step_entry *step = summary->steps; step < summary->steps + summary->count; step++) {
        const jobq_step_info *info = &step->info;

        step->title = jobq__step_list_title(list, info->name, info->occurrence);
        if (!step->title)
            return jobq__error_nomem();
        step->status = status_of(list, info);
        if (strcmp(step->status, "running") == 0)
            summary->running = step;
        /* The last waiting step wins. An earlier one may have been removed from the handler's code,
         * which leaves its record unfinished. */
        if (strcmp(step->status, "waiting") == 0)
            summary->waiting = step;
    }
    if (job_of(list)->state == JOBQ_RESERVED)
        summary->running_since_ms =
            summary->running ? summary->running->info.started_at_ms : last_activity_ms(summary);
    return 0;
}

static int summarize(jobq_queue *queue, owned_summary *owned)
{
    jobq_step_summary *summary = &owned->summary;
    jobq__step_list *list = &owned->list;
    const jobq_record *job = job_of(list);
    int rc;

    if (job->state == JOBQ_RESERVED) {
        rc = jobq_queue_workers(queue, &owned->workers);
        if (rc < 0)
            return rc;
    }

    /* The extra element is for the step from the heartbeat. */
    summary->steps = jobq_batch_alloc(&list->batch, (list->count + 1) * sizeof(*summary->steps));
    if (!summary->steps)
        return jobq__error_nomem();
    for (size_t i = 0; i < list->count; i++)
        summary->steps[summary->count++].info = list->steps[i].info;
    add_step_from_heartbeat(owned);
    rc = jobq__step_summary_add_undos(summary, list);
    if (rc < 0)
        return rc;
    return describe_steps(summary, list);
}

int jobq_queue_step_summary(jobq_queue *queue, const char *id, jobq_step_summary **summary_out)
{
    owned_summary *owned = jobq__zalloc(sizeof(*owned));
    int rc;

    if (!owned)
        return jobq__error_nomem();
    rc = jobq__step_list_read(queue, id, &owned->list);
    if (rc >= 0)
        rc = summarize(queue, owned);
    if (rc < 0) {
        jobq_step_summary_free(&owned->summary);
        return rc;
    }
    *summary_out = &owned->summary;
    return 0;
}

void jobq_step_summary_free(jobq_step_summary *summary)
{
    owned_summary *owned = (owned_summary *)summary;

    if (!owned)
        return;
    jobq_workers_free(owned->workers);
    jobq__batch_free(&owned->list.batch);
    jobq__free(owned);
}

int jobq_queue_has_left_undos(jobq_queue *queue, const jobq_info *job)
{
    jobq_batch batch = {0};
    jobq__undos undos;
    int rc;

    if (job->record->state != JOBQ_DEAD)
        return 0;
    rc = jobq__undos_read(queue->store, job->record, &batch, &undos);
    jobq__batch_free(&batch);
    return rc < 0 ? rc : undos.pending > 0;
}
