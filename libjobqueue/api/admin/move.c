/* SPDX-License-Identifier: MIT
 *
 * Implements "jobqueue move", which moves waiting or dead jobs to another queue while workers keep
 * running. It handles one source queue at a time, in passes. A pass:
 *
 * 1. collects the matching jobs as "candidates";
 * 2. refuses those that depend on their queue, such as part of an ordered group (move_check.h);
 * 3. moves the rest in the order in which they would have run, because a worker of the target may
 *    start the first before the next has arrived.
 *
 * A pass can miss a job that changes its state, and cannot move one that a worker has prefetched (a
 * "held" job). Passes are therefore repeated until several have found nothing, or held jobs have
 * been awaited for MAX_WAIT_MS. Only the last pass over a queue reports the jobs that it skips.
 *
 * A job's "group" is the key, such as a customer, by which limits apply to it. The jobs of an
 * ordered group run one after another. The "action" is the operator's request. If it has a time
 * budget, a call may stop early and return a cursor for the next call.
 */
#include "api/admin/move.h"

#include <jobqueue/sys/array.h>
#include <stdlib.h>
#include <string.h>

#include "api/admin/list.h"
#include "api/admin/move_check.h"
#include "core/client/capacity.h"
#include "core/workers.h"
#include "orchestration/coordinator/catch_up.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/fd.h"
#include "util/str.h"

enum {
    BATCH = 100,        /* jobs per store call; Redis copies their payloads */
    MAX_WAIT_MS = 5000, /* for held jobs, since the last pass that moved a job */
    POLL_MS = 100,
    EMPTY_PASSES = 3 /* in a row; a job that workers keep fetching can escape one */
};

static const char held_text[] =
    "a worker has reserved it; if the worker has died, repeat this when another one has rescued it";

typedef struct {
    const char *id, *queue;
    const char *group;       /* "" if it has none or is dead */
    const char *refusal;     /* why it stays, or NULL */
    int64_t available_at_ms; /* its due time in the target queue */
    int64_t sequence;        /* orders the pushes of one millisecond */
    int64_t fence; /* its delivery count, by which the store can tell that it has run since */
    size_t number; /* the order of collection */
    bool is_dead, is_cancelled, has_unique_key;
    bool is_grouped; /* the store keeps it in a group, even if `group` is "" */
} candidate;

