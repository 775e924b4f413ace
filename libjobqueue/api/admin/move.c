/* SPDX-License-Identifier: MIT
 *
 * Moves the selected waiting or dead jobs to another queue while workers keep running.
 *
 * A pass (passes.h) collects the jobs of one queue, or those with the given ids, in a plan. That
 * refuses the jobs which cannot move (move_plan.h), and the rest are then moved (move_execute.h).
 *
 * An ordered group must not be split between two queues, so a pass also notes the groups that would
 * leave a job behind.
 */
#include <jobqueue/sys/array.h>
#include <string.h>

#include "api/admin/list.h"
#include "api/admin/move_execute.h"
#include "api/admin/passes.h"
#include "util/str.h"

typedef struct {
    jobq__action_run *run;
    jobq__passes *passes;
    jobq__move_plan plan;
    jobq__string_set partial_groups; /* the groups that have a job which must stay */
} move_pass;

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
        jobq__string_set_add(&pass->partial_groups, info->group) < 0)
        return JOBQ_ENOMEM;
    return matches;
}

static int visit_job(void *context, const jobq_info *job)
{
    move_pass *pass = context;
    jobq__action_run *run = pass->run;

    if (job->record->state == JOBQ_RESERVED)
        return jobq__pass_await_unless_started(pass->passes, job->record);
    if (strcmp(job->record->queue.p, run->action->to) != 0)
        return jobq__move_plan_add(&pass->plan, run->queue->store, job);
    jobq__action_skip(run, jobq__action_job_of(job->record), JOBQ_SKIP_REFUSED,
                      "it is in the target queue already");
    return 0;
}

/* Fills the plan. The scan is given a custom test instead of the filter, because the jobs that do
 * not match are of interest too: they show which groups would be split. */
static int collect_matches(move_pass *pass, const char *queue)
{
    jobq__selection selection = pass->run->selection;
    char cursor[JOBQ_SCAN_CURSOR_SIZE] = "";

    selection.states = jobq__pass_states(pass->run);
    selection.filter.queue = queue;
    selection.needs_only_ids = true;
    selection.custom_test = filter_and_note_partial_group;
    selection.context = pass;
    return jobq__action_scan(pass->run, &selection, /* has_budget */ false, cursor, visit_job,
                             pass);
}

static int check_and_move(move_pass *pass)
{
    jobq__action_run *run = pass->run;
    /* `partial_groups` is complete only if the pass has read all waiting jobs. */
    const bool has_read_all = !run->targets && run->selection.states == JOBQ__ANY_WAITING;
    jobq__move_counts counts = {0};
    int rc;

    if (pass->plan.count == 0)
        return 0;
    rc = jobq__move_plan_finish(&pass->plan, run->queue->store, run->action->to,
                                has_read_all ? &pass->partial_groups : NULL);
    rc = rc < 0 ? rc : jobq__move_execute(run, &pass->plan, &counts);
    pass->passes->changed += counts.moved;
    pass->passes->awaited += counts.reserved;
    return rc;
}

static void report_refusals(const move_pass *pass)
{
    const jobq__move_candidate *jobs = pass->plan.jobs;

    for (size_t i = 0; i < pass->plan.count; i++)
        if (jobs[i].refusal)
            jobq__action_skip(pass->run, jobs[i].job,
                              jobs[i].is_duplicate ? JOBQ_SKIP_DUPLICATE : JOBQ_SKIP_REFUSED,
                              jobs[i].refusal);
}

/* Runs the passes over `queue`, which is NULL with ids. Sets *is_unfinished_out if the time budget
 * has run out before the last one. */
static int run_passes(jobq__passes *passes, const char *queue, bool *is_unfinished_out)
{
    jobq__action_run *run = passes->run;
    bool repeats = false;
    int rc;

    do {
        move_pass pass = {.run = run, .passes = passes};

        rc = collect_matches(&pass, queue);
        rc = rc < 0 ? rc : check_and_move(&pass);
        if (rc == 0 && !run->action->dry_run)
            rc = jobq__pass_finish(passes, &repeats);
        if (rc == 0 && !repeats)
            report_refusals(&pass);
        jobq__move_plan_free(&pass.plan);
        jobq__string_set_free(&pass.partial_groups);
    } while (rc == 0 && repeats && !jobq__action_is_out_of_time(run));

    jobq__passes_free(passes);
    if (!repeats)
        passes->count = passes->empty_count = passes->idle_ms = 0;
    *is_unfinished_out = repeats;
    return rc;
}

/* Without a queue in the filter, jobs are taken from all queues except the target. */
static bool is_source(const jobq__action_run *run, const char *queue)
{
    const char *selected = run->selection.filter.queue;

    return selected ? strcmp(queue, selected) == 0 : strcmp(queue, run->action->to) != 0;
}

int jobq__move_selected(jobq__action_run *run)
{
    jobq__passes passes = {.run = run};
    int64_t *const cursor_fields[] = {&passes.count, &passes.empty_count, &passes.idle_ms};
    char source[JOBQ_SCAN_CURSOR_SIZE]; /* the queues are visited in name order */
    jobq__names queues = {0};
    bool has_begun = false, is_unfinished = false;
    int rc;

    if (run->targets)
        return run_passes(&passes, NULL, &is_unfinished);

    rc = jobq__action_restore_cursor(run, cursor_fields, JOBQ_ARRAY_LENGTH(cursor_fields), source);
    rc = rc < 0 ? rc : jobq_queue_names(run->queue, &queues.names, &queues.count);
    for (size_t i = 0; i < queues.count && rc == 0 && !is_unfinished; i++) {
        const bool was_done_by_earlier_call = strcmp(queues.names[i], source) < 0;

        if (was_done_by_earlier_call || !is_source(run, queues.names[i]))
            continue;
        jobq__format(source, sizeof(source), "%s", queues.names[i]);
        /* Each call works on at least one queue, so that it always makes progress. */
        if (has_begun && jobq__action_is_out_of_time(run))
            is_unfinished = true;
        else
            rc = run_passes(&passes, source, &is_unfinished);
        has_begun = true;
    }

    if (is_unfinished)
        jobq__action_save_cursor(run, cursor_fields, JOBQ_ARRAY_LENGTH(cursor_fields), source);
    jobq_names_free(queues.names, queues.count);
    return rc < 0 ? rc : 0;
}
