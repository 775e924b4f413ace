/* SPDX-License-Identifier: MIT
 *
 * Works out what a job's steps and undos are doing now, for the console and the dashboard.
 *
 * A step is a named part of a handler whose outcome is stored, so that a later run of the job does
 * not repeat it. An undo is a function that reverses a step, like a compensation in a saga. It is
 * "pending" while it may still have to run, and the undos are "requested" when the job gives up or
 * is cancelled.
 *
 * A step's stored record is not enough: it stays as it is when the job dies or is undone, and a
 * running step may have none. This file therefore combines the records with the state of the job
 * and with its worker's last heartbeat.
 *
 * A job's runs are numbered from 1, and `fence` is the number of the current or last run.
 */
#include <jobqueue/sys/step_summary.h>
#include <stdlib.h>
#include <string.h>

#include "api/steps/list.h"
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

/* Besides the steps, the list has the signals that were sent to the job and that no step has
 * received yet. */
static bool is_unused_signal(const jobq_step_info *info)
{
    return info->kind == JOBQ_STEP_KIND_SIGNAL;
}

/* Whether the job has stored a step or undo, as `key_kind` says, with this name and occurrence. */
static bool has_record(const jobq__step_list *list, char key_kind, const jobq_step_info *info)
{
    /* undos.items has all of the job's records, including those of its steps. */
    const jobq_slice record = jobq__step_attachment_find(list->undos.items, list->undos.item_count,
                                                         key_kind, info->name, info->occurrence);

    return record.p != NULL;
}

/* Returns "charge" for the first step of that name and "charge #2" for the second, or NULL if out
 * of memory. */
static const char *make_title(jobq__step_list *list, const char *name, int64_t occurrence)
{
    char title[JOBQ__STEP_NAME_MAX + 24];

    if (occurrence == 0)
        return name;
    jobq__format(title, sizeof(title), "%s #%llu", name, (unsigned long long)occurrence + 1);
    return jobq__arena_slice(&list->batch.arena, title, strlen(title) + 1).p;
}

/* ---- undos ----------------------------------------------------------------------------------- */

static jobq_undo_state undo_state_of_dead_job(const jobq__undos *undos)
{
    if (undos->has_unfinished_undo) /* an undo has started, but has not succeeded */
        return JOBQ_UNDO_STATE_FAILED;
    if (undos->pending > 0)
        return undos->is_requested ? JOBQ_UNDO_STATE_FAILED : JOBQ_UNDO_STATE_PENDING;
    return undos->is_requested && undos->done > 0 ? JOBQ_UNDO_STATE_UNDONE : JOBQ_UNDO_STATE_NONE;
}

/* Returns the number of the last run before an operator retried the job, or 0. Such a retry resets
 * `deliveries` but not `fence`, so a job in run 7 with 2 deliveries was retried after run 5. */
static int64_t last_run_before_retry(const jobq_record *job)
{
    return job->fence - job->counters.deliveries;
}

static jobq_undo_state undo_state_of(const jobq__step_list *list)
{
    const jobq_record *job = job_of(list);
    const jobq__undos *undos = &list->undos;

    if (job->state == JOBQ_DONE)
        return JOBQ_UNDO_STATE_NONE;
    if (job->state == JOBQ_DEAD)
        return undo_state_of_dead_job(undos);
    if (!undos->is_requested)
        return undos->pending > 0 ? JOBQ_UNDO_STATE_PENDING : JOBQ_UNDO_STATE_NONE;
    if (jobq__undo_request_applies(undos, last_run_before_retry(job)))
        return JOBQ_UNDO_STATE_UNDOING;
    /* The job was undone completely and then retried. The old request no longer applies. */
    return JOBQ_UNDO_STATE_NONE;
}

static int compare_newest_first(const void *left, const void *right)
{
    const jobq__stored_step *a = left, *b = right;

    return (a->record.position < b->record.position) - (a->record.position > b->record.position);
}

/* Sets the number of pending undos and the titles of the newest ones. It reads the undos' own
 * records instead of the listed steps, because an undo stays pending when a retry discards its
 * step. */
