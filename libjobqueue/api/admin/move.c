/* SPDX-License-Identifier: MIT
 *
 * Implements "jobqueue move", which moves waiting or dead jobs to another queue while workers keep
 * running. `run->action` is the operator's request, and its field `to` is the target queue.
 *
 * A "pass" collects the requested jobs in a plan, which refuses those that cannot move
 * (move_plan.h), and then moves the rest (move_execute.h). jobq__move_ids makes one pass over a
 * list of ids. jobq__move_matches makes several over each queue, for the jobs that match a filter.
 *
 * Jobs can have a group, such as a customer. A group whose jobs run in order must not be split
 * between two queues, so a pass also notes the groups that would leave a job behind.
 */
#include "api/admin/move.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "api/admin/list.h"
#include "api/admin/move_execute.h"
#include "core/workers.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fd.h"
#include "util/str.h"

typedef struct {
    jobq__action_run *run;
    jobq__move_plan plan;
    jobq__move_counts counts;
    jobq_workers *workers;       /* read when first needed */
    jobq__id_set partial_groups; /* the groups that have a job which must stay */
} move_pass;

int jobq__move_check_target(const char *target, const char *source)
{
    if (!target)
        return jobq__error_invalid("to", "a move needs the option \"to\", the target queue");
    if (source && strcmp(source, target) == 0)
        return jobq__error_invalid("to", "to must differ from queue, got \"%.200s\" for both",
                                   target);
    return jobq__check_queue(target, strlen(target));
}

static void report_skipped(jobq__action_run *run, const char *id, const char *reason)
{
    jobq__action_skip(run, "cannot move job \"%.200s\": %s", id, reason);
}

static void report_refusals(const move_pass *pass)
{
    const jobq__move_candidate *jobs = pass->plan.jobs;

    for (size_t i = 0; i < pass->plan.count; i++)
        if (jobs[i].refusal)
            report_skipped(pass->run, jobs[i].id, jobs[i].refusal);
}

static void free_pass(move_pass *pass)
{
    jobq__move_plan_free(&pass->plan);
    jobq__id_set_free(&pass->partial_groups);
    jobq_workers_free(pass->workers);
}

/* Moves the collected jobs. `partial_groups` is complete only if the pass has read the jobs of all
 * waiting states. Otherwise the plan must assume that every group leaves a job behind. */
static int check_and_move(move_pass *pass, bool has_read_all_waiting)
{
    jobq__action_run *run = pass->run;
    int rc;

    if (pass->plan.count == 0)
        return 0;
    rc = jobq__move_plan_finish(&pass->plan, run->queue->store, run->action->to,
                                has_read_all_waiting ? &pass->partial_groups : NULL);
    return rc < 0 ? rc : jobq__move_execute(run, &pass->plan, &pass->counts);
}

/* ---- by id ----------------------------------------------------------------------------------- */

static int add_by_id(move_pass *pass, const char *id)
{
    jobq__action_run *run = pass->run;
    jobq_info *job = NULL;
    int rc = jobq__info_find(run->queue, jobq__slice(NULL, 0), id, strlen(id), &job);

    if (rc == JOBQ_ENOTFOUND)
        report_skipped(run, id, "no waiting or dead job has this id");
    if (rc < 0)
        return rc == JOBQ_ENOTFOUND ? 0 : rc;
    if (!(run->selection.states & JOBQ_STATE_BIT(job->record->state)))
        jobq__action_skip(run, "cannot move job \"%s\": it is %s", id,
                          jobq_state_name((jobq_state)job->record->state));
    else if (strcmp(job->record->queue.p, run->action->to) == 0)
        report_skipped(run, id, "it is in the target queue already");
    else
        rc = jobq__move_plan_add(&pass->plan, run->queue->store, job);
    jobq_info_free(job);
    return rc;
}

