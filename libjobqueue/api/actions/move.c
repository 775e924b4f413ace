/* SPDX-License-Identifier: MIT
 *
 * Moves the selected waiting or dead jobs to another queue while workers keep running.
 *
 * A pass (passes.h) collects the jobs of one queue, or those with the given ids, in a plan. That
 * refuses the jobs which cannot move (move_plan.h), and the rest are then moved.
 *
 * An ordered group must not be split between two queues, so a pass also notes the groups that would
 * leave a job behind.
 */
#include <string.h>

#include <jobqueue/sys/array.h>

#include "api/actions/action_run.h"
#include "api/actions/move_plan.h"
#include "api/actions/passes.h"
#include "api/inspect/list.h"
#include "core/push/capacity.h"
#include "core/queue.h"
#include "orchestration/coordinator/catch_up.h"
#include "util/clock.h"
#include "util/str.h"

typedef struct {
    jobq__action_run *run;
    jobq__passes *passes;
    jobq__move_plan plan;
    jobq__string_set partial_groups; /* the groups that have a job which must stay */
} move_pass;

typedef struct {
    int64_t moved;
    int64_t reserved; /* jobs that could not move because workers hold them */
} move_counts;

enum { BATCH_SIZE = 100 }; /* jobs per store call; Redis copies their payloads */

static const char reserved_refusal[] =
    "a worker has just reserved it, or a transaction has locked it; repeat this";

typedef struct {
    jobq__action_run *run;
    jobq__move_plan *plan;
    int64_t target_room; /* how many more jobs the target's capacity allows */
    move_counts counts;
} move_state;

/* ---- executing a plan ------------------------------------------------------------------------ */

/* Turns the store's result for one job into a refusal, or NULL if the job has moved. JOBQ_ENOTFOUND
 * means that it is no longer waiting, so it is assumed to be reserved. */
static const char *explain_result(int result)
{
    if (result == JOBQ_EEXISTS)
        return "a job in the target queue has its unique key; cancel one of them, or repeat this "
               "when that job has ended";
    if (result == JOBQ_EPENDING)
        return "it shares its unique key with a job that must run before or after it; cancel one "
               "of them, or repeat this when the first has ended";
    return result < 0 ? reserved_refusal : NULL;
}

static bool can_share_batch(const jobq__move_candidate *a, const jobq__move_candidate *b)
{
    return a->is_dead == b->is_dead && strcmp(a->job.queue, b->job.queue) == 0;
}

/* Fills `batch` with the candidates for one store call, starting at the index *next, which it
 * advances. Jobs for which the target has no room are refused; cancelled jobs do not count
 * against its capacity. Returns the size of the batch. */
static size_t fill_batch(move_state *move, size_t *next, jobq__move_candidate *batch[BATCH_SIZE])
{
    size_t n = 0;

    for (; *next < move->plan->count && n < BATCH_SIZE; ++*next) {
        jobq__move_candidate *job = &move->plan->jobs[*next];
        const bool fits = job->is_cancelled || (int64_t)n < move->target_room;

        if (job->refusal)
            continue;
        /* A job that does not fit is tried again for the next batch, because the store may refuse
         * some jobs of this one, which leaves room. */
        if (n > 0 && (!fits || !can_share_batch(job, batch[0])))
            break;
        if (fits)
            batch[n++] = job;
        else
            job->refusal = "the target queue is full; raise its capacity, or repeat this later";
    }
    return n;
}

/* A dry run saves store calls by assuming that jobs can move. It asks the store only in two cases:
 * - A job has a unique key, which may be in use in the target.
 * - The store has accepted no job yet, so it may not support moves at all (Redis Cluster). */
static bool dry_run_needs_store(const move_state *move, jobq__move_candidate *const *batch,
                                size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (batch[i]->has_unique_key)
            return true;
    return move->counts.moved == 0;
}

static void record_results(move_state *move, jobq__move_candidate *const *batch, const int *results,
                           size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (results[i] == 0) {
            jobq__action_report(move->run, batch[i]->job, JOBQ_JOB_CHANGED, NULL);
            move->counts.moved++;
            if (!batch[i]->is_cancelled)
                move->target_room--;
        } else if (results[i] == JOBQ_ENOTFOUND) {
            move->counts.reserved++;
        }
        batch[i]->is_duplicate = results[i] == JOBQ_EEXISTS || results[i] == JOBQ_EPENDING;
        batch[i]->refusal = explain_result(results[i]);
    }
}

