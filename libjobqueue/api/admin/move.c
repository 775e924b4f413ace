/* SPDX-License-Identifier: MIT
 *
 * Implements "jobqueue move", which moves waiting or dead jobs to another queue while workers keep
 * running. `run->action` is the operator's request, and its field `to` is the target queue.
 *
 * The work is done in passes. A pass:
 *
 * 1. collects the requested jobs as "candidates";
 * 2. refuses those that depend on their queue, such as the jobs of a chain (move_check.h);
 * 3. moves the rest in the order in which they would have run, because a worker of the target may
 *    start the first before the next has arrived.
 *
 * The entry points are in the last two sections. jobq__move_ids makes one pass over a list of ids.
 * jobq__move_matches makes several passes over each queue, for the jobs that match a filter.
 *
 * Jobs can have a group, such as a customer. If a group's jobs must run in order, moving only some
 * of them would let the two parts run side by side. Such a group moves as a whole or not at all.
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
    BATCH_SIZE = 100,   /* jobs per store call; Redis copies their payloads */
    MAX_WAIT_MS = 5000, /* for reserved jobs, since the last pass that moved a job */
    POLL_MS = 100,
    EMPTY_PASSES = 3 /* in a row; a job that workers keep fetching can escape one */
};

static const char reserved_refusal[] =
    "a worker has reserved it; if the worker has died, repeat this when another one has rescued it";

typedef struct {
    const char *id, *queue;
    const char *group;       /* "" if it has none or is dead */
    const char *refusal;     /* why it stays, or NULL */
    int64_t available_at_ms; /* its due time in the target queue */
    int64_t sequence;        /* orders the pushes of one millisecond */
    int64_t fence;   /* its delivery count, by which the store can tell that it has run since */
    size_t position; /* the order of collection */
    bool is_dead, is_cancelled, has_unique_key;
    bool has_group_state; /* the source queue's limits track it, even if `group` is "" */
} candidate;

typedef struct {
    jobq__action_run *run;
    jobq__store *store;
    jobq__buf candidates; /* an array */
    size_t count;
    jobq__arena strings;
    jobq_workers *workers;               /* read when first needed */
    bool sees_whole_groups;              /* the pass reads all unfinished jobs of the groups */
    jobq__id_set partial_groups;         /* the groups that have a job which must stay */
    int64_t target_room;                 /* how many more jobs the target's capacity allows */
    int64_t moved_count, reserved_count; /* jobs moved, and jobs that workers still hold */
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

/* Returns the due time that keeps the job's place in the target, which sorts by that time.
 *
 * Suppose that A was pushed at 10:00 and B at 10:01, and that A became due again at 10:05 after a
 * failure. A can still be ahead of B, because the source's limits have let it through ("admitted"
 * it) or put it at the front. The move clears both marks, so A is backdated to 10:00. */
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
                      .position = pass->count++,
                      .is_dead = is_dead,
                      .is_cancelled = is_dead && job->reason == JOBQ_REASON_CANCELLED,
                      .has_unique_key = job->unique.p != NULL,
                      .has_group_state = job->group.p != NULL};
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
    return (a->position > b->position) - (a->position < b->position);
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

static void report_refusals(const move_pass *pass)
{
    const candidate *jobs = candidates_of(pass);

    for (size_t i = 0; i < pass->count; i++)
        if (jobs[i].refusal)
            report_skipped(pass->run, jobs[i].id, jobs[i].refusal);
}

static void free_pass(move_pass *pass)
{
    jobq__buf_free(&pass->candidates);
    jobq__arena_free(&pass->strings);
    jobq__id_set_free(&pass->partial_groups);
    jobq_workers_free(pass->workers);
}

/* ---- moving ---------------------------------------------------------------------------------- */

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

static bool can_share_batch(const candidate *a, const candidate *b)
{
    return a->is_dead == b->is_dead && strcmp(a->queue, b->queue) == 0;
}

