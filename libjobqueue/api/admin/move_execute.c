/* SPDX-License-Identifier: MIT
 *
 * Sends the planned jobs to the store in batches, as long as the target queue has room.
 */
#include "api/admin/move_execute.h"

#include <string.h>

#include "core/client/capacity.h"
#include "core/queue.h"
#include "orchestration/coordinator/catch_up.h"
#include "util/clock.h"

enum { BATCH_SIZE = 100 }; /* jobs per store call; Redis copies their payloads */

static const char reserved_refusal[] =
    "a worker has just reserved it, or a transaction has locked it; repeat this";

typedef struct {
    jobq__action_run *run;
    jobq__move_plan *plan;
    int64_t target_room; /* how many more jobs the target's capacity allows */
    jobq__move_counts counts;
} move_state;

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

int jobq__move_execute(jobq__action_run *run, jobq__move_plan *plan, jobq__move_counts *counts_out)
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