typedef struct {
    jobq__action_run *run;
    jobq__store *store;
    jobq__buf candidates; /* an array */
    size_t count;
    jobq__arena strings;
    jobq_workers *workers;       /* read when first needed */
    bool sees_whole_groups;      /* the pass reads all unfinished jobs of the groups */
    jobq__id_set partial_groups; /* those that have a job which must stay */
    int64_t room;                /* how many more jobs the target's capacity allows */
    int64_t moved, held;         /* numbers of jobs */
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

/* ---- candidates ------------------------------------------------------------------------------ */

static candidate *candidates_of(const move_pass *pass)
{
    return (void *)pass->candidates.p;
}

/* Returns the due time that keeps the job's place in the target. A job that a limit has let through
 * ("admitted"), or that was put at the front, loses that status in the move. The time of its push
 * keeps it ahead of the jobs that were behind it. */
static int64_t due_time_in_target(const jobq_record *job)
{
    const bool is_ahead = job->admission & JOBQ_ADMISSION_ADMITTED || job->goes_first;

    return is_ahead ? job->enqueued_at_ms : job->available_at_ms;
}

static int add_candidate(move_pass *pass, const jobq_info *info)
{
    const jobq_record *job = info->record;
    const bool is_dead = job->state == JOBQ_DEAD;
    const jobq_slice group = info->group.p && !is_dead ? info->group : jobq__slice_text("");
    candidate item = {.id = jobq__arena_copy(&pass->strings, job->id.p, job->id.n),
                      .queue = jobq__arena_copy(&pass->strings, job->queue.p, job->queue.n),
                      .group = jobq__arena_copy(&pass->strings, group.p, group.n),
                      .available_at_ms = due_time_in_target(job),
                      .sequence = job->sequence,
                      .fence = job->fence,
                      .number = pass->count++,
                      .is_dead = is_dead,
                      .is_cancelled = is_dead && job->reason == JOBQ_REASON_CANCELLED,
                      .has_unique_key = job->unique.p != NULL,
                      .is_grouped = job->group.p != NULL};
    const int rc = jobq__move_check_job(pass->store, job, &item.refusal);

    jobq__buf_add(&pass->candidates, &item, sizeof(item));
    if (!item.id || !item.queue || !item.group || pass->candidates.failed)
        return jobq__error_nomem();
    return rc;
}

static int compare_ids(const void *a, const void *b)
{
    return strcmp(((const candidate *)a)->id, ((const candidate *)b)->id);
}

static int compare_groups(const void *left, const void *right)
{
    const candidate *a = left, *b = right;
    const int order = strcmp(a->queue, b->queue);

    return order ? order : strcmp(a->group, b->group);
}

static int compare_run_order(const void *left, const void *right)
{
    const candidate *a = left, *b = right;

    if (a->available_at_ms != b->available_at_ms)
        return a->available_at_ms < b->available_at_ms ? -1 : 1;
    if (a->sequence != b->sequence)
        return a->sequence < b->sequence ? -1 : 1;
    return (a->number > b->number) - (a->number < b->number);
}

/* A job that changes its state can be listed twice. */
static void remove_duplicates(move_pass *pass)
{
    candidate *jobs = candidates_of(pass);
    size_t count = 1;

    qsort(jobs, pass->count, sizeof(*jobs), compare_ids);
    for (size_t i = 1; i < pass->count; i++)
        if (compare_ids(&jobs[i], &jobs[count - 1]) != 0)
            jobs[count++] = jobs[i];
    pass->count = count;
}

/* Sets the refusal of the `count` jobs, which are those of one group, if that group cannot move. */
static int refuse_group_if_unmovable(move_pass *pass, candidate *jobs, size_t count)
{
    const jobq_slice group = jobq__slice_text(jobs->group);
    bool is_whole = pass->sees_whole_groups && !jobq__id_set_has(&pass->partial_groups, group);
    const char *refusal = NULL;
    int rc;

    for (size_t i = 0; i < count; i++)
        is_whole &= !jobs[i].refusal;
    rc = jobq__move_check_group(pass->store, jobs->queue, pass->run->action->to, group, is_whole,
                                &refusal);
    for (size_t i = 0; i < count; i++)
        if (!jobs[i].refusal)
            jobs[i].refusal = refusal;
    return rc;
}

static int refuse_unmovable_groups(move_pass *pass)
{
    candidate *jobs = candidates_of(pass);
    int rc = 0;

    qsort(jobs, pass->count, sizeof(*jobs), compare_groups);
    for (size_t first = 0, end = 0; first < pass->count && rc == 0; first = end) {
        while (end < pass->count && compare_groups(&jobs[first], &jobs[end]) == 0)
            end++;
        if (*jobs[first].group)
            rc = refuse_group_if_unmovable(pass, jobs + first, end - first);
    }
    return rc;
}

static void report_skipped(jobq__action_run *run, const char *id, const char *reason)
{
    jobq__action_skip(run, "cannot move job \"%.200s\": %s", id, reason);
}

/* Frees the pass. With `reports_refusals`, it first reports the refused jobs as skipped. */
static void end_pass(move_pass *pass, bool reports_refusals)
{
    const candidate *jobs = candidates_of(pass);

    for (size_t i = 0; reports_refusals && i < pass->count; i++)
        if (jobs[i].refusal)
            report_skipped(pass->run, jobs[i].id, jobs[i].refusal);
    jobq__buf_free(&pass->candidates);
    jobq__arena_free(&pass->strings);
    jobq__id_set_free(&pass->partial_groups);
    jobq_workers_free(pass->workers);
}

/* ---- moving ---------------------------------------------------------------------------------- */

/* Turns the store's result for one job into a refusal, or NULL if the job has moved. JOBQ_ENOTFOUND
 * means that it is no longer waiting, so it is assumed to be held. */
static const char *explain_result(int result)
{
    if (result == JOBQ_EEXISTS)
        return "a job in the target queue has its unique key; cancel one of them, or repeat this "
               "when that job has ended";
    if (result == JOBQ_EPENDING)
        return "it shares its unique key with a job that must run before or after it; cancel one "
               "of them, or repeat this when the first has ended";
    return result < 0 ? held_text : NULL;
}

/* Fills `batch` with the candidates for one store call, starting at the index *next, which it
 * advances. They share their source queue, and are all dead or all waiting. Jobs for which the
 * target has no room are refused. Returns the size of the batch. */
static size_t fill_batch(move_pass *pass, size_t *next, candidate *batch[BATCH])
{
    size_t n = 0;

    for (; *next < pass->count && n < BATCH; ++*next) {
        candidate *job = &candidates_of(pass)[*next];
        const bool fits = job->is_cancelled || (int64_t)n < pass->room;

        if (job->refusal)
            continue;
        if (n > 0 && (!fits || job->is_dead != batch[0]->is_dead ||
                      strcmp(job->queue, batch[0]->queue) != 0))
            break;
        if (fits)
            batch[n++] = job;
        else
            job->refusal = "the target queue is full; raise its capacity, or repeat this later";
    }
    return n;
}

/* Moves the jobs in one store call, and updates their refusals and the pass's counters. */
static int move_batch(move_pass *pass, candidate *const *batch, size_t n)
{
    const int64_t moved_before = pass->moved;
    jobq_slice ids[BATCH];
    int64_t fences[BATCH], times[BATCH];
    int results[BATCH] = {0}, rc;
    jobq_queue_change change = {.source = jobq__slice_text(batch[0]->queue),
                                .target = jobq__slice_text(pass->run->action->to),
                                .dead = batch[0]->is_dead,
                                .dry_run = pass->run->action->dry_run,
                                .count = n,
                                .ids = ids,
                                .fences = fences,
                                .available_at_ms = times,
                                .results = results};
    /* A dry run calls the store only for its first batch, to learn whether the store supports
     * moves, and for batches with unique keys, which may be in use in the target. */
    bool needs_store = !change.dry_run || pass->moved == 0;

    for (size_t i = 0; i < n; i++) {
        ids[i] = jobq__slice_text(batch[i]->id);
        fences[i] = batch[i]->fence;
        times[i] = batch[i]->available_at_ms;
        needs_store |= batch[i]->has_unique_key;
    }

    if (needs_store) {
        rc = jobq__store_change_queue(pass->store, &change);
        if (rc < 0)
            return jobq__count_if_failed(pass->run->queue, rc);
    }

    for (size_t i = 0; i < n; i++) {
        /* A dry run does not report a job that a worker has just taken. */
        if (results[i] != JOBQ_ENOTFOUND || !change.dry_run)
            batch[i]->refusal = explain_result(results[i]);
        if (results[i] == JOBQ_ENOTFOUND)
            pass->held++;
        if (results[i] != 0)
            continue;
        pass->moved++;
        if (!batch[i]->is_cancelled) /* cancelled jobs do not count towards a capacity */
            pass->room--;
    }
    return jobq__action_count(pass->run, pass->moved - moved_before);
}

/* Deletes the state of the groups whose jobs have all left. A worker would do that, but the source
 * queue may have none. */
static void drop_empty_source_groups(const move_pass *pass)
{
    const candidate *jobs = candidates_of(pass);
    const char *updated = "";

    for (size_t i = 0; i < pass->count; i++)
        if (jobs[i].is_grouped && !jobs[i].refusal && strcmp(jobs[i].queue, updated) != 0) {
            updated = jobs[i].queue;
            jobq__coordinator_drop_empty_groups(pass->store, jobq__slice_text(updated));
        }
}

/* Checks, sorts and moves the candidates. If the action's time budget ends this early, the next
 * call must collect them again. To keep that below half of the total time, this continues for at
 * least as long as collecting them took. */
static int move_candidates(move_pass *pass)
{
    const jobq_action *action = pass->run->action;
    const bool may_stop = !action->dry_run && !action->ids;
    int64_t now_ms, earliest_end_ms;
    int rc;

    if (pass->count == 0)
        return 0;
    remove_duplicates(pass);
    rc = refuse_unmovable_groups(pass);
    rc = rc < 0 ? rc : jobq__capacity_room(pass->store, jobq__slice_text(action->to), &pass->room);
    if (action->dry_run) /* the jobs that it has counted so far would have used up room */
        pass->room -= action->affected;
    qsort(pass->candidates.p, pass->count, sizeof(candidate), compare_run_order);

    now_ms = jobq__clock_mono_ms();
    earliest_end_ms = now_ms + (now_ms - pass->run->started_ms);
    for (size_t next = 0; next < pass->count && rc == 0;) {
        candidate *batch[BATCH];
        const size_t n = fill_batch(pass, &next, batch);

        rc = n > 0 ? move_batch(pass, batch, n) : 0;
        if (may_stop && pass->moved > 0 && jobq__action_is_out_of_time(pass->run) &&
            jobq__clock_mono_ms() >= earliest_end_ms)
            break;
    }
    return rc;
}

static int apply_pass(move_pass *pass)
{
    const int rc = move_candidates(pass);

    if (rc == 0 && !pass->run->action->dry_run)
        drop_empty_source_groups(pass);
    return rc;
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
        rc = add_candidate(pass, job);
    jobq_info_free(job);
    return rc;
}

int jobq__move_ids(jobq__action_run *run)
{
    const jobq_action *action = run->action;
    move_pass pass = {.run = run, .store = run->queue->store};
    int rc = 0;

    for (size_t i = 0; i < action->id_count && rc == 0; i++)
        rc = add_by_id(&pass, action->ids[i] ? action->ids[i] : "");
    rc = rc < 0 ? rc : apply_pass(&pass);
    end_pass(&pass, /* reports_refusals */ rc == 0);
    return rc < 0 ? rc : jobq__action_result(action);
}

/* ---- by filter ------------------------------------------------------------------------------- */

/* Where the next call continues if the action's time budget runs out. */
typedef struct {
    int64_t empty_passes;              /* in a row */
    int64_t waited_ms;                 /* for held jobs */
    char queue[JOBQ_SCAN_CURSOR_SIZE]; /* the current source; they are visited in name order */
} progress;

/* Applies the filter, and returns 1 for a match, 0 or an error code. It also notes the groups that
 * cannot move as a whole, because a job is in progress or does not match. Jobs that were pushed
 * after the action began need not match. */
static int select_job(void *context, const jobq_info *info)
{
    move_pass *pass = context;
    const jobq_record *job = info->record;
    const int matches = jobq__selection_matches(&pass->run->selection, info, pass->store);
    /* JOBQ_ADMISSION_ORDERED marks a job that holds up its ordered group while it awaits a
     * retry. */
    const bool is_in_progress =
        job->state == JOBQ_RESERVED || job->admission == JOBQ_ADMISSION_ORDERED;
    const bool stays_behind = !matches && job->enqueued_at_ms <= pass->run->selection.until_ms;

    if (info->group.p && (is_in_progress || stays_behind) &&
        jobq__id_set_add(&pass->partial_groups, info->group) < 0)
        return JOBQ_ENOMEM;
    return matches;
}

/* Makes a matching job a candidate, unless it is running. A job that is only prefetched is
 * included, because its worker may return it in time. A worker reports at most
 * JOBQ_MAX_RUNNING_JOBS, so if its list is full, the job is assumed to be running. */
static int add_unless_running(void *context, const jobq_info *job)
{
    move_pass *pass = context;
    const jobq_worker_info *worker;
    int rc;

    if (job->record->state != JOBQ_RESERVED)
        return add_candidate(pass, job);
    if (!pass->workers) {
        rc = jobq_queue_workers(pass->run->queue, &pass->workers);
        if (rc < 0)
            return rc;
    }
    worker = jobq__workers_find(pass->workers, job->record->reserved_by);
    if (worker && (worker->job_count == JOBQ_MAX_RUNNING_JOBS ||
                   jobq__worker_is_running(worker, job->record->id.p)))
        return 0;
    return add_candidate(pass, job);
}

static int collect_matches(move_pass *pass, const char *queue)
{
    jobq__selection selection = pass->run->selection;
    char cursor[JOBQ_SCAN_CURSOR_SIZE] = "";

    pass->sees_whole_groups = selection.states == JOBQ__ANY_WAITING;
    /* A prefetched job is still waiting to run, but the store lists it as reserved. */
    if (selection.states & (JOBQ_STATE_BIT(JOBQ_READY) | JOBQ_STATE_BIT(JOBQ_BLOCKED)))
        selection.states |= JOBQ__ONLY_RESERVED;
    selection.filter.queue = queue;
    selection.needs_only_ids = true;
    selection.selects = select_job;
    selection.context = pass;
    return jobq__action_scan(pass->run, &selection, /* has_budget */ false, cursor,
                             add_unless_running, pass);
}

/* Updates `at` after a pass, and returns whether another must follow. If only held jobs remain, it
 * sleeps for POLL_MS first. */
static bool prepare_next_pass(const move_pass *pass, progress *at, int64_t started_ms)
{
    if (pass->run->action->dry_run)
        return false;
    if (pass->moved + pass->held == 0)
        return ++at->empty_passes < EMPTY_PASSES;

    at->empty_passes = 0;
    if (pass->moved > 0) {
        at->waited_ms = 0;
        return true;
    }
    if (at->waited_ms >= MAX_WAIT_MS)
        return false;
    at->waited_ms += jobq__clock_mono_ms() - started_ms + POLL_MS;
    jobq__fd_wait(/* only sleep */ -1, POLL_MS);
    return true;
}

/* Runs the passes over at->queue. Sets *is_unfinished_out if the time budget has run out before the
 * last one. */
static int move_from_queue(jobq__action_run *run, progress *at, bool *is_unfinished_out)
{
    bool repeats;
    int rc;

    do {
        const int64_t started_ms = jobq__clock_mono_ms();
        move_pass pass = {.run = run, .store = run->queue->store};

        rc = collect_matches(&pass, at->queue);
        rc = rc < 0 ? rc : apply_pass(&pass);
        repeats = rc >= 0 && prepare_next_pass(&pass, at, started_ms);
        end_pass(&pass, /* reports_refusals */ rc >= 0 && !repeats);
    } while (repeats && !jobq__action_is_out_of_time(run));

    if (!repeats)
        at->empty_passes = at->waited_ms = 0;
    *is_unfinished_out = repeats;
    return rc < 0 ? rc : 0;
}

static bool is_source(const jobq__action_run *run, const char *queue)
{
    const char *selected = run->selection.filter.queue;

    return selected ? strcmp(queue, selected) == 0 : strcmp(queue, run->action->to) != 0;
}

int jobq__move_matches(jobq__action_run *run)
{
    progress at = {0};
    int64_t *const numbers[] = {&at.empty_passes, &at.waited_ms};
    jobq__names queues = {0};
    bool has_begun = false, is_unfinished = false;
    int rc = jobq__action_restore(run, numbers, JOBQ_ARRAY_LENGTH(numbers), at.queue);

    rc = rc < 0 ? rc : jobq_queue_names(run->queue, &queues.names, &queues.count);
    for (size_t i = 0; i < queues.count && rc == 0 && !is_unfinished; i++) {
        if (strcmp(queues.names[i], at.queue) < 0 || !is_source(run, queues.names[i]))
            continue;
        jobq__format(at.queue, sizeof(at.queue), "%s", queues.names[i]);
        /* Each call works on at least one queue, so that it always makes progress. */
        if (has_begun && jobq__action_is_out_of_time(run))
            is_unfinished = true;
        else
            rc = move_from_queue(run, &at, &is_unfinished);
        has_begun = true;
    }

    if (is_unfinished)
        jobq__action_save(run, numbers, JOBQ_ARRAY_LENGTH(numbers), at.queue);
    jobq_names_free(queues.names, queues.count);
    return rc < 0 ? rc : 0;
}