/* Fills `batch` with the candidates for one store call, starting at the index *next, which it
 * advances. Jobs for which the target has no room are refused; cancelled jobs need none. Returns
 * the size of the batch. */
static size_t fill_batch(move_pass *pass, size_t *next, candidate *batch[BATCH_SIZE])
{
    size_t n = 0;

    for (; *next < pass->count && n < BATCH_SIZE; ++*next) {
        candidate *job = &candidates_of(pass)[*next];
        const bool fits = job->is_cancelled || (int64_t)n < pass->target_room;

        if (job->refusal)
            continue;
        if (fits && (n == 0 || can_share_batch(job, batch[0])))
            batch[n++] = job;
        else if (n > 0)
            break; /* the job is considered again when this batch's use of room is known */
        else
            job->refusal = "the target queue is full; raise its capacity, or repeat this later";
    }
    return n;
}

/* A dry run asks the store until one job has passed, to learn whether the store supports moves.
 * After that it assumes success, except for unique keys, which may be in use in the target. */
static bool dry_run_needs_store(const move_pass *pass, candidate *const *batch, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (batch[i]->has_unique_key)
            return true;
    return pass->moved_count == 0;
}

static void record_results(move_pass *pass, candidate *const *batch, const int *results, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (results[i] == 0) {
            pass->moved_count++;
            if (!batch[i]->is_cancelled)
                pass->target_room--;
        } else if (results[i] == JOBQ_ENOTFOUND) {
            pass->reserved_count++;
            if (pass->run->action->dry_run)
                continue; /* not reported, because a real move would wait for the job */
        }
        batch[i]->refusal = explain_result(results[i]);
    }
}

/* Moves the jobs in one store call, and updates their refusals and the pass's counters. */
static int move_batch(move_pass *pass, candidate *const *batch, size_t n)
{
    const int64_t moved_before = pass->moved_count;
    jobq_slice ids[BATCH_SIZE];
    int64_t fences[BATCH_SIZE], times[BATCH_SIZE];
    int results[BATCH_SIZE] = {0}, rc;
    jobq_queue_change change = {.source = jobq__slice_text(batch[0]->queue),
                                .target = jobq__slice_text(pass->run->action->to),
                                .dead = batch[0]->is_dead,
                                .dry_run = pass->run->action->dry_run,
                                .count = n,
                                .ids = ids,
                                .fences = fences,
                                .available_at_ms = times,
                                .results = results};

    for (size_t i = 0; i < n; i++) {
        ids[i] = jobq__slice_text(batch[i]->id);
        fences[i] = batch[i]->fence;
        times[i] = batch[i]->available_at_ms;
    }

    if (!change.dry_run || dry_run_needs_store(pass, batch, n)) {
        rc = jobq__store_change_queue(pass->store, &change);
        if (rc < 0)
            return jobq__count_if_failed(pass->run->queue, rc);
    }

    record_results(pass, batch, results, n);
    return jobq__action_add_affected(pass->run, pass->moved_count - moved_before);
}

/* A queue keeps a record for each group, to enforce its limits. This deletes the records of the
 * groups whose jobs have all left. A worker would do that, but the source queue may have none. */
static void drop_empty_source_groups(const move_pass *pass)
{
    const candidate *jobs = candidates_of(pass);
    const char *cleaned_queue = "";

    for (size_t i = 0; i < pass->count; i++)
        if (jobs[i].has_group_state && !jobs[i].refusal &&
            strcmp(jobs[i].queue, cleaned_queue) != 0) {
            cleaned_queue = jobs[i].queue;
            jobq__coordinator_drop_empty_groups(pass->store, jobq__slice_text(cleaned_queue));
        }
}

static int read_target_room(move_pass *pass)
{
    const jobq_action *action = pass->run->action;
    const int rc =
        jobq__capacity_room(pass->store, jobq__slice_text(action->to), &pass->target_room);

    if (action->dry_run) /* the jobs counted so far would have used up room */
        pass->target_room -= action->affected;
    return rc;
}