static int move_batch(move_state *move, jobq__move_candidate *const *batch, size_t n)
{
    jobq_slice ids[BATCH_SIZE];
    int64_t fences[BATCH_SIZE]; /* reveal that a job has run meanwhile */
    int64_t due_times[BATCH_SIZE];
    int results[BATCH_SIZE] = {0}, rc;
    jobq_queue_change change = {.source = jobq__slice_text(batch[0]->job.queue),
                                .target = jobq__slice_text(move->run->action->to),
                                .dead = batch[0]->is_dead,
                                .dry_run = move->run->action->dry_run,
                                .count = n,
                                .ids = ids,
                                .fences = fences,
                                .available_at_ms = due_times,
                                .results = results};

    for (size_t i = 0; i < n; i++) {
        ids[i] = jobq__slice_text(batch[i]->job.id);
        fences[i] = batch[i]->fence;
        due_times[i] = batch[i]->available_at_ms;
    }

    if (!change.dry_run || dry_run_needs_store(move, batch, n)) {
        rc = jobq__store_change_queue(move->run->queue->store, &change);
        if (rc < 0)
            return jobq__count_if_failed(move->run->queue, rc);
    }

    record_results(move, batch, results, n);
    return jobq__action_progress(move->run);
}

/* Deletes the records of the groups whose jobs have all left. A worker would do that, but the
 * source queue may have none. */
static void drop_empty_source_groups(jobq__store *store, const jobq__move_plan *plan)
{
    const jobq__move_candidate *jobs = plan->jobs;
    const char *cleaned_queue = "";

    for (size_t i = 0; i < plan->count; i++)
        if (jobs[i].has_group_state && !jobs[i].refusal &&
            strcmp(jobs[i].job.queue, cleaned_queue) != 0) {
            cleaned_queue = jobs[i].job.queue;
            jobq__coordinator_drop_empty_groups(store, jobq__slice_text(cleaned_queue));
        }
}

static int read_target_room(move_state *move)
{
    const jobq_action *action = move->run->action;
    const int rc = jobq__capacity_room(move->run->queue->store, jobq__slice_text(action->to),
                                       &move->target_room);

    if (action->dry_run) /* the jobs counted so far would have used up room */
        move->target_room -= action->affected;
    return rc;
}

/* After the time budget, another call continues the move. It must collect the remaining jobs again,
 * which is slow for a long queue. So if this call has taken 3 s to get here, it moves jobs for at
 * least another 3 s, even beyond its budget. */
static int move_candidates(move_state *move)
{
    const jobq_action *action = move->run->action;
    /* Only a real move by filter can be continued: its next scan finds just the remaining jobs. */
    const bool may_stop = !action->dry_run && !action->ids;
    const int64_t now_ms = jobq__clock_mono_ms();
    const int64_t earliest_end_ms = now_ms + (now_ms - move->run->started_ms);
    int rc = 0;

    for (size_t next = 0; next < move->plan->count && rc == 0;) {
        jobq__move_candidate *batch[BATCH_SIZE];
        const size_t n = fill_batch(move, &next, batch);

        rc = n > 0 ? move_batch(move, batch, n) : 0;
        if (may_stop && move->counts.moved > 0 && jobq__action_is_out_of_time(move->run) &&
            jobq__clock_mono_ms() >= earliest_end_ms)
            break;
    }
    return rc;
}

/* Moves the plan's jobs that have no refusal to the queue run->action->to, and sets the refusal of
 * those that turn out not to be movable. It may stop early if the action's time is up. Returns 0,
 * in which case it has set *counts_out, or an error code. */
static int execute_plan(jobq__action_run *run, jobq__move_plan *plan, move_counts *counts_out)
{
    move_state move = {.run = run, .plan = plan};
    int rc = read_target_room(&move);

    if (rc == 0)
        rc = move_candidates(&move);
    if (rc == 0 && !run->action->dry_run)
        drop_empty_source_groups(run->queue->store, plan);
    *counts_out = move.counts;
    return rc;
}

/* ---- passes ---------------------------------------------------------------------------------- */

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
    move_counts counts = {0};
    int rc;

    if (pass->plan.count == 0)
        return 0;
    rc = jobq__move_plan_finish(&pass->plan, run->queue->store, run->action->to,
                                has_read_all ? &pass->partial_groups : NULL);
    rc = rc < 0 ? rc : execute_plan(run, &pass->plan, &counts);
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