int jobq__move_ids(jobq__action_run *run)
{
    const jobq_action *action = run->action;
    move_pass pass = {.run = run};
    int rc = 0;

    for (size_t i = 0; i < action->id_count && rc == 0; i++)
        rc = add_by_id(&pass, action->ids[i] ? action->ids[i] : "");
    rc = rc < 0 ? rc : check_and_move(&pass, /* has_read_all_waiting */ false);
    if (rc == 0)
        report_refusals(&pass);
    free_pass(&pass);
    return rc < 0 ? rc : jobq__action_result(action);
}

/* ---- by filter ------------------------------------------------------------------------------- */

/* One pass over a queue is not enough. It can miss a job that changes its state during the scan. It
 * also cannot move a job that a worker has prefetched (reserved), but may yet return unstarted.
 *
 * Passes are therefore repeated until EMPTY_PASSES in a row have found nothing to move, or reserved
 * jobs have been awaited for MAX_WAIT_MS. Only the last pass reports the jobs that it skips. */
enum { EMPTY_PASSES = 3, MAX_WAIT_MS = 5000, POLL_MS = 100 };

/* Where the next call continues if the action's time budget runs out. */
typedef struct {
    int64_t empty_passes;              /* in a row */
    int64_t waited_ms;                 /* for reserved jobs, since a pass last moved a job */
    char queue[JOBQ_SCAN_CURSOR_SIZE]; /* the current source; they are visited in name order */
} move_progress;

/* Whether this job keeps its group from moving as a whole, because it is in progress or the filter
 * leaves it out. A job that was pushed after the action began never matches, and is disregarded
 * while it waits. */
static bool splits_group(const jobq_record *job, bool matches_filter, int64_t action_began_ms)
{
    /* A failed job of an ordered group keeps its turn, and the others wait for its next attempt. */
    const bool group_awaits_its_retry = job->admission == JOBQ_ADMISSION_ORDERED;

    if (job->state == JOBQ_RESERVED || group_awaits_its_retry)
        return true;
    return !matches_filter && job->enqueued_at_ms <= action_began_ms;
}

/* Called for each scanned job. Returns 1 if it matches the filter, 0 if not, or an error code. */
static int filter_and_note_partial_group(void *context, const jobq_info *info)
{
    move_pass *pass = context;
    const int64_t action_began_ms = pass->run->selection.until_ms;
    const int matches =
        jobq__selection_matches(&pass->run->selection, info, pass->run->queue->store);

    if (info->group.p && splits_group(info->record, matches != 0, action_began_ms) &&
        jobq__id_set_add(&pass->partial_groups, info->group) < 0)
        return JOBQ_ENOMEM;
    return matches;
}

/* Adds a matching job to the plan, unless it is running. A job that is only prefetched is
 * included, because its worker may return it in time. A worker reports at most
 * JOBQ_MAX_RUNNING_JOBS, so if its list is full, the job is assumed to be running. */
static int add_unless_running(void *context, const jobq_info *job)
{
    move_pass *pass = context;
    const jobq_worker_info *worker;
    int rc;

    if (job->record->state != JOBQ_RESERVED)
        return jobq__move_plan_add(&pass->plan, pass->run->queue->store, job);
    if (!pass->workers) {
        rc = jobq_queue_workers(pass->run->queue, &pass->workers);
        if (rc < 0)
            return rc;
    }
    worker = jobq__workers_find(pass->workers, job->record->reserved_by);
    if (worker && (worker->job_count == JOBQ_MAX_RUNNING_JOBS ||
                   jobq__worker_has_started_job(worker, job->record->id.p)))
        return 0;
    return jobq__move_plan_add(&pass->plan, pass->run->queue->store, job);
}

/* Fills the plan. The scan is given a custom test instead of the filter, because the jobs that do
 * not match are of interest too: they show which groups would be split. */
static int collect_matches(move_pass *pass, const char *queue)
{
    jobq__selection selection = pass->run->selection;
    char cursor[JOBQ_SCAN_CURSOR_SIZE] = "";

    /* A prefetched job is still waiting to run, but the store lists it as reserved. */
    if (selection.states & (JOBQ_STATE_BIT(JOBQ_READY) | JOBQ_STATE_BIT(JOBQ_BLOCKED)))
        selection.states |= JOBQ__ONLY_RESERVED;
    selection.filter.queue = queue;
    selection.needs_only_ids = true;
    selection.custom_test = filter_and_note_partial_group;
    selection.context = pass;
    return jobq__action_scan(pass->run, &selection, /* has_budget */ false, cursor,
                             add_unless_running, pass);
}