static int add_pending_undos(jobq_step_summary *summary, jobq__step_list *list)
{
    const jobq__undos *undos = &list->undos;
    /* The extra element lets the loop decode a record before it knows whether to keep it. */
    jobq__stored_step *pending =
        jobq_batch_alloc(&list->batch, (undos->pending + 1) * sizeof(*pending));
    size_t count = 0;

    if (!pending)
        return jobq__error_nomem();
    for (size_t i = 0; i < undos->item_count; i++)
        if (jobq__stored_step_read(undos->items[i], JOBQ__KEY_UNDO, &pending[count]) &&
            jobq__undo_is_pending(undos, &pending[count].record))
            count++;
    qsort(pending, count, sizeof(*pending), compare_newest_first);
    for (size_t i = 0; i < count && i < JOBQ_MAX_PENDING_TITLES; i++) {
        summary->pending_titles[i] = make_title(list, pending[i].name, pending[i].occurrence);
        if (!summary->pending_titles[i])
            return jobq__error_nomem();
    }
    summary->pending_undos = undos->pending;
    return 0;
}

/* Marks the steps from which a dead job can be retried, going backwards from the last one.
 *
 * A retry from a step discards all later steps, and the step itself if it has succeeded. Suppose
 * that the steps are A, B and C, and that B has pushed child jobs and has an undo. Discarding B
 * would push the children a second time. A retry is then offered from C, and from B unless B has
 * succeeded, but neither from A nor from the very beginning ("fresh"). */
static void add_allowed_retries(jobq_step_summary *summary, const jobq__step_list *list)
{
    for (size_t i = summary->count; i-- > 0;) {
        const jobq_step_info *info = &summary->steps[i].info;
        const bool has_children = info->flow_id != NULL;

        if (has_children && has_record(list, JOBQ__KEY_UNDO, info)) {
            summary->steps[i].can_retry_from = info->step.state != JOBQ_STEP_DONE;
            return;
        }
        summary->steps[i].can_retry_from = !is_unused_signal(info);
    }
    summary->can_retry_fresh = true;
}

/* ---- the step that the worker reports -------------------------------------------------------- */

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
        has_record(&owned->list, JOBQ__KEY_STEP, &info))
        return;
    /* Like a stored step, it shows its idempotency key and whether it has a pending undo. */
    jobq__step_list_add_undo_and_key(&owned->list, &info);
    owned->summary.steps[owned->summary.count++].info = info;
}

/* ---- the status of each step ----------------------------------------------------------------- */

/* For a step without an outcome: whether the job is in it now or will return to it. */
static bool is_current(const jobq__step_list *list, const jobq_step_info *info)
{
    const jobq_record *job = job_of(list);

    if (job->state == JOBQ_DEAD || job->state == JOBQ_DONE)
        return false;
    if (!list->undos.is_requested || info->kind == JOBQ_STEP_KIND_UNDO)
        return true;
    /* Once the undos are requested, later runs do not continue an ordinary step. But if the job was
     * cancelled while it was running, that same run may still be executing the step. */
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

        step->title = make_title(list, info->name, info->occurrence);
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

/* ---- the summary ----------------------------------------------------------------------------- */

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
    summary->undo_state = undo_state_of(list);
    if (summary->undo_state != JOBQ_UNDO_STATE_NONE) {
        rc = add_pending_undos(summary, list);
        if (rc < 0)
            return rc;
    }
    if (job->state == JOBQ_DEAD && (summary->undo_state == JOBQ_UNDO_STATE_NONE ||
                                    summary->undo_state == JOBQ_UNDO_STATE_PENDING))
        add_allowed_retries(summary, list);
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

int jobq_queue_undo_state(jobq_queue *queue, const char *id, jobq_undo_state *state_out)
{
    jobq__step_list list;
    const int rc = jobq__step_list_read(queue, id, &list);

    *state_out = rc < 0 ? JOBQ_UNDO_STATE_NONE : undo_state_of(&list);
    jobq__batch_free(&list.batch);
    return rc == JOBQ_ENOTFOUND ? 0 : rc;
}