/* Moves the candidates in batches.
 *
 * A request can have a time budget, after which it returns and is continued by another call. That
 * call must collect the remaining jobs again, which is slow for a long queue. So if this call has
 * taken 3 s to get here, it moves jobs for at least another 3 s, even beyond its budget. */
static int move_candidates(move_pass *pass)
{
    const jobq_action *action = pass->run->action;
    const bool may_stop = !action->dry_run && !action->ids;
    const int64_t now_ms = jobq__clock_mono_ms();
    const int64_t earliest_end_ms = now_ms + (now_ms - pass->run->started_ms);
    int rc = 0;

    for (size_t next = 0; next < pass->count && rc == 0;) {
        candidate *batch[BATCH_SIZE];
        const size_t n = fill_batch(pass, &next, batch);

        rc = n > 0 ? move_batch(pass, batch, n) : 0;
        if (may_stop && pass->moved_count > 0 && jobq__action_is_out_of_time(pass->run) &&
            jobq__clock_mono_ms() >= earliest_end_ms)
            break;
    }
    return rc;
}

/* Steps 2 and 3 of a pass. */
static int check_and_move(move_pass *pass)
{
    int rc;

    if (pass->count == 0)
        return 0;
    remove_duplicates(pass);
    rc = refuse_unmovable_groups(pass);
    rc = rc < 0 ? rc : read_target_room(pass);
    if (rc != 0)
        return rc;

    qsort(pass->candidates.p, pass->count, sizeof(candidate), compare_run_order);
    rc = move_candidates(pass);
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
    rc = rc < 0 ? rc : check_and_move(&pass);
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

/* Where the next call continues if the action's time budget runs out. */
typedef struct {
    int64_t empty_passes;              /* in a row */
    int64_t waited_ms;                 /* for reserved jobs */
    char queue[JOBQ_SCAN_CURSOR_SIZE]; /* the current source; they are visited in name order */
} move_progress;

/* Whether this job keeps its group from moving as a whole, because it is in progress or the filter
 * leaves it out. Being left out does not count for a job that was pushed after the action began. */
static bool splits_group(const jobq_record *job, bool matches_filter, int64_t action_began_ms)
{
    const bool group_awaits_its_retry = job->admission == JOBQ_ADMISSION_ORDERED;

    if (job->state == JOBQ_RESERVED || group_awaits_its_retry)
        return true;
    return !matches_filter && job->enqueued_at_ms <= action_began_ms;
}

/* Called for each scanned job. Returns 1 if it matches the filter, 0 if not, or an error code. */
static int filter_and_note_partial_group(void *context, const jobq_info *info)
{
    move_pass *pass = context;
    const int matches = jobq__selection_matches(&pass->run->selection, info, pass->store);

    if (info->group.p && splits_group(info->record, matches != 0, pass->run->selection.until_ms) &&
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
                   jobq__worker_has_started_job(worker, job->record->id.p)))
        return 0;
    return add_candidate(pass, job);
}

/* Step 1 of a pass. The scan is given a custom test instead of the filter, because the jobs that do
 * not match are of interest too: they show which groups would be split. */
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
    if (pass->moved_count + pass->reserved_count == 0)
        return ++progress->empty_passes < EMPTY_PASSES;

    progress->empty_passes = 0;
    if (pass->moved_count > 0) {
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
    bool repeats;
    int rc;

    do {
        const int64_t started_ms = jobq__clock_mono_ms();
        move_pass pass = {.run = run, .store = run->queue->store};

        rc = collect_matches(&pass, progress->queue);
        rc = rc < 0 ? rc : check_and_move(&pass);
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
        if (strcmp(queues.names[i], progress.queue) < 0 || !is_source(run, queues.names[i]))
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