/* Updates `progress` after a pass, and returns whether another must follow. If only reserved jobs
 * remain, it sleeps for POLL_MS first. */
static bool prepare_next_pass(const move_pass *pass, move_progress *progress, int64_t started_ms)
{
    if (pass->run->action->dry_run)
        return false;
    if (pass->counts.moved + pass->counts.reserved == 0)
        return ++progress->empty_passes < EMPTY_PASSES;

    progress->empty_passes = 0;
    if (pass->counts.moved > 0) {
        progress->waited_ms = 0;
        return true;
    }
    if (progress->waited_ms >= MAX_WAIT_MS)
        return false;
    progress->waited_ms += jobq__clock_mono_ms() - started_ms + POLL_MS;
    jobq__fd_wait(/* only sleep */ -1, POLL_MS);
    return true;
}

/* Runs the passes over progress->queue. Sets *is_unfinished_out if the time budget has run out
 * before the last one. */
static int move_from_queue(jobq__action_run *run, move_progress *progress, bool *is_unfinished_out)
{
    const bool reads_all_waiting = run->selection.states == JOBQ__ANY_WAITING;
    bool repeats;
    int rc;

    do {
        const int64_t started_ms = jobq__clock_mono_ms();
        move_pass pass = {.run = run};

        rc = collect_matches(&pass, progress->queue);
        rc = rc < 0 ? rc : check_and_move(&pass, reads_all_waiting);
        repeats = rc >= 0 && prepare_next_pass(&pass, progress, started_ms);
        if (rc >= 0 && !repeats)
            report_refusals(&pass);
        free_pass(&pass);
    } while (repeats && !jobq__action_is_out_of_time(run));

    if (!repeats)
        progress->empty_passes = progress->waited_ms = 0;
    *is_unfinished_out = repeats;
    return rc < 0 ? rc : 0;
}

/* Without a queue in the filter, jobs are taken from all queues except the target. */
static bool is_source(const jobq__action_run *run, const char *queue)
{
    const char *selected = run->selection.filter.queue;

    return selected ? strcmp(queue, selected) == 0 : strcmp(queue, run->action->to) != 0;
}

/* Moves the matching jobs of each source queue. If time runs out, `progress` is saved in the
 * action's cursor, from which the next call restores it. */
int jobq__move_matches(jobq__action_run *run)
{
    move_progress progress = {0};
    int64_t *const cursor_fields[] = {&progress.empty_passes, &progress.waited_ms};
    jobq__names queues = {0};
    bool has_begun = false, is_unfinished = false;
    int rc = jobq__action_restore_cursor(run, cursor_fields, JOBQ_ARRAY_LENGTH(cursor_fields),
                                         progress.queue);

    rc = rc < 0 ? rc : jobq_queue_names(run->queue, &queues.names, &queues.count);
    for (size_t i = 0; i < queues.count && rc == 0 && !is_unfinished; i++) {
        const bool was_done_by_earlier_call = strcmp(queues.names[i], progress.queue) < 0;

        if (was_done_by_earlier_call || !is_source(run, queues.names[i]))
            continue;
        jobq__format(progress.queue, sizeof(progress.queue), "%s", queues.names[i]);
        /* Each call works on at least one queue, so that it always makes progress. */
        if (has_begun && jobq__action_is_out_of_time(run))
            is_unfinished = true;
        else
            rc = move_from_queue(run, &progress, &is_unfinished);
        has_begun = true;
    }

    if (is_unfinished)
        jobq__action_save_cursor(run, cursor_fields, JOBQ_ARRAY_LENGTH(cursor_fields),
                                 progress.queue);
    jobq_names_free(queues.names, queues.count);
    return rc < 0 ? rc : 0;
}
